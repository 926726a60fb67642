// One local process's connection to at most one group: the valid requests in each state (spec: services 2.4, 2.10). In:
// requests. Out: results, cluster messages. It does not change the group: a join takes effect when it comes back from
// the ring. Must not know: member records, the transport of requests.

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

export type ConnectionState = 'unjoined' | 'joinStarted' | 'joinCompleted' | 'leaveStarted' | 'closed'

/** What a connection needs of the service. */
export interface LocalConnectionHost {
  readonly port: RingPort
  /**
   * Whether a handle can be used again once its own leave has been delivered, as the manual promises. The C engine
   * never resets it: the handle keeps receiving the group's events and can join nothing any more. Only
   * LocalConnection looks at this.
   */
  readonly reusableHandles: boolean
  /** The local connections that refer to the group of that name. */
  connectionsOf(name: Uint8Array): readonly LocalConnection[]
  obtainGroup(name: Uint8Array): KnownGroup<LocalConnection>
  /** A local member of that group with that pid exists on the ring. */
  isMember(pid: number, group: Uint8Array): boolean
  membersOf(group: KnownGroup<LocalConnection>): readonly CpgAddress[]
  /** False while a node of the C engine is in the ring, and the group is as large as it can take. */
  hasRoom(group: Uint8Array): boolean
  /** A connection refers to the group no longer. */
  releaseGroup(group: KnownGroup<LocalConnection>): void
  disconnected(connection: LocalConnection): void
  /** From now on the connection is notified when a ring ends, and when its messages come back. */
  followsSafety(connection: LocalConnection): void
  /** The connection has something that waits until the ring is safe. Returns the ring's current position. */
  beginsWaiting(connection: LocalConnection): number
  /** The connection gets the current configuration after the next membership event of any group. */
  wantsConfiguration(connection: LocalConnection): void
}

const NOTHING = new Uint8Array(0)
/** Added to the number of its connection in a multicast whose sender wants to know when every node has it. */
export const ANSWERED_SERIAL = 2 ** 32

/** The order in which connections get the same event. */
export function newestFirst(connections: Iterable<LocalConnection>): readonly LocalConnection[] {
  return [...connections].sort((a, b) => b.serial - a.serial)
}

export class LocalConnection implements CpgConnection {
  listener: CpgListener
  /** Who hears of the connection in the end. */
  readonly #program: CpgListener
  /** The listener, if it waits until every node has its events. */
  safe: SafeDelivery | undefined
  /** Multicasts whose sender wants to know when every node has them. */
  sends: SafeSends | undefined
  /** Higher for newer ones; also the opaque number by which multicasts name their connection. */
  readonly serial: number
  state: ConnectionState = 'unjoined'
  group: KnownGroup<LocalConnection> | null = null
  pid = 0
  /** In the host's list of connections that wait until the ring is safe. */
  isWaitingListed = false
  /** Membership events sent to this connection. */
  transitions = 0
  readonly #host: LocalConnectionHost
  /** `transitions` when the first piece of a partial message went out. */
  #partialBegan = 0
  /** Written once per join; from message to message only its lengths change. */
  readonly #mcastHead = new Uint8Array(CPG_MCAST_HEADER_LENGTH)
  readonly #partialHead = new Uint8Array(CPG_PARTIAL_HEADER_LENGTH)
  readonly #proc = new Uint8Array(CPG_PROC_LENGTH)

  constructor(host: LocalConnectionHost, listener: CpgListener, serial: number) {
    this.#host = host
    this.listener = listener
    this.#program = listener
    this.serial = serial
  }

