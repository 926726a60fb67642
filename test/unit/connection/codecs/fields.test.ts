import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { keptBytes, pooledBytes } from '../../../../src/base/pooled-bytes.js'
import { FieldReader, FieldWriter } from '../../../../src/connection/codecs/fields.js'
import { fc } from '../../../support/properties.js'

describe('the field encoding of library messages', () => {
  it('round-trips every field, whatever the initial buffer size', () => {
    const u32 = fc.integer({ min: 0, max: 2 ** 32 - 1 })
    const text = fc.string({ unit: 'grapheme', maxLength: 40 })
    fc.assert(
      fc.property(fc.nat(300), u32, fc.maxSafeNat(), text, fc.uint8Array(), (capacity, small, large, name, bytes) => {
        const fields = new FieldWriter(capacity)
        fields.u32(small)
        fields.text(name)
        fields.u53(large)
        fields.raw(bytes)
        const read = new FieldReader(fields.finish())
        assert.deepEqual([read.u32(), read.text(), read.u53()], [small, name, large])
        assert.deepEqual([...read.rest()], [...bytes])
        assert.ok(read.isWhole)
      }),
    )
  })

  it('decodes ASCII and non-ASCII strings around the length limit of its fast path', () => {
    const texts = ['ab', 'cd', '', '\0', '\x7f', '\x80', 'x'.repeat(32), 'x'.repeat(33)]
    const fields = new FieldWriter()
    fields.list(texts, text => fields.text(text))
    const read = new FieldReader(fields.finish())
    assert.deepEqual(
      read.list(4, () => read.text()),
      texts,
    )
  })

  it('is little-endian, and uses doubles for integers of up to 53 bits', () => {
    const fields = new FieldWriter()
    fields.u32(0x81020304)
    fields.u53(1)
    fields.text('aé')
    assert.equal(Buffer.from(fields.finish()).toString('hex'), '04030281000000000000f03f0300000061c3a9')
  })

  it('keeps the output of two interleaved writers apart', () => {
    const [a, b] = [new FieldWriter(4), new FieldWriter(4)]
    for (let i = 0; i < 10; i++) {
      a.u32(1)
      b.u32(2)
    }
    assert.deepEqual([...new Set(new Uint32Array(a.finish().slice().buffer))], [1])
    assert.deepEqual([...new Set(new Uint32Array(b.finish().slice().buffer))], [2])
  })
})

describe('bytes that are retained from a received message', () => {
  it('are copied if a view would keep a much larger buffer alive', () => {
    const message = new Uint8Array(200).fill(1)
    const [most, little] = [message.subarray(120), message.subarray(160)]
    assert.equal(keptBytes(most), most)
    assert.equal(keptBytes(little).buffer.byteLength, 40)
    const piece = pooledBytes(100)
    assert.equal(keptBytes(piece).buffer.byteLength, 100)
  })
})
