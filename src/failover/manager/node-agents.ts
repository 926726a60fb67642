// The agents of the nodes: they join, send heartbeats, leave, or are lost. In: their commands, departures, and the end
// of a lost node's lease. Out: the owner of each node, its timer, and the release of its work.

import type { ManagerContext } from './context.js'
import type { CopyReport } from './copies/records.js'
import { awaitsStopNotice, mayReleaseEarly, startUnitTimers, stopUnitTimers, waitOf } from './early-release.js'
import { dropClaim, lostTimer, mayBeSplit, needsConfirmation, quorumRuleOf, unnamedVotersText } from './fencing.js'
import { Maintenance } from './maintenance.js'
import { type CatalogUnit, nodeDnOf } from './model/catalog.js'
import {
  type AmfNodeState,
  type AmfOwner,
  type CleanupDoubt,
  type HostIdentity,
  isSameOwner,
  type QuorumRule,
  type TakeoverParts,
  type UnitWaits,
} from './state.js'

/** The facts that an agent reports when it joins, and with each heartbeat. */
export interface AgentFacts {
  /**
   * The time after the agent's last heartbeat by which its components have stopped, even if it crashes or hangs. An
   * agent that omits this sends no heartbeats.
   */
  readonly endsWithinMs?: number
  /** The guard stops these units earlier. */
  readonly unitWaits?: UnitWaits
  /** The hash of the stop notice that the guard sends after the exit of this agent. */
  readonly stopHash?: string
  readonly quorum?: QuorumRule
  /** A watchdog resets the node within `endsWithinMs` if a cleanup fails. */
  readonly hasWatchdog?: boolean
  /** The host's boot id, which changes when it reboots. */
  readonly bootId?: string
  /** How the paths of the agent's run records begin. */
  readonly recordPath?: string
  readonly host?: HostIdentity
  /** Set with `totem.remove_slow_nodes`: the agent keeps its work for this lease, even without a majority. */
  readonly leaseMs?: number | undefined
  /** The agent also renews its lease without the log, so its timer alone proves no expiry. */
  readonly renewsInMemory?: true
  readonly takeover?: TakeoverParts
  /** The volume of the node's stored state is full. */
  readonly isDiskFull?: true
  /**
   * The agent runs the trials of model/program-trials.ts.
   * @internal
   */
  readonly triesPrograms?: true
  /** The ring has no authentication, so the agent accepts only a model of which it has a copy. */
  readonly needsCopy?: true
}

export interface JoinRequest extends AgentFacts, CopyReport {
  readonly node: string
  /** True if components started by an earlier agent may still be running. */
  readonly isUnsure?: boolean
  /**
   * The name of the guard, which stops the components if the agent cannot. Later agents on the host check if it has
   * exited.
   */
  readonly guard?: string
  /** The node ids of the other voters, where both sides can be quorate. */
  readonly otherVoters?: readonly number[]
  /** Components that the node has left running in maintenance mode. */
  readonly held?: readonly string[]
  /** Components whose cleanup has failed. All others have stopped. */
  readonly failed?: readonly {
    readonly component: string
    readonly reason: string
    readonly doubt?: CleanupDoubt | undefined
  }[]
}

export class NodeAgents {
  readonly #context: ManagerContext

  constructor(context: ManagerContext) {
    this.#context = context
  }

  #nodesOf(owner: AmfOwner): readonly (readonly [string, AmfNodeState])[] {
    return [...this.#context.state.nodes].filter(([, node]) => isSameOwner(owner, node.owner))
  }

