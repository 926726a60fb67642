// Turns the progress of a start into events of the state machine. In: exits of start commands and results of monitors.
// Out: events, with what the process table shows at that moment.

import { isDeepStrictEqual } from 'node:util'
import { builtInMonitor, OCF_REFUSALS } from '../../../../engine/config/amf/component-types.js'
import type { Component, ComponentCommand } from '../../../../engine/config/amf/model.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'
import type { MonitorOutcome } from '../state/component-state.js'
import type { ComponentCleanups } from './component-cleanups.js'

export class ComponentStarts {
  readonly #host: Host
  readonly #cleanups: ComponentCleanups
  /** By component: the exit code with which its resource agent has refused the last probe. */
  readonly #refusals = new Map<string, number | undefined>()
  /** By component: the start command that has last run as tracked processes on this node. */
  readonly #tracked = new Map<string, ComponentCommand | undefined>()

  constructor(host: Host, cleanups: ComponentCleanups) {
    this.#host = host
    this.#cleanups = cleanups
  }

  probed(dn: string, component: Component, outcome: MonitorOutcome): void {
    this.#refusals.set(dn, builtInMonitor(component) && OCF_REFUSALS.find(code => code === outcome))
  }

  /** Call this before the start command runs. */
  begin(dn: string, component: Component): void {
    const { instantiate, terminate } = component.commands
    this.#cleanups.starting(
      dn,
      component,
      terminate === undefined || isDeepStrictEqual(this.#tracked.get(dn), instantiate),
    )
  }

  /** `pid` and `outcome` are those of the start command. */
  exited(dn: string, pid: number | undefined, hasSucceeded: boolean, outcome: MonitorOutcome): void {
    const isRefusal = outcome !== undefined && outcome === this.#refusals.get(dn)
    const result = hasSucceeded ? 'succeeded' : isRefusal ? 'refused' : 'failed'
    this.#cleanups.apply(dn, { on: 'start exited', result, hasProcesses: guardOf(this.#host).hasProcesses(pid) })
  }

  succeeded(dn: string, component: Component, pid: number | undefined): void {
    this.#cleanups.apply(dn, { on: 'started', hasProcesses: this.#observe(dn, component, pid) })
  }

  /** The exit of a foreground program is a failure, so it has processes for as long as it counts as running. */
  #observe(dn: string, { commands }: Component, pid: number | undefined): boolean {
    const hasProcesses = commands.terminate === undefined || guardOf(this.#host).hasProcesses(pid)
    this.#tracked.set(dn, hasProcesses ? commands.instantiate : undefined)
    return hasProcesses
  }
}
