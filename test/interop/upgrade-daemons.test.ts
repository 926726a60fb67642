// Upgrades daemons and their coordination servers from the previous release, and rolls them back.

import { describe } from 'node:test'
import { PREVIOUS_RELEASE } from '../support/releases/release.js'
import { testUpgradeFrom } from '../support/releases/upgrade.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('compatibility with the previous release', { skip: interopSkip() }, () =>
  testUpgradeFrom(PREVIOUS_RELEASE, 'daemons'),
)
