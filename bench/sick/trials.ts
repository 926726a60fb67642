// Orders and runs the trials of the sick-node benchmark, each on a fresh cluster. In: trials and a limit on their load.
// Out: each result as its trial ends. All clusters of a batch form before its first measurement, because a cluster
// takes much CPU time to start and little while it is idle.

import { pause } from '../../test/support/testbed/testbed.js'
import { firstLine } from '../command-line.js'
import { clockMs, watchWorkingShare } from '../readings.js'
import { AFTERMATH_MS, QUIET_MS } from '../watched-ring.js'
import type { SickFault } from './faults.js'
import type { Figures, Result, TrialId } from './results.js'
import { type SickCluster, type System, writerOf } from './systems.js'
import { lengthMs, stallsText } from './writer.js'

/**
 * The token makes 30 rounds after each message, so the writer's rate decides the load. The cost of packet loss depends
 * on that rate, and a failure is timed to one interval. The long faults need neither.
 */
const INTERVAL_MS: Readonly<Record<SickFault['kind'], number>> = {
  loss: 10,
  failure: 10,
  partition: 50,
  recurring: 100,
}
/** Waiting nodes take CPU time too: up to 2 % of a core each with `remove_slow_nodes`. */
const BATCH_NODES = 80
/** Clusters that start at the same time. With more, those that have formed would lose members. */
const STARTS_AT_A_TIME = 2
/** Keeps the cycles of concurrent faults apart. */
const STAGGER_MS = 330
const LOOK_MS = 250

export interface Trial {
  readonly system: System
  readonly fault: SickFault
  readonly nodes: number
  readonly victim: number
}

export interface RunOptions {
  /** The limit on the sum of `loadOf` over concurrent trials. */
  readonly jobs: number
  /** No trial starts that would end later than this. */
  readonly deadlineMs: number
  readonly report: (result: Result, logs: string) => void
}

export function idOf({ system, fault, nodes, victim }: Trial): TrialId {
  return { system: system.name, fault: fault.name, nodes, victim }
}

/**
 * Each pass has one trial for every cell of the tables, so a partial run fills them evenly. The victim changes with
 * the pass and with the fault.
 */
export function planPasses(
  systems: readonly System[],
  faults: readonly SickFault[],
  sizes: readonly number[],
  victims: readonly number[],
): Trial[][] {
  return victims.map((_, pass) =>
    sizes.flatMap(nodes => {
      const candidates = victims.filter(victim => victim <= nodes)
      const remaining = systems.filter(({ isEtcd }) => pass < candidates.length && (pass === 0 || !isEtcd))
      return faults.flatMap((fault, i) =>
        remaining.map(system => ({ system, fault, nodes, victim: candidates[(pass + i) % candidates.length]! })),
      )
    }),
  )
}

/** Estimates the CPU time of a trial, relative to three nodes with a write every 10 ms. */
function loadOf({ system, fault, nodes }: Trial): number {
  const isMostlyStalled = fault.kind === 'failure' ? system.goals !== 'key' : system.name === 'c'
  const writes = (10 / INTERVAL_MS[fault.kind]) * (isMostlyStalled || system.isEtcd ? 0.4 : 1)
  const restarts = fault.name === 'crash-loop' && system.goals !== undefined ? 0.3 : 0
  const compilation = system.goals === undefined ? 0 : 0.05
  return ((writes + compilation) * nodes) / 3 + restarts
}

function expectedMs({ fault }: Trial): number {
  return fault.kind === 'failure' ? AFTERMATH_MS : fault.seconds * 1000
}

/** Runs the items in order, as many at a time as the limit allows, and at least one. `run` must not reject. */
async function pooled<T>(
  items: readonly T[],
  limit: number,
  weigh: (item: T) => number,
  run: (item: T) => Promise<void>,
): Promise<void> {
  const running = new Map<T, Promise<unknown>>()
  const fits = (item: T): boolean => [...running.keys(), item].reduce((sum, each) => sum + weigh(each), 0) <= limit
  for (const item of items) {
    while (running.size > 0 && !fits(item)) await Promise.race(running.values())
    const done = run(item).then(() => running.delete(item))
    running.set(item, done)
    await Promise.race([done, pause(STAGGER_MS)])
  }
  await Promise.all(running.values())
}

