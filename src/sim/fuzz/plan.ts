// Derives the fuzzed ring from a seed: its members, their byte orders, the timers and the first sequence number.

import type { LegacyName } from '../../base/wire/legacy-behaviour.js'
import type { TotemParameters } from '../../engine/totem/parameters.js'
import { QUIET_NETWORK } from '../network.js'
import type { Prng } from '../prng.js'
import { NEAR_WRAP, SHORT_TIMERS } from '../scenario.js'
import type { RingPlan } from './ring.js'
import { NON_MEMBERS } from './values.js'

export const SMALLEST_RING = 2
export const LARGEST_RING = 16

/**
 * The token visits with an unchanged aru after which a node declares FAILED TO RECEIVE. The daemon's default is 2500.
 */
const FAIL_RECV_VISITS = 100

/** The rings of even seeds have these parameters. */
const FAST_PATH = { usesFastPath: true, parksToken: true, repeatsEarly: true }

export function fuzzTimers(): TotemParameters {
  return { ...SHORT_TIMERS, failRecvConst: FAIL_RECV_VISITS, forwardsBulk: true }
}

export function choosePlan(
  seed: number,
  nodes: number | undefined,
  wire: LegacyName | undefined,
  prng: Prng,
): RingPlan {
  const size = nodes ?? 3 + prng.int(3)
  const large = prng.chance(0.3)
  const ids = new Set<number>()
  while (ids.size < size) ids.add(large ? 1 + prng.int(NON_MEMBERS - 1) : ids.size + 1)
  const hasFastPath = wire === undefined && seed % 2 === 0
  const mixed = prng.chance(0.3)
  return {
    seed,
    nodeIds: [...ids],
    bigEndian: Array.from({ length: size }, () => mixed && prng.chance(0.5)),
    ...(wire === undefined ? {} : { wire }),
    totem: { ...fuzzTimers(), ...(hasFastPath ? FAST_PATH : {}) },
    firstSeq: prng.chance(0.3) ? NEAR_WRAP : 0,
    conditions: { ...QUIET_NETWORK },
  }
}
