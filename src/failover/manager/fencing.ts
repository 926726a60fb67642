// Decides when the work of a node that is unreachable, or cannot stop it, may move to another node
// (docs/how-to/fencing.md). In: the context; claims and results of agents that run a fence agent. Out: which nodes are
// in doubt, and which to fence.
//
// A fence is claimed by a committed command, so only a quorate side fences, and only one agent at a time.

import { waivesFencing } from '../../engine/config/amf/fencing-declaration.js'
import type { AmfModel } from '../../engine/config/amf/model.js'
import type { ManagerContext } from './context.js'
import { fitnessProblemOf } from './fitness.js'
import type { CatalogGroup, CatalogUnit } from './model/catalog.js'
import { isNewCluster } from './model/model-origin.js'
import { type AmfOwner, isSameOwner, type QuorumRule } from './state.js'

const FENCE_DELAY_MS = 5000
/** The time for an agent to commit the result after its fence agent has timed out. */
const RESULT_MS = 5000
const BACKOFF_MS = 1000
const BACKOFF_MAX_MS = 30_000
/** At the end of maintenance mode, a node without an agent has this time to start one before it is fenced. */
export const PROBE_WAIT_MS = 30_000

export function probeTimer(nodeDn: string): string {
  return `probe ${nodeDn}`
}

/** The name of the timer that runs while a node with a copy may still join. */
export function straysTimer(nodeDn: string): string {
  return `strays ${nodeDn}`
}

/** The name of the timer that fires when a lost node's lease has expired. */
export function lostTimer(nodeDn: string): string {
  return `lost ${nodeDn}`
}

/** The name of the timer that runs while a fence is claimed, and during the backoff after a failed one. */
export function fenceTimer(nodeDn: string): string {
  return `fence ${nodeDn}`
}

/** The most conservative quorum rule of any node. Nodes may disagree while their configuration files are edited. */
export function quorumRuleOf({ state }: ManagerContext): QuorumRule {
  const rules = [...state.nodes.values()].map(({ quorum }) => quorum)
  return (['split', 'primary', 'follow'] as const).find(rule => rules.includes(rule)) ?? 'majority'
}

/** True if an absent node may be quorate and active on the other side of a partition. */
export function mayBeSplit(context: ManagerContext): boolean {
  return quorumRuleOf(context) === 'split' && context.state.model.acceptSplitBrain !== true
}

/** True if the node has no agent, and may still be running components. */
export function isLost(context: ManagerContext, nodeDn: string): boolean {
  const { owner, isUnconfirmed } = context.state.nodes.get(nodeDn)!
  if (owner !== undefined) return false
  // rule: unseen-node-may-be-active
  const isUnseen = mayRunIndependently(context, nodeDn)
  return (
    context.state.timers.has(lostTimer(nodeDn)) || isUnconfirmed === true || (isUnseen && mayHaveUnits(context, nodeDn))
  )
}

/** A node without a stored state starts alone, so it cannot know what the nodes that it has never met are running. */
export function mayRunIndependently(context: ManagerContext, nodeDn: string): boolean {
  const { lastNodeId, isConfirmed } = context.state.nodes.get(nodeDn)!
  if (lastNodeId !== undefined || isConfirmed === true || context.state.model.acceptSplitBrain === true) return false
  return ['split', 'primary'].includes(quorumRuleOf(context))
}

/** The other side of a partition may have loaded a model that gives the node some. */
function mayHaveUnits(context: ManagerContext, nodeDn: string): boolean {
  return context.has('runStates') || context.unitsOn(nodeDn).length > 0
}

export function nodeHasFailedCleanup(context: ManagerContext, nodeDn: string): boolean {
  return context.componentsOn(nodeDn).some(component => context.component(component).presence === 'termination_failed')
}

