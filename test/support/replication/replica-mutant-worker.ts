// A process that runs replicas on a mutant of their core: told one mutation and where it shows, it says what is found.
// That is a history by hand, by name, or the simulator's up to a seed. One process per mutant, for modules are loaded
// once.

import { AssertionError } from 'node:assert/strict'
import { register } from 'node:module'
import type { SimDelivery } from '../../../src/sim/replicas/replica.js'
import type { MutatedModule } from '../mutants/mutant-hooks.js'

/** The search ends at the first fault. */
const TIMINGS = 500

export interface ReplicaMutantTask {
  readonly mutation: MutatedModule
  readonly shown: string | number
  /** Of the programs in the simulator's histories, and in those by hand; without them, what these choose. */
  readonly deliveries?: readonly SimDelivery[] | undefined
  /** `shown` is a script of the operator. */
  readonly isScript?: true | undefined
  /** Where a search among seeds starts. */
  readonly firstSeed?: number | undefined
}

/** No fault: nothing was found. */
export interface ReplicaMutantAnswer {
  readonly fault?: string
}

async function run({
  mutation,
  shown,
  deliveries,
  isScript,
  firstSeed = 1,
}: ReplicaMutantTask): Promise<ReplicaMutantAnswer> {
  register('../mutants/mutant-hooks.js', import.meta.url, { data: mutation })
  if (isScript) {
    const { playOperatorScript } = await import('./operator-scripts.js')
    for (let seed = firstSeed; seed < firstSeed + TIMINGS; seed++) {
      const fault = playOperatorScript(String(shown), seed)
      if (fault !== undefined) return { fault }
    }
    return {}
  }
  if (typeof shown === 'string') {
    const { REPLICA_HISTORIES } = await import('./replica-histories.js')
    const { CommitViolation } = await import('../../../src/sim/replicas/judge.js')
    const { ReplicaStage } = await import('./replica-stage.js')
    if (deliveries !== undefined) ReplicaStage.delivery = deliveries[0]!
    const { VIEW_HISTORIES } = await import('./view-histories.js')
    const play: ((firstSeed: number) => void) | undefined = REPLICA_HISTORIES[shown] ?? VIEW_HISTORIES[shown]
    if (play === undefined) throw new Error(`no history '${shown}'`)
    try {
      play(firstSeed)
    } catch (error) {
      // Any other error would only say that the mutant is broken code.
      if (error instanceof AssertionError || error instanceof CommitViolation) return { fault: String(error) }
      throw error
    }
    return {}
  }
  const { runReplicaHistory } = await import('../../../src/sim/replicas/run.js')
  for (let seed = firstSeed; seed < firstSeed + shown; seed++) {
    const { fault } = runReplicaHistory(seed, undefined, deliveries)
    if (fault !== undefined) return { fault }
  }
  return {}
}

process.once('message', async (task: ReplicaMutantTask) => {
  const answer = await run(task).catch((error: unknown) => ({ error: String(error) }))
  process.send?.(answer)
  process.disconnect()
})
