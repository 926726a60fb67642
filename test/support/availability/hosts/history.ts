// Runs one case: its events, the end of all faults, and the commands that `explain` names. In: the name of a case.
// Out: what has happened; rejects if a guarantee is violated.

import { isDeepStrictEqual } from 'node:util'
import { explainAmf } from '../../../../src/library/availability/manager/explanations/explain.js'
import { FEATURE_LEVEL } from '../../../../src/library/replication/consensus/feature-rules.js'
import { type Case, parseCase } from './cases.js'
import { GATE_LEVEL, type Note } from './checker.js'
import { hasKey } from './component-types.js'
import { confirmDown, EVENTS, type EventName, repair, resume } from './events.js'
import { NAMED_CASES } from './named-cases.js'
import { type Command, Outcomes } from './outcomes.js'
import { World } from './world.js'

/** Longer than `retry_after` and the longest backoff. */
const RETRY_MS = 35_000
const ADVICE_ROUNDS = 4

/** Adds to `used` the commands whose outcome has mattered. */
export async function runCase(
  name: string,
  tell?: (line: string) => void,
  used = new Set<Command>(),
): Promise<ReadonlySet<Note>> {
  const plan = parseCase(name)
  const world = new World(plan.type, plan.site, new Outcomes(plan.outcomes, used), tell)
  const events = [plan.first, ...plan.later.map(({ event }) => event)]
  await world.run(events.includes('upgrade') ? GATE_LEVEL - 1 : FEATURE_LEVEL, async () => {
    await injectFaults(world, plan)
    const isAttended = events.includes('repair') || events.includes('confirm-down')
    if (world.active !== undefined && !isAttended) world.checker.notes.add('recovered unattended')
    await endFaults(world)
    await recover(world)
    await checkCopies(world)
  })
  const { notes } = world.checker
  const expected = Object.values(NAMED_CASES).find(each => each.name === name)?.notes
  if (expected !== undefined && !isDeepStrictEqual(notes, new Set(expected)))
    throw new Error(`unexpected result: [${[...notes].join('; ')}] instead of [${expected.join('; ')}]`)
  return notes
}

async function inject(world: World, event: EventName): Promise<void> {
  world.faults++
  world.progress(`== ${event}`)
  await EVENTS[event].act(world)
}

/** The monitor's outcome begins with the last event, because on the active node it is a fault by itself. */
async function injectFaults(world: World, { first, later }: Case): Promise<void> {
  world.outcomes.inForce = later.length === 0 ? 'all' : 'all but monitors'
  await inject(world, first)
  for (const next of later) {
    let hasReacted = false
    world.onReaction = isStart => {
      hasReacted ||= isStart || next.timing === 'during'
    }
    if (next.timing === 'before') await world.scheduler.sleep(1)
    else await world.settle(next.timing === 'after' ? undefined : () => hasReacted)
    if (next === later.at(-1)) world.outcomes.inForce = 'all'
    await inject(world, next.event)
  }
  await world.settle()
  resume(world)
  await world.settle()
}

/** Nodes that are powered off or have left stay away, unless the quorum or the placement of the service needs them. */
async function endFaults(world: World): Promise<void> {
  world.tell?.('== the faults end')
  world.outcomes.inForce = 'none'
  world.onlyAdministered = undefined
  for (const host of world.hosts) {
    const { workload } = host
    workload.isEngineBroken = false
    if (workload.copy !== undefined) workload.copy.isHung = false
    // A copy that breaks an assumption is a fault too, if it misleads the monitors of other nodes.
    const stray = world.type.monitor === 'remote' && host !== world.active ? workload.copy : undefined
    if (stray !== undefined && world.checker.excuseOf(host, stray) !== undefined) stray.process.kill()
    const isAway = host.isOn && !host.isConnected && (!host.isLeaving || host.daemon !== undefined)
    if (isAway) host.restore()
    if (isAway || world.active === undefined || (workload.copy !== undefined && host !== world.active)) world.progress()
  }
  await settleWithQuorum(world)
}

