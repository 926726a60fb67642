// This release continues the primary component and the availability manager of an earlier release.

import { describe } from 'node:test'
import { testStoredAgents } from '../../support/releases/agents.js'
import { testStoredPrimary } from '../../support/releases/primary.js'
import { filesOf } from '../../support/releases/read-state.js'
import { loadRelease, THIS_BUILD } from '../../support/releases/release.js'
import { unless } from '../../support/requirements.js'

for (const version of ['0.5.0', '0.4.0', '0.3.0'] as const) {
  describe(`after an upgrade from release ${version} that keeps the state files`, {
    skip: unless('binding', 'loopback network'),
    timeout: 300_000,
  }, () => {
    const folder = filesOf(version)

    testStoredPrimary(folder, () => THIS_BUILD, version)
    testStoredAgents(folder, () => loadRelease(THIS_BUILD), version)
  })
}