/** A failed cleanup of a component that has never come up only blocks, because each node in turn would be fenced. */
function cannotStopWork(context: ManagerContext, nodeDn: string): boolean {
  const states = context.componentsOn(nodeDn).map(each => context.component(each))
  return states.some(({ presence, doubt }) => presence === 'termination_failed' && doubt !== 'never_up')
}

/** True if a watchdog or a fence agent is about to end the node's failed cleanup. */
export function isResetDue(context: ManagerContext, nodeDn: string): boolean {
  const { nodes } = context.state
  const { hasWatchdog, fenceFailure } = nodes.get(nodeDn)!
  if (hasWatchdog && cannotStopWork(context, nodeDn)) return true
  const hasFencer = [...nodes].some(([dn, { owner }]) => dn !== nodeDn && owner !== undefined)
  return hasFencer && fenceFailure === undefined && needsFence(context, nodeDn)
}

function mayRunSomething(context: ManagerContext, nodeDn: string): boolean {
  return !context.unitsOn(nodeDn).every(unit => context.hasEnded(unit) || context.isHeld(unit))
}

export function awaitsProbe({ state }: ManagerContext, nodeDn: string): boolean {
  return [...(state.maintenance?.values() ?? [])].some(
    ({ phase, waiting }) => phase === 'ending' && waiting.includes(nodeDn),
  )
}

/** True if the end of maintenance mode has waited too long for the node to return. */
function missesProbe(context: ManagerContext, nodeDn: string): boolean {
  const { nodes, timers } = context.state
  return nodes.get(nodeDn)!.owner === undefined && awaitsProbe(context, nodeDn) && !timers.has(probeTimer(nodeDn))
}

/**
 * True if the model trusts the guard of a lost node to stop its components. A watchdog in the model is no reason: it
 * may have been loaded after the loss, and counts only once the node's agent has reported it.
 */
export function trustsGuard({ catalog, state }: ManagerContext, nodeDn: string): boolean {
  if (catalog.nodes.get(nodeDn)?.fence !== undefined) return false
  // rule: guard-is-trusted-only-if-declared
  return state.requiresFencing !== true || waivesFencing(state.model)
}

/**
 * True if the manager trusts the node's guard only because a new cluster is still at feature level 8. The agents then
 * withhold the commands that would release its work. The state machine must not ask this, because 0.5.0 does not.
 */
export function lacksFencingChoice(context: ManagerContext, nodeDn: string): boolean {
  const { state } = context
  if (!trustsGuard(context, nodeDn) || state.nodes.get(nodeDn)?.hasWatchdog) return false
  return isNewCluster(state) && !waivesFencing(state.model)
}

/** True if no replica reports the expiry of the node's lease, so that it stays lost until `confirm-down`. */
export function withholdsExpiry(context: ManagerContext, nodeDn: string): boolean {
  // rule: new-cluster-awaits-choice
  return lacksFencingChoice(context, nodeDn) && mayRunSomething(context, nodeDn) && !needsConfirmation(context, nodeDn)
}

/**
 * At feature level 8, the switch to a model without a lost node's fence agent would release that node, even for a
 * watchdog that it has never armed. A running node may be lost while that switch is pending, so its watchdog must be
 * armed first. Returns the name of such a node, for which the sender must refuse the model.
 */
export function nodeReleasedBy(context: ManagerContext, model: AmfModel): string | undefined {
  if (!isNewCluster(context.state) || waivesFencing(model)) return undefined
  const [, released] =
    [...context.catalog.nodes].find(([dn, { name, fence }]) => {
      const next = model.nodes.find(each => each.name === name)
      if (fence === undefined || next?.fence !== undefined || context.state.nodes.get(dn)!.hasWatchdog) return false
      return next?.watchdog !== undefined || isLost(context, dn)
    }) ?? []
  return released?.name
}

