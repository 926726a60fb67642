// Creates the wire codec of a scenario's host. Legacy rings order their members by address, so the seed assigns
// addresses in a different order than the node ids.

import type { WireGeneration } from '../base/wire/generation.js'
import { createLegacyGeneration } from '../base/wire/generation-legacy.js'
import { createGeneration3 } from '../base/wire/generation3.js'
import { Prng } from './prng.js'
import type { Scenario } from './scenario.js'

/** The fractions of runs with IPv6 addresses and with a second ring. */
const IPV6_RUNS = 0.25
const SECOND_RING_RUNS = 0.25

export function wireOfHost(
  scenario: Pick<Scenario, 'seed' | 'nodeIds' | 'bigEndian' | 'wire' | 'rings'>,
  host: number,
): WireGeneration {
  const littleEndian = !scenario.bigEndian[host]
  const { wire, nodeIds, seed } = scenario
  if (wire === undefined) return createGeneration3({ littleEndian })
  const prng = new Prng(seed, 'addresses')
  const prefix = prng.chance(IPV6_RUNS) ? [0xfd, 0x78, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0] : [10, 78]
  const rings = prng.chance(SECOND_RING_RUNS) || scenario.rings !== undefined ? 2 : 1
  const last = prng.shuffled(nodeIds.map((_, index) => index + 1))[host]!
  const own = Array.from({ length: rings }, (_, ring) => Uint8Array.of(...prefix, ring, last))
  return createLegacyGeneration({ name: wire, nodeId: nodeIds[host]!, own, littleEndian })
}
