// Simulated hosts that run the service `web`, in virtual time. In: a type of component, a site, and outcomes. Out: the
// hosts, what the manager believes, and waits for its reactions.

import { CsError } from '../../../../src/base/cs-errors.js'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { AmfModel } from '../../../../src/engine/config/amf/model.js'
import { loadAmfModel } from '../../../../src/failover/agent/model-source.js'
import { ManagerContext } from '../../../../src/failover/manager/context.js'
import { withholdsExpiry } from '../../../../src/failover/manager/fencing.js'
import { type AmfAnswer, AmfManager } from '../../../../src/failover/manager/manager.js'
import { catalogOf } from '../../../../src/failover/manager/model/name-lookups.js'
import type { AmfState, MaintenanceState, Presence } from '../../../../src/failover/manager/state.js'
import { Scheduler } from '../../simulation/scheduler.js'
import { Assumptions } from './assumptions.js'
import { Checker } from './checker.js'
import {
  type ComponentType,
  MONITOR_INTERVAL_MS,
  MONITOR_TIMEOUT_MS,
  modelOf,
  type Revision,
} from './component-types.js'
import { type Administration, Host } from './host.js'
import { HostProcess, Kernel } from './kernel.js'
import { OrderedLog } from './ordered-log.js'
import type { Outcomes } from './outcomes.js'
import type { Site } from './sites.js'

/** Without progress for this long, every monitor has run. */
const QUIET_MS = MONITOR_INTERVAL_MS + MONITOR_TIMEOUT_MS + 300
/** A ring change, a lease, and the wait for an absent node. */
const SETTLE_MAX_MS = 60_000
const STEP_MS = 100
/** Apart from heartbeats. Only agents that retry without a pause need more. */
const COMMITS_MAX = 2000

export class World {
  readonly scheduler = new Scheduler()
  readonly checker = new Checker(this)
  readonly assumptions = new Assumptions(this)
  readonly type: ComponentType
  readonly site: Site
  readonly outcomes: Outcomes
  readonly hosts: readonly Host[]
  readonly tell: ((line: string) => void) | undefined
  log!: OrderedLog
  /** The number of events so far. */
  faults = 0
  /** Called when an agent or a guard starts, stops or fences. */
  onReaction: ((isStart: boolean) => void) | undefined
  /** While both sides are quorate, the only host that gets administrative commands. */
  onlyAdministered: Host | undefined
  /** A model has had the service on one node only. */
  wasRestricted = false
  /** The workload has failed or left its node in maintenance mode. */
  mayHaveMoved = false
  /** Every stop notice that a guard has sent. */
  readonly notices: Uint8Array[] = []
  losesNotices = false
  /** By the manual, the service waits for `confirm-down` after the loss of its node, which has no fencing. */
  needsConfirmation = false
  #progressAt = 0
  #revision: Revision = { edition: -1 }
  #commits = 0

  constructor(type: ComponentType, site: Site, outcomes: Outcomes, tell?: (line: string) => void) {
    this.type = type
    this.site = site
    this.outcomes = outcomes
    this.tell = tell && (line => tell(`${(this.scheduler.now / 1000).toFixed(3).padStart(8)} ${line}`))
    this.hosts = site.nodes.map((_, i) => new Host(this, i + 1))
  }

  /** Runs `script` once the service is active on n1. */
  run(level: number, script: () => Promise<void>): Promise<void> {
    const { scheduler } = this
    // The log and the script run on a kernel that no fault reaches.
    const process = new HostProcess(new Kernel(scheduler, this.hosts[0]!), ['script'])
    return scheduler.run(async () => {
      await new Promise<void>(resolve => process.after(0, resolve))
      this.log = this.#createLog(process, level)
      const isAddress = this.type.keys.length === 0
      this.needsConfirmation = this.site.fencing === 'undeclared' && !isAddress
      for (const host of this.hosts) host.restore()
      this.administer((_, service) => service.load(this.nextModel()))
      if (!(await this.until(() => this.active === this.hosts[0], SETTLE_MAX_MS))) throw new Error('no first start')
      await scheduler.sleep(STEP_MS)
      await script()
    })
  }

