// `replicate()`: the public API of replicated state machines. The application provides `apply`, `snapshot` and
// `restore`, and calls `submit`. algorithm.ts chooses the algorithm, and driver.ts runs it. docs/reference/library.md
// states the guarantees, including those for partitions that merge.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { CsError } from '../base/cs-errors.js'
import { abortable } from '../connection/core/abortable.js'
import { callError } from '../connection/core/errors.js'
import type { Member } from '../connection/core/events.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { argumentBytes, type Bytes, checkWhole, U32_MAX } from '../connection/core/validation/arguments.js'
import { CALL_CHECKS, type CallOptions } from '../connection/core/validation/call-options.js'
import { checkOptions } from '../connection/core/validation/options.js'
import { type AlgorithmOptions, createAlgorithm } from './algorithm.js'
import { ApplicationMachine } from './application/machine.js'
import type { Snapshot, StateMachine } from './application/types.js'
import { declaredVersions } from './application/versions.js'
import { checkReplicate, checkSubmitOptions } from './arguments.js'
import { abortableCommand, submitCommand } from './commands.js'
import { ReplicaDriver } from './driver.js'
import { finalizeReplicas, upgradingApplication } from './finalize.js'
import { guaranteesOf } from './guarantees.js'
import { LastSnapshot } from './last-snapshot.js'
import type { ReplicaObstacle } from './machine/blocking-reason.js'
import type { Discarded, ReplicaState } from './machine/types.js'
import { ReplicaComparison } from './outcome-comparison.js'
import { Registration } from './registry.js'
import { predecessorLeft, RestartingDriver } from './restarting-driver.js'
import { applicationDiskOf } from './storage/default-folder.js'
import type { ReplicaDirectory } from './storage/directory.js'
import { type DiskOptions, openReplicaDirectory } from './storage/open.js'
import type { Verification } from './verifier.js'
import { WantedVoters } from './wanted-voters.js'

/** A replica with any result type. */
export type AnyReplica = Pick<Replica<unknown>, keyof Replica<unknown>>

/** The options of `replicate`: the quorum, storage on disk, and callbacks. */
export interface ReplicaOptions extends DiskOptions {
  /**
   * How many nodes must hold the state for commands to be applied. A side of a partition with fewer nodes is read-only.
   * The default, 'majority', means more than half of the voters; an acknowledged command then survives the failure of
   * a minority. With 0, every side continues on its own. A configuration without a nodelist needs a number.
   */
  readonly quorum?: number | 'majority'
  /**
   * With a majority as quorum: which nodes vote. By default, the voters follow the node list. With true, nodes with
   * `shared_state: no` have no vote. With false, all listed nodes vote on a new state, and only `addVoter` and
   * `removeVoter` change that. It must be the same for all replicas of a state.
   */
  readonly followConfiguration?: boolean
  /**
   * While this replica runs, the log does not rise above this version until `finalizeUpgrade` is called. Until then you
   * can roll back to code that supports only that version. It needs the state machine's `supportedVersion`.
   */
  readonly holdVersion?: number
  // Figures: replication/driver.ts: QUORUM_TIMEOUT_MS
  /** How long commands wait for a missing quorum (default: 10 seconds). After that, `submit` rejects immediately. */
  readonly quorumTimeoutMs?: number
  /**
   * Without a majority as quorum: reports the commands that this replica loses when a partition merges and the state of
   * the other side wins. Called before `restore`.
   */
  readonly onDiscarded?: (lost: Discarded, replica: AnyReplica) => void
  /** `state` or `members` has changed. The first calls come before `replicate` resolves. */
  readonly onChange?: (state: ReplicaState, members: readonly Member[], replica: AnyReplica) => void
  /** The replica has closed. `error` is the reason, unless the application called `close`. */
  readonly onEnd?: (error: Error | undefined, replica: AnyReplica) => void
}

/** The options of `submit`. */
export interface SubmitOptions extends CallOptions {
  /**
   * May be called before the result, when the command is ordered before everything that any node submits from then on.
   * Only the loss of this node can undo that.
   */
  readonly placed?: (() => void) | undefined
}

