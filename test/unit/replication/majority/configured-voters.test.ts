import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { stepsTowards } from '../../../../src/replication/majority/configured-voters.js'
import type { Replica } from '../../../../src/replication/replicate.js'
import { type ListedNodes, ListedNodesMap } from '../../../support/library/listed-nodes.js'
import { ReplicaSite } from '../../../support/replication/replica-site.js'

/** No test here expects a timeout, which runs in real time. */
const FOLLOW = { followConfiguration: true, quorumTimeoutMs: 60_000 } as const

/** Nodes whose files agree, except where a test gives a node its own. */
class ConfiguredSite extends ReplicaSite {
  readonly #all: readonly number[]
  readonly replicas = new Map<number, Replica<number>>()
  readonly maps: Map<number, ListedNodesMap>

  constructor(files: ListedNodes) {
    const maps = new Map<number, ListedNodesMap>()
    super(cluster => {
      const map = maps.get(cluster.nodeId) ?? new ListedNodesMap(files)
      maps.set(cluster.nodeId, map)
      map.serve(cluster)
    })
    this.maps = maps
    this.#all = Object.keys(files).map(Number)
  }

  async run(...nodeIds: readonly number[]): Promise<void> {
    for (const nodeId of nodeIds) this.replicas.set(nodeId, await this.start(nodeId, this.#all, FOLLOW))
  }

  reload(files: ListedNodes, ...nodeIds: readonly number[]): void {
    for (const [nodeId, map] of this.maps) if (nodeIds.length === 0 || nodeIds.includes(nodeId)) map.reload(files)
  }

  /** Waits until the replica on this node has these voters. */
  async votes(nodeId: number, ...voters: readonly number[]): Promise<void> {
    const replica = this.replicas.get(nodeId)!
    while (`${replica.voters}` !== `${voters}`) await this.does(replica.sync().catch(() => pause(5)))
  }

  /** Gives all replicas time to change the voters, and returns those of this node. */
  async rests(nodeId: number): Promise<readonly number[]> {
    for (let i = 0; i < 10; i++) await this.does(this.replicas.get(nodeId)!.sync())
    return this.replicas.get(nodeId)!.voters
  }
}

describe('voters that are taken from the configuration file', () => {
  it('can be three of seven nodes, and commit without the other four', async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined, 4: 'no', 5: 'no', 6: 'no', 7: 'no' })
    for (const idle of [4, 5, 6, 7]) site.join(idle)
    await site.run(1, 2, 3)
    await site.votes(1, 1, 2, 3)
    await site.stop(4, 5, 6, 7)
    await site.stop(3)
    assert.equal(await site.does(site.replicas.get(1)!.submit('a')), 1)
  })

  it('exclude the node with the lowest id if it is a non-voter, and its client can still use the state', async () => {
    const site = new ConfiguredSite({ 1: 'no', 2: undefined, 3: undefined, 4: undefined })
    await site.run(1, 2, 3, 4)
    await site.votes(1, 2, 3, 4)
    assert.equal(await site.does(site.replicas.get(1)!.submit('a')), 1)
    await site.stop(1)
    assert.equal(await site.does(site.replicas.get(2)!.submit('b')), 2)
  })

