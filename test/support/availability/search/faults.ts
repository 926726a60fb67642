// The faults and administrative commands of one node. Each costs one unit of the budget, and may come between any two
// moves. restrictions.ts has the assumptions that limit them; the conditions here only say when one is possible.

import { decodeCleanup } from '../../../../src/failover/agent/guard/record-codec.js'
import { hasFailedCleanup } from '../../../../src/failover/agent/state/views.js'
import type { AmfOperation } from '../../../../src/failover/manager/administration.js'
import { apply, cleanUp, endStart, follow, isInCleanup, othersOf, probe } from './agent.js'
import { peekMonitor, RARE_RESULTS } from './commands.js'
import {
  isPolled,
  isReady,
  type Move,
  mayAdopt,
  mayProbe,
  moveOf,
  powerOff,
  probePeriodically,
  setMaintenance,
} from './moves.js'
import { classOf } from './promises.js'
import { addAddress, probeAddress, removeAddress, reportFitness, serverOf, unitOf } from './reports.js'
import { mayCopyByHand, mayVouch } from './restrictions.js'
import { hasCodes, hasCommand, isProbed, isTracked } from './services.js'
import { type Defect, NO_JOB, NO_WORKLOAD, type Turn } from './world.js'

const fault = moveOf('fault')

function runs({ host }: Turn): boolean {
  return host.workload !== 'none'
}

/** Two nodes keep the majority. */
function mayBeLost(turn: Turn): boolean {
  return turn.host.hasPower && !turn.someOther(({ hasPower, hasLink }) => !hasPower || !hasLink)
}

/** Rows 2, 4 and 6 give evidence although the stop command fails. */
function isExitEvidence({ host, service, view }: Turn): boolean {
  return (
    hasCodes(service) ||
    (service.type === 'run' && !(view.isHeld && isProbed(service))) ||
    (host.workload === 'tracked' && (host.progress === 'up' || host.task === 'await') && !view.isHeld)
  )
}

function impair(turn: Turn, isHarmless = false): void {
  if (!isHarmless) turn.set({ mayLackEvidence: true })
}

function crash(turn: Turn): void {
  // Once another node has taken over, a monitor that reaches it cannot confirm the exit.
  impair(turn, isExitEvidence(turn) && !turn.service.isRemote)
  turn.set(NO_WORKLOAD)
}

function sicken(health: 'busy' | 'hung'): Move {
  return fault(
    health,
    turn => runs(turn) && turn.host.health === 'healthy' && (health === 'busy' || turn.service.outcomes.frozen),
    turn => {
      impair(
        turn,
        turn.host.workload === 'tracked' &&
          turn.host.progress === 'up' &&
          health === 'busy' &&
          turn.service.outcomes.busy.stop.exit !== 'hangs',
      )
      turn.set({ health })
    },
  )
}

/** The command that the node runs next, unless it is a periodic probe whose failure would change nothing. */
function nextCommand(turn: Turn): string | undefined {
  const { task, progress } = turn.host
  if (task === 'spawn') return 'start'
  if (task === 'stop' && hasCommand(turn.service)) return 'stop'
  if (task === 'start' || task === 'stop' || task === 'sweep' || turn.service.monitor === 'none') return undefined
  const isDue =
    task !== undefined || isPolled(turn) || (turn.view.copy && mayProbe(turn)) || (progress === 'up' && mayAdopt(turn))
  return isDue ? 'monitor' : undefined
}

/** A defect begins just before a command that it affects. An earlier beginning would give the same results. */
function defect(name: Defect): Move {
  const applies = (turn: Turn): boolean => {
    if (name === 'processes survive SIGKILL') return turn.host.task === 'stop' && turn.hasProcesses
    const command = nextCommand(turn)
    return command !== undefined && (name === 'misconfigured' || name === 'not installed' || name.startsWith(command))
  }
  return fault(
    name,
    turn => turn.host.defect === undefined && applies(turn),
    turn => {
      const { service, host } = turn
      // A typo is harmless once the same definition has run as tracked processes.
      const isTypo = name === 'misconfigured' || name === 'start fails' || name === 'start is missing'
      impair(turn, isTypo && host.pastRuns === 'tracked' && service.monitor === 'plain' && !hasCodes(service))
      turn.set({ defect: name })
    },
  )
}

