// Runs one case: its events, the end of all faults, and the return of the service. In: the name of a case. Out: what
// has happened; rejects if a guarantee is violated.

import { isDeepStrictEqual } from 'node:util'
import { type Case, parseCase } from './cases.js'
import type { Note } from './checker.js'
import { type ClusterEvent, EVENTS, type EventName, resume } from './events.js'
import { endLastingFaults } from './exceptions.js'
import { NAMED_CASES } from './named-cases.js'
import { explain } from './operator.js'
import { type Command, Outcomes } from './outcomes.js'
import { World } from './world.js'

/** An agent that cannot stop a component leaves after a minute. Then come a ring change and the longest backoff. */
const RECOVERY_MS = 120_000
const ROUND_MS = 3000

/** Adds to `used` the commands whose outcome has mattered. */
export async function runCase(
  name: string,
  tell?: (line: string) => void,
  used = new Set<Command>(),
): Promise<ReadonlyMap<Note, number>> {
  const plan = parseCase(name)
  const world = new World(plan.type, plan.site, new Outcomes(plan.outcomes, used), tell)
  await world.run(plan.level, async () => {
    await injectFaults(world, plan)
    if (world.active !== undefined) world.checker.note('up during the faults')
    await endFaults(world)
    await recover(world)
    await checkCopies(world)
  })
  const { notes } = world.checker
  const expected = Object.values(NAMED_CASES).find(each => each.name === name)?.notes
  if (expected !== undefined && !isDeepStrictEqual(new Set(notes.keys()), new Set(expected)))
    throw new Error(`unexpected result: [${[...notes.keys()].join('; ')}] instead of [${expected.join('; ')}]`)
  return notes
}

async function inject(world: World, event: EventName, upcoming: Case['later']): Promise<void> {
  world.assumptions.upcoming = upcoming.map(next => next.event)
  world.faults++
  world.progress(`== ${event}`)
  await EVENTS[event].act(world)
  await world.assumptions.afterEvent()
}

/** The monitor's outcome begins with the last event, because on the active node it is a fault by itself. */
async function injectFaults(world: World, { first, later }: Case): Promise<void> {
  world.outcomes.inForce = later.length === 0 ? 'all' : 'all but monitors'
  await inject(world, first, later)
  for (const [i, next] of later.entries()) {
    let hasReacted = false
    world.onReaction = isStart => {
      hasReacted ||= isStart || next.timing === 'during'
    }
    if (next.timing === 'before') await world.scheduler.sleep(1)
    else await world.settle(next.timing === 'after' ? undefined : () => hasReacted)
    const { needsRest }: ClusterEvent = EVENTS[next.event]
    await world.assumptions.beforeEvent(next.event, needsRest)
    if (next === later.at(-1)) world.outcomes.inForce = 'all'
    await inject(world, next.event, later.slice(i + 1))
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
    if (workload.copy !== undefined) workload.copy.health = 'ok'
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

async function recover(world: World): Promise<void> {
  const hasNeighbour = (): boolean => world.hosts.some(host => host.isConnected && host.workload.copies.has('db'))
  const isBack = (): boolean =>
    world.active !== undefined && world.maintenance === undefined && (!world.type.hasNeighbour || hasNeighbour())
  const deadline = world.scheduler.now + RECOVERY_MS
  await endLastingFaults(world)
  while (!(await world.until(isBack, ROUND_MS))) {
    if (world.scheduler.now > deadline) throw new Error(`no recovery: ${explain(world)}`)
    // A lock or maintenance mode may have outlasted the faults, for lack of a quorum or on the other side.
    resume(world)
    await settleWithQuorum(world)
    await endLastingFaults(world)
  }
}

/** A copy beside the active one must be stopped, or `check` must report a problem. */
async function checkCopies(world: World): Promise<void> {
  const extra = world.hosts.find(host => host !== world.active && host.workload.copy !== undefined)
  if (extra === undefined) return
  world.checker.note('reported copy')
  world.administer(async amf => {
    const { problems } = await amf.check()
    if (problems.length === 0 && extra.workload.copy !== undefined)
      world.fail(`hidden copy: check does not report ${extra.name}`)
  })
  await world.settle()
}
