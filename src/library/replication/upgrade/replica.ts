// Starts a majority replica in a group that may contain replicas of an older release. Those run the optimistic
// algorithm even with a majority as quorum, and have neither logs nor terms.
//
//   While an older replica is present, all replicas run the optimistic algorithm.
//   When all configured nodes are upgraded, the lowest replica sends HAND_OVER. At that position in the order all have
//   the same state, and each makes it the start of a log.
//   There is no way back. An older replica that joins later gets no reply, so it waits and starts no state.
//
// Once this replica has a log, the majority replica is its `successor` and takes commands and their messages directly.
// This class then only watches the membership for older replicas.
//
// If the ring breaks during HAND_OVER, only some replicas have switched. The others follow when they learn of a log.
// The best log is that of the last ring in which a majority held the state; the optimistic phase counts as a term of
// that ring. A replica without a state joins a side only when the other cannot be a majority (versions.ts).

import { CsError } from '../../../base/cs-errors.js'
import { isDirectReceipt } from '../../../base/wire/cpg-safety-ipc.js'
import { callError } from '../../core/errors.js'
import type { Member, MemberChange } from '../../core/events.js'
import { includesMember, keyOf, sameMember } from '../../core/members.js'
import { INHERITED_STATE } from '../consensus/log.js'
import { addToFingerprint, termSequence } from '../consensus/term.js'
import { MAX_BACKLOG_BYTES } from '../consensus/transfer/transfer.js'
import type { ReplicaObstacle } from '../machine/blocking-reason.js'
import type { MajorityControl, ReplicaState, ReplicationAlgorithm } from '../machine/types.js'
import { type InheritedState, MajorityReplica, type MajorityReplicaOptions } from '../majority/replica.js'
import { encodeOptimisticMessage, OptimisticMessage } from '../optimistic/messages.js'
import { OptimisticReplica } from '../optimistic/replica.js'
import {
  concernsUpgrade,
  decodeHandOver,
  encodeUpgradeMessage,
  type HandOverMessage,
  showsLog,
  UpgradeMessage,
  versionOf,
} from './messages.js'
import { ReplicaVersions } from './versions.js'

/**
 * How many times, once a second, a member outside the group of replicas is probed for being an older replica. It may be
 * busy, and hold the only copy of the state.
 */
const QUESTIONS_MAX = 20
/** The first counter for probes, above any that `OptimisticReplica` reaches. */
const FIRST_QUESTION = 0x8000_0000
/** Some configured nodes may never run a replica. The others switch after waiting this long for them. */
const MISSING_NODES_SECONDS = 60

export interface UpgradingReplicaOptions<Result> extends MajorityReplicaOptions<Result> {
  /** The quorum of the optimistic phase. */
  readonly oldQuorum: number
}

interface RingId {
  readonly nodeId: number
  readonly seq: number
}

export class UpgradingReplica<Result> implements ReplicationAlgorithm<Result> {
  successor: MajorityReplica<Result> | undefined
  readonly #options: UpgradingReplicaOptions<Result>
  #core: MajorityReplica<Result> | OptimisticReplica<Result>
  readonly #versions = new ReplicaVersions()
  /** The group has agreed delivery only. */
  #confirmsByMessage = false
  #usesDirectReceipts = false
  /** This replica has no state, and may still join either algorithm. */
  #isUndecided = true
  /** Calls that wait for the choice of algorithm. Undefined after the quorum timeout, when calls fail at once. */
  #early: (() => void)[] | undefined = []

  #everyone: readonly Member[] = []
  #ring: RingId | undefined
  #nodes: readonly number[] = []
  /** Set from the end of a ring until the next one. */
  #uncertain: { readonly nodes: readonly number[]; readonly isTorn: boolean } | undefined
  /** In the optimistic phase: the ring at the position that the state machine has reached. */
  #placeRing: RingId | undefined
  /** The last ring in which the optimistic replica was active. */
  #activeIn: RingId = { nodeId: 0, seq: 0 }

  /** Events that wait while the state machine finishes the commands before a switch. */
  #later: (() => void)[] | undefined
  #laterBytes = 0
  readonly #control: Uint8Array[] = []
  #questions = 0
  /** True while a member has not replied to the version probe. */
  #isAsking = false
  #seconds = 0
  #hasProposed = false
  /** A forced recovery is pending until the replicas have reported their logs. */
  #isRecoveryForced = false
  readonly #reported = new Set<string>()
  /** The last decision of the quorum service, for a majority replica that starts later. */
  #decision: readonly [ringSeq: number, isQuorate: boolean] | undefined

