// Read barriers and direct receipts on a fake ring. The test completes the rounds, and carries the direct messages.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { CPG_MCAST_HEADER_LENGTH, writeCpgMcastHeader } from '../../../../src/base/wire/cpg.js'
import { DIRECT_RECEIPT_BYTES_MAX, DIRECT_RECEIPT_TYPE } from '../../../../src/base/wire/cpg-safety-ipc.js'
import { KEPT_FOR_DIRECT_MAX } from '../../../../src/engine/services/cpg/safe-delivery.js'
import { CpgPartial } from '../../../../src/engine/services/cpg/types.js'
import { LOOPBACKS_MAX, ROUNDS_MAX } from '../../../../src/engine/services/cpg/unordered.js'
import { encodeViewMessage, NO_VIEW, ViewMessage } from '../../../../src/replication/consensus/confirmed/messages.js'
import { CpgClient } from '../../../support/engine/cpg-client.js'
import { FakeCluster, type Ring } from '../../../support/engine/fake-ring.js'
import { type ServiceNode, startNode } from '../../../support/engine/service-node.js'

const KINDS: Record<number, string> = { 41: 'receipt', 44: 'record', [DIRECT_RECEIPT_TYPE]: 'direct', 66: 'barrier' }

function message(type: number, number: number, bytes = 56): Buffer {
  const buf = Buffer.alloc(bytes)
  buf.set([0x52, 0x4d, 2, type])
  buf.writeDoubleLE(number, bytes - 8)
  return buf
}
const record = (number: number) => message(44, number)
const direct = (number: number, bytes?: number) => message(DIRECT_RECEIPT_TYPE, number, bytes)
const barrier = (place: number) =>
  encodeViewMessage({ type: ViewMessage.CONFIRM, incarnation: 1, ring: { nodeId: 1, seq: 4 }, view: NO_VIEW, place })

function packet(group: string, pid: number, data: Uint8Array): Buffer {
  const head = Buffer.alloc(CPG_MCAST_HEADER_LENGTH)
  writeCpgMcastHeader(Buffer.from(group), pid, data.length, 2, 1, head, 0, true)
  return Buffer.concat([head, data])
}

class Replica extends CpgClient {
  override deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    const bytes = Buffer.from(buf.subarray(off, off + len))
    const kind = len > 8 ? KINDS[bytes[3]!] : undefined
    if (kind === undefined) super.deliver(nodeId, pid, buf, off, len)
    else this.lines.push(`${nodeId}:${pid} ${kind} ${bytes.readDoubleLE(len - 8)}`)
  }
}

class World {
  readonly cluster = new FakeCluster()
  readonly nodes: ServiceNode[]
  readonly sent: Uint8Array[] = []
  readonly one: Replica
  readonly two: Replica
  ring: Ring
  rounds = 0

  constructor(isSecondLittle = true) {
    this.nodes = [startNode(this.cluster, 1), startNode(this.cluster, 2, { littleEndian: isSecondLittle })]
    this.ring = this.cluster.form([1, 2])
    this.run()
    this.one = this.join(1, 10)
    this.two = this.join(2, 20)
    this.one.look()
    this.setFastPath(true)
  }

  setFastPath(isFastPathOn: boolean): void {
    for (const { queue } of this.nodes) {
      Object.assign(queue, {
        isFastPathOn,
        startRound: () => ++this.rounds,
        sendDirect: (buf: Uint8Array, off: number, len: number) => this.sent.push(buf.slice(off, off + len)),
      })
    }
  }

  join(node: number, pid: number, hasEarlyReceipts = true, hasDirectReceipts = true): Replica {
    const client = new Replica(this.nodes[node - 1]!, pid)
    client.connection.deliverSafely(hasEarlyReceipts, hasDirectReceipts)
    assert.equal(client.join('g'), CsError.OK)
    this.settle()
    client.look()
    return client
  }

  /** Node 1 gets a direct message of node 2. */
  receive(bytes: Uint8Array): void {
    const copy = Buffer.concat([Buffer.alloc(3), bytes])
    this.nodes[0]!.layer.deliverDirect(copy, 3, bytes.length, 2, !this.nodes[1]!.queue.littleEndian)
  }

