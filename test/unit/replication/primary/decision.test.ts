import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decidePrimary } from '../../../../src/replication/primary/decision.js'
import { emptyRecord, type NodeReport, type PrimaryRecord } from '../../../../src/replication/primary/records.js'

function report(nodeId: number, record: Partial<PrimaryRecord> = {}, more: Partial<NodeReport> = {}): NodeReport {
  const flags = {
    isDurable: true,
    hasDirectory: true,
    mayHaveRecord: false,
    hasOtherFolder: false,
    canStore: true,
    isLeaving: false,
    forcesRecovery: false,
  }
  return {
    nodeId,
    record: { ...emptyRecord(nodeId), ...record },
    details: { profile: undefined, identities: [] },
    ...flags,
    ...more,
  }
}

function formed(root: number, ...nodes: readonly number[]) {
  const members = nodes.map(nodeId => ({ nodeId, recordId: nodeId }))
  return {
    history: { root, era: 0, peak: nodes.length, founders: members, last: { number: 1, members }, ambiguous: [] },
  }
}

const IN_MEMORY = { isDurable: false, hasDirectory: false }
const abandoned = [{ root: 7, number: 1 }]

describe('the decision whether a partition is the primary component (dynamic quorum)', () => {
  it('does not count a member that has discarded its record of earlier primary components', () => {
    const { isQuorate, missing } = decidePrimary(
      [report(1, formed(7, 1, 2, 3)), report(2, { ...formed(8, 2), abandoned })],
      9,
    )
    assert.deepEqual([isQuorate, missing], [false, [2, 3]])
  })

  it('ignores a record of earlier primary components that a quorum has discarded', () => {
    const others = [2, 3].map(id => report(id, { ...formed(8, 2, 3), abandoned }))
    const { isQuorate, history } = decidePrimary([report(1, formed(7, 1, 2, 3)), ...others], 9)
    assert.deepEqual([isQuorate, history!.root], [true, 8])
  })

  it('is negative for a lone in-memory client whose host may have a voting record on disk', () => {
    assert.equal(decidePrimary([report(1, {}, { ...IN_MEMORY, mayHaveRecord: true })], 9).isQuorate, false)
  })

  it('is negative for a new node plus a node with a damaged voting record, unless it is forced', () => {
    const damaged = report(1, {}, { mayHaveRecord: true })
    assert.equal(decidePrimary([damaged, report(2)], 9).isQuorate, false)
    assert.equal(decidePrimary([damaged, report(2, {}, { forcesRecovery: true })], 9).isQuorate, true)
  })

  it("lets a failover agent that stops withdraw its node's vote, but does not let a command-line tool do so", () => {
    const nodes = [1, 2].map(id => report(id, formed(7, 1, 2)))
    const attemptBeside = (hasDirectory: boolean) =>
      decidePrimary([...nodes, report(1, { id: 99 }, { ...IN_MEMORY, hasDirectory, isLeaving: true })], 9).attempt
    assert.deepEqual([attemptBeside(true)?.members, attemptBeside(false)], [[{ nodeId: 2, recordId: 2 }], undefined])
  })
})
