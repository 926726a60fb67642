// Corrupt input: every truncation and one-byte changes of a sample of each message, and random bytes. No decoder
// throws or reads out of range, and each still accepts valid input afterwards.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Prng } from '../../../../src/sim/prng.js'
import { DECODERS, type Decoder } from '../../../support/captures/decoders.js'
import { GUARD_LENGTH, guard, OutOfRange } from '../../../support/captures/guarded.js'
import { TEST_SEED } from '../../../support/seed.js'

/** Decodes with range guards. A failure message includes the input bytes. */
function decodeGuarded({ name, decode }: Decoder, bytes: Uint8Array, length = bytes.length): boolean {
  const { buf, off } = guard(bytes.subarray(0, length))
  try {
    const accepted = decode(buf, off, length)
    assert.equal(typeof accepted, 'boolean')
    return accepted
  } catch (cause) {
    throw new Error(`${name}: ${Buffer.from(bytes.subarray(0, length)).toString('hex')}`, { cause })
  }
}

describe('the buffer guards of the decoder fuzz tests', () => {
  const peek = (place: number): Decoder => ({
    name: 'peek',
    sample: new Uint8Array(4),
    decode: (buf, off) => buf[off + place] === 0,
  })

  it('detect an out-of-range read', () => {
    assert.equal(decodeGuarded(peek(3), new Uint8Array(4)), true)
    for (const place of [4, -1, 4 + GUARD_LENGTH]) {
      assert.throws(
        () => decodeGuarded(peek(place), new Uint8Array(4)),
        (error: Error) => error.cause instanceof OutOfRange,
      )
    }
    const view: Decoder = { ...peek(0), decode: (buf, off) => buf.subarray(off, off + 5).length === 5 }
    assert.throws(() => decodeGuarded(view, new Uint8Array(4)))
  })
})

describe('the wire message decoder', () => {
  for (const decoder of DECODERS) {
    const { name, sample, payloadAt = sample.length } = decoder
    it(`rejects every truncation of a ${name}`, () => {
      assert.equal(decodeGuarded(decoder, sample), true)
      for (let length = 0; length < sample.length; length++) {
        assert.equal(decodeGuarded(decoder, sample, length), length >= payloadAt, `at ${length}`)
      }
    })

    it(`does not crash on any single-byte change to a ${name}`, () => {
      const bytes = Uint8Array.from(sample)
      let refused = 0
      for (let at = 0; at < bytes.length; at++) {
        const original = bytes[at]!
        for (const value of replacements(original, at)) {
          bytes[at] = value
          if (!decodeGuarded(decoder, bytes)) refused++
        }
        bytes[at] = original
      }
      assert.ok(refused > 0)
      assert.equal(decodeGuarded(decoder, bytes), true)
    })
  }
})

/** Edge values, those that differ in one bit, and four more, which the seed selects. */
function replacements(original: number, at: number): number[] {
  const flipped = Array.from({ length: 8 }, (_, bit) => original ^ (1 << bit))
  // The later bytes of long messages are mostly alike.
  if (at >= 256) return [original === 0 ? 0xff : 0, flipped[(TEST_SEED + at) % 8]!]
  const selected = Array.from({ length: 4 }, (_, i) => 64 * i + ((TEST_SEED + at) % 64))
  return [...new Set([0, 1, 0x7f, 0x80, 0xff, ...flipped, ...selected])].filter(value => value !== original)
}

describe('the wire message decoders', () => {
  it('do not crash on random bytes', () => {
    const prng = new Prng(TEST_SEED, 'bytes')
    const below = (n: number) => prng.int(n)
    let accepted = 0
    let refused = 0
    for (let round = 0; round < ROUNDS; round++) {
      for (const decoder of DECODERS) {
        const bytes = round % 4 === 0 ? noise(below) : damaged(decoder.sample, below)
        if (decodeGuarded(decoder, bytes)) accepted++
        else refused++
      }
    }
    assert.ok(accepted > 0 && refused > 0)
  })
})

const ROUNDS = 200
const NOISE_LENGTH_MAX = 2000

function noise(below: (n: number) => number): Uint8Array {
  return Uint8Array.from({ length: below(NOISE_LENGTH_MAX) }, () => below(256))
}

/** A sample with up to eight fields overwritten by edge values or anything, cut or made longer. */
function damaged(sample: Uint8Array, below: (n: number) => number): Uint8Array {
  const length = below(3) === 0 ? below(sample.length + 100) : sample.length
  const bytes = Uint8Array.from({ length }, (_, i) => sample[i] ?? below(256))
  const edges = [0, 1, 0xff, 0x7f, 0x80, 0xfe]
  for (let n = below(9); n > 0 && length > 0; n--) {
    const at = below(length)
    const width = 1 << below(3)
    for (let i = at; i < Math.min(at + width, length); i++) bytes[i] = below(2) ? edges[below(6)]! : below(256)
  }
  return bytes
}
