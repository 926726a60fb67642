// The send path for all service messages (spec: totem 6.6, 11.3). During a synchronisation, only sync messages are
// sent. Others are rejected, and those that must not be lost (such as the leave of a disconnected client) are held
// here, because after this node's last barrier they would be delivered in the wrong phase. In: service messages. Out:
// messages to the packer, and a callback when a rejected message can be retried.

import { readS32 } from '../../base/wire/cursor.js'
import { ServiceId, serviceOf } from '../../base/wire/service.js'
import type { ServiceWire } from '../../base/wire/service-wire.js'
import type { Packer } from '../pg/packer.js'
import { type FrameQueue, GroupBits } from '../pg/types.js'
import type { ServiceTable } from './table.js'
import type { FastPathPort, RingPort } from './types.js'

const NOTHING = new Uint8Array(0)
/**
 * The number of held messages at which client requests must wait. Some requests send without checking for room, and a
 * ring that cannot form drains nothing. Messages from other sources, such as client exits and reloads, may exceed the
 * limit.
 */
export const CROWDED_MESSAGES = 1024

export interface OutboxOptions {
  readonly nodeId: number
  readonly wire: ServiceWire
  readonly ring: FrameQueue & Partial<FastPathPort>
  readonly packer: Packer
  readonly table: ServiceTable
  /** Called when a previously rejected message would now be accepted. */
  readonly ready: () => void
}

export class ServiceOutbox implements RingPort, FastPathPort {
  readonly fastPath: FastPathPort = this
  readonly nodeId: number
  readonly wire: ServiceWire
  readonly littleEndian: boolean
  lateJoiners: readonly number[] = []
  readonly #ring: OutboxOptions['ring']
  readonly #packer: Packer
  readonly #table: ServiceTable
  readonly #ready: () => void
  /**
   * Whether ordinary messages may be sent. False from startup and each configuration change until synchronisation
   * completes.
   */
  #open = false
  #hasEnded = false
  /**
   * Messages held until synchronisation completes or the queue has room, oldest first. Their number is bounded by
   * CROWDED_MESSAGES and the number of local clients.
   */
  #held: Uint8Array[] = []
  /** True if a non-CPG message is waiting for the token, or was waiting at the last token visit. */
  #hasOthers = false
  /** The length of the longest message rejected since `ready` was last called, or -1 if there was none. */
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

  get isFastPathOn(): boolean {
    // rule: no-fast-path-during-sync
    return this.#open && this.#ring.isFastPathOn === true
  }

  startRound(): number {
    return this.#ring.startRound!()
  }

  sendDirect(buf: Uint8Array, off: number, len: number): void {
    this.#ring.sendDirect!(buf, off, len)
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

  /** Whether `send` would accept a message of this size. If not, `ready` is called when it is worth retrying. */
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
    // rule: withdrawn-node-sends-nothing
    if (this.#hasEnded) return true
    if (!this.#pack(buf, off, len, NOTHING, 0, 0)) return false
    this.#packed(readS32(buf, off, this.littleEndian))
    return true
  }

  sendSurely(buf: Uint8Array, off: number, len: number): void {
    // Do not use `slice`, which does not copy when `buf` is a Buffer.
    this.#held.push(new Uint8Array(buf.subarray(off, off + len)))
    if (this.#open) this.#sendHeld()
  }

  requestToken(): void {
    this.#ring.requestToken()
  }

  /**
   * Whether all queued messages are CPG messages. Other messages may change how this node sends, by changing its key or
   * its peers, or by stopping it.
   */
  get isForGroupsOnly(): boolean {
    return this.#open && !this.#hasOthers
  }

  /** Called when all queued messages have been sent. */
  allSent(): void {
    this.#hasOthers = false
  }

  /** Blocks ordinary messages at a configuration change. */
  close(): void {
    this.#open = false
  }

  /** Like `close`, but for good, and synchronisation messages are dropped too. */
  end(): void {
    this.close()
    this.#hasEnded = true
  }

  /** Resumes ordinary messages once synchronisation is complete and the regular queue is active again. */
  open(): void {
    this.#open = true
    this.tokenSent()
  }

  /** Retries held and rejected messages after a token visit, which may have freed queue space. */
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
    // Translate the header in place and restore it afterwards. This is safe because the packer copies the bytes.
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
