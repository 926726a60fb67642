import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PacketCompression } from '../../../../src/engine/knet/types.js'
import { createCompression } from '../../../../src/runtime/crypto/compression.js'
import { compressionWarnings } from '../../../../src/runtime/executive/host-compression.js'
import { loadCapture } from '../../../support/captures/captures.js'
import { unless } from '../../../support/requirements.js'

/** In the order of their ids, each with its library. */
const MODELS = [
  ['zlib', 'libz'],
  ['lz4', 'liblz4'],
  ['lz4hc', 'liblz4'],
  ['lzo2', 'liblzo2'],
  ['lzma', 'liblzma'],
  ['bzip2', 'libbz2'],
  ['zstd', 'libzstd'],
] as const
const DATA_HEADER = 14
const MODEL_AT = 8
const FRAGMENTS_AT = 11
/** The first bytes of a packet of totem. */
const TOTEM = [0x70, 0xc0, 0x03]

function create(model: string, level = 0, lines: string[] = []): PacketCompression {
  const log = (severity: string, _: string, text: string) => lines.push(`${severity} ${text}`)
  return createCompression({ model, level, threshold: 0, log })
}

/** Text with repetitions, as services send it. */
function sample(length: number): Uint8Array {
  const text = 'totem.interface.0.bindnetaddr\0nodelist.node.1.ring0_addr\0'
  return Uint8Array.from({ length }, (_, i) => (text.charCodeAt(i % text.length) + (i >> 8)) & 0xff)
}

function compressed(by: PacketCompression, packet: Uint8Array): Uint8Array {
  const length = by.compress(packet, 0, packet.length)
  assert.ok(length > 0 && length < packet.length)
  return by.result.slice(0, length)
}

/** Bytes that nothing can compress, the same in every run. */
function noise(length: number, seed = 1): Uint8Array {
  let state = seed
  return Uint8Array.from({ length }, () => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0
    return state >>> 24
  })
}

describe('knet packet compression', () => {
  for (const [i, [model, library]] of MODELS.entries()) {
    const id = i + 1
    const skip = unless(library)

    it(`decompresses what the C engine compressed with ${model}`, { skip }, () => {
      const reader = create('none')
      let packets = 0
      for (const name of ['knet-zlib-2n', 'knet-compressed']) {
        for (const { frame, payload } of loadCapture(name).datagrams) {
          if (payload[1] !== 0 || payload[FRAGMENTS_AT] !== 1) continue
          assert.ok(payload[MODEL_AT]! <= MODELS.length)
          if (payload[MODEL_AT] !== id) continue
          const length = reader.decompress(id, payload, DATA_HEADER, payload.length - DATA_HEADER)
          assert.ok(length > payload.length - DATA_HEADER, `${name}, frame ${frame}`)
          assert.deepEqual([...reader.result.subarray(0, 3)], TOTEM)
          packets++
        }
      }
      assert.ok(packets > 0)
    })

    it(`round-trips packets up to the largest size (${model})`, { skip }, () => {
      const [writer, reader] = [create(model), create('none')]
      assert.deepEqual(writer.outgoing, { id, threshold: 100 })
      for (const length of [200, 1000, 65536]) {
        const packet = sample(length)
        const bytes = compressed(writer, packet)
        assert.equal(reader.decompress(id, bytes, 0, bytes.length), length)
        assert.deepEqual(reader.result.slice(0, length), packet)
      }
    })

    it(`returns no output if a packet would not get shorter with ${model}`, { skip }, () => {
      const writer = create(model)
      for (const length of [1, 101, 65536]) assert.equal(writer.compress(noise(length), 0, length), 0)
    })

    it(`refuses input that would expand beyond the maximum packet size (${model})`, { skip }, () => {
      const writer = create(model)
      const bytes = compressed(writer, new Uint8Array(65537))
      assert.equal(create('none').decompress(id, bytes, 0, bytes.length), -2)
    })

    it(`does not crash on truncated, corrupted or random ${model} input`, { skip }, () => {
      const reader = create('none')
      const bytes = compressed(create(model), sample(500))
      for (let length = 0; length < bytes.length; length++) {
        assert.ok(reader.decompress(id, bytes.slice(0, length), 0, length) <= 500)
      }
      for (let at = 0; at < bytes.length; at++) {
        for (const change of [1, 0x80, 0xff]) {
          const changed = bytes.slice()
          changed[at]! ^= change
          assert.ok(reader.decompress(id, changed, 0, changed.length) <= 65536)
        }
      }
      for (let seed = 1; seed < 300; seed++) {
        const made = noise(seed, seed)
        assert.ok(reader.decompress(id, made, 0, made.length) <= 65536)
      }
    })
  }

  it('replaces zlib level 0, the configuration default, with a level that compresses, and logs that', {
    skip: unless('libz'),
  }, () => {
    const lines: string[] = []
    assert.ok(create('zlib', 0, lines).outgoing)
    assert.deepEqual(lines, [
      'warning compress: Requested compression level (0) did not work, switching to default (-1)',
    ])
  })

  it('compresses nothing if no algorithm is configured, and rejects an unknown algorithm id', () => {
    const compression = create('none')
    assert.equal(compression.outgoing, undefined)
    assert.equal(compression.compress(sample(500), 0, 500), 0)
    for (const id of [0, 8, 255]) assert.equal(compression.decompress(id, sample(500), 0, 500), -1)
  })
})

describe('the check of the configured knet compression algorithm', () => {
  for (const [model, library] of MODELS) {
    it(`does not warn if the ${model} library is installed`, { skip: unless(library) }, () => {
      assert.deepEqual(compressionWarnings(model), [])
    })
  }

  it('warns only if this host cannot use the algorithm', () => {
    for (const model of [undefined, 'none']) assert.deepEqual(compressionWarnings(model), [])
    assert.match(compressionWarnings('brotli')[0]!.message, /brotli.*would drop the compressed packets/)
  })
})
