// Packs outgoing messages into frames, and fragments those larger than a frame (spec: totem 6.1 to 6.3). In: messages
// for a group, in two parts (a service's header and the client's payload). Out: filled frames, to the ring's queue.
// Bytes are written directly into the frame. It knows nothing about receivers or the token.
//
// The sender follows these rules in addition to the format:
// - A message that fits in one frame is never fragmented, so its tail never costs an extra packet.
// - The last fragment of a message is sent alone. A node that joined mid-message discards that whole packet (6.4),
//   and would otherwise lose the messages packed with it.
// - All packets of a long message except the last are completely full, so they can use one segmented send.

import { copyBytes } from '../../base/wire/copy.js'
import {
  GROUP_SERVICES,
  GROUP_SYNC,
  GROUP_SYNC_V2,
  GROUP_YKD,
  groupHeaderLength,
  PG_HEADER_LENGTH,
  PG_PIECE_LENGTH,
  writeGroupHeader,
  writePacketHeader,
  writePieceLength,
} from '../../base/wire/pg.js'
import type { Frame } from '../totem/frame.js'
import { type FrameQueue, type GroupBit, GroupBits } from './types.js'

/** The maximum message size, excluding the group header. */
export const MESSAGE_SIZE_MAX = 1024 * 1024

/** Fragment numbers run from 1 to this value and then wrap to 1; 0 means unfragmented. */
export const FRAGMENT_NUMBER_MAX = 255
/** The number of length fields added at a time when a packet holds more messages than estimated. */
const LENGTHS_STEP = 8

const NOTHING: Uint8Array = new Uint8Array(0)

/** The packer's counters since startup. */
export interface PackerStats {
  sentMessages: number
  sentPackets: number
  /** The number of messages rejected because the queue was full. */
  refusedMessages: number
}

export class Packer {
  readonly stats: PackerStats = { sentMessages: 0, sentPackets: 0, refusedMessages: 0 }
  readonly limits: QueueLimits
  readonly #queue: FrameQueue
  readonly #servicesHeader: Uint8Array
  readonly #syncHeader: Uint8Array
  readonly #ykdHeader: Uint8Array
  readonly #syncV2Header: Uint8Array
  /** The maximum packet size, including its header. */
  readonly #packetSize: number

  // The packet being filled. Length fields precede the data, and their number is not known in advance. Space is
  // reserved as if all messages had the size of the first, and the data is moved if that estimate is wrong.
  #frame: Frame | null = null
  #count = 0
  #reserved = 0
  #dataLength = 0

  // The message being packed.
  #group: Uint8Array = NOTHING
  #head: Uint8Array = NOTHING
  #headOff = 0
  #headLen = 0
  #body: Uint8Array = NOTHING
  #bodyOff = 0

  /**
   * `netMtu` is the largest frame that a link carries, in bytes (TotemParameters.netMtu). `headers` is the number of
   * multicast headers to leave room for; the second one is for encapsulation during recovery (spec: totem 6.3).
   */
  constructor(queue: FrameQueue, netMtu: number, headers = 2) {
    const packetSize = netMtu - headers * queue.headerLength
    if (queue.pool.frameSize < queue.headerLength + packetSize) throw new Error('frames are smaller than packets')
    this.#queue = queue
    this.#packetSize = packetSize
    this.#servicesHeader = groupHeader(GROUP_SERVICES, queue.littleEndian)
    this.#syncHeader = groupHeader(GROUP_SYNC, queue.littleEndian)
    this.#ykdHeader = groupHeader(GROUP_YKD, queue.littleEndian)
    this.#syncV2Header = groupHeader(GROUP_SYNC_V2, queue.littleEndian)
    this.limits = new QueueLimits(queue, packetSize)
  }

  /** Whether a partly filled packet exists. It will need one queue slot. */
  get open(): boolean {
    return this.#frame !== null
  }

  /** Whether the queue has room for a message of this many bytes. */
  fits(length: number): boolean {
    const open = this.#frame !== null ? 1 : 0
    return this.#queue.available() >= this.limits.places(length) + open
  }

