// Sequences of partitions, merges and restarts on five nodes with their logs. In: the events and a seed, which chooses
// where each reaction is interrupted. Out: an exception if a guarantee is violated, or the service does not return.

import assert from 'node:assert/strict'
import { Prng } from '../../../src/sim/prng.js'
import { PrimaryCluster } from './cluster.js'

const NODES = [1, 2, 3, 4, 5]
const HOUR_MS = 3_600_000
const ALL = NODES.join('')
/** A session forms within the first of these numbers of turns, and the voters follow within the second. */
const REACTION_TURNS = [16, 150]

/** The merge of all, each cut into two sides, and each restart. */
export const EVENTS: readonly string[] = [
  ALL,
  ...Array.from({ length: 15 }, (_, i) =>
    [0, 1].map(side => NODES.filter(id => (((i + 1) >> (id - 1)) & 1) === side).join('')).join('|'),
  ),
  ...NODES.map(id => `restart ${id}`),
]

export const SEQUENCES: readonly (readonly string[])[] = EVENTS.flatMap(a =>
  EVENTS.flatMap(b => EVENTS.map(c => [a, b, c])),
)

function quorateSide(sides: string, last: string): string | undefined {
  const votes = last.length % 2 === 0 ? last[0] + last : last
  return sides.split('|').find(side => 2 * [...votes].filter(id => side.includes(id)).length > votes.length)
}

function inject(cluster: PrimaryCluster, event: string): PrimaryCluster {
  return event.startsWith('restart') ? cluster.restart(Number(event.at(-1))) : cluster.partition(event)
}

export function runSequence(events: readonly string[], seed: number): void {
  const prng = new Prng(seed, 'interruptions')
  const cluster = new PrimaryCluster(ALL, { seed, usesDirectReports: seed % 2 === 1 })
  assert.equal(cluster.serving(), ALL)
  /** The primary by the rule of the manual, until a reaction is interrupted. */
  let expected: string | undefined = ALL
  for (const [i, event] of events.entries()) {
    inject(cluster.write().run(prng.int(8)), event)
    if (expected !== undefined && !event.startsWith('restart')) expected = quorateSide(event, expected)
    if (i < events.length - 1 && prng.chance(0.7)) {
      cluster.write().run(prng.int(prng.pick(REACTION_TURNS)))
      expected = undefined
    } else {
      const serving = cluster.serving()
      assert.equal(serving, expected ?? serving)
    }
  }
  assert.equal(cluster.partition(ALL).serving(), ALL)
}

/** Nodes that start without a state, in any partitions, end as one primary. */
export function runFirstStart(seed: number): void {
  const prng = new Prng(seed, 'first start')
  const cluster = new PrimaryCluster(NODES.join('|'), { seed })
  cluster.isChecked = false
  for (let i = 0; i < 6; i++) {
    cluster.run(prng.int(prng.pick(REACTION_TURNS)))
    const sides = NODES.map(() => prng.int(4))
    if (prng.chance(0.2)) cluster.restart(prng.pick(NODES))
    else cluster.partition([0, 1, 2, 3].map(side => NODES.filter(id => sides[id - 1] === side).join('')).join('|'))
  }
  cluster.isChecked = true
  assert.equal(cluster.partition(ALL).serving(8), ALL)
}

/** After a power cut, node 1 starts first with new disks, and writes more. The others join at any time. */
export function runEmptiedStart(seed: number): void {
  const prng = new Prng(seed, 'emptied start')
  const cluster = new PrimaryCluster('123', { seed }).settle().age(HOUR_MS)
  assert.equal(cluster.serving(), '123')
  cluster.isChecked = false
  assert.equal(cluster.kill(2).kill(3).replaceDisks(1).partition('123').serving(), '1')
  for (let i = 0; i < 30; i++) cluster.write()
  cluster.settle().start(2, true, []).start(3, true, []).partition()
  const joins = [2, 3].map(id => ({ id, groups: [0, 1, 2] }))
  while (joins.some(({ groups }) => groups.length > 0)) {
    const { id, groups } = prng.pick(joins)
    cluster.join(id, groups.splice(0, 1 + prng.int(3))).run(prng.int(prng.pick([2, 6, 20])))
    if (prng.chance(0.5)) cluster.partition().run(prng.int(20))
    cluster.frozenNodes = prng.pick([[], [], [1], [2], [3], [2, 3]])
    if (prng.chance(0.5)) cluster.settle(prng.int(10))
    if (prng.chance(0.5)) cluster.frozenNodes = []
  }
  cluster.frozenNodes = []
  cluster.settle(8).isChecked = true
  assert.equal(cluster.serving(), '123')
}

/** Node 1 starts alone, and writes more. The processes of the others may be frozen when it meets them. */
export function runLateMerge(seed: number): void {
  const prng = new Prng(seed, 'late merge')
  const cluster = new PrimaryCluster('23', { seed, hasDisks: prng.chance(0.5) }).settle().age(HOUR_MS)
  assert.equal(cluster.serving(), '23')
  cluster.isChecked = false
  assert.equal(cluster.start(1).partition('1|23').serving(), '1|23')
  for (let i = 0; i < 30; i++)
    cluster.nodes.get(1)!.logs[i % 2]!.replica.submit(
      Buffer.from('new'),
      () => {},
      () => {},
    )
  cluster.settle()
  for (let i = 0; i < 3; i++) {
    cluster.frozenNodes = prng.pick([[], [1], [2], [3], [2, 3], [2, 3]])
    if (i === 0 || prng.chance(0.5)) cluster.partition('123')
    cluster.run(prng.int(20))
    if (prng.chance(0.5)) cluster.settle(prng.int(10))
  }
  cluster.frozenNodes = []
  cluster.settle(8).isChecked = true
  assert.equal(cluster.serving(), '123')
}
