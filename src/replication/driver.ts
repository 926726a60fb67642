// Runs a replication algorithm on a cluster: it connects the pure algorithm to its process groups, its timers and the
// log, and closes it. Commands do not pass through the driver. `Replica`, `Witness` and the coordination services each
// own a driver, and call its algorithm directly.

import { CsError } from '../base/cs-errors.js'
import { FeatureKey } from '../connection/core/context.js'
import type { Leaver } from '../connection/core/departure.js'
import { ClosedError, ClusterError } from '../connection/core/errors.js'
import type { Member } from '../connection/core/events.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { sameMemberList } from '../connection/core/members.js'
import { TimeSlices } from '../connection/core/time-slices.js'
import type { Timers } from '../connection/core/timers.js'
import { IntervalHistogram } from '../runtime/observe/interval-histogram.js'
import { BASE_LEVEL } from './consensus/feature-rules.js'
import { ReplicaGroups } from './groups.js'
import { handOver } from './handover.js'
import type { LastSnapshot } from './last-snapshot.js'
import { lossMessage, replicaLogMessages } from './log-messages.js'
import type { Discarded, ReplicaHealth, ReplicaOutput, ReplicaState, ReplicationAlgorithm } from './machine/types.js'
import { type ReplicaPresence, replicasGroup } from './presence.js'
import { AdaptiveReportTimer } from './report-timer.js'
import type { ReplicaDirectory } from './storage/directory.js'
import { ReplicaTicks } from './ticks.js'
import { ReplicaTimeouts } from './timeouts.js'

const QUORUM_TIMEOUT_MS = 10_000
const STEP_SLICES = new FeatureKey<TimeSlices>()
const TICKS = new FeatureKey<ReplicaTicks>()
const FLUSH_POLL_MS = 5
/** Membership events arrive through another group than a probe, so they get this long to be read after it. */
const PROBE_GRACE_MS = 5
const OPTIMISTIC_STATUS = {
  isDurable: false,
  featureLevel: BASE_LEVEL,
  stateId: undefined,
  restoredAt: 0,
  memoryOnlyReason: 'the quorum is no majority',
  votersWithoutDirectory: [],
  unreportedVoters: [],
  missingVoters: [],
  stalledVoters: [],
  settledVoters: undefined,
  hasDurableWrites: false,
  era: 0,
} as const

export interface ReplicaDriverOptions<Result> {
  readonly create: (output: ReplicaOutput) => ReplicationAlgorithm<Result>
  /** Set for a witness, which votes but has no state and submits no commands. */
  readonly isWitness?: true
  readonly quorumTimeoutMs?: number | undefined
  /** The replica's directory, which the driver closes. `path` is used in log messages. */
  readonly directory?: ReplicaDirectory | undefined
  readonly path?: string | undefined
  /** Set for an application's replica with a directory. */
  readonly lastSnapshot?: LastSnapshot | undefined
  readonly onChange: (state: ReplicaState, members: readonly Member[]) => void
  /** The algorithm has learned of a new ring, which may have changed neither its state nor its members. */
  readonly onRing?: () => void
  /** The replica has left its groups. `error` is undefined after `close`. */
  readonly onEnd: (error: Error | undefined) => void
  readonly onDiscarded?: (lost: Discarded) => void
  /** Acknowledged commands are lost, or may be. The message has been logged. */
  readonly onLost?: (message: string) => void
  /** True if commits do not wait for disk writes. It must match the option of the same name given to the algorithm. */
  readonly commitsInMemory?: boolean
  /** If set, the replica rejoins and catches up when its event queue overflows. Otherwise it closes. */
  readonly survivesOverflow?: boolean
  /** While this returns false, the warning about blocked replicas is suppressed. */
  readonly isInUse?: () => boolean
  /** While this returns true, the election of a new ring may start late, so that other groups finish theirs first. */
  readonly mayDelayElection?: (hasRingGrown: boolean) => boolean
}

export class ReplicaDriver<Result> implements Leaver {
  readonly name: string
  readonly timers: Timers
  readonly algorithm: ReplicationAlgorithm<Result>
  /** Why the directory cannot be written; undefined while it can. */
  diskError: Error | undefined
  /** The time from the submission of a command to its result. */
  readonly commitLatency = new IntervalHistogram()
  /** Pending commands that were submitted for other processes. They do not count against the limit of this one. */
  relayedCommands = 0
  /** The application has closed the cluster, and this replica is only handing over. */
  isRefusing = false
  /** The ring that the algorithm knows. The replicas of a process learn of a new ring one after the other. */
  ringSeq = 0
  readonly #cluster: ClusterHandle
  readonly #options: ReplicaDriverOptions<Result>
  readonly #groups: ReplicaGroups
  readonly #timeouts: ReplicaTimeouts
  readonly #changes: ReplicaChanges
  #failure: Error | undefined
  #wasActive = false
  #hasCounted = false
  #ringNodes: readonly number[] = []
  /** True if the last ring has added nodes, and lost none. */
  #hasRingGrown = false