async function settleWithQuorum(world: World): Promise<void> {
  if (world.hosts.filter(host => !host.isConnected).length < 2) await world.settle()
  const needsAll = world.wasRestricted && world.hosts.some(host => !host.isConnected)
  if (!needsAll && world.hosts.some(host => host.isConnected && world.log.canCommit(host.nodeId))) return
  world.progress('== all nodes return')
  for (const host of world.hosts) host.restore()
  await world.settle()
}

function explain({ state, type }: World): string {
  const services = type.hasNeighbour ? ['web', 'db'] : ['web']
  return services.flatMap(name => explainAmf(state, `safSi=${name},safApp=${name}`)).join(' ')
}

async function recover(world: World): Promise<void> {
  const hasNeighbour = (): boolean => world.hosts.some(host => host.isConnected && host.workload.copies.has('db'))
  const isBack = (): boolean =>
    world.active !== undefined && world.maintenance === undefined && (!world.type.hasNeighbour || hasNeighbour())
  for (let round = 0; !isBack(); round++) {
    const advice = explain(world)
    if (round === ADVICE_ROUNDS) throw new Error(`no recovery: ${advice}`)
    world.tell?.(`== explain: ${advice}`)
    if (!follow(world, advice) && !restartUnmonitored(world)) await world.until(isBack, RETRY_MS)
    await settleWithQuorum(world)
  }
}

/** Without a monitor, nothing notices the exit of a server that a start script has not left behind. */
function restartUnmonitored(world: World): boolean {
  const host = world.hosts.find(each => world.presenceOn(each) === 'instantiated' && each.workload.copy === undefined)
  if (host === undefined || world.type.monitor !== 'none' || hasKey(world.type, 'run')) return false
  world.checker.notes.add('unmonitored exit')
  world.administer(amf => amf.restart(`web-${host.name}`))
  return true
}

/** Makes true what a command states, and runs it. Returns false if the advice names none. */
function follow(world: World, advice: string): boolean {
  const named = [...advice.matchAll(/corosync-amf (repair|confirm-down|unlock|maintenance off) (\S+)/g)]
  // A fence agent must make `confirm-down` unnecessary. So must an agent whose commands work again.
  const isNeeded = (name: string): boolean =>
    world.site.fencing !== 'fence' && world.hosts.some(host => name.includes(host.name) && !world.hasJoined(host))
  const commands = named.filter(([, verb, name]) => verb !== 'confirm-down' || isNeeded(name!))
  for (const [, verb, name] of commands) {
    const host = world.hosts.find(each => name!.includes(each.name))
    if (host === undefined || verb === 'unlock') resume(world)
    else {
      world.checker.notes.add(`advised ${verb}`)
      if (name!.startsWith('db-')) world.administer(amf => amf.repair(name!))
      else if (verb === 'repair') repair(host)
      else confirmDown(host)
    }
  }
  const holders = world.hosts.filter(({ name }) =>
    new RegExp(`${name} (may have a copy|cannot be active: its host has)`).test(advice),
  )
  const copies = holders
    .flatMap(({ workload }) => [...workload.copies])
    .flatMap(([resource, copy]) =>
      resource === 'db' || (resource === 'address' && copy.origin === 'manager') ? [] : copy,
    )
  for (const { process } of copies) process.kill()
  if (copies.length > 0) world.checker.notes.add('advised a stop by hand')
  return commands.length > 0 || copies.length > 0
}

/** A copy beside the active one must be stopped, or `check` must report a problem. */
async function checkCopies(world: World): Promise<void> {
  const extra = world.hosts.find(host => {
    const { copy } = host.workload
    return host !== world.active && copy !== undefined && world.checker.excuseOf(host, copy) === undefined
  })
  if (extra === undefined) return
  world.checker.notes.add('reported copy')
  world.administer(async amf => {
    const { problems } = await amf.check()
    if (problems.length === 0 && extra.workload.copy !== undefined)
      world.fail(`hidden copy: check does not report ${extra.name}`)
  })
  await world.settle()
}