  complete(round: number): void {
    this.nodes[0]!.layer.roundCompleted(round)
  }

  run(): void {
    this.cluster.run(this.ring)
  }

  /** Orders all messages, and makes them safe. */
  settle(): void {
    this.run()
    for (const { layer, queue } of this.nodes) layer.safeReached(queue.position)
  }
}

describe('a read barrier that bypasses token ordering (fast path)', () => {
  it('returns to its sender once all members have acknowledged it', () => {
    const world = new World()
    const packets = world.ring.packets.length
    const reused = Buffer.from(barrier(1))
    world.one.connection.mcast(reused, 0, reused.length)
    reused.fill(0)
    for (const number of [2, 3]) world.one.mcast(barrier(number))
    world.settle()
    assert.deepEqual([world.one.look(), world.ring.packets.length], [[], packets])
    world.complete(1)
    assert.deepEqual(world.one.look(), ['1:10 barrier 1'])
    world.complete(3)
    world.complete(3)
    assert.deepEqual([world.one.look(), world.two.look()], [['1:10 barrier 2', '1:10 barrier 3'], []])
  })

  it('is delivered after earlier messages that are still waiting to become safe', () => {
    const world = new World()
    world.one.mcast(barrier(1))
    world.two.mcast('write')
    world.run()
    world.complete(1)
    assert.deepEqual(world.one.look(), [])
    world.settle()
    assert.deepEqual(world.one.look(), ['2:20 says write', '1:10 barrier 1'])
  })

  it('is returned to its sender with an unknown outcome if the membership changes before it completes', () => {
    const world = new World()
    world.one.mcast(barrier(1))
    world.ring = world.cluster.form([1])
    assert.deepEqual(world.one.look(), ['uncertain [1]', '1:10 barrier 1'])
    world.run()
    world.one.look()
    world.complete(1)
    assert.deepEqual(world.one.look(), [])
  })

  it('is refused during service synchronisation', () => {
    const world = new World()
    world.cluster.form([1, 2])
    assert.deepEqual([world.one.mcast(barrier(1)), world.one.mcast(direct(1))], [CsError.TRY_AGAIN, CsError.TRY_AGAIN])
    assert.deepEqual([world.rounds, world.sent], [0, []])
  })

  it('falls back to total ordering if the CPG join of its sender is still pending', () => {
    const world = new World()
    const late = new Replica(world.nodes[0]!, 11)
    late.connection.deliverSafely(true, true)
    late.join('g')
    late.mcast(barrier(1))
    world.settle()
    assert.deepEqual([world.rounds, late.look().at(-1)], [0, '1:11 barrier 1'])
  })

  it('is discarded when its sender leaves the group', () => {
    const world = new World()
    world.one.mcast(barrier(1))
    world.one.leave('g')
    world.settle()
    world.one.join('h')
    world.settle()
    world.one.look()
    world.complete(1)
    assert.deepEqual(world.one.look(), [])
  })

  it('falls back to total ordering if too many barriers are pending, or if a feature that it needs is disabled', () => {
    const world = new World()
    const plain = world.join(2, 21, false)
    world.one.look()
    plain.mcast(barrier(7))
    for (let number = 0; number <= ROUNDS_MAX; number++) world.one.mcast(barrier(number))
    world.settle()
    assert.deepEqual(world.one.look(), [`1:10 barrier ${ROUNDS_MAX}`])
    assert.ok(plain.look().includes('2:21 barrier 7'))
    world.setFastPath(false)
    world.complete(ROUNDS_MAX)
    assert.equal(world.one.look().length, ROUNDS_MAX)
    world.one.mcast(barrier(99))
    world.settle()
    assert.deepEqual([world.one.look(), world.rounds], [['1:10 barrier 99'], ROUNDS_MAX])
  })
})