/**
 * Runs a replica of your own state machine. All replicas of that name apply the same commands in the same order.
 * Resolves when this one has joined; await its `active()` for the state.
 *
 * By default, a command is acknowledged when a majority has it on disk, so it survives partitions and the failure of
 * all nodes. The state is in `directory`, or else in the node's `stateDir`; with neither, pass `memoryOnly`. With
 * `quorum: 0`, every side of a partition accepts commands, and all but one side lose theirs when they merge.
 *
 * The state machine must start with the same state on all nodes. Load initial data with commands, or restore a backup.
 *
 * Replicas use the process groups `NAME` and `replicas of NAME`. Other members of `NAME` can delay the first start.
 *
 * @throws `ReplicaFilesError` if the directory cannot be used, for example because another replica has it.
 * @example
 * ```ts
 * import { connect, replicate } from 'corosync-ts'
 *
 * let total = 0
 * const decode = (bytes: Uint8Array): number => Number(new TextDecoder().decode(bytes))
 * const counter = {
 *   apply: (command: Uint8Array) => (total += decode(command)),
 *   snapshot: () => String(total),
 *   restore: (snapshot: Uint8Array) => (total = decode(snapshot)),
 * }
 * const replica = await replicate(await connect(), 'counter', counter, { directory: '/var/lib/myapp/counter' })
 * await replica.active()
 * console.log(await replica.submit('5')) // the new total
 * ```
 */
export async function replicate<Result>(
  cluster: ClusterHandle,
  name: string,
  machine: StateMachine<Result, Snapshot>,
  options: ReplicaOptions = {},
): Promise<Replica<Result>> {
  checkReplicate(cluster, name, machine, options)
  const adapted = new ApplicationMachine(machine, {
    timers: cluster.context.timers,
    nextTurn,
    log: (level, text) =>
      cluster.context[level === 'notice' ? 'log' : 'alert'](level, `The replica '${name}' ${text}.`),
  })
  const checked = adapted.checkSnapshot(options.holdVersion)
  // No replica exists yet that could fail readiness, so only the log can tell why this call does not return.
  adapted.calls.await('snapshot', checked)
  await checked
  if (cluster.context.reconnector?.mustWait) await cluster.context.reconnector.wait()
  await predecessorLeft(cluster, name)
  const { quorum, hasMajority, path, fsync } = await guaranteesOf(cluster, name, options)
  const declared = declaredVersions(machine, options, hasMajority)
  const versions = declared && { ...declared, loggedTimeMs: (): number => adapted.timeMs }
  const configured = hasMajority ? await WantedVoters.of(cluster, name, options.followConfiguration) : undefined
  const openDirectory = async (): Promise<ReplicaDirectory | undefined> =>
    path === undefined ? undefined : openReplicaDirectory(cluster, name, path, fsync)
  const directory = await openDirectory()
  try {
    if (path !== undefined) await applicationDiskOf(cluster).stored?.opened(name, path)
    const replica = new Replica(
      cluster,
      name,
      { machine: adapted, versions, quorum, configured, directory },
      options,
      openDirectory,
    )
    await replica.join()
    return replica
  } catch (error) {
    await directory?.close()
    throw error
  }
}

/**
 * One replica of a state machine, from `replicate`. Change the state with `submit`. Read it directly from your state
 * machine, after `sync` if the read must include the acknowledged writes of other nodes.
 */
export class Replica<Result> {
  /** The name that all replicas of this state share. */
  readonly name: string
  readonly #drivers: RestartingDriver<Result>
  /** That of the latest driver. */
  #comparison!: ReplicaComparison
  readonly #machine: ApplicationMachine<Result>
  readonly #cluster: ClusterHandle
  readonly #registration: Registration
  readonly #wanted: WantedVoters | undefined