/** True if the expiry of its lease does not prove that a lost node has stopped its components. */
export function needsConfirmation(context: ManagerContext, nodeDn: string): boolean {
  if (!context.has('nodeFencing')) return false
  // rule: split-needs-confirmation
  if (mayBeSplit(context) && mayHaveUnits(context, nodeDn)) return true
  if (quorumRuleOf(context) === 'primary' && mayRunIndependently(context, nodeDn)) return true
  if (context.state.nodes.get(nodeDn)!.hasWatchdog) return false
  // rule: fenced-node-needs-confirmation
  return nodeHasFailedCleanup(context, nodeDn) || (!trustsGuard(context, nodeDn) && mayRunSomething(context, nodeDn))
}

/** Returns a unit of the group that may be active without the replicated state recording it, if there is one. */
export function doubtfulUnit(context: ManagerContext, { units }: CatalogGroup): CatalogUnit | undefined {
  if (!context.has('nodeFencing')) return undefined
  return units.find(unit => mayHaveDecided(context, unit) || context.copies.isInDoubt(unit))
}

/**
 * If quorum does not require a majority of the voters, a lost node may have committed decisions unknown to this side.
 */
export function mayHaveDecided(context: ManagerContext, unit: CatalogUnit): boolean {
  if (!context.has('nodeFencing') || quorumRuleOf(context) === 'majority') return false
  return isLost(context, unit.nodeDn) || context.node(unit).isAbsent === true
}

/** A lost node that may have taken the group's work. A quorate side may have loaded any model for that. */
export function lostRival(context: ManagerContext, { units }: CatalogGroup): string | undefined {
  const own = units.find(unit => mayHaveDecided(context, unit))?.nodeDn
  // rule: lost-node-may-run-anything
  const isAnyNode = context.has('runStates') && mayBeSplit(context)
  const isRival = (dn: string): boolean =>
    isAnyNode || (quorumRuleOf(context) === 'primary' && mayRunIndependently(context, dn))
  return own ?? [...context.state.nodes.keys()].find(dn => isRival(dn) && isLost(context, dn))
}

export function unnamedVotersText(ids: readonly number[]): string {
  return `node id ${ids.join(' and ')} is not in amf.conf, and has not reported that it runs no service`
}

/** The reason for fencing the node, as a clause for the log and the history. */
export function fenceCause(context: ManagerContext, nodeDn: string): string {
  if (missesProbe(context, nodeDn)) return 'it could not be probed at the end of maintenance mode'
  const hasCopy = context.state.observations !== undefined && context.copies.needsFence(nodeDn)
  if (!nodeHasFailedCleanup(context, nodeDn)) return hasCopy ? 'it is absent, and may have a copy' : 'it was lost'
  const isOwn = (dn: string): boolean => context.unitsOn(nodeDn).some(unit => dn.endsWith(`,${unit.dn}`))
  const reason = context.state.events.findLast(({ what, name }) => what === 'refused' && isOwn(name))?.reason
  return `a cleanup has failed${reason === undefined ? '' : ` (${reason})`}`
}

export function needsFence(context: ManagerContext, nodeDn: string): boolean {
  const isPossible = context.has('nodeFencing') && context.catalog.nodes.get(nodeDn)!.fence !== undefined
  if (!isPossible || !context.state.isStarted) return false
  if (missesProbe(context, nodeDn)) return true
  // Where both sides can be quorate, even an idle node would be fenced.
  if (context.state.maintenance !== undefined && context.managedUnitsOn(nodeDn).length === 0) return false
  if (cannotStopWork(context, nodeDn) || context.copies.needsFence(nodeDn)) return true
  return isLost(context, nodeDn) && (mayRunSomething(context, nodeDn) || needsConfirmation(context, nodeDn))
}

/**
 * The time between the turns of two quorate sides, which would otherwise fence each other. A target that still has an
 * agent is on this side, so it needs none.
 */
export function fenceTurnMs(context: ManagerContext, targetDn: string): number {
  const isRace = quorumRuleOf(context) === 'split' && context.state.nodes.get(targetDn)!.owner === undefined
  return isRace ? configuredDelayMs(context.state.model) : 0
}

