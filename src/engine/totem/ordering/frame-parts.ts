// Splits large frames into parts for forwarding (forwarding.ts), and joins them again. A member passes a part on while
// the next one arrives. With whole frames of 64 KiB, the sender of a ring of 16 would be idle for 14 frame times in
// each rotation. A part is a multicast with the frame's header, a target, and a piece of the payload. Its `guarantee`
// has the number of parts and its own index, and its `node_id` the length of the whole payload.

import { FRAME_SIZE_MAX, type McastHeader } from '../../../base/wire/generation.js'
import { MCAST_LENGTH, writePartFields } from '../../../base/wire/generation3.js'
import { Frame } from '../frame.js'
import { SORT_QUEUE_SIZE } from './sort-queue.js'

/** Each part costs a header, a short datagram and a system call. */
const PART_BYTES_MIN = 7000
const FORWARDED_PARTS_MAX = 8
/** A retransmitted part (resender.ts) of this size fits in one Ethernet packet, with all headers and encryption. */
export const PACKET_PART_BYTES = 1200
export const PARTS_MAX = Math.ceil(FRAME_SIZE_MAX / PACKET_PART_BYTES)
const COUNT_SHIFT = 8
const INDEX_MASK = 0xff
/**
 * The frames that can be incomplete at once; beyond that, the oldest is left to retransmission. With `link_mode: rr`,
 * the parts on one link can be a whole rotation ahead of those on another.
 */
export const INCOMPLETE_FRAMES_MAX = 128

/** The number of parts in which a frame of this length travels through a ring of this size. */
export function partCount(length: number, members: number): number {
  return Math.max(1, Math.min(members - 2, FORWARDED_PARTS_MAX, Math.floor(length / PART_BYTES_MIN)))
}

export function isPart({ targetNodeId, guarantee }: McastHeader): boolean {
  return targetNodeId !== 0 && guarantee >>> COUNT_SHIFT !== 0
}

interface Slot {
  readonly frame: Frame
  readonly count: number
  /** The indexes of the parts that have arrived. */
  readonly received: Set<number>
}

export class FrameParts {
  /** The frame that the last `add` has completed, if any. It is valid until the next call. */
  completed: Frame | undefined
  /** By sequence number, oldest first. */
  readonly #slots = new Map<number, Slot>()
  #spare: Frame | undefined
  #scratch: Frame | undefined

  /** Returns one part of a frame. It is valid until the next call. */
  cut({ buf, off, len }: Frame, index: number, count: number): Frame {
    const total = len - MCAST_LENGTH
    const payload = off + MCAST_LENGTH
    const piece = buf.subarray(payload + startOf(index, count, total), payload + startOf(index + 1, count, total))
    const part = this.#copy(buf, off, MCAST_LENGTH)
    part.buf.set(piece, MCAST_LENGTH)
    part.len += piece.length
    writePartFields(part.buf, 0, total, (count << COUNT_SHIFT) | index)
    return part
  }

  /** Stores a part, and returns a copy to pass on. Returns undefined if it is a duplicate or malformed. */
  add(
    { seq, guarantee, nodeIdField: total }: McastHeader,
    buf: Uint8Array,
    off: number,
    len: number,
  ): Frame | undefined {
    this.completed = undefined
    const count = guarantee >>> COUNT_SHIFT
    const index = guarantee & INDEX_MASK
    if (count > PARTS_MAX || index >= count || MCAST_LENGTH + total > FRAME_SIZE_MAX) return undefined
    const start = startOf(index, count, total)
    if (len - MCAST_LENGTH !== startOf(index + 1, count, total) - start) return undefined
    const slot = this.#slotOf(seq, count, MCAST_LENGTH + total)
    if (slot.received.has(index)) return undefined
    slot.received.add(index)
    const { frame } = slot
    frame.buf.set(buf.subarray(off + MCAST_LENGTH, off + len), MCAST_LENGTH + start)
    if (slot.received.size === count) {
      frame.buf.set(buf.subarray(off, off + MCAST_LENGTH))
      writePartFields(frame.buf, 0, 0, 0)
      this.completed = frame
      this.#spare = frame
      this.#slots.delete(seq)
    }
    return this.#copy(buf, off, len)
  }

  /** Discards incomplete frames, because a new ring uses the same sequence numbers. */
  clear(): void {
    this.#slots.clear()
  }

  #slotOf(seq: number, count: number, length: number): Slot {
    const slots = this.#slots
    const known = slots.get(seq)
    if (known?.count === count && known.frame.len === length) return known
    // Also drop what has long been retransmitted, before its sequence number is used again.
    for (const oldest of slots.keys()) {
      if (slots.size < INCOMPLETE_FRAMES_MAX && Math.abs((seq - oldest) | 0) < SORT_QUEUE_SIZE) break
      slots.delete(oldest)
    }
    const slot = { frame: this.#spare ?? largestFrame(), count, received: new Set<number>() }
    this.#spare = undefined
    slot.frame.len = length
    slots.set(seq, slot)
    return slot
  }

  #copy(buf: Uint8Array, off: number, len: number): Frame {
    this.#scratch ??= largestFrame()
    this.#scratch.buf.set(buf.subarray(off, off + len))
    this.#scratch.len = len
    return this.#scratch
  }
}

function startOf(index: number, count: number, total: number): number {
  return Math.floor((index * total) / count)
}

function largestFrame(): Frame {
  return new Frame(new Uint8Array(FRAME_SIZE_MAX), 0, FRAME_SIZE_MAX)
}