  /** @internal Created by `replicate`. `reopen` opens the directory again after an outage. */
  constructor(
    cluster: ClusterHandle,
    name: string,
    setup: AlgorithmOptions<Result> & {
      readonly machine: ApplicationMachine<Result>
      readonly configured: WantedVoters | undefined
    },
    options: ReplicaOptions,
    reopen?: () => Promise<ReplicaDirectory | undefined>,
  ) {
    const { machine } = setup
    this.#wanted = setup.configured
    let { directory } = setup
    this.name = name
    this.#machine = machine
    this.#cluster = cluster
    this.#registration = new Registration(cluster, name)
    this.#drivers = new RestartingDriver(cluster, {
      create: callbacks => {
        const comparison = new ReplicaComparison(cluster, name, machine)
        const driver = new ReplicaDriver(cluster, name, {
          ...callbacks,
          create: output => createAlgorithm(cluster, { ...setup, name, directory }, comparison.extend(output)),
          quorumTimeoutMs: options.quorumTimeoutMs,
          directory,
          lastSnapshot: directory && new LastSnapshot(machine, directory, cluster.context.timers),
          path: directory?.path,
          onDiscarded: lost => options.onDiscarded?.(lost, this),
        })
        comparison.attach(driver, this.#comparison)
        this.#comparison = comparison
        return driver
      },
      prepare: async () => {
        await machine.settled()
        directory = await reopen?.()
      },
      onChange: (state, members) => {
        this.#registration.changed(
          { driver: this.#driver, comparison: this.#comparison, machine, wanted: this.#wanted },
          state === 'closed',
        )
        this.#wanted?.membersChanged(this.#driver.presence, members)
        options.onChange?.(state, members, this)
      },
      onEnd: error => {
        machine.close()
        this.#registration.ended(error)
        options.onEnd?.(error, this)
      },
    })
  }

  get #driver(): ReplicaDriver<Result> {
    return this.#drivers.current
  }

  /** Whether this replica holds the state and applies commands. `onChange` reports each change. */
  get state(): ReplicaState {
    return this.#drivers.state
  }

  /** All replicas, including those that do not have the state yet. */
  get members(): readonly Member[] {
    return this.#driver.algorithm.members
  }

  /** The replicas that hold the state; empty during an election. */
  get established(): readonly Member[] {
    return this.#driver.algorithm.established
  }

  /** Number of commands in the history of the state. */
  get index(): number {
    return this.#driver.algorithm.index
  }

  /** The version of the log, as far as this replica has applied it. See `supportedVersion` of the state machine. */
  get version(): number {
    return this.#machine.version
  }

  /**
   * Why this replica cannot write to its directory; undefined while it can. Other replicas continue without waiting for
   * it.
   */
  get diskError(): Error | undefined {
    return this.#driver.diskError
  }

  /** With a majority as quorum: why commits are blocked; undefined while they are not, and once it is closed. */
  get blockingReason(): ReplicaObstacle | undefined {
    return this.#driver.isClosed ? undefined : this.#driver.algorithm.blockingReason
  }

  /**
   * With a majority as quorum: the voting nodes, a majority of which must hold a command to commit it. Empty until the
   * replica has a state.
   */
  get voters(): readonly number[] {
    return this.#driver.algorithm.voters ?? []
  }

  /**
   * Resolves when this replica holds the state and applies commands. With `fsync`, a voter has then also stored the
   * state, and its vote counts. Rejects if the replica closes first.
   */
  active(): Promise<void> {
    return this.#drivers.active()
  }

  /**
   * Applies a command on every replica, in the same order everywhere. Resolves with the result of `apply` on this node,
   * or rejects with the error that it threw. With a majority as quorum, the command is then committed. The errors below
   * say in `applied` whether the command took effect.
   *
   * A function as the second argument is the option `placed`.
   *
   * @throws `NoQuorumError` if too few nodes are present.
   * @throws `CommandOutdatedError` if the command was in flight when this node was partitioned.
   * @throws `ResultUnknownError` if the result was lost in a membership change or a loss of quorum, or if `signal`
   * aborted after the command was sent.
   * @throws `QueueFullError` if too many commands are pending.
   * @throws `ClosedError` if this replica closes first.
   */
  submit(command: Bytes, options?: SubmitOptions | (() => void)): Promise<Result> {
    try {
      const bytes = argumentBytes('command', command)
      const isPlaced = typeof options === 'function'
      if (!isPlaced && options !== undefined && options !== null) checkSubmitOptions(options)
      const placed = isPlaced ? options : (options?.placed ?? undefined)
      const signal = isPlaced ? undefined : options?.signal
      if (signal) return abortableCommand(bytes, { signal, placed }, act => this.#drivers.write(act, bytes.length))
      return this.#drivers.write(driver => submitCommand(driver, bytes, placed), bytes.length)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * Resolves when this replica has applied every command that was acknowledged on any node before the call. An
   * asynchronous state machine also needs it after `active`, because it may still be applying earlier commands.
   */
  sync(): Promise<void> {
    return this.#drivers.sync()
  }

  /**
   * Raises the log to this state machine's `supportedVersion`, in spite of holds and, with `fsync`, of voters that have
   * never run a replica. No replica can return to older code afterwards. Resolves when this replica has that version.
   * Rejects with CS_ERR_TRY_AGAIN, and changes nothing, if a replica runs older code, or a voter is down or has stopped
   * its replica.
   */
  async finalizeUpgrade(): Promise<void> {
    if (!this.#machine.declaresVersion) {
      const reason = 'its state machine has no supportedVersion'
      throw callError(CsError.NOT_SUPPORTED, `finalizing the upgrade of '${this.name}'`, reason)
    }
    if (this.state === 'closed') throw this.#driver.closeError('no')
    const replica = upgradingApplication(() => this.#driver)
    await finalizeReplicas(this.#cluster, [[this.name, replica]], reasons => reasons.map(([, reason]) => reason))
    await this.sync()
  }

  /**
   * Checks that the replicas have the same state after the same command, while commands continue. Each one hashes its
   * `digest()`, or else its snapshot. Use it in tests, after a restart, to find an `apply` that is not deterministic.
   * It needs a majority as quorum, and stops no replica. A difference makes `health` critical until a later call finds
   * those nodes equal. Meanwhile, replicas that differ from a majority leave transfers and backups to the others.
   *
   * Commands wait on each replica until its snapshot calls `release` or ends. The result is not stored, so call it
   * again after all replicas have stopped.
   *
   * @throws `ClusterError` with the code `CS_ERR_BAD_OPERATION` if the states differ. It names the groups of nodes.
   * @throws `ClusterError` with the code `CS_ERR_TRY_AGAIN` without a quorum, or if no other replica has replied.
   */
  async verify(options?: CallOptions): Promise<Verification> {
    if (options !== undefined) checkOptions(options, CALL_CHECKS, 'verify', { isStrict: true })
    if (this.#driver.algorithm.control === undefined)
      throw callError(CsError.NOT_SUPPORTED, `verifying '${this.name}'`, "verify requires quorum 'majority'")
    return abortable(options?.signal, async () => {
      // This also waits for the driver that follows an outage.
      await this.sync()
      return this.#comparison.verifier.verify(options?.signal)
    })
  }

  /**
   * Forced recovery, for replicas with a majority as quorum whose `blockingReason` persists. They continue with the
   * best available state, or start a new one, and the present nodes become the voters. Commands that only the missing
   * nodes have are lost, even if these nodes return. Returns false if no recovery is needed. A membership change
   * cancels the recovery; call it again then.
   */
  forceRecovery(): boolean {
    return this.#driver.algorithm.forceRecovery?.() ?? false
  }

  /**
   * With a majority as quorum: resolves when the node is a voter. The node needs a replica first. Changes of voters run
   * one at a time, and wait for a quorum as commands do. `applied` of an error says whether this one took effect. A
   * change against the node list needs `followConfiguration: false`.
   */
  addVoter(nodeId: number): Promise<void> {
    return this.#setVoter(nodeId, true)
  }

  /** With a majority as quorum: resolves when the node is no longer a voter. Its replica, if any, keeps running. */
  removeVoter(nodeId: number): Promise<void> {
    return this.#setVoter(nodeId, false)
  }

  async #setVoter(nodeId: number, isVoter: boolean): Promise<void> {
    checkWhole('nodeId', nodeId, 1, U32_MAX)
    return this.#drivers.write(driver => this.#submitVoter(driver, nodeId, isVoter))
  }

  async #submitVoter(driver: ReplicaDriver<Result>, nodeId: number, isVoter: boolean): Promise<void> {
    const { algorithm } = driver
    if (driver.isClosed) throw driver.closeError('no')
    if (algorithm.setVoter === undefined) {
      const reason = "voters require quorum 'majority'"
      throw callError(CsError.NOT_SUPPORTED, `the voters of '${this.name}'`, reason)
    }
    this.#wanted?.checkChange(nodeId, isVoter)
    return new Promise((resolve, reject) => algorithm.setVoter?.(nodeId, isVoter, resolve, reject))
  }

  /**
   * Hands the state over to the members that lack it, stores a snapshot in the directory, and leaves the group. If the
   * disk hangs, the directory stays locked until its writes complete.
   */
  close(): Promise<void> {
    this.#registration.closed()
    return this.#drivers.leave()
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal */
  async join(): Promise<void> {
    await this.#drivers.join()
    this.#registration.joined()
  }
}