/** The node is lost, and its guard cleans up. */
function abandon(turn: Turn): void {
  turn.submit({ do: 'left' })
  if (turn.host.server.state.is !== 'held') removeAddress(turn)
  turn.set({ job: 'abandon' })
  if (turn.host.hasGuard) cleanUp(turn)
  else turn.set(NO_JOB)
}

/** A guard that lives knows whether it has spawned the start command. */
function interruptStart(turn: Turn, hasGuard = true): void {
  impair(turn, turn.host.progress !== 'tried' || (hasGuard && turn.host.task === 'spawn'))
}

function killGuard(turn: Turn): void {
  const { task, server } = turn.host
  impair(turn, task === undefined)
  const wasInCleanup = isInCleanup(turn) && task !== 'examine'
  turn.step(wasInCleanup || server.state.is === 'doubt' ? { on: 'inherited', hasProcesses: true } : { on: 'spawned' })
  if (wasInCleanup) cleanUp(turn)
  else if (task === 'spawn' || task === 'start') endStart(turn, false)
  else if (task === 'stop') follow(turn, { on: 'stop ended', result: 'failed' })
}

function restartByHand(turn: Turn): void {
  const { host, service, manager } = turn
  const isHidden =
    !hasCodes(service) &&
    (host.hasHelper || (manager.maintenance === undefined && (isTracked(service) || service.hasHelper === true)))
  turn.set({ ...NO_WORKLOAD, workload: 'outside', byHand: 'restart', isHidden, wasHealthy: true })
  noteRunByHand(turn)
}

/** A tracked run no longer vouches for a failed start, on any node. */
function noteRunByHand(turn: Turn): void {
  turn.setAll({ pastRuns: 'mixed' })
  for (const [node, each] of turn.hosts.entries())
    if (each.defect !== undefined) turn.set({ mayLackEvidence: true }, node)
}

function copyByHand(turn: Turn): void {
  turn.set({
    workload: 'outside',
    byHand: 'copy',
    isHidden: !hasCodes(turn.service) || turn.manager.maintenance !== undefined,
  })
  noteRunByHand(turn)
  turn.isExcluded ||= classOf(turn, peekMonitor(turn)) !== 'success'
  if (turn.host.task === 'probe') probe(turn)
  else if (turn.manager.maintenance === undefined) probePeriodically(turn)
}

function administer(turn: Turn, operation: AmfOperation, name = unitOf(turn)): void {
  turn.isExcluded ||= !turn.submit({ do: 'administer', operation, name })
}

/** A request or a result arrives after the state for which it was meant. */
function deliverLateEvent(turn: Turn): void {
  const { server, task } = turn.host
  const { next, effect } = turn.step(
    task === 'stop' ? { on: 'monitored', outcome: 1, isLate: true } : { on: 'hold', hasProcesses: true },
  )
  turn.check(next === server && effect === undefined, 'late event: it changes a state to which it does not apply')
}

function beginSlowProbe(turn: Turn): void {
  const lateOutcome = peekMonitor(turn) === 0 ? 0 : undefined
  turn.set({ job: 'periodic', task: 'probe', othersBefore: othersOf(turn), lateOutcome })
}

function killAgent(turn: Turn): void {
  interruptStart(turn)
  turn.set({ agent: 'none' })
  abandon(turn)
}

/** The guard has no process to report, so its state stays `prepared`. */
function failSpawn(turn: Turn): void {
  apply(turn, { on: 'start exited', result: 'failed', hasProcesses: false })
  turn.set({ progress: 'refused' })
  endStart(turn, false)
}

