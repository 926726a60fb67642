// Starts the components that should run, and stops the others. In: the context after an event; order results. Out:
// orders to instantiate, terminate and clean up.

import type { ManagerContext } from './context.js'
import { isAmbiguous } from './copies/run-state.js'
import { hasDependencies } from './dependencies.js'
import { backoffMs } from './fencing.js'
import { fitnessProblemOf } from './fitness.js'
import type { CatalogComponent, CatalogUnit } from './model/catalog.js'
import { isStoppedForTrial } from './model/program-trials.js'
import { failedCleanupsOf, isRetried, mayRestart, noteRecovery, RETRY_PAUSE_MAX_MS, takesAllWork } from './retries.js'
import { mayStart } from './start-gate.js'
import type { CleanupDoubt } from './state.js'

/** The longest pause after an attempt to start that has outlasted its backoff. */
const SHORT_PAUSE_MS = 2000

export class Lifecycle {
  readonly #context: ManagerContext
  readonly #giveUpNode: (nodeDn: string) => void

  constructor(context: ManagerContext, giveUpNode: (nodeDn: string) => void) {
    this.#context = context
    this.#giveUpNode = giveUpNode
  }

  /** Selects the group's units that should run: first those that are already running, then others by preference. */
  wantedUnits(groupDn: string): ReadonlySet<CatalogUnit> {
    const { units, group } = this.#context.catalog.groups.get(groupDn)!
    const fit = units.filter(unit => this.#context.isFit(unit) || isRetried(this.#context, unit))
    const running = fit.filter(unit => !this.#context.hasEnded(unit))
    const usable = [...running, ...fit].filter(unit => fitnessProblemOf(this.#context, unit) === undefined)
    return new Set([...new Set([...usable, ...running, ...fit])].slice(0, group.inServiceUnits))
  }

  step(): void {
    for (const groupDn of this.#context.catalog.groups.keys()) {
      // rule: maintenance-orders-nothing
      if (this.#context.isMaintained(groupDn)) continue
      const wanted = this.wantedUnits(groupDn)
      for (const unit of this.#context.catalog.groups.get(groupDn)!.units) {
        if (!this.#context.isReachable(unit)) continue
        for (const component of unit.components) this.#stepComponent(component, unit, wanted.has(unit))
        this.#repair(unit)
      }
    }
    this.#repairNodes()
  }

  #stepComponent(component: CatalogComponent, unit: CatalogUnit, isUnitWanted: boolean): void {
    const state = this.#context.component(component)
    // Its restart in place is no longer due, so its stop must be confirmed after all.
    if (
      this.#context.isIdle(component) &&
      this.#context.copies.of(component)?.stop === 'unconfirmed' &&
      !this.#staysActive(component)
    )
      this.#context.stop(component, 'terminating')
    if (state.order !== undefined || state.isDelayed) return
    if (state.presence === 'termination_failed' && this.#context.has('cleanupRetries')) {
      const restarts = isRetried(this.#context, unit)
      const pauseMs = backoffMs(state.attempts)
      this.#context.startTimer(`cleanup ${component.dn}`, restarts ? Math.min(pauseMs, RETRY_PAUSE_MAX_MS) : pauseMs)
      if (restarts && state.isStartDue && mayRestart(this.#context, component)) this.#retryStart(component)
    }
    const isReplaced = this.#context.isOutdated(component.dn) || isStoppedForTrial(this.#context, component)
    const isWanted = isUnitWanted && (component.isPreinstantiable ? !isReplaced : this.#hasWork(component))
    const { level } = component.component
    if (state.presence === 'uninstantiated' || state.presence === 'restarting') {
      if (!isWanted) {
        if (state.presence === 'restarting') this.#context.isChanged = true
        state.presence = 'uninstantiated'
      } else if (this.#context.hasProxy(component) && this.#othersAre(unit, 'instantiated', each => each < level)) {
        if (state.presence === 'uninstantiated') state.presence = 'instantiating'
        state.attempts++
        this.#context.orderComponent(component, 'instantiate')
      }
    } else if (state.presence === 'instantiated' && !isWanted) {
      if (component.isPreinstantiable && this.#context.partsOf({ component: component.dn }).length > 0) return
      if (!this.#othersAre(unit, 'uninstantiated', each => each > level)) return
      state.presence = 'terminating'
      this.#context.orderComponent(component, 'terminate')
    }
  }

  /** True if a component that runs only while it is active has work, and so should run. */
  #hasWork({ dn }: CatalogComponent): boolean {
    return this.#context.partsOf({ component: dn }).some(part => part.mayBeActive && part.state !== 'quiesced')
  }

  /** True if all of the unit's preinstantiable components at the selected levels have that presence state. */
  #othersAre(unit: CatalogUnit, presence: 'instantiated' | 'uninstantiated', isLevel: (level: number) => boolean) {
    return unit.components.every(each => {
      if (!isLevel(each.component.level) || !each.isPreinstantiable) return true
      const current = this.#context.component(each).presence
      // A component that has failed to start must not hold up a change of the model.
      const isOff = current === 'instantiation_failed' && this.#context.state.isNextInPlace
      return (isOff ? 'uninstantiated' : current) === presence
    })
  }

  #repair(unit: CatalogUnit): void {
    const state = this.#context.unit(unit)
    const { retryAfterMs } = this.#context.catalog.groups.get(unit.groupDn)!.group
    const hasEnded = this.#context.hasEnded(unit)
    if (retryAfterMs !== undefined && this.#context.has('unitRetries')) {
      if (state.isEnabled || !hasEnded) this.#context.stopTimer(`retry ${unit.dn}`)
      else this.#context.startTimer(`retry ${unit.dn}`, retryAfterMs)
    }
    if (!state.isRepairing || !hasEnded) return
    Object.assign(state, { isEnabled: true, isRepairing: false })
    this.#context.isChanged = true
  }

  #repairNodes(): void {
    for (const [nodeDn, state] of this.#context.state.nodes) {
      if (!state.isRepairing || state.owner === undefined) continue
      if (!this.#context.managedUnitsOn(nodeDn).every(unit => this.#context.hasEnded(unit))) continue
      Object.assign(state, { isEnabled: true, isRepairing: false, unitFailovers: 0 })
      this.#context.isChanged = true
    }
  }

  /** Retries a failed cleanup when its backoff has elapsed. */
  retryCleanup(component: CatalogComponent): void {
    const context = this.#context
    const state = context.component(component)
    const unit = context.catalog.units.get(component.unitDn)!
    if (state.presence !== 'termination_failed') return
    if (state.order !== undefined) {
      if (isRetried(context, unit)) context.startTimer(`cleanup ${component.dn}`, SHORT_PAUSE_MS)
      return
    }
    context.orderComponent(component, 'cleanup')
    if (!context.has('doubtRetries')) return
    state.isStartDue = true
    // `retry_after` does not apply while the unit may run, so the components that this one needs are retried with it.
    for (const each of unit.components)
      if (context.component(each).presence === 'instantiation_failed')
        context.component(each).presence = 'uninstantiated'
  }

  #retryStart(component: CatalogComponent): void {
    const context = this.#context
    const parts = context.partsOf({ component: component.dn }).filter(part => part.mayBeActive)
    const isReady = parts.every(
      part =>
        context.isPlannedActive(part.instance, part.unit) && hasDependencies(context, part) && mayStart(context, part),
    )
    if (parts.length === 0 || !isReady || !context.hasProxy(component)) return
    for (const part of parts) part.state = 'none'
    delete context.component(component).isStartDue
    context.orderComponent(component, 'instantiate')
  }

  /** A start has ended a failed cleanup. The service stays here, because a move needs the stop that has just failed. */
  #recovered({ dn, unitDn }: CatalogComponent): void {
    const context = this.#context
    const unit = context.catalog.units.get(unitDn)!
    context.stopTimer(`cleanup ${dn}`)
    if (failedCleanupsOf(context, unit).some(each => each.dn !== dn)) return
    Object.assign(context.unit(unit), { isEnabled: true, isRepairing: false })
    // This limits automatic failbacks, each of which would repeat that stop.
    context.unit(unit).failovers++
    noteRecovery(context, unit)
    const node = context.node(unit)
    if (node.isRepairing) Object.assign(node, { isEnabled: true, isRepairing: false, unitFailovers: 0 })
  }

  // Applies the result of the component's pending order.

  answered(component: CatalogComponent, isDone: boolean, doubt?: CleanupDoubt): void {
    const state = this.#context.component(component)
    const kind = state.order?.kind
    state.order = undefined
    const isRetriedStart = kind === 'instantiate' && state.presence === 'termination_failed'
    if (isRetriedStart && isDone) this.#recovered(component)
    if (doubt === 'never_up' || (doubt !== undefined && this.#context.has('doubtRetries'))) state.doubt = doubt
    else if (isDone) this.#context.endDoubt(component)
    else if (!isRetriedStart) delete state.doubt
    this.#context.isChanged = true
    if (isDone && (kind === 'instantiate' || kind === 'cleanup')) this.#context.copies.answered(component, kind)
    const restartsInPlace = kind === 'cleanup' && isAmbiguous(doubt) && this.#mayRestartInPlace(component)
    if (restartsInPlace) this.#context.copies.unconfirmed(component)
    if (kind === 'instantiate' && isDone) {
      Object.assign(state, { presence: 'instantiated', attempts: 0 })
      if (component.isPreinstantiable) return
      for (const part of this.#context.partsOf({ component: component.dn }))
        if (part.mayBeActive && part.state === 'none') part.state = 'active'
    } else if (kind === 'cleanup') this.#cleanedUp(component, isDone || restartsInPlace)
    else if (isDone) this.#ended(component)
    // The start or stop has failed, so the component's state is unknown.
    else this.#context.orderComponent(component, 'cleanup')
  }

  /** The state "unknown" forbids starts elsewhere, but no restart on this node. */
  #mayRestartInPlace(component: CatalogComponent): boolean {
    const { presence, attempts } = this.#context.component(component)
    const isDue = (presence === 'restarting' || presence === 'instantiating') && !component.isPreinstantiable
    return isDue && attempts < component.component.attempts.atOnce && this.#staysActive(component)
  }

  #staysActive({ dn, unitDn }: CatalogComponent): boolean {
    const context = this.#context
    const group = context.groupOf(unitDn)
    // The stop of w1 on u1 is unconfirmed, and the plan changes. A start of w2 there would end the doubt, and u2 would
    // start w1 beside the old one. The retries of a failed cleanup keep w1 on u1 instead.
    if (context.has('restartsKeepWork') && !takesAllWork(group)) return false
    return !context.isOutdated(dn) && group.instances.some(each => context.isPlannedActive(each.dn, unitDn))
  }

  #ended(component: CatalogComponent): void {
    const state = this.#context.component(component)
    if (state.presence !== 'restarting') state.presence = 'uninstantiated'
    state.attempts = 0
    this.#context.forget(component)
  }

  #cleanedUp(component: CatalogComponent, isDone: boolean): void {
    const { attempts } = component.component
    const state = this.#context.component(component)
    const unit = this.#context.catalog.units.get(component.unitDn)!
    const isRetry = state.presence === 'termination_failed'
    if (!isDone) {
      if (this.#context.has('cleanupRetries')) state.attempts = isRetry ? state.attempts + 1 : 0
      // The component may still be doing its work, so no other unit takes over.
      state.presence = 'termination_failed'
      if (!isRetry) this.#disable(unit, 'rebootsOnTerminationFailure')
      // rule: no-takeover-after-failed-stop
      return
    }
    this.#context.forget(component)
    if (isRetry) {
      this.#ended(component)
      this.#reenable(unit)
    } else if (state.attempts >= attempts.atOnce + attempts.delayed) {
      Object.assign(state, { presence: 'instantiation_failed', attempts: 0 })
      this.#disable(unit, 'rebootsOnInstantiationFailure')
    } else if (state.presence === 'terminating') this.#ended(component)
    else if (state.attempts >= attempts.atOnce) {
      state.isDelayed = true
      this.#context.startTimer(`attempt ${component.dn}`, attempts.delayMs)
    }
    if (state.presence === 'instantiating') state.presence = 'uninstantiated'
  }

  /** Called when a retried cleanup succeeds. Schedules automatic repair of the unit if it has no other failure. */
  #reenable(unit: CatalogUnit): void {
    const { isRepaired } = this.#context.catalog.groups.get(unit.groupDn)!.group
    const hasFailure = unit.components.some(each => this.#context.component(each).presence.endsWith('_failed'))
    this.#context.unit(unit).isRepairing = isRepaired && !hasFailure
    if (this.#context.unit(unit).isRepairing) noteRecovery(this.#context, unit)
  }

  /** Disables the unit until it is repaired. */
  #disable(unit: CatalogUnit, option: 'rebootsOnInstantiationFailure' | 'rebootsOnTerminationFailure'): void {
    Object.assign(this.#context.unit(unit), { isEnabled: false, isRepairing: false })
    if (this.#context.catalog.nodes.get(unit.nodeDn)![option]) this.#giveUpNode(unit.nodeDn)
  }
}
