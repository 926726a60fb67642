// A peer's packets through a network that drops, duplicates and reorders fragments. Each packet is delivered at most
// once and intact, and it is delivered if all its fragments arrive before many newer packets.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BulkTraffic } from '../../../../src/engine/knet/bulk-traffic.js'
import { PACKETS_AT_ONCE } from '../../../../src/engine/knet/defragmenter.js'
import { KnetHost } from '../../../../src/engine/knet/host.js'
import { Prng } from '../../../../src/sim/prng.js'
import { fc } from '../../../support/properties.js'

const NUMBERS = 65_535

interface Fragment {
  /** The index of its packet among those sent. */
  readonly packet: number
  readonly fragment: number
  readonly fragments: number
  readonly bytes: Uint8Array
}

interface Weather {
  readonly seed: number
  readonly first: number
  readonly loss: number
  readonly duplicate: number
  /** By how many fragments another may be overtaken. */
  readonly mixed: number
}

function contentOf(packet: number, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (packet * 31 + i * 7 + (i >> 8)) & 0xff)
}

function sent(prng: Prng, packets: number): { contents: Uint8Array[]; fragments: Fragment[] } {
  const contents: Uint8Array[] = []
  const fragments: Fragment[] = []
  for (let packet = 0; packet < packets; packet++) {
    const content = contentOf(packet, 1 + prng.int(prng.chance(0.2) ? 4000 : 300))
    // Paths change: fragments of one packet are equally long, those of the next may be shorter.
    const room = prng.pick([50, 100, 482])
    const count = Math.ceil(content.length / room)
    contents.push(content)
    for (let i = 0; i < count; i++) {
      const bytes = content.subarray(i * room, (i + 1) * room)
      fragments.push({ packet, fragment: count === 1 ? 0 : i + 1, fragments: count, bytes })
    }
  }
  return { contents, fragments }
}

function arrivals(prng: Prng, fragments: readonly Fragment[], { loss, duplicate, mixed }: Weather): Fragment[] {
  return fragments
    .flatMap((fragment, place) => {
      const copies = prng.chance(loss) ? 0 : prng.chance(duplicate) ? 2 : 1
      return Array.from({ length: copies }, () => ({ fragment, at: place + prng.between(0, mixed) }))
    })
    .sort((a, b) => a.at - b.at)
    .map(({ fragment }) => fragment)
}

/** Packets all of whose fragments arrive before one that is `PACKETS_AT_ONCE` newer: nothing excuses their loss. */
function complete(came: readonly Fragment[]): Set<number> {
  const missing = new Map<number, Set<number>>()
  const whole = new Set<number>()
  let newest = 0
  for (const { packet, fragment, fragments } of came) {
    newest = Math.max(newest, packet)
    if (newest - packet >= PACKETS_AT_ONCE) {
      if (!whole.has(packet)) missing.set(packet, new Set([-1]))
      continue
    }
    const left = missing.get(packet) ?? new Set(Array.from({ length: fragments }, (_, i) => i + 1))
    left.delete(fragments === 1 ? 1 : fragment)
    missing.set(packet, left)
    if (left.size === 0) whole.add(packet)
  }

  return whole
}

describe('knet packets whose fragments are lost, duplicated and reordered', () => {
  it('are delivered intact and at most once, and are delivered if all their fragments arrive in time', () => {
    const weather = fc.record({
      seed: fc.nat(),
      first: fc.integer({ min: 1, max: NUMBERS }),
      loss: fc.constantFrom(0, 0.02, 0.2),
      duplicate: fc.constantFrom(0, 0.1, 0.9),
      mixed: fc.constantFrom(0, 3, 30, 300),
    })
    fc.assert(
      fc.property(weather, conditions => {
        const prng = new Prng(conditions.seed, 'fragments')
        const { contents, fragments } = sent(prng, 120)
        const came = arrivals(prng, fragments, conditions)
        const host = new KnetHost(1, 'passive', new BulkTraffic(), () => {})
        const delivered = new Set<number>()
        const deliver = (packet: number, number: number, bytes: Uint8Array) => {
          assert.ok(!delivered.has(packet), `packet ${packet} comes twice`)
          assert.deepEqual(Buffer.from(bytes), Buffer.from(contents[packet]!))
          delivered.add(packet)
          host.window.delivered(number)
        }
        for (const { packet, fragment, fragments: count, bytes } of came) {
          const number = ((conditions.first - 1 + packet) % NUMBERS) + 1
          if (!host.isNew(number)) continue
          if (count === 1) deliver(packet, number, bytes)
          else if (host.addFragment(number, count, fragment, bytes, 0, bytes.length)) {
            deliver(packet, number, host.defragmenter.bytes.subarray(0, host.defragmenter.length))
          }
        }
        for (const packet of complete(came)) assert.ok(delivered.has(packet), `packet ${packet} is lost`)
      }),
      { numRuns: 100 },
    )
  })
})

describe('a fragmented knet packet on a slow link', () => {
  it('is reassembled even after hundreds of packets have overtaken it on another link', () => {
    const host = new KnetHost(1, 'rr', new BulkTraffic(), () => {})
    const add = (number: number, fragment: number) =>
      host.isNew(number) && host.addFragment(number, 2, fragment, new Uint8Array(8), 0, 8)
    add(1, 1)
    for (let number = 2; number < 500; number++) assert.deepEqual([add(number, 1), add(number, 2)], [false, true])
    assert.equal(add(1, 2), true)
  })
})