  #createLog(process: HostProcess, level: number): OrderedLog {
    const noQuorum = new ClusterError(CsError.TRY_AGAIN, 'no quorum')
    return new OrderedLog(
      {
        process,
        site: this.site,
        outcomes: this.outcomes,
        createManager: decided => new AmfManager(decided),
        noQuorumError: () => noQuorum,
        committed: (nodeId, text, answer) => this.#committed(this.hosts[nodeId - 1]!, text, answer),
      },
      level,
    )
  }

  #committed(host: Host, text: string, { isDone, reason }: AmfAnswer): void {
    if (text.startsWith('{"do":"alive"')) return
    if (++this.#commits > COMMITS_MAX) this.fail(`busy loop: ${host.name} keeps submitting ${text.slice(0, 40)}`)
    if (this.tell !== undefined) {
      const brief = text.replace(/"model":.*|"endsWithinMs".*"stopMs":\d+},|,"at":\d+|,safSg=web,safApp=web|"/g, '')
      host.tell(`commits ${brief}${isDone ? '' : `, refused: ${reason}`}`)
    }
    if (!isDone) return
    this.progress()
    if (text.startsWith('{"do":"stop-notice"')) this.checker.note('stop notice')
    this.assumptions.committed(host, JSON.parse(text).isInconclusive === true)
    for (const each of this.hosts) each.workload.wasStarted ||= this.presenceOn(each) === 'instantiating'
    if (this.maintenance === 'ending') this.mayHaveMoved ||= this.active?.workload.copy?.wasHealthy !== true
  }

  nextModel(change: Partial<Revision> = {}): AmfModel {
    this.#revision = { ...this.#revision, edition: this.#revision.edition + 1, ...change }
    this.wasRestricted ||= change.onlyNode !== undefined
    return modelOf(this.type, this.site, this.#revision, loadAmfModel)
  }

  get state(): AmfState {
    return this.log.manager.state!
  }

  get maintenance(): MaintenanceState['phase'] | undefined {
    return [...(this.state.maintenance?.values() ?? [])][0]?.phase
  }

  /** True if the service is locked, and has stopped. */
  get isLocked(): boolean {
    return this.state.admin.has('safSi=web,safApp=web') && this.hosts.every(host => this.isIdleOn(host))
  }

  isIdleOn(host: Host): boolean {
    return [undefined, 'uninstantiated', 'instantiation_failed'].includes(this.presenceOn(host))
  }

  /** True if two sides may be quorate, so that a commit on one means nothing to the other. */
  get isSplit(): boolean {
    return this.site.quorum === 'split' && this.hosts.some(host => host.isPartitioned)
  }

  /** True if what the host commits reaches every node that may start the service. */
  canReport({ nodeId, daemon }: Host): boolean {
    return this.log.canCommit(nodeId) && !this.isSplit && !daemon?.isBlocked
  }

  hasJoined({ name }: Host): boolean {
    return this.state.nodes.get(`safAmfNode=${name}`)?.owner !== undefined
  }

  /** On the host's side of a partition. */
  presenceOn({ name, nodeId, workload }: Host, resource = workload.main): Presence | undefined {
    const { state, catalog } = this.log.managerOf(nodeId)
    const unit = catalog?.units.get(`safSu=web-${name},safSg=web,safApp=web`)
    const found = unit?.components.find(({ component }) => component.name.startsWith(resource))
    return found && state!.components.get(found.dn)!.presence
  }

  /** The host on which the service works, and the manager knows that. */
  get active(): Host | undefined {
    return this.hosts.find(
      host => host.isConnected && host.workload.isServing && this.presenceOn(host) === 'instantiated',
    )
  }

  /** If both sides of a partition are quorate, each has an administrator. */
  administer(act: Administration): void {
    this.progress()
    if (this.isSplit && this.onlyAdministered) return void this.onlyAdministered.administer(act)
    const apart = this.hosts.filter(host => this.isSplit && host.isPartitioned)
    for (const host of [this.hosts.findLast(each => each.isConnected), ...apart]) host?.administer(act)
  }

  fail(message: string): void {
    this.scheduler.fail(new Error(message))
  }

  progress(line?: string): void {
    this.#progressAt = this.scheduler.now
    if (line !== undefined) this.tell?.(line)
  }

  reacted(isStart = false): void {
    this.progress()
    this.onReaction?.(isStart)
  }

  /** Resolves with false if the condition does not hold within that time. */
  async until(condition: () => boolean, withinMs: number, stepMs = STEP_MS): Promise<boolean> {
    for (let ms = 0; ms < withinMs && !condition(); ms += stepMs) await this.scheduler.sleep(stepMs)
    return condition()
  }

  /** Waits until only retries with a long backoff are left, or until `isOver`. */
  async settle(isOver?: () => boolean): Promise<void> {
    await this.until(() => isOver?.() || this.#isQuiet(), SETTLE_MAX_MS, isOver ? 10 : STEP_MS)
  }

  #isQuiet(): boolean {
    if (this.log.isChanging) this.progress()
    if (this.scheduler.now < this.#progressAt + QUIET_MS) return false
    if (!this.hosts.some(({ nodeId }) => this.log.canCommit(nodeId))) return true
    const timers = [...this.state.timers.keys()]
    const context = new ManagerContext(catalogOf(this.state), this.state, this.log.level)
    return this.hosts.every(host => {
      const dn = `safAmfNode=${host.name}`
      if (this.hasJoined(host) || !timers.some(name => name.endsWith(dn))) return true
      return withholdsExpiry(context, dn) && this.state.nodes.get(dn)!.owner === undefined
    })
  }
}