  /**
   * Sends head and body as one message of at most MESSAGE_SIZE_MAX bytes. False when the queue has no room at the
   * moment; nothing is sent then. Throws a RangeError on a longer message, which never fits.
   */
  send(
    group: GroupBit,
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): boolean {
    const length = headLen + bodyLen
    if (length > MESSAGE_SIZE_MAX) throw new RangeError(`a message of ${length} bytes is too long`)
    this.#queue.requestToken(length)
    if (!this.fits(length)) {
      this.stats.refusedMessages++
      return false
    }
    this.#group = group === GroupBits.services ? this.#servicesHeader : this.#headerOf(group)
    this.#head = head
    this.#headOff = headOff
    this.#headLen = headLen
    this.#body = body
    this.#bodyOff = bodyOff
    const total = this.#group.length + length
    if (total > this.#packetSize - PG_HEADER_LENGTH - PG_PIECE_LENGTH) {
      this.#appendCut(total)
    } else {
      if (total > this.#room()) this.flush()
      this.#appendWhole(total)
    }
    this.stats.sentMessages++
    // Release the caller's buffers, so that the packer holds no reference to them after the call.
    this.#head = NOTHING
    this.#body = NOTHING
    return true
  }

  /** Queues the partly filled packet, if any. Called when the token arrives and before the active queue changes. */
  flush(): void {
    if (this.#frame !== null) this.#close(0, 0)
  }

  #headerOf(group: GroupBit): Uint8Array {
    if (group === GroupBits.sync) return this.#syncHeader
    return group === GroupBits.ykd ? this.#ykdHeader : this.#syncV2Header
  }

  /** Returns the size of the largest message that still fits in the current packet. */
  #room(): number {
    return this.#packetSize - PG_HEADER_LENGTH - PG_PIECE_LENGTH * (this.#count + 1) - this.#dataLength
  }

