// This release opens the halted and the kept states that an earlier release has left for an operator.

import { describe } from 'node:test'
import { testDivergedFiles } from '../../support/releases/diverged-files.js'
import { filesOf } from '../../support/releases/read-state.js'
import { loadRelease, THIS_BUILD } from '../../support/releases/release.js'

for (const version of ['0.5.0', '0.4.0'] as const)
  describe(`the current release, given diverged states written by release ${version},`, { timeout: 300_000 }, () =>
    testDivergedFiles(filesOf(version), () => loadRelease(THIS_BUILD)),
  )
