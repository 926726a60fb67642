// The closed process group (CPG) service, service 2 (spec: services 2). It maintains a consistent, cluster-wide view of
// group membership and delivers messages to local members. In: cluster messages in total order, synchronisations, and
// requests from local connections. Out: events to local connections, and cluster messages. It is independent of the IPC
// transport.
//
// Member records change only in ring handlers and at activation, never in a request, which keeps them identical on all
// nodes.

import type { LogSink } from '../../../base/log-types.js'
import {
  CPG_DOWN_LIST_LENGTH,
  CPG_MCAST_HEADER_LENGTH,
  CPG_PARTIAL_HEADER_LENGTH,
  CPG_PROC_LENGTH,
  cpgJoinListLength,
  createCpgMulticast,
  readCpgConn,
  readCpgDownList,
  readCpgJoinList,
  readCpgMcast,
  readCpgPartialMcast,
  readCpgProc,
  writeCpgDownList,
  writeCpgDownListOld,
  writeCpgJoinList,
} from '../../../base/wire/cpg.js'
import { isDirectReceipt } from '../../../base/wire/cpg-safety-ipc.js'
import {
  RESPONSE_HEADER_LENGTH,
  SERVICE_DISPLAY_NAMES,
  SERVICE_HEADER_LENGTH,
  ServiceId,
} from '../../../base/wire/service.js'
import { readText } from '../../../base/wire/text.js'
import type { SyncSteps } from '../../sync/types.js'
import type { ConfigurationChange, RingIdentity } from '../../totem/types.js'
import type { RingHandler, RingPort, Service } from '../types.js'
import { address, addressesByGroup, inNameOrder, type LocalGroup, type LocalRecord, reasonOf } from './addresses.js'
import { ANSWERED_SERIAL, LocalConnection, type LocalConnectionHost, newestFirst } from './connection.js'
import { FragmentDelivery } from './fragments.js'
import { GroupTable } from './groups.js'
import { type CpgIterationEntry, type CpgIterationType, iterationOrder } from './iteration.js'
import { CpgLibrary } from './library.js'
import { MemberRecords } from './records.js'
import {
  CPG_MAX_ATOMIC_LENGTH,
  CPG_MAX_DELIVERY_LENGTH,
  CPG_MEMBERS_MAX,
  type CpgAddress,
  type CpgConnection,
  type CpgListener,
  type CpgMembershipChange,
  CpgReason,
  type CpgReasonCode,
} from './types.js'
import { UnorderedMessages } from './unordered.js'

/** The maximum entries per join list, so that it fits in one message. A node with more members sends several lists. */
export const JOIN_LIST_ENTRIES_MAX = 7000
/**
 * The maximum join list entries stored per synchronisation. It exceeds any real cluster and bounds the memory that a
 * peer can make this node use.
 */
export const STORED_ENTRIES_MAX = 1 << 20

export interface CpgServiceOptions {
  readonly port: RingPort
  readonly log: LogSink
  /** Whether a handle can rejoin after leaving; see LocalConnectionHost. Defaults to true, unlike the C engine. */
  readonly reusableHandles?: boolean
  /** Whether a member of the ring that is being synchronised runs openais 0.80. */
  readonly hasWhitetankMember?: () => boolean
}

export interface CpgStats {
  /** The number of malformed messages of known types. */
  malformed: number
  /** The number of multicasts dropped because the sending node has no member in the group. */
  unknownNode: number
  delivered: number
}

interface StoredEntry {
  readonly nodeId: number
  readonly pid: number
  readonly group: Uint8Array
}

export class CpgService implements Service, LocalConnectionHost {
  readonly id = ServiceId.cpg
  readonly name = SERVICE_DISPLAY_NAMES.cpg
  readonly priority = 1
  readonly handlers: readonly RingHandler[]
  readonly sync: SyncSteps
  readonly library: CpgLibrary
  readonly port: RingPort
  readonly unordered: UnorderedMessages
  readonly reusableHandles: boolean
  readonly stats: CpgStats = { malformed: 0, unknownNode: 0, delivered: 0 }
  readonly #log: LogSink
  readonly #hasWhitetankMember: (() => boolean) | undefined

