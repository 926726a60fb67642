// Applies the commands that leave the model as it is. In: the context, a command and its sender. Out: the changed
// state, and the result. The decisions that follow are made in decide.ts.

import { Administration, type AmfOperation, type AmfRefusal, OPERATION_BLOCKERS, unitsOf } from './administration.js'
import type { ManagerContext } from './context.js'
import { decodeDoubt } from './copies/evidence-codec.js'
import { lifecycleOf, STARTUP } from './decide.js'
import { nodeOfUnitTimer } from './early-release.js'
import { noteFenceTest } from './fence-tests.js'
import { claimedNode, claimFence, fenceFailed, fenceTimer, isLost } from './fencing.js'
import { applyFitness } from './fitness.js'
import { Maintenance } from './maintenance.js'
import type { AmfAnswer, AmfCommand } from './manager.js'
import { nodeDnOf } from './model/catalog.js'
import { noteCopy } from './model/model-copies.js'
import { noteTrial, requestTrial } from './model/monitor-trials.js'
import { noteProgramTrial, requestProgramTrial } from './model/program-trials.js'
import { NodeAgents } from './node-agents.js'
import { addressRefusal, moveRefusal } from './planned-moves.js'
import { groupsOf } from './progress.js'
import { ErrorHandling } from './recovery.js'
import { recoveryText, repairBlocker } from './retries.js'
import type { AmfOwner } from './state.js'
import { swapTo } from './swap-target.js'

export const DONE: AmfAnswer = { isDone: true }
/** The operations that stop work only in order to start it again. */
const MOVES: readonly AmfOperation[] = ['swap', 'restart', 'adjust']
/** The interval at which a blocked failback is retried. Its own delay may be 0, and each attempt is a commit. */
const FAILBACK_RETRY_MS = 5000

export function perform(context: ManagerContext, command: AmfCommand, owner: AmfOwner): AmfAnswer {
  if (command.do === 'administer' || command.do === 'swap') {
    const operation = command.do === 'swap' ? command.do : command.operation
    const isMove = MOVES.includes(operation)
    let reason = new Maintenance(context).operationRefusal(operation, command.name)
    if (isMove) reason ??= addressRefusal(context, command.name)
    if (reason !== undefined) return { ...amfRefused(reason), refusal: 'bad_operation' }
    const repaired = operation === 'repaired' ? unitsOf(context.catalog, command.name) : []
    const blocker = isMove
      ? moveRefusal(context, trial => apply(trial, command, owner))
      : repairBlocker(context, repaired)
    if (blocker !== undefined) return { ...blocker, isDone: false, refusal: 'bad_operation' }
  }
  return apply(context, command, owner)
}

function apply(context: ManagerContext, command: AmfCommand, owner: AmfOwner): AmfAnswer {
  switch (command.do) {
    case 'file':
      noteCopy(context.state, owner, 'file', command.digest)
      return DONE
    case 'resolved':
      return DONE
    case 'try-monitor':
      return answerOf(requestTrial(context, command))
    case 'monitor-tried':
      return answerOf(noteTrial(context, command, owner))
    case 'try-programs':
      return answerOf(requestProgramTrial(context, command, owner))
    case 'programs-tried':
      return answerOf(noteProgramTrial(context, command, owner))
    case 'swap':
      return swapTo(context, lifecycleOf(context), command.name, command.to)
    case 'join':
      return answerOf(new NodeAgents(context).join(command, owner))
    case 'idle':
      new NodeAgents(context).idle(command.guard, owner)
      return DONE
    case 'strays':
      context.copies.reportedEarly(command, owner)
      return DONE
    case 'copies':
      context.copies.reported(command, owner)
      return DONE
    case 'alive':
      return new NodeAgents(context).alive(command, owner)
        ? DONE
        : amfRefused('this process is not the agent of any node')
    case 'absent':
    case 'withdraw':
      new NodeAgents(context)[command.do](owner)
      return DONE
    case 'leave':
      new NodeAgents(context).leave(owner, command)
      return DONE
    case 'stop-notice':
      return answerOf(new NodeAgents(context).stopNoticed(nodeDnOf(command.node), command.hash))
    case 'fence': {
      const nodeDn = nodeDnOf(command.node)
      const refusal = claimFence(context, nodeDn, owner, command.startedAt)
      return refusal ? amfRefused(refusal) : { ...DONE, claim: context.state.timers.get(fenceTimer(nodeDn))!.number }
    }
    case 'fenced':
      return fenced(context, command)
    case 'fence-tested':
      noteFenceTest(context, owner, command.node, command.result)
      return DONE
    case 'confirm-down':
      return confirmDown(context, nodeDnOf(command.node))
    case 'fitness':
      return answerOf(applyFitness(context, command, owner))
    case 'maintenance':
      return new Maintenance(context)[command.isOn ? 'begin' : 'end'](command.name)
    case 'maintained':
      return new Maintenance(context).reported(command, owner)
    case 'answer':
      return answered(context, command)
    case 'error': {
      const component = context.catalog.components.get(command.component)
      if (component === undefined) return amfRefused(`there is no component '${command.component}'`)
      if (context.isMaintained(context.catalog.units.get(component.unitDn)!.groupDn))
        return { ...amfRefused('its service is in maintenance mode'), isInMaintenance: true }
      new ErrorHandling(context).failed(component, command.recovery)
      return DONE
    }
    case 'administer': {
      const refusal = new Administration(context).perform(command.operation, command.name)
      const isNeedless = refusal === 'bad_operation' && command.operation === 'repaired'
      const recovery = isNeedless ? recoveryText(context, unitsOf(context.catalog, command.name)) : undefined
      // rule: late-repair-succeeds
      if (recovery !== undefined) return { ...DONE, reason: recovery }
      if (refusal !== undefined) return { ...amfRefused(wordsOf(refusal, command.operation)), refusal }
      if (command.operation === 'unlock' || command.operation === 'repaired')
        context.copies.probeIdle(groupsOf(context.catalog, command.name))
      return DONE
    }
    case 'time':
      return timePassed(context, command)
    default:
      throw unknownAmfCommand(command)
  }
}

