// L3: a ring in which nobody sends is quiet. The representative keeps the token and hands it round once per hold time;
// beside that it says once per merge time that it is there, and all members call for those that the ring was formed
// without, and probe their neighbours. In: the cluster's parameters. Out: how long to wait until the ring has to be
// quiet, how long to look, and how many datagrams there may be in that time.

import { PROBE_MS } from '../../engine/totem/failure-detector.js'
import type { TotemParameters } from '../../engine/totem/parameters.js'
import type { NetworkConditions } from '../network.js'

/** The ring is watched for so many hold times. */
const HOLDS_WATCHED = 10
/** Visits beyond those that have to find nothing new. */
const SPARE_VISITS = 5
/** Calls for each one that is absent, in a token and a consensus timeout. */
const CALLS_PER_ROUND = 4
/** The slowest pair of hosts, and a host that reaches itself (Network, SimHost). */
const DELAY_FACTOR_MAX = 1.3
const SELF_DELAY_MS = 0.02
/** From a delivery everywhere until every member knows that the message is safe, with one to spare. */
const ROTATIONS_TO_SAFE = 4
/** Exponential delays add up to more than their mean in some runs. */
const PATIENCE = 2

export interface Quiet {
  /** From the last delivery on, until it is safe to every member, where somebody waits for that. */
  readonly safeMs: number
  /** From the last message on, until the token is held. */
  readonly calmMs: number
  readonly watchMs: number
  /** Datagrams in `watchMs`, counted once per receiver. */
  readonly datagramsMax: number
}

export interface RestingCluster {
  /** All that there are: a multicast is sent to those that are down too. */
  readonly hosts: number
  /** Of the ring. */
  readonly members: number
  /** Members that send no probes, like C daemons. */
  readonly passive?: number
  /** Rate of the fastest clock; 1 is right. */
  readonly fastest: number
}

/** An upper bound. */
export function rotationMsOf({ delayMs, jitterMs }: NetworkConditions, members: number): number {
  return PATIENCE * members * (DELAY_FACTOR_MAX * delayMs + jitterMs + SELF_DELAY_MS)
}

export function quietOf(totem: TotemParameters, conditions: NetworkConditions, cluster: RestingCluster): Quiet {
  const { hosts, members, passive = 0, fastest } = cluster
  const rotationMs = rotationMsOf(conditions, members)
  const watchMs = HOLDS_WATCHED * totem.holdMs
  // Both ends of the time may cut one in two.
  const times = (everyMs: number) => Math.ceil((watchMs * fastest) / everyMs) + 1
  const rounds = times(totem.holdMs)
  // Where a round takes longer than that, everybody sends the token again.
  const again = (rotationMs + totem.holdMs) * fastest < totem.tokenRetransmitMs ? 0 : times(totem.tokenRetransmitMs)
  const merges = times(totem.mergeMs)
  const calls = members * (hosts - members) * times((totem.tokenTimeoutMs + totem.consensusMs) / CALLS_PER_ROUND)
  // Each member is probed from both sides. A passive one is also asked whether it is there, less often than that.
  const watches = totem.removesDeadDaemons || totem.removesSilentHosts
  const probes = watches ? 2 * (members + (totem.removesSilentHosts ? passive : 0)) * times(PROBE_MS) : 0
  return {
    safeMs: ROTATIONS_TO_SAFE * rotationMs,
    calmMs: (totem.seqnoUnchangedConst + SPARE_VISITS) * rotationMs,
    watchMs,
    datagramsMax: probes + (rounds + again) * members + (merges + calls) * (hosts - 1),
  }
}
