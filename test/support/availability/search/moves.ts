// The moves of one node that cost no fault: the work of its agent and guard, timers, fences, and the end of each fault.
// There is no clock. A long timer waits until all agents are idle, and every other move may come at any time.

import {
  adopt,
  beginJoin,
  beginOrder,
  beginProbe,
  cleanUp,
  follow,
  hold,
  mayBeginOrder,
  poll,
  probe,
  TASKS,
} from './agent.js'
import { checkReset } from './checker.js'
import { peekMonitor, runMonitor } from './commands.js'
import { performAddressOrder, reportFitness, serverOf, unitOf } from './reports.js'
import { mayOutlastLease } from './restrictions.js'
import { hasCodes, isProbed, NODES } from './services.js'
import { NO_HISTORY, NO_JOB, NO_WORKLOAD, type Turn } from './world.js'

export interface Move {
  readonly name: string
  /** `work` happens eventually. So does `recovery`, unless the faults last. No run can rely on a `chance`. */
  readonly kind: 'work' | 'recovery' | 'chance' | 'fault'
  readonly when: (turn: Turn) => unknown
  readonly run: (turn: Turn) => void
}

export function moveOf(kind: Move['kind']): (name: string, when: Move['when'], run: Move['run']) => Move {
  return (name, when, run) => ({ name, kind, when, run })
}

const work = moveOf('work')
const recovery = moveOf('recovery')
const chance = moveOf('chance')

export function isReady({ host }: Turn): boolean {
  return host.agent === 'joined' && host.job === undefined
}

export function isPolled(turn: Turn): boolean {
  const { host, view, manager } = turn
  return (
    isReady(turn) &&
    view.presence === 'instantiated' &&
    view.order === undefined &&
    manager.maintenance === undefined &&
    host.progress === 'up'
  )
}

export function mayProbe(turn: Turn): boolean {
  const { host, view, manager, service } = turn
  return (
    isReady(turn) &&
    view.isIdle &&
    !view.isProbeDue &&
    !host.server.hasRecord &&
    manager.maintenance === undefined &&
    isProbed(service)
  )
}

export function probePeriodically(turn: Turn, mayStop = true): void {
  beginProbe(turn, 'periodic')
  probe(turn, mayStop)
}

function areAgentsIdle({ hosts, manager }: Turn): boolean {
  return hosts.every(({ agent, job }, node) => job === undefined && !(agent === 'joined' && manager.nodes[node]!.order))
}

export function powerOff(turn: Turn): void {
  const { server, addressState } = turn.setup.newHost
  const { byHand, mayLackEvidence } = turn.host
  turn.submit({ do: 'left' })
  turn.set({
    ...NO_WORKLOAD,
    ...NO_HISTORY,
    ...NO_JOB,
    server,
    addressState,
    byHand,
    mayLackEvidence,
    hasRefused: false,
  })
  turn.set({ hasPower: false, hasGuard: false, hasHelper: false, agent: 'none', isKnownBoot: false, address: 'none' })
}

function fencerOf({ hosts, node }: Turn): number {
  return hosts.findIndex(({ agent }, each) => each !== node && agent === 'joined')
}

function fence(turn: Turn): void {
  const fencer = fencerOf(turn)
  const isDone = !turn.host.isFenceBroken
  if (isDone) checkReset(turn)
  turn.isExcluded ||= !turn.submit({ do: 'fence', node: NODES[turn.node]! }, fencer)
  if (isDone) powerOff(turn)
  turn.submit({ do: 'fenced', number: turn.view.timers.fence!, isDone }, fencer)
}

function isWatchdogDue({ setup, host: { server, agent, job }, view }: Turn): boolean {
  if (setup.fencing !== 'watchdog' || job !== undefined) return false
  // A restart in place begins well within the watchdog's timeout.
  if (agent === 'joined') return server.needsReset && view.order?.kind !== 'instantiate'
  return server.hasRecord && server.state.is !== 'held'
}

/** A new agent that comes too late for the countdown of a dead guard is the same as a reset before its start. */
function mayWatchdogFire(turn: Turn): boolean {
  return isWatchdogDue(turn) && (turn.host.agent !== 'joining' || turn.host.server.state.is === 'doubt')
}

function mayLeaseExpire(turn: Turn): boolean {
  const { host, view, setup } = turn
  if (view.isJoined || host.job !== undefined || isWatchdogDue(turn)) return false
  return !setup.reliesOnLease || mayOutlastLease(turn)
}

function timer(purpose: string, when: Move['when'] = () => true): Move {
  return work(
    `the timer '${purpose}' expires`,
    turn => turn.view.timers[purpose] !== undefined && when(turn),
    turn => turn.submit({ do: 'time', number: turn.view.timers[purpose]! }),
  )
}

function startAgent(turn: Turn): void {
  const { hasRecord, state } = turn.host.server
  turn.set({ hasPower: true, hasGuard: true, agent: 'joining', hasRefused: false })
  if (turn.host.sight === 'beside') turn.set({ sight: 'unclear' })
  if (!turn.hasProcesses) turn.set({ launch: undefined })
  if (!hasRecord) turn.set({ server: turn.setup.servers.unprobed })
  else if (state.is !== 'held') {
    turn.step({ on: 'spawned' })
    turn.step({ on: 'inherited', hasProcesses: turn.hasProcesses })
    turn.check(
      turn.hasProcesses || turn.host.server.state.is === 'leftover',
      'needless stop: no monitor examines a leftover first',
    )
    if (turn.host.hasLink) return
    turn.set({ job: 'abandon' })
    cleanUp(turn)
  }
}

