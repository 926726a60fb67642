// One local client's connection to at most one process group, and the requests that are valid in each state (spec:
// services 2.4, 2.10). In: requests. Out: results and cluster messages. It does not change group membership itself: a
// join takes effect when the ring delivers it. It knows nothing about member records or the IPC transport.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import {
  CPG_MCAST_HEADER_LENGTH,
  CPG_PARTIAL_HEADER_LENGTH,
  CPG_PROC_LENGTH,
  CpgFunction,
  setCpgMcastConn,
  setCpgMcastDataLength,
  writeCpgMcastHeader,
  writeCpgPartialMcastHeader,
  writeCpgProc,
} from '../../../base/wire/cpg.js'
import {
  DIRECT_RECEIPT_BYTES_MAX,
  isDirectReceipt,
  isReadBarrier,
  writePlainReceipt,
} from '../../../base/wire/cpg-safety-ipc.js'
import { messageId, ServiceId } from '../../../base/wire/service.js'
import type { RingPort } from '../types.js'
import { type KnownGroup, sameName } from './groups.js'
import { SafeDelivery } from './safe-delivery.js'
import { SafeSends } from './safe-sends.js'
import {
  CPG_DELIVER_INITIAL_TOTEM_CONF,
  CPG_MAX_ATOMIC_LENGTH,
  CPG_MAX_DELIVERY_LENGTH,
  CPG_MAX_NAME_LENGTH,
  type CpgAddress,
  type CpgConnection,
  type CpgListener,
  CpgPartial,
  type CpgPartialType,
  CpgReason,
} from './types.js'
import type { UnorderedMessages } from './unordered.js'

export type ConnectionState = 'unjoined' | 'joinStarted' | 'joinCompleted' | 'leaveStarted' | 'closed'

/** The operations that a connection needs from the CPG service. */
export interface LocalConnectionHost {
  readonly port: RingPort
  readonly unordered: UnorderedMessages
  /**
   * Whether a handle can be reused after its own leave has been delivered, as the manual promises. The C engine never
   * resets the handle, which keeps receiving the group's events and cannot join again. Only LocalConnection reads this.
   */
  readonly reusableHandles: boolean
  /** Returns the local connections that refer to the named group. */
  connectionsOf(name: Uint8Array): readonly LocalConnection[]
  obtainGroup(name: Uint8Array): KnownGroup<LocalConnection>
  /** Whether the local process with this pid is a member of the group. */
  isMember(pid: number, group: Uint8Array): boolean
  membersOf(group: KnownGroup<LocalConnection>): readonly CpgAddress[]
  /** False if the ring includes a C engine node and the group has reached that engine's member limit. */
  hasRoom(group: Uint8Array): boolean
  /** Called when a connection no longer refers to the group. */
  releaseGroup(group: KnownGroup<LocalConnection>): void
  disconnected(connection: LocalConnection): void
  /** Subscribes the connection to notifications of ring changes and of the delivery of its own messages. */
  followsSafety(connection: LocalConnection): void
  /**
   * Registers the connection as waiting for messages to become safe. Returns the current position in the total order.
   */
  beginsWaiting(connection: LocalConnection): number
  /**
   * Schedules the current ring configuration to be sent to the connection after the next membership event of any group.
   */
  wantsConfiguration(connection: LocalConnection): void
}

const NOTHING = new Uint8Array(0)
/** Shared by all connections, because the ring copies a message at once. */
const PLAIN_RECEIPT = new Uint8Array(DIRECT_RECEIPT_BYTES_MAX)
/** Added to the connection's serial in a multicast whose sender wants an acknowledgement once every node has it. */
export const ANSWERED_SERIAL = 2 ** 32

/** Sorts connections newest first, the order in which they receive an event. */
export function newestFirst(connections: Iterable<LocalConnection>): readonly LocalConnection[] {
  return [...connections].sort((a, b) => b.serial - a.serial)
}

