import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { chooseLog } from '../../../../../src/replication/consensus/election/choice.js'
import type { StatusReport } from '../../../../../src/replication/consensus/status/report.js'
import { NO_TERM, nextTerm } from '../../../../../src/replication/consensus/term.js'
import { inputOf, type Row, status } from '../../../../support/replication/status-reports.js'

/** The outcome as text: the node with the best log and its holders, or what is missing. */
function choose(
  rows: Readonly<Record<number, Row>>,
  {
    silent = [] as number[],
    without = [] as number[],
    isOverdue = false,
    isRecoveryForced = false,
    voters = [1, 2, 3],
  } = {},
): string {
  const reports = Object.entries(rows).map(([node, row]) => status(Number(node), row))
  const input = inputOf(reports, silent)
  const recovery = isRecoveryForced ? 'forced' : undefined
  const choice = chooseLog({ ...input, nodes: [...input.nodes, ...without], voters, isOverdue, recovery })
  if (choice.kind === 'new') return 'a new state'
  if (choice.kind === 'none') return `waits for ${choice.blockingReason.kind} ${choice.blockingReason.nodes.join(' ')}`
  return `log of ${choice.best.replica.nodeId}, held by ${choice.holders.map(({ nodeId }) => nodeId).join(' ')}`
}