  /** Makes the sender the agent of a node. Returns the reason if that is refused. */
  join(request: JoinRequest, owner: AmfOwner): string | undefined {
    const context = this.#context
    const nodeDn = nodeDnOf(request.node)
    const node = context.state.nodes.get(nodeDn)
    if (node === undefined) return `there is no ${nodeDn}`
    if (node.owner !== undefined && !isSameOwner(owner, node.owner)) {
      return `process ${node.owner.pid} on node ${node.owner.nodeId} is the agent of ${nodeDn}`
    }
    // Refuse the join during a fence, because the fence's result would release the work that this agent starts.
    // rule: no-join-during-fence
    if (node.fencer !== undefined) return `${nodeDn} is being fenced`
    const awaited = this.#awaitUnnamedVoters(node, request)
    // rule: join-awaits-unnamed-voters
    if (awaited.length > 0) return unnamedVotersText(awaited)
    const isSure = request.isUnsure !== true && node.lastNodeId === owner.nodeId
    if ((context.state.timers.has(lostTimer(nodeDn)) || node.isUnconfirmed) && !isSure) {
      return `components started by the previous agent of ${nodeDn} may still be running`
    }
    const refusal = new Maintenance(context).joinRefusal(nodeDn, request, owner)
    if (refusal !== undefined) return refusal
    const unleased = request.held?.find(dn => !context.isComponentHeld(dn))
    if (unleased !== undefined) return `${unleased} is no longer in maintenance mode, and must stop first`
    const failed = context.has('cleanupRetries') ? (request.failed ?? []).map(({ component }) => component) : []
    // The other side of a partition may have fenced a node that has rebooted, or confirmed one down that had no agent.
    const hasRebooted = node.bootId !== undefined && node.bootId !== request.bootId
    // rule: new-agent-may-have-been-confirmed-down
    const isNewAgent = context.has('runStates') && node.lastGuard !== request.guard
    const isAlone = [...context.state.nodes.values()].every(each => each === node || each.owner === undefined)
    const keepsPrecedence =
      mayBeSplit(context) && isSure && request.bootId !== undefined && request.bootId === node.bootId && !isNewAgent
    context.copies.joined(request, owner, () => {
      this.#release(nodeDn, failed, keepsPrecedence)
      new Maintenance(context).joined(nodeDn, request.held ?? [])
      const last = { lastNodeId: owner.nodeId, lastGuard: request.guard }
      Object.assign(node, { owner, ...last, isEnabled: true, isRepairing: false, unitFailovers: 0 })
      // A late notice must not release what the node's next agent runs.
      // rule: join-voids-notice
      delete node.hasStopNotice
      delete node.passedModel
      this.#note(node, request)
    })
    for (const each of context.has('doubtRetries') ? context.componentsOn(nodeDn) : []) {
      const doubt = request.failed?.find(({ component }) => component === each.dn)?.doubt
      if (doubt !== undefined && !context.isComponentHeld(each.dn)) context.component(each).doubt = doubt
    }
    // rule: reboot-voids-confirmations
    if ((hasRebooted || (isNewAgent && isAlone)) && mayBeSplit(context)) this.#doubtAbsentNodes()
    if (request.endsWithinMs !== undefined) context.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    startUnitTimers(context, nodeDn)
    return undefined
  }

