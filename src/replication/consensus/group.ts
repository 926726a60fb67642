// Tracks the replicas of a group, and which of them hold the log of the open term. It is identical on all members that
// were present when the term opened; a later member learns the holders from the state transfer. It knows nothing of log
// contents.

import { BASE_LEVEL, isVersioned, supportsLevel } from './feature-rules.js'
import type { ReleaseMessage } from './messages.js'
import {
  addressKey,
  compareAddresses,
  keepsState,
  type ReplicaAddress,
  type ReplicaId,
  sameReplica,
} from './replica-id.js'
import type { StatusReport } from './status/report.js'
import { countVoters, majorityOf } from './voters.js'

/** How much of the log a holder has stored on disk. */
export interface StoredLog {
  readonly replica: ReplicaId
  /** The id of the holder's directory. */
  readonly directoryId: ReplicaId
  readonly length: number
}

export type MemberLevels = Pick<ReleaseMessage, 'supportedLevel' | 'heldBack'>

interface StoredLengthMemo {
  readonly stored: readonly StoredLog[]
  readonly voters: readonly number[]
  readonly directoryIds: readonly ReplicaId[]
  readonly length: number
}

/** The highest length that at least `count` of the lengths reach, or 0. */
function reachedBy(count: number, lengths: readonly number[]): number {
  let highest = 0
  for (const candidate of lengths) {
    let reaching = 0
    for (const length of lengths) if (length >= candidate) reaching++
    if (reaching >= count && candidate > highest) highest = candidate
  }
  return highest
}

export class ReplicaGroup {
  readonly sickDisks = new SickDisks()
  #members: readonly ReplicaAddress[] = []
  /** Members that have sent a message on this ring since they joined. */
  #known: readonly ReplicaId[] = []
  /** Members that joined after the ring started. */
  readonly #newcomers = new Set<string>()
  /** Members that joined after the term opened. */
  readonly #latecomers = new Set<string>()
  /** The holders of the log, in address order. */
  #holders: readonly ReplicaId[] = []
  #holderNodes: ReadonlySet<number> = new Set()
  /** For a durable state: the stored length of each holder that has reported one. */
  #stored: readonly StoredLog[] = []
  #lastStoredLength: StoredLengthMemo | undefined
  /** Members that have requested the state since the last transfer to their kind (replica or witness) started. */
  readonly #awaitingState = new Map<string, StatusReport>()
  /** Members whose latest request for the state was refused. */
  readonly #refused = new Set<string>()
  /** The last report of each member. */
  readonly #reports = new Map<string, StatusReport>()
  readonly #releases = new Map<string, ReleaseMessage>()
  /** Members that have announced their departure on this ring. */
  readonly #departed = new Set<string>()
  readonly #quorum: number

  constructor(quorum = 0) {
    this.#quorum = quorum
  }

  get members(): readonly ReplicaAddress[] {
    return this.#members
  }

  get holders(): readonly ReplicaId[] {
    return this.#holders
  }

  /** Resets what was known about the previous ring. */
  ringChanged(): void {
    this.#known = []
    this.#newcomers.clear()
    this.#departed.clear()
    this.sickDisks.ringChanged()
    this.termEnded()
  }

  termEnded(): void {
    this.setHolders([])
    this.#awaitingState.clear()
    this.#latecomers.clear()
  }

