// Turns a generated scenario into one in which the ring forwards bulk data while the faults occur: it adds link rates
// and a flood. The links are nearly as slow as the timers allow, because a run's cost is its number of packets.

import { KNET_PACKET_MAX } from '../engine/knet/types.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../engine/totem/parameters.js'
import type { KnetPlan } from './knet-plan.js'
import type { Uplink } from './links.js'
import { Prng } from './prng.js'
import type { Scenario } from './scenario.js'

/** A ring of two never forwards. */
export const FORWARDING_SIZES = [3, 3, 3, 3, 3, 3, 4, 4, 4, 4, 4, 4, 4, 5, 5, 6]
/** The time between the start of the last host and the first scheduled fault, in token timeouts. */
const LEAD_TOKENS = 2
/** Faults follow each other this much faster than in other runs. They last just as long. */
const FAULT_SPEEDUP = 3
/** The token is held early, because its rotations would be most events of a run. */
const IDLE_ROTATIONS = 4
/** Faults that wait for a protocol state skip this many entries per node, or most would hit the start. */
const START_ENTRIES = 2
/** Room for the headers of all layers, so that a message of the flood fits one frame. */
const HEADER_BYTES = 400

export function withForwarding(scenario: Scenario): Scenario {
  const prng = new Prng(scenario.seed, 'forwarding')
  const { passive, ...rest } = scenario
  const { nodeIds, conditions, workload } = scenario
  const totem = {
    ...scenario.totem,
    ...chooseFrames(prng, scenario.knet !== undefined),
    seqnoUnchangedConst: IDLE_ROTATIONS,
    forwardsBulk: true,
  }
  const { tokenTimeoutMs, netMtu, maxMessages } = totem
  const startMs = scenario.startMs.map(ms => ms % totem.joinMs)
  const firstMs = Math.min(scenario.faultEndMs, ...scenario.faults.flatMap(({ atMs, after }) => (after ? [] : [atMs])))
  const leadMs = Math.max(...startMs) + (LEAD_TOKENS + (scenario.knet ? 1 : 0) + prng.float()) * tokenTimeoutMs
  const moved = (ms: number): number => leadMs + (ms - firstMs) / FAULT_SPEEDUP
  const faultEndMs = moved(scenario.faultEndMs) + prng.float() * tokenTimeoutMs
  return {
    ...rest,
    // One passive member keeps its ring from forwarding.
    ...(passive !== undefined && prng.chance(0.3) ? { passive: [prng.pick(passive)] } : {}),
    // The first hosts flood, at any position in the ring.
    nodeIds: prng.shuffled([...nodeIds]),
    totem,
    startMs,
    // At the usual loss rates, a trial hardly ever starts.
    conditions: { ...conditions, loss: conditions.loss / 10, delayMs: tokenTimeoutMs / 400 },
    uplinks: chooseUplinks(prng, scenario, totem),
    faults: scenario.faults.map(one =>
      one.after
        ? { ...one, after: { ...one.after, nth: one.after.nth + START_ENTRIES * nodeIds.length } }
        : { ...one, atMs: moved(one.atMs) },
    ),
    faultEndMs,
    workload: {
      ...workload,
      programsPerNode: 1,
      gapMs: 2 * tokenTimeoutMs,
      burst: 0,
      bigMessages: 0,
      ...(workload.replicas && { replicas: { ...workload.replicas, gapMs: tokenTimeoutMs } }),
      ...(scenario.engine === 'ring' && prng.chance(0.5) ? { safe: true } : {}),
      flood: {
        senders: prng.pick([1, 1, 2, nodeIds.length]),
        length: netMtu - HEADER_BYTES,
        backlog: maxMessages * nodeIds.length,
        everyMs: tokenTimeoutMs / 10,
        untilMs: faultEndMs,
      },
    },
  }
}

/** Most runs have large frames and a small window: a rotation then carries bulk data in few packets. */
function chooseFrames(prng: Prng, isKnet: boolean): Partial<TotemParameters> {
  if (prng.chance(0.1)) return { netMtu: DEFAULT_TOTEM_PARAMETERS.netMtu }
  // Rings of four or more forward these frames in parts.
  if (isKnet && prng.chance(0.4)) {
    return { netMtu: prng.chance(0.1) ? KNET_PACKET_MAX : 16_000, maxMessages: 3, windowSize: 7, windowOffer: 0 }
  }
  return { netMtu: 4000, maxMessages: 6, windowSize: 14, windowOffer: 0 }
}

/** Heartbeats on many links, and small fragments, would be most of the packets. */
export function cheapKnet(prng: Prng, knet: KnetPlan): KnetPlan {
  return {
    ...knet,
    priorities: knet.priorities.slice(0, prng.pick([1, 1, 2])),
    mtu: prng.chance(0.1) ? knet.mtu : 9000,
  }
}

/** A full window of direct sends takes at most half the token timeout. Some hosts have a faster link. */
function chooseUplinks(prng: Prng, { nodeIds, knet }: Scenario, totem: TotemParameters): Uplink[] {
  const copies = Math.max(1, nodeIds.length - 1) * (knet?.mode === 'active' ? knet.priorities.length : 1)
  const windowBytes = copies * totem.windowSize * totem.netMtu
  const bytesPerMs = windowBytes / (totem.tokenTimeoutMs * prng.between(0.4, 0.5))
  return nodeIds.map(() => ({
    bytesPerMs: bytesPerMs * (prng.chance(0.1) ? 3 : 1),
    queueBytes: Math.ceil(windowBytes * prng.pick([0.5, 1, 4])),
  }))
}
