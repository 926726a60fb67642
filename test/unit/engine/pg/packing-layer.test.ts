import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GROUP_SERVICES, GROUP_SYNC, packetContinuation, packetFragmented } from '../../../../src/base/wire/pg.js'
import { MESSAGE_SIZE_MAX, type Packer } from '../../../../src/engine/pg/packer.js'
import { ASSEMBLY_SIZE_MAX, type Reassembly } from '../../../../src/engine/pg/reassembly.js'
import { GroupBits } from '../../../../src/engine/pg/types.js'
import { FakeQueue } from '../../../support/engine/fake-ring.js'
import { grouped, packetOf, text } from '../../../support/engine/messages.js'
import { PackingLayer } from '../../../support/engine/packing-layer.js'
import { fc } from '../../../support/properties.js'

const ORIGIN = 7
const NOTHING = new Uint8Array(0)

function layer(queueSize?: number) {
  const queue = new FakeQueue(queueSize)
  queue.transitionalAck()
  const { receiver, packer, reassembly } = new PackingLayer(queue)
  return { queue, receiver, packer, reassembly }
}

function send(packer: Packer, head: Uint8Array, body: Uint8Array = NOTHING): boolean {
  return packer.send(GroupBits.services, head, 0, head.length, body, 0, body.length)
}

function packets(queue: FakeQueue): Uint8Array[] {
  const list: Uint8Array[] = []
  for (let packet = queue.take(); packet !== undefined; packet = queue.take()) list.push(packet)
  return list
}

function receive(reassembly: Reassembly, packet: Uint8Array, origin = ORIGIN, foreign = false): void {
  reassembly.receive(packet, 0, packet.length, origin, foreign)
}

/** Position-dependent bytes, so that a misplaced fragment is detected. */
function pattern(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length)
  for (let i = 0, x = seed | 1; i < length; i++) {
    x = (Math.imul(x, 1664525) + 1013904223) | 0
    bytes[i] = x >>> 24
  }
  return bytes
}

describe('messages through the Totem packing layer', () => {
  it('arrive intact and in order, whatever their length and however they are packed', () => {
    const size = fc.oneof(
      { weight: 6, arbitrary: fc.integer({ min: 0, max: 300 }) },
      { weight: 4, arbitrary: fc.integer({ min: 1100, max: 1500 }) },
      { weight: 2, arbitrary: fc.integer({ min: 0, max: 70_000 }) },
      { weight: 1, arbitrary: fc.integer({ min: MESSAGE_SIZE_MAX - 3000, max: MESSAGE_SIZE_MAX }) },
    )
    const message = fc.record({ size, head: fc.integer({ min: 0, max: 200 }), flush: fc.boolean() })
    fc.assert(
      fc.property(fc.array(message, { maxLength: 20 }), list => {
        const { queue, receiver, packer, reassembly } = layer()
        const sent: Buffer[] = []
        list.forEach(({ size, head, flush }, index) => {
          const bytes = pattern(size, index)
          const cut = Math.min(head, size)
          // Head and body are slices of larger buffers, as in production.
          const around = Buffer.concat([Buffer.alloc(11, 0xff), bytes, Buffer.alloc(5, 0xff)])
          assert.ok(packer.send(GroupBits.services, around, 11, cut, around, 11 + cut, size - cut))
          sent.push(Buffer.from(bytes))
          if (flush) packer.flush()
          // The ring takes what is queued, so that there is always room.
          for (const packet of packets(queue)) receive(reassembly, packet)
        })
        packer.flush()
        for (const packet of packets(queue)) receive(reassembly, packet)
        assert.deepEqual(
          receiver.messages.map(received => received.bytes),
          sent,
        )
        assert.equal(reassembly.stats.thrownAwayPackets, 0)
      }),
      { numRuns: 60 },
    )
  })

  it('may be at most 1 MiB long', () => {
    const { receiver, queue, packer, reassembly } = layer()
    const longest = pattern(MESSAGE_SIZE_MAX, 3)
    assert.ok(send(packer, longest))
    assert.throws(() => send(packer, longest, text('x')), RangeError)
    for (const packet of packets(queue)) receive(reassembly, packet)
    assert.equal(Buffer.compare(receiver.messages[0]!.bytes, longest), 0)
    assert.equal(receiver.messages.length, 1)
  })
})

