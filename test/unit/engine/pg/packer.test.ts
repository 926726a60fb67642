import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  checkPacket,
  packetContinuation,
  packetDataOffset,
  packetFragmented,
  pieceLength,
} from '../../../../src/base/wire/pg.js'
import { Packer } from '../../../../src/engine/pg/packer.js'
import { GroupBits } from '../../../../src/engine/pg/types.js'
import { FakeQueue, NET_MTU, PACKET_SIZE } from '../../../support/engine/fake-ring.js'

const HEAD = new Uint8Array(184).fill(0xaa)
const LITTLE = true

/** What a packet says of itself: fragment number, continuation, lengths of its pieces. */
interface Shape {
  readonly fragmented: number
  readonly continuation: number
  readonly pieces: readonly number[]
  readonly length: number
}

function pack(bodies: readonly number[], flushAfter: readonly number[] = []): Shape[] {
  const queue = new FakeQueue()
  const packer = new Packer(queue, NET_MTU)
  bodies.forEach((length, index) => {
    assert.ok(packer.send(GroupBits.services, HEAD, 0, HEAD.length, new Uint8Array(length), 0, length))
    if (flushAfter.includes(index)) packer.flush()
  })
  packer.flush()
  return shapes(queue)
}

function shapes(queue: FakeQueue): Shape[] {
  const list: Shape[] = []
  for (let packet = queue.take(); packet !== undefined; packet = queue.take()) {
    const count = checkPacket(packet, 0, packet.length, LITTLE)
    assert.ok(count > 0, 'a packet that does not add up')
    const pieces = Array.from({ length: count }, (_, i) => pieceLength(packet!, 0, i, LITTLE))
    assert.equal(packet.length, packetDataOffset(count) + pieces.reduce((sum, n) => sum + n, 0))
    list.push({
      fragmented: packetFragmented(packet, 0),
      continuation: packetContinuation(packet, 0),
      pieces,
      length: packet.length,
    })
  }
  return list
}

describe('the Totem packer, given small messages,', () => {
  it('puts as many whole messages into a packet as fit', () => {
    const packets = pack(new Array(12).fill(64))
    assert.deepEqual(
      packets.map(packet => packet.pieces.length),
      [5, 5, 2],
    )
    assert.ok(packets.every(packet => packet.fragmented === 0 && packet.continuation === 0))
  })

  it('fills a packet to the last byte', () => {
    const rest = PACKET_SIZE - 8 - 2 * 2 - (5 + 184 + 100)
    const packets = pack([100, rest - 5 - 184])
    assert.deepEqual(packets, [{ fragmented: 0, continuation: 0, pieces: [289, rest], length: PACKET_SIZE }])
  })

  it('does not fragment a message that fits whole into the next packet', () => {
    const packets = pack([1000, 1000])
    assert.deepEqual(
      packets.map(packet => packet.pieces),
      [[1189], [1189]],
    )
  })

  it("grows a packet's table of message lengths if more messages fit than were estimated from the first", () => {
    const packets = pack([600, ...new Array(8).fill(0)])
    assert.deepEqual(
      packets.map(packet => packet.pieces.length),
      [4, 5],
    )
  })

  it("sends no unused slots of a packet's table of message lengths", () => {
    assert.deepEqual(pack([0, 0], [1]), [{ fragmented: 0, continuation: 0, pieces: [189, 189], length: 390 }])
  })

  it("uses space reserved for a packet's table of message lengths to fit a larger message", () => {
    // 14 places are reserved for lengths after the first message; this one needs all of the packet.
    const small = 5 + 184
    const big = PACKET_SIZE - 8 - 2 * 2 - small
    assert.deepEqual(
      pack([0, big - small]).map(packet => packet.pieces),
      [[small, big]],
    )
  })
})

describe('the Totem packer, given long messages,', () => {
  it('completely fills every packet of a message except the last', () => {
    const packets = pack([64 * 1024])
    assert.ok(packets.slice(0, -1).every(packet => packet.length === PACKET_SIZE))
    assert.equal(packets.length, Math.ceil((65536 + 189) / 1400))
  })

  it('numbers fragments as in a capture of the C daemon', () => {
    // 4000 bytes of a user: 1400, 1400 and 1389, as in a capture of the C engine.
    const packets = pack([4000])
    assert.deepEqual(
      packets.map(({ fragmented, continuation, pieces }) => [fragmented, continuation, pieces]),
      [
        [1, 0, [1400]],
        [2, 1, [1400]],
        [0, 2, [1389]],
      ],
    )
  })

  it('starts a long message in the free space of a partly filled packet', () => {
    const packets = pack([64, 4000])
    assert.deepEqual(packets[0]!.pieces, [253, PACKET_SIZE - 8 - 4 - 253])
    assert.equal(packets[0]!.fragmented, 1)
    assert.equal(packets[0]!.length, PACKET_SIZE)
  })

  it('never packs another message after the last fragment', () => {
    const packets = pack([4000, 10, 1500, 10])
    for (const packet of packets) if (packet.continuation > 0) assert.equal(packet.pieces.length, 1)
    assert.deepEqual(packets.at(-1)!.pieces, [199])
  })

  it('wraps the fragment number from 255 to 1, never to 0', () => {
    const packets = pack([600 * 1400])
    const numbers = packets.map(packet => packet.fragmented)
    assert.deepEqual(numbers.slice(253, 257), [254, 255, 1, 2])
    assert.ok(numbers.slice(0, -1).every(number => number > 0))
    assert.deepEqual(
      packets.map(packet => packet.continuation),
      [0, ...numbers.slice(0, -1)],
    )
  })

  it('sends no empty packet when the end of a message exactly fills one', () => {
    const packets = pack([2 * 1400 - 189, 5])
    assert.deepEqual(
      packets.map(packet => packet.pieces),
      [[1400], [1400], [194]],
    )
  })
})

describe('the longest message that fits in a Totem packet', () => {
  it('is sent unfragmented, while one more byte needs two packets', () => {
    assert.equal(pack([1400 - 189]).length, 1)
    assert.equal(pack([1400 - 189 + 1]).length, 2)
  })
})
