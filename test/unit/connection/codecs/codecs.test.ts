import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  BYTES,
  decodeWith,
  encodeWith,
  FLAG,
  listOf,
  REST,
  recordOf,
  STRICT_FLAG,
  sized,
  U32,
  unknownCommand,
  VIEW,
  variantOf,
  versioned,
} from '../../../../src/connection/codecs/codecs.js'

const words = (...values: number[]) => new Uint8Array(Uint32Array.from(values).buffer)
const rangeError = (message: string) => ({ name: 'RangeError', message })

describe('declarative codecs', () => {
  const empty = recordOf({})

  it('reject unknown tags and versions', () => {
    const command = variantOf({ stop: [1, empty] }, unknownCommand)
    assert.throws(() => decodeWith(command, words(2)), rangeError('unknown command: 2'))
    const snapshot = versioned(1, 'the locks', empty)
    assert.throws(() => decodeWith(snapshot, words(2)), rangeError('the locks have format version 2, not 1'))
  })

  it('reject truncated input, trailing bytes and an impossible count', () => {
    for (const bytes of [words(), words(2, 7), words(1, 7, 8), words(2 ** 32 - 1, 7)]) {
      assert.throws(() => decodeWith(listOf(U32), bytes), rangeError('malformed data: truncated, invalid or too long'))
    }
  })

  it('reject two variants with the same tag', () => {
    assert.throws(() => variantOf({ start: [1, empty], stop: [1, empty] }), /same tag/)
  })

  it('decode the value 2 as true in a lenient boolean field, and as false in a strict one', () => {
    assert.deepEqual([decodeWith(FLAG, words(2)), decodeWith(STRICT_FLAG, words(2))], [true, false])
  })

  it('decode byte fields as views or as copies, as declared', () => {
    const codec = recordOf({ view: VIEW, copy: BYTES, nested: sized(VIEW), rest: REST })
    // Large enough for the writer to grow inside the sized field.
    const value = { view: words(1), copy: words(2), nested: new Uint8Array(1000).fill(3), rest: words(4) }
    const bytes = encodeWith(codec, value)
    const decoded = decodeWith(codec, bytes)
    assert.deepEqual(decoded, value)
    assert.deepEqual(
      Object.values(decoded).map(({ buffer }) => buffer === bytes.buffer),
      [true, false, false, true],
    )
  })
})