  /** Sets the members, and returns those that have left. */
  update(members: readonly ReplicaAddress[]): readonly ReplicaAddress[] {
    const present = new Set(members.map(addressKey))
    const before = new Set(this.#members.map(addressKey))
    for (const member of present) {
      if (before.has(member)) continue
      this.#newcomers.add(member)
      this.#latecomers.add(member)
    }
    const left = this.#members.filter(member => !present.has(addressKey(member)))
    // Keep the same array if nothing has changed, because applications are notified only of changes.
    if (left.length > 0 || members.length !== this.#members.length) {
      this.#members = members.map(({ nodeId, pid }) => ({ nodeId, pid })).sort(compareAddresses)
    }
    this.#known = this.#known.filter(replica => present.has(addressKey(replica)))
    for (const member of left) {
      for (const table of [this.#awaitingState, this.#refused, this.#reports, this.#releases, this.#departed])
        table.delete(addressKey(member))
    }
    this.removeHolders(left)
    this.sickDisks.membersChanged(left)
    return left
  }

  /** Records a message from a replica. Returns false if it is not a member. */
  heard(replica: ReplicaId): boolean {
    // This runs for every message, so avoid building string keys.
    for (const known of this.#known) if (sameReplica(known, replica)) return true
    if (!this.#members.some(member => compareAddresses(member, replica) === 0)) return false
    this.#known = [...this.#known.filter(known => compareAddresses(known, replica) !== 0), replica]
    return true
  }

  /** True unless every member is known to be a full replica. */
  get mayHaveWitness(): boolean {
    const full = [...this.#known, ...this.#holders].filter(keepsState)
    return this.#members.some(member => !full.some(replica => compareAddresses(replica, member) === 0))
  }

  reported(report: StatusReport): void {
    this.#reports.set(addressKey(report.replica), report)
  }

  /** Returns the member's last status report; undefined if this replica joined after it was sent. */
  reportOf(member: ReplicaAddress): StatusReport | undefined {
    return this.#reports.get(addressKey(member))
  }

  reportedRelease(member: ReplicaAddress, release: ReleaseMessage): void {
    this.#releases.set(addressKey(member), release)
  }

  /** Undefined while the member's message is in flight. */
  releaseOf(member: ReplicaAddress): ReleaseMessage | undefined {
    return this.#releases.get(addressKey(member))
  }

  /** The levels in the member's report or, if this replica has joined since, in its RELEASE. */
  levelsOf(member: ReplicaAddress): MemberLevels | undefined {
    const report = this.reportOf(member)
    return report === undefined ? this.releaseOf(member) : this.levelsIn(report)
  }

  /** A report has no room for the versions of a state machine, so the RELEASE before it has them. */
  levelsIn(report: StatusReport): MemberLevels {
    const release = this.releaseOf(report.replica)
    // A process may close its replica, and open one with another state machine.
    const isCurrent = release?.incarnation === report.replica.incarnation
    return isCurrent && isVersioned(release.supportedLevel) ? release : report
  }

  /** The reports of the holders, if all members are holders and have reported. */
  get reportsOfAll(): readonly StatusReport[] | undefined {
    const reports = this.#holders.flatMap(holder => {
      const report = this.reportOf(holder)
      return report !== undefined && sameReplica(report.replica, holder) ? [report] : []
    })
    return reports.length === this.#members.length ? reports : undefined
  }

  /** True if the member is known not to support that level. */
  isOutdated(member: ReplicaAddress, level: number): boolean {
    const report = this.reportOf(member)
    return report !== undefined && !supportsLevel(this.levelsIn(report).supportedLevel || BASE_LEVEL, level)
  }

  departs(member: ReplicaAddress): void {
    this.#departed.add(addressKey(member))
  }

  hasDeparted(member: ReplicaAddress): boolean {
    return this.#departed.has(addressKey(member))
  }

  /** The members that have not announced their departure. */
  get staying(): readonly ReplicaAddress[] {
    return this.#members.filter(member => !this.hasDeparted(member))
  }

  /** Returns the listed replicas that are still members, with the same incarnation. */
  present(replicas: readonly ReplicaId[]): readonly ReplicaId[] {
    return replicas.filter(replica => this.#known.some(known => sameReplica(known, replica)))
  }

  /**
   * Returns the members with their incarnations. A member that has sent nothing on this ring keeps its incarnation from
   * `before`, unless it has just joined.
   */
  identify(before: readonly ReplicaId[]): readonly ReplicaId[] {
    const identified: ReplicaId[] = []
    for (const member of this.#members) {
      const isMember = (replica: ReplicaId) => compareAddresses(replica, member) === 0
      const last = this.#newcomers.has(addressKey(member)) ? undefined : before.find(isMember)
      const identity = this.#known.find(isMember) ?? last
      if (identity !== undefined) identified.push(identity)
    }
    return identified
  }

  setHolders(holders: readonly ReplicaId[]): void {
    this.#holders = [...holders].sort(compareAddresses)
    this.#holderNodes = new Set(holders.map(({ nodeId }) => nodeId))
    this.#stored = this.#stored.filter(({ replica }) => holders.some(holder => sameReplica(holder, replica)))
    for (const holder of holders) this.#awaitingState.delete(addressKey(holder))
  }

  addHolder(replica: ReplicaId): void {
    this.setHolders([...this.#holders.filter(holder => compareAddresses(holder, replica) !== 0), replica])
  }

  removeHolders(members: readonly ReplicaAddress[]): void {
    const isOut = (holder: ReplicaId) => members.some(member => compareAddresses(holder, member) === 0)
    if (this.#holders.some(isOut)) this.setHolders(this.#holders.filter(holder => !isOut(holder)))
  }

  isHolder(member: ReplicaAddress): boolean {
    return this.#holders.some(holder => compareAddresses(holder, member) === 0)
  }

  /** True if another replica on the same node holds the log. */
  hasSibling(replica: ReplicaId): boolean {
    return this.#holders.some(holder => holder.nodeId === replica.nodeId && !sameReplica(holder, replica))
  }

  /** The replica that acts on behalf of all holders of the log: the lowest one that is not a witness. */
  get leader(): ReplicaId | undefined {
    return this.#holders.find(keepsState)
  }

  /** The lowest member that has not asked for the state. Its incarnation is 0 if it has sent nothing. */
  get possibleLeader(): ReplicaId | undefined {
    const member = this.#members.find(each => !this.#awaitingState.has(addressKey(each)))
    return member && (this.#known.find(known => compareAddresses(known, member) === 0) ?? { ...member, incarnation: 0 })
  }

  speaks(replica: ReplicaId): boolean {
    const { leader } = this
    return leader !== undefined && sameReplica(leader, replica)
  }

  /** True if the holders cover a majority of the voters, and at least as many nodes as the `quorum` option requires. */
  isQuorate(voters: readonly number[]): boolean {
    return countVoters(voters, this.#holderNodes) >= majorityOf(voters) && this.#holderNodes.size >= this.#quorum
  }

  // Stored log lengths.

  get stored(): readonly StoredLog[] {
    return this.#stored
  }

  setStored(stored: readonly StoredLog[]): void {
    this.#stored = stored.filter(({ replica }) => this.isHolder(replica))
  }

  addStored(stored: StoredLog): void {
    const others = this.#stored.filter(({ replica }) => !sameReplica(replica, stored.replica))
    if (this.isHolder(stored.replica)) others.push(stored)
    this.#stored = others
  }

  /** The log length that a quorum of the voters has stored in their recorded directories. */
  storedLength(voters: readonly number[], directoryIds: readonly ReplicaId[], stored = this.#stored): number {
    // Called several times for each message. All three lists are replaced, never changed.
    const last = this.#lastStoredLength
    if (last?.stored === stored && last.voters === voters && last.directoryIds === directoryIds) return last.length
    const needed = Math.max(majorityOf(voters), Math.min(this.#quorum, voters.length))
    const lengths: number[] = []
    for (const voter of voters) lengths.push(this.#lengthOf(voter, directoryIds, stored))
    const length = reachedBy(needed, lengths)
    this.#lastStoredLength = { stored, voters, directoryIds, length }
    return length
  }

  /** Returns the voters that have stored nothing in a recorded directory, or whose disk is sick. */
  withoutStored(voters: readonly number[], directoryIds: readonly ReplicaId[]): readonly number[] {
    return voters.filter(voter => this.#lengthOf(voter, directoryIds) === 0 || this.sickDisks.has(voter))
  }

  #lengthOf(voter: number, directoryIds: readonly ReplicaId[], logs = this.#stored): number {
    for (const directoryId of directoryIds) {
      if (directoryId.nodeId !== voter) continue
      for (const stored of logs) if (sameReplica(stored.directoryId, directoryId)) return stored.length
      break
    }
    return 0
  }

  /** Returns the given nodes that have no holder of the log. */
  withoutHolder(nodes: readonly number[]): readonly number[] {
    return nodes.filter(node => !this.#holderNodes.has(node))
  }

  /** True if one of these nodes has a holder that is not a witness. */
  hasStateOn(nodes: readonly number[]): boolean {
    return this.#holders.some(holder => keepsState(holder) && nodes.includes(holder.nodeId))
  }

  /** True if the member joined after the term opened, and so has missed its OPEN. */
  cameLate(member: ReplicaAddress): boolean {
    return this.#latecomers.has(addressKey(member))
  }

  needs(report: StatusReport): void {
    this.#awaitingState.set(addressKey(report.replica), report)
    this.#refused.delete(addressKey(report.replica))
  }

  /** The members that have asked for a new transfer, and support the feature level of the state. */
  awaitingState(level: number): readonly StatusReport[] {
    return [...this.#awaitingState.values()].filter(
      ({ replica, request }) =>
        !this.isOutdated(replica, level) && /* rule: resuming-replica-needs-no-transfer */ !request.hasTransfer,
    )
  }

  /** The members that have asked for the state and do not support its feature level, once for each request. */
  takeOutdated(level: number): readonly StatusReport[] {
    const outdated = [...this.#awaitingState].filter(
      ([key, { replica }]) => this.isOutdated(replica, level) && !this.#refused.has(key),
    )
    for (const [key] of outdated) this.#refused.add(key)
    return outdated.map(([, report]) => report)
  }

  /** A transfer has started for the members that match. */
  transferBegan(isReceiver: (replica: ReplicaId) => boolean): void {
    for (const [key, { replica }] of this.#awaitingState) if (isReceiver(replica)) this.#awaitingState.delete(key)
  }

  /** The kind of member that gets the next transfer. Full replicas go before witnesses. */
  nextTransfer(level: number): 'replicas' | 'witnesses' | undefined {
    if (this.#awaitingState.size === 0) return undefined
    const awaitingState = this.awaitingState(level)
    if (awaitingState.length === 0) return undefined
    return awaitingState.some(({ replica }) => keepsState(replica)) ? 'replicas' : 'witnesses'
  }

  /** True if no member has the state: each one either needs it or is a witness. */
  get isWithoutState(): boolean {
    return this.#members.every(member => {
      const isWitness = (holder: ReplicaId) => !keepsState(holder) && compareAddresses(holder, member) === 0
      return this.#awaitingState.has(addressKey(member)) || this.#holders.some(isWitness)
    })
  }
}

// Tracks the members whose disk fails, hangs or is very slow. In: the condition of this replica's storage, and DISK
// messages. Out: this replica's DISK messages, and the nodes that are not to be relied on. No commit depends on this:
// entries count when they are reported as stored, whatever their disk's condition.

class SickDisks {
  /** A local write has failed, and the log has not been stored again since. */
  hasFailed = false
  /** Local writes take too long. */
  isStalled = false
  /** The state of the local disk as last reported. Undefined if the members may disagree. */
  #reported: boolean | undefined = false
  #members: readonly ReplicaAddress[] = []

  get isLocalSick(): boolean {
    return this.hasFailed || this.isStalled
  }

  has(nodeId: number): boolean {
    return this.#members.some(member => member.nodeId === nodeId)
  }

  /** Returns the condition to send, if the members do not know it. */
  takeReport(): boolean | undefined {
    if (this.#reported === this.isLocalSick) return undefined
    this.#reported = this.isLocalSick
    return this.#reported
  }

  hear(sender: ReplicaAddress, isSick: boolean): void {
    const others = this.#members.filter(member => compareAddresses(member, sender) !== 0)
    this.#members = isSick ? [...others, sender] : others
  }

  membersChanged(left: readonly ReplicaAddress[]): void {
    for (const member of left) this.hear(member, false)
    if (this.#reported) this.#reported = undefined
  }

  ringChanged(): void {
    this.#members = []
    this.#reported = false
  }
}
