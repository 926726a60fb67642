// The trial of changed hot standbys before `corosync-amf load` applies a file. In: the next model. Out: why the file
// should be refused, and warnings where no trial was possible. A trial that ends without a result counts as failed.

import { randomUUID } from 'node:crypto'
import type { AmfModel } from '../engine/config/amf/model.js'
import { managerChanges } from '../failover/agent/manager-changes.js'
import type { AmfService } from '../failover/agent/manager-service.js'
import type { ManagerContext } from '../failover/manager/context.js'
import { nameInDn, readinessOf } from '../failover/manager/explanations/overview.js'
import { AmfManager } from '../failover/manager/manager.js'
import { Catalog, type CatalogGroup, type CatalogUnit } from '../failover/manager/model/catalog.js'
import {
  changedPrograms,
  isGroupServed,
  isIdleStandby,
  openTrialOf,
  trialBlocker,
} from '../failover/manager/model/program-trials.js'
import { asReplicated } from '../failover/manager/plain-text.js'
import { hasOrders } from '../failover/manager/progress.js'
import type { TrialOutcome } from './amf-trials.js'

/** Where the changed programs of a group are tried. */
type Placement = { readonly subject: string } & ({ readonly unit: CatalogUnit } | { readonly obstacle: string })

/** After a success, the chosen standbys stay stopped until a model is loaded, or this process exits. */
export async function tryPrograms(service: AmfService, model: AmfModel, timeoutMs: number): Promise<TrialOutcome> {
  const next = new Catalog(asReplicated(model))
  const stop = new AbortController()
  const { signal } = stop
  setTimeout(() => stop.abort('there is no result within --timeout'), timeoutMs).unref()
  service.replica.cluster.once('end', () => stop.abort('the connection to the daemon is lost'))
  const until = async (isDone: (context: ManagerContext) => boolean): Promise<ManagerContext | undefined> => {
    for await (const manager of managerChanges(service, signal)) {
      const context = AmfManager.contextOf(manager)
      if (context !== undefined && isDone(context)) return context
    }
    return undefined
  }
  const current = AmfManager.contextOf(service.manager)!
  const untried = replacementWarnings(current.catalog, next)
  if (changedGroups(current, next).length === 0) return { failures: [], warnings: untried }
  const context = await until(each => !changedGroups(each, next).some(group => isWorthWaiting(each, group, next)))
  if (context === undefined)
    return { failures: [`the changed programs were not tried: ${signal.reason}`], warnings: [] }
  const placements = changedGroups(context, next).map(group => placementOf(context, group, next))
  const warnings = placements
    .flatMap(each => ('obstacle' in each ? `${each.subject} was not tried: ${each.obstacle}` : []))
    .concat(untried)
  const tried = placements.filter(each => 'unit' in each)
  if (tried.length === 0) return { failures: [], warnings }
  const unverified = (reason: string): string[] =>
    tried.map(({ subject }) => `${subject} could not be verified: ${reason}`)
  const id = randomUUID()
  const units = tried.map(({ unit }) => unit.dn)
  const { isDone, reason = '' } = await service.submit({ do: 'try-programs', id, model, units, timeoutMs })
  if (!isDone) return { failures: unverified(reason), warnings }
  const after = await until(each => {
    const open = openTrialOf(each)
    return open?.id !== id || open.units.every(({ isPassed }) => isPassed)
  })
  if (after === undefined) return { failures: unverified(signal.reason), warnings }
  const trial = after.state.programTrial
  if (trial?.id !== id) return { failures: unverified('another load has intervened'), warnings }
  if ('units' in trial) return { failures: [], warnings }
  const failed = tried.find(({ unit }) => unit.dn === trial.failedUnit)
  const failures = failed
    ? [`${failed.subject} has failed its trial on ${failed.unit.unit.node}: ${trial.reason}`]
    : unverified(trial.reason)
  const groups = new Set(tried.map(({ unit }) => unit.groupDn))
  const restarted = await until(({ state }) => !hasOrders(state, groups))
  for (const { dn, unit } of tried.map(each => each.unit)) {
    const known = restarted?.catalog.units.get(dn)
    if (known === undefined || readinessOf(restarted!, known) !== 'in_service')
      warnings.push(`${unit.name} is not back in service after the trial (corosync-amf explain ${unit.name})`)
  }
  return { failures, warnings }
}

/** A renamed service counts as a new one, which has no standby, while the old one is stopped. */
function replacementWarnings(catalog: Catalog, next: Catalog): string[] {
  const onlyIn = (one: Catalog, other: Catalog): string[] =>
    [...one.groups.values()]
      .filter(({ units }) =>
        units.some(unit => !other.groups.has(unit.groupDn) && changedPrograms(other, unit, one).length > 0),
      )
      .map(({ group }) => group.name)
  const removed = onlyIn(catalog, next).join(', ')
  const reason = `it is a new service, which has no standby, and ${removed} is stopped`
  return removed === '' ? [] : onlyIn(next, catalog).map(name => `the program of ${name} was not tried: ${reason}`)
}

function changedUnits({ catalog }: ManagerContext, { units }: CatalogGroup, next: Catalog): readonly CatalogUnit[] {
  return units.filter(unit => changedPrograms(catalog, unit, next).length > 0)
}

function changedGroups(context: ManagerContext, next: Catalog): readonly CatalogGroup[] {
  return [...context.catalog.groups.values()].filter(group => changedUnits(context, group, next).length > 0)
}

/**
 * True if a standby may be ready soon, as during another load, or after one was interrupted. A service whose units all
 * fail is not awaited, because this file may be its fix.
 */
function isWorthWaiting(context: ManagerContext, group: CatalogGroup, next: Catalog): boolean {
  if (context.stopping !== undefined || openTrialOf(context) !== undefined) return true
  if ('unit' in placementOf(context, group, next)) return false
  const isHealthy =
    group.units.some(unit => readinessOf(context, unit) === 'in_service') ||
    group.units.every(unit => context.unit(unit).isEnabled)
  return isHealthy && hasOrders(context.state, new Set([group.dn]))
}

function placementOf(context: ManagerContext, group: CatalogGroup, next: Catalog): Placement {
  const changed = changedUnits(context, group, next)
  const names = new Set(
    changed.flatMap(unit => changedPrograms(context.catalog, unit, next)).map(({ dn }) => nameInDn(dn)),
  )
  const subject = `the new program of ${[...names].join(' and ')} of ${group.group.name}`
  if (!context.has('programTrials'))
    return { subject, obstacle: 'the cluster still runs at the feature level of an earlier release' }
  if (!isGroupServed(context, group)) return { subject, obstacle: 'the service is not active' }
  // A spare is preferred, so that the standby can still take over at once.
  const roles = ({ dn }: CatalogUnit): number => context.partsOf({ unit: dn }).length
  const standbys = changed.filter(unit => isIdleStandby(context, unit)).sort((a, b) => roles(a) - roles(b))
  const blockers = standbys.map(unit => trialBlocker(context, unit, next))
  const unit = standbys[blockers.indexOf(undefined)]
  return unit === undefined ? { subject, obstacle: blockers[0] ?? 'the service has no standby' } : { subject, unit }
}
