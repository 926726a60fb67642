// The faults and administrative commands of the campaign. At first, n1 is active, n2 its standby and n3 a spare.

import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { type ComponentType, hasKey, LONG_TIMEOUT_MS, TYPES } from './component-types.js'
import type { Host } from './host.js'
import { confirmDown, followAdvice, repair } from './operator.js'
import { RING_CHANGE_MS } from './ordered-log.js'
import type { Site } from './sites.js'
import type { Copy } from './workload.js'
import type { World } from './world.js'

export interface ClusterEvent {
  act(world: World): unknown
  appliesTo?(type: ComponentType, site: Site): boolean
  /** It has an effect only after a first event whose name matches. */
  readonly follows?: RegExp
  /** It consists of several steps, so a pair with it has more than two. */
  readonly isCompound?: true
  /** Only long histories have it: it mirrors another event, or matters only after two others. */
  readonly isLate?: true
  /** Only named cases have it. */
  readonly isScripted?: true
  /** The assumption for whose sake it waits until the reaction to earlier events is over. */
  readonly needsRest?: 2 | 4
}

const COMMAND_MS = RING_CHANGE_MS + 2000
/** Long enough for a backoff to reach its maximum. */
const WAIT_MS = 90_000
const LOSSES = /^(power|partition|freeze|kill-agent|kill-both|leave)/
/** The events after which n2 may run the service. */
const MOVES = /^(copy|boot|swap-n2|lock-copy|maintenance-move)|-n1$/

function on(nodeId: number, act: (host: Host) => unknown, more: Omit<ClusterEvent, 'act'> = {}): ClusterEvent {
  return { ...more, act: ({ hosts }) => act(hosts[nodeId - 1]!) }
}

function become(health: Copy['health']): (host: Host) => void {
  return ({ workload: { copy } }) => {
    if (copy !== undefined) copy.health = health
  }
}

function killGuard({ guards, workload }: Host): void {
  for (const [resource, copy] of workload.copies) copy.isUnguarded = resource !== 'address'
  for (const guard of guards) guard.receive('SIGKILL')
}

function freezeGuard({ guards, workload, world }: Host): void {
  for (const [resource, copy] of workload.copies) copy.isUnguarded = resource !== 'address'
  for (const guard of guards) world.scheduler.block(guard)
}

function killBoth(host: Host): void {
  host.daemon?.receive('SIGKILL')
  killGuard(host)
}

function breakEngine({ workload }: Host): void {
  workload.isEngineBroken = true
  workload.killEngine()
}

function startCopy(host: Host): void {
  const { isOn, workload, world } = host
  if (isOn && !workload.isEngineDead && workload.copy === undefined && world.assumptions.allowsCopy(host))
    workload.startByHand()
}

function bootWithCopy(host: Host): void {
  const hasCopy = host.world.assumptions.allowsCopyAtBoot(host)
  host.powerOff('a reboot')
  host.restore()
  if (hasCopy) host.workload.startByHand()
}

function addAddress(host: Host): void {
  if (host.isOn && host.world.assumptions.allowsCopy(host, 'address')) host.workload.startByHand('address')
}

/** Loads an address that n2 already has. */
function addTakenAddress(world: World): void {
  const host = world.hosts[1]!
  if (world.presenceOn(host, 'address') !== undefined) return
  if (world.assumptions.allowsTakenAddress(host)) host.workload.startByHand('address')
  world.administer((_, service) => service.replace(world.nextModel({ hasAddress: true })))
}

async function lockAndCopy(world: World): Promise<void> {
  world.administer(amf => amf.lock('web'))
  await world.until(() => world.hosts.every(host => world.presenceOn(host) === 'uninstantiated'), COMMAND_MS)
  startCopy(world.hosts[1]!)
}

/** `act` gets the active host, if the mode has begun. */
function inMaintenance(act: (active: Host) => unknown): ClusterEvent {
  return {
    async act(world) {
      world.administer(amf => amf.beginMaintenance())
      await world.settle(() => world.maintenance === 'on')
      if (world.maintenance === 'on' && world.active?.workload.isEngineDead === false) act(world.active)
    },
  }
}

function restartByHand({ workload, world }: Host): void {
  if (world.assumptions.allowsReplacement()) workload.restartByHand()
}

/** Between two runs of the monitor, and without maintenance mode. */
function restartUnannounced(host: Host): void {
  const { workload, world } = host
  if (workload.copy === undefined || workload.copy.origin === 'hand') return
  if (world.assumptions.allowsEscape(host)) workload.restartByHand()
}

function adopt(host: Host): void {
  restartByHand(host)
  resume(host.world)
}

function moveByHand({ workload, world, nodeId }: Host): void {
  workload.copy!.process.kill()
  startCopy(world.hosts[nodeId % world.hosts.length]!)
}

