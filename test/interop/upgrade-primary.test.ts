// Upgrades a primary component from the previous release, and rolls it back.

import { describe } from 'node:test'
import { testPrimaryUpgrade } from '../support/releases/primary.js'
import { PREVIOUS_RELEASE } from '../support/releases/release.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('compatibility with the previous release', { skip: interopSkip() }, () => testPrimaryUpgrade(PREVIOUS_RELEASE))
