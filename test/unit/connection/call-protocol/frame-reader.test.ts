import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isBorrowed, returnBytes } from '../../../../src/base/borrowed-bytes.js'
import { FrameReader } from '../../../../src/connection/call-protocol/frame-reader.js'
import { fc } from '../../../support/properties.js'

function framed(body: Uint8Array): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32LE(body.length)
  return Buffer.concat([length, body])
}

function reusingReader(): FrameReader {
  return Object.assign(new FrameReader(1 << 20), { reusesMemory: true })
}

describe('a frame reader that reuses memory', () => {
  it('frees the input chunks of a large frame once it has assembled the frame', () => {
    const stream = framed(Buffer.alloc(100_000))
    const chunks = [new Uint8Array(stream.subarray(0, 65_536)), new Uint8Array(stream.subarray(65_536))]
    const reader = reusingReader()
    assert.deepEqual(chunks.flatMap(chunk => [...reader.take(chunk)]).map(isBorrowed), [true])
    assert.equal(chunks[0]!.length + chunks[1]!.length, 'transfer' in ArrayBuffer.prototype ? 0 : stream.length)
  })

  it('leaves frames that are still in use intact, wherever the chunk boundaries fall', () => {
    const lengths = fc.array(fc.constantFrom(0, 100, 16_380, 20_000, 50_000), { minLength: 4, maxLength: 12 })
    const cuts = fc.array(fc.constantFrom(2, 104, 16_384, 20_004, 30_000), { maxLength: 8 })
    const property = fc.property(lengths, cuts, (lengths, cuts) => {
      const bodies = lengths.map((length, i) => Buffer.alloc(length, `frame ${i}`))
      const stream = Buffer.concat(bodies.map(framed))
      const reader = reusingReader()
      const frames: Uint8Array[] = []
      for (let at = 0, i = 0; at < stream.length; i++) {
        const end = at + (cuts[i] ?? 40_000)
        for (const frame of reader.take(new Uint8Array(stream.subarray(at, end)))) {
          const isKept = frames.length % 2 === 0
          frames.push(isKept ? frame : frame.slice())
          if (!isKept) returnBytes(frame)
        }
        at = end
      }
      assert.ok(bodies.every((body, i) => body.equals(frames[i]!)))
    })
    fc.assert(property)
  })
})
