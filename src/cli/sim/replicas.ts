// The campaign for replicas that acknowledge on commit: runs many histories on an idealised ring, or prints a single
// one. In: options. Out: a line per fault, progress and coverage counts. Progress is saved to a file, so that a run can
// be resumed.

import { countHistory, createReplicaCounts, type HistoryKind, type ReplicaCounts } from '../../sim/replicas/campaign.js'
import { readStateFile, StateFileError, writeStateFile } from './state-file.js'

export interface ReplicasOptions {
  /** The last seed to run, starting from 1. */
  readonly histories: number
  /** The time limit in minutes, or Infinity. */
  readonly minutes: number
  /** The state file. If undefined, progress is not saved. */
  readonly resume: string | undefined
}

interface ReplicasState {
  readonly version: 1
  nextSeed: number
  readonly counts: ReplicaCounts
  readonly faults: string[]
}

const PROGRESS_INTERVAL_MS = 10_000
/** The maximum number of faults stored in the state file. Further ones are only counted. */
const FAULTS_KEPT = 100

/** Runs the campaign. Returns exit status 0 if it found no new fault. */
export async function runReplicas(
  kind: HistoryKind,
  options: ReplicasOptions,
  print: (line: string) => void,
): Promise<number> {
  const { histories, minutes, resume } = options
  const state = readState(kind, resume)
  const { counts } = state
  const began = Date.now()
  const before = counts.faults
  let told = began
  while (state.nextSeed <= histories && Date.now() - began < minutes * 60_000) {
    const fault = countHistory(await kind.run(state.nextSeed++), counts)
    if (fault !== undefined) {
      if (state.faults.length < FAULTS_KEPT) state.faults.push(fault)
      print(fault)
    }
    if (Date.now() - told < PROGRESS_INTERVAL_MS) continue
    told = Date.now()
    if (resume !== undefined) writeStateFile(resume, state)
    process.stderr.write(`${counts.histories} of ${histories} histories, ${counts.faults} faults\n`)
  }
  if (resume !== undefined) writeStateFile(resume, state)
  print(`${counts.histories} histories, ${counts.committed} entries committed, ${counts.faults} faults`)
  print(`histories with: ${kind.sights.map(sight => `${sight} ${counts.sights[sight]}`).join(', ')}`)
  return counts.faults > before ? 1 : 0
}

/** Prints what happens in one history. */
export async function tellReplicas(kind: HistoryKind, seed: number, print: (line: string) => void): Promise<number> {
  const { fault } = await kind.run(seed, print)
  print(fault ?? `seed ${seed}: nothing is lost`)
  return fault === undefined ? 0 : 1
}

function readState(kind: HistoryKind, file: string | undefined): ReplicasState {
  const state = file === undefined ? undefined : readStateFile<ReplicasState>(file, 'nextSeed')
  if (state !== undefined && !kind.sights.some(sight => sight in state.counts.sights)) {
    throw new StateFileError(`${file} holds the progress of another command of corosync-sim`)
  }
  return state ?? { version: 1, nextSeed: 1, counts: createReplicaCounts(kind), faults: [] }
}
