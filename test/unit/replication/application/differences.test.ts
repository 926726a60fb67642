import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Differences, outvotedAt } from '../../../../src/replication/application/differences.js'
import { decodeNotice, encodeOutcomeReport, NO_VERDICT } from '../../../../src/replication/application/notices.js'
import {
  firstMismatch,
  Outcomes,
  rangeAfter,
  THROWN_MAX,
  tallyAt,
} from '../../../../src/replication/application/outcomes.js'
import { fc } from '../../../support/properties.js'

function outcomesOf(thrown: readonly number[], to: number, { from = 0, tally = 0, version = 1 } = {}): Outcomes {
  const outcomes = new Outcomes()
  outcomes.restart(from, tally)
  for (const index of thrown) if (index > from) outcomes.threw(index, version)
  outcomes.returned({ index: to, nodeId: 9, pid: 9, own: false })
  return outcomes
}

const reportOf = (range: Outcomes, history = 'h') =>
  ({
    kind: 'report',
    history,
    epoch: range.epoch,
    range,
    isWhole: true,
    asked: 0,
    finding: undefined,
    verdict: NO_VERDICT,
  }) as const
const at = (nodeId: number, index: number, more = {}) => ({
  nodeId,
  pid: 1,
  mismatch: { index, isExact: true, ...more },
})

describe('two records of thrown commands', () => {
  it('differ at the first command that both have applied, and only one has refused', () => {
    assert.deepEqual(firstMismatch(outcomesOf([2, 5, 7], 9), outcomesOf([2, 7], 9)), { index: 5, isExact: true })
    assert.equal(firstMismatch(outcomesOf([2, 5], 9), outcomesOf([2], 4)), undefined)
    assert.equal(firstMismatch(outcomesOf([2], 9, { version: 0 }), outcomesOf([], 9, { from: 2 })), undefined)
  })

  it('differ by their tallies if a snapshot has skipped that command', () => {
    const [wrong, right] = [outcomesOf([1, 4], 9), outcomesOf([2, 3], 9)]
    const heir = outcomesOf([], 9, { from: 6, tally: tallyAt(wrong, 6) })
    assert.deepEqual(
      [firstMismatch(heir, wrong), firstMismatch(heir, right)],
      [undefined, { index: 6, isExact: false }],
    )
  })

  it('keep their tally when the older half is dropped', () => {
    const thrown = Array.from({ length: THROWN_MAX + 1 }, (_, i) => i + 2)
    const long = outcomesOf(thrown, THROWN_MAX + 2)
    assert.equal(long.thrown.length, THROWN_MAX / 2 + 1)
    assert.equal(firstMismatch(long, outcomesOf(thrown.slice(0, -2), THROWN_MAX)), undefined)
    assert.equal(firstMismatch(long, outcomesOf(thrown.slice(1, -2), THROWN_MAX))?.isExact, false)
  })

  it('are not compared across histories', () => {
    const differences = new Differences(outcomesOf([1], 2))
    const other = { nodeId: 2, pid: 1 }
    differences.hear(other, reportOf(outcomesOf([2], 2), 'other'))
    differences.compare('h')
    assert.equal(differences.findingOf(1, [1, 2], [other]), undefined)
    differences.compare('other')
    assert.equal(differences.findingOf(1, [1, 2], [other])?.index, 1)
  })
})

describe('the decision to stop a replica', () => {
  it('needs a majority of the voters that first differ at the same command', () => {
    assert.equal(outvotedAt(1, [1, 2, 3], [at(2, 100), at(3, 100)]), 100)
    assert.equal(outvotedAt(2, [1, 2, 3], [at(1, 100), at(3, 101)]), undefined)
    assert.equal(outvotedAt(1, [1, 2, 3], [at(2, 100), at(4, 100)]), undefined)
    assert.equal(outvotedAt(1, [1, 2, 3, 4, 5], [at(2, 50), at(3, 100), at(4, 100), at(5, 100)]), 100)
  })

  it('counts neither a tally nor a replica that is outvoted itself', () => {
    assert.equal(outvotedAt(1, [1, 2, 3], [at(2, 100), at(3, 100, { isExact: false })]), undefined)
    assert.equal(outvotedAt(1, [1, 2, 3], [at(2, 100), { ...at(3, 100), isOutvoted: true }]), undefined)
  })

  it('counts a node only if all its replicas agree', () => {
    assert.equal(outvotedAt(1, [1, 2, 3], [at(1, 100), at(2, 100)]), undefined)
    assert.equal(outvotedAt(1, [1, 2, 3], [at(2, 100), at(3, 100), { nodeId: 3, pid: 2 }]), undefined)
  })

  it('leaves a majority running, whichever commands throw where', () => {
    const replica = fc.record({ nodeId: fc.integer({ min: 1, max: 5 }), thrown: fc.subarray([1, 2, 3]) })
    fc.assert(
      fc.property(fc.array(replica, { minLength: 4, maxLength: 8 }), drawn => {
        const all = drawn.map(({ nodeId, thrown }, pid) => ({ nodeId, pid, outcomes: outcomesOf(thrown, 3) }))
        const running = all.filter(own => {
          const others = all.filter(other => other !== own)
          const opinions = others.map(other => ({ ...other, mismatch: firstMismatch(own.outcomes, other.outcomes) }))
          return outvotedAt(own.nodeId, [1, 2, 3, 4, 5], opinions) === undefined
        })
        assert.ok(running.length === all.length || new Set(running.map(({ nodeId }) => nodeId)).size >= 3)
      }),
      { numRuns: 1000 },
    )
  })
})

describe('a report of thrown commands', () => {
  const range = rangeAfter(outcomesOf([5, 6, 300, 2 ** 40], 2 ** 41), 5)
  const finding = { index: 6, isExact: true, nodes: [2], isOutvoted: true, hasAcknowledged: false }
  const verdict = { serial: 3, index: 9, nodes: [1, 2, 3], suspects: [2], disputed: [2, 3] }
  const report = { kind: 'report', history: 'h', epoch: 2, range, isWhole: false, asked: 7, finding, verdict } as const

  it('is decoded as it was sent', () => {
    assert.deepEqual(decodeNotice(encodeOutcomeReport(report)), report)
  })

  it('is dropped if it is malformed', () => {
    const bytes = encodeOutcomeReport(report)
    for (const length of [0, 4, 30, bytes.length - 1]) assert.equal(decodeNotice(bytes.subarray(0, length)), undefined)
    assert.equal(decodeNotice(Uint8Array.of(...bytes, 0)), undefined)
    assert.equal(decodeNotice(encodeOutcomeReport({ ...report, range: { ...range, to: 7 } })), undefined)
  })
})
