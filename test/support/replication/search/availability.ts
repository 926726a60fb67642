// The second verdict of the search. In: a cluster whose actors are at rest. It lets time pass, and throws unless the
// replicas that the manual promises to serve become ready, have every acknowledged write, and commit another one.

import { SNAPSHOT_TIMEOUT_TICKS } from '../../../../src/replication/consensus/election-timeout.js'
import { majorityOf } from '../../../../src/replication/consensus/voters.js'
import { Violation } from './checker.js'
import type { Cluster } from './cluster.js'
import { RECOVER } from './inputs.js'
import { isWitness, votersOf } from './modes.js'
import type { Summary } from './summary.js'

/** The time in which a cluster must become ready after the last fault. */
const RECOVERY_SECONDS = 30

type Goal = (summary: Summary, slot: number) => boolean

/** Returns the slots that have not reached the goal, or still have calls, at the end of that time. */
export function waitFor(cluster: Cluster, slots: readonly number[], goal: Goal): readonly number[] {
  // The manual: the donor of an application's state may be silent while it takes its snapshot.
  const limit = RECOVERY_SECONDS + (cluster.setup.mode.service ? 0 : SNAPSHOT_TIMEOUT_TICKS)
  cluster.run()
  for (let seconds = 0; ; seconds++) {
    // A process that was closing may have exited only now.
    for (const slot of slots) if (cluster.summary(slot) === undefined) cluster.start(slot)
    const waiting = slots.filter(slot => !goal(cluster.summary(slot)!, slot) || cluster.summary(slot)!.hasCalls)
    if (waiting.length === 0 || seconds === limit) return waiting
    cluster.passSecond()
  }
}

export function checkService(
  cluster: Cluster,
  slots: readonly number[],
  property: string,
  isReady: Goal = summary => summary.isServing,
): void {
  const { names, mode } = cluster.setup
  const full = slots.filter(slot => !isWitness(mode, slot))
  const reach = (goal: Goal) => {
    const reasons = waitFor(cluster, slots, goal).map(slot => `${names[slot]} is ${cluster.summary(slot)!.reason}`)
    if (reasons.length > 0) throw new Violation(`${property}: ${reasons.join(', ')}`)
  }
  reach(isReady)
  const command = cluster.write(full.at(-1)!)
  reach((each, slot) => isReady(each, slot) && (!full.includes(slot) || each.applied.split(' ').includes(command)))
  for (const slot of full) cluster.checker.checkComplete(names[slot]!, cluster.summary(slot)!.applied)
  const states = new Set(full.map(slot => cluster.summary(slot)!.applied))
  if (states.size > 1) throw new Violation(`agreement: the replicas are at rest with '${[...states].join("', '")}'`)
}

/** Checks a cluster whose faults have all ended. Where the manual asks for a forced recovery, one must be enough. */
export function checkRecovery(cluster: Cluster): void {
  const slots = cluster.setup.slots.filter(slot => !cluster.retired.has(slot))
  const isReady: Goal = summary => (cluster.retired.size === 0 ? summary.isReady : summary.isServing)
  const asking = waitFor(cluster, slots, isReady).find(slot => cluster.summary(slot)!.asksForRecovery)
  if (asking !== undefined && cluster.needsOperator) {
    const kept = slots.flatMap(slot => (cluster.summary(slot)!.keepsState ? cluster.summary(slot)!.applied : []))
    cluster.checker = cluster.checker.withForcedRecovery(kept.reduce((a, b) => (b.length > a.length ? b : a), ''))
    cluster.input(asking, RECOVER)
  }
  checkService(cluster, slots, 'outage', isReady)
}

/** The replicas that must serve although the current faults and delays last. A sick replica counts as a dead one. */
export function healthyMajority(cluster: Cluster): readonly number[] {
  const { mode, actors } = cluster.setup
  // The assumption: a quorum decision may be late, but reaches each replica that reads its messages.
  if (actors.some(({ kind, bit }) => kind === 'quorum' && (cluster.paused & bit) !== 0)) return []
  const { isFounded, changes, swapped } = cluster.past
  const side = cluster.network.quorateSide
  const healthy = cluster.running.filter(slot => side.includes(mode.nodes[slot]!) && cluster.isHealthy(slot))
  // After a second change, the absent replica may have taken over, or have committed alone with the witness.
  const mayBeBehind = changes > 1 && (mode.service?.followsQuorum || mode.witness !== undefined)
  if (!isFounded || mayBeBehind || mode.changesVoters || cluster.needsOperator) return []
  const hasSick = cluster.running.some(slot => !cluster.isHealthy(slot))
  // Locks recover from the disks only if no busy replica may still have them in memory.
  if (hasSick && cluster.checker.recoveries === 'lossy') return []
  const needsMemory = !mode.hasDisks || (mode.service?.commitsInMemory && hasSick)
  const isCounted = (slot: number) => (needsMemory ? cluster.hasMemory(slot) : slot !== swapped)
  const voters = votersOf(mode)
  const votes = voters.filter(node => healthy.some(slot => mode.nodes[slot] === node && isCounted(slot))).length
  const mayTakeOver = mode.service?.followsQuorum && !hasSick
  return votes >= (mayTakeOver ? 1 : majorityOf(voters)) ? healthy : []
}

export function checkMajority(cluster: Cluster): void {
  checkService(cluster, healthyMajority(cluster), 'needless outage')
}