/** Ends the locks of the service and of nodes, and maintenance mode. */
export function resume(world: World): void {
  if (world.maintenance !== undefined) world.administer(amf => amf.endMaintenance())
  if (world.state.admin.has('safSi=web,safApp=web')) world.administer(amf => amf.unlock('web'))
  for (const { name, nodeId } of world.hosts)
    if (world.log.managerOf(nodeId).state!.admin.has(`safAmfNode=${name}`)) world.administer(amf => amf.unlock(name))
}

/** The manager has time to retry the start between the stop by hand and the command. */
async function repairSlowly({ workload, world, name }: Host): Promise<void> {
  workload.copy?.process.kill()
  await world.until(() => workload.copy !== undefined, WAIT_MS)
  await world.settle()
  world.administer(amf => amf.repair(`web-${name}`))
}

/** An event during a partition of two quorate nodes. Each step waits for the reaction to the one before. */
function acrossPartition(steps: (first: Host, second: Host) => readonly (() => unknown)[]): ClusterEvent {
  return {
    isCompound: true,
    follows: /^partition-n1/,
    appliesTo: (_, { quorum }) => quorum === 'split',
    async act(world) {
      for (const step of steps(world.hosts[0]!, world.hosts[1]!)) {
        await world.settle()
        step()
        world.progress()
      }
    },
  }
}

/** The administrator tells the truth. */
function confirmIdle(host: Host, other: Host): void {
  if (other.workload.copies.size === 0) host.administer(amf => amf.confirmDown(other.name))
}

function restartApart(host: Host): void {
  if (host.daemon !== undefined) return
  host.restore()
  host.partition()
}

/** Confirms each node down that runs neither corosync nor the service, without a reboot. */
function confirmExited({ hosts }: World): void {
  for (const other of hosts) if (other.daemon === undefined) for (const host of hosts) confirmIdle(host, other)
}

function lockNode({ world, name }: Host): void {
  world.administer(amf => amf.lock(name))
}

function placeOn(onlyNode: string | undefined, namesAll = false): ClusterEvent {
  return {
    ...LATE,
    act: world => world.administer((_, service) => service.replace(world.nextModel({ onlyNode, namesAll }))),
  }
}

function administerOnly(host: Host): void {
  host.world.onlyAdministered = host
}

function replayNotices({ hosts, notices }: World): void {
  for (const host of hosts) for (const datagram of notices) host.receiveNotice(datagram)
}

/** Restarts nothing in the first edition. Returns when the agents have the model, and before their next heartbeat. */
async function lengthenStop(world: World): Promise<void> {
  const { model } = world.state
  world.administer((_, service) => service.replace(world.nextModel({ edition: 0, stopMs: LONG_TIMEOUT_MS / 2 })))
  await world.until(() => world.state.model !== model, COMMAND_MS, 1)
  await world.scheduler.sleep(1)
}

const COMPOUND = { isCompound: true } as const
const LATE = { isLate: true } as const
const SCRIPTED = { ...LATE, isScripted: true } as const
const AT_REST = { needsRest: 2 } as const
const LATE_SPLIT = { ...LATE, appliesTo: (_: ComponentType, { quorum }: Site) => quorum === 'split' }
const WITH_SERVER = { appliesTo: ({ keys }: ComponentType) => keys.length > 0 }
const WITH_SCRIPTS = { appliesTo: (type: ComponentType) => hasKey(type, 'stop', 'ocf') && type.monitor !== 'none' }

/** Ends the partition, and keeps the state of this node's side, even if the other side is active. */
function winMerge({ world, nodeId }: Host): void {
  world.log.preferSide(nodeId)
  for (const host of world.hosts) if (host.isPartitioned) host.restore()
}

/** A standby has no engine with which to start a copy. */
const WITH_COPIES = { appliesTo: ({ managesEngine }: ComponentType) => !managesEngine }

