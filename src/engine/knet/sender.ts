// The send path of an endpoint: compresses, fragments and encrypts each packet of totem once for all its receivers, and
// encrypts control packets. In: packets and paths. Out: datagrams, built in the driver's memory. Also numbers the
// packets.

import { addTime, isTimed } from './link-stats.js'
import { sealedLength } from './mtu.js'
import { DATA_HEADER, FRAGMENTS_MAX, writeDataHeader } from './packets.js'
import type { SecuritySlots } from './security-slots.js'
import type { KnetHandleStats, KnetOutput, KnetSealer, PacketCompression, ProbeResult, SentKind } from './types.js'

const NUMBER_MAX = 0xffff

export interface SenderOptions {
  readonly nodeId: number
  readonly output: KnetOutput
  readonly security: SecuritySlots
  readonly stats: KnetHandleStats
  readonly nanoseconds: () => number
}

export class Sender {
  compression: PacketCompression | undefined
  /** The sequence number of the last packet; 0 before the first. Peers detect a restarted sequence from the pings. */
  number = 0
  /** The payload bytes that fit in one fragment. */
  room = 0
  /** The number of datagrams in the last packet, and their total size. */
  fragments = 0
  sentBytes = 0
  readonly #options: SenderOptions
  /** The offset of the datagram being built, and the length of the last compressed packet. */
  #at = 0
  #compressed = 0

  constructor(options: SenderOptions) {
    this.#options = options
  }

  /** Advances the sequence number and returns it. */
  count(): number {
    this.number = this.number === NUMBER_MAX ? 1 : this.number + 1
    return this.number
  }

  /**
   * Sends one Totem packet on `paths` with the current sequence number. `compressible` is true if all receivers can
   * decompress it.
   */
  send(
    buf: Uint8Array,
    off: number,
    len: number,
    toAll: boolean,
    compressible: boolean,
    paths: readonly number[],
  ): void {
    const { output, nodeId, security } = this.#options
    const model = this.#compress(buf, off, len, compressible)
    const source = model === 0 ? buf : this.compression!.result
    const from = model === 0 ? off : 0
    const length = model === 0 ? len : this.#compressed
    const room = Math.max(this.room, Math.ceil(length / FRAGMENTS_MAX))
    const fragments = Math.ceil(length / room)
    this.fragments = fragments
    this.sentBytes = 0
    const sealer = fragments > 1 && security.current !== undefined ? output.sealer : undefined
    const bytes = sealer === undefined ? output.bytes : sealer.bytes
    for (let i = 0; i < fragments; i++) {
      const begin = from + i * room
      const size = Math.min(room, from + length - begin)
      const at = sealer === undefined ? this.begin(DATA_HEADER + size) : sealer.next
      writeDataHeader(bytes, at, nodeId, this.number, model, toAll, fragments, i + 1)
      bytes.set(source.subarray(begin, begin + size), at + DATA_HEADER)
      const sealed =
        sealer === undefined ? this.#seal(DATA_HEADER + size) : this.#queue(sealer, DATA_HEADER + size, paths)
      this.sentBytes += sealed
      if (sealer === undefined) output.send(sealed, paths, 'data')
    }
  }

  /**
   * Reserves space in the driver's memory for a datagram of `length` plaintext bytes, and returns the offset to write
   * at.
   */
  begin(length: number): number {
    const { output, security } = this.#options
    const { current } = security
    this.#at = output.reserve(sealedLength(length, current))
    return this.#at + (current?.headroom ?? 0)
  }

  /** Encrypts and sends the datagram started by `begin`. Returns its length on the wire. */
  end(length: number, paths: readonly number[], kind: SentKind): number {
    const { output, security } = this.#options
    const sealed = security.current?.seal(output.bytes, this.#at, length) ?? length
    output.send(sealed, paths, kind)
    return sealed
  }

  /** Encrypts and sends an MTU probe started by `begin`. */
  endProbe(length: number, path: number): ProbeResult {
    const { output, security } = this.#options
    return output.probe(security.current?.seal(output.bytes, this.#at, length) ?? length, path)
  }

  /** Compresses a packet if possible. Returns the id of the compression model, or 0 if it is uncompressed. */
  #compress(buf: Uint8Array, off: number, len: number, compressible: boolean): number {
    const { compression } = this
    const outgoing = compression?.outgoing
    if (compression === undefined || outgoing === undefined) return 0
    const { stats, nanoseconds } = this.#options
    const timed = isTimed(stats.tx_compressed_packets)
    const began = timed ? nanoseconds() : 0
    this.#compressed = compressible && len > outgoing.threshold ? compression.compress(buf, off, len) : 0
    if (this.#compressed === 0) {
      stats.tx_uncompressed_packets++
      return 0
    }
    if (timed) addTime(stats, 'tx_compress', stats.tx_compressed_packets, nanoseconds() - began)
    stats.tx_compressed_packets++
    stats.tx_compressed_original_bytes += len
    stats.tx_compressed_size_bytes += this.#compressed
    return outgoing.id
  }

  #queue(sealer: KnetSealer, length: number, paths: readonly number[]): number {
    const { stats } = this.#options
    const sealed = sealer.add(length, paths)
    stats.tx_crypt_packets++
    stats.tx_crypt_byte_overhead += sealed - length
    return sealed
  }

  #seal(length: number): number {
    const { output, security, stats, nanoseconds } = this.#options
    const { current } = security
    if (current === undefined) return length
    const timed = isTimed(stats.tx_crypt_packets)
    const began = timed ? nanoseconds() : 0
    const sealed = current.seal(output.bytes, this.#at, length)
    if (timed) addTime(stats, 'tx_crypt', stats.tx_crypt_packets, nanoseconds() - began)
    stats.tx_crypt_packets++
    stats.tx_crypt_byte_overhead += sealed - length
    return sealed
  }
}
