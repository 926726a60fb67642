import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Claim } from '../../../../src/coordination/claims/claim.js'

it('the abort signal of a lost lock or job is aborted, even if it is first accessed after the loss', async () => {
  const reason = new Error('gone')
  const [early, late] = [new Claim(1, { ttlMs: 0 }, true), new Claim(2, { ttlMs: 0 }, true)]
  const { signal } = early
  for (const claim of [early, late]) {
    claim.hold('something')
    await claim.held
    claim.lose(reason)
  }
  assert.equal(signal.reason, reason)
  assert.equal(late.signal.reason, reason)
})
