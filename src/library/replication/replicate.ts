// Replicated state machines for programs: the pure core of a replica on a process group. The program provides `apply`,
// `snapshot` and `restore`, and calls `submit`. With a quorum, commands are answered when they are committed
// (committed-core.ts), otherwise when they are applied here (replica-core.ts). In: a cluster, a name, a machine. Out: a
// replica. Its guarantees, also for partitions that merge, are in docs/library.md.

import { randomInt } from 'node:crypto'
import { CsError } from '../../base/cs-errors.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/group-watch.js'
import { type Bytes, bytesOf, checkWhole, U32_MAX } from '../core/arguments.js'
import { MAX_GROUP_MESSAGE_BYTES } from '../core/assembly.js'
import type { ConfiguredNodes } from '../core/configured-nodes.js'
import { ClosedError, ClusterError, callError, NoQuorumError, QueueFullError } from '../core/errors.js'
import type { Member } from '../core/events.js'
import type { ClusterHandle } from '../core/handle.js'
import { checkReplicate, checkSnapshot, configuredVoters, isMajority, quorumOf } from './arguments.js'
import { ReplicaChanges } from './changes.js'
import { FIRST_WITNESS } from './consensus/replica-id.js'
import { passEvent, ReplicaGroups } from './groups.js'
import { replicaLogMessages } from './log-messages.js'
import type { ReplicaObstacle } from './machine/blocking-reason.js'
import type {
  Discarded,
  GivenSnapshot,
  ReplicaOutput,
  ReplicaState,
  ReplicationAlgorithm,
  StateMachine,
} from './machine/types.js'
import { OptimisticReplica } from './optimistic/replica.js'
import type { ReplicaDirectory } from './storage/directory.js'
import { type DiskOptions, openReplicaDirectory } from './storage/open.js'
import { ReplicaTimeouts } from './timeouts.js'
import { UpgradingReplica } from './upgrade/replica.js'

/** A replica, whatever its commands result in. */
export type AnyReplica = Pick<Replica<unknown>, keyof Replica<unknown>>

export interface ReplicaOptions extends DiskOptions {
  /**
   * How many nodes must hold the state for commands to be applied; a side of a partition with fewer is read-only.
   * 'majority': more than half of the configured nodes. With that many, a command that was answered is never lost.
   * Without this option every side continues on its own.
   */
  readonly quorum?: number | 'majority'
  /**
   * With 'majority': the voters follow the configuration. Nodes with `shared_state: no` have no vote. Without this
   * option, all configured nodes vote on a new state, and only `addVoter` and `removeVoter` change that.
   */
  readonly followConfiguration?: boolean
  /** How long commands wait for a quorum that is missing (10 seconds). Afterwards `submit` rejects at once. */
  readonly quorumTimeoutMs?: number
  /**
   * Without a majority as quorum: after a partition, the state of the other side wins. Reports what this replica loses.
   * Called before `restore`.
   */
  readonly onDiscarded?: (lost: Discarded, replica: AnyReplica) => void
  /** `state` or `members` has changed. The first calls come before `replicate` resolves. */
  readonly onChange?: (state: ReplicaState, members: readonly Member[], replica: AnyReplica) => void
  /** The replica has ended; with the reason if the program did not close it. */
  readonly onEnd?: (error: Error | undefined, replica: AnyReplica) => void
}

/** Of a program, in one replica; one that awaits `submit` never reaches it. */
export const WAITING_COMMANDS_MAX = 16_384
const QUORUM_TIMEOUT_MS = 10_000
/** For the state of what programs share, which has no `begin()` of its own. */
const ORDER_TO_BEGIN = 'continue without (corosync-services --begin, or beginShared() of the cluster)'
/** What a command has around it when it is sent. */
const COMMAND_OVERHEAD_BYTES = 1024

/** Joins the replicas of that name. Resolves when all replicas know; the state may arrive later (see `active`). */
export async function replicate<Result>(
  cluster: ClusterHandle,
  name: string,
  machine: StateMachine<Result, GivenSnapshot>,
  options: ReplicaOptions = {},
): Promise<Replica<Result>> {
  checkReplicate(cluster, name, machine, options)
  await checkSnapshot(machine)
  const isCommitted = isMajority(cluster, quorumOf(cluster, options.quorum))
  const configured = options.followConfiguration ? await configuredVoters(cluster, isCommitted) : undefined
  const directory = await openReplicaDirectory(cluster, name, options, isCommitted)
  try {
    const replica = new Replica(cluster, name, machine, options, directory, configured)
    await replica.join()
    return replica
  } catch (error) {
    await directory?.close()
    throw error
  }
}

