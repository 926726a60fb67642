// The knet settings of a scenario, and the values derived from them: link parameters and the time to recover from
// faults. Must not depend on knet internals.

import { KNET_PACKET_MAX, type KnetLinkParameters, type KnetSettings, type LinkMode } from '../engine/knet/types.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../engine/totem/parameters.js'
import type { Prng } from './prng.js'

export interface KnetPlan {
  /** The priority of each link, by link number. Every host has all links. */
  readonly priorities: readonly number[]
  readonly mode: LinkMode
  /** The MTU of the hosts' interfaces, as an IP packet size. */
  readonly mtu: number
  /** If true, the kernel reports the path MTU when a packet is too large, rather than only an error. */
  readonly namesMtu: boolean
  /** The initial encryption key. 0 means no encryption. */
  readonly key: number
  /**
   * If true, ping timestamps count from process start, as if the host rebooted too. Otherwise they count from host
   * boot, as in the daemons.
   */
  readonly processTime: boolean
}

/** The same values that the daemon uses (engine/config/links.ts). */
const PONG_COUNT = 2
const PING_PRECISION = 2048
/** The interval of path MTU discovery at the default token timeout. */
const PMTUD_INTERVAL_MS = 30_000
const MTUS = [1500, 1500, 1500, 9000]

export function linkParameters(priority: number, { tokenTimeoutMs }: TotemParameters): KnetLinkParameters {
  return {
    priority,
    pingIntervalMs: Math.floor(tokenTimeoutMs / (2 * PONG_COUNT)),
    pingTimeoutMs: Math.floor(tokenTimeoutMs / PONG_COUNT),
    pingPrecision: PING_PRECISION,
    pongCount: PONG_COUNT,
  }
}

export function plannedKnetSettings(plan: KnetPlan, totem: TotemParameters): KnetSettings {
  return {
    links: plan.priorities.map(priority => linkParameters(priority, totem)),
    pmtudIntervalMs: (PMTUD_INTERVAL_MS * totem.tokenTimeoutMs) / DEFAULT_TOTEM_PARAMETERS.tokenTimeoutMs,
    manualMtu: 0,
    blockUnlistedIps: true,
  }
}

const LINK_COUNTS = [1, 1, 2, 2, 2, 2, 2, 3, 8]
/** Larger clusters get at most two links, because every pair of hosts monitors every link. */
const MANY_LINKS_NODES_MAX = 5

export function chooseKnet(prng: Prng, nodes: number): KnetPlan {
  const count = prng.pick(LINK_COUNTS)
  const links = nodes > MANY_LINKS_NODES_MAX ? Math.min(count, 2) : count
  return {
    priorities: Array.from({ length: links }, () => prng.int(3)),
    mode: prng.pick(['passive', 'passive', 'passive', 'active', 'rr']),
    mtu: prng.pick(MTUS),
    namesMtu: prng.chance(0.8),
    key: prng.int(2),
    processTime: prng.chance(0.7),
  }
}

/** Chooses Totem's packet size: the size used with udpu, or knet's maximum. */
export function chooseNetMtu(prng: Prng, { netMtu }: TotemParameters): number {
  return prng.chance(0.5) ? KNET_PACKET_MAX : netMtu
}

/**
 * The time from the end of all faults until all links are up. The next ping is sent within one interval, and a link
 * comes up with the reply to the third ping.
 */
export function linksUpMs(totem: TotemParameters): number {
  const { pingIntervalMs, pongCount } = linkParameters(0, totem)
  return (pongCount + 1) * pingIntervalMs
}
