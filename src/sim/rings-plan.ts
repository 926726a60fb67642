// The redundant ring settings of a scenario, and faults that leave one of the two rings intact. Must not depend on the
// internals of redundant rings.

import type { RrpMode, RrpParameters } from '../engine/rrp/types.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import { chooseFault } from './choose-fault.js'
import type { ScheduledFault } from './faults.js'
import type { Prng } from './prng.js'

export interface RingsPlan {
  readonly mode: Exclude<RrpMode, 'none'>
}

export const RINGS = 2

/** The daemon's parameters, with times scaled from their values at a token timeout of 1 s. */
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

/**
 * The time after a fault within which all redundant rings are in use again. Recovery circulates a test packet, then its
 * result.
 */
export function ringsUpMs(totem: TotemParameters): number {
  return 1.5 * plannedRrpParameters(totem).autorecoveryCheckTimeoutMs
}

/**
 * Generates faults that affect one ring at a time, starting at `sinceMs`. All rings recover between faults, so the
 * configuration must not change. `scale` multiplies the durations.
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
    // The fault adds no delay, because the membership cannot survive a redundant ring that is slow at every node but
    // not failed.
    faults.push({ atMs: endMs, fault: { ...fault, extraMs: 0 } })
    endMs += fault.forMs + ringsUpMs(totem) + prng.exponential(totem.tokenTimeoutMs)
  }
  return { faults, endMs }
}