  constructor(options: UpgradingReplicaOptions<Result>) {
    this.#options = options
    const core = this.#createMajority()
    this.#core = core
    // A log was loaded from the directory, so use the majority algorithm from the start.
    if (!core.isBlank) this.#stepAside(core)
  }

  #createMajority(inherited?: InheritedState): MajorityReplica<Result> {
    const output = {
      ...this.#options.output,
      // UpgradingReplica reports members that are not replicas itself, so drop the inner replica's reports.
      ignored: () => {},
      changed: () => {
        if (!this.#core.awaitsReplies) this.#isRecoveryForced = false
        this.#options.output.changed()
      },
    }
    const core = new MajorityReplica({ ...this.#options, output, ...(inherited === undefined ? {} : { inherited }) })
    if (this.#confirmsByMessage) core.confirmByMessage()
    if (this.#usesDirectReceipts) core.useDirectReceipts()
    if (this.#decision !== undefined) core.quorumChanged(...this.#decision)
    return core
  }

  /** Called before the first event if the group has agreed delivery only. */
  confirmByMessage(): void {
    this.#confirmsByMessage = true
    if (this.#core instanceof MajorityReplica) this.#core.confirmByMessage()
  }

  useDirectReceipts(): void {
    this.#usesDirectReceipts = true
    if (this.#core instanceof MajorityReplica) this.#core.useDirectReceipts()
  }

  /** The optimistic replica; undefined outside the optimistic phase. */
  get #old(): OptimisticReplica<Result> | undefined {
    return this.#core instanceof OptimisticReplica ? this.#core : undefined
  }

  get state(): ReplicaState {
    return this.#core.state
  }

  get members(): readonly Member[] {
    return this.#core.members
  }

  get established(): readonly Member[] {
    return this.#core.established
  }

  get index(): number {
    return this.#core.index
  }

  get pending(): number {
    return this.#core.pending + (this.#early?.length ?? 0)
  }

  get blockingReason(): ReplicaObstacle | undefined {
    return this.#core instanceof MajorityReplica ? this.#core.blockingReason : undefined
  }

  get voters(): readonly number[] {
    return this.#core instanceof MajorityReplica ? this.#core.voters : []
  }

  get control(): MajorityControl | undefined {
    return this.#core instanceof MajorityReplica ? this.#core : undefined
  }

  get awaitsReplies(): boolean {
    if (this.#core.awaitsReplies) return true
    if (this.#old !== undefined) return !this.#hasProposed && this.#canHandOver
    return this.#core.state !== 'closed' && this.#questions <= QUESTIONS_MAX && this.#silent.length > 0
  }

  // Calls of the application.

  submit(
    data: Uint8Array,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    placed?: () => void,
  ): void {
    const early = this.#waiting
    const core: ReplicationAlgorithm<Result> = this.#core
    if (early === undefined) core.submit(data, resolve, reject, placed)
    else early.push(() => this.submit(data, resolve, reject, placed))
  }

  sync(resolve: () => void, reject: (error: unknown) => void): void {
    const early = this.#waiting
    if (early === undefined) this.#core.sync(resolve, reject)
    else early.push(() => this.sync(resolve, reject))
  }

  setVoter(nodeId: number, isVoter: boolean, resolve: () => void, reject: (error: unknown) => void): void {
    const early = this.#waiting
    if (early !== undefined) early.push(() => this.setVoter(nodeId, isVoter, resolve, reject))
    else if (this.#core instanceof MajorityReplica) this.#core.setVoter(nodeId, isVoter, resolve, reject)
    else
      reject(
        callError(CsError.TRY_AGAIN, 'a change of the voters', 'replicas of an older release do not support voters'),
      )
  }

  /** The queue of early calls; undefined once the algorithm is decided. */
  get #waiting(): (() => void)[] | undefined {
    return this.#isUndecided ? this.#early : undefined
  }

  #callEarly(): void {
    const early = this.#early ?? []
    this.#early = undefined
    for (const call of early) call()
  }

  /** The handler of the quorum timeout; undefined in the optimistic phase, in which calls do not wait for a quorum. */
  get quorumTimedOut(): (() => void) | undefined {
    const core = this.#core
    if (!(core instanceof MajorityReplica)) return undefined
    return () => {
      this.#callEarly()
      core.quorumTimedOut()
    }
  }

  confirmationsTimedOut(): void {
    // Wait for the version probe, or the others would start without the members that have not replied.
    if (this.#isUndecided && this.#isAsking) return
    if (this.#core instanceof MajorityReplica) this.#core.confirmationsTimedOut()
  }

  /** In the optimistic phase, a forced recovery switches without waiting for missing nodes. */
  forceRecovery(): boolean {
    const core = this.#core
    if (core instanceof MajorityReplica) return core.forceRecovery()
    const canAll = core.members.every(member => this.#versions.isNew(member))
    if (core.state === 'closed' || this.#uncertain !== undefined || !canAll) return false
    this.#propose(true)
    return true
  }

  take(): Uint8Array | undefined {
    return this.#control.shift() ?? this.#core.take()
  }

  get placed(): (() => void) | undefined {
    return this.#core instanceof MajorityReplica ? this.#core.placed : undefined
  }

  close(error: Error): void {
    this.#control.length = 0
    this.#later = undefined
    this.#core.close(error)
    this.#callEarly()
  }

  // Events of the group.

  membershipChanged(everyone: readonly Member[], left: readonly MemberChange[], joined: readonly MemberChange[]): void {
    if (this.#later !== undefined) {
      this.#later.push(() => this.membershipChanged(everyone, left, joined))
      return
    }
    this.#everyone = everyone
    this.#versions.membersChanged(left)
    for (const member of left) this.#reported.delete(keyOf(member))
    this.#questions = 0
    this.#seconds = 0
    this.#hasProposed = false
    // Send PRESENT before the version 1 replies, so that new members know which replicas can switch.
    if (this.#old !== undefined && joined.length > 0) this.#introduce()
    if (this.#core instanceof MajorityReplica) this.#reportMembers(this.#core, left, joined)
    else this.#core.membershipChanged(everyone, left, joined)
    this.#review()
  }

  ringChanged(ring: RingId, nodes: readonly number[]): void {
    if (this.#later !== undefined) {
      this.#later.push(() => this.ringChanged(ring, nodes))
      return
    }
    this.#ring = ring
    this.#nodes = nodes
    this.#uncertain = undefined
    this.#hasProposed = false
    this.#isRecoveryForced = false
    if (this.#core instanceof MajorityReplica) this.#core.ringChanged(ring, nodes)
    else {
      this.#core.inOrder(() => {
        this.#placeRing = ring
        this.#noteActive()
      })
    }
    this.#decide()
    this.#review()
  }

  quorumChanged(ringSeq: number, isQuorate: boolean): void {
    this.#decision = [ringSeq, isQuorate]
    if (this.#core instanceof MajorityReplica) this.#core.quorumChanged(ringSeq, isQuorate)
  }

  uncertain(nodes: readonly number[], isTorn: boolean): void {
    if (this.#later !== undefined) {
      this.#later.push(() => this.uncertain(nodes, isTorn))
      return
    }
    this.#uncertain = isTorn ? { nodes: this.#uncertain?.nodes ?? nodes, isTorn } : { nodes, isTorn }
    if (this.#core instanceof MajorityReplica) this.#core.uncertain(nodes, isTorn)
  }

  messageDelivered(from: Member, bytes: Uint8Array): void {
    // The choice of an algorithm must follow from ordered messages alone.
    if (this.successor === undefined && isDirectReceipt(bytes, 0, bytes.length)) return
    if (this.#later !== undefined) {
      this.#laterBytes += bytes.length
      this.#later.push(() => this.messageDelivered(from, bytes))
      if (this.#laterBytes > MAX_BACKLOG_BYTES) {
        this.#options.output.failed(new Error('it is too slow: more than 64 MiB of messages are queued'))
      }
      return
    }
    const version = versionOf(bytes)
    if (version === 1) this.#hearOld(from, bytes)
    else if (version === 2) this.#hearNew(from, bytes)
  }

  #hearOld(from: Member, bytes: Uint8Array): void {
    const old = this.#old
    if (old !== undefined) {
      old.messageDelivered(from, bytes)
      if (bytes[3] !== OptimisticMessage.COMMAND) this.#review()
      return
    }
    const isNews = this.#versions.hearOld(from, bytes)
    if (this.#isUndecided) this.#decide()
    else if (isNews && this.#core instanceof MajorityReplica) {
      this.#reportMembers(this.#core)
      this.#reportOnce(from, 'outdated', true)
    }
  }

  #hearNew(from: Member, bytes: Uint8Array): void {
    const type = bytes[3]!
    const isOfUpgrade = type >= UpgradeMessage.PRESENT
    if (this.#isUndecided || this.#old !== undefined || concernsUpgrade(bytes)) {
      this.#versions.hearNew(from, showsLog(bytes))
    }
    const core = this.#core
    if (core instanceof MajorityReplica) {
      if (!isOfUpgrade) {
        core.messageDelivered(from, bytes)
        if (this.#isUndecided) this.#settle(core)
        // The sender has missed the end of the optimistic phase.
      } else if (!this.#isUndecided && type === UpgradeMessage.PRESENT && !showsLog(bytes)) this.#introduce()
    } else if (this.#versions.someHaveLog) {
      this.#inOrder(core, () => {
        this.#change(core)
        this.#hearNew(from, bytes)
      })
    } else {
      const message = decodeHandOver(bytes)
      if (message === undefined) this.#review()
      else this.#inOrder(core, () => this.#handOver(core, from, message))
    }
  }

  /** Handles a reply timeout. `replicas` are the members in the group of replicas, which older ones do not join. */
  repliesTimedOut(replicas: readonly Member[] = this.#everyone): readonly Member[] {
    const core = this.#core
    this.#seconds++
    if (core instanceof OptimisticReplica) {
      this.#review()
      return core.repliesTimedOut([...replicas, ...this.#everyone.filter(member => this.#versions.isOld(member))])
    }
    if (this.#isRecoveryForced && core.forceRecovery()) this.#isRecoveryForced = false
    const silent = this.#silent.filter(member => !includesMember(replicas, member))
    const mayAsk = this.#questions++ < QUESTIONS_MAX
    this.#isAsking = mayAsk && silent.length > 0
    if (this.#isAsking) this.#ask()
    else for (const member of silent) if (!this.#versions.isOld(member)) this.#reportOnce(member, 'ignored')
    // Do not create a state until the versions of these members are known.
    const mayHaveState = silent.filter(member => this.#isUndecided && (mayAsk || this.#versions.isOld(member)))
    return core.repliesTimedOut([...replicas, ...mayHaveState])
  }

  // The versions of the members.

  /** Members whose version is unknown. */
  get #silent(): readonly Member[] {
    const { members } = this.#core
    const isKnown = (member: Member) =>
      sameMember(member, this.#options.self) || this.#versions.isNew(member) || includesMember(members, member)
    return this.#everyone.filter(member => !isKnown(member) && (this.#isUndecided || !this.#versions.isOld(member)))
  }

  /** Probes the members' versions with COLLECT, to which older replicas always reply. */
  #ask(): void {
    const { incarnation } = this.#options
    const counter = FIRST_QUESTION + this.#questions
    this.#send(
      encodeOptimisticMessage({ type: OptimisticMessage.COLLECT, incarnation, counter, members: this.#everyone }),
    )
  }

  #introduce(): void {
    const { incarnation } = this.#options
    const hasLog = this.#old === undefined
    this.#send(encodeUpgradeMessage({ type: UpgradeMessage.PRESENT, incarnation, hasLog }))
  }

  /** Once there is a log, older replicas do not count as members. */
  #reportMembers(
    core: MajorityReplica<Result>,
    left: readonly MemberChange[] = [],
    joined: readonly MemberChange[] = [],
  ): void {
    const isNone = (member: Member) => !this.#isUndecided && this.#versions.isOld(member)
    const members = this.#everyone.filter(member => !isNone(member))
    core.membershipChanged(members, left, joined)
  }

  #reportOnce(member: Member, what: 'ignored' | 'outdated', isWaiting = false): void {
    if (this.#reported.has(keyOf(member))) return
    this.#reported.add(keyOf(member))
    const { output } = this.#options
    if (what === 'ignored') output.ignored?.(member)
    else output.outdated?.(member, isWaiting)
  }

  // Switching the algorithm.

  /** A replica without a state joins the optimistic phase if the others are in it. */
  #decide(): void {
    const { configured, output } = this.#options
    if (!this.#isUndecided || !this.#versions.shouldJoinOld(configured, this.#nodes)) return
    const core: OptimisticReplica<Result> = new OptimisticReplica({
      ...this.#options,
      quorum: this.#options.oldQuorum,
      output: {
        wake: () => output.wake(),
        changed: () => {
          this.#noteActive()
          output.changed()
        },
        discarded: lost => output.discarded(lost),
        failed: error => output.failed(error),
        // Do not report a member that uses protocol version 2 as a non-replica merely because it has not replied.
        ignored: member => {
          if (!this.#versions.isNew(member)) output.ignored?.(member)
        },
      },
    })
    this.#isUndecided = false
    this.#core = core
    this.#placeRing = this.#ring
    this.#introduce()
    core.membershipChanged(this.#everyone, [], [])
    for (const { from, bytes } of this.#versions.heard) core.messageDelivered(from, bytes)
    this.#callEarly()
  }

  /** Commits to the majority algorithm once this or another replica has a log. */
  #settle(core: MajorityReplica<Result>): void {
    if (core.isBlank) return
    this.#stepAside(core)
    if (this.#everyone.some(member => this.#versions.isOld(member))) this.#reportMembers(core)
    this.#callEarly()
  }

  /** Call this when the optimistic replica may have become active. */
  #noteActive(): void {
    if (this.#old?.state === 'active' && this.#placeRing !== undefined) this.#activeIn = this.#placeRing
  }

  /** No member needs the optimistic algorithm any more. */
  get #canHandOver(): boolean {
    const old = this.#old
    if (old?.state !== 'active' || this.#uncertain !== undefined) return false
    const { members, established } = old
    const isComplete = this.#options.configured.every(node => this.#nodes.includes(node))
    return isComplete && established.length === members.length && members.every(member => this.#versions.isNew(member))
  }

  get #isEverywhere(): boolean {
    const { members } = this.#core
    const hasReplica = (node: number) => members.some(({ nodeId }) => nodeId === node)
    return members.length === this.#everyone.length && this.#options.configured.every(hasReplica)
  }

  /** The lowest replica proposes the switch when it is due. */
  #review(): void {
    const old = this.#old
    if (old?.state !== 'active') return
    for (const member of old.members) if (!this.#versions.isNew(member)) this.#reportOnce(member, 'outdated')
    if (this.#hasProposed || !this.#canHandOver || !sameMember(old.members[0]!, this.#options.self)) return
    if (this.#isEverywhere || this.#seconds > MISSING_NODES_SECONDS) this.#propose(false)
  }

  #propose(isRecoveryForced: boolean): void {
    this.#hasProposed = true
    const { incarnation } = this.#options
    const { members } = this.#core
    this.#send(encodeUpgradeMessage({ type: UpgradeMessage.HAND_OVER, incarnation, isRecoveryForced, members }))
  }

  #handOver(old: OptimisticReplica<Result>, from: Member, message: HandOverMessage): void {
    if (this.#isDue(old, message)) {
      this.#isRecoveryForced =
        message.isRecoveryForced && old.state !== 'active' && sameMember(from, this.#options.self)
      this.#change(old)
      this.#options.output.upgraded?.()
    } else {
      this.#hasProposed = false
      this.#review()
    }
  }

  /** True if HAND_OVER takes effect. The result follows from the total order, so it is the same on all replicas. */
  #isDue(old: OptimisticReplica<Result>, { members, isRecoveryForced }: HandOverMessage): boolean {
    if (this.#uncertain?.isTorn) return false
    if (members.length !== old.members.length || !members.every(member => includesMember(old.members, member)))
      return false
    return isRecoveryForced || (old.state === 'active' && old.established.length === members.length)
  }

  /** Makes the current state the start of a log. */
  #change(old: OptimisticReplica<Result>): void {
    const waiting = old.retire()
    const { count, hash } = old.point
    const inherited: InheritedState = {
      stateId: INHERITED_STATE,
      origin: {
        // This term ranks below any real term of the same ring, and below that of a longer history.
        term: { era: 0, seq: termSequence(this.#activeIn.seq, 0), nodeId: 0, round: Math.min(count, 2 ** 32 - 1) },
        fingerprint: addToFingerprint(INHERITED_STATE, [count >>> 0, ...hash]),
      },
      index: count,
      members: old.members,
    }
    const core = this.#createMajority(old.holdsState ? inherited : undefined)
    this.#core = core
    this.#isUndecided = true
    if (old.holdsState) this.#stepAside(core)
    this.#early = []
    this.#reportMembers(core)
    if (this.#ring !== undefined) core.ringChanged(this.#ring, this.#nodes)
    if (this.#uncertain !== undefined) {
      core.uncertain(this.#uncertain.nodes, false)
      if (this.#uncertain.isTorn) core.uncertain([], true)
    }
    for (const { data, resolve, reject } of waiting) {
      if (data === undefined) this.sync(() => resolve(undefined as Result), reject)
      else this.submit(data, resolve, reject)
    }
  }

  #stepAside(core: MajorityReplica<Result>): void {
    this.#isUndecided = false
    this.successor = core
    for (const message of this.#control.splice(0)) core.sendFirst(message)
  }

  #send(message: Uint8Array): void {
    if (this.successor === undefined) this.#control.push(message)
    else this.successor.sendFirst(message)
    this.#options.output.wake()
  }

  /** Runs the action when the state machine has applied all earlier commands. */
  #inOrder(old: OptimisticReplica<Result>, action: () => void): void {
    const later: (() => void)[] = []
    this.#later = later
    old.inOrder(() => {
      this.#later = undefined
      this.#laterBytes = 0
      action()
      for (const event of later) event()
    })
  }
}
