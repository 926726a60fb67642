// What a scenario says about knet where nodes talk by it, and what follows from that: the parameters of links, and how
// long the way back from faults takes. Must not know: how knet works inside.

import { KNET_PACKET_MAX, type KnetLinkParameters, type KnetSettings, type LinkMode } from '../engine/knet/types.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../engine/totem/parameters.js'
import type { Prng } from './prng.js'

export interface KnetPlan {
  /** Of each link, by its number; all hosts have all of them. */
  readonly priorities: readonly number[]
  readonly mode: LinkMode
  /** Of the hosts' interfaces: size of IP packets. */
  readonly mtu: number
  /** Kernels say how large a packet may be, not only that one was too large. */
  readonly namesMtu: boolean
  /** What packets are sealed with at first; 0: they are in the clear. */
  readonly key: number
  /**
   * Pings tell the time since the process began, as if hosts restarted with it; otherwise since the host did, as those
   * of daemons.
   */
  readonly processTime: boolean
}

/** As the daemon derives them (engine/config/links.ts). */
const PONG_COUNT = 2
const PING_PRECISION = 2048
/** Measurements of the path MTU, with the default token timeout. */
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
/** Every pair of hosts watches all its links: larger clusters have two at most. */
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

/** Packets of totem as long as with udpu, or as knet takes them. */
export function chooseNetMtu(prng: Prng, { netMtu }: TotemParameters): number {
  return prng.chance(0.5) ? KNET_PACKET_MAX : netMtu
}

/**
 * From the end of the faults until everybody can reach everybody: the next ping leaves within one interval, and the
 * last answer that a link needs belongs to the third.
 */
export function linksUpMs(totem: TotemParameters): number {
  const { pingIntervalMs, pongCount } = linkParameters(0, totem)
  return (pongCount + 1) * pingIntervalMs
}
