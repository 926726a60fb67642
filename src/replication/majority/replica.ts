// The majority algorithm: a command is acknowledged when it is committed, and is then never lost. This pure class
// connects the consensus core (../consensus/core.ts) to the application's state machine (../machine/queue.ts). In:
// events of a group with safe delivery, and commands. Out: messages to send, and results. It knows no groups or clocks.

import type { Wording } from '../../base/program-wording.js'
import { earlyKindOf } from '../../base/wire/cpg-safety-ipc.js'
import { BLOCKING_PHRASES } from '../../base/wire/released-sentences.js'
import { FailedSnapshot, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import {
  CommandOutdatedError,
  NoQuorumError,
  ResultUnknownError,
  unknownWithoutQuorum,
} from '../../connection/core/errors.js'
import type { Member, MemberChange } from '../../connection/core/events.js'
import { includesMember, keyOf, sameMember } from '../../connection/core/members.js'
import type { ChangingList, NodeLists } from '../../connection/core/nodelist/configured-nodes.js'
import { splitCommand } from '../consensus/command-parts.js'
import { ConfirmedDelivery } from '../consensus/confirmed/delivery.js'
import type {
  ConsensusOptions,
  ConsensusOutput,
  HaltReason,
  MachineVersions,
  ServiceOptions,
  StateReceiver,
  WriteLoss,
} from '../consensus/context.js'
import { ConsensusCore } from '../consensus/core.js'
import { recoveryRefusal } from '../consensus/election/recovery-refusal.js'
import { BASE_LEVEL, isUpgrade, isVersioned, machineVersionOf } from '../consensus/feature-rules.js'
import type { HandoverState } from '../consensus/handover.js'
import { InvariantError } from '../consensus/invariant.js'
import type { KeepReason, ReplicaStorage, StoredState } from '../consensus/journal.js'
import { type CommittedEntry, EntryKind } from '../consensus/log.js'
import { lacksPosition, positionOf } from '../consensus/positions.js'
import { keepsState, type ReplicaId, sameReplica } from '../consensus/replica-id.js'
import { type Fingerprint, NO_FINGERPRINT, sameFingerprint } from '../consensus/term.js'
import { lowestLevelOf } from '../consensus/upgrade.js'
import { majorityOf } from '../consensus/voters.js'
import { type ReplicaObstacle, toBlockingReason } from '../machine/blocking-reason.js'
import { type CommandCallbacks, type MachineOwner, MachineQueue, membersOf } from '../machine/queue.js'
import type {
  GivenSnapshot,
  LogMachine,
  MachineReading,
  MajorityControl,
  ReplicaHealth,
  ReplicaOutput,
  ReplicaState,
  ReplicationAlgorithm,
  UpgradeState,
  Withdrawal,
} from '../machine/types.js'
import type { ReplicaDirectory } from '../storage/directory.js'
import type { FoundFiles } from '../storage/read-files.js'
import { ConfiguredVoters } from './configured-voters.js'
import { DigestRequests } from './digest-requests.js'
import { haltError, versionError } from './halt-errors.js'
import { besideOptimisticError, durabilityError } from './other-guarantees.js'
import { encodeLogNotice, OtherMembers } from './other-members.js'
import { PrimaryVoters, votingIdOf } from './primary-voters.js'
import { QuorumFollower } from './quorum-follower.js'
import { ReadBarriers } from './read-barriers.js'
import { SnapshotTrial } from './snapshot-trial.js'
import { isOnDisk, nodesReaching, replicaHealth } from './status.js'
import { switchObstacle, upgradeState, whyRefused } from './upgrade-status.js'
import { VoterChanges } from './voter-changes.js'

/** The storage of a replica. The simulator has its own implementation. */
export type StateDirectory = ReplicaStorage &
  Pick<ReplicaDirectory, 'attach' | 'directoryId' | 'isSynced'> & {
    takeFound(): Pick<FoundFiles, 'saved'> | undefined
  }

export interface MajorityReplicaOptions<Result> {
  readonly self: Member
  /** Differs between any two replicas that ever have the same node id and pid: a random u32. */
  readonly incarnation: number
  readonly machine: LogMachine<Result, GivenSnapshot>
  /** Nodes of the cluster: the voters of a new state. */
  readonly configured: readonly number[]
  /** The current configuration, if the voters follow it. Returns undefined while it is unknown. */
  readonly configuration?: (() => NodeLists | undefined) | undefined
  readonly changing?: ChangingList | undefined
  /** Nodes that must hold the state for commands to be committed, if that is more than a majority of the voters. */
  readonly quorum?: number
  readonly output: ReplicaOutput
  readonly directory?: StateDirectory | undefined
  readonly chunkBytes?: number
  readonly partBytes?: number
  readonly stepBytes?: number | undefined
  /** How an administrator forces a recovery, as text. The default names `forceRecovery()`. */
  readonly recoveryHint?: string | undefined
  /** Added to the blocking reason while the other of two voters is not in the ring. */
  readonly loneNodeAdvice?: string | undefined
  readonly wording?: Wording
  /** Has advice for the operator while the other nodes keep this node out. */
  readonly keptOut?: { readonly advice: string | undefined }
  /** Set for a coordination service. */
  readonly service?: ServiceOptions | undefined
  readonly versions?: MachineVersions | undefined
  readonly storingNodes?: ConsensusOptions['storingNodes']
}

type Comparison = ReturnType<NonNullable<ReplicaOutput['compareReplaced']>> | undefined

interface Submission<Result> extends CommandCallbacks<Result> {
  /** The entry numbers of the command's first and last parts. The last one identifies the command. */
  readonly first: number
  readonly last: number
  readonly placed: (() => void) | undefined
}

/** After a membership change, disks may take this many timeouts, about 10 s, before an active replica is read-only. */
const SLOW_DISK_TIMEOUTS = 10

/** A takeover from a hung disk must complete within the shortest lease of the availability manager, 7.5 s. */
const FOLLOWER_STALL_MS = 4000

export class MajorityReplica<Result> implements ReplicationAlgorithm<Result>, ConsensusOutput, MajorityControl {
  readonly #options: MajorityReplicaOptions<Result>
  readonly #self: ReplicaId
  readonly #alone: readonly Member[]
  readonly #core: ConsensusCore
  #group: ConfirmedDelivery
  readonly #voters: VoterChanges
  readonly #configuredVoters: ConfiguredVoters
  readonly #primaryVoters: PrimaryVoters | undefined
  readonly #quorumFollower: QuorumFollower | undefined
  readonly #machine: MachineQueue<Result>
  readonly #trial: SnapshotTrial | undefined

  readonly #submissions = new Map<number, Submission<Result>>()
  readonly #syncs = new Map<number, CommandCallbacks<void>[]>()
  readonly #barriers: ReadBarriers
  readonly #others: OtherMembers
  readonly #digestRequests = new DigestRequests(request => this.#options.output.digestRequested?.(request))
  /** The number of new states that have started in the log, but not yet in the state machine. */
  #foundings = 0
  /** Calls that wait for a log. Undefined once there is one, or after the quorum timeout, when calls fail at once. */
  #early: Set<() => void> | undefined = new Set()
  /** A replica of 0.5.0 has asked whether there is a log. The reply overtakes all other messages. */
  #owesLogNotice = false
  /** The number of the command in the message that was taken last, or 0. */
  #taken = 0
  /** The quorum timeout has expired, so commands fail at once. */
  #isWithoutQuorum = false
  /** The number of consecutive timeouts at which the replicas were waiting for disks. */
  #diskTimeouts = 0
  #diskFailure: Error | undefined
  /** Seconds in a row in which calls were waiting, and nothing was committed. */
  #stalledSeconds = 0
  /** The length whose commit the timer for lost direct reports waits for, or 0. */
  #awaitedLength = 0
  /** The timer that runs until `#awaitedLength` is committed. */
  #timer: 'reportTimer' | 'commitTimer' = 'reportTimer'
  #hasRing = false
  #isDisputed = false
  /** The log index of this node's last stored command beyond the commit index on disk, or 0. */
  readonly #lastStoredOwn: number
  /** True if the stored record of outcomes may lack commands, because they follow the snapshot of a large directory. */
  readonly #hasUnrecorded: boolean
  #isStepping = false
  #isReviewDeferred = false
  /** The ring's nodes. Unlike the core's list, this includes the nodes of excluded replicas. */
  #ringNodes: readonly number[] = []
  /** The nodes that have had a replica in the group, and whether each has left the ring since its last one. */
  readonly #hasLeftRing = new Map<number, boolean>()
  #closedBy: Error | undefined
  /** The error that halts this replica. It is reported after the current event, because the constructor may set it. */
  #halted: Error | undefined
  #everyone: readonly Member[] = []
  /** Members of the group that are not replicas. */
  #nonReplicas: readonly Member[] = []
  #state: ReplicaState = 'joining'
  #notifiedMembers: readonly Member[] = []
  #notifiedAwaitsReplies = false

  constructor(options: MajorityReplicaOptions<Result>) {
    const { self, incarnation, quorum, chunkBytes, directory, service } = options
    const lists = (): NodeLists => this.#lists
    this.#options = options
    this.#self = { ...self, incarnation }
    this.#alone = [self]
    this.#others = new OtherMembers(self, options.output)
    this.#core = new ConsensusCore({
      self: this.#self,
      get configured() {
        const { nodes, voters } = lists()
        // A service waits only for its voters, not for all configured nodes, before it creates a state.
        return service === undefined || nodes.length === 0 ? nodes : voters
      },
      get voters() {
        return lists().voters
      },
      output: this,
      stepBytes: options.stepBytes,
      service,
      versions: options.versions,
      storingNodes: options.storingNodes,
      excluded: () => this.#excluded,
      joinOrderOf: member => this.#others.joinOrder.get(keyOf(member)),
      ...(quorum === undefined ? {} : { quorum }),
      ...(chunkBytes === undefined ? {} : { chunkBytes }),
      ...(directory === undefined ? {} : { storage: directory }),
      ...(directory?.isSynced ? { directoryId: votingIdOf(directory.directoryId, service) } : {}),
    })
    this.#barriers = new ReadBarriers(this.#core, {
      completed: ({ resolve, reject }) => {
        this.#stalledSeconds = 0
        if (this.#machine.isIdle) resolve()
        else this.sync(resolve, reject)
      },
      syncInstead: ({ resolve, reject }) => this.sync(resolve, reject),
    })
    this.#group = new ConfirmedDelivery(this.#core, true, this.#barriers)
    this.#voters = new VoterChanges(this.#core)
    this.#configuredVoters = new ConfiguredVoters(
      this.#core,
      () => options.configuration?.(),
      options.changing?.confirmsVoters,
    )
    const { needsClusterQuorum } = this.#core.rules
    this.#primaryVoters = service?.primary && new PrimaryVoters(this.#core, service.primary)
    this.#quorumFollower = needsClusterQuorum ? new QuorumFollower(this.#core, () => this.#review()) : undefined
    this.#machine = new MachineQueue(
      options.machine,
      this.#self,
      this.#machineOwner,
      service !== undefined,
      options.stepBytes,
    )
    const trySnapshot = options.machine.trySnapshot?.bind(options.machine)
    if (trySnapshot !== undefined) {
      this.#trial = new SnapshotTrial(
        (version, done, failed) => this.#machine.inspect(() => trySnapshot(version), done, failed),
        directory !== undefined,
        () => this.hostsChanged(),
      )
    }
    const { output } = options
    let stall: Error | undefined
    directory?.attach(this.#core, {
      wake: () => output.wake(),
      diskTroubled: error => {
        this.#diskFailure = error
        output.diskTroubled?.(error ?? stall)
      },
      stallMs: needsClusterQuorum ? FOLLOWER_STALL_MS : undefined,
      diskStalled: error => {
        stall = error
        this.#core.group.sickDisks.isStalled = error !== undefined
        output.diskTroubled?.(this.#diskFailure ?? stall)
        if (this.#hasRing) output.wake()
      },
      violated: error => this.violated(error),
    })
    const found = directory?.takeFound()
    options.machine.expectOutcomes?.(found?.saved.outcomes)
    // rule: dispute-outlasts-restart
    this.#isDisputed = found?.saved.isDisputed ?? false
    this.#hasUnrecorded = found?.saved.deferred?.state.hasCommands === true
    if (found !== undefined) this.#core.resume(found.saved)
    // The tail may come from the image, which stands for all entries of a large directory.
    const { committed, tail } = this.#core.kernel.log
    const last = tail.findLastIndex(({ kind, from }) => kind === EntryKind.COMMAND && from.nodeId === self.nodeId)
    this.#lastStoredOwn = last < 0 ? 0 : committed + last + 1
    if (!this.isBlank) this.#logFound()
  }

  /** The nodes and voters of a new state. */
  get #lists(): NodeLists {
    const { configured, configuration, changing } = this.#options
    const founders = this.primary?.founders ?? []
    // The founders must store a new state, so that they can tell whether there is one.
    if (founders.length > 0 && !this.#core.kernel.remembers) return { nodes: [], voters: founders }
    const lists = configuration?.()
    if (lists === undefined || lists.voters.length === 0) return { nodes: configured, voters: configured }
    // Suppose that 1 is the only voter, adds 2, and starts to leave. If 2 is partitioned before it has the queues, it
    // must not create empty ones.
    // rule: new-state-needs-leaving-voters
    if (changing === undefined || this.#core.kernel.remembers) return lists
    return { ...lists, voters: [...new Set([...lists.voters, ...changing.leavingVoters()])].sort((a, b) => a - b) }
  }

  get primary(): MajorityControl['primary'] {
    return this.#core.rules.primary
  }

  get contents(): MajorityControl['contents'] {
    const { lineage, kernel } = this.#core
    return lineage.isForeign ? undefined : kernel.log.contents
  }

  /** This replica has no state, and has not seen one start. */
  get isBlank(): boolean {
    return sameFingerprint(this.#core.kernel.log.stateId, NO_FINGERPRINT)
  }

  get state(): ReplicaState {
    return this.#state
  }

  get activity(): MajorityControl['activity'] {
    const { isLoading, isRestoring } = this.#machine
    return this.#core.transferPhase ?? (isLoading ? 'loading' : isRestoring ? 'restoring' : undefined)
  }

  /** The transfers that this replica sends, or keeps for a receiver to resume. */
  get openTransfers(): number {
    return this.#core.sent.openCount
  }

  /** All replicas in the group; at first, none but this one is known. */
  get members(): readonly Member[] {
    const { members } = this.#core.group
    return members.length === 0 ? this.#alone : members
  }

  /** The replicas that hold the state. */
  get established(): readonly Member[] {
    return membersOf(this.#core.group.holders)
  }

  /** The number of commands applied in the state's history. */
  get index(): number {
    return this.#machine.index
  }

  get lag(): number {
    return this.#machine.queued
  }

  get awaitsReplies(): boolean {
    return this.#awaitsReplicas || (!this.#isClosed && this.#others.awaitsReplies(this.members))
  }

  get #awaitsReplicas(): boolean {
    return !this.#isClosed && (!this.#core.follows || this.#core.awaitsDisks)
  }

  get pending(): number {
    return this.#core.pending.count + (this.#early?.size ?? 0)
  }

  get blockingReason(): ReplicaObstacle | undefined {
    const { blockingReason } = this.#core
    const optimistic = this.#others.blockingReason
    if (optimistic !== undefined || blockingReason === undefined) return optimistic ?? switchObstacle(this.#core)
    const { configuration, recoveryHint } = this.#options
    const { certainty, kernel, rules } = this.#core
    const lists = configuration?.()
    const reason = toBlockingReason(blockingReason, {
      recoveryHint,
      loneNodeAdvice: this.#options.loneNodeAdvice,
      wording: this.#options.wording,
      ring: this.#ringNodes,
      diskError: this.#diskFailure?.message,
      keptOut: this.#options.keptOut?.advice,
      replicas: this.#replicas.map(({ nodeId }) => nodeId),
      excluded: this.#excluded,
      isConfigurable: this.isBlank && lists !== undefined && !lists.ignoresSharedState && this.primary === undefined,
      isRestored: kernel.log.features.restoredAt > 0 && kernel.log.voters.length === 0,
      hasPrimary: this.primary !== undefined,
      hasMovedDisk: this.primary?.hasMovedDisk,
      outrankedBy: this.primary?.outrankedBy,
      outranked: this.primary?.outranked,
      isDefeated: this.#core.lineage.isDefeated,
      withOtherFolder: this.primary?.withOtherFolder,
      isOutOfSync: rules.allowsTakeoverAt(kernel.log.features.level) && !certainty.isInSync,
    })
    if (!kernel.isOutvoted) return reason
    return { ...reason, text: `this replica differs from a majority, so its state does not count; ${reason.text}` }
  }

  get #replicas(): readonly Member[] {
    return this.#everyone.filter(member => !includesMember(this.#nonReplicas, member))
  }

  get #excluded(): readonly number[] {
    return this.#replicas.filter(member => !includesMember(this.members, member)).map(({ nodeId }) => nodeId)
  }

  get voters(): readonly number[] {
    return this.#core.kernel.log.voters
  }

  // Lifecycle.

  get control(): MajorityControl {
    return this
  }

  get isDurable(): boolean {
    return isOnDisk(this.#core)
  }

  get status(): ReplicaHealth {
    return replicaHealth(this.#core, this.#state === 'active')
  }

  nodesReaching(length: number): readonly number[] {
    // rule: probe-requests-reports
    this.#requestReports(length)
    return nodesReaching(this.#core, length)
  }

  #requestReports(length: number): void {
    if (!this.#isClosed && this.#core.requestReports(length)) this.#options.output.wake()
  }

  get position(): string {
    return positionOf(this.#core.kernel.log)
  }

  lacksPosition(position: string): boolean {
    return lacksPosition(this.#core.kernel.log, position)
  }

  get histories(): readonly Fingerprint[] {
    return this.#core.kernel.log.features.histories
  }

  get holderNodes(): readonly number[] {
    return [...new Set(this.#core.group.holders.map(({ nodeId }) => nodeId))]
  }

  get upgrade(): UpgradeState | undefined {
    const state = upgradeState(this.#core)
    const reason = this.#trial?.error && `the replica on node ${this.#self.nodeId}: ${this.#trial.error.message}`
    if (state === undefined || reason === undefined || state.version === state.supportedVersion) return state
    return { ...state, blockedReason: reason, finalizeRefusal: reason }
  }

  tryUpgrade(): () => boolean {
    this.#trial?.start(this.#options.versions?.supported ?? 0)
    this.#scheduleSteps()
    return () => this.#trial?.isRunning !== true
  }

  finalize(): void {
    this.#core.finalize()
    this.#review()
  }

  get handover(): HandoverState {
    if (this.#isClosed) return 'done'
    if (this.#options.directory !== undefined && this.#machine.isInstalling) return 'busy'
    // Otherwise, if 1 of two stops, the log of 2 would wait for it.
    // rule: leaver-passes-on-its-vote
    if (this.primary !== undefined && this.#primaryVoters!.isChanging) return 'busy'
    const { handover, group } = this.#core
    // The core learns of a new member only when it is in a view.
    const isJoining = (member: Member): boolean =>
      !includesMember(group.members, member) && !includesMember(this.#nonReplicas, member)
    if (handover !== 'last') return handover
    return this.#everyone.some(isJoining) || this.#group.holdsBackMembers ? 'busy' : handover
  }

  get hasReturningVoter(): boolean {
    return this.voters.some(voter => this.#hasLeftRing.get(voter) && this.#ringNodes.includes(voter))
  }

  get isPartitioned(): boolean {
    const { voters } = this
    if (this.primary !== undefined && this.#core.isInPrimary === false) return true
    return voters.filter(voter => this.#ringNodes.includes(voter)).length < majorityOf(voters)
  }

  get recoveryRefusal(): string | undefined {
    return recoveryRefusal(this.#core, this.#ringNodes)
  }

  get quorateRing(): MajorityControl['quorateRing'] {
    return this.#quorumFollower?.quorateRing
  }

  missedEvents(): void {
    if (this.#isClosed) return
    this.#group = this.#group.missedEvents()
    this.#quorumFollower?.review(true)
    this.#review()
  }

  hostsChanged(): void {
    if (this.#isClosed) return
    this.#core.hostsChanged()
    this.#review()
  }

  depart(): void {
    this.#core.depart()
    // The last snapshot may be queued.
    this.#machine.run()
    this.#options.output.wake()
  }

  get hasDeparted(): boolean {
    const { group, hasDeparted } = this.#core
    const isStaying = (member: Member): boolean =>
      !sameMember(member, this.#self) && !group.hasDeparted(member) && !includesMember(this.#nonReplicas, member)
    return this.#isClosed || hasDeparted || !(this.#core.awaitsOwnDeparture || this.#everyone.some(isStaying))
  }

  get completeRecovery(): MajorityControl['completeRecovery'] {
    return this.#core.cleanStops.completeRecovery
  }

  watchStored(): () => boolean | undefined {
    const core = this.#core
    const { stateId, committed } = core.kernel.log
    return () => {
      const { log } = core.kernel
      if (this.#isClosed || !log.isDurable || !sameFingerprint(log.stateId, stateId)) return false
      if (core.follows && core.securedLength >= Math.max(committed, log.features.durableAt)) return true
      // rule: flush-requests-reports
      this.#requestReports(committed)
      return undefined
    }
  }

  // Comparison with the state machines of the other replicas.

  get appliedHistory(): string | undefined {
    return this.#core.follows && !this.#core.isReceiving ? this.#machineHistory : undefined
  }

  get lastHistory(): string | undefined {
    return /* rule: outvoted-state-breaks-no-tie */ this.#core.kernel.isOutvoted ? undefined : this.#machineHistory
  }

  get #machineHistory(): string | undefined {
    const hasLogState = !this.#isClosed && !this.#machine.isRestoring && this.#foundings === 0
    return hasLogState ? this.#core.kernel.log.stateId.join('.') : undefined
  }

  get isDisputed(): boolean {
    return this.#isDisputed
  }

  set isDisputed(isDisputed: boolean) {
    if (isDisputed !== this.#isDisputed) this.#options.directory?.markDisputed?.(isDisputed)
    this.#isDisputed = isDisputed
  }

  stopAsOutvoted(error: Error): void {
    // rule: outvoted-replica-marks-directory
    this.#options.directory?.markOutvoted?.()
    this.isDisputed = false
    this.#options.output.failed(error)
  }

  get haveAllMembersLog(): boolean {
    const { group } = this.#core
    return this.#replicas.every(member => group.isHolder(member))
  }

  requestDigests(number: number): void {
    this.#core.requestDigests(number)
    this.#options.output.wake()
  }

  digestRequested(asker: ReplicaId, number: number): void {
    const { stateId, point, committed } = this.#core.kernel.log
    if (keepsState(this.#self))
      this.#digestRequests.add({ asker, number, history: stateId.join('.') }, point.length, committed)
  }

  /** Passes a snapshot on once the commands in it are compared, unless it may be wrong. */
  #whenCompared(done: (state: SnapshotView) => void, failed: (error: unknown) => void): (state: SnapshotView) => void {
    const { output } = this.#options
    if (output.holdSnapshot === undefined) return done
    return state =>
      output.holdSnapshot!(found => {
        const refusal = this.#closedBy ?? found
        if (refusal === undefined) done(state)
        else {
          state.close()
          failed(refusal)
        }
        output.wake()
      })
  }

  // Calls of the application.

  /** Calls back once: when the command is committed and applied locally, or when it has failed. */
  submit(
    data: Uint8Array,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    placed?: () => void,
    withdrawal?: Withdrawal,
  ): void {
    if (this.#early !== undefined) {
      const early = this.#early
      const call = (): void => this.submit(data, resolve, reject, placed, withdrawal)
      early.add(call)
      if (withdrawal !== undefined) withdrawal.withdraw = () => early.delete(call)
      return
    }
    if (this.#refuses(reject)) return
    this.#barriers.moveToLog()
    const { partBytes, machine, service } = this.#options
    const storesNoData = service !== undefined && machine.isBookkeeping?.(data)
    const numbers = splitCommand(data, partBytes, storesNoData).map(part => this.#core.submit(part))
    const last = numbers.at(-1)!
    this.#submissions.set(last, { first: numbers[0]!, last, resolve, reject, placed })
    if (withdrawal !== undefined) withdrawal.withdraw = () => this.#giveUp(numbers[0]!, last)
    this.#options.output.wake()
  }

  /** Calls back when this replica has applied all commands that were acknowledged before. */
  sync(resolve: () => void, reject: (error: unknown) => void): void {
    if (this.#early?.add(() => this.sync(resolve, reject)) || this.#refuses(reject)) return
    this.#barriers.moveToLog()
    const number = this.#core.sync()
    const waiting = this.#syncs.get(number)
    if (waiting === undefined) this.#syncs.set(number, [{ resolve, reject }])
    else waiting.push({ resolve, reject })
    this.#options.output.wake()
  }

  get logProgress(): MajorityControl['logProgress'] {
    const { point, committed } = this.#core.kernel.log
    return { length: point.length, committed }
  }

  get committedLog(): MajorityControl['committedLog'] {
    const { features, committed, committedMembers } = this.#core.kernel.log
    return { level: features.levelOf(committed), members: committedMembers }
  }

  read(resolve: () => void, reject: (error: unknown) => void): void {
    if (this.#state !== 'active' || this.#group.barriers === undefined) this.sync(resolve, reject)
    else this.#barriers.add({ resolve, reject })
    this.#options.output.wake()
  }

  /** Calls back when the change of voters is committed. */
  setVoter(nodeId: number, isVoter: boolean, resolve: () => void, reject: (error: unknown) => void): void {
    if (this.#early?.add(() => this.setVoter(nodeId, isVoter, resolve, reject)) || this.#refuses(reject)) return
    this.#voters.add({ nodeId, isVoter, resolve, reject })
    this.#options.output.wake()
  }

  #callEarly(): void {
    const early = this.#early ?? []
    this.#early = undefined
    for (const call of early) call()
  }

  #refuses(reject: (error: unknown) => void): boolean {
    const error = this.#closedBy ?? (this.#isWithoutQuorum ? this.#noQuorum() : undefined)
    if (error !== undefined) reject(error)
    return error !== undefined
  }

  forceRecovery(isGuarded = false): boolean {
    const isRecoveryForced = !this.#isClosed && this.#core.forceRecovery(isGuarded ? 'guarded' : 'forced')
    if (isRecoveryForced) this.primary?.forceRecovery()
    this.#options.output.wake()
    return isRecoveryForced
  }

  /** Fails all pending calls, because the quorum timeout has expired. */
  quorumTimedOut(): void {
    this.#callEarly()
    if (this.#isClosed || this.#state === 'active' || this.#isGettingState) return
    this.#isWithoutQuorum = true
    this.#failCalls(this.#missing)
  }

  #failCalls(reason: string): void {
    for (const { first, last, reject } of [...this.#submissions.values()]) {
      reject(this.#giveUp(first, last) ? this.#noQuorum(reason) : unknownWithoutQuorum(reason))
    }
    this.#rejectSyncs(this.#noQuorum(reason))
    this.#voters.giveUp(this.#noQuorum(reason))
  }

  /** Returns true if the last part of the command was never sent. */
  #giveUp(first: number, last: number): boolean {
    let isUnsent = false
    for (let number = first; number <= last; number++) isUnsent = this.#core.giveUp(number)
    this.#submissions.delete(last)
    return isUnsent
  }

  /** Commands do not time out during a state transfer, however long it takes. */
  get #isGettingState(): boolean {
    return this.#core.isReceiving || this.#machine.isRestoring
  }

  #noQuorum(reason = this.#missing): NoQuorumError {
    const { voters } = this.#core.kernel.log
    const needed = majorityOf(voters.length > 0 ? voters : this.#lists.voters)
    return new NoQuorumError(this.#core.nodes.length, needed, reason)
  }

  get #missing(): string {
    const { blockingReason } = this
    if (blockingReason !== undefined) return blockingReason.text
    return this.#state === 'waiting' ? 'this replica is receiving the state' : 'the replicas have not agreed on a state'
  }

  #rejectSyncs(error: Error): void {
    const waiting = [...this.#syncs.values(), this.#barriers.clear()].flat()
    this.#syncs.clear()
    for (const { reject } of waiting) reject(error)
  }

  /** The next message to send, if any. Messages must be sent in the order in which they are taken. */
  take(): Uint8Array | undefined {
    if (this.#isClosed) return undefined
    const { lastSent } = this.#core.pending
    const message = this.#owesLogNotice ? encodeLogNotice(this.#self.incarnation) : this.#group.take()
    this.#owesLogNotice = false
    this.#taken = this.#core.pending.lastSent > lastSent ? this.#core.pending.lastSent : 0
    if (this.#core.hasSteps) this.#scheduleSteps()
    return message
  }

  get placed(): (() => void) | undefined {
    const placed = this.#submissions.get(this.#taken)?.placed
    if (placed === undefined) return undefined
    // During an election a command's position in the order is not final, so call `placed` only while active.
    return () => {
      if (this.#state === 'active') placed()
    }
  }

  /** Fails all pending calls. */
  close(error: Error): void {
    if (this.#isClosed) return
    this.#closedBy = error
    this.#quorumFollower?.close()
    this.#core.close()
    this.#machine.close(error)
    for (const { reject } of [...this.#submissions.values()]) reject(error)
    this.#submissions.clear()
    this.#rejectSyncs(error)
    this.#voters.giveUp(error)
    this.#review()
    this.#callEarly()
  }

  get #isClosed(): boolean {
    return this.#closedBy !== undefined
  }

  // Events of the group.

  /** Called before the first event if the group has agreed delivery only. Replicas then confirm by message. */
  confirmByMessage(): void {
    this.#group = new ConfirmedDelivery(this.#core, false)
  }

  useDirectReceipts(): void {
    this.#core.usesDirectReports = true
  }

  get idleReceipts(): number {
    return this.#core.idleReports
  }

  membershipChanged(
    everyone: readonly Member[],
    left: readonly MemberChange[] = [],
    joined: readonly MemberChange[] = [],
  ): void {
    this.#others.membershipChanged(everyone, left, joined)
    this.#countMembers(left, joined)
  }

  #countMembers(left: readonly MemberChange[] = [], joined: readonly MemberChange[] = []): void {
    if (this.#isClosed) return
    const everyone = this.#others.counted
    this.#everyone = everyone
    this.#nonReplicas = this.#nonReplicas.filter(member => includesMember(everyone, member))
    const isOfRing = [...left, ...joined].some(({ reason }) => reason === 'nodedown' || reason === 'nodeup')
    const down = left.flatMap(({ nodeId, reason }) => (reason === 'nodedown' ? [nodeId] : []))
    this.#ringNodes = this.#ringNodes.filter(node => !down.includes(node))
    for (const nodeId of down) this.#hasLeftRing.set(nodeId, true)
    for (const { nodeId } of everyone) this.#hasLeftRing.set(nodeId, false)
    this.#quorumFollower?.nodesLeft(down)
    this.#group.membershipChanged(everyone, isOfRing)
    this.#review()
  }

  ringChanged(ring: { readonly nodeId: number; readonly seq: number }, nodes: readonly number[]): void {
    if (this.#isClosed) return
    this.#hasRing = true
    this.#ringNodes = nodes
    for (const nodeId of this.#hasLeftRing.keys()) if (!nodes.includes(nodeId)) this.#hasLeftRing.set(nodeId, true)
    // Stop failing calls at once, because the missing nodes may have joined the new ring.
    this.#isWithoutQuorum = false
    this.#quorumFollower?.ringChanged(ring.seq, nodes)
    this.#core.totemRingSeq = ring.seq
    this.#group.ringChanged(ring, nodes)
    this.#review()
  }

  quorumChanged(ringSeq: number, isQuorate: boolean): void {
    if (this.#isClosed) return
    this.#quorumFollower?.quorumChanged(ringSeq, isQuorate)
    this.#review()
  }

  /** Other nodes may lack the messages that follow. Only `nodes` move on to the next ring. */
  uncertain(nodes: readonly number[], isTorn: boolean): void {
    if (this.#isClosed) return
    if (!isTorn) this.#quorumFollower?.nodesLeft(this.#core.nodes.filter(node => !nodes.includes(node)))
    if (isTorn) this.#group.torn()
    else this.#group.uncertain(nodes)
    this.#review()
  }

  messageDelivered(from: Member, bytes: Uint8Array): void {
    if (this.#isClosed) return
    const heard = this.#others.hear(from, bytes)
    if (heard === 'for core') this.#deliver(from, bytes)
    else if (heard === 'other state') this.#options.output.failed(besideOptimisticError(!keepsState(this.#self)))
    else if (heard === 'optimistic' && this.#others.hasLog) this.#countMembers()
    else if (heard === 'asks for log' && this.#others.hasLog) {
      this.#owesLogNotice = true
      this.#options.output.wake()
    }
  }

  #deliver(from: Member, bytes: Uint8Array): void {
    this.#group.deliver(from, bytes)
    if (this.#core.isReceiving) this.#stalledSeconds = 0
    if (earlyKindOf(bytes, 0, bytes.length) === undefined || !this.#deferReview()) this.#review()
    if (!this.#others.hasLog && !this.isBlank) this.#logFound()
  }

  #logFound(): void {
    this.#others.hasLog = true
    if (this.#others.counted.length < this.#everyone.length) this.#countMembers()
    this.#callEarly()
  }

  /**
   * A follower often gets a record together with the commit of the one before. The writer waits for its disk, so it
   * starts that write before it applies the earlier entry. A longer queue would exceed a time slice.
   */
  #deferReview(): boolean {
    const { output } = this.#options
    if (output.afterWriteStarted === undefined || !this.#core.rules.commitsOnDisk) return false
    if (this.#state !== 'active' || this.#hasWaitingCalls || this.#machine.queued > 1) return false
    if (!this.#isReviewDeferred) output.afterWriteStarted(this.#deferredReview)
    this.#isReviewDeferred = true
    return true
  }

  readonly #deferredReview = (): void => {
    this.#isReviewDeferred = false
    if (!this.#isClosed) this.#review()
  }

  get #hasWaitingCalls(): boolean {
    return this.#submissions.size + this.#syncs.size > 0 || !this.#barriers.isEmpty
  }

  /**
   * A timeout has expired, and this replica still follows no log. `replicas` lists the members that are known to be
   * replicas. Returns the members whose reply is missing.
   */
  repliesTimedOut(replicas: readonly Member[] = this.#everyone): readonly Member[] {
    if (this.#isClosed) return []
    const awaited = this.#others.repliesTimedOut(this.members, replicas)
    const nonReplicas = this.#everyone.filter(
      member => !includesMember(awaited, member) && !sameMember(member, this.#self),
    )
    this.#nonReplicas = nonReplicas
    this.#group.ignore(nonReplicas)
    this.#core.repliesTimedOut()
    this.#quorumFollower?.repliesTimedOut()
    if (this.#core.blockingReason?.kind === 'disk') this.#diskTimeouts++
    this.#review()
    const { blockingReason } = this.#core
    return blockingReason?.kind === 'answers'
      ? this.members.filter(({ nodeId }) => blockingReason.nodes.includes(nodeId))
      : []
  }

  confirmationsTimedOut(): void {
    if (this.#isClosed || this.#others.holdsUpViews) return
    this.#group.confirmationsTimedOut()
    this.#core.tick()
    this.#machine.tick()
    this.#trial?.tick()
    this.#watchStall()
    this.#review()
  }

  /**
   * Fails calls that stall. No event reports that the daemon is frozen, or that other replicas have stopped writing.
   */
  #watchStall(): void {
    const limit = this.#options.service?.stallSeconds
    const hasCalls = this.#hasWaitingCalls && !this.#machine.isRestoring
    this.#stalledSeconds = hasCalls ? this.#stalledSeconds + 1 : 0
    // rule: stalled-calls-fail
    if (limit === undefined || !hasCalls || this.#stalledSeconds < limit()) return
    const cause = `the daemon of this node ${BLOCKING_PHRASES.frozen}, or a majority of the replicas is busy`
    this.#failCalls(this.blockingReason?.text ?? `nothing was committed for ${this.#stalledSeconds} s: ${cause}`)
    this.#stalledSeconds = 0
  }

  // Outputs of the consensus core. They reach the state machine in log order.

  founded(): void {
    // A new state has its version from the start, even if the state machine had a higher one before.
    if (this.#options.service === undefined) this.#machine.setLevel(this.#core.kernel.log.features.level)
    this.#machine.begin()
    this.#foundings++
    this.#machine.inOrder(() => this.#foundings--)
  }

  committed(committed: CommittedEntry): void {
    this.#stalledSeconds = 0
    this.#machine.add(committed)
    this.#digestRequests.committed(committed.index)
  }

  refused(number: number): void {
    // rule: outdated-command-fails
    this.#takeWaiting(number)?.reject(new CommandOutdatedError())
  }

  resultLost(number: number): void {
    this.#takeWaiting(number)?.reject(new ResultUnknownError('yes'))
    // The received state includes the command.
    this.#machine.inOrder(() => this.#synced(number))
  }

  /** Without `failed`, it is for an image. That needs no comparison first, because it keeps the outcomes. */
  snapshot(done: (state: SnapshotView) => void, failed?: (error: unknown) => void): void {
    // An image would replace the log, from which corrected code could still rebuild the last state.
    if (failed === undefined && this.#core.kernel.isOutvoted)
      done(new FailedSnapshot(new Error('it differs from a majority')))
    else if (failed === undefined) this.#machine.snapshot(done, error => this.#snapshotFailed(error, done))
    else if (this.#closedBy !== undefined) failed(this.#closedBy)
    else {
      this.#machine.snapshot(this.#whenCompared(done, failed), failed)
      this.#scheduleSteps()
    }
  }

  snapshotToSend(done: (state: SnapshotView) => void): void {
    const failed = (error: unknown): void => this.#snapshotFailed(error, done)
    this.#machine.snapshot(this.#whenCompared(done, failed), failed)
  }

  /** The state of an application is intact if its `snapshot` throws, so only that image or transfer fails. */
  #snapshotFailed(error: unknown, done: (state: SnapshotView) => void): void {
    if (this.#isClosed) return
    // rule: failed-snapshot-closes-no-replica
    if (this.#options.service === undefined) done(new FailedSnapshot(error as Error))
    else this.#options.output.failed(error)
  }

  get isMachineStalled(): boolean {
    return this.#options.machine.isStalled === true
  }

  mayRise(level: number): boolean {
    return this.#trial?.allows(machineVersionOf(level)) ?? true
  }

  get isApplied(): boolean {
    return this.#machine.isIdle
  }

  inspect<Value>(
    read: () => MachineReading<Value>,
    done: (value: Value) => void,
    failed: (error: unknown) => void,
  ): void {
    if (this.#closedBy !== undefined) failed(this.#closedBy)
    else this.#machine.inspect(read, done, failed)
    this.#scheduleSteps()
  }

  leaderTimedOut(replica: ReplicaId): void {
    this.#options.output.leaderTimedOut?.(replica)
  }

  tooLarge(bytes: number): void {
    this.#options.output.tooLarge?.(bytes)
  }

  unfit(isStateDurable: boolean): void {
    const error = durabilityError(isStateDurable, !keepsState(this.#self), this.#core.kernel.hasDurableWrites)
    this.#options.output.failed(error)
  }

  restore(state: Uint8Array): void {
    this.#machine.restore(state)
  }

  receive(byteLength: number): StateReceiver {
    const receiver = this.#machine.receive(byteLength)
    const { directory, output } = this.#options
    const { log, isOutvoted } = this.#core.kernel
    const { isLoading, isIdle, queued } = this.#machine
    const stored = this.#lastStoredOwn - log.committed
    // The record of a state that is not loaded ends at its image, which any number of commands may follow.
    // rule: killed-replica-may-have-acknowledged
    const tail = isLoading && (this.#hasUnrecorded || stored > 0) ? Number.POSITIVE_INFINITY : stored
    const unapplied = Math.max(0, tail) + (isIdle || isLoading ? 0 : queued + 1)
    const install: StateReceiver['install'] = (index, tailUpTo) => {
      const keep = directory?.deferKeep?.()
      // The difference of an outvoted replica is already reported.
      const compare = (unknown: number): Comparison =>
        isOutvoted ? undefined : output.compareReplaced?.(log.stateId.join('.'), unknown)
      const found = compare(unapplied)
      // A command that threw on the others is either lost or an ordinary rejection. Only its outcome here can tell.
      const needsReplay = /* rule: unknown-outcomes-are-replayed */ found === 'unknown' && unapplied > 0
      const entries = needsReplay && !this.#isDisputed ? tailUpTo?.(this.#lastStoredOwn) : undefined
      if (entries === undefined) this.#stateReplaced(found, keep)
      else this.#machine.replayBeforeInstall(entries, isDone => this.#stateReplaced(isDone ? compare(0) : found, keep))
      receiver.install(index)
    }
    return { ...receiver, install }
  }

  #stateReplaced(found: Comparison, keep: ((reason: KeepReason) => void) | undefined): void {
    // A large image may never be loaded, and its outcomes are not those of this snapshot.
    // rule: transfer-drops-stored-outcomes
    this.#options.machine.expectOutcomes?.(undefined)
    if (this.#isDisputed || /* rule: replaced-state-is-compared */ found === 'different') {
      // rule: disputed-state-is-kept
      keep?.('disputed')
      this.isDisputed = false
      this.#options.output.disputedStateReplaced?.()
    } else if (/* rule: uncompared-state-is-kept */ found === 'unknown') keep?.('uncompared')
  }

  load(state: StoredState): void {
    this.#machine.load(state)
  }

  levelChanged(level: number): void {
    this.#machine.setLevel(level)
    this.#trial?.reset()
  }

  lost(loss: WriteLoss): void {
    this.#options.output.lost?.(loss)
  }

  droppedBatch(): void {
    this.#options.output.droppedBatch?.()
  }

  differed(replica: ReplicaId): void {
    this.#options.output.differed?.(replica)
  }

  conflicted(replica: ReplicaId): void {
    this.#options.output.conflicted?.(replica)
  }

  refusedOlder(replica: ReplicaId): void {
    this.#options.output.refusedOlder?.(replica, whyRefused(this.#core, replica))
  }

  halted(reason: HaltReason, level = BASE_LEVEL): void {
    const { directory, service, versions } = this.#options
    this.#halted =
      reason === 'outdated' && service === undefined && isVersioned(level)
        ? versionError(machineVersionOf(level), versions?.supported ?? 0)
        : haltError(reason, directory !== undefined, this.#options.wording)
  }

  violated(error: Error): void {
    this.#options.output.failed(error)
  }

  assertionFailed(violation: string): void {
    const { output } = this.#options
    if (output.assertionFailed?.(violation) !== 'continue') output.failed(new InvariantError(violation))
  }

  // Results of the state machine.

  get #machineOwner(): MachineOwner<Result> {
    return {
      takeWaiting: (number, from) => (sameReplica(from, this.#self) ? this.#takeWaiting(number) : undefined),
      synced: number => this.#synced(number),
      failed: error => this.#options.output.failed(error),
      settled: () => this.#review(),
    }
  }

  #takeWaiting(number: number): Submission<Result> | undefined {
    const submission = this.#submissions.get(number)
    this.#submissions.delete(number)
    return submission
  }

  #synced(number: number): void {
    const waiting = this.#syncs.get(number) ?? []
    this.#syncs.delete(number)
    for (const { resolve } of waiting) resolve()
  }

  // Work in steps.

  get #hasSteps(): boolean {
    return !this.#isClosed && (this.#machine.hasSteps || this.#core.hasSteps)
  }

  #scheduleSteps(): void {
    if (this.#isStepping || !this.#hasSteps) return
    this.#isStepping = true
    const { output } = this.#options
    if (output.runSteps === undefined) while (this.#step());
    else output.runSteps(() => this.#step())
  }

  #step(): boolean {
    if (this.#core.hasSteps) this.#core.step()
    else this.#machine.step()
    this.#review()
    this.#isStepping = this.#hasSteps
    return this.#isStepping
  }

  // Notifications of the owner.

  /** Runs after every event. */
  #review(): void {
    this.#machine.run()
    this.#scheduleSteps()
    this.#watchReports()
    this.#barriers.review()
    this.#voters.review()
    if (this.primary === undefined) this.#configuredVoters.review()
    else this.#primaryVoters!.review()
    this.#quorumFollower?.review(this.#group.isExcluded)
    const { output } = this.#options
    if (this.#halted !== undefined && !this.#isClosed) output.failed(this.#halted)
    const { members } = this
    const awaitsReplies = this.#awaitsReplicas
    if (!awaitsReplies) this.#diskTimeouts = 0
    const state = this.#currentState()
    if (state === 'active' || this.#isGettingState) this.#isWithoutQuorum = false
    if (state === 'joining') return
    if (state !== this.#state || members !== this.#notifiedMembers || awaitsReplies !== this.#notifiedAwaitsReplies) {
      this.#state = state
      this.#notifiedMembers = members
      this.#notifiedAwaitsReplies = awaitsReplies
      output.changed()
    }
    output.wake()
  }

  #watchReports(): void {
    const { output } = this.#options
    const { awaitedLength, hasCommittedDirectly, kernel } = this.#core
    const timer = awaitedLength > 0 ? 'reportTimer' : 'commitTimer'
    const length = awaitedLength || this.#core.uncommittedLength
    if (this.#awaitedLength > 0) {
      const isCommitted = kernel.log.committed >= this.#awaitedLength
      if (!isCommitted && length > 0 && timer === this.#timer) return
      output[this.#timer]?.stop(isCommitted && (hasCommittedDirectly || this.#timer === 'commitTimer'))
    }
    this.#awaitedLength = length
    this.#timer = timer
    if (length > 0) output[timer]?.start(this.#reportsTimedOut)
  }

  readonly #reportsTimedOut = (): void => {
    // rule: lost-report-is-requested
    this.#requestReports(this.#core.kernel.log.point.length)
  }

  /** A service neither commits nor serves stale reads until its state machine has the lowest running level. */
  #currentState(): ReplicaState {
    const state = this.#stateAtAnyLevel()
    const isOpen = state === 'active' || state === 'readonly'
    // rule: open-waits-for-level
    if (isOpen && isUpgrade(this.#machine.appliedLevel, lowestLevelOf(this.#options.service))) return 'waiting'
    return state
  }

  #stateAtAnyLevel(): ReplicaState {
    if (this.#isClosed) return 'closed'
    if (!this.#hasRing) return 'joining'
    const { follows, blockingReason, kernel } = this.#core
    if (this.#isGettingState) return 'waiting'
    // A takeover is hidden from the application, as an election is.
    if (this.#state === 'active' && this.#quorumFollower?.isDeciding) return 'active'
    // Stay active while disks are slow: a majority of the voters is in this ring, so no other partition can commit, and
    // lock holders must not lose their locks.
    if (this.#state === 'active' && blockingReason?.kind === 'disk' && this.#diskTimeouts < SLOW_DISK_TIMEOUTS)
      return 'active'
    if (follows) {
      if (blockingReason === undefined) return 'active'
      // The other replicas of a new state are about to receive it.
      const isBeginning = this.#state === 'electing' || this.#state === 'waiting'
      const isExpected = blockingReason.nodes.some(nodeId => this.members.some(member => member.nodeId === nodeId))
      return isBeginning && isExpected ? 'waiting' : 'readonly'
    }
    const isHolder = this.#state === 'active' || this.#state === 'readonly'
    // An election takes milliseconds, and is hidden from the application.
    if (blockingReason === undefined || blockingReason.kind === 'answers') return isHolder ? this.#state : 'electing'
    return kernel.remembers ? 'readonly' : 'waiting'
  }
}
