// This release opens the files of clusters with a past, and the directories of `replicate()`.

import { describe } from 'node:test'
import { testAbandonedFiles } from '../../support/releases/abandoned-files.js'
import { filesOf } from '../../support/releases/read-state.js'
import { loadRelease, THIS_BUILD } from '../../support/releases/release.js'
import { testReplicaFiles } from '../../support/releases/replica-files.js'
import { testSwitchedFiles } from '../../support/releases/switched-files.js'

describe('the current release, given files written by release 0.5.0,', { timeout: 300_000 }, () => {
  const folder = filesOf('0.5.0')

  testSwitchedFiles(folder)
  testAbandonedFiles(folder, () => loadRelease(THIS_BUILD))
  testReplicaFiles(folder, () => loadRelease(THIS_BUILD))
})
