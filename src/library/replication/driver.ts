// Runs a replication algorithm on a cluster: it connects the pure algorithm to its process groups, its timers and the
// log, and closes it. Commands do not pass through the driver. `Replica`, `Witness` and the coordination services each
// own a driver, and call its algorithm directly.

import { CsError } from '../../base/cs-errors.js'
import { ClosedError, ClusterError } from '../core/errors.js'
import type { Member } from '../core/events.js'
import type { ClusterHandle } from '../core/handle.js'
import { ReplicaChanges } from './changes.js'
import { ReplicaGroups } from './groups.js'
import { replicaLogMessages } from './log-messages.js'
import type { Discarded, ReplicaOutput, ReplicaState, ReplicationAlgorithm } from './machine/types.js'
import type { ReplicaDirectory } from './storage/directory.js'
import { ReplicaTimeouts } from './timeouts.js'

const QUORUM_TIMEOUT_MS = 10_000

export interface ReplicaDriverOptions<Result> {
  readonly create: (output: ReplicaOutput) => ReplicationAlgorithm<Result>
  /** A witness has no state and no commands. */
  readonly isWitness?: true
  readonly quorumTimeoutMs?: number | undefined
  /** The driver closes it. `path` is for log messages. */
  readonly directory?: ReplicaDirectory | undefined
  readonly path?: string | undefined
  readonly onChange: (state: ReplicaState, members: readonly Member[]) => void
  /** The replica has left its groups. `error` is undefined after `close`. */
  readonly onEnd: (error: Error | undefined) => void
  readonly onDiscarded?: (lost: Discarded) => void
}

export class ReplicaDriver<Result> {
  readonly name: string
  /** The result of `create`. It receives membership changes and timeouts, even after it has a successor. */
  readonly front: ReplicationAlgorithm<Result>
  /** Why the directory cannot be written; undefined while it can. */
  diskError: Error | undefined
  /** Pending commands that were submitted for other processes. They do not count against the limit of this one. */
  relayedCommands = 0
  readonly #options: ReplicaDriverOptions<Result>
  readonly #groups: ReplicaGroups
  readonly #timeouts: ReplicaTimeouts
  readonly #changes: ReplicaChanges
  #failure: Error | undefined

  constructor(cluster: ClusterHandle, name: string, options: ReplicaDriverOptions<Result>) {
    this.name = name
    this.#options = options
    this.#groups = new ReplicaGroups(cluster, name, this, error => this.#ended(error))
    this.front = options.create(this.#output(cluster))
    this.#timeouts = new ReplicaTimeouts(this.front, {
      quorumTimeoutMs: options.quorumTimeoutMs ?? QUORUM_TIMEOUT_MS,
      replicas: () => this.#groups.replicas,
      report: (level, text) => cluster.context.log(level, `The replicas '${name}' ${text}.`),
    })
    this.#changes = new ReplicaChanges(this.front, options.onChange)
  }

  #output(cluster: ClusterHandle): ReplicaOutput {
    const { isWitness, path, onDiscarded } = this.#options
    const output: ReplicaOutput = {
      wake: () => this.#groups.wake(),
      changed: () => {
        this.#timeouts.review()
        this.#changes.review()
      },
      discarded: lost => onDiscarded?.(lost),
      failed: error => this.#failed(error),
    }
    if (isWitness) return output
    const messages = replicaLogMessages(cluster, this.name, path)
    const diskTroubled = (error: Error | undefined): void => {
      this.diskError = error
      messages.diskTroubled(error)
    }
    return { ...messages, ...output, diskTroubled }
  }

  /** The algorithm that takes commands. */
  get algorithm(): ReplicationAlgorithm<Result> {
    return this.front.successor ?? this.front
  }

  /** Resolves when the join is delivered. The state may arrive later. */
  async join(): Promise<void> {
    try {
      await this.#groups.join()
    } catch (error) {
      await this.#groups.leaveReplicas().catch(() => {})
      throw error
    }
  }

  /** Resolves when the state is `active`, and rejects if the replica closes first. */
  active(): Promise<void> {
    return this.#changes.active(() => this.closeError())
  }

  async close(): Promise<void> {
    await this.#groups.leave()
    this.#close(this.#closedError())
    await this.#options.directory?.close()
  }

  /** Why the replica is closed. `applied` is for a command that was submitted afterwards. */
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
    // The owner may join again as soon as it is notified.
    await this.#groups.leaveReplicas().catch(() => {})
    this.#options.onEnd(this.#failure)
  }

  #close(error: Error): void {
    if (error instanceof ClusterError && !this.#options.isWitness) error.applied ??= 'unknown'
    this.front.close(error)
    this.#options.directory?.close().catch(() => {})
  }

  /** For example, the state machine threw in `snapshot` or `restore`. The other replicas continue without this one. */
  #failed(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : String(cause)
    const message = `the state machine of the replica '${this.name}' has failed: ${reason}`
    this.#failure ??=
      cause instanceof ClusterError ? cause : new ClusterError(CsError.FAILED_OPERATION, message, { cause })
    this.#close(this.#failure)
    this.#groups.leave().catch(() => {})
  }
}
