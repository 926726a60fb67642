// This process's replica of the availability manager, shared by all its users in the process. In: commands. Out:
// results, and change notifications.

import { isDeepStrictEqual } from 'node:util'
import { CsError } from '../../base/cs-errors.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { spaceOf } from '../../coordination/quota/service-space.js'
import { ServiceReplica } from '../../coordination/service/service-replica.js'
import { serviceVoters } from '../../coordination/voters/service-voters.js'
import { AFTER_UPGRADE, missingFencing } from '../../engine/config/amf/fencing-declaration.js'
import type { AmfModel } from '../../engine/config/amf/model.js'
import { monitorNamesOf, namedMonitorWarnings } from '../../engine/config/amf/named-monitors.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { isDivergedError } from '../../replication/majority/halt-errors.js'
import type { EarlyReport } from '../manager/copies/records.js'
import { isCopy } from '../manager/copies/run-state.js'
import { missingFencingLines } from '../manager/explanations/problems.js'
import { nodeReleasedBy } from '../manager/fencing.js'
import { type AmfAnswer, type AmfCommand, AmfManager, amfCommand } from '../manager/manager.js'
import { nodeDnOf } from '../manager/model/catalog.js'
import type { CopyKind } from '../manager/model/model-copies.js'
import { isInherited, isNewCluster } from '../manager/model/model-origin.js'
import type { LookupReport } from '../manager/model/name-lookups.js'
import { missingCopies, missingCopiesBeside } from '../manager/model/required-copies.js'
import { asReplicated } from '../manager/plain-text.js'
import type { AmfOwner } from '../manager/state.js'
import { AcceptedModels } from './acceptance/accepted-models.js'
import type { Host } from './host/host.js'
import { SYSTEM_HOST } from './host/system-host.js'
import { IdleReporter } from './idle-reporter.js'
import { LeaseExpiries } from './leases/lease-expiries.js'
import { StopNotices } from './leases/stop-notices.js'
import { lookUpMonitorNames, START_LOOKUP_WAIT_MS } from './monitor-names.js'

const AMF_SERVICE = new FeatureKey<AmfService>()

const SERVICE = 'amf'
const AGAIN_MS = 1000
/** How long a load waits for the nodes to report a file that was just copied. They read it every second. */
export const COPY_WAIT_MS = 3000
const COPY_POLL_MS = 100

/** The parts of the replicated log that the manager and the agent use. */
export interface AmfReplication {
  readonly ServiceReplica: typeof ServiceReplica<AmfManager, AmfAnswer>
  readonly serviceVoters: typeof serviceVoters
  readonly spaceOf: typeof spaceOf
}

const REPLICATION: AmfReplication = { ServiceReplica, serviceVoters, spaceOf }

export interface AmfListener {
  /** The manager's state has changed, or this replica has just received it. */
  changed(): void
  /** `isActive` is false while other nodes may commit commands without this node; see `StateListener`. */
  activeChanged(isActive: boolean, keepsOwnership: boolean): void
  /** The replica has stopped, because the other nodes lack commands that it has applied. */
  diverged?(): void
}

export class AmfService {
  readonly replica: ServiceReplica<AmfManager, AmfAnswer>
  readonly host: Host
  readonly replication: AmfReplication
  readonly stopNotices: StopNotices
  readonly accepted: AcceptedModels
  readonly #listeners = new Set<AmfListener>()
  readonly #expiries: LeaseExpiries
  readonly #idle: IdleReporter
  #unstopped: readonly string[] = []
  #isActive = false
  /** True once the cluster handle has closed. */
  #isOver = false