describe('message reassembly on a node that joins in the middle of a stream', () => {
  it('delivers exactly the messages that begin after the node joined', () => {
    const size = fc.oneof(fc.integer({ min: 0, max: 300 }), fc.integer({ min: 0, max: 20_000 }))
    fc.assert(
      fc.property(fc.array(size, { minLength: 1, maxLength: 25 }), fc.nat(), (sizes, at) => {
        const { queue, packer } = layer()
        const sent = sizes.map((size, index) => pattern(size, index))
        for (const bytes of sent) assert.ok(send(packer, bytes))
        packer.flush()
        const stream = packets(queue)
        const from = at % stream.length
        const [late, whole] = [layer(), layer()]
        stream.forEach((packet, index) => {
          receive(whole.reassembly, packet)
          if (index >= from) receive(late.reassembly, packet)
        })
        // Count the messages that an existing member got before this packet, or that start before it.
        const before = layer()
        for (const packet of stream.slice(0, from)) receive(before.reassembly, packet)
        const cut = packetContinuation(stream[from]!, 0) === 0 ? 0 : 1
        const expected = sent.slice(before.receiver.messages.length + cut)
        assert.equal(whole.receiver.messages.length, sent.length)
        assert.deepEqual(
          late.receiver.messages.map(message => message.bytes),
          expected.map(bytes => Buffer.from(bytes)),
        )
      }),
      { numRuns: 200 },
    )
  })

  it('discards the whole packet that ends a partly received message', () => {
    // As a C node may pack: the end of one message and two more behind it.
    const { receiver, reassembly } = layer()
    receive(reassembly, packetOf([text('...middle')], { continuation: 3, fragmented: 4 }))
    const a = grouped(GROUP_SERVICES, text('a'))
    receive(reassembly, packetOf([text('end'), a, a], { continuation: 4 }))
    assert.deepEqual(receiver.texts, [])
    receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('next'))]))
    assert.deepEqual(receiver.texts, ['next'])
    assert.equal(reassembly.stats.thrownAwayPackets, 2)
  })

  it('keeps discarding if another fragmented message begins in a discarded packet', () => {
    const { receiver, reassembly } = layer()
    receive(reassembly, packetOf([text('end'), text('begin')], { continuation: 2, fragmented: 1 }))
    receive(reassembly, packetOf([text('rest')], { continuation: 1 }))
    receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('next'))]))
    assert.deepEqual(receiver.texts, ['next'])
  })

  it('also discards the next message if the partly received one never ends, as the C daemon does', () => {
    // What a receiver of the C engine does; with a proper sender it cannot happen.
    const { receiver, reassembly } = layer()
    receive(reassembly, packetOf([text('middle')], { continuation: 3, fragmented: 4 }))
    receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('lost'))]))
    receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('next'))]))
    assert.deepEqual(receiver.texts, ['next'])
  })

  it('does not mistake a wrapped fragment number 1 for the start of a message', () => {
    const { receiver, queue, packer } = layer()
    assert.ok(send(packer, pattern(400 * 1400, 1)))
    assert.ok(send(packer, text('next')))
    packer.flush()
    const stream = packets(queue)
    const second = stream.findIndex((packet, index) => index > 0 && packetFragmented(packet, 0) === 1)
    assert.equal(second, 255)
    const late = layer()
    for (const packet of stream.slice(second)) receive(late.reassembly, packet)
    assert.deepEqual(late.receiver.texts, ['next'])
    assert.equal(receiver.messages.length, 0)
  })
})

describe('message reassembly during a configuration change', () => {
  it('keeps the partial messages of the transitional and regular phases separate', () => {
    const { receiver, reassembly } = layer()
    const long = grouped(GROUP_SERVICES, text('ordinary message'))
    const other = grouped(GROUP_SYNC, text('synchronisation'))
    receive(reassembly, packetOf([long.subarray(0, 9)], { fragmented: 1 }))
    reassembly.useTransitional()
    receive(reassembly, packetOf([other.subarray(0, 12)], { fragmented: 1 }))
    receive(reassembly, packetOf([other.subarray(12)], { continuation: 1 }))
    reassembly.useNormal()
    receive(reassembly, packetOf([long.subarray(9)], { continuation: 1 }))
    assert.deepEqual(receiver.texts, ['synchronisation', 'ordinary message'])
  })

  it('delivers the remaining messages of a packet if the transitional configuration ends partway through that packet', () => {
    const { receiver, reassembly } = layer()
    reassembly.useTransitional()
    receiver.onMessage = () => reassembly.useNormal()
    const [a, b] = [grouped(GROUP_SYNC, text('last')), grouped(GROUP_SERVICES, text('more'))]
    receive(reassembly, packetOf([a, b, b.subarray(0, 3)], { fragmented: 1 }))
    assert.deepEqual(receiver.texts, ['last', 'more'])
  })

  it('drops the partial messages of nodes that left', () => {
    for (const transitional of [false, true]) {
      const { receiver, reassembly } = layer()
      if (transitional) reassembly.useTransitional()
      const long = grouped(GROUP_SERVICES, text('never to be finished'))
      receive(reassembly, packetOf([long.subarray(0, 9)], { fragmented: 1 }))
      assert.ok(reassembly.heldBytes > 0)
      reassembly.drop([ORIGIN])
      assert.equal(reassembly.heldBytes, 0)
      // The sender returns; its new messages must not be joined to the old fragment.
      receive(reassembly, packetOf([long.subarray(9)], { continuation: 1 }))
      receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('here again'))]))
      assert.deepEqual(receiver.texts, ['here again'])
    }
  })
})

