// A worker process that runs random histories on a mutant. It receives one mutation and the highest seed, and reports
// the first fault.

import { AssertionError } from 'node:assert/strict'
import type { Focus } from '../coordination/history/setup.js'
import { installMutation, type MutatedModule } from './mutant-hooks.js'

interface History {
  run(): Promise<void> | void
}

type HistoryClass = new (seed: number, tell?: undefined, focus?: Focus) => History

/** Imported lazily, after the mutation is installed. */
const HISTORIES: Readonly<
  Record<'amf' | 'maintenance' | 'nodes' | 'sessions' | 'sharing', () => Promise<HistoryClass>>
> = {
  amf: async () => (await import('../availability/amf-history.js')).AmfHistory,
  maintenance: async () => (await import('../availability/maintenance-history.js')).MaintenanceHistory,
  nodes: async () => (await import('../whole-nodes/history.js')).WholeNodeHistory,
  sessions: async () => (await import('../sessions/history.js')).SessionHistory,
  sharing: async () => (await import('../coordination/sharing-history.js')).SharingHistory,
}

export interface HistoryMutantTask {
  readonly histories: keyof typeof HISTORIES
  /** Absent for a run of the unchanged code. */
  readonly mutation?: MutatedModule
  readonly seeds: number
  readonly firstSeed?: number | undefined
  readonly focus?: Focus | undefined
  /** The source of a pattern. A mutation may break several guarantees, and the search continues until this one. */
  readonly expected?: string
}

/** `fault` is absent if no fault was found. */
export interface HistoryMutantAnswer {
  readonly fault?: string
  readonly seed?: number
}

async function run({
  histories,
  mutation,
  seeds,
  firstSeed = 1,
  focus,
  expected = '',
}: HistoryMutantTask): Promise<HistoryMutantAnswer> {
  if (mutation !== undefined) installMutation(mutation)
  const History = await HISTORIES[histories]()
  let first: HistoryMutantAnswer | undefined
  for (const seed of new Set([firstSeed, ...Array.from({ length: seeds }, (_, i) => i + 1)])) {
    try {
      await new History(seed, undefined, focus).run()
    } catch (error) {
      // Any other error only shows that the mutant is invalid code.
      if (!(error instanceof AssertionError)) throw error
      const answer = { fault: `seed ${seed}: ${error.message}`, seed }
      if (new RegExp(expected).test(answer.fault)) return answer
      first ??= answer
    }
  }
  return first ?? {}
}

process.once('message', async (task: HistoryMutantTask) => {
  const answer = await run(task).catch((error: unknown) => ({ error: String(error) }))
  process.send?.(answer, () => process.exit())
})
