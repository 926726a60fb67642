// The trial of changed monitors before `corosync-amf load` applies a file. In: the next model, and the components that
// it changes without a restart. Out: why the file should be refused, and warnings where no trial was possible.

import { randomUUID } from 'node:crypto'
import { managerChanges } from '../failover/agent/manager-changes.js'
import type { AmfService } from '../failover/agent/manager-service.js'
import { peersOf } from '../failover/manager/copies/probe-rounds.js'
import { nameInDn } from '../failover/manager/explanations/overview.js'
import { AmfManager } from '../failover/manager/manager.js'
import type { Catalog, CatalogComponent } from '../failover/manager/model/catalog.js'
import { hasOtherMonitor, mayTryMonitor } from '../failover/manager/model/monitor-trials.js'
import type { TrialResult } from '../failover/manager/state.js'

/** The time that an agent has beyond the timeouts of both monitors. */
const REPORT_MS = 10_000

export interface TrialOutcome {
  readonly failures: readonly string[]
  readonly warnings: readonly string[]
}

/** `updated`: the components that get new settings without a restart. All trials end within `timeoutMs`. */
export async function tryMonitors(
  service: AmfService,
  next: Catalog,
  updated: readonly string[],
  timeoutMs: number,
): Promise<TrialOutcome> {
  const context = AmfManager.contextOf(service.manager)!
  const { catalog } = context
  const changed = [...catalog.components.values()].filter(
    each => updated.includes(each.dn) && hasOtherMonitor(each, next),
  )
  const subjectOf = ({ component, unitDn }: CatalogComponent): string =>
    `the new monitor of ${component.name} of ${context.groupOf(unitDn).group.name}`
  const idle = changed.filter(({ dn }) => peersOf(catalog, dn).every(peer => context.isIdle(peer)))
  const warnings = [...new Set(idle.map(each => `${subjectOf(each)} was not tried: the component runs on no node`))]
  const failures: string[] = []
  const trials = changed
    .filter(each => !context.isIdle(each))
    .map(async each => ({ each, result: await runTrial(service, each, next, timeoutMs) }))
  for (const { each, result } of await Promise.all(trials)) {
    const node = nameInDn(catalog.units.get(each.unitDn)!.nodeDn)
    if (result.verdict === 'failed')
      failures.push(`${subjectOf(each)} has failed its trial on ${node}: ${result.reason}`)
    if (result.verdict === 'inconclusive')
      warnings.push(`${subjectOf(each)} could not be verified on ${node}: ${result.reason}`)
  }
  return { failures, warnings }
}

async function runTrial(
  service: AmfService,
  { dn, component }: CatalogComponent,
  next: Catalog,
  timeoutMs: number,
): Promise<TrialResult> {
  const monitor = next.components.get(dn)!.component.monitor!
  const id = randomUUID()
  const { isDone, reason = '' } = await service.submit({ do: 'try-monitor', component: dn, id, monitor })
  if (!isDone) return inconclusive(reason)
  const neededMs = monitor.timeoutMs + component.monitor!.timeoutMs + REPORT_MS
  for await (const manager of managerChanges(service, AbortSignal.timeout(Math.min(neededMs, timeoutMs)))) {
    const context = AmfManager.contextOf(manager)
    const each = context?.catalog.components.get(dn)
    const trial = each && context!.component(each).trial
    if (trial?.id !== id) return inconclusive('another load has intervened')
    if ('result' in trial) return trial.result
    if (!mayTryMonitor(context!, each!)) return inconclusive('the component has stopped, or its node is lost')
  }
  // The monitor may be hanging, which a short --timeout must not hide.
  return timeoutMs < neededMs
    ? { verdict: 'failed', reason: 'there is no result within --timeout' }
    : inconclusive('its agent has not replied')
}

function inconclusive(reason: string): TrialResult {
  return { verdict: 'inconclusive', reason }
}
