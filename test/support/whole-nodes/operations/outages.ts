// Procedures in which some nodes or disks fail, and the others continue (docs/how-to/two-nodes.md).

import assert from 'node:assert/strict'
import type { Host } from '../../coordination/history/deployment.js'
import type { Operator } from './operator.js'

const SICK_MS = 12_000

/** Some nodes are away while the others write. They may return only when those have failed, or lost their disks. */
export async function outage(operator: Operator): Promise<void> {
  const { audit, stage, voters } = operator
  const { prng, setup } = stage
  const away = operator.some()
  const others = operator.without(away)
  if (!setup.isDurable && !operator.suffice(others)) return
  const { isUnused } = audit
  const bringBack = await takeAway(operator, away)
  if (operator.suffice(others)) await operator.continueOn(others[0]!)
  else await audit.tryServe(others[0]!)
  const fail = setup.isDurable && prng.chance(0.7)
  if (fail) operator.kill(others)
  await operator.gap()
  await bringBack()
  if (!fail) return
  await audit.tryServe(away[0]!)
  const intact = voters.filter(voter => away.includes(voter))
  if (2 * intact.length > voters.length || intact.length === 0 || prng.chance(0.6)) return
  operator.replaceDisks(others)
  await operator.start(others)
  if ((await audit.tryServe(away[0]!, 8000)) !== undefined) return
  audit.mayLose(!isUnused)
  await operator.forceRecovery(operator.hosts)
}

/** Resolves with the function that brings the hosts back. */
async function takeAway(operator: Operator, hosts: readonly Host[]): Promise<() => unknown> {
  const way = operator.stage.prng.pick(['kill', 'stop', 'pause', operator.canSplit ? 'pause' : 'partition'] as const)
  if (way === 'pause') return operator.pause(hosts)
  if (way === 'partition') {
    operator.partition(hosts)
    return () => operator.partition([])
  }
  if (way === 'kill') operator.kill(hosts)
  else await operator.stop(hosts)
  return () => operator.start(hosts)
}

/** Both sides continue. One that has written wins over one that has not; otherwise one side's writes are discarded. */
export async function splitBrain(operator: Operator): Promise<void> {
  const { audit, stage } = operator
  const { prng, setup } = stage
  const first = operator.some()
  const sides = [first, operator.without(first)]
  if (!operator.canSplit || !sides.every(side => operator.suffice(side))) return
  operator.partition(first)
  const writers = sides.slice(0, prng.pick([1, 1, 2]))
  const keys: string[] = []
  for (const side of sides) {
    await operator.awaitRing(side)
    const key = writers.includes(side) ? await operator.continueOn(side[0]!) : undefined
    if (key === undefined) await audit.browse(side[0]!)
    else keys.push(key)
    if (key !== undefined && writers.length > 1) audit.mayLose(true, [key])
    if (!setup.isDurable || prng.chance(0.6)) continue
    operator.kill(side)
    await operator.start(side)
    if (prng.chance(0.5)) await audit.browse(side[0]!)
  }
  operator.partition([])
  const lost = await operator.recover()
  assert.ok(lost.length < 2, 'the writes of both sides are lost')
}

/** Disks fail or hang, perhaps while a node receives the state. The healthy ones continue if they suffice. */
export async function sickDisks(operator: Operator): Promise<void> {
  const { audit, stage, voters } = operator
  const { prng, setup, scheduler } = stage
  if (!setup.isDurable) return
  const sick = operator.some(voters)
  const healthy = voters.filter(voter => !sick.includes(voter))
  const isRestarting = prng.chance(0.4)
  if (isRestarting) {
    const host = prng.pick(healthy)
    await operator.stop([host])
    operator.replaceDisks([host])
    await operator.start([host])
    await stage.nextEvent('elections')
  }
  const until = stage.now + SICK_MS
  const disks = sick.flatMap(({ disks }) => [...disks.values()])
  const hangs = prng.chance(0.5)
  stage.fault('sick disks', `the disks of ${sick.map(({ nodeId }) => nodeId).join(' ')} ${hangs ? 'hang' : 'fail'}`)
  if (hangs) for (const host of sick) host.disksHangUntil = until
  else for (const disk of disks) disk.failsAt = { call: disk.calls + 1, isForEver: true }
  const takesOver = operator.followsQuorum
  if (!isRestarting && (takesOver || stage.deployment.isMajority(healthy)))
    await operator.continueOn(healthy[0]!, SICK_MS)
  else await audit.tryServe(healthy[0]!, SICK_MS)
  for (const disk of disks) disk.failsAt = undefined
  if (hangs) await scheduler.sleep(until - stage.now)
}
