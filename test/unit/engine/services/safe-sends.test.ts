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

describe('a multicast whose sender wants to know', () => {
  it('is answered when every node has it, in the order of sending', () => {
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

  it('is answered beside safe delivery', () => {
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

  it('is everywhere when all nodes come along to the next ring, as soon as that works', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.run()
    world.form(1, 2, 3)
    world.safe()
    assert.deepEqual(world.answers(), [])
    world.run()
    assert.deepEqual(world.answers(), ['1 safe'])
  })

  it('is unknown at the nodes that do not come along', () => {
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

  it('is unknown at nodes that are lost before the next ring works, too', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.run()
    world.form(1, 2)
    world.form(1, 3)
    world.form(1)
    world.run()
    assert.deepEqual(world.answers(), ['1 unknown at 3,2'])
  })

  it('belongs to the ring that numbers it, when it waits during a change', () => {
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

  it('is one message when it travels in pieces', () => {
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

  it('leaves nothing behind when its sender goes', () => {
    const world = new World()
    world.sender.mcast('a', true)
    world.sender.connection.close()
    world.run()
    world.safe()
    assert.deepEqual(world.answers(), [])
    assert.ok(!world.nodes[0]!.layer.awaitsSafe())
  })
})