  constructor(cluster: ClusterHandle, name: string, options: ReplicaDriverOptions<Result>) {
    this.name = name
    this.timers = cluster.context.timers
    this.#cluster = cluster
    this.#options = options
    this.#groups = new ReplicaGroups(cluster, name, this, error => this.#ended(error))
    this.algorithm = options.create(this.#output(cluster))
    this.#timeouts = new ReplicaTimeouts(this.algorithm, {
      timers: cluster.context.timers,
      ticks: cluster.context.feature(TICKS, () => new ReplicaTicks(this.timers)),
      get quorumTimeoutMs(): number {
        return options.quorumTimeoutMs ?? QUORUM_TIMEOUT_MS
      },
      isInUse: options.isInUse,
      replicas: () => this.presence.members,
      report: (level, text) => cluster.context.log(level, `The replicas '${name}' ${text}.`),
    })
    this.#changes = new ReplicaChanges(this.algorithm, options.onChange)
  }

  #output(cluster: ClusterHandle): ReplicaOutput {
    const { isWitness, path, onDiscarded, onLost } = this.#options
    const output: ReplicaOutput = {
      wake: () => this.#groups.wake(),
      reportTimer: new AdaptiveReportTimer(this.timers),
      commitTimer: new AdaptiveReportTimer(this.timers),
      runSteps: step => this.#runSteps(step),
      afterWriteStarted: call => this.#groups.afterWriteStarted(call),
      changed: () => {
        this.#wasActive ||= this.algorithm.state === 'active'
        this.#timeouts.review()
        this.#changes.review()
      },
      discarded: lost => onDiscarded?.(lost),
      failed: error => this.#failed(error),
    }
    const messages = replicaLogMessages(cluster, this.name, path)
    if (isWitness) return { ...output, assertionFailed: messages.assertionFailed }
    const diskTroubled = (error: Error | undefined): void => {
      this.diskError = error
      messages.diskTroubled(error)
    }
    const lost: ReplicaOutput['lost'] = loss => {
      // For a state that commits in memory, such as locks, this is normal after a full cluster restart. A replica that
      // starts late may have newer data on disk, but only about locks of processes that have exited.
      const isExpected = loss.kind === 'recovered' || (loss.kind === 'discarded' && !this.#wasActive)
      if (isExpected && this.#options.commitsInMemory && this.status.isDurable) {
        cluster.context.log('notice', `The replicas '${this.name}' continue from their directories.`)
        return
      }
      const message = lossMessage(this.name, loss)
      cluster.context.log('error', message)
      onLost?.(message)
    }
    return { ...messages, ...output, diskTroubled, lost }
  }

  #runSteps(step: () => boolean): void {
    const slices = this.#cluster.context.feature(STEP_SLICES, () => new TimeSlices(this.timers))
    slices.defer(() => {
      try {
        return step()
      } catch (error) {
        this.#failed(error)
        return false
      }
    })
  }

  get path(): string | undefined {
    return this.#options.path
  }

  get hasDirectory(): boolean {
    return this.#options.directory !== undefined
  }

  get syncLatency(): IntervalHistogram | undefined {
    return this.#options.directory?.watch.syncLatency
  }

  get presence(): ReplicaPresence {
    return this.#groups.presence
  }

  /** True if the presence group has reported a ring that waits in the algorithm's backlog of events. */
  get hasUnreadRing(): boolean {
    return this.#groups.hasBacklog && this.ringSeq < this.presence.ringSeq
  }

  ringChanged(ringSeq: number, nodes: readonly number[]): void {
    this.#hasRingGrown = nodes.length > this.#ringNodes.length && this.#ringNodes.every(node => nodes.includes(node))
    this.#ringNodes = nodes
    this.ringSeq = ringSeq
    this.#options.onRing?.()
  }

  get survivesOverflow(): boolean {
    return this.#options.survivesOverflow === true
  }

  get delaysElection(): boolean {
    const { control, state, pending } = this.algorithm
    const isIdle = state === 'active' && pending === 0 && control?.isPartitioned === false
    return isIdle && this.#options.mayDelayElection?.(this.#hasRingGrown) === true
  }

  /** Resolves when the join is delivered. The state may arrive later. */
  async join(): Promise<void> {
    try {
      await this.#groups.join()
    } catch (error) {
      await this.presence.leave().catch(() => {})
      throw error
    }
    if (this.#failure === undefined) return
    // The replica has failed at its first event, when it could not leave the group yet.
    await this.#groups.leave().catch(() => {})
    throw this.#failure
  }

  /** Resolves when the state is `active`, and rejects if the replica closes first. */
  active(): Promise<void> {
    return this.#changes.active(() => this.closeError())
  }

  /**
   * Like `active`, but a voter on disk first waits once until its directory counts. Suppose that 2 and 3 commit while 1
   * writes its first snapshot. If 3 is stopped because all are active, 1 has no vote, and 2 has no majority.
   */
  async counted(): Promise<void> {
    for (let waitMs = FLUSH_POLL_MS; ; waitMs = Math.min(waitMs + 1, 1000)) {
      await this.active()
      this.#hasCounted ||= this.#counts
      if (this.#hasCounted) return
      // A stored report changes neither the state nor the members, so nothing announces it.
      await new Promise<void>(resolve => {
        this.timers.after(waitMs, resolve).unref()
        this.#changes.next().then(resolve)
      })
    }
  }

  get #counts(): boolean {
    const { isReady, directories } = this.status
    return directories === undefined || (isReady && this.algorithm.control!.logProgress.committed >= directories.index)
  }

  get groupNames(): readonly string[] {
    return [this.name, replicasGroup(this.name)]
  }

  /** True if new calls must fail. */
  get isClosed(): boolean {
    return this.isRefusing || this.algorithm.state === 'closed'
  }

  refuse(): void {
    this.isRefusing = true
  }

  async release(): Promise<void> {
    this.#startLastSnapshot()
    await this.#options.directory?.close()
    this.#options.lastSnapshot?.report()
  }

  /** For a clean close without a handover. */
  #startLastSnapshot(): void {
    const { control, state } = this.algorithm
    if (this.isRefusing && this.#failure === undefined && state !== 'closed' && control !== undefined) {
      this.#options.lastSnapshot?.start(control)
    }
  }

  /** Joins the groups, and registers the replica so that it hands over its state when the cluster handle closes. */
  async joinAsLeaver(): Promise<void> {
    const { departure } = this.#cluster.context
    departure.add(this)
    await this.join().catch(error => {
      departure.delete(this)
      throw error
    })
  }

  /** Like `close`, after a handover to the members that lack the state. */
  async leave(): Promise<void> {
    const { handOverMs } = this.#cluster.context.departure
    this.refuse()
    if (handOverMs > 0) await this.handOver(handOverMs)
    await this.close()
  }

  get status(): ReplicaHealth {
    const { control, state } = this.algorithm
    return control?.status ?? { ...OPTIMISTIC_STATUS, isReady: state === 'active' }
  }

  /**
   * Passes a quorum decision to a state that follows the cluster's quorum. `ringSeq` 0 means that it holds for all
   * rings.
   */
  quorumChanged(ringSeq: number, isQuorate: boolean): void {
    this.algorithm.quorumChanged?.(ringSeq, isQuorate)
  }

  /**
   * True when all committed commands are on a majority of disks. False if the state is not durable, or was replaced.
   */
  async flush(): Promise<boolean> {
    const isStored = this.algorithm.control?.watchStored()
    for (let waitMs = FLUSH_POLL_MS; isStored !== undefined; waitMs = Math.min(waitMs + 1, 1000)) {
      const result = isStored()
      if (result !== undefined) return result
      await new Promise<void>(resolve => this.timers.after(waitMs, resolve).unref())
    }
    return false
  }

  /**
   * To be called before `close`. Waits until the other members have the state, and announces the departure. The last
   * replica that the state needs also waits `absentMs` for voters that are restarting. Never rejects.
   */
  async handOver(timeoutMs: number, absentMs = 0): Promise<void> {
    const { control, state } = this.algorithm
    if (control === undefined || state === 'closed') return
    const { context } = this.#cluster
    const now = (): number => this.timers.now()
    const { lastSnapshot } = this.#options
    const deadline = now() + timeoutMs
    const startProbe = (): (() => boolean) => this.#startProbe()
    const steps = handOver(control, { now, timeoutMs, absentMs, startProbe, awaitsCommits: lastSnapshot !== undefined })
    let step = steps.next()
    for (; !step.done; step = steps.next()) await this.timers.pause(step.value)
    const result = step.value
    const isStranded = this.algorithm.blockingReason?.kind === 'memory'
    if (result === 'timed out' && timeoutMs > 0) {
      const risk = control.status.isDurable ? 'be unavailable until they do' : 'be lost'
      const what = `The replica '${this.name}' closes after ${timeoutMs} ms, although other replicas may still lack its state.`
      context.log('error', `${what} The state may ${risk}.`)
    } else if (
      control.status.hasDurableWrites &&
      ((result === 'last' && control.status.missingVoters.length > 0) || isStranded)
    ) {
      const what = `The replica '${this.name}' closes while too few other voters have its state on disk.`
      context.log(isStranded ? 'error' : 'notice', `${what} Keep its directory.`)
    } else if (result === 'last' && !control.status.isDurable && this.#options.isInUse?.()) {
      const level = context.isMemoryOnly ? 'notice' : 'warning'
      context.log(level, `The last replica '${this.name}' closes. Its state is in memory only, and is discarded.`)
    }
    if (this.algorithm.state !== 'closed') await lastSnapshot?.take(control, deadline - now())
  }

  #startProbe(): () => boolean {
    let isBack = false
    this.presence.reachAll().then(async () => {
      await this.timers.pause(PROBE_GRACE_MS)
      isBack = true
    })
    return () => isBack && !this.#groups.hasBacklog
  }

  async close(): Promise<void> {
    await this.#groups.leave()
    this.#close(this.#closedError())
    await this.release()
  }

  /**
   * Returns the error that explains why the replica is closed. Pass `applied` for a command submitted after the close.
   */
  closeError(applied?: 'no'): Error {
    const error = this.#failure ?? this.#closedError()
    if (applied === undefined || !(error instanceof ClusterError)) return error
    const late = this.#failure === undefined ? error : new ClusterError(error.number, error.message, { cause: error })
    late.applied = applied
    return late
  }

  #closedError(): ClosedError {
    return new ClosedError(`the ${this.#options.isWitness ? 'witness of' : 'replica'} '${this.name}'`)
  }

  async #ended(error: Error | undefined): Promise<void> {
    this.#failure ??= error
    this.#close(this.closeError())
    // Leave the presence group first, because the owner may join again as soon as it is notified.
    await this.presence.leave().catch(() => {})
    // An application's next replica needs the directory too.
    if (this.#options.lastSnapshot !== undefined) await this.#options.directory?.close().catch(() => {})
    this.#options.onEnd(this.#failure)
  }

  #close(error: Error): void {
    if (error instanceof ClusterError && !this.#options.isWitness) error.applied ??= 'unknown'
    this.#startLastSnapshot()
    this.algorithm.close(error)
    const forget = (): void => this.#cluster.context.departure.delete(this)
    this.release().then(forget, forget)
  }

  /**
   * Closes the replica after a fatal error, such as an exception in `restore`. The other replicas continue.
   */
  #failed(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : String(cause)
    const message = `the state machine of the replica '${this.name}' has failed: ${reason}`
    this.#failure ??=
      cause instanceof ClusterError ? cause : new ClusterError(CsError.FAILED_OPERATION, message, { cause })
    this.#close(this.#failure)
    this.#groups.leave().catch(() => {})
  }
}

