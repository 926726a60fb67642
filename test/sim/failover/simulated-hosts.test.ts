// A fixed part of `npm run campaign amf-hosts`. It has its own process, because the test runner slows promises down.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'

const CAMPAIGN = fileURLToPath(new URL('../../support/availability/hosts/campaign.js', import.meta.url))

it('a service on simulated hosts has at most one active unit, and recovers after pairs of faults', () => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [CAMPAIGN, '--every=127', '--jobs=1'], {
    encoding: 'utf8',
  })
  assert.equal(status, 0, stdout + stderr)
  assert.match(stdout, /^cases: \d{3,}$/m)
})