  /** Such a voter may run any service under another model, and could be neither fenced nor confirmed down. */
  #awaitUnnamedVoters(joining: AmfNodeState, { otherVoters = [], guard }: JoinRequest): readonly number[] {
    const { nodes, model } = this.#context.state
    const ids = [...nodes.values()].filter(node => node !== joining).map(({ lastNodeId }) => lastNodeId)
    const unknown = otherVoters.filter(id => !ids.includes(id))
    // The id of a node that has never joined is unknown, and that node counts as lost.
    const areAllNamed = unknown.length <= ids.filter(id => id === undefined).length
    const earlier = joining.awaitedVoters
    delete joining.awaitedVoters
    if (areAllNamed || model.acceptSplitBrain || joining.lastGuard === guard) return []
    joining.awaitedVoters = {
      guard,
      ids: unknown.filter(id => !earlier || earlier.guard !== guard || earlier.ids.includes(id)),
    }
    return joining.awaitedVoters.ids
  }

  idle(guard: string | undefined, { nodeId }: AmfOwner): void {
    for (const { awaitedVoters: awaited } of this.#context.state.nodes.values())
      if (awaited !== undefined && awaited.guard === guard) awaited.ids = awaited.ids.filter(id => id !== nodeId)
  }

  /**
   * Treats absent nodes as lost again: one that was known to be down may have returned on the other side of a
   * partition, and taken over from the node that joins.
   */
  #doubtAbsentNodes(): void {
    for (const [nodeDn, node] of this.#context.state.nodes) {
      if (node.lastNodeId === undefined && this.#context.has('runStates')) delete node.isConfirmed
      else if (node.owner === undefined && !node.isUnconfirmed)
        this.#context.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    }
  }

  /** Re-evaluates unconfirmed nodes, because the new model may accept split brain or drop a node's fence agent. */
  modelChanged(): void {
    for (const [nodeDn, { isUnconfirmed }] of this.#context.state.nodes) if (isUnconfirmed) this.leaseExpired(nodeDn)
  }

  #note(node: AmfNodeState, facts: AgentFacts): void {
    const { endsWithinMs, quorum, hasWatchdog, bootId, leaseMs, renewsInMemory, takeover, recordPath, host } = facts
    delete node.isAbsent
    node.endsWithinMs = endsWithinMs ?? node.endsWithinMs
    if (!this.#context.has('nodeFencing')) return
    const optional = {
      quorum,
      hasWatchdog,
      bootId,
      leaseMs,
      renewsInMemory,
      takeover,
      recordPath,
      host,
      isDiskFull: facts.isDiskFull,
      unitWaits: facts.unitWaits,
      stopHash: facts.stopHash,
      triesPrograms: facts.triesPrograms,
      needsCopy: facts.needsCopy,
    }
    for (const [key, value] of Object.entries(optional)) {
      if (value === undefined) Reflect.deleteProperty(node, key)
      else Object.assign(node, { [key]: value })
    }
  }

  /**
   * Applies a heartbeat, which restarts the node's lease timer. Returns false if the sender is not the agent of any
   * node.
   */
  alive(facts: AgentFacts, owner: AmfOwner): boolean {
    const context = this.#context
    const own = this.#nodesOf(owner)
    for (const [nodeDn, node] of own) {
      stopUnitTimers(context, nodeDn)
      this.#note(node, facts)
      startUnitTimers(context, nodeDn)
      // rule: heartbeat-stops-timer
      context.stopTimer(lostTimer(nodeDn))
      // rule: heartbeat-starts-timer
      context.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    }
    return own.length > 0
  }

  withdraw(owner: AmfOwner): void {
    for (const [, node] of this.#nodesOf(owner)) node.isLeaving = true
  }

  leave(owner: AmfOwner, report: CopyReport): void {
    for (const [nodeDn] of this.#nodesOf(owner)) this.#context.copies.left(nodeDn, report)
    // rule: clean-leave-proves-nothing
    for (const [nodeDn] of this.#nodesOf(owner)) this.#vacate(nodeDn)
  }

  /** The lease for which this agent stays the owner of its nodes after it has left the group, if it does. */
  leaseMsOf(owner: AmfOwner): number | undefined {
    // If both sides can be quorate, the lease does not end, and the order of the fences decides.
    return quorumRuleOf(this.#context) === 'split' ? undefined : this.#nodesOf(owner)[0]?.[1].leaseMs
  }

  /** Called when such an agent has left the group, and may have renewed its lease on the other side. */
  absent(owner: AmfOwner): void {
    for (const [nodeDn, node] of this.#nodesOf(owner)) {
      node.isAbsent = true
      stopUnitTimers(this.#context, nodeDn)
      // rule: follower-counts-from-absence
      this.#context.stopTimer(lostTimer(nodeDn))
      this.#context.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    }
  }

  /** Called when these processes have left the group, or their nodes have left the ring. */
  left(owners: readonly AmfOwner[]): void {
    const context = this.#context
    for (const [nodeDn, node] of context.state.nodes) {
      if (owners.some(owner => isSameOwner(owner, node.fencer))) dropClaim(context, nodeDn)
      if (!owners.some(owner => isSameOwner(owner, node.owner))) continue
      this.#dropOwner(nodeDn)
      // Without majority quorum, the departed node may have renewed its lease on the other side, so restart its timer.
      // rule: follower-counts-from-departure
      if (quorumRuleOf(context) !== 'majority' && !node.isAbsent) context.stopTimer(lostTimer(nodeDn))
      // If the timer is already running, it keeps counting from the node's last heartbeat.
      // rule: wait-for-lost-node
      context.startTimer(lostTimer(nodeDn), node.endsWithinMs)
      if (quorumRuleOf(context) !== 'majority') stopUnitTimers(context, nodeDn)
      if (node.hasStopNotice) this.#releaseEarly(nodeDn, context.unitsOn(nodeDn))
    }
  }

  /** The guard of the node's last agent has stopped everything. Returns the reason if its notice is refused. */
  stopNoticed(nodeDn: string, hash: string): string | undefined {
    const context = this.#context
    if (!awaitsStopNotice(context, nodeDn, hash)) return 'no node waits for that notice'
    const node = context.state.nodes.get(nodeDn)!
    node.hasStopNotice = true
    // Until the agent has left the group, its last reports may still follow.
    if (node.owner === undefined) this.#releaseEarly(nodeDn, context.unitsOn(nodeDn))
    return undefined
  }

  /** The node has renewed no lease for `ms`, which is longer than the lease. */
  unitWaitPassed(nodeDn: string, ms: number): void {
    const node = this.#context.state.nodes.get(nodeDn)!
    // rule: unit-keeps-its-wait
    const units = this.#context.unitsOn(nodeDn).filter(({ dn }) => waitOf(node, dn) <= ms)
    this.#releaseEarly(nodeDn, units)
  }

  /** The node stays lost until its own timer expires, which alone ends the wait for a missing probe. */
  #releaseEarly(nodeDn: string, units: readonly CatalogUnit[]): void {
    if (!mayReleaseEarly(this.#context, nodeDn)) return
    this.#dropOwner(nodeDn)
    this.#context.copies.releasing(nodeDn, units)
    this.#releaseUnits(units)
  }

  leaseExpired(nodeDn: string): void {
    const node = this.#context.state.nodes.get(nodeDn)!
    this.#dropOwner(nodeDn)
    stopUnitTimers(this.#context, nodeDn)
    this.#context.copies.leaseExpired(nodeDn)
    if (needsConfirmation(this.#context, nodeDn)) node.isUnconfirmed = true
    else this.#release(nodeDn)
  }

  /** The node runs nothing: it was fenced, or an administrator has confirmed that it is down. */
  stopped(nodeDn: string): void {
    new Maintenance(this.#context).down(nodeDn)
    this.#context.copies.down(nodeDn)
    this.#vacate(nodeDn)
  }

  #dropOwner(nodeDn: string): void {
    const node = this.#context.state.nodes.get(nodeDn)!
    if (node.owner === undefined) return
    new Maintenance(this.#context).agentLeft(nodeDn)
    delete node.firstFenceAt
    node.owner = undefined
  }

  #vacate(nodeDn: string): void {
    const node = this.#context.state.nodes.get(nodeDn)!
    this.#dropOwner(nodeDn)
    delete node.quorum
    this.#release(nodeDn)
    if (node.lastNodeId === undefined) node.isConfirmed = true
  }

  /** Releases the work of a node on which nothing runs, except perhaps the `failed` components. */
  #release(nodeDn: string, failed: readonly string[] = [], keepsPrecedence = false): void {
    const context = this.#context
    const node = context.state.nodes.get(nodeDn)!
    node.isLeaving = false
    delete node.isAbsent
    delete node.isUnconfirmed
    delete node.fenceFailure
    delete node.firstFenceAt
    delete node.awaitedVoters
    context.copies.releasing(nodeDn)
    dropClaim(context, nodeDn)
    context.stopTimer(lostTimer(nodeDn))
    stopUnitTimers(context, nodeDn)
    this.#releaseUnits(context.unitsOn(nodeDn), failed, keepsPrecedence)
  }

  #releaseUnits(units: readonly CatalogUnit[], failed: readonly string[] = [], keepsPrecedence = false): void {
    const context = this.#context
    for (const unit of units) {
      // rule: held-unit-is-not-released
      if (context.isHeld(unit)) continue
      for (const component of unit.components) {
        const state = context.component(component)
        const hasFailed = failed.includes(component.dn)
        // rule: failed-cleanup-survives-join
        if (!hasFailed) context.forget(component)
        if (!hasFailed) context.endDoubt(component)
        else if (state.presence === 'termination_failed' && state.order?.kind === 'instantiate')
          state.isRelaunched = true
        // The new agent must first confirm that no tracked process is left.
        delete state.isStartDue
        for (const part of context.partsOf({ component: component.dn })) part.order = undefined
        for (const purpose of ['attempt', 'cleanup']) context.stopTimer(`${purpose} ${component.dn}`)
        const presence = hasFailed ? 'termination_failed' : 'uninstantiated'
        Object.assign(state, { presence, order: undefined, attempts: 0, isDelayed: false })
        if (hasFailed && !context.partsOf({ component: component.dn }).some(part => part.mayBeActive))
          context.copies.stuck(component)
      }
      const isEnabled = unit.components.every(({ dn }) => !failed.includes(dn))
      const fresh = { isEnabled, isRepairing: false, componentRestarts: 0, unitRestarts: 0, failovers: 0 }
      Object.assign(context.unit(unit), fresh, { isRestartedWhole: false })
      delete context.unit(unit).fitness
      for (const instance of keepsPrecedence ? [] : context.state.instances.values()) {
        if (instance.lastUnit === unit.dn) delete instance.lastUnit
      }
    }
  }
}
