// The trial of changed programs in place of a standby, by which `load` finds a typo before it stops the active process.
// In: the next model, a request, and the agents' results. Out: the units that are out of service for the trial, and
// their components that must stop. lifecycle.ts stops those, and starts them again after the trial.
//
// The manager never knows the processes of a trial as components, so they get no role, and their failures no recovery.

import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../context.js'
import { hasProbe } from '../copies/probe-rounds.js'
import { isDoneNow } from '../history.js'
import { type AmfOwner, isSameOwner } from '../state.js'
import { Catalog, type CatalogComponent, type CatalogGroup, type CatalogUnit } from './catalog.js'
import { stoppingComponents } from './model-change.js'
import { digestOf } from './model-copies.js'
import { diffModels, needsRestart } from './model-diff.js'
import { missingCopies } from './required-copies.js'

const TIMER = 'trial'

export interface ProgramTrialRequest {
  /** Chosen by the caller, who must not take the result of another load. */
  readonly id: string
  readonly model: AmfModel
  /** At most one unit of each group. */
  readonly units: readonly string[]
  /** The standbys return after this time, even if the caller hangs. */
  readonly timeoutMs: number
}

export interface ProgramTrialReport {
  readonly id: string
  readonly unit: string
  /** Absent if all programs have registered, and have stopped again. */
  readonly failure?: string | undefined
}

export interface TriedUnit {
  readonly dn: string
  /** The components of the current model that the load would stop. */
  readonly stopped: readonly string[]
  /** The components of the next model that start in their place, in order. */
  readonly started: readonly string[]
  /** The unit then stays out of service: a start of the old programs would only delay the load. */
  isPassed?: true
}

export interface OpenTrial extends Pick<ProgramTrialRequest, 'id' | 'model'> {
  readonly owner: AmfOwner
  readonly units: readonly TriedUnit[]
}

export interface EndedTrial extends Pick<ProgramTrialRequest, 'id'> {
  readonly reason: string
  /** The unit on which a program has failed. Absent if the trial was cancelled. */
  readonly failedUnit?: string
}

export function openTrialOf({ state: { programTrial } }: ManagerContext): OpenTrial | undefined {
  return programTrial !== undefined && 'units' in programTrial ? programTrial : undefined
}

export function triedUnitOf(context: ManagerContext, unitDn: string): TriedUnit | undefined {
  return openTrialOf(context)?.units.find(({ dn }) => dn === unitDn)
}

export function isStoppedForTrial(context: ManagerContext, { dn, unitDn }: CatalogComponent): boolean {
  return triedUnitOf(context, unitDn)?.stopped.includes(dn) === true
}

/** True if the agent can start the programs of that unit's trial. */
export function isTrialDue(context: ManagerContext, { dn, stopped, isPassed }: TriedUnit): boolean {
  const hasStopped = stopped.every(each => context.isIdle(context.catalog.components.get(each)!))
  return !isPassed && hasStopped && context.partsOf({ unit: dn }).length === 0
}

/** The unit's components in the next model that register themselves. */
function programsOf({ dn, nodeDn }: CatalogUnit, next: Catalog): readonly CatalogComponent[] {
  const unit = next.units.get(dn)
  if (unit?.nodeDn !== nodeDn) return []
  return unit.components.filter(each => each.isPreinstantiable && each.component.category !== 'proxied')
}

/** The unit's programs that are new in the next model, or start differently. */
export function changedPrograms(catalog: Catalog, unit: CatalogUnit, next: Catalog): readonly CatalogComponent[] {
  return programsOf(unit, next).filter(({ dn, component }) => {
    const old = catalog.components.get(dn)
    return old === undefined || needsRestart(old.component, component)
  })
}

function triedUnit(catalog: Catalog, unit: CatalogUnit, next: Catalog): TriedUnit {
  const stopped = stoppingComponents(catalog, diffModels(catalog, next))
    .filter(({ unitDn }) => unitDn === unit.dn)
    .map(({ dn }) => dn)
  const started = programsOf(unit, next)
    .filter(({ dn }) => stopped.includes(dn) || !catalog.components.has(dn))
    .sort((a, b) => a.component.level - b.component.level)
  return { dn: unit.dn, stopped, started: started.map(({ dn }) => dn) }
}

/** True if each instance that should be active is, so that no standby is needed now. */
export function isGroupServed(context: ManagerContext, { dn: groupDn, instances }: CatalogGroup): boolean {
  const around = [context.catalog.clusterDn, groupDn.slice(groupDn.indexOf(',') + 1), groupDn]
  return instances.every(({ dn }) => {
    const isLive = context.partsOf({ instance: dn }).some(part => part.state === 'active' && isDoneNow(context, part))
    return context.adminOf(...around, dn) !== 'unlocked' || (isLive && context.isActive(dn))
  })
}

