// Pauses of a host, a daemon or a process, in a cluster that follows its quorum. Like the operations in operations.ts,
// they start with all replicas in agreement.

import type { OperatedNode } from './cluster.js'
import type { Operator, Turns } from './operator.js'
import { TURNS_PER_SECOND } from './process.js'

/** The ring of some voters is paused while the other nodes write. Those may lose power before it resumes. */
export function* pausedVoters(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, voters, plan, checker } = cluster
  const paused = prng.shuffled(voters).slice(0, 1 + prng.int(voters.length - 1))
  const others = nodes.filter(node => !paused.includes(node))
  const { isDurable } = operator
  yield* operator.wait(TURNS_PER_SECOND / 2)
  for (const node of paused) cluster.pauseRing(node, plan.isEmbedded || prng.chance(0.5))
  yield* operator.expectWrites(others)
  if (isDurable && prng.chance(0.7)) {
    if (plan.commitsInMemory) checker.excuse('locks')
    for (const node of others) cluster.cutPower(node)
  } else if (prng.chance(0.5)) cluster.partition(paused)
  for (const node of paused) cluster.resumeRing(node)
  yield* operator.tryWrites(paused, 2 * TURNS_PER_SECOND)
}

/** A voter fails while the process of another one is busy. That ring was not paused, so its replica takes over. */
export function* busySurvivor(operator: Operator): Turns {
  const { cluster, prng } = operator
  const [victim, busy] = prng.shuffled(cluster.voters) as [OperatedNode, OperatedNode]
  // Other replicas would exclude the busy one.
  if (cluster.nodes.length > 2) return
  yield* operator.wait(TURNS_PER_SECOND / 2)
  cluster.stall(busy, 5 * TURNS_PER_SECOND)
  cluster.cutPower(victim)
  yield* operator.expectWrites([busy])
}
