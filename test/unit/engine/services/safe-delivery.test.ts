// Safe delivery on a fake ring: the test says how far every node has the messages.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { encodeGroupMessage, GroupMessage } from '../../../../src/replication/consensus/messages.js'
import { NO_REPLICA } from '../../../../src/replication/consensus/replica-id.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'
import { CpgClient } from '../../../support/engine/cpg-client.js'
import { FakeCluster, type Ring } from '../../../support/engine/fake-ring.js'
import { type ServiceNode, startNode } from '../../../support/engine/service-node.js'

class World {
  readonly cluster = new FakeCluster()
  readonly nodes: ServiceNode[]
  ring: Ring

  constructor() {
    this.nodes = [1, 2].map(id => startNode(this.cluster, id))
    this.ring = this.cluster.form([1, 2])
    this.cluster.run(this.ring)
  }

  client(node: number, isSafe = true, hasEarlyReceipts = false): CpgClient {
    const client = new CpgClient(this.nodes[node - 1]!, 10 * node)
    if (isSafe) client.connection.deliverSafely(hasEarlyReceipts)
    assert.equal(client.join('g'), CsError.OK)
    this.run()
    return client
  }

  run(): void {
    this.cluster.run(this.ring)
  }

  /** All nodes have everything. */
  safe(): void {
    for (const { layer, queue } of this.nodes) layer.safeReached(queue.position)
  }
}

describe('a CPG connection with safe delivery', () => {
  it("gets a replica's storage acknowledgement as soon as all earlier events are safe, if it opted in to early delivery", () => {
    const world = new World()
    const [early, plain] = [world.client(1, true, true), world.client(2)]
    world.safe()
    const counts = () => [early.look().length, plain.look().length]
    counts()
    const directoryId = { nodeId: 2, pid: 20, incarnation: 1 }
    const receipt = encodeGroupMessage({
      type: GroupMessage.STORED,
      fingerprint: [1, 2],
      incarnation: 1,
      term: NO_TERM,
      directoryId,
      length: 7,
    })
    plain.mcast(receipt)
    plain.mcast('a')
    world.run()
    assert.deepEqual(counts(), [1, 0])
    const { layer, queue } = world.nodes[0]!
    const between = queue.position
    plain.mcast(receipt)
    plain.mcast('b')
    world.run()
    assert.deepEqual(counts(), [0, 0])
    layer.safeReached(between)
    assert.deepEqual(counts(), [2, 0])
  })

  it('gets a replication log record immediately, but the acknowledgement of its storage only once the record is safe', () => {
    const world = new World()
    const early = world.client(1, true, true)
    world.safe()
    early.look()
    const header = { incarnation: 1, term: NO_TERM }
    const data = new Uint8Array(1)
    early.mcast(encodeGroupMessage({ type: GroupMessage.COMMAND, ...header, number: 1, isRecord: true, data }))
    world.run()
    const { layer, queue } = world.nodes[0]!
    const record = queue.position
    assert.deepEqual([early.look().length, layer.awaitsSafe()], [1, true])
    early.mcast(
      encodeGroupMessage({
        type: GroupMessage.STORED,
        ...header,
        directoryId: NO_REPLICA,
        fingerprint: [1, 2],
        length: 1,
      }),
    )
    world.run()
    assert.equal(early.look().length, 0)
    layer.safeReached(record)
    assert.deepEqual([early.look().length, layer.awaitsSafe()], [1, false])
  })

  it('gets each event once every node has it, in the same order as other connections', () => {
    const world = new World()
    const careful = world.client(1)
    const agreed = world.client(2, false)
    const { layer, queue } = world.nodes[0]!
    assert.deepEqual(careful.look(), [])
    assert.ok(layer.awaitsSafe())
    world.safe()
    assert.ok(!layer.awaitsSafe())
    assert.deepEqual(careful.look(), ['g [1:10] +1:10:1', 'g [1:10,2:20] +2:20:1'])
    agreed.look()
    agreed.mcast('a')
    world.run()
    const between = queue.position
    agreed.mcast('b')
    agreed.leave('g')
    world.run()
    assert.deepEqual([careful.look(), agreed.look().length], [[], 3])
    layer.safeReached(between)
    assert.deepEqual(careful.look(), ['2:20 says a'])
    layer.safeReached(queue.position)
    assert.deepEqual(careful.look(), ['2:20 says b', 'g [1:10] -2:20:2'])
  })

  it('gets its pending events when the ring changes, with a notice that other nodes may lack them', () => {
    const world = new World()
    const careful = world.client(1)
    const other = world.client(2, false)
    world.safe()
    careful.look()
    other.mcast('a')
    world.run()
    world.ring = world.cluster.form([1, 2])
    assert.deepEqual(careful.look(), ['uncertain [1,2]', '2:20 says a'])
    world.run()
    assert.deepEqual(careful.look(), [`ring 1.${world.ring.identity.seq} [1,2]`])
    other.mcast('b')
    world.run()
    assert.deepEqual(careful.look(), [])
    world.safe()
    assert.deepEqual(careful.look(), ['2:20 says b'])
  })

  it('is notified of each ring that ends before synchronisation has completed', () => {
    const world = new World()
    const careful = world.client(1)
    world.safe()
    careful.look()
    world.cluster.form([1, 2])
    world.ring = world.cluster.form([1])
    world.run()
    const ring = `ring 1.${world.ring.identity.seq} [1]`
    assert.deepEqual(careful.look(), ['uncertain [1,2]', 'uncertain [1]', ring])
  })

  it('gets its own leave event after all earlier messages', () => {
    const world = new World()
    const careful = world.client(1)
    world.safe()
    careful.mcast('a')
    careful.leave('g')
    world.run()
    careful.look()
    world.safe()
    assert.deepEqual(careful.look(), ['1:10 says a', 'g [] -1:10:2'])
  })

  it('gets its pending events when its node shuts down', () => {
    const world = new World()
    const careful = world.client(1)
    world.safe()
    careful.look()
    careful.mcast('a')
    world.run()
    world.nodes[0]!.layer.exit()
    assert.deepEqual(careful.look(), ['uncertain []', '1:10 says a'])
  })
})