describe('Totem packets from a node of the other byte order', () => {
  it("are reassembled, and delivered with the sender's byte order indicated", () => {
    const { receiver, reassembly } = layer()
    const big = grouped(GROUP_SERVICES, text('from afar, in two pieces'), false)
    receive(reassembly, packetOf([big.subarray(0, 10)], { fragmented: 1, little: false }), ORIGIN, true)
    receive(reassembly, packetOf([big.subarray(10)], { continuation: 1, little: false }), ORIGIN, true)
    assert.deepEqual(receiver.texts, ['from afar, in two pieces'])
    assert.equal(receiver.messages[0]!.little, false)
  })
})

describe('a reassembled Totem message', () => {
  it('is delivered once to each group that its header names', () => {
    const { receiver, reassembly } = layer()
    const both = Buffer.concat([Uint8Array.of(2, 0, 1, 0, 4, 0), text('async'), text('to both')])
    receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('a')), grouped(GROUP_SYNC, text('s')), both]))
    assert.deepEqual(
      receiver.messages.map(message => [message.group, message.bytes.toString()]),
      [
        [GroupBits.services, 'a'],
        [GroupBits.sync, 's'],
        [GroupBits.services, 'to both'],
        [GroupBits.sync, 'to both'],
      ],
    )
  })

  it('is counted and dropped if it names an unknown group', () => {
    const { receiver, reassembly } = layer()
    receive(reassembly, packetOf([grouped(text('ydk'), text('x'))]))
    assert.equal(reassembly.stats.unknownGroups, 1)
    assert.deepEqual(receiver.messages, [])
  })
})

describe('message reassembly, given malformed packets,', () => {
  const good = packetOf([grouped(GROUP_SERVICES, text('one')), grouped(GROUP_SERVICES, text('two'))])

  it('counts and ignores a packet that is truncated at any length', () => {
    for (let length = 0; length < good.length; length++) {
      const { receiver, reassembly } = layer()
      receive(reassembly, good.subarray(0, length))
      assert.equal(reassembly.stats.malformedPackets, 1, `length ${length}`)
      assert.equal(reassembly.heldBytes, 0)
      receive(reassembly, good)
      assert.deepEqual(receiver.texts, ['one', 'two'])
    }
  })

  it('never throws or reads beyond the packet, whichever byte is corrupt', () => {
    for (let at = 0; at < good.length; at++) {
      for (const value of [0, 1, 0x7f, 0xff]) {
        const { receiver, reassembly } = layer()
        const bad = good.slice()
        bad[at] = value
        receive(reassembly, bad)
        const total = receiver.messages.reduce((sum, message) => sum + message.bytes.length, 0)
        assert.ok(total <= good.length)
      }
    }
  })

  it('drops only the message whose group header is invalid', () => {
    const { receiver, reassembly } = layer()
    const bad = text('\x01\x00\xff\x00abc')
    const many = text('\xff\x00')
    receive(reassembly, packetOf([bad, grouped(GROUP_SERVICES, text('fine')), many, NOTHING]))
    assert.deepEqual(receiver.texts, ['fine'])
    assert.equal(reassembly.stats.malformedMessages, 3)
  })

  it('discards all fragments of a message that exceeds the size limit', () => {
    const { receiver, reassembly } = layer()
    const piece = new Uint8Array(60_000)
    let continuation = 0
    for (let sent = 0; sent < 3 * ASSEMBLY_SIZE_MAX; sent += piece.length) {
      const fragmented = (continuation % 255) + 1
      receive(reassembly, packetOf([piece], { continuation, fragmented }))
      continuation = fragmented
      assert.ok(reassembly.heldBytes <= ASSEMBLY_SIZE_MAX)
    }
    receive(reassembly, packetOf([piece], { continuation }))
    receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('next'))]))
    assert.deepEqual(receiver.texts, ['next'])
    assert.equal(reassembly.stats.oversizedMessages, 1)
  })

  it('accepts a message that just fills the reassembly buffer, and drops a longer one (CVE-2026-81665)', () => {
    for (const little of [true, false]) {
      for (const excess of [0, 1]) {
        const { receiver, reassembly } = layer()
        const message = grouped(GROUP_SERVICES, new Uint8Array(ASSEMBLY_SIZE_MAX), little)
        const length = ASSEMBLY_SIZE_MAX + excess
        for (let at = 0, continuation = 0; at < length; at += 60_000, continuation++) {
          const end = Math.min(at + 60_000, length)
          const shape = { continuation, fragmented: end < length ? continuation + 1 : 0, little }
          receive(reassembly, packetOf([message.subarray(at, end)], shape), ORIGIN, !little)
        }
        assert.deepEqual([receiver.messages.length, reassembly.stats.oversizedMessages], [1 - excess, excess])
        assert.ok(reassembly.heldBytes <= ASSEMBLY_SIZE_MAX)
        receive(reassembly, packetOf([grouped(GROUP_SERVICES, text('next'))]))
        assert.equal(receiver.texts.at(-1), 'next')
      }
    }
  })

  it('keeps state for no more senders than a ring can have members', () => {
    const { reassembly } = layer()
    for (let origin = 1; origin <= 1000; origin++) {
      receive(reassembly, packetOf([text('begin')], { fragmented: 1 }), origin)
    }
    assert.equal(reassembly.stats.malformedPackets, 1000 - 384)
  })
})