  #appendWhole(total: number): void {
    const frame = this.#frame ?? this.#openFor(total)
    if (this.#count === this.#reserved) {
      const spare = Math.floor((this.#room() - total) / PG_PIECE_LENGTH)
      this.#reserve(this.#count + Math.min(LENGTHS_STEP, spare + 1))
    } else if (this.#end() + total > this.#packetSize) {
      this.#reserve(this.#count + 1)
    }
    const packet = frame.off + this.#queue.headerLength
    this.#gather(0, total, frame.buf, packet + this.#end())
    writePieceLength(frame.buf, packet, this.#count, total, this.#queue.littleEndian)
    this.#count++
    this.#dataLength += total
  }

  #appendCut(total: number): void {
    let done = 0
    let continuation = 0
    while (done < total) {
      if (this.#frame !== null && this.#room() <= 0) this.flush()
      const frame = this.#frame ?? this.#openFor(this.#packetSize)
      this.#reserve(this.#count + 1)
      const length = Math.min(this.#room(), total - done)
      const packet = frame.off + this.#queue.headerLength
      this.#gather(done, length, frame.buf, packet + this.#end())
      writePieceLength(frame.buf, packet, this.#count, length, this.#queue.littleEndian)
      this.#count++
      this.#dataLength += length
      done += length
      const fragment = done === total ? 0 : continuation === FRAGMENT_NUMBER_MAX ? 1 : continuation + 1
      this.#close(fragment, continuation)
      continuation = fragment
    }
  }

  #openFor(messageLength: number): Frame {
    const frame = this.#queue.pool.take()
    this.#frame = frame
    this.#count = 0
    this.#dataLength = 0
    const alike = Math.floor((this.#packetSize - PG_HEADER_LENGTH) / (messageLength + PG_PIECE_LENGTH))
    this.#reserved = Math.max(1, alike)
    return frame
  }

  /** Returns the offset of the next piece from the start of the packet. */
  #end(): number {
    return PG_HEADER_LENGTH + PG_PIECE_LENGTH * this.#reserved + this.#dataLength
  }

  /** Resizes the packet's length table to exactly `lengths` entries, moving the data if necessary. */
  #reserve(lengths: number): void {
    if (lengths === this.#reserved) return
    if (this.#dataLength > 0) {
      const frame = this.#frame as Frame
      const data = frame.off + this.#queue.headerLength + PG_HEADER_LENGTH
      const from = data + PG_PIECE_LENGTH * this.#reserved
      frame.buf.copyWithin(data + PG_PIECE_LENGTH * lengths, from, from + this.#dataLength)
    }
    this.#reserved = lengths
  }

  #close(fragmented: number, continuation: number): void {
    const frame = this.#frame as Frame
    this.#reserve(this.#count)
    const packet = frame.off + this.#queue.headerLength
    writePacketHeader(frame.buf, packet, fragmented, continuation, this.#count, this.#queue.littleEndian)
    frame.len = this.#queue.headerLength + this.#end()
    this.#frame = null
    this.#count = 0
    this.#dataLength = 0
    this.stats.sentPackets++
    this.#queue.queue(frame)
  }

  /** Copies `length` bytes from offset `from` of the message, which spans the group header, head and body. */
  #gather(from: number, length: number, to: Uint8Array, toOff: number): void {
    const groupLength = this.#group.length
    const bodyStart = groupLength + this.#headLen
    const end = from + length
    let at = from
    if (at < groupLength) {
      const n = Math.min(end, groupLength) - at
      copyBytes(this.#group, at, to, toOff, n)
      at += n
    }
    if (at < bodyStart && at < end) {
      const n = Math.min(end, bodyStart) - at
      copyBytes(this.#head, this.#headOff + at - groupLength, to, toOff + at - from, n)
      at += n
    }
    if (at < end) copyBytes(this.#body, this.#bodyOff + at - bodyStart, to, toOff + at - from, end - at)
  }
}

function groupHeader(group: Uint8Array, littleEndian: boolean): Uint8Array {
  const header = new Uint8Array(groupHeaderLength(group))
  writeGroupHeader(group, header, 0, littleEndian)
  return header
}

// Admission control for the send queue (spec: totem 6.5, services 1.4): the slots that a message needs, reservations
// made before a request is handled, and the fill level that throttles clients. In: message sizes and queue usage. Out:
// accept or reject, and a level. The thresholds match the C engine, so clients see the same limits.

type QueueLevel = 'low' | 'good' | 'high' | 'critical'

/** The assumed header bytes per packet, chosen so that the slot count is never underestimated. */
const PACKET_OVERHEAD = 24

class QueueLimits {
  readonly #queue: FrameQueue
  readonly #perPacket: number
  /** Requests of this size or more can never be sent. */
  readonly sizeLimit: number
  // The number of reserved slots. One slot is always reserved.
  #reserved = 1
  #level: QueueLevel = 'good'

  constructor(queue: FrameQueue, packetSize: number) {
    this.#queue = queue
    this.#perPacket = packetSize - PACKET_OVERHEAD
    this.sizeLimit = (queue.available() - 1) * this.#perPacket
  }

  /** Returns the number of queue slots that a message of this size needs. */
  places(bytes: number): number {
    return Math.floor(bytes / this.#perPacket) + 1
  }

  /**
   * Reserves slots for a request of this size. Returns their number, to be released after the request is handled; 0 if
   * too few are free now; or -1 if the request can never fit.
   */
  reserve(bytes: number): number {
    if (bytes >= this.sizeLimit) return -1
    const places = this.places(bytes)
    if (this.#queue.available() < this.#reserved + places) return 0
    this.#reserved += places
    return places
  }

  release(places: number): void {
    this.#reserved -= places
  }

  /** Returns the queue's fill level, with hysteresis: between two bands, the previous level is kept. */
  level(): QueueLevel {
    const used = 100 - Math.trunc(((this.#queue.available() - this.#reserved) * 100) / this.#queue.queueSize)
    if (used >= 75) this.#level = 'critical'
    else if (used > 60 && used < 70) this.#level = 'high'
    else if (used > 40 && used < 50) this.#level = 'good'
    else if (used < 30) this.#level = 'low'
    return this.#level
  }
}
