// Turns the progress of a start, and the health afterwards, into events of the state machine. In: exits of start
// commands and results of monitors. Out: events, with what the process table shows at that moment.

import { isDeepStrictEqual } from 'node:util'
import { builtInMonitor, OCF_REFUSALS } from '../../../engine/config/amf/component-types.js'
import type { Component, ComponentCommand } from '../../../engine/config/amf/model.js'
import { ESCAPED, reliesOnTracking } from '../../manager/copies/run-state.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'
import type { MonitorOutcome } from '../state/component-state.js'
import { trackingOf } from '../state/views.js'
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

  /** Call this before the start command runs. `shared`: whether it leaves processes, as far as the manager knows. */
  begin(dn: string, component: Component, shared?: boolean): void {
    const { instantiate, terminate } = component.commands
    const leavesProcesses = shared ?? isDeepStrictEqual(this.#tracked.get(dn), instantiate)
    this.#cleanups.starting(dn, component, terminate === undefined || leavesProcesses)
  }

  /** `pid` and `outcome` are those of the start command. */
  exited(dn: string, pid: number | undefined, hasSucceeded: boolean, outcome: MonitorOutcome): void {
    const isRefusal = outcome !== undefined && outcome === this.#refusals.get(dn)
    const result = hasSucceeded ? 'succeeded' : isRefusal ? 'refused' : 'failed'
    this.#cleanups.apply(dn, { on: 'start exited', result, hasProcesses: guardOf(this.#host).hasProcesses(pid) })
  }

  /** Returns true if the start has left processes that count as the workload only after another run of the monitor. */
  succeeded(dn: string, component: Component, pid: number | undefined): boolean {
    const hasProcesses = this.#observe(dn, component, pid)
    const { state } = this.#cleanups.apply(dn, { on: 'started', hasProcesses })
    return hasProcesses && state.is === 'running' && state.run.workload !== 'tracked'
  }

  /** The periodic monitor has succeeded. The processes are read afterwards, so that no replacement is missed. */
  healthy(dn: string, component: Component, pid: number | undefined): void {
    const { states } = this.#cleanups
    const before = states.of(dn)
    const hasExited =
      component.commands.terminate === undefined && pid !== undefined && !guardOf(this.#host).hasProcesses(pid)
    // With `probe = no`, the exit of a foreground program is evidence by itself.
    if (before.is !== 'running' || (hasExited && component.probe === false)) return
    this.#cleanups.apply(dn, {
      on: 'checked',
      isHealthy: true,
      hasProcesses: !hasExited && this.#observe(dn, component, pid),
    })
    if (before.run.workload === 'tracked' && trackingOf(states.of(dn)) === 'escaped' && reliesOnTracking(component))
      this.#cleanups.warn(`${dn} may have been restarted by hand: ${ESCAPED}. A restart by the manager tracks it again`)
  }

  /** The periodic monitor has failed, or the program has exited. */
  unhealthy(dn: string): void {
    if (this.#cleanups.states.of(dn).is === 'running')
      this.#cleanups.apply(dn, { on: 'checked', isHealthy: false, hasProcesses: false })
  }

  /** The exit of a foreground program is a failure, so it has processes for as long as it counts as running. */
  #observe(dn: string, { commands }: Component, pid: number | undefined): boolean {
    const hasProcesses = commands.terminate === undefined || guardOf(this.#host).hasProcesses(pid)
    this.#tracked.set(dn, hasProcesses ? commands.instantiate : undefined)
    return hasProcesses
  }
}
