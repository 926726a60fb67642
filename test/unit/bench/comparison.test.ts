// How the comparison with the C daemon turns the notifications of clients into figures, and figures into a verdict.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DISTURBANCES } from '../../../bench/comparison/disturbances.js'
import { type Downtime, type Outcome, outcomeOf, parseEvents } from '../../../bench/comparison/outcome.js'
import { comparisonTable, objections, type Row } from '../../../bench/comparison/table.js'
import { RING_KINDS } from '../../../bench/comparison/trials.js'
import { worseMeasures } from '../../../bench/comparison/verdict.js'

const PERIOD = { fromMs: 1000, untilMs: 21_000 }
const UNHARMED: Outcome = { membersLost: 0, noQuorumMs: 0, worstNoQuorumMs: 0, twoQuorateMs: 0 }

/** A node of a ring of three that has formed before the period. */
function history(node: number, lines: string[], ...downtimes: Downtime[]) {
  const output = ['10 inquorate 1', '20 left 3', '30 quorate 1 2 3', ...lines, ''].join('\n')
  return { node, events: parseEvents(output), downtimes }
}

describe('the benchmark analysis of an injected fault', () => {
  it('ignores events before the fault, and an incomplete log line', () => {
    const outcome = outcomeOf([history(1, []), history(2, []), history(3, [])], PERIOD, 3)
    assert.deepEqual(outcome, { ...UNHARMED, victimNotifiedMs: undefined, victimRemovedMs: undefined })
    assert.deepEqual(parseEvents('5 left 2\n6 quorate 1'), [{ atMs: 5, kind: 'left', nodes: [2] }])
  })

  it('measures how long a removed node still reports quorum', () => {
    const majority = ['1300 left 2', '1300 quorate 1 3']
    const victim = history(2, ['9000 left 1 3', '9000 inquorate 2'])
    assert.deepEqual(outcomeOf([history(1, majority), victim, history(3, majority)], PERIOD, 2), {
      membersLost: 1,
      noQuorumMs: 0,
      worstNoQuorumMs: 12_000,
      twoQuorateMs: 7700,
      victimNotifiedMs: 8000,
      victimRemovedMs: 300,
    })
    assert.equal(outcomeOf([history(1, majority), victim], PERIOD, undefined, 2).noQuorumMs, 12_000)
  })

  it('measures a loss of quorum on all nodes up to the end of the observation period', () => {
    const alone = (node: number, atMs: number) =>
      history(node, [
        `${atMs} left ${[1, 2, 3].filter(other => other !== node).join(' ')}`,
        `${atMs} inquorate ${node}`,
      ])
    const { membersLost, noQuorumMs } = outcomeOf([alone(1, 2000), alone(2, 3000), alone(3, 2500)], PERIOD)
    assert.deepEqual({ membersLost, noQuorumMs }, { membersLost: 2, noQuorumMs: 18_000 })
  })

  it('counts a node as lost if it leaves and rejoins within one membership change', () => {
    const lines = ['5000 left 3', '5000 quorate 1 2 3']
    const histories = [history(1, lines), history(2, lines), history(3, ['5000 left 1 2', '5000 quorate 1 2 3'])]
    assert.equal(outcomeOf(histories, PERIOD).membersLost, 1)
  })

  it("does not count a crashed daemon as a lost member, nor a paused daemon's stale quorum as quorum", () => {
    const histories = [
      history(1, ['6000 left 2 3', '6000 inquorate 1', '9500 quorate 1 3']),
      history(2, ['1010 disconnected'], { kind: 'stopped', fromMs: 1000, untilMs: Infinity }),
      history(3, ['9500 left 1 2', '9500 quorate 1 3'], { kind: 'paused', fromMs: 1000, untilMs: 9000 }),
    ]
    assert.deepEqual(outcomeOf(histories, PERIOD, 2), {
      membersLost: 1,
      noQuorumMs: 3500,
      worstNoQuorumMs: 3500,
      twoQuorateMs: 0,
      victimNotifiedMs: 10,
      victimRemovedMs: 5000,
    })
  })

  it('counts a paused node as a second quorate partition only after it resumes', () => {
    const majority = ['9000 left 2', '9000 quorate 1 3']
    const paused = history(2, ['13400 inquorate 2'], { kind: 'paused', fromMs: 1000, untilMs: 13_000 })
    assert.equal(outcomeOf([history(1, majority), paused, history(3, majority)], PERIOD).twoQuorateMs, 400)
  })
})