  deliverSafely(hasEarlyReceipts = false): void {
    if (this.safe !== undefined) return
    this.safe = new SafeDelivery(this.listener, () => this.#host.beginsWaiting(this), hasEarlyReceipts)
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
    const { nodeId, littleEndian } = this.#host.port
    writeCpgMcastHeader(group, pid, 0, nodeId, this.serial, this.#mcastHead, 0, littleEndian)
    if ((flags & CPG_DELIVER_INITIAL_TOTEM_CONF) !== 0) this.#host.wantsConfiguration(this)
    // rule: no-delivery-before-join
    this.state = 'joinStarted'
    return CsError.OK
  }

  leave(group: Uint8Array, pid: number): CsErrorCode {
    if (this.state === 'closed') return CsError.BAD_HANDLE
    if (this.state === 'unjoined' || this.state === 'leaveStarted') return CsError.NOT_EXIST
    if (this.state === 'joinStarted') return CsError.BUSY
    if (group.length > CPG_MAX_NAME_LENGTH) return CsError.NAME_TOO_LONG
    // The request names the process that leaves. If that is another one, this connection stays a member.
    this.#writeLeave(group, pid, CpgReason.LEAVE)
    if (!this.#host.port.send(this.#proc, 0, CPG_PROC_LENGTH, NOTHING, 0, 0)) return CsError.TRY_AGAIN
    if (this.#names(group, pid)) this.state = 'leaveStarted'
    return CsError.OK
  }

  mcast(buf: Uint8Array, off: number, len: number, answered = false): CsErrorCode {
    if (!this.#joined()) return CsError.NOT_EXIST
    if (len > CPG_MAX_DELIVERY_LENGTH) return CsError.TOO_BIG
    const port = this.#host.port
    const head = this.#mcastHead
    setCpgMcastDataLength(head, 0, len, port.littleEndian)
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
    // On rings of 1.4 a message has to be whole.
    if (!this.#host.port.wire.speaks(messageId(ServiceId.cpg, CpgFunction.partialMcast))) return CsError.TOO_BIG
    // The members that saw the first piece must be those that see the last.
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

  /** The own join has come back from the ring. */
  joinDelivered(): void {
    this.state = 'joinCompleted'
    const group = this.group
    if (group === null || group.listeners.includes(this)) return
    group.listeners = newestFirst([...group.listeners, this])
  }

  /** The group is too large. The process gets the event of its leave, as the others do. */
  expel(): void {
    if (this.group === null || !this.#joined()) return
    this.#writeLeave(this.group.name, this.pid, CpgReason.PROCDOWN)
    this.#host.port.sendSurely(this.#proc, 0, CPG_PROC_LENGTH)
    this.state = 'leaveStarted'
  }

  /** As `expel`, for a leave that all nodes see without a message. */
  startLeaving(): void {
    this.state = 'leaveStarted'
  }

  /** A leave of this process has come back from the ring, and the event that reports it has been sent. */
  leaveDelivered(): void {
    if (!this.#host.reusableHandles || this.state !== 'leaveStarted' || this.group === null) return
    this.#dropGroup(this.group)
    this.state = 'unjoined'
  }

  /** Every node of the ring has the messages up to that place. */
  safeReached(position: number): void {
    this.safe?.safeReached(position)
    this.sends?.safeReached(position)
  }

  get awaitsSafe(): boolean {
    return this.safe?.isWaiting === true || this.sends?.isWaiting === true
  }

  /** A message of this connection is being delivered, and its sender wants an answer. */
  cameBack(): void {
    this.sends?.cameBack(this.#host.beginsWaiting(this))
  }

  isFor(group: KnownGroup<LocalConnection>, pid: number): boolean {
    return this.group === group && this.pid === pid
  }

  #answeredSerial(): number {
    if (this.sends === undefined) {
      // Not the listener of safe delivery: an answer does not wait behind events.
      const listener = this.#program
      this.sends = new SafeSends((messages, unknown) => listener.sendsAnswered?.(messages, unknown))
      this.#host.followsSafety(this)
    }
    return this.serial + ANSWERED_SERIAL
  }

  #joined(): boolean {
    return this.state === 'joinStarted' || this.state === 'joinCompleted'
  }

  /** Whether no other local connection can be that process in that group. */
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
