// Upgrades from the previous release, and rollbacks to it. `npm run campaign upgrade` starts from an older one.

import { getPriority, setPriority } from 'node:os'
import { describe } from 'node:test'
import { PREVIOUS_RELEASE } from '../support/releases/release.js'
import { testUpgradeFrom } from '../support/releases/upgrade.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** The many process starts must not delay the rings with short timeouts in the file that runs beside this one. */
const NICENESS = 5
setPriority(Math.max(getPriority(), NICENESS))

describe('the previous release', { skip: interopSkip() }, () => testUpgradeFrom(PREVIOUS_RELEASE))
