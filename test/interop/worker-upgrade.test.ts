// Workers during an upgrade from the previous release.

import { describe } from 'node:test'
import { PREVIOUS_RELEASE } from '../support/releases/release.js'
import { testWorkerUpgrade } from '../support/releases/workers.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('compatibility with the previous release', { skip: interopSkip() }, () => testWorkerUpgrade(PREVIOUS_RELEASE))
