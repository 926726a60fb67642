// The rules of liveness and readiness, for a node that is made up.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { REPLICATED_SERVICES } from '../../../../src/base/service-traits.js'
import { DEAD_STALL_MS, Health } from '../../../../src/node/health/api.js'
import { standingOf } from '../../../../src/node/health/standing.js'
import type { ReplicaReading, RingStanding } from '../../../../src/runtime/observe/metrics.js'
import { DEPARTED_NODES_MAX, NodeMonitor } from '../../../../src/runtime/observe/node-monitor.js'
import { RECORD, SNAPSHOT } from '../../../support/tools/snapshot.js'

function node(ring: Partial<RingStanding> = {}, replicas: ReplicaReading[] = []) {
  const stalls = { count: 0, stalledMs: 0 }
  const source = {
    strictness: { isStrict: true },
    monitor: new NodeMonitor({ snapshot: async () => SNAPSHOT, stalls: () => stalls }),
    isStopping: false,
    endReason: undefined,
    ring: async () => ({ ...standingOf(SNAPSHOT), isQuorate: undefined, ...ring }),
    replicas: async () => replicas,
    withClients: () => assert.fail(),
  }
  return { source, stalls, health: new Health(source) }
}

describe('the readiness check of a node', () => {
  const cases: [string, Partial<RingStanding>, string[]][] = [
    ['a ring with two of three nodes', {}, []],
    ['a ring with only half of the voters', { voters: [1, 2, 3, 4] }, ['the ring has no majority without nodes 3 4']],
    [
      'a ring with a majority of the nodes but not of the voters',
      { voters: [3] },
      ['the ring has no majority without node 3'],
    ],
    ['a single node that the quorum provider reports as quorate', { members: [1], isQuorate: true }, []],
    [
      'a majority that the quorum provider reports as inquorate',
      { isQuorate: false },
      ['the ring has no quorum without node 3'],
    ],
    ['a ring that is forming', { isForming: true }, ['a new ring is forming']],
    ['a node that was removed from the node list', { nodes: [2], voters: [2] }, ['this node is not in the node list']],
  ]
  for (const [name, ring, reasons] of cases) {
    it(`${reasons.length === 0 ? 'passes' : 'fails'} for ${name}, while the liveness check passes`, async () => {
      const { health } = node(ring)
      assert.deepEqual(await health.readiness(), { isOk: reasons.length === 0, reasons })
      assert.equal(health.liveness().isOk, true)
    })
  }

  it('reads the node list again for every call', async () => {
    const voters = [1, 2, 3]
    const { health } = node({ voters })
    assert.equal((await health.readiness()).isOk, true)
    voters.push(4, 5)
    assert.equal((await health.readiness()).isOk, false)
  })

  it('names the replicas that are behind', async () => {
    const behind = (name: string) => ({ name, isDurable: true, notReadyReason: 'behind' })
    const { health } = node({}, [behind('locks'), { name: 'maps', isDurable: true }, behind('queues')])
    assert.deepEqual((await health.readiness()).reasons, ['locks, queues: behind'])
  })

  it('summarises the built-in services in one line if all are unready for the same reason', async () => {
    const names = [...REPLICATED_SERVICES, 'replica:cart']
    const replicas = names.map(name => ({ name, isDurable: true, notReadyReason: 'behind' }))
    const { health } = node({}, replicas)
    assert.deepEqual((await health.readiness()).reasons, ['all services, replica:cart: behind'])
    replicas[0]!.notReadyReason = 'starting'
    assert.match((await health.readiness()).reasons.join('; '), /^locks: starting; maps, queues/)
  })

  it('fails if a shutdown begins during the check', async () => {
    const { health, source } = node()
    const check = health.readiness()
    source.isStopping = true
    assert.deepEqual((await check).reasons, ['this node is shutting down'])
  })

  it('fails if the node does not respond', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { health, source } = node()
    source.ring = () => new Promise(() => {})
    const check = health.readiness()
    t.mock.timers.tick(5000)
    assert.deepEqual((await check).reasons, ['the node did not respond within 5000 ms'])
  })
})

describe('a stall of the thread that runs the ring', () => {
  it('fails the readiness check immediately, and the liveness check if it persists', async () => {
    const { health, stalls } = node()
    stalls.stalledMs = DEAD_STALL_MS - 1
    assert.equal((await health.readiness()).isOk, false)
    assert.equal(health.liveness().isOk, true)
    stalls.stalledMs = DEAD_STALL_MS
    assert.deepEqual(health.liveness(), { isOk: false, reasons: ["the ring's thread has not run for 10000 ms"] })
  })
})

describe('the counters of node departures', () => {
  it('distinguish a clean stop from a lost node, and start at 0', async t => {
    const { health, source } = node()
    t.after(() => source.monitor.close())
    source.monitor.membershipChanged({ ...RECORD, unannounced: [] })
    source.monitor.membershipChanged({ ...RECORD, left: [2], unannounced: [2], links: [] })
    assert.deepEqual((await health.metrics()).match(/^corosync_node_(stops|losses)_total.*/gm), [
      'corosync_node_stops_total{node_id="2"} 0',
      'corosync_node_stops_total{node_id="3"} 1',
      'corosync_node_losses_total{node_id="2"} 1',
      'corosync_node_losses_total{node_id="3"} 0',
    ])
  })

  it('are bounded in number', () => {
    const { monitor } = node().source
    monitor.close()
    for (let id = 1; id <= DEPARTED_NODES_MAX + 1; id++) monitor.membershipChanged({ ...RECORD, left: [id] })
    const { departures } = monitor.facts()
    assert.deepEqual([departures.size, departures.has(1)], [DEPARTED_NODES_MAX, false])
  })
})
