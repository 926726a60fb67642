// Unpacks incoming packets, reassembles fragmented messages per sender, and dispatches each message to its groups
// (spec: totem 6.4, 6.6). In: packets in total order. Out: complete messages, without copying if they were not
// fragmented. It does not interpret messages or configuration changes.
//
// A node that joins mid-message discards every packet up to and including the first one that ends with a complete
// message. All joining nodes do the same, so they all miss the same messages.

import { copyBytes } from '../../base/wire/copy.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import {
  addressesGroup,
  checkGroupHeader,
  checkPacket,
  GROUP_SERVICES,
  GROUP_SYNC,
  GROUP_SYNC_V2,
  GROUP_YKD,
  packetContinuation,
  packetDataOffset,
  packetFragmented,
  pieceLength,
} from '../../base/wire/pg.js'
import { MESSAGE_SIZE_MAX } from './packer.js'
import type { GroupReceivers } from './types.js'

/** The maximum size of a reassembly buffer: the longest message plus the largest frame. */
export const ASSEMBLY_SIZE_MAX = MESSAGE_SIZE_MAX + 65536
/** The initial size of a reassembly buffer, which doubles as needed. */
const ASSEMBLY_SIZE_START = 4096

const NOTHING = new Uint8Array(0)

/** A partially received message from one sender. */
class Assembly {
  buf = NOTHING
  length = 0
  /** The number of the last fragment received, or 0 if no message is in progress. */
  lastFragment = 0
  throwAway = false

  reset(): void {
    this.length = 0
    this.lastFragment = 0
    this.throwAway = false
  }

  append(from: Uint8Array, off: number, len: number): boolean {
    const length = this.length + len
    if (length > ASSEMBLY_SIZE_MAX) return false
    if (length > this.buf.length) {
      const size = Math.min(ASSEMBLY_SIZE_MAX, Math.max(length, 2 * this.buf.length, ASSEMBLY_SIZE_START))
      const grown = new Uint8Array(size)
      grown.set(this.buf.subarray(0, this.length))
      this.buf = grown
    }
    copyBytes(from, off, this.buf, this.length, len)
    this.length = length
    return true
  }
}

/** The reassembly counters since startup. */
export interface ReassemblyStats {
  receivedPackets: number
  /** The number of complete messages delivered. */
  receivedMessages: number
  /** The number of packets whose counts and lengths are inconsistent. */
  malformedPackets: number
  /** The number of messages without a valid group header. */
  malformedMessages: number
  /** The number of messages addressed to an unknown group. */
  unknownGroups: number
  /** The number of packets discarded because the start of their first message is missing (spec: totem 6.4). */
  thrownAwayPackets: number
  /** The number of messages dropped for exceeding ASSEMBLY_SIZE_MAX. */
  oversizedMessages: number
}

export class Reassembly {
  readonly stats: ReassemblyStats = {
    receivedPackets: 0,
    receivedMessages: 0,
    malformedPackets: 0,
    malformedMessages: 0,
    unknownGroups: 0,
    thrownAwayPackets: 0,
    oversizedMessages: 0,
  }
  // Partial messages by sender, with separate buffers for the normal and transitional phases, because transitional
  // messages overtake partly sent ones.
  readonly #normal = new Map<number, Assembly>()
  readonly #transitional = new Map<number, Assembly>()
  #current = this.#normal
  readonly #receivers: GroupReceivers
  readonly #littleEndian: boolean

  /** `littleEndian` is this node's byte order; a `foreign` packet uses the opposite one. */
  constructor(littleEndian: boolean, receivers: GroupReceivers) {
    this.#littleEndian = littleEndian
    this.#receivers = receivers
  }

  /**
   * Switches back to the normal reassembly buffers, once all members are at the same point in the total order again.
   */
  useNormal(): void {
    this.#current = this.#normal
  }

  /**
   * Switches to the transitional buffers, after the old configuration's last packets were delivered (spec: totem 4.6
   * step 8).
   */
  useTransitional(): void {
    this.#current = this.#transitional
  }

  /** Uses one buffer in both phases until the node leaves. Openais 0.80 continues a message across them. */
  useOneBuffer(node: number): void {
    const assembly = this.#current.get(node)
    if (assembly === undefined) return
    this.#normal.set(node, assembly)
    this.#transitional.set(node, assembly)
  }

