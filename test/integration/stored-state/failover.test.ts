// This release continues the primary component and the availability manager of an earlier release.

import { describe } from 'node:test'
import { testStoredAgents } from '../../support/releases/agents.js'
import { testStoredPrimary } from '../../support/releases/primary.js'
import { filesOf } from '../../support/releases/read-state.js'
import { loadRelease, THIS_BUILD } from '../../support/releases/release.js'
import { unless } from '../../support/requirements.js'

describe('after an upgrade from release 0.3.0 that keeps the state files', {
  skip: unless('binding', 'loopback network'),
  timeout: 300_000,
}, () => {
  const folder = filesOf('0.3.0')

  testStoredPrimary(folder, () => THIS_BUILD)
  testStoredAgents(folder, () => loadRelease(THIS_BUILD))
})