/** Version 0.2.0 does not record whether the workload is tracked. */
function writeOldRecord(turn: Turn): void {
  const { state } = decodeCleanup({ cleanup: { component: '', unit: '', isStopCommand: false, state: 'running' } })
  turn.set({ server: turn.setup.servers.intern(state) })
}

/** An administrator has seen the failed cleanup, but a retry is faster than the repair. */
function repairLate(turn: Turn): void {
  const { manager } = turn
  const isDone = turn.submit({ do: 'administer', operation: 'repaired', name: unitOf(turn) })
  turn.check(isDone, 'operator: the repair of a unit that has recovered is refused')
  turn.check(turn.manager === manager, 'operator: the repair of a unit that has recovered has an effect')
}

/** The faults of `any`. */
export const COMMON_FAULTS: readonly Move[] = [
  fault('crash', runs, crash),
  sicken('busy'),
  sicken('hung'),
  defect('misconfigured'),
  ...(['start', 'stop', 'monitor'] as const).flatMap(action =>
    (['fails', 'hangs', 'is missing'] as const).map(how => defect(`${action} ${how}`)),
  ),
  defect('start fails after the launch'),
  defect('stop returns early'),
  defect('processes survive SIGKILL'),
  fault(
    'helper exits',
    ({ host }) => host.hasHelper,
    turn => turn.set({ hasHelper: false }),
  ),
  fault(
    'restart by hand',
    turn =>
      turn.service.type !== 'run' &&
      turn.host.progress === 'up' &&
      (isPolled(turn) || turn.manager.maintenance === 'on'),
    restartByHand,
  ),
  fault('copy by hand', turn => !runs(turn) && !turn.host.server.hasRecord && mayCopyByHand(turn), copyByHand),
  fault(
    'foreign address',
    turn =>
      turn.service.hasAddress &&
      turn.host.address === 'none' &&
      turn.view.hasEnded &&
      isReady(turn) &&
      !turn.someOther((_, view) => view.addressOrder !== undefined),
    turn => {
      turn.set({ address: 'foreign' })
      reportFitness(turn)
    },
  ),
  fault('slow probe', mayProbe, beginSlowProbe),
  fault('agent dies', turn => turn.host.agent !== 'none', killAgent),
  fault('guard dies', ({ host }) => host.agent !== 'none' && host.server.hasRecord, killGuard),
  fault(
    'agent and guard die',
    turn => turn.host.hasGuard && turn.host.server.hasRecord,
    turn => {
      interruptStart(turn, false)
      turn.set({ agent: 'none', hasGuard: false })
      abandon(turn)
    },
  ),
  fault('late event', ({ host }) => host.server.state.is !== 'running', deliverLateEvent),
  fault('power loss', mayBeLost, powerOff),
  fault(
    'partition',
    turn => mayBeLost(turn) && turn.host.hasLink && turn.host.agent !== 'none',
    turn => {
      interruptStart(turn)
      turn.set({ hasLink: false, agent: 'joining' })
      abandon(turn)
    },
  ),
  fault(
    'fence fails',
    ({ view, host }) => view.needsFence && !host.isFenceBroken,
    turn => turn.set({ isFenceBroken: true }),
  ),
  fault(
    'leave',
    ({ view }) => view.isJoined && !view.isLeaving,
    turn => turn.submit({ do: 'withdraw' }),
  ),
  fault(
    'swap',
    ({ node }) => node === 0,
    turn => administer(turn, 'swap', turn.setup.managers.instance),
  ),
  fault(
    'lock',
    ({ view }) => !view.isLocked,
    turn => administer(turn, 'lock'),
  ),
  fault(
    'maintenance',
    ({ node, manager }) => node === 0 && manager.maintenance === undefined,
    turn => setMaintenance(turn, true),
  ),
  fault(
    'run record deleted',
    turn =>
      turn.host.task === 'stop' &&
      turn.view.presence === 'termination_failed' &&
      turn.host.job === 'order' &&
      !runs(turn),
    turn => {
      follow(turn, { on: 'stop ended', result: 'cleared' })
      turn.check(!turn.host.server.hasRecord, 'operator: deleting the run record does not end a failed cleanup')
    },
  ),
  fault(
    'stop by hand',
    turn => turn.view.presence === 'termination_failed' && isReady(turn),
    turn => turn.set({ ...NO_WORKLOAD, wasStoppedByHand: true }),
  ),
  fault(
    'repair',
    turn => (turn.view.copy || turn.view.presence.endsWith('_failed')) && mayVouch(turn),
    turn => administer(turn, 'repaired'),
  ),
]