export class Replica<Result> {
  readonly name: string
  readonly #cluster: ClusterHandle
  readonly #machine: StateMachine<Result, GivenSnapshot>
  readonly #options: ReplicaOptions
  readonly #directory: ReplicaDirectory | undefined
  readonly #configured: ConfiguredNodes | undefined
  readonly #groups: ReplicaGroups
  readonly #core: ReplicationAlgorithm<Result>
  readonly #patience: ReplicaTimeouts
  readonly #changes: ReplicaChanges
  /** Commands of other programs that wait. */
  #guests = 0
  #failure: Error | undefined
  #diskError: Error | undefined

  /** Created by `replicate`. */
  constructor(
    cluster: ClusterHandle,
    name: string,
    machine: StateMachine<Result, GivenSnapshot>,
    options: ReplicaOptions,
    directory?: ReplicaDirectory,
    configured?: ConfiguredNodes,
  ) {
    this.name = name
    this.#cluster = cluster
    this.#machine = machine
    this.#options = options
    this.#directory = directory
    this.#configured = configured
    this.#groups = new ReplicaGroups(cluster, name, {
      take: () => this.#core.take(),
      placed: () => this.#core.placed,
      event: event => passEvent(this.#core, event),
      ended: error => this.#ended(error),
    })
    const quorum = quorumOf(cluster, options.quorum)
    this.#core = this.#createCore(isMajority(cluster, quorum), quorum)
    this.#patience = this.#createPatience()
    this.#changes = new ReplicaChanges(this.#core, (state, members) => options.onChange?.(state, members, this))
  }

  #createCore(isCommitted: boolean, quorum: number): ReplicationAlgorithm<Result> {
    const { nodeId, nodes } = this.#cluster
    const core = {
      self: { nodeId, pid: process.pid },
      incarnation: randomInt(FIRST_WITNESS),
      machine: this.#machine,
      quorum,
      output: this.#output,
    }
    if (!isCommitted) return new OptimisticReplica(core)
    // A majority is one of the voters, which may become fewer.
    const least = this.#options.quorum === 'majority' ? 0 : quorum
    return new UpgradingReplica({
      ...core,
      configured: nodes,
      order: this.name.startsWith(SHARED_GROUP_PREFIX) ? ORDER_TO_BEGIN : undefined,
      configuration: () => this.#configured?.lists,
      quorum: least,
      oldQuorum: quorum,
      directory: this.#directory,
    })
  }

  #createPatience(): ReplicaTimeouts {
    const { quorumTimeoutMs = QUORUM_TIMEOUT_MS } = this.#options
    return new ReplicaTimeouts(this.#core, {
      quorumTimeoutMs,
      replicas: () => this.#groups.replicas,
      report: (level, words) => this.#cluster.context.log(level, `The replicas '${this.name}' ${words}.`),
    })
  }

  get #output(): ReplicaOutput {
    const remarks = replicaLogMessages(this.#cluster, this.name, this.#options.directory)
    return {
      ...remarks,
      wake: () => this.#groups.wake(),
      changed: () => {
        this.#patience.review()
        this.#changes.review()
      },
      discarded: lost => this.#options.onDiscarded?.(lost, this),
      failed: error => this.#failed(error),
      diskTroubled: error => {
        this.#diskError = error
        remarks.diskTroubled(error)
      },
    }
  }

  get state(): ReplicaState {
    return this.#core.state
  }

  /** All replicas, including those that do not have the state yet. */
  get members(): readonly Member[] {
    return this.#core.members
  }

  /** The replicas that hold the state; empty during an election. */
  get established(): readonly Member[] {
    return this.#core.established
  }

  /** Number of commands in the history of the state. */
  get index(): number {
    return this.#core.index
  }

  /** Why this replica cannot write to its directory; undefined while it can. The others do not wait for it. */
  get diskError(): Error | undefined {
    return this.#diskError
  }

  /** With a majority as quorum: why no command is committed; undefined while commands are. */
  get obstacle(): ReplicaObstacle | undefined {
    return this.#core.obstacle
  }

  /** With a majority as quorum: the nodes of which more than half must hold a command. Empty before it has a state. */
  get voters(): readonly number[] {
    return this.#core.voters ?? []
  }

  /** Resolves when this replica holds the state and applies commands; rejects if it ends before that. */
  active(): Promise<void> {
    return this.#changes.active(() => this.#endError())
  }

  /**
   * Applies a command on every replica, in the same order everywhere. Resolves with the result of `apply` on this node,
   * or rejects with the error that it threw. With a majority as quorum, the command is then committed. Otherwise
   * `applied` of the error says what became of the command. Rejects with NoQuorumError if too few nodes are present,
   * with ResultUnknownError if a membership change lost the result, with CommandOutdatedError if this node was cut off,
   * and with ClosedError if this replica ends before.
   *
   * `placed` is called earlier, if at all: the command comes before all that is submitted anywhere from then on. Only
   * the loss of this node can undo it.
   */
  submit(command: Bytes, placed?: () => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      const bytes = bytesOf('command', command)
      const isFull = this.#core.pending - this.#guests >= WAITING_COMMANDS_MAX
      if (isFull && this.#core.state !== 'closed') throw new QueueFullError(`${WAITING_COMMANDS_MAX} commands`)
      this.#submit(bytes, resolve, reject, placed)
    })
  }

  /** The same for a program that is no replica itself. These have limits of their own (apps/host-server.ts). */
  async submitForGuest(command: Uint8Array): Promise<Result> {
    this.#guests++
    try {
      return await new Promise((resolve, reject) => this.#submit(command, resolve, reject))
    } finally {
      this.#guests--
    }
  }

  #submit(
    bytes: Uint8Array,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    placed?: () => void,
  ): void {
    if (this.#core.state === 'closed') throw this.#endError('no')
    const limit = MAX_GROUP_MESSAGE_BYTES - COMMAND_OVERHEAD_BYTES
    if (bytes.length > limit) {
      const words = `commands have at most ${limit} bytes, not ${bytes.length}`
      throw callError(CsError.TOO_BIG, `submitting to '${this.name}'`, words)
    }
    this.#core.submit(bytes, resolve, error => rejectWith(reject, error), placed)
  }

  /** Resolves when this replica has applied every command that was answered anywhere before the call. */
  async sync(): Promise<void> {
    if (this.#core.state === 'closed') throw this.#endError()
    return new Promise((resolve, reject) => this.#core.sync(resolve, error => rejectWith(reject, error)))
  }

  /**
   * An administrator's order, for replicas with a majority as quorum that wait and whose `obstacle` will not go away:
   * they continue with the best state that is there, or begin a new one, and the nodes that are there vote from now on.
   * What missing nodes have committed is lost, also when they come back. False if there is no need.
   */
  begin(): boolean {
    return this.#core.begin?.() ?? false
  }

  /**
   * With a majority as quorum: resolves when the node is a voter. It needs a replica first. Changes of voters wait for
   * each other, and for a quorum as commands do; `applied` of the error says what became of this one.
   */
  addVoter(nodeId: number): Promise<void> {
    return this.#setVoter(nodeId, true)
  }

  /** With a majority as quorum: resolves when the node is no voter. Its replica, if there is one, continues. */
  removeVoter(nodeId: number): Promise<void> {
    return this.#setVoter(nodeId, false)
  }

  async #setVoter(nodeId: number, isVoter: boolean): Promise<void> {
    checkWhole('nodeId', nodeId, 1, U32_MAX)
    const core = this.#core
    if (core.state === 'closed') throw this.#endError('no')
    if (core.setVoter === undefined) {
      throw callError(
        CsError.NOT_SUPPORTED,
        `the voters of '${this.name}'`,
        'there are none without a majority as quorum',
      )
    }
    return new Promise((resolve, reject) => core.setVoter?.(nodeId, isVoter, resolve, reject))
  }

  /** Leaves; the other replicas continue. */
  async close(): Promise<void> {
    await this.#groups.leave()
    this.#close(new ClosedError(`the replica '${this.name}'`))
    await this.#directory?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** For `replicate`. */
  async join(): Promise<void> {
    try {
      await this.#join()
    } catch (error) {
      await this.#groups.leaveReplicas().catch(() => {})
      throw error
    }
  }

  async #join(): Promise<void> {
    const core = this.#core
    if (core instanceof UpgradingReplica) await this.#groups.joinCommitted(() => core.confirmByMessage())
    else await this.#groups.join('agreed')
  }

  async #ended(error: Error | undefined): Promise<void> {
    this.#failure ??= error
    this.#close(this.#endError())
    // The program may want to join again when it is told.
    await this.#groups.leaveReplicas().catch(() => {})
    this.#options.onEnd?.(this.#failure, this)
  }

  #close(error: Error): void {
    if (error instanceof ClusterError) error.applied ??= 'unknown'
    this.#core.close(error)
    this.#directory?.close().catch(() => {})
  }

  /** `applied`: for a command that comes too late. */
  #endError(applied?: 'no'): Error {
    const error = this.#failure ?? new ClosedError(`the replica '${this.name}'`)
    if (applied === undefined || !(error instanceof ClusterError)) return error
    const late = this.#failure === undefined ? error : new ClusterError(error.number, error.message, { cause: error })
    late.applied = applied
    return late
  }

  /** The program's machine threw an error in `snapshot` or `restore`. The other replicas continue without this one. */
  #failed(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : String(cause)
    this.#failure ??=
      cause instanceof ClusterError
        ? cause
        : new ClusterError(
            CsError.FAILED_OPERATION,
            `the state machine of the replica '${this.name}' has failed: ${reason}`,
            { cause },
          )
    this.#close(this.#failure)
    this.#groups.leave().catch(() => {})
  }
}

/**
 * Without a quorum, calls are refused at once. A program that tries again without a pause must not keep the event loop
 * from hearing that the quorum is back.
 */
function rejectWith(reject: (error: unknown) => void, error: unknown): void {
  if (error instanceof NoQuorumError) setImmediate(reject, error)
  else reject(error)
}
