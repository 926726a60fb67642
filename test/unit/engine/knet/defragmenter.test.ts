import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Defragmenter, PACKETS_AT_ONCE } from '../../../../src/engine/knet/defragmenter.js'
import { KNET_PACKET_MAX } from '../../../../src/engine/knet/types.js'
import { fc } from '../../../support/properties.js'

interface Fragment {
  readonly number: number
  readonly of: number
  readonly index: number
  readonly bytes: Uint8Array
}

function cut(number: number, packet: Uint8Array, size: number): Fragment[] {
  const of = Math.ceil(packet.length / size)
  return Array.from({ length: of }, (_, i) => ({
    number,
    of,
    index: i + 1,
    bytes: packet.subarray(i * size, (i + 1) * size),
  }))
}

function add(into: Defragmenter, { number, of, index, bytes }: Fragment): boolean {
  return into.add(number, of, index, bytes, 0, bytes.length)
}

const packet = (length: number, seed: number) => Uint8Array.from({ length }, (_, i) => (i * 7 + seed) & 0xff)

describe('the knet defragmenter', () => {
  it('reassembles packets from reordered, interleaved and duplicated fragments', () => {
    const packets = fc.array(fc.tuple(fc.integer({ min: 2, max: 4000 }), fc.integer({ min: 100, max: 900 })), {
      minLength: 1,
      maxLength: PACKETS_AT_ONCE,
    })
    fc.assert(
      fc.property(packets, fc.infiniteStream(fc.nat()), (sizes, chance) => {
        const whole = sizes.map(([length], i) => packet(length, i))
        const all = sizes.flatMap(([length, size], i) => cut(i + 1, whole[i]!, Math.min(size, length - 1)))
        const places = chance[Symbol.iterator]()
        const shuffled = [...all]
          .map(fragment => ({ fragment, key: places.next().value as number }))
          .sort((a, b) => a.key - b.key)
          .map(({ fragment }) => fragment)
        const into = new Defragmenter()
        const done = new Map<number, string>()
        for (const fragment of shuffled) {
          // The caller would already know that this packet is complete.
          if (done.has(fragment.number)) continue
          const twice = add(into, fragment) || add(into, fragment)
          if (twice) done.set(fragment.number, Buffer.from(into.bytes.subarray(0, into.length)).toString('hex'))
        }
        assert.deepEqual(
          whole.map((_, i) => done.get(i + 1)),
          whole.map(bytes => Buffer.from(bytes).toString('hex')),
        )
      }),
      { numRuns: 200 },
    )
  })

  it('drops a fragment whose size or count is inconsistent with the rest of its packet', () => {
    const into = new Defragmenter()
    const [first, second, last] = cut(1, packet(2500, 0), 1000)
    add(into, first!)
    assert.equal(add(into, { ...second!, bytes: packet(999, 0) }), false)
    assert.equal(add(into, { ...last!, bytes: packet(1001, 0) }), false)
    assert.equal(add(into, { ...second!, of: 4 }), false)
    assert.equal(add(into, last!), false)
    assert.equal(add(into, second!), true)
    assert.equal(into.length, 2500)
  })

  it('never assembles more than the maximum packet size', () => {
    const into = new Defragmenter()
    const size = 60_000
    for (const order of [
      [1, 2],
      [2, 1],
    ]) {
      for (const index of order) {
        const complete = add(into, { number: index === 1 ? 1 : 2, of: 2, index, bytes: packet(size, 0) })
        assert.equal(complete, false)
      }
    }
    const number = 9
    add(into, { number, of: 2, index: 1, bytes: packet(size, 0) })
    assert.equal(add(into, { number, of: 2, index: 2, bytes: packet(size, 0) }), false)
    assert.equal(add(into, { number, of: 2, index: 2, bytes: packet(KNET_PACKET_MAX - size, 0) }), true)
    assert.equal(into.length, KNET_PACKET_MAX)
  })

  it('evicts the oldest incomplete packet to make room for newer ones', () => {
    const into = new Defragmenter()
    for (let number = 1; number <= PACKETS_AT_ONCE + 1; number++) add(into, cut(number, packet(200, 0), 100)[0]!)
    assert.equal(into.has(1), false)
    assert.equal(into.has(2), true)
  })
})
