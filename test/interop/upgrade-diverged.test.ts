// Replicas of this build beside those of 0.3.0, in the model of the search of elections. The cluster first diverges
// under 0.3.0, by a second opening of a term. The search also runs beside the previous release.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PREVIOUS_RELEASE, previousBuild } from '../support/releases/release.js'
import { loadCode } from '../support/replication/search/code.js'
import { DivergedCluster } from '../support/replication/search/diverged-cluster.js'
import { MODES, type Mode } from '../support/replication/search/modes.js'
import { searchBounds } from '../support/replication/search/plan.js'

const releases = [await loadCode(previousBuild('0.3.0')), await loadCode()]
const NEW = 1
const NODES = [1, 2, 3]
const ORDERS = ['123', '132', '213', '231', '312', '321'].map(order => [...order].map(Number))

const SUBJECTS: Readonly<Record<string, string>> = {
  memory: 'in-memory replicas',
  durable: 'replicas on disk',
  maps: 'the map service',
  locks: 'the lock service',
  'c-daemon': 'the map service behind C daemons',
  quorum: "a service that follows the daemon's quorum",
  witness: 'replicas whose last node is a witness',
  voters: 'replicas on disk while nodes are added and removed',
  siblings: 'replicas of which two share a node',
  'new-disk': 'a service in which one replica may restart with an empty disk',
  'two-nodes': 'a service with two voters and one non-voter',
  'two-node-locks': 'the lock service on two nodes',
  'mixed-daemons': 'replicas behind both C daemons and our daemons',
  'c-siblings': 'replicas behind C daemons, two of which share a node',
  concurrent: 'replicas that all write at the same time',
  'memory-voters': 'in-memory replicas while nodes are added and removed',
  'first-witness': 'replicas whose first node is a witness',
  'direct-maps': 'the map service (on the fast path)',
  'direct-locks': 'the lock service (on the fast path)',
  'direct-quorum': "a service that follows the daemon's quorum (on the fast path)",
  'direct-two-nodes': 'a service with two voters and one non-voter (on the fast path)',
  'direct-voters': 'replicas while nodes are added and removed (on the fast path)',
  'direct-new-disk': 'a service in which one replica may lose its disk (on the fast path)',
}

/** `odd` joins after the others have opened a term and have committed `missed`, and opens that term again. */
function diverge(mode: Mode, odd: 1 | 2, missed: string): DivergedCluster {
  const opener = 3 - odd
  const cluster = new DivergedCluster(releases, mode, 'restarted').run(`start ${opener}`).write(opener, missed)
  cluster
    .move('start 3')
    .until(/^3: STATUS/, 2)
    .move('stall 3')
  cluster.until(new RegExp(`^${opener}: ${missed ? 'COMMAND' : 'OPEN'}`)).move(`start ${odd}`)
  cluster.until(new RegExp(`^${opener}: VIEW.*extended`)).run(`stall ${opener}`)
  cluster
    .run('timeout 3')
    .move(`timeout ${odd}`)
    .until(new RegExp(`^${odd}: OPEN`))
  return cluster.run(`wake ${opener}`, 'wake 3').settle().write(3, 'cde').settle()
}

function upgrade(
  cluster: DivergedCluster,
  order: readonly number[],
  how: 'close' | 'kill',
  changesRing: boolean,
): void {
  const upgraded = new Map<number, string>()
  for (const node of order) {
    cluster.stop([node], how)
    if (changesRing) cluster.newRing()
    upgraded.set(node, cluster.storedStateOf(node, NEW))
    cluster.start([node], NEW)
  }
  const outcomes = NODES.map(node => cluster.outcomeOf(node))
  const story = `${how} in the order ${order}, ${changesRing ? 'with' : 'without'} new rings: ${outcomes.join(', ')}`
  for (const [node, state] of upgraded)
    assert.ok((cluster.stateOf(node) ?? cluster.storedStateOf(node, NEW)).startsWith(state), `overwritten: ${story}`)
  assert.ok(outcomes.filter(each => each.startsWith('serves')).length >= 2, `outage: ${story}`)
  // A replica of 0.3.0 may take the log of the other side, with or without its state.
  assert.ok(outcomes.includes('halted') || new Set(outcomes).size === 1, `silent: ${story}`)
}

for (const name of ['durable', 'maps'] as const) {
  for (const [odd, missed] of [
    [1, 'B'],
    [2, 'B'],
    [1, ''],
    [2, ''],
  ] as const) {
    describe(`a ${name === 'maps' ? 'replica of the map service' : 'durable replica'} on node ${odd} whose log diverged under release 0.3.0, ${missed ? 'and which lacks a write' : 'but which has every write'},`, () => {
      const diverged = () => diverge(MODES[name], odd, missed)
      const outcomes = (ofOdd: string) => NODES.map(node => (node === odd ? ofOdd : `serves a${missed}cde`))

      it('keeps serving as long as it runs release 0.3.0', () => {
        diverged().assertOutcomes(...outcomes('serves acde'))
      })

      it('halts if it is the first to be upgraded, or if all nodes are upgraded together', () => {
        for (const how of ['close', 'kill'] as const) {
          const first = diverged().stop([odd], how).start([odd], NEW)
          first.assertOutcomes(...outcomes('halted'))
          for (const order of ORDERS)
            diverged()
              .stop(NODES, how)
              .newRing()
              .start(order, NEW)
              .assertOutcomes(...outcomes('halted'))
        }
      })

      it('never overwrites an upgraded replica or costs the majority, in any order of a rolling upgrade', () => {
        for (const order of ORDERS)
          for (const how of ['close', 'kill'] as const)
            for (const changesRing of [false, true]) upgrade(diverged(), order, how, changesRing)
      })
    })
  }
}

describe('in a cluster that mixes this release with 0.3.0', () => {
  it('an upgraded majority waits for a 0.3.0 replica with a longer, diverged log until that replica is upgraded and halts', () => {
    const others = new DivergedCluster(releases, MODES.maps).write(1, 'bcd').stop(NODES)
    const cluster = new DivergedCluster(releases, MODES.maps).write(2, 'VWXYZ').stop(NODES).newRing()
    cluster.takeDisk(1, others).takeDisk(3, others).start([2]).start([1, 3], NEW)
    cluster.assertOutcomes('waits for diverged', 'waits for voters', 'waits for diverged')
    cluster.stop([2]).start([2], NEW).assertOutcomes('serves abcd', 'halted', 'serves abcd')
  })

  it('replicas of each release commit writes that the other release acknowledges, even after a rollback', () => {
    const cluster = new DivergedCluster(releases, MODES.maps).stop([1, 2]).start([1], NEW).write(3, 'b').write(1, 'c')
    cluster.start([2], NEW).stop([3]).start([3], NEW).stop([1]).write(2, 'd').stop([3]).start([3]).write(3, 'e')
    assert.equal(cluster.acknowledged, 'bcde')
  })
})

for (const [version, mixed] of [
  ['0.3.0', releases],
  [PREVIOUS_RELEASE, [await loadCode(previousBuild(PREVIOUS_RELEASE)), releases[NEW]!]],
] as const) {
  describe(`in a search of a cluster that mixes this release with ${version}`, () => {
    for (const [name, mode] of Object.entries(MODES)) {
      it(`no single fault or restart loses a write to ${SUBJECTS[name] ?? name}`, () => {
        assert.equal(searchBounds(mode, mixed, 'running', { faults: 1 }), undefined)
      })
    }
  })
}
