// `cluster.health`: liveness, readiness, metrics and explanations, as calls and as an HTTP handler. The daemon's status
// server uses the same class. In: a source of facts about one node, read again for every call. Out: verdicts and text.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { CsError } from '../../base/cs-errors.js'
import type { Wording } from '../../base/program-wording.js'
import { lazyModule } from '../../base/sys/lazy-module.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { Timers } from '../../connection/core/timers.js'
import { checkWord } from '../../connection/core/validation/arguments.js'
import type { Strictness } from '../../connection/core/validation/ignored-input.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { warningLines } from '../../coordination/service/service-status.js'
import type { UncoveredReplica } from '../../replication/uncovered.js'
import { type AvailabilityReading, lacksFencing } from '../../runtime/observe/availability-reading.js'
import {
  type MetricsFormat,
  metricsText,
  type ReplicaReading,
  type RingStanding,
} from '../../runtime/observe/metrics.js'
import type { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import { type Usage, withoutNames } from '../../runtime/observe/usage.js'
import { explainedHealth, type HealthResult } from './check/findings.js'
import type { ServiceChecks, StopVerdict } from './check/service-findings.js'
import { checkExplain, EXPLAIN_SCHEMA, type ExplainOptions, type ExplainTopic } from './explain/options.js'
import { type Explained, type ExplainSession, explainSession, joinParts, type NodeClients } from './explain/session.js'
import { nodeReply, singleFlight } from './request-limits.js'
import { createHealthHandler } from './routes.js'
import { serviceProblems } from './server-checks.js'
import { explainMajority, hasMajority, whyUnready } from './standing.js'

const loadTopics = lazyModule(() => import('./explain/topics.js'))
const loadCheck = lazyModule(() => import('./check/check.js'))
const loadStop = lazyModule(() => import('./check/stop.js'))

/** A node is no longer live when its ring thread has been stalled for this long. A shorter stall is often just load. */
export const DEAD_STALL_MS = 10_000
/** The maximum number of explanations in progress. Each one may probe the hosts of all absent nodes. */
export const EXPLANATIONS_MAX = 8

/** The result of a liveness, readiness or restart check. */
export interface HealthCheck {
  /** True if the check passed. */
  readonly isOk: boolean
  /** Why the check failed; empty if it passed. */
  readonly reasons: readonly string[]
  /** The replicas of `replicate` that a passed restart check could not cover, if there are any. */
  readonly uncovered?: readonly UncoveredReplica[]
  /** The unused services that a passed restart check has skipped, because they need a forced recovery. */
  readonly warnings?: readonly string[]
}

/** The options of `cluster.health.metrics()`. */
export interface MetricsOptions {
  /** `text` (default) is the text format of Prometheus, version 0.0.4. */
  readonly format?: MetricsFormat
}

/** A request listener for node:http. A request for another path goes to `next`, or gets a 404 without it. */
export type HealthHandler = (request: IncomingMessage, response: ServerResponse, next?: () => void) => void

/** The facts about one node. */
export interface HealthSource {
  readonly strictness: Strictness
  /** Undefined if the engine runs in another process. */
  readonly monitor: NodeMonitor | undefined
  /** True from the moment when a shutdown begins. */
  readonly isStopping: boolean
  /** Why the node has stopped; undefined while it runs. */
  readonly endReason: string | undefined
  readonly isEmbedded?: boolean
  readonly wording?: Wording
  readonly timers?: Timers
  /** Why no client can connect to this node's listener. */
  readonly listenerProblem?: string | undefined
  ring(): Promise<RingStanding>
  replicas(): Promise<readonly ReplicaReading[]>
  /** The part of `replicas` that belongs to applications in this process. */
  applications?(): readonly ReplicaReading[]
  /** The reasons against a restart, from the files of this node and the voters of its services. */
  restartProblems?(mayWrite: boolean): Promise<readonly string[]>
  /** Whether each service of this node would keep its majority if that node stopped. */
  stopVerdicts?(nodeId: number): Promise<readonly StopVerdict[]>
  /** Undefined if this process has no replicas of applications, so that all of them are uncovered. */
  uncovered?(): Promise<readonly UncoveredReplica[]>
  /** Undefined if this node manages no services. Never rejects. */
  availability?(): Promise<AvailabilityReading | undefined>
  /** With names. Undefined if this node runs no coordination services. */
  usage?(): Promise<Usage | undefined>
  readonly showsNames?: boolean
  withClients<Result>(use: (clients: NodeClients) => Promise<Result>): Promise<Result>
}

/**
 * `cluster.health`: the health checks, metrics and explanations of this node, as calls and as a request handler.
 *
 * @example
 * ```ts
 * const { isOk, reasons } = await cluster.health.readiness()
 * if (!isOk) console.log(reasons.join('\n'))
 * ```
 */
export class Health {
  /** Serves /livez, /readyz, /metrics, /explain and /explain/TOPIC. It checks no credentials. */
  readonly handler: HealthHandler = createHealthHandler(this)
  readonly #source: HealthSource
  /** A check is work for every node, so concurrent callers share one. */
  readonly #sharedHealth = singleFlight(() => this.#explainHealth(undefined))
  #explanations = 0

  /** @internal */
  constructor(source: HealthSource) {
    this.#source = source
  }

  /** Fails only if the process needs a restart: the node has stopped or hangs. Other nodes and quorum do not matter. */
  liveness(): HealthCheck {
    return checkOf(this.#source.endReason ?? this.#stall(DEAD_STALL_MS))
  }

  /**
   * Passes if this node is in a ring with a majority, and all its replicas have caught up and vote. Fails as soon as
   * a shutdown begins, and while a replica of `replicate` hangs or has closed with an error. Never rejects.
   */
  async readiness(): Promise<HealthCheck> {
    const early = this.#localProblem()
    if (early !== undefined) return checkOf(early)
    const reasons = await nodeReply(Promise.all([this.#source.ring(), this.#source.replicas()])).then(
      facts => this.#whyUnready(...facts),
      ({ message }: Error) => [message],
    )
    // A shutdown may have begun meanwhile.
    const late = this.#localProblem()
    return late === undefined ? checkOfAll(reasons) : checkOf(late)
  }

  /**
   * Passes if a node may be restarted now: enough voters confirm a new entry in the log of each built-in service and of
   * each replica in this process, no change of the voters is in progress, the other nodes reach each other and can
   * write to their disks, and this node could start again from its files. Unlike `readiness`, it depends on other
   * nodes, so it is not for a load balancer. Never rejects.
   */
  async checkRestart(): Promise<HealthCheck> {
    const check = await this.restartFindings(true)
    if (!check.isOk) return check
    const source = this.#source
    const hasApplications = this.applicationReplicas().length > 0
    const ofHosts = loadStop().then(({ hostProblems }) =>
      this.#inSession(session => hostProblems(session, hasApplications)),
    )
    return nodeReply(Promise.all([ofHosts, source.uncovered?.() ?? [], source.replicas().then(warningLines)])).then(
      ([reasons, uncovered, warnings]) =>
        reasons.length > 0
          ? checkOfAll(reasons)
          : { ...check, ...(uncovered.length > 0 && { uncovered }), ...(warnings.length > 0 && { warnings }) },
      ({ message }: Error) => checkOf(message),
    )
  }

  /**
   * @internal The part of `checkRestart` that the reports of the hosts do not show. Without `mayWrite`, it misses a
   * frozen voter of an idle log.
   */
  async restartFindings(mayWrite: boolean): Promise<HealthCheck> {
    const source = this.#source
    const early = this.#localProblem()
    if (early !== undefined) return checkOf(early)
    const problems = source.restartProblems?.(mayWrite) ?? Promise.resolve([])
    const found = await nodeReply(problems).catch(({ message }: Error) => [message])
    const reasons = [this.#localProblem(), source.listenerProblem, source.monitor?.ringIdProblem, ...found].filter(
      reason => reason !== undefined,
    )
    return checkOfAll(reasons)
  }

  /** The metrics for Prometheus. Rejects if the node has stopped or does not respond. */
  async metrics(options: MetricsOptions = {}): Promise<string> {
    const source = this.#source
    const checks = { format: (name: string, value: unknown): void => checkWord(name, value, ['text', 'openmetrics']) }
    checkOptions(options, checks, 'health.metrics', source.strictness)
    this.#checkRunning()
    const { monitor } = source
    const reading = source.availability?.()
    const [ring, replicas, node, usage] = await nodeReply(
      Promise.all([source.ring(), source.replicas(), monitor?.snapshot(), this.usage()]),
    )
    const isReady = this.#localProblem() === undefined && this.#whyUnready(ring, replicas).length === 0
    const engine = monitor && node && { node, main: monitor.facts() }
    const facts = { ring, replicas, usage, isReady, hasMajority: hasMajority(ring), availability: await reading }
    return metricsText(facts, engine, options.format ?? 'text')
  }

  /** @internal */
  get showsNames(): boolean {
    return this.#source.showsNames === true
  }

  /** @internal */
  applicationReplicas(): readonly ReplicaReading[] {
    return this.#source.applications?.() ?? []
  }

  /** @internal */
  async usage(): Promise<Usage | undefined> {
    const usage = await this.#source.usage?.()
    return usage === undefined || this.showsNames ? usage : withoutNames(usage)
  }

  /**
   * The output of `corosync-explain` for this topic. Without a topic: the last membership change, and quorum. The topic
   * `health` checks the whole cluster; `json.health.status` is then `ok`, `warning`, `critical` or `unknown`.
   */
  async explain(topic?: ExplainTopic, options: ExplainOptions = {}): Promise<Explained> {
    checkExplain(topic, options, this.#source.strictness)
    this.#checkRunning()
    if (this.#explanations >= EXPLANATIONS_MAX) {
      throw new ClusterError(CsError.TRY_AGAIN, `${EXPLANATIONS_MAX} explanations are in progress; try again later`)
    }
    this.#explanations++
    try {
      const without = options.without ?? undefined
      if (topic === 'health') return await (without === undefined ? this.#sharedHealth() : this.#explainHealth(without))
      const { explainTopic } = await loadTopics()
      const { isEmbedded = false } = this.#source
      const explained = await this.#inSession(session => explainTopic({ ...session, isEmbedded }, topic, options))
      const majority =
        topic === undefined || topic === 'quorum' ? explainMajority(await nodeReply(this.#source.ring())) : []
      const { text, json } = joinParts(explained, ...majority)
      return { text, json: { schema: EXPLAIN_SCHEMA, ...json } }
    } finally {
      this.#explanations--
    }
  }

  /** @internal */
  async stopVerdicts(nodeId: number): Promise<readonly StopVerdict[]> {
    return nodeReply(this.#source.stopVerdicts?.(nodeId) ?? Promise.resolve([])).catch(() => [])
  }

  /** @internal */
  ring(): Promise<RingStanding> {
    return nodeReply(this.#source.ring())
  }

  /** @internal The result of `corosync-explain health`. A caller may supply the reasons against a restart. */
  async checkCluster(
    without: number | string | undefined,
    restartProblems = async (): Promise<readonly string[]> => (await this.restartFindings(true)).reasons,
  ): Promise<HealthResult> {
    const { checkHealth } = await loadCheck()
    const services: ServiceChecks = {
      state: async () => {
        const readings = nodeReply(this.#source.replicas()).catch(() => [])
        const reasons = await restartProblems()
        const availability = await this.#source.availability?.()
        return { ...serviceProblems(await readings, reasons), lacksFencing: lacksFencing(availability) }
      },
      stopVerdicts: nodeId => this.stopVerdicts(nodeId),
      uncovered: this.#source.uncovered?.bind(this.#source),
    }
    return this.#inSession(session => checkHealth(session, services, without))
  }

  #inSession<Result>(use: (session: ExplainSession) => Promise<Result>): Promise<Result> {
    const source = this.#source
    return source.withClients(clients => use(explainSession(clients, '', source.wording, source.timers)))
  }

  async #explainHealth(without: number | string | undefined): Promise<Explained> {
    const { text, json } = explainedHealth(await this.checkCluster(without))
    return { text, json: { schema: EXPLAIN_SCHEMA, ...json } }
  }

  #checkRunning(): void {
    const { endReason } = this.#source
    if (endReason !== undefined) throw new ClusterError(CsError.BAD_HANDLE, endReason)
  }

  #whyUnready(ring: RingStanding, replicas: readonly ReplicaReading[]): readonly string[] {
    return whyUnready(ring, replicas).concat(
      this.#source.listenerProblem ?? [],
      this.#source.monitor?.ringIdProblem ?? [],
    )
  }

  #localProblem(): string | undefined {
    const { endReason, isStopping, monitor } = this.#source
    const stall = this.#stall(1)?.concat(monitor?.ringIdProblem ? `: ${monitor.ringIdProblem}` : '')
    return endReason ?? (isStopping ? 'this node is shutting down' : stall)
  }

  #stall(minMs: number): string | undefined {
    const ms = this.#source.monitor?.stalledMs ?? 0
    return ms >= minMs ? `the ring's thread has not run for ${Math.round(ms)} ms` : undefined
  }
}

function checkOfAll(reasons: readonly string[]): HealthCheck {
  return { isOk: reasons.length === 0, reasons }
}

function checkOf(reason: string | undefined): HealthCheck {
  return reason === undefined ? { isOk: true, reasons: [] } : { isOk: false, reasons: [reason] }
}
