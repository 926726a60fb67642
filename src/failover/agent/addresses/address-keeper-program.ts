// The entry point of the process that changes floating addresses; see address-commands.ts.

import { SYSTEM_HOST } from '../host/system-host.js'
import { runAddressCommand } from './address-commands.js'

runAddressCommand(SYSTEM_HOST)
