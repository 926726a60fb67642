// `replicate()`: the public API of replicated state machines. The application provides `apply`, `snapshot` and
// `restore`, and calls `submit`. algorithm.ts chooses the algorithm, and driver.ts runs it. docs/reference/library.md
// states the guarantees, including those for partitions that merge.

import { CsError } from '../../base/cs-errors.js'
import { type Bytes, bytesOf, checkWhole, U32_MAX } from '../core/arguments.js'
import { callError } from '../core/errors.js'
import type { Member } from '../core/events.js'
import type { ClusterHandle } from '../core/handle.js'
import { type AlgorithmOptions, createAlgorithm } from './algorithm.js'
import { checkReplicate, checkSnapshot, configuredVoters, isMajority, quorumOf } from './arguments.js'
import { relayCommand, submitCommand, syncReplica } from './commands.js'
import { ReplicaDriver } from './driver.js'
import type { ReplicaObstacle } from './machine/blocking-reason.js'
import type { Discarded, GivenSnapshot, ReplicaState, StateMachine } from './machine/types.js'
import { type DiskOptions, openReplicaDirectory } from './storage/open.js'

/** A replica with any result type. */
export type AnyReplica = Pick<Replica<unknown>, keyof Replica<unknown>>

export interface ReplicaOptions extends DiskOptions {
  /**
   * How many nodes must hold the state for commands to be applied. A side of a partition with fewer nodes is read-only.
   * 'majority' means more than half of the configured nodes; an acknowledged command is then never lost. Without this
   * option, every side continues on its own.
   */
  readonly quorum?: number | 'majority'
  /**
   * With 'majority': the voters follow the configuration, and nodes with `shared_state: no` have no vote. Without this
   * option, all configured nodes vote on a new state, and only `addVoter` and `removeVoter` change that.
   */
  readonly followConfiguration?: boolean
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

/** Joins the replicas of that name. Resolves when the join is delivered; the state may arrive later (see `active`). */
export async function replicate<Result>(
  cluster: ClusterHandle,
  name: string,
  machine: StateMachine<Result, GivenSnapshot>,
  options: ReplicaOptions = {},
): Promise<Replica<Result>> {
  checkReplicate(cluster, name, machine, options)
  await checkSnapshot(machine)
  const { quorum } = options
  const hasMajority = isMajority(cluster, quorumOf(cluster, quorum))
  const configured = options.followConfiguration ? await configuredVoters(cluster, hasMajority) : undefined
  const directory = await openReplicaDirectory(cluster, name, options, hasMajority)
  try {
    const replica = new Replica(cluster, name, { machine, quorum, configured, directory }, options)
    await replica.join()
    return replica
  } catch (error) {
    await directory?.close()
    throw error
  }
}

/** The open replicas of `replicate`, and whether the voters of each follow the configuration. */
export function applicationReplicas(cluster: ClusterHandle): Map<ReplicaDriver<unknown>, boolean> {
  return cluster.context.feature('application replicas', () => new Map())
}

export class Replica<Result> {
  readonly name: string
  readonly #driver: ReplicaDriver<Result>

  /** Created by `replicate`. */
  constructor(cluster: ClusterHandle, name: string, setup: AlgorithmOptions<Result>, options: ReplicaOptions) {
    this.name = name
    this.#driver = new ReplicaDriver(cluster, name, {
      create: output => createAlgorithm(cluster, setup, output),
      quorumTimeoutMs: options.quorumTimeoutMs,
      directory: setup.directory,
      path: options.directory,
      onChange: (state, members) => {
        if (state === 'closed') applicationReplicas(cluster).delete(this.#driver)
        else applicationReplicas(cluster).set(this.#driver, setup.configured !== undefined)
        options.onChange?.(state, members, this)
      },
      onEnd: error => options.onEnd?.(error, this),
      onDiscarded: lost => options.onDiscarded?.(lost, this),
    })
  }

  get state(): ReplicaState {
    return this.#driver.algorithm.state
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

  /**
   * Why this replica cannot write to its directory; undefined while it can. Other replicas continue without waiting for
   * it.
   */
  get diskError(): Error | undefined {
    return this.#driver.diskError
  }

  /** With a majority as quorum: why commits are blocked; undefined while they are not. */
  get blockingReason(): ReplicaObstacle | undefined {
    return this.#driver.algorithm.obstacle
  }

  /** @deprecated Use `blockingReason`. */
  get obstacle(): ReplicaObstacle | undefined {
    return this.blockingReason
  }

  /**
   * With a majority as quorum: the voting nodes, a majority of which must hold a command to commit it. Empty until the
   * replica has a state.
   */
  get voters(): readonly number[] {
    return this.#driver.algorithm.voters ?? []
  }

  /** Resolves when this replica holds the state and applies commands. Rejects if it closes first. */
  active(): Promise<void> {
    return this.#driver.active()
  }

  /**
   * Applies a command on every replica, in the same order everywhere. Resolves with the result of `apply` on this node,
   * or rejects with the error that it threw. With a majority as quorum, the command is then committed.
   *
   * Other errors say in `applied` whether the command took effect: NoQuorumError if too few nodes are present,
   * ResultUnknownError if a membership change lost the result, CommandOutdatedError if this node was partitioned, and
   * ClosedError if this replica closes first.
   *
   * `placed` may be called earlier, when the command is ordered before everything that any node submits from then on.
   * Only the loss of this node can undo that.
   */
  submit(command: Bytes, placed?: () => void): Promise<Result> {
    try {
      return submitCommand(this.#driver, bytesOf('command', command), placed)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * @internal
   * @deprecated Use `submit`. This variant does not count against the limit of pending commands.
   */
  submitForGuest(command: Uint8Array): Promise<Result> {
    return relayCommand(this.#driver, command)
  }

  /** Resolves when this replica has applied every command that was acknowledged on any node before the call. */
  sync(): Promise<void> {
    return syncReplica(this.#driver)
  }

  /**
   * Forced recovery, for replicas with a majority as quorum whose `blockingReason` persists. They continue with the
   * best available state, or start a new one, and the present nodes become the voters. Commands that only the missing
   * nodes have are lost, even if these nodes return. Returns false if no recovery is needed.
   */
  forceRecovery(): boolean {
    return this.#driver.algorithm.begin?.() ?? false
  }

  /** @deprecated Use `forceRecovery`. */
  begin(): boolean {
    return this.forceRecovery()
  }

  /**
   * With a majority as quorum: resolves when the node is a voter. The node needs a replica first. Changes of voters run
   * one at a time, and wait for a quorum as commands do. `applied` of an error says whether this one took effect.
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
    const { algorithm } = this.#driver
    if (this.#driver.isClosed) throw this.#driver.closeError('no')
    if (algorithm.setVoter === undefined) {
      const reason = 'voters exist only with a majority as quorum'
      throw callError(CsError.NOT_SUPPORTED, `the voters of '${this.name}'`, reason)
    }
    return new Promise((resolve, reject) => algorithm.setVoter?.(nodeId, isVoter, resolve, reject))
  }

  /** Leaves the group, after the other members have received the state if they lack it. */
  close(): Promise<void> {
    return this.#driver.leave()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * @internal
   * @deprecated `replicate` has already joined.
   */
  join(): Promise<void> {
    return this.#driver.joinAsLeaver()
  }
}
