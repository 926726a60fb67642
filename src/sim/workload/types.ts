// The interfaces between the simulation and its workloads.

import type { FallbackBound } from '../checker/fallback.js'
import type { GroupChecker } from '../checker/groups.js'
import type { Process } from '../checker/model.js'
import type { PromiseChecker } from '../checker/promises.js'
import type { ReplicaChecker } from '../checker/replicas.js'
import type { Counts } from '../counts.js'
import type { EventSchedule } from '../event-schedule.js'
import type { SimHost } from '../host.js'
import type { Prng } from '../prng.js'
import type { WorkloadPlan } from '../scenario.js'
import type { TraceHash } from '../trace.js'

export interface WorkloadContext {
  readonly plan: WorkloadPlan
  /** Replaces the group name prefix `group-`, for workloads that run one after another on the same nodes. */
  readonly groupPrefix?: string
  readonly hosts: readonly SimHost[]
  readonly queue: EventSchedule
  readonly prng: Prng
  readonly groups: GroupChecker
  readonly replicas: ReplicaChecker
  /** Present if the plan has `promiseGapMs`. */
  readonly promises?: PromiseChecker | undefined
  readonly hash: TraceHash
  readonly counts?: Counts
  /** Present in runs with the fast path. */
  readonly fallback?: FallbackBound
  /** Returns the checker's process for the host's running incarnation. */
  processOf(host: SimHost): Process
  /** Reports a violation that the workload itself detected. */
  fail(property: string, host: SimHost, text: string): void
  /** Adds a line to the story. The text is built only if there is an observer. */
  tell(now: number, host: SimHost, text: () => string): void
}

export interface Workload {
  /** The number of messages that the nodes have accepted. */
  readonly accepted: number
  hostStarted(now: number, host: SimHost): void
  /** Called before a node shuts down cleanly, to disconnect its clients. */
  hostLeaving(host: SimHost): void
  hostEnded(host: SimHost): void
  /** Called once the cluster has converged. Clients stop leaving groups, and the replicated logs start. */
  settled(now: number): void
  /** Stops sending. */
  stop(): void
  /** Whether the surviving clients have received all their own accepted messages. */
  isDrained(): boolean
  /** Runs the final checks, once the cluster is idle. */
  finish(): void
}
