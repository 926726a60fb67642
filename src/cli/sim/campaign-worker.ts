// A worker process of a campaign: it receives ranges of seeds, runs them, and returns the results of each range. It
// exits when its parent disconnects.

import { Counts } from '../../sim/counts.js'
import { runSeed } from '../../sim/run.js'
import type { ScenarioOptions } from '../../sim/scenario.js'
import { formatFailure } from '../../sim/trace.js'

export interface Task {
  readonly first: number
  readonly last: number
  readonly options: ScenarioOptions
}

export interface TaskResult {
  readonly first: number
  readonly last: number
  readonly failures: readonly { readonly seed: number; readonly line: string }[]
  readonly virtualMs: number
  readonly packetsDelivered: number
  readonly installations: number
  /** A histogram: element N counts the runs whose busiest node installed N configurations after the faults stopped. */
  readonly settleChanges: readonly number[]
  readonly undecided: number
  readonly seedsForwarded: number
  readonly faultsWhileForwarding: number
  readonly counts: Readonly<Record<string, number>>
}

function run(task: Task): TaskResult {
  const failures: { seed: number; line: string }[] = []
  const settleChanges: number[] = []
  let [virtualMs, packetsDelivered, installations, undecided] = [0, 0, 0, 0]
  const forwarding = { seedsForwarded: 0, faultsWhileForwarding: 0 }
  const counts = new Counts()
  for (let seed = task.first; seed <= task.last; seed++) {
    const result = runSeed(seed, task.options, { explains: true })
    virtualMs += result.virtualMs
    packetsDelivered += result.packetsDelivered
    installations += result.installations
    undecided += result.undecided
    counts.addAll(result.counts)
    if (result.framesForwarded > 0) forwarding.seedsForwarded++
    forwarding.faultsWhileForwarding += result.faultsWhileForwarding
    while (settleChanges.length <= result.settleChanges) settleChanges.push(0)
    settleChanges[result.settleChanges]!++
    if (result.violations.length > 0) failures.push({ seed, line: formatFailure(result) })
  }
  const { first, last } = task
  const sums = { virtualMs, packetsDelivered, installations, undecided, ...forwarding }
  return { first, last, failures, settleChanges, ...sums, counts: counts.totals }
}

process.on('message', (task: Task) => {
  process.send?.(run(task))
})
process.on('disconnect', () => process.exit(0))
// Ctrl-C reaches the whole process group; only the parent handles it.
process.on('SIGINT', () => {})