/**
 * When the opening turn of `fromDn` begins (fence-turns.ts). The side with active work goes first, and otherwise
 * the node that the model lists first. A node that cannot serve lets both turns pass, because the other may not know.
 */
export function fenceDelayMs(context: ManagerContext, fromDn: string, targetDn: string): number {
  const isActive = (nodeDn: string): boolean =>
    context.unitsOn(nodeDn).some(({ dn }) => context.partsOf({ unit: dn }).some(({ mayBeActive }) => mayBeActive))
  const order = [...context.catalog.nodes.keys()]
  const yields = !canServe(context, fromDn) && canServe(context, targetDn)
  const isByOrder = yields || isActive(fromDn) === isActive(targetDn)
  const goesFirst = isByOrder ? order.indexOf(fromDn) < order.indexOf(targetDn) : isActive(fromDn)
  return ((yields ? 2 : 0) + (goesFirst ? 0 : 1)) * fenceTurnMs(context, targetDn)
}

function canServe(context: ManagerContext, nodeDn: string): boolean {
  const { isEnabled, isLeaving } = context.state.nodes.get(nodeDn)!
  const isUsable = (unit: CatalogUnit): boolean =>
    context.adminOf(...unit.around) === 'unlocked' &&
    context.unit(unit).isEnabled &&
    fitnessProblemOf(context, unit) === undefined
  return isEnabled && !isLeaving && !cannotStopWork(context, nodeDn) && context.unitsOn(nodeDn).some(isUsable)
}

export function configuredDelayMs({ fenceDelayMs = FENCE_DELAY_MS }: AmfModel): number {
  return fenceDelayMs
}

/** Claims the right to fence a node. Returns the reason if the claim is refused. */
export function claimFence(context: ManagerContext, nodeDn: string, owner: AmfOwner, at?: number): string | undefined {
  const { nodes, timers } = context.state
  const target = nodes.get(nodeDn)
  if (target === undefined || !needsFence(context, nodeDn)) return 'it need not be fenced'
  if (timers.has(fenceTimer(nodeDn))) return 'another attempt is in progress, or has just failed'
  const own = [...nodes.values()].find(node => isSameOwner(owner, node.owner))
  if (own === undefined || own.fencer !== undefined || owner.nodeId === target.lastNodeId)
    return 'this agent may not fence'
  target.fencer = owner
  if (at !== undefined && context.has('runStates') && fenceTurnMs(context, nodeDn) > 0) target.firstFenceAt ??= at
  context.startTimer(fenceTimer(nodeDn), context.catalog.nodes.get(nodeDn)!.fence!.timeoutMs + RESULT_MS)
  return undefined
}

/** Finds the node whose open claim has this number. A claim has the number of its timer. */
export function claimedNode({ state }: ManagerContext, number: number): string | undefined {
  const claims = [...state.nodes].filter(([, { fencer }]) => fencer !== undefined)
  return claims.find(([dn]) => state.timers.get(fenceTimer(dn))?.number === number)?.[0]
}

export function dropClaim(context: ManagerContext, nodeDn: string): void {
  delete context.state.nodes.get(nodeDn)!.fencer
  context.stopTimer(fenceTimer(nodeDn))
}

export function fenceFailed(context: ManagerContext, nodeDn: string, reason: string): void {
  const node = context.state.nodes.get(nodeDn)!
  const count = node.fenceFailure?.count ?? 0
  node.fenceFailure = { count: count + 1, reason }
  dropClaim(context, nodeDn)
  context.startTimer(fenceTimer(nodeDn), backoffMs(count))
}

/** The backoff delay after `failures` earlier failures of a fence or a cleanup. */
export function backoffMs(failures: number): number {
  return Math.min(BACKOFF_MS * 2 ** Math.min(failures, 10), BACKOFF_MAX_MS)
}