export const EVENTS = {
  'crash-n1': on(1, host => host.workload.copy?.process.kill()),
  'crash-n2': on(2, host => host.workload.copy?.process.kill(), { follows: MOVES }),
  'hang-n1': on(1, become('hung'), WITH_SERVER),
  'hang-n2': on(2, become('hung'), { ...WITH_SERVER, follows: MOVES }),
  'busy-n1': on(1, become('busy'), WITH_SCRIPTS),
  'deaf-n1': on(1, become('deaf'), WITH_SCRIPTS),
  'busy-n2': on(2, become('busy'), { ...WITH_SCRIPTS, ...LATE }),
  'hand-restart-n1': on(1, restartUnannounced, {
    needsRest: 4,
    appliesTo: type => WITH_SCRIPTS.appliesTo(type) && !type.hasEngine,
  }),
  'helper-exit-n1': on(1, host => host.workload.copy?.companion?.exit(0), {
    appliesTo: type => type.hasHelper === true,
  }),
  'engine-n1': on(1, breakEngine, { appliesTo: type => type.hasEngine === true }),
  'engine-crash-n1': on(1, host => host.workload.killEngine(), { appliesTo: type => type.managesEngine === true }),
  'copy-n2': on(2, startCopy, { ...WITH_COPIES, ...AT_REST }),
  'boot-copy-n2': on(2, bootWithCopy, { ...AT_REST, ...WITH_COPIES, ...COMPOUND }),
  'address-n2': on(2, addAddress, { ...AT_REST, appliesTo: type => type === TYPES['address-daemon'] }),
  'power-n1': on(1, host => host.powerOff('a power loss')),
  'power-n2': on(2, host => host.powerOff('a power loss')),
  'partition-n1': on(1, host => host.partition()),
  'partition-n2': on(2, host => host.partition()),
  'freeze-n1': on(1, host => host.freeze()),
  'kill-agent-n1': on(1, host => host.daemon?.receive('SIGKILL')),
  'kill-agent-n2': on(2, host => host.daemon?.receive('SIGKILL')),
  'kill-guard-n1': on(1, killGuard),
  'freeze-guard-n1': on(1, freezeGuard, LATE),
  'kill-both-n1': on(1, killBoth, COMPOUND),
  'leave-n1': on(1, host => host.leave()),
  'leave-n2': on(2, host => host.leave()),
  rejoin: { follows: LOSSES, act: ({ hosts }) => hosts.map(host => host.restore()) },
  'swap-n2': { act: world => world.administer(amf => amf.swap('web')) },
  'swap-n3': {
    appliesTo: (_, { nodes }) => nodes.includes('n3'),
    act: world => world.administer(amf => amf.swap('web', { to: 'n3' })),
  },
  restart: { act: world => world.administer(amf => amf.restart('web-n1')) },
  load: { act: world => world.administer((_, service) => service.replace(world.nextModel())) },
  rename: {
    act: world => world.administer((_, service) => service.replace(world.nextModel({ suffix: `${world.faults}` }))),
  },
  'add-address': { ...AT_REST, appliesTo: type => type === TYPES.daemon, act: addTakenAddress },
  lock: { act: world => world.administer(amf => amf.lock('web')) },
  'lock-copy': { ...WITH_COPIES, ...COMPOUND, act: lockAndCopy },
  maintenance: inMaintenance(() => {}),
  'maintenance-restart': { ...COMPOUND, ...inMaintenance(restartByHand) },
  'maintenance-move': { ...WITH_COPIES, ...COMPOUND, ...inMaintenance(moveByHand) },
  adopt: { ...COMPOUND, ...inMaintenance(adopt) },
  resume: { follows: /^(lock|maintenance)/, act: resume },
  repair: {
    follows: /./,
    act: world => world.hosts.filter(host => world.presenceOn(host)?.endsWith('failed')).map(repair),
  },
  'confirm-down': { follows: LOSSES, act: ({ hosts }) => hosts.filter(host => !host.isConnected).map(confirmDown) },
  'confirm-locked': acrossPartition((first, second) => [
    () => first.administer(amf => amf.lock('n1')),
    () => confirmIdle(second, first),
    () => first.administer(amf => amf.unlock('n1')),
  ]),
  'confirm-stopped': acrossPartition((first, second) => [
    () => second.leave(),
    () => second.daemon ?? confirmIdle(first, second),
    () => first.leave(),
    () => second.restore(),
    () => first.daemon ?? confirmIdle(second, first),
    () => restartApart(first),
  ]),
  'freeze-n2': on(2, host => host.freeze(), LATE),
  'pause-n1': on(1, host => host.pause(), LATE),
  'pause-n2': on(2, host => host.pause(), LATE),
  'copy-n1': on(1, startCopy, { ...AT_REST, ...WITH_COPIES, ...LATE }),
  'rejoin-n1': on(1, host => host.restore(), LATE),
  'rejoin-n2': on(2, host => host.restore(), LATE),
  'restart-apart-n1': on(1, restartApart, LATE),
  'restart-apart-n2': on(2, restartApart, LATE),
  'lock-n1': on(1, lockNode, LATE),
  'lock-n2': on(2, lockNode, LATE),
  'only-n1': placeOn('n1'),
  'only-n1-naming-all': placeOn('n1', true),
  'only-n2': placeOn('n2'),
  'all-nodes': placeOn(undefined),
  'confirm-exited': { ...LATE, act: confirmExited },
  'administer-n1': on(1, administerOnly, LATE_SPLIT),
  'administer-n2': on(2, administerOnly, LATE_SPLIT),
  'win-merge-n1': on(1, winMerge, LATE_SPLIT),
  'win-merge-n2': on(2, winMerge, LATE_SPLIT),
  'lose-notices': { ...LATE, act: world => Object.assign(world, { losesNotices: true }) },
  'replay-notices': { ...LATE, act: replayNotices },
  'longer-stop': { ...SCRIPTED, act: lengthenStop },
  wait: { ...SCRIPTED, act: ({ scheduler }) => scheduler.sleep(WAIT_MS) },
  'follow-advice': { ...SCRIPTED, act: followAdvice },
  'slow-repair-n2': on(2, repairSlowly, SCRIPTED),
  upgrade: { act: ({ log }) => log.setLevel(FEATURE_LEVEL) },
} as const satisfies Record<string, ClusterEvent>

export type EventName = keyof typeof EVENTS