  readonly #groups = new GroupTable<LocalConnection>()
  readonly #records = new MemberRecords<LocalConnection>()
  readonly #fragments: FragmentDelivery
  /** All local connections. Iterate over a copy, because event handlers may open and close connections. */
  readonly #connections = new Set<LocalConnection>()
  /** The connections that use safe delivery or acknowledged sends, keyed by connection serial number. */
  readonly #careful = new Map<number, LocalConnection>()
  /** Connections that get the current configuration after the next membership event. */
  readonly #unconfigured = new Set<LocalConnection>()
  /** The connections waiting for messages to become safe. Only these are visited, so idle connections add no cost. */
  #waiting: LocalConnection[] = []
  #serial = 0
  readonly #multicast = createCpgMulticast()

  /** The ring that is being synchronised, or was synchronised last. */
  #ring: RingIdentity = { nodeId: 0, seq: 0 }
  /** The members of the last completed synchronisation, and of the one in progress. */
  #members: readonly number[] = []
  #coming: readonly number[] = []
  /** The members of the previous ring that are not in the transitional membership. */
  #downList: readonly number[] = []
  #round = 0
  #toSend: 'downList' | 'joinList' | 'nothing' = 'nothing'
  /** The number of local records already sent in this round's join lists. */
  #joinListSent = 0
  /** True while join lists are being collected, from sync init until activate or abort. */
  #collecting = false
  /** True if every node of the ring supports groups of any size. C engine nodes do not. */
  #longLists = true
  /** True if a full group has been logged since the last synchronisation. */
  #fullLogged = false
  /** The local records omitted from this round's join lists because their group is too large. */
  #leftOut: ReadonlySet<LocalRecord> = new Set()
  /** Entries of received join lists, oldest first. */
  #stored: StoredEntry[] = []

  constructor(options: CpgServiceOptions) {
    this.port = options.port
    this.unordered = new UnorderedMessages(this.port.fastPath, message => {
      this.#directMcast(message, 0, message.length, this.port.nodeId, this.port.littleEndian)
    })
    this.#log = options.log
    this.#fragments = new FragmentDelivery(options.log)
    this.#hasWhitetankMember = options.hasWhitetankMember
    this.reusableHandles = options.reusableHandles ?? true
    this.library = new CpgLibrary(this)
    // The handlers are indexed by function number (CpgFunction).
    this.handlers = [
      handler('procjoin', CPG_PROC_LENGTH, (buf, off, len, origin, little) => {
        this.#procJoin(buf, off, len, origin, little)
      }),
      handler('procleave', CPG_PROC_LENGTH, (buf, off, len, origin, little) => {
        this.#procLeave(buf, off, len, origin, little)
      }),
      handler('joinlist', RESPONSE_HEADER_LENGTH, (buf, off, len, origin, little) => {
        this.#joinList(buf, off, len, origin, little)
      }),
      handler(
        'mcast',
        CPG_MCAST_HEADER_LENGTH,
        (buf, off, len, origin, little) => this.#mcast(buf, off, len, origin, little),
        (buf, off, len, origin, little) => this.#directMcast(buf, off, len, origin, little),
      ),
      // This message type is obsolete and ignored.
      handler('downlist_old', SERVICE_HEADER_LENGTH, () => {}),
      handler('downlist', CPG_DOWN_LIST_LENGTH, (buf, off, len, _origin, little) => {
        this.#downListReceived(buf, off, len, little)
      }),
      handler('partial_mcast', CPG_PARTIAL_HEADER_LENGTH, (buf, off, len, origin, little) => {
        this.#partialMcast(buf, off, len, origin, little)
      }),
    ]
    this.sync = {
      init: (transitional, members, ring) => this.#syncInit(transitional, members, ring),
      process: longLists => this.#syncProcess(longLists),
      activate: () => this.#syncActivate(),
      abort: () => this.#forgetRound(),
    }
  }