describe('the pass/fail check of the benchmark against the C daemon', () => {
  const worse = (rounds: Partial<Outcome>[], ofC: Partial<Outcome>) =>
    worseMeasures(
      rounds.map(round => ({ ...UNHARMED, ...round })),
      [{ ...UNHARMED, ...ofC }],
    ).map(({ key }) => key)

  const margins: [keyof Outcome, ofC: number, atMargin: number, beyond: number][] = [
    ['membersLost', 1, 1, 2],
    ['noQuorumMs', 0, 0, 1],
    ['noQuorumMs', 500, 2500, 2501],
    ['twoQuorateMs', 0, 2000, 2001],
    ['victimNotifiedMs', 8000, 10_000, 10_001],
    ['victimRemovedMs', 8000, 10_000, 10_001],
    ['stalledMs', 10_000, 13_000, 13_001],
    ['recoveredMs', 3000, 5000, 5001],
    ['worstNoQuorumMs', 3000, 5000, 5001],
    ['megabytesPerSecond', 2, 1.7, 1.69],
    ['longestWaitMs', 1000, 2500, 2501],
  ]
  const units: Partial<Record<keyof Outcome, string>> = {
    membersLost: 'lost member',
    noQuorumMs: 'ms without quorum',
    twoQuorateMs: 'ms of split brain',
    victimNotifiedMs: 'ms until the faulty node is notified',
    victimRemovedMs: 'ms until the faulty node is removed',
    stalledMs: 'ms of stalled traffic',
    recoveredMs: 'ms of recovery time',
    worstNoQuorumMs: 'ms without quorum on the worst node',
    megabytesPerSecond: 'MB/s of throughput',
    longestWaitMs: 'ms as the longest wait',
  }
  for (const [key, ofC, atMargin, beyond] of margins) {
    it(`accepts ${atMargin} ${units[key]}, but not ${beyond}, if the result of the C daemon is ${ofC}`, () => {
      assert.deepEqual(worse([{ [key]: atMargin }], { [key]: ofC }), [])
      assert.deepEqual(worse([{ [key]: beyond }], { [key]: ofC }), [key])
    })
  }

  it('allows a longer recovery time after repeated restarts', () => {
    const late = { ...UNHARMED, recoveredMs: 15_000, worstNoQuorumMs: 20_000 }
    assert.deepEqual(worseMeasures([late], [{ ...UNHARMED, recoveredMs: 3000 }], true), [])
  })

  it('tolerates low throughput in one of three benchmark rounds, but never a lost member', () => {
    const good = { megabytesPerSecond: 2 }
    assert.deepEqual(worse([{ megabytesPerSecond: 1, membersLost: 1 }, good, good], good), ['membersLost'])
  })
})

describe('a result row of the benchmark against the C daemon', () => {
  const disturbance = DISTURBANCES[0]!
  const row = (...outcomes: (Outcome | Error)[]): Row => ({
    disturbance,
    results: outcomes.map((outcome, i) => ({
      trial: { disturbance, kind: RING_KINDS[i % RING_KINDS.length]! },
      outcome,
      logs: '',
    })),
  })

  it('accepts extra time without quorum only if the C daemon spends that time in a split brain', () => {
    const ofC = { ...UNHARMED, twoQuorateMs: 9000 }
    const table = (worstNoQuorumMs: number) => comparisonTable([row(ofC, { ...UNHARMED, worstNoQuorumMs }, ofC, ofC)])
    assert.match(table(9000), /less split brain \|$/)
    assert.match(table(12_000), /ours is worse/)
  })

  it('highlights the figure and the cluster type that are worse than the C daemon', () => {
    const table = comparisonTable([row(UNHARMED, UNHARMED, { ...UNHARMED, membersLost: 1 }, UNHARMED)])
    assert.match(table, /\| 0 \/ 0 \/ \*\*1\*\* \/ 0 \| 0 \| 0 \| 0 \| - \|.*\| \*\*mixed-odd is worse\*\* \|$/)
  })

  it('rejects a failed trial, unless it is one of several trials on the C cluster', () => {
    const [failure, round] = [new Error('no ring'), [UNHARMED, UNHARMED, UNHARMED, UNHARMED]]
    assert.deepEqual(objections(row(UNHARMED, failure, UNHARMED, UNHARMED, ...round)), ['ours failed: no ring'])
    assert.deepEqual(objections(row(failure, UNHARMED, UNHARMED, UNHARMED)), ['C failed: no ring'])
    assert.deepEqual(objections(row(failure, UNHARMED, UNHARMED, UNHARMED, ...round)), [])
  })
})
