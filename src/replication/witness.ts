// `witness()`: a voter that stores no state. With two replicas and a witness, either replica may fail. The rules for
// its vote are in consensus/election/choice.ts, and docs/reference/library.md explains them for users.

import { randomInt } from 'node:crypto'
import { PACKAGE_VERSION } from '../base/version.js'
import type { Member } from '../connection/core/events.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { KeptOutWatch } from '../connection/core/kept-out-watch.js'
import { checkWitness } from './arguments.js'
import { MACHINE_VERSION_MAX } from './consensus/feature-rules.js'
import { FIRST_WITNESS } from './consensus/replica-id.js'
import { ReplicaDriver } from './driver.js'
import { checkDefaultFolder } from './guarantees.js'
import type { ReplicaObstacle } from './machine/blocking-reason.js'
import type { ReplicaState } from './machine/types.js'
import { MajorityReplica } from './majority/replica.js'
import { predecessorLeft, RestartingDriver } from './restarting-driver.js'

/** The callbacks of `witness`. */
export interface WitnessOptions {
  /** `state` or `members` has changed. The first calls come before `witness` resolves. */
  readonly onChange?: (state: ReplicaState, members: readonly Member[], witness: Witness) => void
  /** The witness has closed. `error` is the reason, unless the application called `close`. */
  readonly onEnd?: (error: Error | undefined, witness: Witness) => void
}

/** Never called, because a witness neither receives nor sends a state. */
const NO_MACHINE = { apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => {} }

/**
 * Runs a voter that holds no state, so that a state with two replicas survives the failure of either. The replicas of
 * that name must have a majority as quorum, and `fsync: false` or `memoryOnly`. Resolves when the join is delivered.
 *
 * @example
 * ```ts
 * import { connect, witness } from 'corosync-ts'
 *
 * const voter = await witness(await connect(), 'counter')
 * await voter.active()
 * ```
 */
export async function witness(cluster: ClusterHandle, name: string, options: WitnessOptions = {}): Promise<Witness> {
  checkWitness(cluster, name, options)
  if (cluster.context.reconnector?.mustWait) await cluster.context.reconnector.wait()
  await predecessorLeft(cluster, name)
  await checkDefaultFolder(cluster, name, 'a witness')
  const joined = new Witness(cluster, name, options)
  await joined.join()
  return joined
}

/** A voter without state or disk, from `witness`. */
export class Witness {
  /** The name of the replicas for which it votes. */
  readonly name: string
  readonly #drivers: RestartingDriver<undefined>

  /** Created by `witness`. */
  constructor(cluster: ClusterHandle, name: string, options: WitnessOptions) {
    this.name = name
    this.#drivers = new RestartingDriver(cluster, {
      create: callbacks =>
        new ReplicaDriver(cluster, name, {
          ...callbacks,
          create: output =>
            new MajorityReplica({
              self: { nodeId: cluster.nodeId, pid: process.pid },
              incarnation: FIRST_WITNESS + randomInt(FIRST_WITNESS),
              machine: NO_MACHINE,
              versions: { supported: MACHINE_VERSION_MAX, release: PACKAGE_VERSION, clock: cluster.context.timers },
              configured: cluster.nodes,
              keptOut: KeptOutWatch.of(cluster),
              output,
            }),
          isWitness: true,
          quorumTimeoutMs: Number.POSITIVE_INFINITY,
        }),
      onChange: (state, members) => options.onChange?.(state, members, this),
      onEnd: error => options.onEnd?.(error, this),
    })
  }

  get #driver(): ReplicaDriver<undefined> {
    return this.#drivers.current
  }

  /** Like the state of a replica: `active` when it votes and commands are committed. */
  get state(): ReplicaState {
    return this.#drivers.state
  }

  /** All replicas and witnesses. */
  get members(): readonly Member[] {
    return this.#driver.algorithm.members
  }

  /**
   * The voting nodes, a majority of which must hold a command to commit it. Empty until the witness has learned them.
   */
  get voters(): readonly number[] {
    return this.#driver.algorithm.voters ?? []
  }

  /** Why commits are blocked; undefined while they are not. */
  get blockingReason(): ReplicaObstacle | undefined {
    return this.#driver.algorithm.blockingReason
  }

  /** Resolves when the witness votes and commands are being committed. Rejects if the witness closes first. */
  active(): Promise<void> {
    return this.#drivers.active()
  }

  /** Leaves the group. The replicas continue if they still have a majority. */
  close(): Promise<void> {
    return this.#drivers.leave()
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal */
  join(): Promise<void> {
    return this.#drivers.join()
  }
}
