// An agent's part in maintenance mode (manager/maintenance.ts). In: the manager after each change. Out: components are
// held or adopted, one step at a time for each group, and reports for the manager.

import type { LogLevel } from '../../base/log-types.js'
import { nameInDn } from '../manager/explanations/overview.js'
import type { MaintenanceReport } from '../manager/maintenance.js'
import { AmfManager } from '../manager/manager.js'
import { nodeDnOf } from '../manager/model/catalog.js'
import type { MaintenanceState } from '../manager/state.js'
import type { HeldComponents } from './components/held-components.js'
import type { ManagerAccess } from './components/node-components.js'
import type { Host } from './host/host.js'

const AGAIN_MS = 1000
/** The pause between checks of held components while the end of the mode waits for another node. */
const INSPECT_MS = 5000

type Findings = Pick<MaintenanceReport, 'running' | 'replaced' | 'stuck' | 'records'>

export interface MaintenanceEnvironment {
  /** True if this agent has joined and commands can be committed. */
  isJoined(): boolean
  readonly findings: Pick<MaintenanceReport, 'observed'>
  log(level: LogLevel, words: string): void
}

export class NodeMaintenance {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #held: HeldComponents
  readonly #environment: MaintenanceEnvironment
  /** By group: the work on this host, until its report has an answer. */
  readonly #steps = new Map<string, Promise<Findings>>()
  readonly #inspected = new Set<string>()
  #interruptions = 0
  #failure: string | undefined
  /** An agent that is shutting down adopts nothing, because it would have to stop it. */
  isClosing = false

  constructor(
    host: Host,
    node: string,
    access: ManagerAccess,
    held: HeldComponents,
    environment: MaintenanceEnvironment,
  ) {
    this.#host = host
    this.#nodeDn = nodeDnOf(node)
    this.#access = access
    this.#held = held
    this.#environment = environment
  }

  review(): void {
    const { state } = this.#access.manager
    if (state?.maintenance === undefined || !this.#environment.isJoined()) return
    for (const [group, mode] of state.maintenance) {
      if (this.#steps.has(group) || !mode.waiting.includes(this.#nodeDn)) continue
      // While the mode cannot end, the service stays independent of this node's lease.
      const mayEnd = !this.isClosing && mode.waiting.every(dn => state.nodes.get(dn)!.owner !== undefined)
      if (mode.phase !== 'ending' || mayEnd) this.#step(group, mode)
      else if (!this.isClosing && !this.#inspected.has(group)) this.#inspect(group, mode)
    }
  }

  /** Discards the findings of the steps in progress. Resolves when they no longer change anything on this host. */
  async interrupt(): Promise<void> {
    this.#interruptions++
    await Promise.allSettled(this.#steps.values())
  }

  async #inspect(group: string, { number, stopped }: MaintenanceState): Promise<void> {
    this.#inspected.add(group)
    try {
      const context = AmfManager.contextOf(this.#access.manager)!
      const units = context.unitsOn(this.#nodeDn).filter(({ groupDn }) => groupDn === group)
      const expected = units
        .flatMap(unit => unit.components)
        .filter(each => context.component(each).presence === 'instantiated')
      const running = await this.#held.inspect(units)
      if (expected.some(({ dn }) => running.includes(dn) === stopped.includes(dn))) {
        await this.#access.submit({ do: 'maintained', group, number, running, isInterim: true })
      }
    } catch (error) {
      this.#environment.log('warning', `cannot check ${nameInDn(group)}: ${(error as Error).message}`)
    }
    await this.#host.pause(INSPECT_MS, { ref: false })
    this.#inspected.delete(group)
    this.review()
  }

  async #step(group: string, { number, phase, failures }: MaintenanceState): Promise<void> {
    const interruptions = this.#interruptions
    const work = this.#work(group, phase)
    this.#steps.set(group, work)
    try {
      const findings = await work
      if (interruptions === this.#interruptions && this.#environment.isJoined()) {
        await this.#access.submit({
          do: 'maintained',
          group,
          number,
          ...findings,
          // The manager reads `observed` only beside this list.
          copies: [],
          observed: this.#environment.findings.observed,
        })
      }
      this.#failure = undefined
    } catch (error) {
      const failure = `cannot ${phase === 'ending' ? 'end' : 'confirm'} maintenance mode for ${nameInDn(group)}, and will retry: ${(error as Error).message}`
      if (failure !== this.#failure) this.#environment.log('error', failure)
      this.#failure = failure
      if (failure !== failures?.[this.#nodeDn]) {
        await this.#access.submit({ do: 'maintained', group, number, running: [], failure }).catch(() => {})
      }
      await this.#host.pause(AGAIN_MS, { ref: false })
    }
    this.#steps.delete(group)
    this.review()
  }

  async #work(group: string, phase: MaintenanceState['phase']): Promise<Findings> {
    if (phase === 'announced') return { running: [] }
    const context = AmfManager.contextOf(this.#access.manager)!
    const units = context.unitsOn(this.#nodeDn).filter(({ groupDn }) => groupDn === group)
    const isExpected = (dn: string): boolean => context.state.components.get(dn)!.presence === 'instantiated'
    this.#held.restore(context.state.maintenance!.get(group)!.records)
    const findings =
      phase === 'ending' ? await this.#held.adopt(units, isExpected) : { running: await this.#held.hold(units) }
    // The active node restores a deleted address as soon as the idle ones have reported.
    const isIdle = units.every(({ components }) => components.every(({ dn }) => !isExpected(dn)))
    for (const unit of phase === 'ending' && isIdle ? units : []) {
      await this.#held.confirmAddresses(unit, () => AmfManager.contextOf(this.#access.manager))
    }
    const names = `${findings.running.map(nameInDn).join(', ')} of ${nameInDn(group)}`
    const words = phase === 'ending' ? `adopted ${names}` : `leaving ${names} running in maintenance mode`
    if (findings.running.length > 0) this.#environment.log('notice', words)
    return phase === 'ending' ? findings : { ...findings, records: this.#held.copiesOf(findings.running) }
  }
}
