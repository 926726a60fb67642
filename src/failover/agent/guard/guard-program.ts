// The entry point of the guard process; see guard.ts.

import { SYSTEM_HOST } from '../host/system-host.js'
import { Guard } from './guard.js'

new Guard(SYSTEM_HOST).run()
