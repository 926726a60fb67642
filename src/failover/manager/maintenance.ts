// Maintenance mode (docs/how-to/maintenance.md): the manager decides nothing for a service group, whose components run
// without a lease. In: the administrator's commands, and the agents' reports. Out: the phase of each group.
//
// A guard may hold components as soon as the command is committed, and its confirmation may be lost. So from then on,
// only a probe, a fence or an administrator proves that a node runs nothing.
//
// Cancelling its end needs no absent node, because one that has missed that command still knows of the mode. Once all
// nodes have been present together, one may have left the mode, so all are needed again.

import { isDeepStrictEqual } from 'node:util'
import type { AmfModel } from '../../engine/config/amf/model.js'
import type { AmfOperation } from './administration.js'
import type { ManagerContext } from './context.js'
import { possibleMoves } from './copies/probe-rounds.js'
import type { CopyReport } from './copies/records.js'
import { awaitsProbe, PROBE_WAIT_MS, probeTimer, quorumRuleOf } from './fencing.js'
import type { AmfAnswer } from './manager.js'
import type { Catalog, CatalogGroup, CatalogUnit } from './model/catalog.js'
import { catalogOf } from './model/name-lookups.js'
import type { JoinRequest } from './node-agents.js'
import { groupsOf } from './progress.js'
import { type AmfNodeState, type AmfOwner, isSameOwner, type MaintenanceState } from './state.js'

/** An agent has done its part of the phase with that number. */
export interface MaintenanceReport extends Pick<CopyReport, 'copies' | 'observed'> {
  readonly group: string
  readonly number: number
  /** The components that the node holds, or has adopted at the end. */
  readonly running: readonly string[]
  /** The components that run on the wrong node at the end, and whose cleanup has failed. */
  readonly stuck?: readonly string[]
  readonly replaced?: MaintenanceState['replaced']
  readonly records?: MaintenanceState['records']
  /** The node has only checked what still runs, because the mode cannot end yet. */
  readonly isInterim?: true
  /** Why the node could not do its part. The report then says nothing else. */
  readonly failure?: string
}

/** The reason for refusing a failure report. The agent repeats the report. */

/** These operations take effect at the end of the mode. */
const ENABLING: readonly AmfOperation[] = ['unlock', 'unlock-instantiation', 'repaired']
const DONE: AmfAnswer = { isDone: true }
const NO_OP: AmfAnswer = { isDone: false, refusal: 'no_op', reason: 'already in the requested state' }

export class Maintenance {
  readonly #context: ManagerContext

  constructor(context: ManagerContext) {
    this.#context = context
  }

