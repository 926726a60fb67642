// What happens when a component fails (spec: ais 9.9): it is restarted, or its unit is, or another unit takes over. Too
// many failures within a time lead to the next stronger action. In: errors. Out: orders to clean up, units and nodes
// that are disabled.

import type { ErrorRecovery } from '../../../engine/config/amf/model.js'
import type { CatalogComponent, CatalogUnit } from './catalog.js'
import type { Scene } from './scene.js'

export class ErrorHandling {
  readonly #scene: Scene

  constructor(scene: Scene) {
    this.#scene = scene
  }

  /** `recommended`: by whoever has noticed the error. */
  failed(component: CatalogComponent, recommended: ErrorRecovery): void {
    const { presence, order } = this.#scene.component(component)
    // It ends already, or has never run.
    if (presence !== 'instantiated' || order !== undefined) return
    const unit = this.#scene.catalog.units.get(component.unitDn)!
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

  /** `depth`: 0 for all units, 1 for those of the same application. */
  #unitsAround(unit: CatalogUnit, depth: number): readonly CatalogUnit[] {
    return [...this.#scene.catalog.units.values()].filter(each => each.around[depth] === unit.around[depth])
  }

  #restart(component: CatalogComponent, unit: CatalogUnit): void {
    const state = this.#scene.unit(unit)
    const { group } = this.#scene.catalog.groups.get(unit.groupDn)!
    if (!state.isRestartedWhole) {
      state.componentRestarts++
      this.#scene.startTimer(`component restarts ${unit.dn}`, group.componentRestarts.withinMs)
      if (state.componentRestarts <= group.componentRestarts.max) {
        this.#scene.stop(component, 'restarting')
        return
      }
      state.isRestartedWhole = true
    }
    this.#restartUnits([unit], unit, component)
  }

  /** Several units may be restarted because of one. */
  #restartUnits(units: readonly CatalogUnit[], failed: CatalogUnit, component: CatalogComponent): void {
    if (this.#mayRestart(failed)) for (const unit of units) this.restartUnit(unit)
    else this.failOver(failed, component)
  }

  /** False if it was restarted too often, alone or with all that is around it: it would not end. */
  #mayRestart(unit: CatalogUnit): boolean {
    const state = this.#scene.unit(unit)
    const { unitRestarts } = this.#scene.catalog.groups.get(unit.groupDn)!.group
    // rule: count-unit-restarts
    state.unitRestarts++
    this.#scene.startTimer(`unit restarts ${unit.dn}`, unitRestarts.withinMs)
    return state.unitRestarts <= unitRestarts.max
  }

  /** Until somebody repairs it. */
  #disable(unit: CatalogUnit): void {
    Object.assign(this.#scene.unit(unit), { isEnabled: false, isRepairing: false })
  }

  /** Its other units hand over what they do before they end. */
  #leaveNode(unit: CatalogUnit, component: CatalogComponent): void {
    if (!this.#mayRestart(unit)) this.#disable(unit)
    this.#disableNode(unit.nodeDn)
    this.#scene.stop(component, 'terminating')
  }

  restartUnit(unit: CatalogUnit): void {
    for (const component of unit.components) if (this.#runs(component)) this.#scene.stop(component, 'restarting')
  }

  #runs(component: CatalogComponent): boolean {
    const { presence, order } = this.#scene.component(component)
    return presence === 'instantiated' || order?.kind === 'instantiate' || order?.kind === 'terminate'
  }

  /** Others do its work. `component`: the one that has failed. */
  failOver(unit: CatalogUnit, component?: CatalogComponent): void {
    const state = this.#scene.unit(unit)
    const node = this.#scene.node(unit)
    const { group } = this.#scene.catalog.groups.get(unit.groupDn)!
    const { unitFailovers } = this.#scene.catalog.nodes.get(unit.nodeDn)!
    // One of its components has not started in all its attempts, say. That waits for somebody.
    const isGivenUp = !state.isEnabled && !state.isRepairing
    Object.assign(state, { isEnabled: false, componentRestarts: 0, unitRestarts: 0, isRestartedWhole: false })
    state.isRepairing = group.isRepaired && !isGivenUp
    for (const each of unit.components) {
      // The others are asked to end.
      if (this.#runs(each) && (each === component || unit.unit.failsWhole)) this.#scene.stop(each, 'terminating')
    }
    // rule: count-unit-failovers
    state.failovers++
    // rule: count-node-failovers
    node.unitFailovers++
    this.#scene.startTimer(`unit failovers ${unit.nodeDn}`, unitFailovers.withinMs)
    if (node.unitFailovers <= unitFailovers.max) return
    // Whatever is wrong with this unit, it would not end.
    state.isRepairing = false
    this.giveUpNode(unit.nodeDn)
  }

  /** Everything on it ends at once. */
  giveUpNode(nodeDn: string): void {
    this.#disableNode(nodeDn)
    for (const unit of this.#scene.catalog.units.values()) {
      if (unit.nodeDn !== nodeDn) continue
      for (const component of unit.components) if (this.#runs(component)) this.#scene.stop(component, 'terminating')
    }
  }

  /** Its components end, and then it may be enabled again. */
  #disableNode(nodeDn: string): void {
    const { isRepaired } = this.#scene.catalog.nodes.get(nodeDn)!
    Object.assign(this.#scene.state.nodes.get(nodeDn)!, { isEnabled: false, isRepairing: isRepaired })
  }
}
