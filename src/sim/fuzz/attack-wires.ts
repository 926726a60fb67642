// The codecs that the simulated attacker uses. Input: the plan of a ring. Output: a wire generation for each byte
// order.

import type { WireGeneration } from '../../base/wire/generation.js'
import { createLegacyGeneration } from '../../base/wire/generation-legacy.js'
import { createGeneration3 } from '../../base/wire/generation3.js'
import { wireOfHost } from '../wire.js'
import type { RingPlan } from './ring.js'

/** The attacker's node id, which belongs to no ring. */
const ATTACKER_ID = 0x6fffffff
const ATTACKER_ADDRESS = Uint8Array.of(192, 0, 2, 1)

/**
 * Returns a codec for each byte order. Legacy codecs identify processors by per-instance handles, so one little-endian
 * instance serves as both.
 */
export function attackWires(plan: RingPlan): readonly [WireGeneration, WireGeneration] {
  const { wire: name } = plan
  if (name === undefined) return [createGeneration3({ littleEndian: true }), createGeneration3({ littleEndian: false })]
  const wire = createLegacyGeneration({ name, nodeId: ATTACKER_ID, own: [ATTACKER_ADDRESS], littleEndian: true })
  plan.nodeIds.forEach((nodeId, host) => {
    const member = wireOfHost(plan, host)
    const addresses = ([0, 1] as const).map(ring => member.addressOf(member.processorOfNode(nodeId), ring))
    wire.learn(
      nodeId,
      addresses.filter(address => address !== undefined),
    )
  })
  return [wire, wire]
}
