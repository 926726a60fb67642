// Runs the trials of programs on this node's units (manager/model/program-trials.ts). In: the manager's state. Out: a
// report for each unit. A trial that the manager has closed is cancelled.

import { isDeepStrictEqual } from 'node:util'
import { AmfManager } from '../../manager/manager.js'
import { isTrialDue, openTrialOf } from '../../manager/model/program-trials.js'
import type { Host } from '../host/host.js'
import type { ManagerAccess } from './node-components.js'
import { ProgramTrial, type TrialSetup } from './program-trial.js'

const AGAIN_MS = 1000

export class ProgramTrialRunner {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #runnable: TrialSetup['runnable']
  /** By unit: the trial that is running, or is being reported. */
  readonly #trials = new Map<string, { readonly id: string; readonly trial: ProgramTrial }>()

  constructor(host: Host, nodeDn: string, access: ManagerAccess, runnable: TrialSetup['runnable']) {
    this.#host = host
    this.#nodeDn = nodeDn
    this.#access = access
    this.#runnable = runnable
  }

  /** Call this after each change of the manager's state. */
  review(): void {
    const context = AmfManager.contextOf(this.#access.manager)
    const open = context && openTrialOf(context)
    for (const { id, trial } of this.#trials.values()) if (id !== open?.id) trial.cancel()
    if (context === undefined || open === undefined || !this.#access.mayReport) return
    for (const unit of open.units) {
      const isLocal = context.catalog.units.get(unit.dn)!.nodeDn === this.#nodeDn
      if (!isLocal || this.#trials.has(unit.dn) || !isTrialDue(context, unit)) continue
      const setup = { context, model: open.model, started: unit.started, runnable: this.#accepted }
      this.#report(unit.dn, open.id, new ProgramTrial(this.#host, setup))
    }
  }

  readonly #accepted: TrialSetup['runnable'] = async (dn, component) => {
    if ((await this.#access.acceptsComponent?.(dn, each => isDeepStrictEqual(each, component))) === false)
      throw new Error('the model is missing on that node')
    return this.#runnable(dn, component)
  }

  /** Resolves when the unit's trial has stopped, and so has released its ports and files. */
  async stopped(unitDn: string): Promise<void> {
    await this.#trials.get(unitDn)?.trial.result
  }

  async close(): Promise<void> {
    const trials = [...this.#trials.values()].map(({ trial }) => trial)
    for (const trial of trials) trial.cancel()
    await Promise.all(trials.map(({ result }) => result))
  }

  async #report(unit: string, id: string, trial: ProgramTrial): Promise<void> {
    this.#trials.set(unit, { id, trial })
    const failure = await trial.result
    if (failure !== undefined) this.#access.warn(`the trial of changed programs on ${unit} has failed: ${failure}`)
    const isOpen = (): boolean => this.#access.manager.state?.programTrial?.id === id
    const report = { do: 'programs-tried', id, unit, failure } as const
    while (isOpen() && this.#access.mayReport && !(await this.#access.submit(report).catch(() => undefined)))
      await this.#host.pause(AGAIN_MS, { ref: false })
    this.#trials.delete(unit)
    // Another load may have asked meanwhile.
    if (!isOpen()) this.review()
  }
}