// Notifies the owner of a replica or witness once of each change of its state or members. In: an algorithm, which is
// checked after each event. Out: callbacks, and the promises of `active`.

class ReplicaChanges {
  readonly #core: Pick<ReplicationAlgorithm<unknown>, 'state' | 'members'>
  readonly #notify: (state: ReplicaState, members: readonly Member[]) => void
  #waiting: (() => void)[] = []
  #notifiedState: ReplicaState = 'joining'
  #notifiedMembers: readonly Member[] = []

  constructor(
    core: Pick<ReplicationAlgorithm<unknown>, 'state' | 'members'>,
    notify: (state: ReplicaState, members: readonly Member[]) => void,
  ) {
    this.#core = core
    this.#notify = notify
  }

  /** To be called when the algorithm has changed. */
  review(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
    const { state, members } = this.#core
    if (state === this.#notifiedState && sameMemberList(members, this.#notifiedMembers)) return
    this.#notifiedState = state
    this.#notifiedMembers = members
    this.#notify(state, members)
  }

  /** Resolves when the state is `active`; rejects with `endError` if it closes first. */
  async active(endError: () => Error): Promise<void> {
    while (this.#core.state !== 'active') {
      if (this.#core.state === 'closed') throw endError()
      await this.next()
    }
  }

  /** Resolves at the next change of the algorithm. */
  next(): Promise<void> {
    return new Promise(resolve => this.#waiting.push(resolve))
  }
}
