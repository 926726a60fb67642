// This release accepts the secrets and the marker that an earlier release has left on a host.

import { describe } from 'node:test'
import { testHostFiles } from '../../support/releases/host-files.js'
import { filesOf } from '../../support/releases/read-state.js'

for (const version of ['0.5.0', '0.4.0', '0.3.0', '0.2.0'] as const)
  describe(`a host with state and credential files written by release ${version}`, { timeout: 300_000 }, () =>
    testHostFiles(filesOf(version), version),
  )
