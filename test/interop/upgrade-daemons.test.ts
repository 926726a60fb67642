// Upgrades daemons and their coordination servers from the previous release, and rolls them back.

import { describe } from 'node:test'
import { testUpgrade } from '../support/releases/upgrade.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('compatibility with the previous release', { skip: interopSkip() }, () => testUpgrade('daemons'))
