// What the manager knows of copies: components that may run on a node without its order. The state selects the
// implementation: observations.ts, or level-5.ts for logs below feature level 6.

import type { ManagerContext } from '../context.js'
import type { CatalogComponent, CatalogGroup, CatalogUnit } from '../model/catalog.js'
import type { JoinRequest } from '../node-agents.js'
import type { AmfOwner, Observation, PartState, WorkloadTracking } from '../state.js'
import type { ReportedObservation } from './evidence-codec.js'

/** The findings of an agent. */
export interface CopyReport {
  /** By component. Agents before version 0.3.0 send only `copies`. */
  readonly observed?: Readonly<Record<string, ReportedObservation>> | undefined
  /** By component that the manager has started with a script. */
  readonly tracking?: Readonly<Record<string, WorkloadTracking>> | undefined
  /** The idle programs without a cleanup command whose monitor succeeds (unstoppable.ts). */
  readonly unstoppable?: readonly string[] | undefined
  /** The components of which the node may have a copy. */
  readonly copies?: readonly string[] | undefined
  /** The result of `probeIdOf` before the node's probe, once that has finished. */
  readonly probed?: string | undefined
  /** The components that this probe has left out, because the node lacks the model. Their probes stay due. */
  readonly unprobed?: readonly string[] | undefined
  /** The components whose monitor has not failed since that probe has stopped them. */
  readonly lingering?: readonly string[] | undefined
}

/** The findings of an agent that has not joined yet. It repeats them until it does. */
export interface EarlyReport extends Pick<CopyReport, 'observed'> {
  readonly node: string
  /** The components that it is still stopping. */
  readonly components: readonly string[]
  readonly isProbing?: boolean
}

export interface CopyRecords {
  /** The latest evidence for a component, if there is any. */
  of(component: CatalogComponent): Observation | undefined
  /** True if the unit's host has one of its addresses, and the manager has not added it. */
  hasForeignAddress(unit: CatalogUnit): boolean
  /** True if the unit may have a copy that no joined agent is about to stop. */
  isInDoubt(unit: CatalogUnit): boolean
  /** True if a copy, or a missing probe, forbids the start of this part. */
  blocks(part: PartState): boolean
  /** For a node without an agent: true if only its return, a fence or `confirm-down` rules out a copy. */
  awaitsNode(nodeDn: string): boolean
  needsFence(nodeDn: string): boolean
  /** True if the report would tell the manager something new. */
  isNews(nodeDn: string, report: CopyReport): boolean

  reportedEarly(report: EarlyReport, owner: AmfOwner): void
  reported(report: CopyReport, owner: AmfOwner): void
  /** `admit` releases the work of the node's last agent, and makes the sender its agent. */
  joined(request: JoinRequest, owner: AmfOwner, admit: () => void): void
  addressesChecked(unit: CatalogUnit, isTaken: boolean): void
  /** The cleanup of a component that has no active work has failed. */
  stuck(component: CatalogComponent): void
  /** A component restarts although nothing has confirmed its stop. */
  unconfirmed(component: CatalogComponent): void
  /** A start or a cleanup has succeeded. */
  answered(component: CatalogComponent, kind: 'instantiate' | 'cleanup'): void
  left(nodeDn: string, report: CopyReport): void
  leaseExpired(nodeDn: string): void
  /** The node has not reported or returned in time. */
  timedOut(nodeDn: string): void
  /** The node was fenced or confirmed down. */
  down(nodeDn: string): void
  /** Called before the manager releases the work of a node, or only that of these units. */
  releasing(nodeDn: string, units?: readonly CatalogUnit[]): void
  /** Requires probes of the components of these groups that run on no node. */
  probeIdle(groups: readonly CatalogGroup[]): void
  /** Called on the records of the new model. `isNew`: the component was added or changed. */
  modelChanged(before: ManagerContext, isNew: (dn: string) => boolean): void
  beforeDecisions(): void
}
