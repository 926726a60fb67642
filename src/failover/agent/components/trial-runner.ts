// Runs the monitors that `load` wants to try (manager/model/monitor-trials.ts). In: the manager's state. Out: a report
// for each trial. No result reaches the state machine, so a failure stops nothing.

import { isDeepStrictEqual } from 'node:util'
import type { Component, PeriodicMonitor } from '../../../engine/config/amf/model.js'
import { AmfManager } from '../../manager/manager.js'
import type { TrialResult } from '../../manager/state.js'
import type { Host } from '../host/host.js'
import { guardKeyOf, monitorOf, runMonitor } from './component-commands.js'
import type { ManagerAccess } from './node-components.js'

const AGAIN_MS = 1000

/** The component as this agent runs it. Undefined unless it has started, and is not being stopped. */
type RunningComponent = (dn: string) => Component | undefined

export class TrialRunner {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #running: RunningComponent
  /** The components whose trial is running, or is being reported. */
  readonly #busy = new Set<string>()

  constructor(host: Host, nodeDn: string, access: ManagerAccess, running: RunningComponent) {
    this.#host = host
    this.#nodeDn = nodeDn
    this.#access = access
    this.#running = running
  }

  /** Call this after each change of the manager's state. */
  review(): void {
    const context = AmfManager.contextOf(this.#access.manager)
    if (context === undefined || !this.#access.mayReport) return
    for (const each of context.componentsOn(this.#nodeDn)) {
      const { trial } = context.component(each)
      if (trial !== undefined && 'monitor' in trial && !this.#busy.has(each.dn))
        this.#perform(each.dn, trial.id, trial.monitor)
    }
  }

  async #perform(dn: string, id: string, monitor: PeriodicMonitor): Promise<void> {
    this.#busy.add(dn)
    const result = await this.#try(dn, monitor).catch(
      ({ message }: Error): TrialResult => ({ verdict: 'inconclusive', reason: message }),
    )
    const report = { do: 'monitor-tried', component: dn, id, result } as const
    while (this.#access.mayReport && !(await this.#access.submit(report).catch(() => undefined)))
      await this.#host.pause(AGAIN_MS, { ref: false })
    this.#busy.delete(dn)
    // Another load may have asked meanwhile.
    if (this.#access.manager.state?.components.get(dn)?.trial?.id !== id) this.review()
  }

  async #try(dn: string, monitor: PeriodicMonitor): Promise<TrialResult> {
    if ((await this.#access.acceptsComponent?.(dn, each => isDeepStrictEqual(each.monitor, monitor))) === false)
      return { verdict: 'inconclusive', reason: 'the model is missing on that node' }
    const component = this.#running(dn)
    if (component === undefined) return { verdict: 'inconclusive', reason: 'the component is not running' }
    const failureOf = async (each: Component): Promise<string | undefined> => {
      const { verdict, text } = await runMonitor(this.#host, monitorOf(this.#host, dn, each)!, guardKeyOf(dn, each))
      return verdict === 'running' ? undefined : text
    }
    const failure = await failureOf({ ...component, monitor })
    if (failure === undefined) return { verdict: 'passed' }
    return (await failureOf(component)) === undefined
      ? { verdict: 'failed', reason: failure }
      : { verdict: 'inconclusive', reason: `it fails, but so does the current one: ${failure}` }
  }
}