function fenced(context: ManagerContext, { number, isDone, reason = '' }: AmfCommand & { do: 'fenced' }): AmfAnswer {
  const nodeDn = claimedNode(context, number)
  if (nodeDn === undefined) return amfRefused('the claim has expired')
  // rule: only-success-releases
  if (isDone) new NodeAgents(context).stopped(nodeDn)
  else fenceFailed(context, nodeDn, reason)
  return DONE
}

function confirmDown(context: ManagerContext, nodeDn: string): AmfAnswer {
  const node = context.state.nodes.get(nodeDn)
  if (node === undefined) return { ...amfRefused(`there is no ${nodeDn}`), refusal: 'not_exist' }
  if (node.owner !== undefined)
    return { ...amfRefused('the node is up, and its agent is running'), refusal: 'bad_operation' }
  const mayHaveCopy = context.copies.awaitsNode(nodeDn)
  const isInDoubt = mayHaveCopy || isLost(context, nodeDn) || new Maintenance(context).dependsOn(nodeDn)
  if (!isInDoubt) return { ...amfRefused('the node is already known to be down'), refusal: 'no_op' }
  new NodeAgents(context).stopped(nodeDn)
  return DONE
}

function answered(
  context: ManagerContext,
  { number, isDone, isLaunched, others = [], ...rest }: AmfCommand & { do: 'answer' },
): AmfAnswer {
  for (const component of context.catalog.components.values()) {
    if (context.component(component).order?.number !== number) continue
    const state = context.component(component)
    if (isLaunched && state.presence === 'termination_failed') state.isRelaunched = true
    lifecycleOf(context).answered(component, isDone, decodeDoubt(rest))
    return DONE
  }
  const numbers = new Set([number, ...(isDone ? others : [])])
  const parts = [...context.state.parts.values()].filter(({ order }) => order && numbers.has(order.number))
  for (const part of parts) {
    const { to } = part.order!
    part.order = undefined
    if (isDone) {
      part.state = to
      part.mayBeActive = to === 'active'
    } else new ErrorHandling(context).failed(context.catalog.components.get(part.component)!, 'no_recommendation')
  }
  return parts.length > 0 ? DONE : amfRefused('the order is out of date')
}

function timePassed(context: ManagerContext, { number, isSilent }: AmfCommand & { do: 'time' }): AmfAnswer {
  const [purpose, timer] = [...context.state.timers].find(([, each]) => each.number === number) ?? []
  if (purpose === undefined) return amfRefused('the timer is out of date')
  const space = purpose.indexOf(' saf')
  const [what, dn] = space < 0 ? [purpose, ''] : [purpose.slice(0, space), purpose.slice(space + 1)]
  const { nodes, units, components, instances } = context.state
  const isOfUnits = nodeOfUnitTimer(purpose) !== undefined
  // rule: memory-lease-needs-silence
  if ((what === 'lost' || isOfUnits) && nodes.get(dn)!.renewsInMemory && !isSilent) {
    return amfRefused('the lease may have been renewed in memory')
  }
  context.stopTimer(purpose)
  if (what === STARTUP) context.state.isStarted = true
  else if (what === 'lost') new NodeAgents(context).leaseExpired(dn)
  else if (isOfUnits) new NodeAgents(context).unitWaitPassed(dn, timer!.ms)
  else if (what === 'fence' && nodes.get(dn)!.fencer) fenceFailed(context, dn, 'the agent that ran it has not reported')
  else if (what === 'strays') context.copies.timedOut(dn)
  else if (what === 'cleanup') lifecycleOf(context).retryCleanup(context.catalog.components.get(dn)!)
  else if (what === 'retry') new Administration(context).retry(dn)
  else if (what === 'attempt') components.get(dn)!.isDelayed = false
  else if (what === 'adjust') failBack(context, dn)
  else if (what === 'missing') instances.get(dn)!.isSuspended = true
  else if (what === 'unit failovers') nodes.get(dn)!.unitFailovers = 0
  else if (what === 'component restarts') units.get(dn)!.componentRestarts = 0
  else if (what === 'unit restarts') Object.assign(units.get(dn)!, { unitRestarts: 0, isRestartedWhole: false })
  return DONE
}

function failBack(context: ManagerContext, groupDn: string): void {
  const move = ({ state }: ManagerContext): boolean => state.plans.delete(groupDn)
  if (moveRefusal(context, move) === undefined) move(context)
  else context.startTimer(`adjust ${groupDn}`, FAILBACK_RETRY_MS)
}

function wordsOf(refusal: AmfRefusal, operation: AmfOperation): string {
  if (refusal === 'not_exist') return 'the availability model has no entity with that name'
  return refusal === 'no_op' ? 'already in the requested state' : OPERATION_BLOCKERS[operation]
}

export function unknownAmfCommand(command: { readonly do?: unknown }): RangeError {
  return new RangeError(`unknown command: ${command.do}`)
}

function answerOf(refusal: string | undefined): AmfAnswer {
  return refusal === undefined ? DONE : amfRefused(refusal)
}

export function amfRefused(reason: string): AmfAnswer {
  return { isDone: false, reason }
}