describe("a replica's storage acknowledgement that is sent outside the total order", () => {
  for (const isLittle of [true, false]) {
    it(`reaches both nodes of a ring without waiting for the token if its sender is ${isLittle ? 'little' : 'big'}-endian`, () => {
      const world = new World(isLittle)
      const { table } = world.nodes[1]!.layer
      assert.equal(world.two.mcast(direct(5)), CsError.OK)
      world.settle()
      assert.deepEqual([world.one.look(), world.two.look()], [[], []])
      assert.ok(table.nextDeadline() <= 0)
      table.expire(0)
      world.receive(world.sent[0]!)
      assert.deepEqual([world.one.look(), world.two.look()], [['2:20 direct 5'], ['2:20 direct 5']])
      assert.ok(table.nextDeadline() > 0)
    })
  }

  it('falls back to total ordering if the fast path is disabled', () => {
    const world = new World()
    world.setFastPath(false)
    const bytes = direct(5)
    world.two.connection.mcast(bytes, 0, bytes.length)
    world.run()
    assert.deepEqual([world.one.look(), world.two.look()], [['2:20 receipt 5'], ['2:20 receipt 5']])
    assert.deepEqual([bytes, world.sent], [direct(5), []])
  })

  it('falls back to total ordering if too many are sent at once, or if delivery confirmation is requested', () => {
    const world = new World()
    world.two.mcast(direct(99), true)
    for (let number = 0; number <= LOOPBACKS_MAX; number++) world.two.mcast(direct(number))
    world.settle()
    assert.deepEqual(world.one.look(), ['2:20 receipt 99', `2:20 receipt ${LOOPBACKS_MAX}`])
    assert.deepEqual([world.sent.length, world.two.look().at(-1)], [LOOPBACKS_MAX, '1 safe'])
  })

  it('waits until the log records before it are safe', () => {
    const world = new World()
    world.two.mcast(record(1))
    world.run()
    world.receive(packet('g', 20, direct(1)))
    assert.deepEqual(world.one.look(), ['2:20 record 1'])
    world.settle()
    assert.deepEqual(world.one.look(), ['2:20 direct 1'])
  })

  it('overtakes a held record, and is repeated once that record is safe', () => {
    const world = new World()
    const { cpg, queue } = world.nodes[0]!
    const order = (number: number) => {
      world.two.mcast(record(number))
      world.run()
      return queue.position
    }
    const [zeroth, first] = [order(0), order(1)]
    world.receive(packet('g', 20, direct(1)))
    const second = order(2)
    world.receive(packet('g', 20, direct(2)))
    cpg.safeReached(zeroth)
    assert.deepEqual(world.one.look(), ['2:20 record 0', '2:20 record 1'])
    cpg.safeReached(first)
    assert.deepEqual(world.one.look(), ['2:20 direct 1', '2:20 direct 2', '2:20 record 2'])
    cpg.safeReached(second)
    assert.deepEqual(world.one.look(), ['2:20 direct 2'])
  })

  it('delays no ordered event beyond the delivered records, and is repeated only once', () => {
    const world = new World()
    const { cpg, queue } = world.nodes[0]!
    const order = (...messages: Buffer[]) => {
      for (const bytes of messages) world.two.mcast(bytes)
      world.run()
      return queue.position
    }
    const first = order(record(1), message(41, 1))
    const second = order(record(2), message(41, 2))
    world.receive(packet('g', 20, direct(2)))
    const third = order(record(3), message(41, 3))
    const seen = [first, second, third].map(position => {
      cpg.safeReached(position)
      return world.one.look().map(line => line.slice('2:20 '.length))
    })
    assert.deepEqual(seen, [
      ['record 1', 'direct 2', 'receipt 1', 'record 2'],
      ['direct 2', 'receipt 2', 'record 3'],
      ['receipt 3'],
    ])
  })

  it('does not overtake the join of its sender, and is not repeated after its leave', () => {
    const world = new World()
    const late = new Replica(world.nodes[1]!, 21)
    late.join('g')
    world.run()
    world.receive(packet('g', 21, direct(1)))
    world.settle()
    assert.deepEqual(world.one.look().slice(1), ['2:21 direct 1'])
    late.mcast('unsafe')
    late.mcast(record(2))
    world.run()
    world.receive(packet('g', 21, direct(2)))
    late.leave('g')
    world.settle()
    assert.deepEqual(world.one.look().slice(0, -1), [
      '2:21 direct 2',
      '2:21 says unsafe',
      '2:21 record 2',
      '2:21 direct 2',
    ])
  })

  it('is delivered only to connections that have opted in', () => {
    const world = new World()
    const others = [world.join(1, 11, true, false), world.join(1, 12, false, true)]
    for (const client of [world.one, ...others]) client.look()
    world.receive(packet('g', 20, direct(1)))
    world.settle()
    assert.deepEqual([world.one.look(), others.flatMap(client => client.look())], [['2:20 direct 1'], []])
  })

  it('is dropped during a membership change', () => {
    const world = new World()
    world.one.mcast(direct(1))
    world.ring = world.cluster.form([1, 2])
    world.receive(packet('g', 20, direct(2)))
    world.settle()
    world.nodes[0]!.layer.table.expire(0)
    assert.deepEqual(world.one.look(), ['uncertain [1,2]', `ring 1.${world.ring.identity.seq} [1,2]`])
  })

  it('is dropped if its sender is not a member of the group', () => {
    const world = new World()
    for (const bytes of [packet('g', 21, direct(1)), packet('g', 10, direct(1)), packet('h', 20, direct(1))]) {
      world.receive(bytes)
    }
    assert.deepEqual(world.one.look(), [])
  })

  it('is dropped while too many events await safe delivery', () => {
    const world = new World()
    world.two.mcast(record(1))
    world.run()
    for (let number = 0; number < KEPT_FOR_DIRECT_MAX + 5; number++) world.receive(packet('g', 20, direct(number)))
    world.settle()
    assert.equal(world.one.look().length, 1 + KEPT_FOR_DIRECT_MAX)
  })

  it('does not corrupt a fragmented message that is in progress', () => {
    const world = new World()
    world.two.connection.mcastPartial(CpgPartial.FIRST, 2, Buffer.from('a'), 0, 1)
    world.settle()
    world.receive(packet('g', 20, direct(1)))
    world.two.connection.mcastPartial(CpgPartial.LAST, 2, Buffer.from('b'), 0, 1)
    world.two.mcast(new Uint8Array(4000))
    world.cluster.messagesPerVisit = 1
    world.cluster.visit(2)
    world.receive(packet('g', 20, direct(2)))
    world.settle()
    assert.deepEqual(world.one.look(), [
      '2:20 says part 1 of 2: a',
      '2:20 direct 1',
      '2:20 direct 2',
      '2:20 says part 3 of 2: b',
      '2:20 says 4000 bytes',
    ])
  })

  it('is the only kind of service message that nodes accept without ordering', () => {
    const world = new World()
    const { layer, cpg } = world.nodes[0]!
    const others = [record(1), message(41, 1), direct(1, DIRECT_RECEIPT_BYTES_MAX + 1), Buffer.from('RM')]
    for (const data of others) world.receive(packet('g', 20, data))
    assert.equal(cpg.stats.malformed, others.length)
    const whole = packet('g', 20, direct(1, DIRECT_RECEIPT_BYTES_MAX))
    for (let length = 0; length < whole.length; length++) world.receive(whole.subarray(0, length))
    assert.equal(layer.table.stats.refusedDirect + cpg.stats.malformed, others.length + whole.length)
    // The same bytes as every other function of every service.
    for (let id = 0; id < 256; id++) {
      const forged = Buffer.from(whole)
      forged.writeUInt32LE(((id >> 4) << 16) | (id & 15), 0)
      if (!forged.equals(whole)) world.receive(forged)
    }
    world.settle()
    assert.deepEqual(world.one.look(), [])
    assert.equal(layer.table.stats.refusedDirect + cpg.stats.malformed, others.length + whole.length + 255)
    world.receive(whole)
    assert.deepEqual(world.one.look(), ['2:20 direct 1'])
  })
})
