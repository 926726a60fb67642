// This release opens the directories of an application whose log has a version.

import { describe } from 'node:test'
import { filesOf } from '../../support/releases/read-state.js'
import { loadRelease, THIS_BUILD } from '../../support/releases/release.js'
import { testVersionedFiles } from '../../support/releases/versioned-files.js'

describe('the current release, given the files of a versioned log,', { timeout: 300_000 }, () => {
  testVersionedFiles(filesOf('versioned'), () => loadRelease(THIS_BUILD))
})