describe('the choice of the winning log in a leader election', () => {
  it('prefers the latest term, then the longest log, then the lowest node id', () => {
    assert.equal(choose({ 1: { log: [4, 90] }, 2: { log: [8, 5] }, 3: { log: [8, 6] } }), 'log of 3, held by 3')
    assert.equal(choose({ 1: { log: [4, 9] }, 2: { log: [8, 6] }, 3: { log: [8, 6] } }), 'log of 2, held by 2 3')
  })

  it('needs a majority of the voters', () => {
    assert.equal(choose({ 2: { log: [4, 9], sure: true } }), 'waits for voters 1 3')
  })

  it('needs a majority that has kept its state, or one replica that is known to be up to date', () => {
    assert.equal(choose({ 1: { log: [4, 9] }, 2: {} }), 'waits for memory 2 3')
    assert.equal(choose({ 1: { log: [4, 9], sure: true }, 2: {} }), 'log of 1, held by 1')
  })

  it('waits a limited time for a slow member before the lock service falls back to the logs on disk', () => {
    const directoryIds = [1, 2, 3].map(nodeId => ({ nodeId, pid: 1, incarnation: nodeId }))
    const reports = [1, 3].map((node): StatusReport => {
      const report = status(node, { log: [4, 9] })
      return {
        ...report,
        standing: { kind: 'from disk', isSure: false, isInSync: false },
        log: { ...report.log, storage: 'disk', directoryIds },
        directoryId: directoryIds[node - 1]!,
      }
    })
    const input = inputOf(reports, [2], { level: 1, commitsInMemory: true })
    const chooseWith = (waitsForVoters: boolean) => chooseLog({ ...input, isOverdue: true, waitsForVoters })
    assert.deepEqual(chooseWith(true), { kind: 'none', blockingReason: { kind: 'answers', nodes: [2], silent: [2] } })
    assert.equal(chooseWith(false).kind, 'log')
  })

  it('needs only half of an even number of voters to hold the state, except during a change of voters', () => {
    const row = { log: [4, 9], voters: [1, 2, 3, 4] } as const
    assert.equal(choose({ 2: row, 3: row, 4: {} }), 'log of 2, held by 2 3')
    assert.equal(choose({ 2: row, 3: {}, 4: {} }), 'waits for memory 1 3 4')
    const changing = { ...row, votersMayChange: true }
    assert.equal(choose({ 2: changing, 3: changing, 4: {} }), 'waits for memory 1 4')
  })

  it('counts an empty replica towards the majority if it saw the state being created and never held a copy', () => {
    assert.equal(choose({ 1: { log: [4, 1] }, 2: { sawBeginning: true } }), 'log of 1, held by 1')
    assert.equal(choose({ 1: { log: [4, 1] }, 2: { sawBeginning: true, stateId: [1, 1] } }), 'waits for memory 2 3')
  })

  it('ignores a term that only a witness node knows of, if too few replicas took part in that term', () => {
    const witness = { log: [8, 10], isWitness: true } as const
    assert.equal(choose({ 1: { log: [4, 9] }, 2: { log: [4, 8] }, 3: witness }), 'log of 1, held by 1')
    // 1 and 3 may have committed something.
    assert.equal(choose({ 2: { log: [4, 8] }, 3: witness }), 'waits for witness 1')
    assert.equal(choose({ 1: {}, 2: { log: [4, 8] }, 3: witness }), 'waits for witness 1')
    const changing = { ...witness, votersMayChange: true }
    assert.equal(choose({ 1: { log: [4, 9] }, 2: { log: [4, 8] }, 3: changing }), 'waits for witness ')
  })

  it('looks for possible commits in every term that only witness nodes know of, not just the latest', () => {
    const voters = [1, 2, 3, 4, 5]
    const row = (seq: number, isWitness = false) => ({ log: [seq, seq] as const, voters, isWitness })
    // 4 has nothing of the last term, but may have committed something with 1 and 5 in the one before.
    assert.equal(choose({ 2: row(4), 3: row(4), 4: row(12, true), 5: row(8, true) }), 'waits for witness 1')
    assert.equal(
      choose({ 1: row(4), 2: row(4), 3: row(4), 4: row(12, true), 5: row(8, true) }),
      'log of 1, held by 1 2 3',
    )
  })

  it('waits a limited time for members that have not responded', () => {
    const rows = { 1: { log: [4, 9] }, 2: { log: [4, 9] } } as const
    assert.equal(choose(rows, { silent: [3] }), 'waits for answers 3')
    assert.equal(choose(rows, { silent: [3], isOverdue: true }), 'log of 1, held by 1 2')
  })

  it('keeps waiting while the missing responses could change the outcome', () => {
    assert.equal(choose({}, { silent: [1, 2] }), 'waits for answers 1 2')
    const first = { 1: { log: [4, 9] } } as const
    assert.equal(choose(first, { silent: [2], isOverdue: true }), 'waits for answers 2')
    assert.equal(choose({ ...first, 2: {} }, { silent: [3], isOverdue: true }), 'waits for answers 3')
    assert.equal(choose({ ...first, 2: {}, 3: {} }, { isOverdue: true }), 'waits for memory 2 3')
  })

  it('creates a new state only with a majority of its voters', () => {
    const options = { without: [1], isOverdue: true }
    assert.equal(choose({ 2: {}, 3: {} }, options), 'a new state')
    assert.equal(choose({ 2: {}, 3: {} }, { ...options, voters: [1, 2] }), 'waits for voters 1')
  })

  it('creates a new state only when all nodes are present and have responded', () => {
    assert.equal(choose({ 1: {}, 2: {} }), 'waits for nodes 3')
    assert.equal(choose({ 1: {}, 2: {} }, { silent: [3], isOverdue: true }), 'waits for answers 3')
    assert.equal(choose({ 1: {}, 2: {}, 3: {} }), 'a new state')
  })

  it('selects no log if two states were created independently', () => {
    const rows = { 1: { log: [4, 9] }, 2: { log: [4, 9], stateId: [1, 1] }, 3: {} } as const
    assert.equal(choose(rows), 'waits for states 2')
    assert.equal(choose(rows, { isRecoveryForced: true }), 'log of 1, held by 1')
  })

  it('selects an available log in a forced recovery', () => {
    assert.equal(choose({ 2: { log: [4, 9] }, 3: {} }, { isRecoveryForced: true }), 'log of 2, held by 2')
    assert.equal(choose({ 2: {} }, { isRecoveryForced: true }), 'a new state')
  })
})

describe('a new consensus term', () => {
  const ring = { ...NO_TERM, seq: 8, nodeId: 1 }
  const seen = (era: number, seq: number) => ({ seen: { era, seq, nodeId: 1, round: 0 } })

  it('is derived from the ring id', () => {
    assert.deepEqual(nextTerm(ring, [seen(0, 4), seen(0, 0)]), ring)
  })

  it('is still higher than all earlier terms after the ring sequence number is reset', () => {
    assert.deepEqual(nextTerm(ring, [seen(0, 4), seen(0, 400)]), { ...ring, era: 1 })
    assert.deepEqual(nextTerm(ring, [seen(1, 4), seen(0, 400)]), { ...ring, era: 1 })
    assert.deepEqual(nextTerm(ring, [seen(1, 12)]), { ...ring, era: 2 })
  })
})
