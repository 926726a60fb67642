// `npm run campaign upgrade`: the tests of interop/upgrade*, from the oldest release or a given one. Needs root.

import { interopSkip } from '../testbed/testbed.js'
import { testPrimaryUpgrade } from './primary.js'
import { isReleased, RELEASED_VERSIONS, RELEASES, releaseHas } from './release.js'
import { testRollbackFiles, testUpgradeFrom } from './upgrade.js'
import { testWorkerUpgrade } from './workers.js'

const [version = '0.1.0'] = process.argv.slice(2)
const missing = interopSkip()
if (isReleased(version) && !missing) {
  testUpgradeFrom(version, 'embedded nodes')
  testUpgradeFrom(version, 'daemons')
  if (releaseHas(version, 'primaryComponent')) testPrimaryUpgrade(version)
  testRollbackFiles(version)
  if (RELEASES[version].hasSessions) testWorkerUpgrade(version)
} else {
  console.error(`upgrade: ${missing || `unknown version '${version}'; use one of ${RELEASED_VERSIONS.join(', ')}`}`)
  process.exitCode = 2
}
