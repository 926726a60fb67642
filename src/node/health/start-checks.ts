// Repeats the checks that a node makes on its files when it starts. A running node keeps the last valid content in
// memory, so only a restart would show that a file has become unusable. In: checks that reject. Out: their messages.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { singleFlight } from './request-limits.js'
import { VOTER_PROBE_MS } from './voter-probe.js'

const START_CHECKS = new FeatureKey<Map<string, () => Promise<void>>>()

function startChecksOf({ context }: ClusterHandle): Map<string, () => Promise<void>> {
  return context.feature(START_CHECKS, () => new Map())
}

/** `check` never overlaps itself, so that a hung mount occupies one thread of the pool. */
export function setStartCheck(cluster: ClusterHandle, files: string, check: () => Promise<void>): void {
  startChecksOf(cluster).set(files, singleFlight(check))
}

export async function findStartProblems(cluster: ClusterHandle): Promise<readonly string[]> {
  const problems = Array.from(startChecksOf(cluster), async ([files, check]) => {
    let problem: string | undefined = `cannot read ${files} within ${VOTER_PROBE_MS} ms`
    const checked = check().then(
      () => {
        problem = undefined
      },
      ({ message }: Error) => {
        problem = message
      },
    )
    await settledWithin(VOTER_PROBE_MS, checked)
    return problem === undefined ? [] : [`the next start of this node would fail: ${problem}`]
  })
  return (await Promise.all(problems)).flat()
}
