// Three simulated hosts that run the service `web`, in virtual time. In: a type of component and of fencing. Out: the
// hosts, what the manager believes, and waits for its reactions.

import { CsError } from '../../../../src/base/cs-errors.js'
import type { AmfModel } from '../../../../src/engine/config/amf/model.js'
import type { AmfAnswer, AmfManager } from '../../../../src/library/availability/manager/manager.js'
import type { AmfState, MaintenanceState, Presence } from '../../../../src/library/availability/manager/state.js'
import type { ClusterError } from '../../../../src/library/core/errors.js'
import { Scheduler } from '../../simulation/scheduler.js'
import { Checker } from './checker.js'
import {
  type ComponentType,
  type Fencing,
  MONITOR_INTERVAL_MS,
  MONITOR_TIMEOUT_MS,
  modelOf,
} from './component-types.js'
import { type Administration, Host } from './host.js'
import { HostProcess, Kernel } from './kernel.js'
import { OrderedLog } from './ordered-log.js'
import type { ShippedCode } from './shipped-code.js'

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
  readonly code: ShippedCode
  readonly type: ComponentType
  readonly fencing: Fencing
  readonly hosts: readonly [Host, Host, Host]
  readonly tell: ((line: string) => void) | undefined
  log!: OrderedLog
  /** The number of events so far. */
  faults = 0
  /** Called when an agent or a guard starts, stops or fences. */
  onReaction: ((isStart: boolean) => void) | undefined
  #progressAt = 0
  #edition = 0
  #commits = 0

  constructor(code: ShippedCode, type: ComponentType, fencing: Fencing, tell?: (line: string) => void) {
    this.code = code
    this.type = type
    this.fencing = fencing
    this.tell = tell && (line => tell(`${(this.scheduler.now / 1000).toFixed(3).padStart(8)} ${line}`))
    this.hosts = [new Host(this, 1), new Host(this, 2), new Host(this, 3)]
  }

  /** Runs `script` once the service is active on n1. */
  run(level: number, script: () => Promise<void>): Promise<void> {
    const { scheduler } = this
    this.code.scheduler = scheduler
    // The log and the script run on a kernel that no fault reaches.
    const process = new HostProcess(new Kernel(scheduler, this.hosts[0]), ['script'])
    return scheduler.run(async () => {
      await new Promise<void>(resolve => process.after(0, resolve))
      this.log = this.#createLog(process, level)
      for (const host of this.hosts) host.restore()
      this.administer((_, service) => service.load(this.nextModel()))
      if (!(await this.until(() => this.active === this.hosts[0], SETTLE_MAX_MS))) throw new Error('no first start')
      await scheduler.sleep(STEP_MS)
      await script()
    })
  }

  #createLog(process: HostProcess, level: number): OrderedLog {
    const managers = this.code.import<{ AmfManager: typeof AmfManager }>('library/availability/manager/manager.js')
    const errors = this.code.import<{ ClusterError: typeof ClusterError }>('library/core/errors.js')
    const noQuorum = new errors.ClusterError(CsError.TRY_AGAIN, 'no quorum')
    return new OrderedLog(
      {
        process,
        createManager: decided => new managers.AmfManager(decided),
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
    this.checker.committed(host, JSON.parse(text))
  }

  nextModel(): AmfModel {
    const source = this.code.import<{ loadAmfModel(text: string): AmfModel }>(
      'library/availability/agent/model-source.js',
    )
    return modelOf(this.type, this.fencing, this.#edition++, source.loadAmfModel)
  }

  get state(): AmfState {
    return this.log.manager.state!
  }

  get maintenance(): MaintenanceState['phase'] | undefined {
    return [...(this.state.maintenance?.values() ?? [])][0]?.phase
  }

  hasJoined({ name }: Host): boolean {
    return this.state.nodes.get(`safAmfNode=${name}`)!.owner !== undefined
  }

  presenceOn({ name, workload }: Host): Presence | undefined {
    return this.log.manager.state?.components.get(`safComp=${workload.main},safSu=web-${name},safSg=web,safApp=web`)
      ?.presence
  }

  /** The host on which the service works, and the manager knows that. */
  get active(): Host | undefined {
    return this.hosts.find(
      host => host.isConnected && host.workload.isServing && this.presenceOn(host) === 'instantiated',
    )
  }

  administer(act: Administration): void {
    this.progress()
    this.hosts.findLast(host => host.isConnected)?.administer(act)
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
    return this.hosts.every(
      host => this.hasJoined(host) || !timers.some(name => name.endsWith(`safAmfNode=${host.name}`)),
    )
  }
}