  /** Begins the mode for all groups that the name refers to, or for none. */
  begin(dn: string): AmfAnswer {
    const context = this.#context
    const groups = groupsOf(context.catalog, dn).filter(group => !this.#isWanted(group))
    const reason = groups.map(group => this.#whyNot(group)).find(Boolean)
    if (reason !== undefined) return { isDone: false, refusal: 'bad_operation', reason }
    for (const group of groups) {
      if (this.#needsAnnouncement(group.dn)) this.#enter(group, 'announced', [...context.state.nodes.keys()])
      else this.#enter(group, 'beginning', nodesOf(group))
    }
    return groups.length > 0 ? DONE : NO_OP
  }

  /** True if a node that has missed the command could become quorate on its own, and take over after the lease. */
  #needsAnnouncement(groupDn: string): boolean {
    return quorumRuleOf(this.#context) !== 'majority' && !this.#context.state.maintenance?.get(groupDn)?.isReversible
  }

  end(dn: string): AmfAnswer {
    const context = this.#context
    const groups = groupsOf(context.catalog, dn).filter(group => this.#isWanted(group))
    for (const group of groups) {
      const modes = context.state.maintenance!
      const isKnownToAll = modes.get(group.dn)!.phase !== 'announced'
      this.#requestProbes(group, nodesOf(group))
      if (isKnownToAll) modes.get(group.dn)!.isReversible = true
    }
    return groups.length > 0 ? DONE : NO_OP
  }

  #requestProbes(group: CatalogGroup, nodes: readonly string[]): void {
    const context = this.#context
    for (const node of nodes) if (!awaitsProbe(context, node)) context.startTimer(probeTimer(node), PROBE_WAIT_MS)
    this.#enter(group, 'ending', nodes)
  }

  #isWanted({ dn }: CatalogGroup): boolean {
    return (this.#context.state.maintenance?.get(dn)?.phase ?? 'ending') !== 'ending'
  }

  #enter({ dn }: CatalogGroup, phase: MaintenanceState['phase'], nodes: readonly string[]): void {
    const { state } = this.#context
    state.maintenance ??= new Map()
    const { down = [], stopped = [], records = {} } = state.maintenance.get(dn) ?? {}
    const waiting = nodes.filter(node => !down.includes(node))
    state.maintenance.set(dn, { number: ++state.lastNumber, phase, waiting, down, stopped, records })
    this.#context.isChanged = true
  }

  #whyNot({ dn, group, units }: CatalogGroup): string | undefined {
    const context = this.#context
    const attached = units
      .flatMap(({ components }) => components)
      .find(({ isPreinstantiable, component }) => isPreinstantiable || component.category === 'proxied')
    if (attached) return `component ${attached.component.name} of ${group.name} cannot run without its agent`
    const fenced = units.find(unit => context.node(unit).fencer !== undefined)
    if (fenced) return `node ${fenced.unit.node} is being fenced`
    if (context.isMaintained(dn) && !this.#needsAnnouncement(dn)) return undefined
    const [absent] = [...context.state.nodes].find(([, { owner, isAbsent }]) => owner === undefined || isAbsent) ?? []
    if (absent !== undefined && quorumRuleOf(context) !== 'majority') {
      return `node ${context.catalog.nodes.get(absent)!.name} has no agent, and could become quorate with no record of maintenance mode`
    }
    if (context.state.next !== undefined) return 'a new model is being applied'
    if (context.isMaintained(dn)) return undefined
    // rule: maintenance-begins-at-rest
    const busy = units.find(unit => !this.#isAtRest(unit))
    return busy && `unit ${busy.unit.name} is starting or stopping, or is not known to have stopped`
  }

  #isAtRest(unit: CatalogUnit): boolean {
    if (!this.#context.isReachable(unit)) return this.#context.hasEnded(unit)
    return unit.components.every(component => {
      const { presence, order, isDelayed } = this.#context.component(component)
      return order === undefined && !isDelayed && presence !== 'termination_failed'
    })
  }

  reported(
    {
      group,
      number,
      running,
      replaced = [],
      stuck = [],
      records,
      copies,
      observed,
      isInterim,
      failure,
    }: MaintenanceReport,
    owner: AmfOwner,
  ): AmfAnswer {
    const context = this.#context
    const mode = context.state.maintenance?.get(group)
    const nodeDn = mode?.waiting.find(dn => isSameOwner(owner, context.state.nodes.get(dn)!.owner))
    // rule: maintenance-report-is-current
    const isCurrent = mode?.number === number
    if (!isCurrent || nodeDn === undefined) return { isDone: false, reason: 'the report is out of date' }
    if (failure !== undefined) {
      mode.failures = { ...mode.failures, [nodeDn]: failure }
      return DONE
    }
    if (copies !== undefined) context.copies.reported({ copies, observed }, owner)
    if (!isInterim) mode.waiting = mode.waiting.filter(dn => dn !== nodeDn)
    if (mode.phase === 'announced') return DONE
    if (replaced.length > 0 && context.has('runStates')) mode.replaced = [...(mode.replaced ?? []), ...replaced]
    mode.records = { ...mode.records, ...records }
    for (const unit of context.unitsOn(nodeDn).filter(({ groupDn }) => groupDn === group)) {
      this.#noteRunning(unit, running)
      for (const component of unit.components.filter(({ dn }) => stuck.includes(dn))) {
        context.failCleanup(component)
        for (const { dn } of context.catalog.groups.get(group)!.instances)
          delete context.state.instances.get(dn)!.lastUnit
      }
    }
    return DONE
  }

  #noteRunning({ groupDn, components }: CatalogUnit, running: readonly string[]): void {
    const mode = this.#context.state.maintenance!.get(groupDn)!
    const stopped = new Set(mode.stopped)
    for (const component of components) {
      const isExpected = this.#context.component(component).presence === 'instantiated'
      if (isExpected && !running.includes(component.dn)) stopped.add(component.dn)
      else stopped.delete(component.dn)
    }
    mode.stopped = [...stopped]
  }

  /** Refuses an agent that cannot see the run records of the last one, because its probe would prove nothing. */
  joinRefusal(nodeDn: string, request: JoinRequest, owner: AmfOwner): string | undefined {
    const context = this.#context
    const held = context.unitsOn(nodeDn).filter(unit => context.isHeld(unit))
    if (held.length === 0) return undefined
    const node = context.state.nodes.get(nodeDn)!
    const { lastNodeId = owner.nodeId, bootId, recordPath = request.recordPath } = node
    const doubt = `the last agent of ${request.node} may have left components running in maintenance mode`
    const advice = `or stop them and run: corosync-amf confirm-down ${request.node}`
    if (lastNodeId !== owner.nodeId) return `${doubt} on node ${lastNodeId}. Start the agent there, ${advice}`
    if (held.every(unit => context.hasEnded(unit))) return undefined
    if (!isSameHost(node, request)) return `${doubt}, possibly on another host. Start the agent there, ${advice}`
    if (bootId !== request.bootId || recordPath === request.recordPath) return undefined
    return `${doubt}, and their records are ${recordPath}*, not ${request.recordPath}*. Restore the earlier settings, ${advice}`
  }

  /** Gives the node the whole time to return, however long the end of the mode has waited for others. */
  agentLeft(nodeDn: string): void {
    if (!awaitsProbe(this.#context, nodeDn)) return
    this.#context.stopTimer(probeTimer(nodeDn))
    this.#context.startTimer(probeTimer(nodeDn), PROBE_WAIT_MS)
  }

  /** `held`: the components that the node has not stopped before it joined. */
  joined(nodeDn: string, held: readonly string[]): void {
    const context = this.#context
    for (const mode of context.state.maintenance?.values() ?? []) mode.down = mode.down.filter(dn => dn !== nodeDn)
    for (const unit of context.unitsOn(nodeDn)) if (context.isHeld(unit)) this.#noteRunning(unit, held)
  }

  /** True if the node may hold components, or a phase waits for it. */
  dependsOn(nodeDn: string): boolean {
    const context = this.#context
    const isAwaited = [...(context.state.maintenance?.values() ?? [])].some(({ waiting }) => waiting.includes(nodeDn))
    return isAwaited || context.unitsOn(nodeDn).some(unit => context.isHeld(unit))
  }

  /** The node was fenced, or an administrator has confirmed that it runs nothing. */
  down(nodeDn: string): void {
    for (const mode of this.#context.state.maintenance?.values() ?? []) {
      mode.down = [...new Set([...mode.down, nodeDn])]
      mode.waiting = mode.waiting.filter(dn => dn !== nodeDn)
    }
  }

  /** Advances each group whose phase is complete. */
  step(): void {
    const context = this.#context
    const { maintenance, nodes } = context.state
    if (maintenance === undefined) return
    for (const node of nodes.keys()) if (!awaitsProbe(context, node)) context.stopTimer(probeTimer(node))
    for (const [dn, mode] of maintenance) {
      const { phase, waiting } = mode
      // The agents now probe, and a report may be committed on the other side of a partition only.
      if (waiting.every(node => nodes.get(node)!.owner !== undefined)) delete mode.isReversible
      const group = context.catalog.groups.get(dn)!
      const isAwaited = (unit: CatalogUnit): boolean =>
        waiting.includes(unit.nodeDn) && (context.isReachable(unit) || !context.hasEnded(unit))
      if (phase === 'announced' && waiting.length === 0) this.#enter(group, 'beginning', nodesOf(group))
      // rule: maintenance-awaits-guards
      if (phase === 'beginning' && !group.units.some(isAwaited)) this.#enter(group, 'on', [])
      // rule: maintenance-awaits-probes
      if (phase === 'ending' && waiting.length === 0) this.#finish(dn)
    }
  }

  #finish(groupDn: string): void {
    const context = this.#context
    const { state, catalog } = context
    const group = catalog.groups.get(groupDn)!
    const moves = state.maintenance!.get(groupDn)!.mayHaveMoved ? [] : possibleMoves(context, group)
    if (moves.length > 0) {
      this.#requestProbes(group, [...new Set(moves.map(({ unitDn }) => catalog.units.get(unitDn)!.nodeDn))])
      state.maintenance!.get(groupDn)!.mayHaveMoved = moves.map(({ dn }) => dn)
      return
    }
    const stopped = state
      .maintenance!.get(groupDn)!
      .stopped.filter(dn => state.components.get(dn)!.presence === 'instantiated')
    state.maintenance!.delete(groupDn)
    if (state.maintenance!.size === 0) delete state.maintenance
    context.isChanged = true
    // rule: maintenance-restarts-the-stopped
    for (const dn of stopped) context.stop(catalog.components.get(dn)!, 'restarting')
  }

  /** The reason why the components of that entity cannot be stopped or moved now, if there is one. */
  operationRefusal(operation: AmfOperation, dn: string): string | undefined {
    if (this.#context.state.maintenance === undefined || ENABLING.includes(operation)) return undefined
    const group = groupsOf(this.#context.catalog, dn).find(each => this.#context.isMaintained(each.dn))
    return group && `${group.group.name} is in maintenance mode; turn that off first`
  }

  /** The reason why that model cannot be applied now, if there is one. */
  modelRefusal(next: AmfModel): string | undefined {
    const { state, catalog } = this.#context
    for (const [dn, { waiting }] of state.maintenance ?? []) {
      const nodes = [...nodesOf(catalog.groups.get(dn)!), ...waiting]
      // JSON omits the undefined fields, which only a model that is not replicated yet has.
      const contentIn = (each: Catalog): unknown =>
        JSON.parse(JSON.stringify([each.groups.get(dn), nodes.map(node => each.nodes.get(node)?.clusterNode)]))
      if (isDeepStrictEqual(contentIn(catalog), contentIn(catalogOf(state, next)))) continue
      return `the model changes ${catalog.groups.get(dn)!.group.name}, which is in maintenance mode; turn that off first`
    }
    return undefined
  }
}

/** A new boot id proves a reboot only on the same machine. */
function isSameHost({ host, bootId }: AmfNodeState, request: JoinRequest): boolean {
  if (host === undefined) return true
  if (bootId === request.bootId) return host.network === request.host?.network
  return host.machine !== '' && host.machine === request.host?.machine
}

function nodesOf({ units }: CatalogGroup): readonly string[] {
  return [...new Set(units.map(({ nodeDn }) => nodeDn))]
}
