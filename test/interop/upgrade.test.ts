// Upgrades embedded nodes from the previous release, and rolls them back. `npm run campaign upgrade` starts from an
// older one.

import { describe } from 'node:test'
import { PREVIOUS_RELEASE } from '../support/releases/release.js'
import { testUpgradeFrom } from '../support/releases/upgrade.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('compatibility with the previous release', { skip: interopSkip() }, () =>
  testUpgradeFrom(PREVIOUS_RELEASE, 'embedded nodes'),
)
