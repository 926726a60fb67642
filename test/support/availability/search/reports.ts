// The commands that the model of an agent submits, and its floating address, which is added or removed within one move.
// In: the views of the agent's states. Out: the next state of the manager.

import { OCF_NOT_RUNNING } from '../../../../src/engine/config/amf/component-types.js'
import { encodeObservation, type ReportedDoubt } from '../../../../src/failover/manager/copies/evidence-codec.js'
import type { CopyReport } from '../../../../src/failover/manager/copies/records.js'
import { FAILED_CLEANUP } from '../../../../src/failover/manager/copies/run-state.js'
import { checkAddressStart } from './checker.js'
import type { Step } from './component-states.js'
import { MAINTENANCE_NUMBER } from './manager-states.js'
import { NODES } from './services.js'
import type { Turn } from './world.js'

export function serverOf({ setup, node }: Turn): string {
  return setup.managers.units[node]!.components.at(-1)!.dn
}

export function unitOf({ setup, node }: Turn): string {
  return setup.managers.units[node]!.dn
}

function findingsOf(turn: Turn): CopyReport {
  const { observation, tracking } = turn.host.server
  const dn = serverOf(turn)
  return {
    observed: observation ? { [dn]: encodeObservation(observation) } : {},
    tracking: tracking && turn.service.type !== 'run' ? { [dn]: tracking } : {},
  }
}

/** The components that run, or are held. */
function namesOf(turn: Turn, hasServer: boolean): readonly string[] {
  const { components } = turn.setup.managers.units[turn.node]!
  return components
    .filter(({ component }) => (component.address ? turn.host.address === 'managed' : hasServer))
    .map(({ dn }) => dn)
}

export function answer(turn: Turn, isDone: boolean, details: ReportedDoubt & { readonly isLaunched?: boolean }): void {
  turn.submit({ do: 'answer', number: turn.view.order!.number, isDone, ...details })
}

export function reportFindings(turn: Turn, hasProbed = false): void {
  const { reportKey } = turn.host.server
  const probed = hasProbed ? turn.setup.managers.probeId : undefined
  turn.submitLazily(hasProbed ? `probed ${reportKey}` : reportKey, () => {
    const findings = findingsOf(turn)
    return { do: 'copies', ...findings, probed }
  })
}

export function reportEarly(turn: Turn): void {
  const { isUnstopped, state } = turn.host.server
  const components = isUnstopped && state.is !== 'held' ? [serverOf(turn)] : []
  turn.submit({ do: 'strays', node: NODES[turn.node]!, components, observed: findingsOf(turn).observed })
}

export function join(turn: Turn): void {
  const { setup, node, host } = turn
  const { state } = host.server
  const { is } = state
  if (is !== 'doubt') reportEarly(turn)
  if (!turn.view.isHeld) removeAddress(turn)
  const isJoined = turn.submit({
    do: 'join',
    node: NODES[node]!,
    endsWithinMs: 1,
    quorum: 'majority',
    hasWatchdog: setup.fencing === 'watchdog',
    failed: is === 'doubt' ? [{ component: serverOf(turn), reason: '', doubt: state.cause }] : [],
    held: namesOf(turn, is === 'held'),
    probed: setup.managers.probeId,
    ...findingsOf(turn),
  })
  if (!isJoined) return
  turn.set({ agent: 'joined', isKnownBoot: true })
  if (turn.service.hasAddress) reportFitness(turn)
}

export function leave(turn: Turn): void {
  if (turn.host.server.state.is === 'doubt')
    turn.submit({ do: 'copies', observed: { [serverOf(turn)]: encodeObservation(FAILED_CLEANUP) } })
  else turn.submit({ do: 'leave', ...findingsOf(turn) })
  if (turn.host.server.state.is !== 'held') removeAddress(turn)
  turn.submit({ do: 'left' })
  turn.set({ agent: 'none' })
}

export function reportMaintenance(turn: Turn, isRunning: boolean, isReplaced = false): void {
  turn.submit({
    do: 'maintained',
    group: turn.setup.managers.units[0]!.groupDn,
    number: MAINTENANCE_NUMBER,
    running: namesOf(turn, isRunning),
    replaced: isReplaced ? [serverOf(turn)] : [],
    stuck: turn.host.server.state.is === 'doubt' ? [serverOf(turn)] : [],
    ...findingsOf(turn),
  })
}

export function reportFitness(turn: Turn): void {
  const isTaken = turn.host.address === 'foreign'
  turn.submit({ do: 'fitness', unit: unitOf(turn), isTaken, link: isTaken ? 'taken' : undefined })
  if (turn.host.addressState.hasRecord) return
  turn.set({ addressState: turn.setup.addresses.unprobed })
  const { next, evidence } = probeAddress(turn, isTaken ? 0 : OCF_NOT_RUNNING)
  turn.check(
    next.observation?.state === (isTaken ? 'running' : 'stopped') && evidence!.endsWith('the address'),
    'report: the probe of an address is wrong',
  )
}

export function probeAddress(turn: Turn, outcome: number): Step {
  const facts = { attempt: 1, occasion: 'required', othersBefore: 'idle', othersAfter: 'idle', mayStop: true } as const
  const step = turn.step({ on: 'probed', outcome, ...facts }, 'addressState')
  turn.check(step.effect === undefined, 'address: the agent removes one that it has not added')
  return step
}

export function addAddress(turn: Turn): void {
  checkAddressStart(turn)
  turn.set({ address: 'managed' })
  turn.step({ on: 'start', leavesProcesses: false }, 'addressState')
}

function failToRemoveAddress(turn: Turn): void {
  turn.set({ isAddressStuck: false })
  turn.step({ on: 'stop', mode: 'cleanup' }, 'addressState')
  if (turn.step({ on: 'stop ended', result: 'failed' }, 'addressState').effect === 'monitor')
    turn.step({ on: 'monitored', outcome: 0, isLate: false }, 'addressState')
  turn.check(turn.host.addressState.hasRecord, 'safe: the address counts as removed while the host has it')
}

export function removeAddress(turn: Turn): void {
  if (turn.host.address !== 'managed') return
  if (turn.host.isAddressStuck) failToRemoveAddress(turn)
  turn.set({ address: 'none' })
  turn.step({ on: 'stop', mode: 'cleanup' }, 'addressState')
  const { next } = turn.step({ on: 'stop ended', result: 'succeeded' }, 'addressState')
  turn.check(!next.hasRecord, 'needless wait: the kernel has confirmed the removal of the address')
}

export function performAddressOrder(turn: Turn): void {
  const { kind, number } = turn.view.addressOrder!
  if (kind === 'instantiate') {
    addAddress(turn)
    const { next } = turn.step({ on: 'started', hasProcesses: false }, 'addressState')
    turn.check(next.state.is === 'running', 'address: the guard would refuse to hold it in maintenance mode')
  } else removeAddress(turn)
  turn.submit({ do: 'answer', number, isDone: true })
}
