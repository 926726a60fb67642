// How the faulty-node benchmark plans its trials, and turns the times of writes into figures and verdicts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SICK_FAULTS } from '../../../bench/sick/faults.js'
import { type Figures, parseResults, type Result, trialName } from '../../../bench/sick/results.js'
import { SYSTEMS } from '../../../bench/sick/systems.js'
import { misses, sickTables } from '../../../bench/sick/table.js'
import { idOf, planPasses } from '../../../bench/sick/trials.js'
import { parseWrites, stallsOf } from '../../../bench/sick/writer.js'

function result(system: string, fault: string, figures: Partial<Figures>, victim = 1): Result {
  const outcome = { periodMs: 10_000, stalledMs: 0, longestMs: 5, membersLost: 0, busyShare: 0.5, ...figures }
  return { system, fault, nodes: 3, victim, outcome }
}

describe('the write stalls in the faulty-node benchmark', () => {
  const figures = (text: string) => {
    const { stalledMs, longestMs } = stallsOf(parseWrites(text), { fromMs: 1000, untilMs: 5000 })
    return [stalledMs, longestMs]
  }

  it('are the writes that take over 100 ms, clipped to the observation period', () => {
    assert.deepEqual(figures('0 700\n700 1200\n1200 1300\n1300 1401\n6000 9000\n'), [301, 200])
  })

  it('include a write that has not completed', () => {
    assert.deepEqual(figures('1000 1001\n2000 '), [3000, 3000])
  })
})

describe('the trial plan of the faulty-node benchmark', () => {
  it('covers every cell of the result table in its first pass, and injects the fault on each node once', () => {
    const passes = planPasses(SYSTEMS, SICK_FAULTS, [3, 5], [1, 2, 3, 4, 5])
    assert.equal(passes[0]!.length, SYSTEMS.length * SICK_FAULTS.length * 2)
    const names = passes.flat().map(idOf).map(trialName)
    assert.equal(new Set(names).size, names.length)
    assert.equal(names.filter(name => name.startsWith('stutter.ours.')).length, 8)
    assert.ok(passes.flat().every(({ victim, nodes }) => victim <= nodes))
  })
})

describe('the targets of the faulty-node benchmark', () => {
  const ofC = [result('c', 'stutter', { stalledMs: 5000 }), result('c', 'freeze', { longestMs: 8000 })]
  const limits: [system: string, fault: string, keyof Figures, limit: number][] = [
    ['ours', 'loss-10', 'stalledMs', 200],
    ['embedded', 'loss-2', 'membersLost', 0],
    ['ours', 'loss-30', 'stalledMs', 2000],
    ['ours+key', 'loss-30', 'stalledMs', 500],
    ['embedded+key', 'broken-pair', 'longestMs', 400],
    ['ours+key', 'crash-loop', 'stalledMs', 500],
    ['ours+key', 'freeze', 'noQuorumMs', 0],
    ['ours', 'stutter', 'stalledMs', 7500],
    ['ours', 'freeze', 'longestMs', 10_000],
  ]
  const words: Record<string, string> = {
    ours: 'the TypeScript daemon',
    'ours+key': 'the TypeScript daemon with slow-node removal',
    embedded: 'embedded nodes',
    'embedded+key': 'embedded nodes with slow-node removal',
    'loss-2': 'one node loses 2% of its packets',
    'loss-10': 'one node loses 10% of its packets',
    'loss-30': 'one node loses 30% of its packets',
    'broken-pair': 'two nodes cannot reach each other',
    'crash-loop': 'one node crashes repeatedly',
    freeze: 'one node freezes',
    stutter: 'one node pauses repeatedly',
    stalledMs: 'ms of stalled writes',
    membersLost: 'lost members',
    longestMs: 'ms of write latency',
    noQuorumMs: 'ms without quorum',
  }
  for (const [system, fault, key, limit] of limits)
    it(`allow at most ${limit} ${words[key]} for ${words[system]} when ${words[fault]}`, () => {
      assert.deepEqual(misses(result(system, fault, { [key]: limit }), ofC), [])
      assert.equal(misses(result(system, fault, { [key]: limit + 1 }), ofC).length, 1)
    })
})

describe('the results of a partial run of the faulty-node benchmark', () => {
  const results = [
    result('ours', 'loss-2', { stalledMs: 300 }),
    result('ours', 'loss-2', { longestMs: 90 }, 3),
    { ...result('c', 'loss-2', {}), outcome: 'no ring' },
  ]

  it('show the worst figures, the failed trials and the unmeasured cells', () => {
    assert.equal(
      sickTables(results).split('\n').at(-1),
      '| `loss-2`, 3 nodes | failed | 3.0 % / 90 ms / 0 | not measured |',
    )
  })

  it('are parsed back from their file, and a damaged line is an error', () => {
    const text = results.map(each => `${JSON.stringify(each)}\n`).join('')
    assert.deepEqual(parseResults(text), results)
    for (const line of ['{"system":', 'null', JSON.stringify({ ...results[0], outcome: {} })])
      assert.throws(() => parseResults(text + line), /line 4 /)
  })
})
