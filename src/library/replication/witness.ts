// A vote for replicated state that is not kept here: with two machines and a witness, either machine may fail. In: a
// cluster, the name of the replicas. Out: a witness. What it may decide is in library/replication/consensus/choice.ts;
// what that means for users, in docs/library.md.

import { randomInt } from 'node:crypto'
import { ClosedError } from '../core/errors.js'
import type { Member } from '../core/events.js'
import type { ClusterHandle } from '../core/handle.js'
import { checkWitness } from './arguments.js'
import { ReplicaChanges } from './changes.js'
import { FIRST_WITNESS } from './consensus/replica-id.js'
import { passEvent, ReplicaGroups } from './groups.js'
import type { ReplicaObstacle } from './machine/blocking-reason.js'
import type { ReplicaState } from './machine/types.js'
import { MajorityReplica } from './majority/replica.js'
import { ReplicaTimeouts } from './timeouts.js'

export interface WitnessOptions {
  /** `state` or `members` has changed. The first calls come before `witness` resolves. */
  readonly onChange?: (state: ReplicaState, members: readonly Member[], witness: Witness) => void
  /** The witness has ended; with the reason if the program did not close it. */
  readonly onEnd?: (error: Error | undefined, witness: Witness) => void
}

/** Never called: a witness gets and gives no state. */
const NO_MACHINE = { apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => {} }

/** Votes for the replicas of that name, which have a majority as quorum. Resolves when they know. */
export async function witness(cluster: ClusterHandle, name: string, options: WitnessOptions = {}): Promise<Witness> {
  checkWitness(cluster, name, options)
  const joined = new Witness(cluster, name, options)
  await joined.join()
  return joined
}

export class Witness {
  readonly name: string
  readonly #options: WitnessOptions
  readonly #groups: ReplicaGroups
  readonly #core: MajorityReplica<undefined>
  readonly #patience: ReplicaTimeouts
  readonly #changes: ReplicaChanges
  #failure: Error | undefined

  /** Created by `witness`. */
  constructor(cluster: ClusterHandle, name: string, options: WitnessOptions) {
    this.name = name
    this.#options = options
    this.#groups = new ReplicaGroups(cluster, name, {
      take: () => this.#core.take(),
      event: event => passEvent(this.#core, event),
      ended: error => this.#ended(error),
    })
    this.#core = new MajorityReplica({
      self: { nodeId: cluster.nodeId, pid: process.pid },
      incarnation: FIRST_WITNESS + randomInt(FIRST_WITNESS),
      machine: NO_MACHINE,
      configured: cluster.nodes,
      output: {
        wake: () => this.#groups.wake(),
        changed: () => {
          this.#patience.review()
          this.#changes.review()
        },
        discarded: () => {},
        failed: error => this.#failed(error as Error),
      },
    })
    this.#patience = new ReplicaTimeouts(this.#core, {
      quorumTimeoutMs: Number.POSITIVE_INFINITY,
      replicas: () => this.#groups.replicas,
      report: (level, words) => cluster.context.log(level, `The replicas '${name}' ${words}.`),
    })
    this.#changes = new ReplicaChanges(this.#core, (state, members) => options.onChange?.(state, members, this))
  }

  /** As that of a replica: `active` when it votes and commands are committed. */
  get state(): ReplicaState {
    return this.#core.state
  }

  /** All replicas and witnesses. */
  get members(): readonly Member[] {
    return this.#core.members
  }

  /** The nodes of which more than half must hold a command. Empty before it knows them. */
  get voters(): readonly number[] {
    return this.#core.voters
  }

  /** Why no command is committed; undefined while commands are. */
  get obstacle(): ReplicaObstacle | undefined {
    return this.#core.obstacle
  }

  /** Resolves when it votes and commands are committed; rejects if it ends before that. */
  active(): Promise<void> {
    return this.#changes.active(() => this.#endError)
  }

  /** Leaves; the replicas continue if enough of them are there. */
  async close(): Promise<void> {
    await this.#groups.leave()
    this.#core.close(this.#endError)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** For `witness`. */
  async join(): Promise<void> {
    try {
      await this.#groups.joinCommitted(() => this.#core.confirmByMessage())
    } catch (error) {
      await this.#groups.leaveReplicas().catch(() => {})
      throw error
    }
  }

  get #endError(): Error {
    return this.#failure ?? new ClosedError(`the witness of '${this.name}'`)
  }

  async #ended(error: Error | undefined): Promise<void> {
    this.#failure ??= error
    this.#core.close(this.#endError)
    await this.#groups.leaveReplicas().catch(() => {})
    this.#options.onEnd?.(this.#failure, this)
  }

  /** The state is of a kind that has no witnesses. */
  #failed(error: Error): void {
    this.#failure ??= error
    this.#core.close(error)
    this.#groups.leave().catch(() => {})
  }
}