/** A scenario has these only if it names them. */
const RARE_FAULTS: readonly Move[] = [
  ...Array.from(RARE_RESULTS.keys(), name => defect(name!)),
  defect('not installed'),
  fault('spawn fails', ({ host }) => host.task === 'spawn' && host.server.state.is === 'prepared', failSpawn),
  // The monitor still succeeds just after the signals of a planned stop have ended the program.
  fault(
    'monitor lags',
    turn => turn.host.task === 'monitor' && !hasCommand(turn.service) && !isInCleanup(turn) && !runs(turn),
    turn => {
      turn.set({ hasOutlived: true })
      follow(turn, { on: 'monitored', outcome: 0, isLate: false })
    },
  ),
  // A foreground program exits, and leaves its workload outside the tracked processes.
  fault(
    'program escapes',
    turn => turn.service.type === 'run' && runs(turn) && isPolled(turn),
    turn => {
      impair(turn)
      restartByHand(turn)
    },
  ),
  // The guard skips the monitor before a stop, because another node may soon take over. A retry has no such deadline.
  fault(
    'no time to check',
    turn => turn.host.task === 'check' && isInCleanup(turn) && !hasFailedCleanup(turn.host.server.state),
    turn => turn.set({ task: 'stop' }),
  ),
  fault(
    'result is lost',
    turn => turn.host.task === 'stop' && isInCleanup(turn) && turn.host.agent !== 'none',
    turn => turn.set({ staleState: turn.host.server }),
  ),
  // The next probe begins before the result of this one is committed.
  fault(
    'late report',
    turn => turn.view.copy && mayProbe(turn),
    turn => {
      probePeriodically(turn)
      if (mayProbe(turn)) beginSlowProbe(turn)
    },
  ),
  fault(
    'late repair',
    ({ host, view }) => host.wasRetried && view.isEnabled && view.presence === 'instantiated',
    repairLate,
  ),
  // Only the report: the manual promises nothing for such a copy itself.
  fault(
    'copy warning',
    turn => !hasCommand(turn.service) && turn.view.isIdle && isReady(turn),
    turn => turn.submit({ do: 'copies', unstoppable: [serverOf(turn)] }),
  ),
  fault(
    'record of 0.2.0',
    ({ host }) => host.agent === 'none' && !host.hasGuard && host.server.state.is === 'running',
    writeOldRecord,
  ),
  fault(
    'agent dies adding the address',
    ({ host, view }) => host.agent === 'joined' && view.addressOrder?.kind === 'instantiate',
    turn => {
      addAddress(turn)
      killAgent(turn)
    },
  ),
  fault(
    'address removal fails',
    ({ service }) => service.hasAddress,
    turn => turn.set({ isAddressStuck: true }),
  ),
  fault(
    'address is unreadable',
    turn => turn.service.hasAddress && !turn.host.addressState.hasRecord && isReady(turn),
    turn =>
      turn.check(probeAddress(turn, 1).next.observation === undefined, 'report: an unreadable address is a finding'),
  ),
]

export const FAULTS: readonly Move[] = [...COMMON_FAULTS, ...RARE_FAULTS]