  /** Creates a connection for a local process; `listener` receives all events in order. */
  connect(listener: CpgListener): CpgConnection {
    const connection = new LocalConnection(this, listener, ++this.#serial)
    this.#connections.add(connection)
    return connection
  }

  /** Returns a group's members, sorted by node id and pid, or an empty list for an unknown group. */
  members(name: Uint8Array): readonly CpgAddress[] {
    const group = this.#groups.find(name, 0, name.length)
    return group === null ? [] : this.membersOf(group)
  }

  /** Lists groups or their members, in the order that tools display. */
  iterate(type: CpgIterationType, group?: Uint8Array): CpgIterationEntry[] {
    const entries = this.#records.all.map(record => ({
      group: record.group.name,
      nodeId: record.nodeId,
      pid: record.pid,
    }))
    return iterationOrder(entries, type, group)
  }

  /** Called when every node of the ring has the messages up to `position`. */
  safeReached(position: number): void {
    const waiting = this.#waiting
    if (waiting.length === 0) return
    this.#waiting = []
    for (const connection of waiting) {
      connection.isWaitingListed = false
      if (connection.state === 'closed') continue
      connection.safeReached(position)
      if (connection.awaitsSafe) this.beginsWaiting(connection)
    }
  }

  awaitsSafe(): boolean {
    return this.#waiting.some(connection => connection.state !== 'closed' && connection.awaitsSafe)
  }

  roundCompleted(round: number): void {
    this.unordered.roundCompleted(round)
  }

  nextDeadline(): number {
    return this.unordered.hasLoopbacks ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  }

  expire(): void {
    this.unordered.deliverLoopbacks()
  }

  configurationChanged({ kind, members, left, joined }: ConfigurationChange): void {
    // rule: late-joiner-lacks-first-fragments
    this.#fragments.nodesJoined(joined)
    if (kind !== 'transitional') return
    // rule: uncertain-before-barriers
    for (const { safe, sends } of [...this.#careful.values()]) {
      safe?.ringEnds(members)
      sends?.ringEnds(members, left)
    }
    // rule: abandoned-barrier-is-uncertain
    this.unordered.ringEnds()
  }

  /** Closes all connections, newest first, and reports every joined process as down. */
  exit(): void {
    // Release the events held for safe delivery, because there will be no next ring.
    for (const { safe } of [...this.#careful.values()]) safe?.ringEnds([])
    for (const connection of newestFirst(this.#connections)) connection.close()
  }

  exited(): boolean {
    return this.#records.all.every(record => record.nodeId !== this.port.nodeId)
  }

  // ---- operations for connections -----------------------------------------------------------------------------------

  connectionsOf(name: Uint8Array): readonly LocalConnection[] {
    return this.#groups.find(name, 0, name.length)?.connections ?? []
  }

  obtainGroup(name: Uint8Array): LocalGroup {
    return this.#groups.obtain(name)
  }

  isMember(pid: number, name: Uint8Array): boolean {
    const group = this.#groups.find(name, 0, name.length)
    return group !== null && this.#records.find(this.port.nodeId, pid, group) !== undefined
  }

  membersOf(group: LocalGroup): readonly CpgAddress[] {
    return this.#records.of(group).map(record => address(record, CpgReason.UNDEFINED))
  }

  hasRoom(name: Uint8Array): boolean {
    if (this.#longLists) return true
    const group = this.#groups.find(name, 0, name.length)
    if (group === null) return true
    let members = sizeOf(group)
    for (const { state } of group.connections) if (state === 'joinStarted') members++
    if (members < CPG_MEMBERS_MAX) return true
    this.#logFull(group)
    return false
  }

  releaseGroup(group: LocalGroup): void {
    this.#groups.release(group)
  }

  disconnected(connection: LocalConnection): void {
    this.#connections.delete(connection)
    this.#careful.delete(connection.serial)
    this.#unconfigured.delete(connection)
  }

  followsSafety(connection: LocalConnection): void {
    this.#careful.set(connection.serial, connection)
  }

  beginsWaiting(connection: LocalConnection): number {
    if (!connection.isWaitingListed) this.#waiting.push(connection)
    connection.isWaitingListed = true
    return this.port.position
  }

  wantsConfiguration(connection: LocalConnection): void {
    this.#unconfigured.add(connection)
  }

  // ---- cluster messages ---------------------------------------------------------------------------------------------

  #procJoin(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = readCpgProc(buf, off, len, little)
    if (message === undefined) {
      this.stats.malformed++
      return
    }
    const group = this.#groups.obtain(message.group)
    if (this.#records.find(origin, message.pid, group) !== undefined) return
    const record = this.#records.insert(origin, message.pid, group)
    this.#sendChange(group, [], [address(record, CpgReason.JOIN)])
    // Concurrent joins on two nodes exceeded the member limit, so remove the later one.
    if (!this.#longLists && origin === this.port.nodeId && sizeOf(group) > CPG_MEMBERS_MAX) {
      this.#logFull(group)
      for (const connection of group.connections) if (connection.isFor(group, record.pid)) connection.expel()
    }
  }

  #procLeave(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = readCpgProc(buf, off, len, little)
    if (message === undefined) {
      this.stats.malformed++
      return
    }
    const group = this.#groups.find(message.group, 0, message.group.length)
    if (group !== null) this.#processLeft(group, origin, message.pid, reasonOf(message.reason))
  }

  /**
   * Sends a leave event even if the process is not a known member. Its member record, if any, is removed after the
   * event.
   */
  #processLeft(group: LocalGroup, nodeId: number, pid: number, reason: CpgReasonCode): void {
    this.#sendChange(group, [{ nodeId, pid, reason }], [])
    const record = this.#records.find(nodeId, pid, group)
    if (record !== undefined) this.#remove(record)
    if (nodeId === this.port.nodeId) {
      for (const connection of group.connections) if (connection.isFor(group, pid)) connection.leaveDelivered()
    }
    this.#groups.release(group)
  }

  #remove(record: LocalRecord): void {
    this.#records.remove(record)
    this.#fragments.forget(record)
  }

  #mcast(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = this.#multicast
    // Drop messages that are malformed or too long for clients to receive. C daemons can send such long messages
    // through zero copy, but do not deliver them either.
    if (!readCpgMcast(buf, off, len, little, message) || message.dataLength > CPG_MAX_DELIVERY_LENGTH) {
      this.stats.malformed++
      return
    }
    if (origin === this.port.nodeId) this.#cameBack(readCpgConn(message, buf, little), this.port.lateJoiners ?? [])
    const listeners = this.#groupFor(buf, message.groupOff, message.groupLength, origin)?.listeners
    if (listeners === undefined) return
    const { pid, dataOff, dataLength } = message
    for (let i = 0; i < listeners.length; i++) {
      const connection = listeners[i]!
      if (connection.state === 'closed') continue
      this.stats.delivered++
      connection.listener.deliver(origin, pid, buf, dataOff, dataLength)
    }
  }

  #directMcast(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = this.#multicast
    // rule: only-receipts-are-direct
    if (!readCpgMcast(buf, off, len, little, message) || !isDirectReceipt(buf, message.dataOff, message.dataLength)) {
      this.stats.malformed++
      return
    }
    const { pid, dataOff, dataLength } = message
    const group = this.#groups.find(buf, message.groupOff, message.groupLength)
    // A direct message can overtake the join of its sender, and its leave can overtake the message.
    // rule: direct-receipt-of-member
    if (group === null || this.#records.find(origin, pid, group) === undefined) return
    for (const connection of group.listeners) {
      // rule: direct-receipt-needs-flag
      if (!connection.hasDirectReceipts || connection.state === 'closed') continue
      connection.safe?.deliverDirect(origin, pid, buf, dataOff, dataLength)
    }
  }

  #partialMcast(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = this.#multicast
    if (!readCpgPartialMcast(buf, off, len, little, message) || message.dataLength > CPG_MAX_ATOMIC_LENGTH) {
      this.stats.malformed++
      return
    }
    const group = this.#groupFor(buf, message.groupOff, message.groupLength, origin)
    const sender = group === null ? undefined : this.#records.find(origin, message.pid, group)
    const isOwn = origin === this.port.nodeId
    if (isOwn) this.#cameBack(readCpgConn(message, buf, little), sender ? this.#fragments.lateJoinersOf(sender) : [])
    if (group === null) return
    this.stats.delivered += group.listeners.length
    this.#fragments.deliver(group, origin, sender, message, buf)
    // The first fragment has many frames, and may itself span a ring change.
    if (isOwn && sender) this.#fragments.nodesJoined(this.port.lateJoiners ?? [], sender)
  }

  /** Handles the delivery of a local multicast, whose sender may have requested an acknowledgement. */
  #cameBack(conn: number, lateJoiners: readonly number[]): void {
    if (conn >= ANSWERED_SERIAL) this.#careful.get(conn - ANSWERED_SERIAL)?.cameBack(lateJoiners)
  }

  /** Returns the group of a multicast from `origin`, or null if it should not be delivered. */
  #groupFor(buf: Uint8Array, nameOff: number, nameLen: number, origin: number): LocalGroup | null {
    const group = this.#groups.find(buf, nameOff, nameLen)
    if (group === null || group.membersByNode.has(origin)) return group
    if (group.listeners.length === 0) return null
    if (this.stats.unknownNode++ === 0) this.#log('warning', 'CPG', `Dropped a message from the unknown node ${origin}`)
    return null
  }

  #downListReceived(buf: Uint8Array, off: number, len: number, little: boolean): void {
    const list = readCpgDownList(buf, off, len, little)
    if (list === undefined) {
      this.stats.malformed++
      return
    }
    // Each node uses its own down list, so received lists are only logged. Corosync 1.4 nodes pick one of the received
    // lists, and may therefore disagree about which nodes survived (spec: legacy 9.3).
    this.#log('debug', 'CPG', `downlist left_list: ${list.left.length} received`)
  }

  #joinList(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const list = readCpgJoinList(buf, off, len, little)
    if (list === undefined) {
      this.stats.malformed++
      return
    }
    if (!this.#collecting || this.#stored.length + list.length > STORED_ENTRIES_MAX) return
    for (const { group, pid } of list) this.#stored.push({ nodeId: origin, pid, group: new Uint8Array(group) })
  }

  // ---- synchronisation (spec: services 2.7) -------------------------------------------------------------------------

  #syncInit(transitional: readonly number[], members: readonly number[], ring: RingIdentity): void {
    this.#forgetRound()
    this.#coming = members
    this.#ring = ring
    this.#downList = this.#members.filter(node => !transitional.includes(node))
    this.#toSend = 'downList'
    this.#collecting = true
    this.#round++
  }

  #syncProcess(longLists: boolean): boolean {
    if (this.#toSend === 'downList') {
      const bytes = new Uint8Array(CPG_DOWN_LIST_LENGTH)
      if (this.#hasWhitetankMember?.() && this.port.nodeId === Math.min(...this.#coming)) {
        // Openais 0.80 reads only the old form, and relies on the lowest node id to send it.
        const left = this.#downList.filter(node => !this.#coming.includes(node))
        if (!this.port.sendInSync(bytes, 0, writeCpgDownListOld(left, bytes, 0, this.port.littleEndian))) return false
      }
      writeCpgDownList({ oldMembers: this.#members.length, left: this.#downList }, bytes, 0, this.port.littleEndian)
      if (!this.port.sendInSync(bytes, 0, bytes.length)) return false
      this.#toSend = 'joinList'
      this.#longLists = longLists
      this.#fullLogged = false
      this.#leftOut = longLists ? new Set() : this.#tooMany()
    }
    if (this.#toSend === 'joinList') {
      const own = this.#records.all.filter(record => record.nodeId === this.port.nodeId && !this.#leftOut.has(record))
      while (this.#joinListSent < own.length) {
        const part = own.slice(this.#joinListSent, this.#joinListSent + JOIN_LIST_ENTRIES_MAX)
        const list = part.map(record => ({ group: record.group.name, pid: record.pid }))
        const bytes = new Uint8Array(cpgJoinListLength(list.length))
        writeCpgJoinList(list, bytes, 0, this.port.littleEndian)
        if (!this.port.sendInSync(bytes, 0, bytes.length)) return false
        this.#joinListSent += part.length
      }
      this.#toSend = 'nothing'
    }
    return true
  }

  #syncActivate(): void {
    this.#log('debug', 'CPG', `my downlist: members(old:${this.#members.length} left:${this.#downList.length})`)
    this.#members = this.#coming
    this.#fragments.ringChanged()
    this.#removeDownNodes()
    this.#insertStored()
    this.#removeUnconfirmed()
    this.#forgetRound()
    for (const connection of newestFirst(this.#connections)) this.#tellConfiguration(connection)
    for (const { sends } of [...this.#careful.values()]) sends?.synchronised()
  }

  #removeDownNodes(): void {
    const down = new Set(this.#downList)
    const removed = this.#records.all.filter(record => down.has(record.nodeId))
    for (const record of removed) this.#remove(record)
    const left = addressesByGroup(removed, CpgReason.NODEDOWN)
    for (const group of inNameOrder(left)) {
      this.#sendChange(group, left.get(group) ?? [], [])
      this.#groups.release(group)
    }
  }

  #insertStored(): void {
    // Process the join list entries in reverse order of arrival. Clients can observe this order in membership events.
    const added: LocalRecord[] = []
    for (const entry of this.#stored.toReversed()) {
      if (entry.nodeId === this.port.nodeId) continue
      const group = this.#groups.obtain(entry.group)
      let record = this.#records.find(entry.nodeId, entry.pid, group)
      if (record === undefined) {
        record = this.#records.insert(entry.nodeId, entry.pid, group)
        added.push(record)
      }
      record.confirmedIn = this.#round
    }
    const joined = addressesByGroup(added, CpgReason.NODEUP)
    for (const group of inNameOrder(joined)) this.#sendChange(group, [], joined.get(group) ?? [])
  }

  /**
   * Returns the local members beyond the C engine's group size limit. Every node counts members in order of node id and
   * pid, so all nodes agree.
   */
  #tooMany(): ReadonlySet<LocalRecord> {
    const tooMany = new Set<LocalRecord>()
    const counts = new Map<LocalGroup, number>()
    const down = new Set(this.#downList)
    for (const record of this.#records.all) {
      if (down.has(record.nodeId)) continue
      const count = (counts.get(record.group) ?? 0) + 1
      counts.set(record.group, count)
      if (count > CPG_MEMBERS_MAX && record.nodeId === this.port.nodeId) tooMany.add(record)
    }
    return tooMany
  }

  /** Removes the members that their nodes no longer report, this node included. */
  #removeUnconfirmed(): void {
    const stale = this.#records.all.filter(record =>
      record.nodeId === this.port.nodeId ? this.#leftOut.has(record) : record.confirmedIn !== this.#round,
    )
    for (const { group, nodeId, pid } of stale) {
      if (nodeId === this.port.nodeId) {
        this.#logFull(group)
        for (const connection of group.connections) if (connection.isFor(group, pid)) connection.startLeaving()
      }
      this.#processLeft(group, nodeId, pid, CpgReason.PROCDOWN)
    }
  }

  #logFull(group: LocalGroup): void {
    if (this.#fullLogged) return
    this.#fullLogged = true
    const name = readText(group.name, 0, group.name.length)
    this.#log(
      'warning',
      'CPG',
      `Group ${name} is full: it can have ${CPG_MEMBERS_MAX} members while a node of the C engine is in the ring`,
    )
  }

  #forgetRound(): void {
    this.#stored = []
    this.#collecting = false
    this.#toSend = 'nothing'
    this.#joinListSent = 0
    this.#leftOut = new Set()
  }

  // ---- events -------------------------------------------------------------------------------------------------------

  #sendChange(group: LocalGroup, left: readonly CpgAddress[], joined: readonly CpgAddress[]): void {
    for (const { nodeId, pid } of joined) {
      if (nodeId !== this.port.nodeId) continue
      for (const connection of group.connections) {
        if (!connection.isFor(group, pid)) continue
        connection.joinDelivered()
        this.#fragments.joined(connection)
      }
    }
    if (group.listeners.length > 0) {
      const change: CpgMembershipChange = {
        group: group.name,
        members: this.#remaining(group, left),
        left,
        joined,
      }
      for (const connection of group.listeners) {
        if (connection.state === 'closed') continue
        connection.transitions++
        connection.listener.membershipChanged(change)
      }
    }
    for (const connection of newestFirst(this.#unconfigured)) {
      if (this.#unconfigured.delete(connection)) this.#tellConfiguration(connection)
    }
  }

  /**
   * Returns the members after a leave. A single leaver's record may still exist; those of multiple leavers are already
   * gone.
   */
  #remaining(group: LocalGroup, left: readonly CpgAddress[]): readonly CpgAddress[] {
    const members = this.membersOf(group)
    const gone = left[0]
    if (gone === undefined || left.length > 1) return members
    // rule: exclude-leaving-member
    return members.filter(({ nodeId, pid }) => nodeId !== gone.nodeId || pid !== gone.pid)
  }

  #tellConfiguration(connection: LocalConnection): void {
    if (connection.state !== 'closed') connection.listener.ringChanged(this.#ring, this.#members)
  }
}

function handler(
  name: string,
  minLength: number,
  receive: RingHandler['receive'],
  receiveDirect?: RingHandler['receive'],
): RingHandler {
  return { name, minLength, receive, receiveDirect }
}

function sizeOf(group: LocalGroup): number {
  let members = 0
  for (const count of group.membersByNode.values()) members += count
  return members
}