function monitor(turn: Turn, wanted: 'no_recommendation' | 'component_failover'): void {
  if (!poll(turn)) turn.submit({ do: 'error', component: serverOf(turn), recovery: wanted })
}

export function mayAdopt(turn: Turn): boolean {
  const { view, manager } = turn
  const areAllJoined = manager.maintenance === 'ending' && manager.nodes.every(each => each.isJoined || !each.isAwaited)
  return areAllJoined && isReady(turn) && view.isAwaited && !view.isLeaving
}

export function setMaintenance(turn: Turn, isOn: boolean): void {
  // The agent cannot tell that the exit has preceded the mode.
  for (const [node, { progress, workload }] of turn.hosts.entries())
    if (progress === 'up' && workload === 'none' && !hasCodes(turn.service)) turn.set({ mayLackEvidence: true }, node)
  turn.isExcluded ||= !turn.submit({ do: 'maintenance', name: turn.setup.managers.units[0]!.groupDn, isOn })
}

export const MOVES: readonly Move[] = [
  work(
    'next task',
    ({ host }) => host.task,
    turn => TASKS[turn.host.task!](turn),
  ),
  work(
    'last monitor within stop_timeout',
    ({ host }) =>
      host.task === 'monitor' && !(host.isExiting && host.health === 'healthy' && host.defect === undefined),
    turn => follow(turn, { on: 'monitored', outcome: runMonitor(turn), isLate: true }),
  ),
  work('begins to join', ({ host }) => host.agent === 'joining' && host.hasLink && host.job === undefined, beginJoin),
  work('begins its order', mayBeginOrder, beginOrder),
  work('order for the address', ({ host, view }) => view.addressOrder && host.agent === 'joined', performAddressOrder),
  work(
    'required probe',
    turn => turn.view.isProbeDue && isReady(turn),
    turn => beginProbe(turn, 'required'),
  ),
  work('periodic monitor', isPolled, turn => monitor(turn, 'no_recommendation')),
  work(
    'periodic monitor, with no restart left',
    turn => isPolled(turn) && (peekMonitor(turn) !== 0 || !turn.hasProcesses),
    turn => monitor(turn, 'component_failover'),
  ),
  work('periodic probe', mayProbe, probePeriodically),
  chance(
    'periodic probe during the backoff',
    turn => turn.view.copy?.stop && mayProbe(turn),
    turn => probePeriodically(turn, false),
  ),
  work(
    'last probe',
    turn => turn.view.isLeaving && turn.view.hasEnded && isReady(turn),
    turn => beginProbe(turn, 'leave'),
  ),
  work(
    'leaves despite a failed cleanup',
    turn => turn.view.isLeaving && turn.view.presence === 'termination_failed' && isReady(turn) && areAgentsIdle(turn),
    turn => beginProbe(turn, 'leave'),
  ),
  work('holds', turn => turn.manager.maintenance === 'beginning' && turn.view.isAwaited && isReady(turn), hold),
  work('adopts', mayAdopt, adopt),
  work(
    'the workload exits',
    ({ host }) => host.isExiting && host.health === 'healthy',
    turn => turn.set(NO_WORKLOAD),
  ),
  timer('lost', mayLeaseExpire),
  ...['cleanup', 'attempt', 'fence'].map(purpose => timer(purpose)),
  ...['retry', 'strays', 'probe'].map(purpose => timer(purpose, areAgentsIdle)),
  work('is fenced', turn => turn.view.needsFence && turn.view.timers.fence === undefined && fencerOf(turn) >= 0, fence),
  work('its watchdog fires', mayWatchdogFire, turn => {
    checkReset(turn)
    powerOff(turn)
  }),
  recovery('a new agent starts', ({ host }) => host.agent === 'none' && host.job === undefined, startAgent),
  recovery(
    'the partition ends',
    ({ host }) => !host.hasLink,
    turn => turn.set({ hasLink: true }),
  ),
  recovery(
    'the workload responds again',
    ({ host }) => host.health !== 'healthy',
    turn => turn.set({ health: 'healthy' }),
  ),
  recovery(
    'the defect ends',
    ({ host }) => host.defect,
    turn =>
      turn.set({
        defect: undefined,
        mayLackEvidence: turn.host.mayLackEvidence && turn.host.server.state.is !== 'stopped',
      }),
  ),
  recovery(
    'its fence device works again',
    ({ host }) => host.isFenceBroken,
    turn => turn.set({ isFenceBroken: false }),
  ),
  recovery(
    'the foreign address is removed',
    ({ host }) => host.address === 'foreign',
    turn => {
      turn.set({ address: 'none' })
      if (turn.host.agent === 'joined') reportFitness(turn)
    },
  ),
  recovery(
    'unlock',
    ({ view }) => view.isLocked,
    turn => turn.submit({ do: 'administer', operation: 'unlock', name: unitOf(turn) }),
  ),
  recovery(
    'maintenance off',
    ({ node, manager }) => node === 0 && manager.maintenance === 'on',
    turn => setMaintenance(turn, false),
  ),
]
