// The fast failure detection bound of L1: when one node of a stable cluster fails, the others soon form a ring without
// it, regardless of the token timeout. Input: the scenario and each fault as it occurs. Output: the time bound for the
// fault, if one applies.

import { fieldKinds, fieldOf } from '../fault-fields.js'
import type { Fault } from '../faults.js'
import type { Network } from '../network.js'
import type { Scenario } from '../scenario.js'
import { rotationMsOf } from './rest.js'

/** The time allowed for detecting a dead daemon and a silent host. */
const DEAD_DAEMON_MS = 250
const SILENT_HOST_MS = 1400
/** The token rotations allowed for the suspect's reply, the commit token and message recovery. */
const ROTATIONS = 8
/** An upper bound on how long nodes remember a refused datagram. */
const AFTERMATH_MS = 2000
/**
 * The bound assumes that a host can still send this many ICMP refusals. A host that was down recently may have reached
 * its rate limit.
 */
const REFUSALS_LEFT = 4

export class NoticeBound {
  /** Counts faults and node starts. A bound applies only if this count does not change before its deadline. */
  disturbances = 0
  readonly #scenario: Scenario
  readonly #network: Network
  /** The time from which earlier faults have no more effect. */
  #calmFrom = 0

  constructor(scenario: Scenario, network: Network) {
    this.#scenario = scenario
    this.#network = network
  }

  /**
   * Call this before injecting a fault. `ring` lists the running hosts if they form one ring. Returns the time within
   * which the survivors must form a new ring, or undefined if no short bound applies.
   */
  faultComes(now: number, fault: Fault, ring: readonly number[] | undefined): number | undefined {
    const { totem, nodeIds, conditions, clockRates, misconfigured, passive = [] } = this.#scenario
    const wasCalm = now >= this.#calmFrom && conditions.loss === 0 && conditions.reorder === 0
    this.disturbances++
    this.#calmFrom = Math.max(
      this.#calmFrom,
      now + lastingMs(fault, nodeIds.length) + totem.tokenTimeoutMs + AFTERMATH_MS,
    )
    if (fault.kind !== 'crash' && fault.kind !== 'poweroff') return undefined
    if (!wasCalm || misconfigured !== undefined || !ring?.includes(fault.host)) return undefined
    // On a flooded link, one rotation can take longer than the whole bound.
    if (this.#scenario.uplinks !== undefined) return undefined
    const watchers = ring.filter(host => host !== fault.host && !passive.includes(host))
    const sendsNotice = totem.usesDeathNotices && !passive.includes(fault.host)
    const isNoticed =
      fault.kind === 'poweroff'
        ? totem.removesSilentHosts
        : sendsNotice ||
          (totem.removesDeadDaemons &&
            watchers.every(to => this.#network.refusalsLeft(now, fault.host, to) >= REFUSALS_LEFT))
    if (watchers.length === 0 || !isNoticed) return undefined
    const verdictMs = fault.kind === 'crash' ? DEAD_DAEMON_MS : SILENT_HOST_MS
    return verdictMs / Math.min(1, ...(clockRates ?? [])) + ROTATIONS * rotationMsOf(conditions, ring.length)
  }
}

/** An upper bound on the duration of a fault. Some faults repeat their durations twice per host. */
function lastingMs(fault: Fault, hosts: number): number {
  const durations = fieldKinds(fault.kind).filter(([, kind]) => kind === 'duration')
  const sum = durations.reduce((total, [name]) => total + (fieldOf(fault, name) as number), 0)
  return fault.kind === 'swizzle' || fault.kind === 'rekey' ? sum * (2 * hosts + 1) : sum
}
