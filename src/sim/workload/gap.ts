// Chooses the time until a client's next action. Input: the workload's plan and random stream.

import type { WorkloadContext } from './types.js'

/** How much longer the gaps are from `calmFromMs` on. */
const CALM_FACTOR = 10

export function chooseGapMs({ plan, prng }: WorkloadContext, now: number, meanMs = plan.gapMs): number {
  return prng.exponential(now < (plan.calmFromMs ?? Number.POSITIVE_INFINITY) ? meanMs : CALM_FACTOR * meanMs)
}
