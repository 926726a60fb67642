// Runs disturbances on fresh rings. In: a batch of trials. Out: the outcome or error of each. All rings of a batch are
// formed, then disturbed, then torn down together, so that no ring forms during a measurement.

import { pause } from '../../test/support/testbed/testbed.js'
import { clockMs } from '../readings.js'
import { stallsText } from '../sick/writer.js'
import { AFTERMATH_MS, type Engine } from '../watched-ring.js'
import type { Disturbance } from './disturbances.js'
import { DisturbedRing } from './disturbed-ring.js'
import { type Outcome, outcomeOf } from './outcome.js'

/** Time for knet to bring up all links and to find the MTU of an intact path. */
const QUIET_MS = 4000
/** The faults of a batch begin this far apart, so that its daemons do not all restart at the same moment. */
const STAGGER_MS = 200
/** With more concurrent floods, a two-core machine would be the bottleneck instead of the links. */
const FLOODS_AT_A_TIME = 2
/** The writer's interval. It leaves a ring idle for most of the time, except where stalls are short and many. */
const WRITE_INTERVAL_MS = 500
const SICK_WRITE_INTERVAL_MS = 100

export interface RingKind {
  readonly name: string
  readonly engineOf: (node: number) => Engine
}

/** The C ring comes first. Most faults hit node 2, which is a C daemon in one mixed ring and ours in the other. */
export const RING_KINDS: readonly RingKind[] = [
  { name: 'C', engineOf: () => 'c' },
  { name: 'ours', engineOf: () => 'ours' },
  { name: 'mixed-odd', engineOf: node => (node % 2 === 1 ? 'ours' : 'c') },
  { name: 'mixed-even', engineOf: node => (node % 2 === 0 ? 'ours' : 'c') },
]

export interface Trial {
  readonly disturbance: Disturbance
  readonly kind: RingKind
  /** Extra lines for the totem section. The comparison benchmark itself uses none. */
  readonly totem?: string
  /** Runs a writer, to measure stalled time. */
  readonly hasWriter?: boolean
}

export interface TrialResult {
  readonly trial: Trial
  /** An error if a daemon exited by itself, or if the ring did not form or recover. */
  readonly outcome: Outcome | Error
  readonly logs: string
}

interface Run {
  readonly trial: Trial
  ring?: DisturbedRing
  /** The first lines of the logs. */
  notes?: string
  outcome?: Outcome | Error
}

export async function runTrials(batch: readonly Trial[]): Promise<TrialResult[]> {
  const runs = batch.map((trial): Run => ({ trial }))
  try {
    for (const run of runs) await attempt(run, create)
    await Promise.all(runs.map(run => attempt(run, form)))
    await Promise.all(runs.map((run, i) => pause(delayMs(run.trial, i)).then(() => attempt(run, measure))))
    return runs.map(({ trial, ring, notes = '', outcome }) => ({
      trial,
      outcome: outcome!,
      logs: `${notes}${ring?.logs() ?? ''}`,
    }))
  } finally {
    await Promise.all(runs.map(run => run.ring?.down()))
  }
}

function delayMs({ disturbance }: Trial, position: number): number {
  return disturbance.floodSeconds
    ? Math.floor(position / FLOODS_AT_A_TIME) * (disturbance.floodSeconds + 1) * 1000
    : position * STAGGER_MS
}

/** Runs a step, unless an earlier one has failed. */
async function attempt(run: Run, step: (run: Run) => Promise<void>): Promise<void> {
  if (run.outcome !== undefined) return
  try {
    await step(run)
  } catch (error) {
    run.outcome = error instanceof Error ? error : new Error(String(error))
  }
}

async function create(run: Run): Promise<void> {
  const { disturbance, kind, totem = '' } = run.trial
  run.ring = await DisturbedRing.create(disturbance, kind.engineOf, totem)
  await disturbance.network?.(run.ring)
}

async function form(run: Run): Promise<void> {
  const ring = run.ring!
  await ring.form(QUIET_MS)
  await run.trial.disturbance.prepare?.(ring)
  await ring.recovered()
}

async function measure(run: Run): Promise<void> {
  const [ring, { disturbance, hasWriter }] = [run.ring!, run.trial]
  const intervalMs = disturbance.isSick ? SICK_WRITE_INTERVAL_MS : WRITE_INTERVAL_MS
  const writer = hasWriter ? await ring.startWriter(disturbance.writer ?? 1, intervalMs) : undefined
  const fromMs = clockMs()
  run.notes = `The disturbance began at ${new Date().toISOString()}, or ${fromMs.toFixed(0)} for the clients.\n`
  await disturbance.disturb(ring)
  await ring.repair()
  const repairedMs = clockMs()
  await ring.recovered()
  const recoveredMs = disturbance.floodSeconds ? undefined : clockMs() - repairedMs
  // A ring can deliver a message and still break afterwards, when a timer started by the fault expires.
  await pause(AFTERMATH_MS)
  await ring.recovered()
  const period = { fromMs, untilMs: clockMs() }
  const stalls = writer?.(period)
  if (stalls !== undefined) run.notes += stallsText(stalls, fromMs)
  run.outcome = {
    ...outcomeOf(ring.histories(), period, disturbance.victim),
    ...ring.floodFigures,
    stalledMs: stalls?.stalledMs,
    recoveredMs,
  }
}
