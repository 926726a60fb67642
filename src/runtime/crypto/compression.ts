// Packet compression (spec: knet 9): the configured model for outgoing packets, and every model for incoming ones,
// since each node chooses its own. Uses the system's libraries, loaded on first use. A missing library does not stop
// the node: packets are sent uncompressed, and received compressed ones are dropped.

import type { LogSink } from '../../base/log-types.js'
import {
  type Codec,
  compressedBytesMax,
  openBzip2,
  openLz4,
  openLz4Hc,
  openLzma,
  openLzo2,
  openZlib,
  openZstd,
} from '../../base/sys/codecs.js'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { addressOf, NativeMemory } from '../../base/sys/native.js'
import type { PacketCompression } from '../../engine/knet/types.js'
import { KNET_PACKET_MAX } from '../../engine/knet/types.js'
import { checkRange } from './range.js'

/**
 * The size of the test input that checks whether a level compresses at all. As in libknet, it is the largest packet
 * plus a header.
 */
const TEST_BYTES = KNET_PACKET_MAX + 26
/** The compression threshold used when the configured one is 0. */
const THRESHOLD_DEFAULT = 100

interface Model {
  readonly id: number
  readonly name: string
  readonly library: string
  /** The Debian package that provides the library. */
  readonly packageName: string
  /** The fallback for a level that does not work. The configuration defaults to level 0 for every model. */
  readonly defaultLevel: number
  open(): Codec
}

const ZSTD: Model = {
  id: 7,
  name: 'zstd',
  library: 'libzstd.so.1',
  packageName: 'libzstd1',
  defaultLevel: 3,
  open: openZstd,
}

const MODELS: readonly Model[] = [
  { id: 1, name: 'zlib', library: 'libz.so.1', packageName: 'zlib1g', defaultLevel: -1, open: openZlib },
  { id: 2, name: 'lz4', library: 'liblz4.so.1', packageName: 'liblz4-1', defaultLevel: 1, open: openLz4 },
  { id: 3, name: 'lz4hc', library: 'liblz4.so.1', packageName: 'liblz4-1', defaultLevel: 9, open: openLz4Hc },
  { id: 4, name: 'lzo2', library: 'liblzo2.so.2', packageName: 'liblzo2-2', defaultLevel: 1, open: openLzo2 },
  { id: 5, name: 'lzma', library: 'liblzma.so.5', packageName: 'liblzma5', defaultLevel: 0, open: openLzma },
  {
    id: 6,
    name: 'bzip2',
    library: 'libbz2.so.1',
    packageName: 'libbz2-1.0',
    defaultLevel: 9,
    open: () => openBzip2(TEST_BYTES),
  },
  ZSTD,
]

export interface CompressionOptions {
  /** totem.knet_compression_model: 'none' or the name of a model. */
  readonly model: string
  readonly level: number
  readonly threshold: number
  readonly log: LogSink
}

/** Creates the packet compression, which is needed even with model 'none', because peers may compress. Never throws. */
export function createCompression(options: CompressionOptions): PacketCompression {
  return new Compression(options)
}

/**
 * Returns the reason why this host cannot compress with the model, or undefined if it can. Retries loading a missing
 * library, which may have been installed since.
 */
export function compressionProblem(name: string): string | undefined {
  const model = MODELS.find(candidate => candidate.name === name)
  if (model === undefined) return `unknown compression model '${name}'`
  if (codecs.get(model) === undefined) codecs.delete(model)
  return codecOf(model) === undefined ? missingLibrary(model) : undefined
}

function missingLibrary({ name, library, packageName }: Model): string {
  if (isPortableEngine()) return `${name} needs the native engine on Linux`
  return `${name} needs ${library}, which cannot be loaded (Debian: ${packageName})`
}

/** This thread's codecs, by model; undefined if the library is missing. */
const codecs = new Map<Model, Codec | undefined>()

function codecOf(model: Model): Codec | undefined {
  if (!codecs.has(model)) {
    try {
      codecs.set(model, model.open())
    } catch {
      codecs.set(model, undefined)
    }
  }
  return codecs.get(model)
}

class Compression implements PacketCompression {
  readonly outgoing: PacketCompression['outgoing']
  readonly result: Uint8Array
  readonly readsZstd: boolean
  readonly #memory = new NativeMemory(compressedBytesMax(TEST_BYTES))
  readonly #log: LogSink
  readonly #codec: Codec | undefined
  #level: number
  /** The models of received packets whose missing library has already been logged. */
  readonly #missing = new Set<Model>()

  constructor({ model: name, level, threshold, log }: CompressionOptions) {
    this.#log = log
    this.#level = level
    this.result = this.#memory.bytes
    this.readsZstd = codecOf(ZSTD) !== undefined
    const model = MODELS.find(candidate => candidate.name === name)
    if (model === undefined) {
      if (name !== 'none') log('error', 'KNET', `Unknown compression model '${name}': packets are sent uncompressed`)
      return
    }
    this.#codec = codecOf(model)
    if (this.#codec === undefined) this.#sayMissing(model, 'packets are sent uncompressed')
    else if (this.#findLevel(model)) this.outgoing = { id: model.id, threshold: threshold || THRESHOLD_DEFAULT }
  }

  compress(buf: Uint8Array, off: number, length: number): number {
    checkRange(buf, off, length)
    if (this.#codec === undefined || length > TEST_BYTES) return 0
    return Math.max(0, this.#codec.compress(addressOf(buf) + off, length, this.#memory.address, this.#level))
  }

  decompress(id: number, buf: Uint8Array, off: number, length: number): number {
    checkRange(buf, off, length)
    const model = MODELS[id - 1]
    if (model === undefined) return -1
    const codec = codecOf(model)
    if (codec === undefined) {
      if (!this.#missing.has(model)) this.#sayMissing(model, 'compressed packets of other nodes are dropped')
      this.#missing.add(model)
      return -1
    }
    const written = codec.decompress(addressOf(buf) + off, length, this.#memory.address, KNET_PACKET_MAX)
    return written > 0 ? written : -2
  }

  /**
   * Tests the configured compression level and falls back to the model's default. Returns false if neither compresses.
   * With zlib, for example, the configuration's default level 0 only copies the data.
   */
  #findLevel(model: Model): boolean {
    const zeros = new Uint8Array(TEST_BYTES)
    if (this.compress(zeros, 0, TEST_BYTES) > 0) return true
    const asked = this.#level
    this.#level = model.defaultLevel
    const works = this.compress(zeros, 0, TEST_BYTES) > 0
    this.#log(
      works ? 'warning' : 'error',
      'KNET',
      works
        ? `compress: Requested compression level (${asked}) did not work, switching to default (${this.#level})`
        : `compress: ${model.name} does not work; packets are sent uncompressed`,
    )
    return works
  }

  #sayMissing(model: Model, consequence: string): void {
    this.#log('error', 'KNET', `compress: ${missingLibrary(model)}; ${consequence}`)
  }
}