export async function runTrials(trials: readonly Trial[], options: RunOptions): Promise<void> {
  const isInTime = (trial: Trial): boolean => clockMs() + expectedMs(trial) < options.deadlineMs
  for (let waiting = trials.filter(isInTime); waiting.length > 0; waiting = waiting.filter(isInTime)) {
    let nodes = 0
    const batch: Trial[] = []
    while (waiting.length > 0 && nodes < BATCH_NODES) {
      nodes += waiting[0]!.nodes
      batch.push(waiting.shift()!)
    }
    // The short trials fill the gaps beside the long ones.
    batch.sort((a, b) => expectedMs(b) - expectedMs(a))
    await runBatch(batch, options, isInTime)
  }
}

async function runBatch(
  batch: readonly Trial[],
  { jobs, report }: RunOptions,
  isInTime: (trial: Trial) => boolean,
): Promise<void> {
  const clusters = new Map<Trial, SickCluster>()
  const finish = async (trial: Trial, outcome: Result['outcome'], notes: string): Promise<void> => {
    const cluster = clusters.get(trial)
    clusters.delete(trial)
    report({ ...idOf(trial), outcome }, `${notes}\n${cluster?.logs() ?? ''}`)
    await cluster?.down()
  }
  const attempt =
    (step: (trial: Trial) => Promise<void>) =>
    async (trial: Trial): Promise<void> => {
      if (isInTime(trial)) await step(trial).catch(error => finish(trial, firstLine(error), String(error)))
    }
  const form = attempt(async trial => {
    const cluster = await trial.system.create(trial.nodes, trial.victim)
    clusters.set(trial, cluster)
    await cluster.form(0)
  })
  const disturb = attempt(async trial => finish(trial, ...(await measure(trial, clusters.get(trial)!))))
  try {
    // The other products spend their start waiting for timers.
    await pooled(batch, STARTS_AT_A_TIME, ({ system }) => (system.goals === undefined ? 0 : 1), form)
    await pause(QUIET_MS)
    await pooled([...clusters.keys()], jobs, loadOf, disturb)
  } finally {
    await Promise.all([...clusters.values()].map(cluster => cluster.down()))
  }
}

async function measure({ fault, nodes, victim }: Trial, cluster: SickCluster): Promise<[Figures, notes: string]> {
  const node = writerOf(nodes, victim)
  await cluster.recovered()
  const writer = await cluster.startWriter(node, INTERVAL_MS[fault.kind])
  const [began, fromMs, busyShare, end] = [new Date(), clockMs(), watchWorkingShare(), new AbortController()]
  const isOver = (nowMs: number): boolean => {
    if (end.signal.aborted || nowMs >= fromMs + fault.seconds * 1000) return true
    const recent = { fromMs: nowMs - AFTERMATH_MS, untilMs: nowMs }
    return fault.kind === 'failure' && recent.fromMs > fromMs && writer(recent).stalledMs === 0
  }
  const inflicted = fault.inflict(cluster, victim, end.signal)
  inflicted.catch(() => end.abort())
  try {
    while (!isOver(clockMs())) await pause(LOOK_MS)
    cluster.expectRunning()
    const period = { fromMs, untilMs: clockMs() }
    const stalls = writer(period)
    const { stalledMs, longestMs } = stalls
    const losses = cluster.lossesSeenBy(node, period)
    return [
      { periodMs: lengthMs(period), stalledMs, longestMs, ...losses, busyShare: busyShare() },
      `The fault began at ${began.toISOString()}. The writer is on node ${node}.\n${stallsText(stalls, fromMs)}`,
    ]
  } finally {
    end.abort()
    await inflicted
  }
}