  /** Discards the partial messages of nodes that have left. */
  drop(nodes: readonly number[]): void {
    for (const node of nodes) {
      // rule: drop-partial-messages
      this.#normal.delete(node)
      this.#transitional.delete(node)
    }
  }

  /** Whether only the first fragments of an ordinary message of this node have arrived. */
  isWithinMessage(node: number): boolean {
    return (this.#normal.get(node)?.lastFragment ?? 0) !== 0
  }

  /** The number of senders that have a reassembly buffer, in whichever phase has more. */
  get heldOrigins(): number {
    return Math.max(this.#normal.size, this.#transitional.size)
  }

  /** The total size of all reassembly buffers, including unused capacity. */
  get heldBytes(): number {
    let sum = 0
    for (const assembly of this.#normal.values()) sum += assembly.buf.length
    for (const assembly of this.#transitional.values()) sum += assembly.buf.length
    return sum
  }

  /** Processes the next packet in total order. */
  receive(buf: Uint8Array, off: number, len: number, origin: number, foreign: boolean): void {
    this.stats.receivedPackets++
    const little = this.#littleEndian !== foreign
    const count = checkPacket(buf, off, len, little)
    if (count < 0) {
      this.stats.malformedPackets++
      return
    }
    const fragmented = packetFragmented(buf, off)
    const continuation = packetContinuation(buf, off)
    // rule: assembly-per-origin
    let assembly = this.#current.get(origin)
    if (assembly === undefined) {
      // There are more senders than a ring can have members, so the ids are forged.
      if (this.#current.size >= PROCESSOR_COUNT_MAX) {
        this.stats.malformedPackets++
        return
      }
      assembly = new Assembly()
      this.#current.set(origin, assembly)
    }
    if (assembly.throwAway || continuation !== assembly.lastFragment) {
      this.stats.thrownAwayPackets++
      assembly.reset()
      assembly.throwAway = fragmented !== 0
      return
    }
    this.#takeApart(assembly, count, fragmented, buf, off, origin, little)
  }

  #takeApart(
    assembly: Assembly,
    count: number,
    fragmented: number,
    buf: Uint8Array,
    off: number,
    origin: number,
    little: boolean,
  ): void {
    // Update the state before delivering. Delivery may switch the phase, although it never re-enters this buffer.
    const continued = assembly.lastFragment !== 0
    assembly.lastFragment = fragmented
    const complete = fragmented === 0 ? count : count - 1
    let at = off + packetDataOffset(count)
    for (let i = 0; i < count; i++) {
      const length = pieceLength(buf, off, i, little)
      const first = continued && i === 0
      if (first || i === complete) {
        if (!assembly.append(buf, at, length)) {
          this.stats.oversizedMessages++
          assembly.reset()
          assembly.throwAway = fragmented !== 0
          return
        }
      }
      if (i < complete) {
        this.stats.receivedMessages++
        if (first) {
          const whole = assembly.length
          // rule: reset-assembly
          assembly.length = 0
          this.#deliver(assembly.buf, 0, whole, origin, little)
        } else {
          this.#deliver(buf, at, length, origin, little)
        }
      }
      at += length
    }
  }
  /** Dispatches a complete message, which starts with its group header. */
  #deliver(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const header = checkGroupHeader(buf, off, len, little)
    if (header < 0) {
      this.stats.malformedMessages++
      return
    }
    const toServices = addressesGroup(buf, off, GROUP_SERVICES, little)
    const toSync = addressesGroup(buf, off, GROUP_SYNC, little)
    const { services, sync, syncV2, ykd } = this.#receivers
    if (toServices) services.receive(buf, off + header, len - header, origin, little)
    if (toSync) sync.receive(buf, off + header, len - header, origin, little)
    if (toServices || toSync) return
    if (addressesGroup(buf, off, GROUP_YKD, little)) ykd?.receive(buf, off + header, len - header, origin, little)
    else if (syncV2 !== undefined && addressesGroup(buf, off, GROUP_SYNC_V2, little))
      syncV2.receive(buf, off + header, len - header, origin, little)
    else this.stats.unknownGroups++
  }
}