describe('the Totem send queue', () => {
  it('refuses a whole message when it is full, and accepts the message once there is room', () => {
    const { queue, receiver, packer, reassembly } = layer(20)
    const message = pattern(9 * 1400, 1)
    assert.ok(send(packer, message))
    assert.equal(queue.normal.length, 10)
    assert.equal(send(packer, message), false)
    assert.equal(packer.stats.refusedMessages, 1)
    assert.equal(queue.normal.length, 10)
    for (const packet of packets(queue)) receive(reassembly, packet)
    assert.ok(send(packer, message))
    for (const packet of packets(queue)) receive(reassembly, packet)
    assert.equal(receiver.messages.length, 2)
  })

  it('always keeps a slot free for the partly filled packet', () => {
    fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 6000 }), { maxLength: 60 }), sizes => {
        const { queue, packer } = layer(16)
        for (const size of sizes) send(packer, new Uint8Array(size))
        packer.flush()
        assert.ok(queue.normal.length <= 14)
      }),
    )
  })

  it('requests the token whenever a message is queued', () => {
    const { queue, packer } = layer()
    send(packer, text('x'))
    assert.ok(queue.tokenRequested)
  })
})

describe('the accounting of the Totem send queue', () => {
  it('computes the slots that a message needs as the C daemon does', () => {
    const { limits } = layer().packer
    assert.deepEqual(
      [0, 1385, 1386, 4000, 1048576].map(bytes => limits.places(bytes)),
      [1, 1, 2, 3, 757],
    )
    assert.equal(limits.sizeLimit, (2974 - 2 - 1) * 1386)
  })

  it('reserves slots if they are free, and distinguishes a full queue from an oversized message', () => {
    const { limits } = layer(20).packer
    assert.equal(limits.reserve(limits.sizeLimit), -1)
    assert.equal(limits.reserve(10 * 1386), 11)
    assert.equal(limits.reserve(10 * 1386), 0)
    limits.release(11)
    assert.equal(limits.reserve(10 * 1386), 11)
  })

  it('changes the flow control level with hysteresis as the queue fills and drains', () => {
    const { queue, packer } = layer(102)
    const frame = queue.pool.take()
    const seen: string[] = []
    let last = ''
    const look = () => {
      const level = packer.limits.level()
      if (level !== last) seen.push(`${level} at ${queue.normal.length}`)
      last = level
    }
    for (look(); queue.normal.length < 90; look()) queue.normal.push(frame)
    for (; queue.normal.length > 0; look()) queue.normal.pop()
    // Of 102 places two are spare and one is reserved: 38 used leave 61 * 100 / 102 = 59 %.
    assert.deepEqual(seen, [
      'low at 0',
      'good at 38',
      'high at 59',
      'critical at 73',
      'high at 67',
      'good at 46',
      'low at 26',
    ])
  })
})
