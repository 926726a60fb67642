// On whole nodes, a replica that does not fit has usually left before an election could choose a log.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { unlessDurabilityDiffers } from '../../../../../src/replication/consensus/election/durability.js'
import { type Choice, type ChoiceInput, waitOn } from '../../../../../src/replication/consensus/election/input.js'
import type { StatusReport } from '../../../../../src/replication/consensus/status/report.js'

describe('an election with a restored backup', () => {
  it('starts no state while a replica that must close is a member', () => {
    const reportOf = (nodeId: number, restoredAt: number) =>
      ({ replica: { nodeId }, log: { restoredAt, voters: [] } }) as unknown as StatusReport
    const [best, other] = [reportOf(1, 7), reportOf(2, 0)]
    const choice: Choice = { kind: 'leftover', best, holders: [best.replica] }
    const input = { reports: [best, other], rules: { isService: false } } as unknown as ChoiceInput
    assert.equal(unlessDurabilityDiffers(choice, undefined, input), choice)
    const conflict = { isDurable: true, misfits: [other] }
    assert.deepEqual(unlessDurabilityDiffers(choice, conflict, input), waitOn('answers', [2]))
  })
})