/** Why no trial can begin or continue on the unit. */
function reasonToEnd(context: ManagerContext, unit: CatalogUnit): string | undefined {
  const group = context.groupOf(unit.dn)
  if (context.stopping !== undefined) return 'another file is being loaded'
  if (!context.isFit(unit)) return `unit ${unit.unit.name} has left the service`
  if (context.isMaintained(group.dn)) return `${group.group.name} is in maintenance mode`
  return isGroupServed(context, group) ? undefined : `${group.group.name} has lost its active unit`
}

/** True if the unit's programs are running, and it has no active work. */
export function isIdleStandby(context: ManagerContext, unit: CatalogUnit): boolean {
  const isPlanned = context.groupOf(unit.dn).instances.some(({ dn }) => context.isPlannedActive(dn, unit.dn))
  const isActive = isPlanned || context.partsOf({ unit: unit.dn }).some(({ mayBeActive }) => mayBeActive)
  const isRunning = unit.components.every(each => {
    const { presence, order } = context.component(each)
    return order === undefined && (!each.isPreinstantiable || presence === 'instantiated')
  })
  return !isActive && isRunning && reasonToEnd(context, unit) === undefined
}

/** Why the programs of the next model cannot be tried on this standby. */
export function trialBlocker(context: ManagerContext, unit: CatalogUnit, next: Catalog): string | undefined {
  const { catalog } = context
  if (!context.node(unit).triesPrograms) return `node ${unit.unit.node} runs an earlier release`
  const { started } = triedUnit(catalog, unit, next)
  // A copy blocks takeovers, and a failure of its stop gets the node fenced.
  const probed = unit.components.find(
    each =>
      (started.includes(each.dn) || !next.components.has(each.dn)) &&
      each.component.address === undefined &&
      hasProbe(catalog, each),
  )
  return probed && `the current monitor of ${probed.component.name} would report the trial as a stray copy`
}

/** Returns the reason if the request is refused. */
export function requestProgramTrial(
  context: ManagerContext,
  { id, model, units, timeoutMs }: ProgramTrialRequest,
  owner: AmfOwner,
): string | undefined {
  if (openTrialOf(context) !== undefined) return 'another load is trying its file'
  const refusal = missingCopies(context.state, model)
  if (refusal !== undefined) return refusal
  const next = new Catalog(model)
  const tried: TriedUnit[] = []
  for (const dn of units) {
    const unit = context.catalog.units.get(dn)
    if (unit === undefined || !isIdleStandby(context, unit)) return 'the chosen standby is no longer ready'
    const blocker = trialBlocker(context, unit, next)
    if (blocker !== undefined) return blocker
    tried.push(triedUnit(context.catalog, unit, next))
  }
  context.state.programTrial = { id, model, owner: { nodeId: owner.nodeId, pid: owner.pid }, units: tried }
  context.startTimer(TIMER, timeoutMs)
  return undefined
}

/** Returns the reason if the report is refused. */
export function noteProgramTrial(
  context: ManagerContext,
  { id, unit, failure }: ProgramTrialReport,
  owner: AmfOwner,
): string | undefined {
  const tried = triedUnitOf(context, unit)
  if (tried === undefined || openTrialOf(context)!.id !== id) return 'the report is out of date'
  if (!isSameOwner(owner, context.node(context.catalog.units.get(unit)!).owner))
    return "this process is not the agent of the unit's node"
  if (failure === undefined) tried.isPassed = true
  else {
    context.state.failedModel = digestOf(openTrialOf(context)!.model)
    endTrial(context, { id, reason: failure, failedUnit: unit })
  }
  return undefined
}

/** Ends the trial if its units are needed, or cannot continue. Call this in each round of decisions. */
export function reviewProgramTrial(context: ManagerContext): void {
  const trial = openTrialOf(context)
  if (trial === undefined) return
  const reason = context.state.timers.has(TIMER)
    ? trial.units.map(({ dn }) => reasonToEnd(context, context.catalog.units.get(dn)!)).find(Boolean)
    : 'there is no result within --timeout'
  if (reason !== undefined) endTrial(context, { id: trial.id, reason })
}

/** Call this when these processes have left the group. */
export function endTrialOf(context: ManagerContext, owners: readonly AmfOwner[]): void {
  const trial = openTrialOf(context)
  if (trial !== undefined && owners.some(owner => isSameOwner(owner, trial.owner)))
    endTrial(context, { id: trial.id, reason: 'the load has lost its connection to the cluster' })
}

function endTrial(context: ManagerContext, ended: EndedTrial): void {
  context.state.programTrial = ended
  context.stopTimer(TIMER)
  context.isChanged = true
}
