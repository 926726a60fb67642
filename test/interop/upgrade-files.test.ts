// The previous release opens the files of this one. Unlike upgrade.test.ts, this can run beside other files.

import { describe } from 'node:test'
import { testRollbackFiles } from '../support/releases/upgrade.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('after a rollback to the previous release,', { skip: interopSkip() }, testRollbackFiles)