  it('report why the initial replicated state cannot be created, and which setting would help', async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined, 4: undefined, 5: undefined })
    const begins = async (message: RegExp) => {
      const replica = site.replicas.get(1)!
      while (!message.test(replica.blockingReason?.text ?? '')) await site.does(pause(5))
    }
    await site.run(1, 2)
    await begins(/nodes 3 4 5 may have one: start or reconnect nodes 3 4 5, or take them out of the nodelist$/)
    for (const idle of [3, 4]) site.join(idle)
    site.reload({ 1: undefined, 2: undefined, 3: undefined, 4: undefined })
    await begins(
      /nodes 3 4 do not: check that the process with the replica is running on nodes 3 4, or give them shared_state: no\. .*corosync-services serve/,
    )
    site.reload({ 1: undefined, 2: undefined, 3: 'no', 4: 'no' })
    await site.votes(1, 1, 2)
  })

  it('change with the configuration file, once the new voters have the state', async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined })
    await site.run(1, 2, 3)
    // A voter that does not hold the state yet would be removed at once.
    await site.does(site.replicas.get(3)!.active())
    await site.rests(3)
    const files = { 1: undefined, 2: undefined, 3: 'no', 4: undefined, 5: undefined } as const
    site.reload(files)
    // A node that is to go stays until another one is there.
    assert.deepEqual(await site.rests(1), [1, 2, 3])
    for (const node of [4, 5]) site.maps.set(node, new ListedNodesMap(files))
    await site.run(4)
    await site.votes(1, 1, 2, 3, 4)
    await site.run(5)
    await site.votes(1, 1, 2, 4, 5)
    site.reload({ 1: undefined, 4: undefined, 5: undefined })
    await site.votes(5, 1, 4, 5)
  })

  it('remain voters while they are down', async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined })
    await site.run(1, 2, 3)
    await site.rests(3)
    await site.stop(3)
    assert.deepEqual(await site.rests(1), [1, 2, 3])
    site.reload({ 1: undefined, 2: undefined })
    await site.votes(1, 1, 2)
  })

  it("are those in the file of the replica with the lowest node id while the nodes' files differ", async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined, 4: undefined })
    await site.run(1, 2, 3, 4)
    const files = { 1: undefined, 2: undefined, 3: undefined, 4: 'no' } as const
    site.reload(files, 2, 3, 4)
    assert.deepEqual(await site.rests(2), [1, 2, 3, 4])
    site.reload(files, 1)
    await site.votes(2, 1, 2, 3)
  })

  it('are unchanged if the file names no voter', async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined })
    await site.run(1, 2, 3)
    site.reload({ 1: 'no', 2: 'no', 3: 'no' })
    assert.deepEqual(await site.rests(1), [1, 2, 3])
    const none = new ConfiguredSite({ 1: 'no', 2: 'no' })
    await assert.rejects(none.run(1), { code: 'CS_ERR_INVALID_PARAM', message: /all nodes .* have shared_state: no/ })
  })

  it("are refused unless the quorum option is 'majority'", async () => {
    const site = new ConfiguredSite({ 1: undefined })
    await assert.rejects(site.start(1, [1], { ...FOLLOW, quorum: 0 }), /followConfiguration needs quorum 'majority'/)
  })

  it('change even if the ring breaks during the change', async () => {
    const site = new ConfiguredSite({ 1: undefined, 2: undefined, 3: undefined })
    await site.run(1, 2, 3)
    site.reload({ 1: undefined, 2: undefined, 3: 'no' })
    const synced = site.replicas.get(1)!.sync()
    await new Promise(resolve => setImmediate(resolve))
    site.cpg.reconfigure([[1, 2], [3]], () => 0)
    await site.rings()
    await site.does(synced)
    await site.votes(2, 1, 2)
  })
})

describe('the next step of a voter change', () => {
  const next = (wanted: readonly number[], voters: readonly number[], ...missing: readonly number[]) =>
    stepsTowards(wanted, voters, missing).map(list => list.join(' '))

  it('adds a node as soon as it holds a replica', () => {
    assert.deepEqual(next([1, 2, 3, 4, 5], [1, 2, 3], 5), ['1 2 3 4'])
    assert.deepEqual(next([1, 2, 3, 4], [2, 3, 4]), ['1 2 3 4'])
    assert.deepEqual(next([1, 2, 3], [1, 2, 3], 3), [])
  })

  it('removes absent nodes first, then nodes that are being replaced', () => {
    assert.deepEqual(next([1, 2, 3], [1, 2, 3, 4, 5], 5), ['1 2 3 4', '1 2 3 5'])
    assert.deepEqual(next([1, 2, 4], [1, 2, 3], 4), [])
    assert.deepEqual(next([1, 2, 4], [1, 2, 3], 3, 4), ['1 2'])
    assert.deepEqual(next([1, 2, 4], [1, 2, 3, 4]), ['1 2 4'])
  })
})
