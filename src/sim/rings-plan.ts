// What a scenario says about redundant rings where nodes have them, and faults that leave one of two rings whole. Must
// not know: how the rings work inside.

import type { RrpMode, RrpParameters } from '../engine/rrp/types.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import { chooseFault } from './choose-fault.js'
import type { ScheduledFault } from './faults.js'
import type { Prng } from './prng.js'

export interface RingsPlan {
  readonly mode: Exclude<RrpMode, 'none'>
}

export const RINGS = 2

/** As the daemon derives them, with times that keep their ratio to the token timeout of 1 s. */
export function plannedRrpParameters({ tokenTimeoutMs, tokenRetransmitMs }: TotemParameters): RrpParameters {
  return {
    tokenExpiredTimeoutMs: tokenRetransmitMs,
    problemCountTimeoutMs: 2 * tokenTimeoutMs,
    problemCountThreshold: 10,
    problemCountMcastThreshold: 100,
    autorecoveryCheckTimeoutMs: tokenTimeoutMs,
  }
}

export function chooseRings(prng: Prng): RingsPlan {
  return { mode: prng.pick(['passive', 'active']) }
}

/** After the end of a fault every ring is used again within this time: a test goes round, then the word of it. */
export function ringsUpMs(totem: TotemParameters): number {
  return 1.5 * plannedRrpParameters(totem).autorecoveryCheckTimeoutMs
}

/**
 * Faults of one ring at a time, from `sinceMs` on. Between two of them all rings are in use again, so no configuration
 * may change. `scale` stretches their durations.
 */
export function faultsOfOneRing(
  prng: Prng,
  nodes: number,
  totem: TotemParameters,
  scale: number,
  sinceMs: number,
): { readonly faults: ScheduledFault[]; readonly endMs: number } {
  const faults: ScheduledFault[] = []
  let endMs = sinceMs
  for (let count = 1 + prng.int(8); count > 0; count--) {
    const fault = chooseFault(prng, nodes, 'link', scale, RINGS)
    if (fault?.kind !== 'link') break
    // No ring outlasts one that is late at every node, and does not fail.
    faults.push({ atMs: endMs, fault: { ...fault, extraMs: 0 } })
    endMs += fault.forMs + ringsUpMs(totem) + prng.exponential(totem.tokenTimeoutMs)
  }
  return { faults, endMs }
}
