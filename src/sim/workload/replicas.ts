// The workload of replicated state machines. Each node runs one replica on the library's core and the node's process
// groups. It submits commands, leaves, and restarts without its in-memory state. Replica states and client results go
// to the checkers. Must not depend on when commands are acknowledged; each kind of replica has its own file.

import type { SimHost } from '../host.js'
import type { ReplicaPlan } from '../scenario.js'
import { chooseGapMs } from './gap.js'
import { RETRY_MS, type ReplicaSender, type SendingReplica } from './replica-sender.js'
import type { Workload, WorkloadContext } from './types.js'

/** The first replica pid. Clients of the other workloads have lower pids. */
const FIRST_PID = 1_000_000
/** The maximum number of pending commands per replica. */
export const MAX_PENDING = 50
/** The mean delay between a replica's exit and the start of its successor. */
const RETURN_MS = 300

export interface SimReplica extends SendingReplica {
  readonly sender: ReplicaSender
  readonly core: SendingReplica['core'] & { readonly state: string }
  /** Submits a command. Returns false while too many are pending. */
  submit(): boolean
  leave(): boolean
  /** Stops the replica without calling its node, which may be gone. */
  end(): void
}

export interface ReplicaKind<Replica extends SimReplica> {
  begin(host: SimHost, pid: number): Replica
  /** A node has crashed or left. */
  nodeEnded?(): void
  /** Whether every command has completed, and every replica that can hold the state does. */
  isDrained(living: readonly Replica[]): boolean
  finish(living: readonly Replica[]): void
}

export class ReplicaWorkload<Replica extends SimReplica> implements Workload {
  accepted = 0
  readonly #context: WorkloadContext
  readonly #plan: ReplicaPlan
  readonly #kind: ReplicaKind<Replica>
  /** The replica of each host, which is either running or about to be replaced. */
  readonly #replicas: (Replica | undefined)[]
  #nextPid = FIRST_PID
  #churn = true
  #stopped = false

  constructor(context: WorkloadContext, plan: ReplicaPlan, kind: ReplicaKind<Replica>) {
    this.#context = context
    this.#plan = plan
    this.#kind = kind
    this.#replicas = context.hosts.map(() => undefined)
  }

  hostStarted(now: number, host: SimHost): void {
    this.#again(now, host, host.incarnation, this.#context.prng.exponential(this.#plan.gapMs))
  }

  hostLeaving(host: SimHost): void {
    const replica = this.#replicas[host.index]
    this.hostEnded(host)
    replica?.connection.close()
  }

  hostEnded(host: SimHost): void {
    this.#kind.nodeEnded?.()
    this.#replicas[host.index]?.end()
    this.#replicas[host.index] = undefined
  }

  settled(): void {
    this.#churn = false
  }

  stop(): void {
    this.#stopped = true
  }

  isDrained(): boolean {
    const living = this.#living()
    return living.every(({ sender }) => !sender.isLeaving) && this.#kind.isDrained(living)
  }

  finish(): void {
    this.#kind.finish(this.#living())
  }

  #living(): Replica[] {
    return this.#replicas.filter(replica => replica !== undefined)
  }

  #again(now: number, host: SimHost, incarnation: number, afterMs: number): void {
    this.#context.queue.pushAction(now + afterMs, at => {
      if (host.state === 'down' || host.incarnation !== incarnation || host.isLeaving) return
      const isBegun = this.#replicas[host.index]?.open === true
      let nextMs = chooseGapMs(this.#context, isBegun ? at : 0, this.#plan.gapMs)
      if (host.state === 'running') {
        host.advance(at)
        nextMs = this.#step(at, host) ?? nextMs
        host.touched()
      }
      this.#again(at, host, incarnation, nextMs)
    })
  }

  /**
   * Performs one action for the host's replica. Returns the delay until the next action, or undefined for the default.
   */
  #step(now: number, host: SimHost): number | undefined {
    const { prng, tell } = this.#context
    const replica = this.#replicas[host.index]
    if (replica === undefined) {
      if (this.#stopped) return undefined
      const pid = this.#nextPid++
      tell(now, host, () => `replica ${pid} begins`)
      const begun = this.#kind.begin(host, pid)
      this.#replicas[host.index] = begun
      begun.sender.start(now)
      return undefined
    }
    if (!replica.open) {
      replica.connection.close()
      this.#replicas[host.index] = undefined
      return prng.exponential(RETURN_MS)
    }
    if (this.#stopped || replica.sender.isLeaving) return undefined
    if (this.#churn && replica.core.state !== 'joining' && prng.chance(this.#plan.churn)) {
      return replica.leave() ? undefined : RETRY_MS
    }
    if (replica.submit()) this.accepted++
    return undefined
  }
}