export class LocalConnection implements CpgConnection {
  listener: CpgListener
  /** The client's own listener, without the safe delivery wrapper. */
  readonly #program: CpgListener
  /** The wrapper that holds events until every node has them, if safe delivery is enabled. */
  safe: SafeDelivery | undefined
  /** See JOIN_DIRECT_RECEIPTS. */
  hasDirectReceipts = false
  /** Tracks the multicasts that must be acknowledged once every node has them. */
  sends: SafeSends | undefined
  /** The connection's id, which is higher for newer connections. Multicasts carry it to identify their connection. */
  readonly serial: number
  state: ConnectionState = 'unjoined'
  group: KnownGroup<LocalConnection> | null = null
  pid = 0
  /** True while the connection is in the service's list of connections waiting for safe messages. */
  isWaitingListed = false
  /** The number of membership events sent to this connection. */
  transitions = 0
  readonly #host: LocalConnectionHost
  /** Distinguishes the memberships of a handle that is reused. */
  #joins = 0
  /** The value of `transitions` when the first fragment of a partial message was sent. */
  #partialBegan = 0
  /** The multicast header, built once per join. Only its length fields change between messages. */
  readonly #mcastHead = new Uint8Array(CPG_MCAST_HEADER_LENGTH)
  readonly #partialHead = new Uint8Array(CPG_PARTIAL_HEADER_LENGTH)
  readonly #proc = new Uint8Array(CPG_PROC_LENGTH)

  constructor(host: LocalConnectionHost, listener: CpgListener, serial: number) {
    this.#host = host
    this.listener = listener
    this.#program = listener
    this.serial = serial
  }

  deliverSafely(hasEarlyReceipts = false, hasDirectReceipts = false): void {
    if (this.safe !== undefined) return
    this.hasDirectReceipts = hasEarlyReceipts && hasDirectReceipts
    this.safe = new SafeDelivery(
      this.listener,
      () => this.#host.beginsWaiting(this),
      hasEarlyReceipts,
      this.#host.port.nodeId,
    )
    this.listener = this.safe
    this.#host.followsSafety(this)
  }

