// Recovery from component failures (spec: ais 9.9): restart the component, restart its unit, or fail over to another
// unit. Too many failures within a period escalate to the next action. In: errors. Out: cleanup orders, and disabled
// units and nodes.

import type { ErrorRecovery } from '../../engine/config/amf/model.js'
import type { ManagerContext } from './context.js'
import { waitsForDependents } from './dependencies.js'
import type { CatalogComponent, CatalogUnit } from './model/catalog.js'
import { isForeground } from './retries.js'

export class ErrorHandling {
  readonly #context: ManagerContext

  constructor(context: ManagerContext) {
    this.#context = context
  }

  /** `recommended`: the recovery action suggested by the reporter of the error. */
  failed(component: CatalogComponent, recommended: ErrorRecovery): void {
    const { presence, order } = this.#context.component(component)
    // Its stop may wait for ever for a dependent whose own stop needs it. After a cleanup, a retry can restart it.
    const isWaiting = order?.kind === 'terminate' && waitsForDependents(this.#context, component.dn)
    if (isWaiting && isForeground(component) && this.#context.has('doubtRetries'))
      this.#context.orderComponent(component, 'cleanup')
    // Ignore errors of a component that is already stopping or has not started.
    if (presence !== 'instantiated' || order !== undefined) return
    const unit = this.#context.catalog.units.get(component.unitDn)!
    switch (this.#choose(component, recommended)) {
      case 'component_restart':
        this.#restart(component, unit)
        break
      case 'component_failover':
        this.failOver(unit, component)
        break
      case 'application_restart':
        this.#restartUnits(this.#unitsAround(unit, 1), unit, component)
        break
      case 'cluster_reset':
        this.#restartUnits(this.#unitsAround(unit, 0), unit, component)
        break
      case 'node_switchover':
        this.#leaveNode(unit, component)
        break
      default:
        if (!this.#mayRestart(unit)) this.#disable(unit)
        this.giveUpNode(unit.nodeDn)
    }
  }

  #choose({ component }: CatalogComponent, recommended: ErrorRecovery): ErrorRecovery {
    const wanted = recommended === 'no_recommendation' ? component.recovery : recommended
    const isRestart = wanted === 'component_restart' || wanted === 'no_recommendation'
    return isRestart ? (component.isRestarted ? 'component_restart' : 'component_failover') : wanted
  }

  /** Returns all units of the cluster (`depth` 0), or those of the given unit's application (`depth` 1). */
  #unitsAround(unit: CatalogUnit, depth: number): readonly CatalogUnit[] {
    return [...this.#context.catalog.units.values()].filter(each => each.around[depth] === unit.around[depth])
  }

  #restart(component: CatalogComponent, unit: CatalogUnit): void {
    const state = this.#context.unit(unit)
    const { group } = this.#context.catalog.groups.get(unit.groupDn)!
    if (!state.isRestartedWhole) {
      state.componentRestarts++
      this.#context.startTimer(`component restarts ${unit.dn}`, group.componentRestarts.withinMs)
      if (state.componentRestarts <= group.componentRestarts.max) {
        this.#context.stop(component, 'restarting')
        return
      }
      state.isRestartedWhole = true
    }
    this.#restartUnits([unit], unit, component)
  }

  /** Restarts `units` because of a failure in `failed`, or fails that unit over if it has restarted too often. */
  #restartUnits(units: readonly CatalogUnit[], failed: CatalogUnit, component: CatalogComponent): void {
    if (this.#mayRestart(failed)) for (const unit of units) this.restartUnit(unit)
    else this.failOver(failed, component)
  }

  /** Counts a restart of the unit. Returns false beyond the limit, which prevents an endless restart loop. */
  #mayRestart(unit: CatalogUnit): boolean {
    const state = this.#context.unit(unit)
    const { unitRestarts } = this.#context.catalog.groups.get(unit.groupDn)!.group
    // rule: count-unit-restarts
    state.unitRestarts++
    this.#context.startTimer(`unit restarts ${unit.dn}`, unitRestarts.withinMs)
    return state.unitRestarts <= unitRestarts.max
  }

  /** Disables the unit until an administrator repairs it. */
  #disable(unit: CatalogUnit): void {
    Object.assign(this.#context.unit(unit), { isEnabled: false, isRepairing: false })
  }

  /** Node switchover: the node's other units hand over their work before they stop. */
  #leaveNode(unit: CatalogUnit, component: CatalogComponent): void {
    if (!this.#mayRestart(unit)) this.#disable(unit)
    this.#disableNode(unit.nodeDn)
    this.#context.stop(component, 'terminating')
  }

  restartUnit(unit: CatalogUnit): void {
    for (const component of unit.components) if (this.#runs(component)) this.#context.stop(component, 'restarting')
  }

  #runs(component: CatalogComponent): boolean {
    const { presence, order } = this.#context.component(component)
    return presence === 'instantiated' || order?.kind === 'instantiate' || order?.kind === 'terminate'
  }

  /** Moves the unit's work to other units. `component`: the component that has failed. */
  failOver(unit: CatalogUnit, component?: CatalogComponent): void {
    const state = this.#context.unit(unit)
    const node = this.#context.node(unit)
    const { group } = this.#context.catalog.groups.get(unit.groupDn)!
    const { unitFailovers } = this.#context.catalog.nodes.get(unit.nodeDn)!
    // A unit that already needs a manual repair, for example after repeated start failures, is not repaired
    // automatically.
    const isGivenUp = !state.isEnabled && !state.isRepairing
    Object.assign(state, { isEnabled: false, componentRestarts: 0, unitRestarts: 0, isRestartedWhole: false })
    state.isRepairing = group.isRepaired && !isGivenUp
    for (const each of unit.components) {
      // Clean up the failed component, or all if the unit fails as a whole. The others stop gracefully.
      if (this.#runs(each) && (each === component || unit.unit.failsWhole)) this.#context.stop(each, 'terminating')
    }
    // rule: count-unit-failovers
    state.failovers++
    // rule: count-node-failovers
    node.unitFailovers++
    this.#context.startTimer(`unit failovers ${unit.nodeDn}`, unitFailovers.withinMs)
    if (node.unitFailovers <= unitFailovers.max) return
    // Do not repair the unit automatically, because it would keep failing.
    state.isRepairing = false
    this.giveUpNode(unit.nodeDn)
  }

  /** Disables the node, and cleans up all its components immediately. */
  giveUpNode(nodeDn: string): void {
    this.#disableNode(nodeDn)
    for (const unit of this.#context.catalog.units.values()) {
      if (unit.nodeDn !== nodeDn) continue
      for (const component of unit.components) if (this.#runs(component)) this.#context.stop(component, 'terminating')
    }
  }

  /** Disables the node. If automatic repair is on, it is enabled again when its components have stopped. */
  #disableNode(nodeDn: string): void {
    const { isRepaired } = this.#context.catalog.nodes.get(nodeDn)!
    Object.assign(this.#context.state.nodes.get(nodeDn)!, { isEnabled: false, isRepairing: isRepaired })
  }
}
