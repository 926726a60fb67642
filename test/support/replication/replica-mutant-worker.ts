// A worker process that runs replicas on a mutant of their core, and reports the fault that it finds. It receives one
// mutation, and either the name of a scripted history or the highest simulator seed. Each mutant has its own process,
// because modules are loaded once.

import { AssertionError } from 'node:assert/strict'
import type { SimDelivery } from '../../../src/sim/replicas/replica.js'
import { installMutation, type MutatedModule } from '../mutants/mutant-hooks.js'

/** The search ends at the first fault. */
const TIMINGS = 500

export interface ReplicaMutantTask {
  readonly mutation: MutatedModule
  readonly shown: string | number
  /** The delivery modes of the replicas, in simulated and scripted histories. By default each history chooses. */
  readonly deliveries?: readonly SimDelivery[] | undefined
  /** True if `shown` names an operator script or a membership script. */
  readonly isScript?: true | undefined
  /** Where a search among seeds starts. */
  readonly firstSeed?: number | undefined
  /** The number of seeds for a script. */
  readonly timings?: number
}

/** No fault: nothing was found. */
export interface ReplicaMutantAnswer {
  readonly fault?: string
  /** The seed with which a script has failed. */
  readonly seed?: number
}

async function run({
  mutation,
  shown,
  deliveries,
  isScript,
  firstSeed = 1,
  timings = TIMINGS,
}: ReplicaMutantTask): Promise<ReplicaMutantAnswer> {
  installMutation(mutation)
  if (isScript) {
    const { playOperatorScript } = await import('./operator-scripts.js')
    const { MEMBERSHIP_SCRIPTS, playMembershipScript } = await import('./membership-scripts.js')
    const play = shown in MEMBERSHIP_SCRIPTS ? playMembershipScript : playOperatorScript
    for (let seed = firstSeed; seed < firstSeed + timings; seed++) {
      const fault = await play(String(shown), seed)
      if (fault !== undefined) return { fault, seed }
    }
    return {}
  }
  if (typeof shown === 'string') {
    const { REPLICA_HISTORIES } = await import('./replica-histories.js')
    const { CommitViolation } = await import('../../../src/sim/replicas/checker.js')
    const { ReplicaStage } = await import('./replica-stage.js')
    if (deliveries !== undefined) ReplicaStage.delivery = deliveries[0]!
    const { VIEW_HISTORIES } = await import('./view-histories.js')
    const play: ((firstSeed: number) => void) | undefined = REPLICA_HISTORIES[shown] ?? VIEW_HISTORIES[shown]
    if (play === undefined) throw new Error(`no history '${shown}'`)
    try {
      play(firstSeed)
    } catch (error) {
      // Any other error only shows that the mutant is invalid code.
      if (error instanceof AssertionError || error instanceof CommitViolation) return { fault: String(error) }
      throw error
    }
    return {}
  }
  const { runReplicaHistory } = await import('../../../src/sim/replicas/run.js')
  for (let seed = firstSeed; seed < firstSeed + shown; seed++) {
    const { fault } = runReplicaHistory(seed, undefined, deliveries, false)
    if (fault !== undefined) return { fault }
  }
  return {}
}

process.once('message', async (task: ReplicaMutantTask) => {
  const answer = await run(task).catch((error: unknown) => ({ error: String(error) }))
  process.send?.(answer)
  process.disconnect()
})
