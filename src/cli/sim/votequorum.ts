// The campaign that compares votequorum with its reference model, first on an idealised ring and then on fully
// simulated nodes. In: options. Out: a line per fault, progress and coverage counts. Progress is saved to a file, so
// that a run can be resumed.

import { type CampaignCounts, createCounts, runVotequorumSeed } from '../../sim/votequorum/campaign.js'
import { SIGHTS } from '../../sim/votequorum/run.js'
import type { WatchCounts } from '../../sim/votequorum/watched.js'
import { runWholeSeed } from '../../sim/votequorum/whole.js'
import { readStateFile, writeStateFile } from './state-file.js'

export interface VotequorumOptions {
  /** The last seed to run on the idealised ring, starting from 1. */
  readonly histories: number
  /** The last seed to run on fully simulated nodes, starting from 1. */
  readonly scenarios: number
  /** The time limit in minutes, or Infinity. */
  readonly minutes: number
  /** The state file. If undefined, progress is not saved. */
  readonly resume: string | undefined
}

interface VotequorumState {
  readonly version: 1
  nextHistory: number
  nextScenario: number
  readonly counts: CampaignCounts
  readonly whole: WatchCounts & { scenarios: number; installations: number }
  readonly faults: string[]
}

const PROGRESS_INTERVAL_MS = 10_000
/** The number of histories between checks of the time limit. */
const HISTORIES_PER_LOOK = 200
/** The maximum number of faults stored in the state file. Further ones are only counted. */
const FAULTS_KEPT = 100

/** Runs the campaign. Returns exit status 0 if it found no new fault. */
export function runVotequorum(options: VotequorumOptions, print: (line: string) => void): number {
  const state = readState(options.resume)
  const began = Date.now()
  let told = began
  let found = 0
  const fault = (text: string) => {
    found++
    if (state.faults.length < FAULTS_KEPT) state.faults.push(text)
    print(text)
  }
  const goesOn = (): boolean => {
    const now = Date.now()
    if (now - told > PROGRESS_INTERVAL_MS) {
      told = now
      if (options.resume !== undefined) writeStateFile(options.resume, state)
      process.stderr.write(`${progress(state, options)}\n`)
    }
    return now - began < options.minutes * 60_000
  }
  while (state.nextHistory <= options.histories && goesOn()) {
    for (let i = 0; i < HISTORIES_PER_LOOK && state.nextHistory <= options.histories; i++) {
      const text = runVotequorumSeed(state.nextHistory++, state.counts)
      if (text !== undefined) fault(text)
    }
  }
  while (state.nextScenario <= options.scenarios && goesOn()) {
    const { faults, installations } = runWholeSeed(state.nextScenario++, state.whole)
    state.whole.scenarios++
    state.whole.installations += installations
    for (const text of faults) fault(text)
  }
  if (options.resume !== undefined) writeStateFile(options.resume, state)
  for (const line of describe(state)) print(line)
  return found > 0 ? 1 : 0
}

function progress(state: VotequorumState, options: VotequorumOptions): string {
  const { counts, whole, faults } = state
  return (
    `${counts.histories} of ${options.histories} histories, ${whole.scenarios} of ${options.scenarios} scenarios, ` +
    `${faults.length} faults`
  )
}

function describe({ counts, whole, faults }: VotequorumState): string[] {
  return [
    `${counts.histories} histories, ${counts.compared} answers compared, ${counts.faults} faults`,
    `histories with: ${SIGHTS.map(sight => `${sight} ${counts.sights[sight]}`).join(', ')}`,
    `${whole.scenarios} scenarios on whole nodes, ${whole.installations} installations, ${whole.requests} requests, ` +
      `${whole.compared} comparisons, ${whole.quorate} of them quorate`,
    `${faults.length} faults in all`,
  ]
}

function readState(file: string | undefined): VotequorumState {
  const state = file === undefined ? undefined : readStateFile<VotequorumState>(file, 'nextHistory')
  return (
    state ?? {
      version: 1,
      nextHistory: 1,
      nextScenario: 1,
      counts: createCounts(),
      whole: { compared: 0, requests: 0, quorate: 0, scenarios: 0, installations: 0 },
      faults: [],
    }
  )
}
