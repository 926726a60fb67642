// All messages of services are sent through this class (spec: totem 6.6, 11.3). During a synchronisation only its own
// messages pass. Others are refused, and those that cannot be refused (a leave for a client that has gone) wait here:
// behind this node's last barrier in the queue, they would be delivered in the wrong phase. In: messages of services.
// Out: messages to the packer, and one call when a refused message may be sent again.

import { readS32 } from '../../base/wire/cursor.js'
import { ServiceId, serviceOf } from '../../base/wire/service.js'
import type { ServiceWire } from '../../base/wire/service-wire.js'
import type { Packer } from '../pg/packer.js'
import { type FrameQueue, GroupBits } from '../pg/types.js'
import type { ServiceTable } from './table.js'
import type { RingPort } from './types.js'

const NOTHING = new Uint8Array(0)
/**
 * Kept messages beyond which requests of programs wait: some requests send without asking for room, and a ring that
 * does not form takes nothing. What is no request (programs that end, a file that is read again) comes on top.
 */
export const CROWDED_MESSAGES = 1024

export interface OutboxOptions {
  readonly nodeId: number
  readonly wire: ServiceWire
  readonly ring: FrameQueue
  readonly packer: Packer
  readonly table: ServiceTable
  /** A message was refused earlier, and would be accepted now. */
  readonly ready: () => void
}

export class ServiceOutbox implements RingPort {
  readonly nodeId: number
  readonly wire: ServiceWire
  readonly littleEndian: boolean
  readonly #ring: FrameQueue
  readonly #packer: Packer
  readonly #table: ServiceTable
  readonly #ready: () => void
  /** Closed from start and from each change until synchronisation is complete. */
  #open = false
  /**
   * Messages that wait for the door to open or for room, oldest first. Their number is bounded by CROWDED_MESSAGES and
   * the number of local clients.
   */
  #held: Uint8Array[] = []
  /** A message of another service than that of groups waits for the token, or did so at its last visit. */
  #hasOthers = false
  /** Length of the longest message refused since the last call of `ready`; -1: none was. */
  #refused = -1

  constructor(options: OutboxOptions) {
    this.nodeId = options.nodeId
    this.wire = options.wire
    this.littleEndian = options.ring.littleEndian
    this.#ring = options.ring
    this.#packer = options.packer
    this.#table = options.table
    this.#ready = options.ready
  }

  get position(): number {
    return this.#ring.position
  }

  get heldMessages(): number {
    return this.#held.length
  }

  send(
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): boolean {
    if (!this.#open || this.#held.length > 0 || !this.#pack(head, headOff, headLen, body, bodyOff, bodyLen)) {
      if (headLen + bodyLen > this.#refused) this.#refused = headLen + bodyLen
      return false
    }
    this.#packed(readS32(head, headOff, this.littleEndian))
    return true
  }

  /** Whether `send` would take a message of this many bytes; when it would not, `ready` says when to ask again. */
  canSend(bytes: number): boolean {
    if (this.#open && this.#held.length === 0 && this.#packer.fits(bytes)) return true
    if (bytes > this.#refused) this.#refused = bytes
    return false
  }

  get crowded(): boolean {
    if (this.#held.length < CROWDED_MESSAGES) return false
    if (this.#refused < 0) this.#refused = 0
    return true
  }

  /** Messages of this many bytes or more can never be sent. */
  get sizeLimit(): number {
    return this.#packer.limits.sizeLimit
  }

  sendInSync(buf: Uint8Array, off: number, len: number): boolean {
    if (!this.#pack(buf, off, len, NOTHING, 0, 0)) return false
    this.#packed(readS32(buf, off, this.littleEndian))
    return true
  }

  sendSurely(buf: Uint8Array, off: number, len: number): void {
    // Not slice: that of a Buffer copies nothing.
    this.#held.push(new Uint8Array(buf.subarray(off, off + len)))
    if (this.#open) this.#sendHeld()
  }

  requestToken(): void {
    this.#ring.requestToken()
  }

  /**
   * Whether all that waits is for process groups. Other messages may change how this node sends: with another key, to
   * other nodes, not at all.
   */
  get isForGroupsOnly(): boolean {
    return this.#open && !this.#hasOthers
  }

  /** Nothing waits any more. */
  allSent(): void {
    this.#hasOthers = false
  }

  /** A configuration changes. */
  close(): void {
    this.#open = false
  }

  /** Synchronisation is complete and the ordinary queue in use again. */
  open(): void {
    this.#open = true
    this.tokenSent()
  }

  /** The queue may have got shorter. */
  tokenSent(): void {
    if (!this.#open || (this.#held.length === 0 && this.#refused < 0)) return
    this.#sendHeld()
    if (this.#refused < 0 || this.#held.length > 0 || !this.#packer.fits(this.#refused)) return
    this.#refused = -1
    this.#ready()
  }

  #packed(id: number): void {
    this.#table.countSent(id)
    if (serviceOf(id) !== ServiceId.cpg) this.#hasOthers = true
  }

  #pack(
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): boolean {
    const { wire, littleEndian } = this
    if (!wire.differs) return this.#packer.send(GroupBits.services, head, headOff, headLen, body, bodyOff, bodyLen)
    if (!wire.speaks(readS32(head, headOff, littleEndian))) return true
    // The packer copies the bytes, and the service finds its header as it wrote it.
    wire.toRing(head, headOff, littleEndian)
    try {
      return this.#packer.send(GroupBits.services, head, headOff, headLen, body, bodyOff, bodyLen)
    } finally {
      wire.fromRing(head, headOff, littleEndian)
    }
  }

  #sendHeld(): void {
    let sent = 0
    for (const message of this.#held) {
      if (!this.sendInSync(message, 0, message.length)) break
      sent++
    }
    if (sent > 0) this.#held = this.#held.slice(sent)
  }
}
