// The results of `maintenance off`, and of a `maintenance on` that cancels it. The usual reason for the latter is an
// absent node, so it waits only for the nodes that have an agent. In: the state before the command, and the manager.
// Out: whether the command is complete, and its report.

import { managerChanges } from '../failover/agent/manager-changes.js'
import type { AmfService } from '../failover/agent/manager-service.js'
import { type AmfOverview, nameInDn } from '../failover/manager/explanations/overview.js'
import { isResetDue } from '../failover/manager/fencing.js'
import { AmfManager } from '../failover/manager/manager.js'
import { groupsOf, isAmfSettled } from '../failover/manager/progress.js'
import { failedCleanupsOf } from '../failover/manager/retries.js'

/** Like `Availability.settled`, but does not wait for the retries after a failed cleanup, which may never succeed. */
export async function endSettled(service: AmfService, dn: string, signal: AbortSignal): Promise<boolean> {
  for await (const manager of managerChanges(service, signal)) {
    const context = AmfManager.contextOf(manager)
    if (context === undefined) continue
    const isOver = groupsOf(context.catalog, dn).every(group => {
      const isBlocked = group.units.some(
        unit => failedCleanupsOf(context, unit).length > 0 && !isResetDue(context, unit.nodeDn),
      )
      return (isBlocked && !context.isMaintained(group.dn)) || isAmfSettled(context.state, group.dn)
    })
    if (isOver) return true
  }
  return false
}

/** The entity's service groups in which a cleanup is still failing, or one of these events is a failed restart. */
export function failedGroups({ manager }: AmfService, dn: string, events: AmfOverview['events']): readonly string[] {
  const context = AmfManager.contextOf(manager)!
  const failures = events.filter(({ what }) => what === 'instantiation_failed' || what === 'termination_failed')
  return groupsOf(context.catalog, dn)
    .filter(
      group =>
        failures.some(({ name }) => name.endsWith(`,${group.dn}`)) ||
        group.units.some(unit => failedCleanupsOf(context, unit).length > 0),
    )
    .map(group => group.dn)
}

/** The entity's service groups whose maintenance mode was ending. */
export function cancelledGroups({ manager }: AmfService, dn: string, before: AmfOverview): readonly string[] {
  const groups = before.applications.flatMap(application => application.groups)
  return groupsOf(manager.catalog!, dn)
    .map(group => group.dn)
    .filter(groupDn => groups.some(group => group.dn === groupDn && group.maintenance === 'ending'))
}

/** Like `Availability.settled`, but the `cancelled` groups need no confirmation from a node without an agent. */
export async function cancellationSettled(
  service: AmfService,
  dn: string,
  cancelled: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  for await (const { state, catalog } of managerChanges(service, signal)) {
    if (state === undefined || catalog === undefined) continue
    const isConfirmed = groupsOf(catalog, dn).every(group => {
      const mode = state.maintenance?.get(group.dn)
      if (mode?.phase !== 'beginning' || !cancelled.includes(group.dn)) return mode?.phase === 'on'
      return mode.waiting.every(node => state.nodes.get(node)!.owner === undefined)
    })
    if (isConfirmed) return true
  }
  return false
}

/** One line for each absent node that has not confirmed the mode. */
export function unconfirmedLines({ manager: { state } }: AmfService, cancelled: readonly string[]): readonly string[] {
  const nodes = new Set(cancelled.flatMap(dn => state?.maintenance?.get(dn)?.waiting ?? []))
  return [...nodes].map(
    dn => `Node ${nameInDn(dn)} has no agent, so it is unknown what runs there. It confirms the mode when it returns.`,
  )
}
