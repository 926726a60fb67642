// Multicasts whose sender is notified when every node has them, on a fake ring where the test sets the safe position.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { CpgPartial } from '../../../../src/engine/services/cpg/types.js'
import { CpgClient } from '../../../support/engine/cpg-client.js'
import { FakeCluster, type Ring } from '../../../support/engine/fake-ring.js'
import { type ServiceNode, startNode } from '../../../support/engine/service-node.js'

class World {
  readonly cluster = new FakeCluster()
  readonly nodes: ServiceNode[]
  readonly sender: CpgClient
  ring: Ring

  constructor() {
    this.nodes = [1, 2, 3].map(id => startNode(this.cluster, id))
    this.ring = this.cluster.form([1, 2, 3])
    this.run()
    this.sender = this.client(10)
  }

  client(pid: number): CpgClient {
    const client = new CpgClient(this.nodes[0]!, pid)
    assert.equal(client.join('g'), CsError.OK)
    this.run()
    return client
  }

  run(): void {
    this.cluster.run(this.ring)
  }

  /** A new ring, whose services do not agree yet. */
  form(...members: number[]): void {
    this.ring = this.cluster.form(members)
  }

  /** All nodes have everything. */
  safe(): void {
    for (const { layer, queue } of this.nodes) layer.safeReached(queue.position)
  }

  /** The answers of the sender since the last look. */
  answers(): string[] {
    return this.sender.look().filter(line => / (safe|unknown at .*)$/.test(line) && !line.includes('says'))
  }
}

describe('a CPG multicast with delivery confirmation', () => {
  it('is confirmed in send order, once every node has it', () => {
    const world = new World()
    const other = world.client(11)
    const { layer, queue } = world.nodes[0]!
    assert.ok(!layer.awaitsSafe())
    world.sender.mcast('a', true)
    assert.ok(!layer.awaitsSafe(), 'what has not left needs no further token')
    world.run()
    const first = queue.position
    world.sender.mcast('b')
    world.sender.mcast('c', true)
    world.sender.mcast('d', true)
    world.run()
    assert.ok(layer.awaitsSafe())
    assert.deepEqual(world.answers(), [])
    layer.safeReached(first)
    assert.deepEqual(world.answers(), ['1 safe'])
    world.safe()
    assert.deepEqual(world.answers(), ['2 safe'])
    assert.ok(!layer.awaitsSafe())
    assert.deepEqual(
      other.look().filter(line => line.endsWith('safe')),
      [],
      'only the sender gets an answer',
    )
  })

  it('is also confirmed on a connection that uses safe delivery', () => {
    const world = new World()
    world.sender.connection.deliverSafely()
    world.sender.mcast('a', true)
    world.run()
    world.safe()
    world.sender.mcast('b', true)
    world.run()
    world.safe()
    assert.deepEqual(world.answers(), ['1 safe', '1 safe'])
  })

  it('is confirmed once all members have moved to the next ring and synchronised', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.run()
    world.form(1, 2, 3)
    world.safe()
    assert.deepEqual(world.answers(), [])
    world.run()
    assert.deepEqual(world.answers(), ['1 safe'])
  })

  it('is reported as unconfirmed for the nodes that are missing from the next ring', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.run()
    world.safe()
    world.sender.mcast('b', true)
    world.sender.mcast('c', true)
    world.run()
    world.form(1, 2)
    world.safe()
    assert.deepEqual(world.answers(), ['1 safe'])
    world.run()
    assert.deepEqual(world.answers(), ['2 unknown at 3'])
  })

  it('is also reported as unconfirmed for nodes that are lost before the next ring has synchronised', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.run()
    world.form(1, 2)
    world.form(1, 3)
    world.form(1)
    world.run()
    assert.deepEqual(world.answers(), ['1 unknown at 3,2'])
  })

  it('is confirmed against the new ring if it was still queued during a membership change', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.run()
    world.sender.mcast('b', true)
    world.form(1, 2)
    world.run()
    assert.deepEqual(world.answers(), ['1 unknown at 3'])
    world.safe()
    assert.deepEqual(world.answers(), ['1 safe'])
  })

  it('is reported as unconfirmed for a node that joins between its frames, unlike the next message', () => {
    const world = new World()
    world.form(1, 2)
    world.run()
    world.sender.mcast('a'.repeat(100_000), true)
    world.sender.mcast('b', true)
    world.cluster.visit(1)
    world.form(1, 2, 3)
    world.run()
    world.safe()
    assert.deepEqual(world.answers(), ['1 unknown at 3', '1 safe'])
  })

  it('is reported as unconfirmed for a node that joins within or after its first fragment, but not before', () => {
    const answersAfter = (sendBeforeMerge: (world: World) => void) => {
      const world = new World()
      const bytes = Buffer.alloc(100_001)
      world.form(1, 2)
      world.run()
      const { connection } = world.sender
      assert.equal(connection.mcastPartial(CpgPartial.FIRST, bytes.length, bytes, 0, 100_000, true), CsError.OK)
      sendBeforeMerge(world)
      assert.equal(connection.mcastPartial(CpgPartial.LAST, bytes.length, bytes, 100_000, 1, true), CsError.OK)
      world.form(1, 2, 3)
      world.run()
      world.safe()
      return world.answers()
    }
    assert.deepEqual(
      [() => {}, (world: World) => world.cluster.visit(1), (world: World) => world.run()].map(answersAfter),
      [['1 safe'], ['1 unknown at 3'], ['1 unknown at 3']],
    )
  })

  it('is confirmed only once if it is sent in fragments', () => {
    const world = new World()
    const bytes = Buffer.from('abc')
    const { connection } = world.sender
    for (const [i, type] of [CpgPartial.FIRST, CpgPartial.CONTINUED, CpgPartial.LAST].entries()) {
      assert.equal(connection.mcastPartial(type, 3, bytes, i, 1, true), CsError.OK)
    }
    world.run()
    world.safe()
    assert.deepEqual(world.answers(), ['1 safe'])
  })

  it('leaves no pending confirmation when its sender disconnects', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.sender.connection.close()
    world.run()
    world.safe()
    assert.deepEqual(world.answers(), [])
    assert.ok(!world.nodes[0]!.layer.awaitsSafe())
  })
})
