// `npm run campaign upgrade`: the tests of interop/upgrade, from the oldest release or a given one. Needs root.

import { interopSkip } from '../testbed/testbed.js'
import { isReleased, RELEASES } from './release.js'
import { testRollbackFiles, testUpgradeFrom } from './upgrade.js'

const [version = '0.1.0'] = process.argv.slice(2)
const missing = interopSkip()
if (isReleased(version) && !missing) {
  testUpgradeFrom(version)
  testRollbackFiles(version)
} else {
  console.error(`upgrade: ${missing || `unknown version '${version}'; use ${Object.keys(RELEASES).join(' or ')}`}`)
  process.exitCode = 2
}