  join(group: Uint8Array, pid: number, flags: number): CsErrorCode {
    if (this.state === 'closed') return CsError.BAD_HANDLE
    if (this.#host.connectionsOf(group).some(other => other.#holds(group, pid))) return CsError.EXIST
    if (this.#host.isMember(pid, group)) return CsError.TRY_AGAIN
    if (group.length > CPG_MAX_NAME_LENGTH) return CsError.NAME_TOO_LONG
    if ((flags & ~CPG_DELIVER_INITIAL_TOTEM_CONF) !== 0) return CsError.INVALID_PARAM
    if (this.state === 'leaveStarted') return CsError.BUSY
    if (this.state !== 'unjoined') return CsError.EXIST
    if (!this.#host.hasRoom(group)) return CsError.NO_RESOURCES
    const reason = CpgReason.JOIN
    writeCpgProc(CpgFunction.procJoin, { group, pid, reason }, this.#proc, 0, this.#host.port.littleEndian)
    if (!this.#host.port.send(this.#proc, 0, CPG_PROC_LENGTH, NOTHING, 0, 0)) return CsError.TRY_AGAIN
    this.group = this.#host.obtainGroup(group)
    this.group.connections = newestFirst([...this.group.connections, this])
    this.pid = pid
    this.#joins++
    const { nodeId, littleEndian } = this.#host.port
    writeCpgMcastHeader(group, pid, 0, nodeId, this.serial, this.#mcastHead, 0, littleEndian)
    if ((flags & CPG_DELIVER_INITIAL_TOTEM_CONF) !== 0) this.#host.wantsConfiguration(this)
    // rule: no-delivery-before-join
    this.state = 'joinStarted'
    return CsError.OK
  }

  leave(group: Uint8Array, pid: number, onlyOwn = false): CsErrorCode {
    if (this.state === 'closed') return CsError.BAD_HANDLE
    if (this.state === 'unjoined' || this.state === 'leaveStarted') return CsError.NOT_EXIST
    if (this.state === 'joinStarted') return CsError.BUSY
    if (group.length > CPG_MAX_NAME_LENGTH) return CsError.NAME_TOO_LONG
    if (onlyOwn && !this.#names(group, pid)) return CsError.NOT_EXIST
    // A leave request names a process. If it names a process other than this connection's, the connection stays a
    // member.
    this.#writeLeave(group, pid, CpgReason.LEAVE)
    if (!this.#host.port.send(this.#proc, 0, CPG_PROC_LENGTH, NOTHING, 0, 0)) return CsError.TRY_AGAIN
    if (this.#names(group, pid)) this.state = 'leaveStarted'
    return CsError.OK
  }

  mcast(buf: Uint8Array, off: number, len: number, answered = false): CsErrorCode {
    if (!this.#joined()) return CsError.NOT_EXIST
    if (len > CPG_MAX_DELIVERY_LENGTH) return CsError.TOO_BIG
    const { port, unordered } = this.#host
    setCpgMcastDataLength(this.#mcastHead, 0, len, port.littleEndian)
    if (this.safe?.hasEarlyReceipts !== true) return this.#order(buf, off, len, answered)
    // rule: unordered-only-after-join
    const mayBypass = this.state === 'joinCompleted' && !answered
    if (this.hasDirectReceipts && isDirectReceipt(buf, off, len)) {
      if (mayBypass && unordered.sendReceipt(this.#mcastHead, buf, off, len)) return CsError.OK
      writePlainReceipt(buf, off, len, PLAIN_RECEIPT)
      // rule: ordered-receipt-is-plain
      return this.#order(PLAIN_RECEIPT, 0, len, answered)
    }
    if (mayBypass && isReadBarrier(buf, off, len) && this.#sendBarrier(buf, off, len)) return CsError.OK
    return this.#order(buf, off, len, answered)
  }

  #sendBarrier(buf: Uint8Array, off: number, len: number): boolean {
    if (!this.#host.unordered.takesBarrier) return false
    // Do not use `slice`, which does not copy when `buf` is a Buffer.
    const barrier = new Uint8Array(buf.subarray(off, off + len))
    const membership = this.#joins
    this.#host.unordered.sendBarrier(() => {
      // rule: barrier-ends-with-membership
      if (this.group !== null && membership === this.#joins) this.safe?.barrierReturned(this.pid, barrier)
    })
    return true
  }

  #order(buf: Uint8Array, off: number, len: number, answered: boolean): CsErrorCode {
    const port = this.#host.port
    const head = this.#mcastHead
    if (answered) setCpgMcastConn(head, 0, this.#answeredSerial(), port.littleEndian)
    const isSent = port.send(head, 0, CPG_MCAST_HEADER_LENGTH, buf, off, len)
    if (answered) setCpgMcastConn(head, 0, this.serial, port.littleEndian)
    return isSent ? CsError.OK : CsError.TRY_AGAIN
  }

  mcastPartial(
    type: CpgPartialType,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
    answered = false,
  ): CsErrorCode {
    const group = this.group
    if (group === null || !this.#joined()) return CsError.NOT_EXIST
    if (len > CPG_MAX_ATOMIC_LENGTH || len > total) return CsError.INVALID_PARAM
    // The 1.4 protocol has no partial messages.
    if (!this.#host.port.wire.speaks(messageId(ServiceId.cpg, CpgFunction.partialMcast))) return CsError.TOO_BIG
    // All fragments must reach the same members, so a membership change interrupts the message.
    if (type === CpgPartial.FIRST) this.#partialBegan = this.transitions
    else if (this.#partialBegan !== this.transitions) return CsError.INTERRUPT
    const { port } = this.#host
    const head = this.#partialHead
    writeCpgPartialMcastHeader(
      group.name,
      this.pid,
      type,
      total,
      len,
      port.nodeId,
      answered && type === CpgPartial.LAST ? this.#answeredSerial() : this.serial,
      head,
      0,
      port.littleEndian,
    )
    return port.send(head, 0, CPG_PARTIAL_HEADER_LENGTH, buf, off, len) ? CsError.OK : CsError.TRY_AGAIN
  }

  membership(): readonly CpgAddress[] {
    return this.group === null ? [] : this.#host.membersOf(this.group)
  }

  close(): void {
    if (this.state === 'closed') return
    const { group } = this
    if (group !== null) {
      if (this.#joined()) {
        this.#writeLeave(group.name, this.pid, /* rule: procdown-reason */ CpgReason.PROCDOWN)
        this.#host.port.sendSurely(this.#proc, 0, CPG_PROC_LENGTH)
      }
      this.#dropGroup(group)
    }
    this.state = 'closed'
    this.#host.disconnected(this)
  }

  /** Called when the ring has delivered this connection's join. */
  joinDelivered(): void {
    this.state = 'joinCompleted'
    const group = this.group
    if (group === null || group.listeners.includes(this)) return
    group.listeners = newestFirst([...group.listeners, this])
  }

  /** Removes this process from a group that is too large. It receives its own leave event, like the other members. */
  expel(): void {
    if (this.group === null || !this.#joined()) return
    this.#writeLeave(this.group.name, this.pid, CpgReason.PROCDOWN)
    this.#host.port.sendSurely(this.#proc, 0, CPG_PROC_LENGTH)
    this.state = 'leaveStarted'
  }

  /**
   * Marks the connection as leaving without sending a leave message, for a removal that every node computes
   * independently.
   */
  startLeaving(): void {
    this.state = 'leaveStarted'
  }

  /** Called when the ring has delivered this process's leave, after the membership event was sent. */
  leaveDelivered(): void {
    if (!this.#host.reusableHandles || this.state !== 'leaveStarted' || this.group === null) return
    this.#dropGroup(this.group)
    this.state = 'unjoined'
  }

  /** Called when every node of the ring has the messages up to `position`. */
  safeReached(position: number): void {
    this.safe?.safeReached(position)
    this.sends?.safeReached(position)
  }

  get awaitsSafe(): boolean {
    return this.safe?.isWaiting === true || this.sends?.isWaiting === true
  }

  /** Called when one of this connection's own messages is delivered and needs an acknowledgement. */
  cameBack(lateJoiners: readonly number[]): void {
    this.sends?.cameBack(this.#host.beginsWaiting(this), lateJoiners)
  }

  isFor(group: KnownGroup<LocalConnection>, pid: number): boolean {
    return this.group === group && this.pid === pid
  }

  #answeredSerial(): number {
    if (this.sends === undefined) {
      // Bypass the safe delivery wrapper, so that acknowledgements do not queue behind events.
      const listener = this.#program
      this.sends = new SafeSends((messages, unknown) => listener.sendsAnswered?.(messages, unknown))
      this.#host.followsSafety(this)
    }
    return this.serial + ANSWERED_SERIAL
  }

  #joined(): boolean {
    return this.state === 'joinStarted' || this.state === 'joinCompleted'
  }

  /** Whether this connection occupies the (group, pid) pair, so that no other local connection can join with it. */
  #holds(group: Uint8Array, pid: number): boolean {
    return this.#names(group, pid) && !(this.#host.reusableHandles && this.state === 'leaveStarted')
  }

  #names(group: Uint8Array, pid: number): boolean {
    return this.group !== null && this.pid === pid && sameName(this.group.name, group)
  }

  #dropGroup(group: KnownGroup<LocalConnection>): void {
    group.listeners = group.listeners.filter(other => other !== this)
    group.connections = group.connections.filter(other => other !== this)
    this.group = null
    this.#host.releaseGroup(group)
  }

  #writeLeave(group: Uint8Array, pid: number, reason: number): void {
    writeCpgProc(CpgFunction.procLeave, { group, pid, reason }, this.#proc, 0, this.#host.port.littleEndian)
  }
}