  constructor(host: Host, cluster: ClusterHandle, replication: AmfReplication) {
    this.host = host
    this.replication = replication
    this.#expiries = new LeaseExpiries(host, command => this.submit(command))
    this.stopNotices = new StopNotices(host, this, (level, line) => cluster.context.log(level, line))
    cluster.once('end', () => {
      this.#isOver = true
      this.stopNotices.close()
      this.#expiries.clear()
    })
    const changed = () => {
      this.accepted.review()
      this.#reviewExpiries()
      this.#idle.review()
      for (const listener of this.#listeners) listener.changed()
    }
    this.accepted = new AcceptedModels(host, cluster, {
      manager: () => this.manager,
      changed: () => {
        for (const listener of this.#listeners) listener.changed()
      },
    })
    const create = (): AmfManager => new AmfManager(changed, this.replica.violations.report)
    this.replica = new replication.ServiceReplica(cluster, SERVICE, create, {
      ...(cluster.context.mayHaveOpenRing && { beforeJoin: directory => this.accepted.open(directory) }),
      replaced: () => {
        // The timers of another state may have the same numbers.
        this.#expiries.clear()
        changed()
      },
      activeChanged: (isActive, _reason, keepsOwnership) => {
        this.#isActive = isActive
        this.#reviewExpiries()
        for (const listener of this.#listeners) listener.activeChanged(isActive, keepsOwnership)
      },
      closed: error => {
        this.#expiries.clear()
        if (isDivergedError(error)) for (const listener of this.#listeners) listener.diverged?.()
      },
    })
    this.#idle = new IdleReporter(host, this.replica, command => this.submit(command))
  }

  #reviewExpiries(): void {
    const leases = this.replica.clients.replica?.memoryLeases
    const context = AmfManager.contextOf(this.manager)
    if (leases !== undefined && context !== undefined) this.#expiries.review(context, leases)
  }

  listen(listener: AmfListener): void {
    this.#listeners.add(listener)
    if (this.#isActive) listener.activeChanged(true, false)
  }

  unlisten(listener: AmfListener): void {
    this.#listeners.delete(listener)
  }

  /** Resolves when the command is committed. */
  submit(command: AmfCommand): Promise<AmfAnswer> {
    return this.replica.submit(amfCommand(command, this.host.timeOfDayMs()))
  }

  /** Reports what a node must probe or stop before it joins, so that other nodes do not start it. */
  reportEarly(report: EarlyReport): void {
    const { node, components, isProbing } = report
    this.#unstopped = components
    const context = AmfManager.contextOf(this.manager)
    if (!context?.catalog.nodes.has(nodeDnOf(node))) return
    const hasCopy = isProbing || Object.values(report.observed ?? {}).some(isCopy)
    if (components.length > 0 || hasCopy || context.copies.awaitsNode(nodeDnOf(node)))
      this.submit({ do: 'strays', ...report }).catch(() => {})
  }

  /** Repeats that report until `work` has finished, because a node that stops reporting is fenced. */
  async whileStopping(read: () => EarlyReport, work: Promise<unknown>): Promise<void> {
    const report = (more?: Partial<EarlyReport>): void => {
      const current = read()
      const components = current.components.length > 0 ? current.components : this.#unstopped
      if (this.#isActive) this.reportEarly({ ...current, components, ...more })
    }
    const timer = this.host.setInterval(report, AGAIN_MS).unref()
    // Only a slow probe is reported. Otherwise a node in a crash loop would delay every takeover.
    report({ isProbing: false })
    await work.finally(() => this.host.clearTimer(timer))
  }

  /** Rejects unless the model may replace the current one. A program may pass the one in force again. */
  async checkReplacement(model: AmfModel, warn?: (line: string) => void): Promise<void> {
    const { state } = await this.sync()
    if (!isDeepStrictEqual(state?.model, asReplicated(model))) await this.checkFencing(model, warn)
  }

  /** Rejects unless the model says how a lost node is stopped. During an upgrade, it only warns. */
  async checkFencing(model: AmfModel, warn?: (line: string) => void): Promise<void> {
    const missing = missingFencing(model)
    const { state } = await this.sync()
    const isDeclared = hasRule(this.replica.level, 'declaredFencing')
    const released = isDeclared ? undefined : state && nodeReleasedBy(AmfManager.contextOf(this.manager)!, model)
    const refusal = released
      ? `it drops the fence agent of node ${released}, which has no armed watchdog. First load a model with both, while that node runs. To remove a lost node, run confirm-down first`
      : missing
    if (isDeclared || state === undefined || isNewCluster(state)) {
      if (refusal !== undefined) throw new ClusterError(CsError.INVALID_PARAM, `the model is refused: ${refusal}`)
    } else if (missing !== undefined) {
      const effect = isInherited(state, model) ? '' : '. From then until you load it, a takeover needs confirm-down'
      warn?.(`${missing}. ${AFTER_UPGRADE}${effect}`)
    } else if (model.fencing !== undefined && state.model.fencing === undefined)
      throw this.replica.unsupported('a configuration with fencing = none')
  }

  /** Rejects if a node on a ring without authentication has no copy of the model. */
  async checkCopies(model: AmfModel): Promise<void> {
    await this.accepted.followRing()
    const deadline = this.host.uptimeMs() + COPY_WAIT_MS
    const replicated = asReplicated(model)
    for (
      let refusal = this.#missingCopies(replicated);
      refusal !== undefined;
      refusal = this.#missingCopies(replicated)
    ) {
      if (this.host.uptimeMs() >= deadline) throw new ClusterError(CsError.INVALID_PARAM, refusal)
      await this.host.pause(COPY_POLL_MS)
    }
  }

  #missingCopies(model: AmfModel): string | undefined {
    const { state } = this.manager
    if (state === undefined) return undefined
    return this.accepted.isRingOpen ? missingCopiesBeside(state, model, this.self) : missingCopies(state, model)
  }

  /** Looks up the host names in the model's monitors, and warns of those that resolve to a floating address. */
  async lookUpNames(model: AmfModel, warn: (line: string) => void, waitMs?: number): Promise<LookupReport> {
    if (monitorNamesOf(model).length === 0) return {}
    const lookups = await lookUpMonitorNames(this.host, model, waitMs)
    for (const line of namedMonitorWarnings(model, lookups)) warn(line)
    return { lookups }
  }

  readonly #warn = (line: string): void => this.replica.cluster.context.log('warning', `Availability model: ${line}.`)

  /**
   * Loads the model unless the manager has one. Resolves with false if a different model was loaded earlier. A start is
   * never refused for its fencing, because the services of a model without a choice must still run.
   */
  async load(model: AmfModel, kind: CopyKind = 'program', names?: LookupReport): Promise<boolean> {
    this.accepted.offer(kind, model)
    const report = names ?? (await this.#lookUpAtStart(model))
    const { isDone, reason = '' } = await this.submit({ do: 'load', model, kind, ...report })
    const loaded = this.manager.state?.next ?? this.manager.state?.model
    if (loaded === undefined) throw new ClusterError(CsError.INVALID_PARAM, reason)
    const unfenced = missingFencingLines(AmfManager.contextOf(this.manager)!)
    if (unfenced.length > 0) this.replica.cluster.context.log('warning', unfenced.join(' '))
    return isDone || isDeepStrictEqual(loaded, asReplicated(model))
  }

  /** An agent that restarts in a running cluster must join within its lease, so it waits for no name server. */
  async #lookUpAtStart(model: AmfModel): Promise<LookupReport> {
    if (monitorNamesOf(model).length === 0) return {}
    const { state } = await this.sync()
    const isRunning = state?.isStarted === true && state.awaitsModel !== true
    return isRunning ? {} : this.lookUpNames(model, this.#warn, START_LOOKUP_WAIT_MS)
  }

  /**
   * Replaces the cluster's model. Resolves once committed, with false if the model is unchanged. Changed parts are
   * stopped and then restarted.
   */
  async replace(model: AmfModel, names?: LookupReport): Promise<boolean> {
    // A caller that has looked up the names has also shown the warnings.
    await this.checkReplacement(model, names === undefined ? this.#warn : undefined)
    const report = names ?? (await this.lookUpNames(model, this.#warn))
    const { state } = await this.sync()
    if (state === undefined && (await this.load(model, 'program', report))) return false
    // Even an unchanged model is submitted, because it supersedes earlier edits of the nodes' files.
    const isChanged = !isDeepStrictEqual(state?.next ?? state?.model, asReplicated(model))
    this.accepted.offer('replacement', model)
    const command = { do: 'replace', model, ...report } as const
    // Even a refused command tells the manager that the agent in this process has the model.
    let answer = hasRule(this.replica.level, 'requiredCopies') ? await this.submit(command) : undefined
    if (answer?.isDone !== true) {
      await this.checkCopies(model)
      answer = await this.submit(command)
    }
    const { isDone, reason = '' } = answer
    if (!isDone) throw new ClusterError(CsError.INVALID_PARAM, reason)
    return isChanged
  }

  /** Like `load`, but retries until the cluster is quorate. */
  async loadWhenQuorate(model: AmfModel, kind?: CopyKind): Promise<boolean> {
    for (;;) {
      try {
        return await this.load(model, kind)
      } catch (error) {
        if (this.#isOver || !isPassing(error)) throw error
        await this.host.pause(AGAIN_MS)
      }
    }
  }

  /** Resolves when this replica has applied every command committed before the call. */
  sync(): Promise<AmfManager> {
    return this.replica.sync()
  }

  /** Resolves when the manager has a state, which may be out of date. */
  open(): Promise<AmfManager> {
    return this.replica.open()
  }

  /** The local replica of the manager, which may be out of date. */
  get manager(): AmfManager {
    return this.replica.machine
  }

  /** True while this node can commit commands. */
  get isActive(): boolean {
    return this.#isActive
  }

  /** The identity of this process in the manager's state. */
  get self(): AmfOwner {
    return this.replica.self
  }
}

/** True for a transient cluster error, after which the call can be retried. */
function isPassing(error: unknown): boolean {
  const passing: readonly number[] = [CsError.TRY_AGAIN, CsError.INTERRUPT, CsError.LIBRARY]
  return error instanceof ClusterError && passing.includes(error.number)
}

/** The first call for a cluster handle chooses the host and the replication for all users of the service. */
export function amfServiceOf(
  cluster: ClusterHandle,
  host: Host = SYSTEM_HOST,
  replication: AmfReplication = REPLICATION,
): AmfService {
  return cluster.context.feature(AMF_SERVICE, () => new AmfService(host, cluster, replication))
}
