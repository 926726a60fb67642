// The faults that the search does not generate: those that break an assumption of docs/reference/availability.md, and
// those for which the manual says that the service waits. In: the truth on the hosts, and their history. Must not know:
// the state of `step`, or whether a verdict would fail.

import type { MonitorOutcome } from '../../../../src/failover/agent/state/component-state.js'
import type { NodeView } from './manager-states.js'
import { hasCodes, isProbed, type Service } from './services.js'
import type { Host, Setup, Turn, World } from './world.js'

/** Assumption 1: without fencing, a node whose guard cannot end the workload returns before its lease expires. */
export function mayOutlastLease({ host, view }: Turn): boolean {
  return host.workload === 'none' || host.progress === 'none' || view.isHeld || view.presence === 'termination_failed'
}

/**
 * Assumption 2: a probe reports a copy before the next start begins. The fault includes that probe where none is due.
 */
export function mayCopyByHand(turn: Turn): boolean {
  const { host, view, service, hosts, manager } = turn
  const isStarting = hosts.some(({ task }) => task === 'spawn' || task === 'start')
  const willProbe = host.agent === 'joined' && host.job === undefined && (manager.maintenance ?? 'on') === 'on'
  return (
    isProbed(service) && view.isIdle && !isStarting && (willProbe || (host.job === 'join' && host.task === 'probe'))
  )
}

/**
 * Assumptions 2 and 4: the monitor of a workload that is neither confirmed nor tracked succeeds until it has shown
 * that.
 * Assumption 3: without stopped codes, a running workload never has both a successful stop and a failing monitor.
 */
export function isMonitorResultGenerated({ host, service }: Turn, outcome: MonitorOutcome): boolean {
  if (outcome === 0) return true
  if (host.hasIgnoredStop && service.monitor === 'agent') return service.type === 'systemd' && outcome === 1
  if (outcome === undefined) return true
  return !host.isHidden && !(host.hasIgnoredStop && !hasCodes(service))
}

/** Assumption 3: in row 5, the stop command waits until the workload has exited. */
export function isStopResultGenerated({ host, service: { monitor } }: Turn): boolean {
  return !(host.hasIgnoredStop && host.workload === 'outside' && (monitor === 'none' || monitor === 'unprobed'))
}

/**
 * Assumption 5: an administrator vouches only for a workload that has stopped, but cannot see a retry start it again.
 */
export function mayVouch({ host, view }: Turn): boolean {
  return host.workload === 'none' || (host.wasStoppedByHand && !view.isLocked)
}

/** Only a stop that meets the running workload gives evidence: it fails otherwise, and there are no stopped codes. */
function hasOneChance(service: Service): boolean {
  return !hasCodes(service) && service.outcomes.stopped.stop.exit !== 0
}

/** Exception: a copy gives no evidence of its stop. Its agent must also live to report the evidence. */
function losesEvidenceOfCopy({ host, service }: Turn, before: Host): boolean {
  const losesResult = host.agent === 'none' && host.hasPower && (before.job !== undefined || before.agent === 'joining')
  const hasCopy = host.byHand === 'copy'
  return hasOneChance(service) && hasCopy && (host.mayLackEvidence || host.defect !== undefined || losesResult)
}

/** Exception: two nodes are in doubt at once, by a copy or by a stop without evidence. */
function hasTwoDoubts({ hosts, service, manager }: Turn): boolean {
  // The required probe of a monitor that reaches the active node leads to a stop that fails.
  const stopsFalseCopy = ({ agent, wasSuspected }: Host, node: number): boolean =>
    service.isRemote === true &&
    (wasSuspected || agent !== 'joined' || manager.nodes[node]!.isLeaving || manager.maintenance !== undefined)
  const doubts = hosts.filter(
    (host, node) => host.mayLackEvidence || host.byHand === 'copy' || stopsFalseCopy(host, node),
  )
  return hasOneChance(service) && doubts.length > 1 && doubts.some(({ mayLackEvidence }) => mayLackEvidence)
}

/** Exception: without a monitor, nothing notices that a daemon has exited. */
function isUnnoticedExit({ host, service }: Turn, before: Host): boolean {
  const hasExited = host.hasPower && host.workload === 'none' && before.workload !== 'none'
  return hasExited && service.monitor === 'none' && service.type !== 'run'
}

/** True for a fault after which the service may need an operator. Only the scenarios for safety generate those. */
export function isException(turn: Turn, before: Host): boolean {
  return losesEvidenceOfCopy(turn, before) || hasTwoDoubts(turn) || isUnnoticedExit(turn, before)
}

/**
 * Exception: a node stays away unfenced, and has reported a failed cleanup or a copy, or is about to. Without a choice
 * of fencing, it is enough that it may run the service.
 */
function staysAwayInDoubt({ fencing, service, canReset, reliesOnLease }: Setup, host: Host, view: NodeView): boolean {
  if (fencing === 'fence' || (host.hasLink && host.agent !== 'none' && !view.isLeaving)) return false
  if (service.isRemote || view.copy !== undefined) return true
  if (!canReset && !reliesOnLease && !view.isUnitIdle) return true
  return !canReset && (view.presence === 'termination_failed' || (!host.hasGuard && host.workload !== 'none'))
}

/** Exception: a reachable node has no evidence for as long as its fault or a lock lasts, and no reset follows. */
function staysWithoutEvidence({ canReset }: Setup, host: Host): boolean {
  if (host.address === 'foreign' || host.byHand === 'copy' || host.defect?.startsWith('monitor')) return true
  const isReset =
    canReset && host.progress === 'up' && !host.isUnproven && (host.defect ?? 'stop fails') === 'stop fails'
  return host.isFenceBroken || (host.mayLackEvidence && !isReset)
}

/**
 * True if the present faults may last forever. All others end: nodes return, defects are removed, locks are released.
 */
export function mayFaultsLast(setup: Setup, { hosts, manager: { nodes, maintenance } }: World): boolean {
  const isUsable = ({ hasLink, agent, defect, health, mayLackEvidence }: Host, node: number): boolean =>
    hasLink &&
    agent !== 'none' &&
    !defect &&
    health === 'healthy' &&
    !mayLackEvidence &&
    !nodes[node]!.isLocked &&
    !nodes[node]!.isLeaving
  // Assumptions 2 to 4 need a hidden workload, or one that has ignored a stop, to respond again.
  const mustEnd = (host: Host, node: number): boolean =>
    host.isHidden ||
    host.hasIgnoredStop ||
    staysAwayInDoubt(setup, host, nodes[node]!) ||
    staysWithoutEvidence(setup, host)
  return maintenance === undefined && hosts.some(isUsable) && !hosts.some(mustEnd)
}
