// The short bound of L1: when one node of a calm cluster dies, the others have a ring without it soon, whatever the
// token timeout is. In: the scenario, its faults as they come. Out: the bound for a fault, if it has one.

import { fieldKinds, fieldOf } from '../fault-fields.js'
import type { Fault } from '../faults.js'
import type { Network } from '../network.js'
import type { Scenario } from '../scenario.js'
import { rotationMsOf } from './rest.js'

/** Until the verdict about a dead daemon, and about a silent host. */
const DEAD_DAEMON_MS = 250
const SILENT_HOST_MS = 1400
/** For the suspect's answer, the commit token and the recovery of messages. */
const ROTATIONS = 8
/** A refusal is remembered for less than this. */
const AFTERMATH_MS = 2000
/** A host that was down a moment ago may have used up its refusals. */
const REFUSALS_LEFT = 4

export class NoticeBound {
  /** Grows with every fault and start. A bound holds only if nothing else happens before it. */
  disturbances = 0
  readonly #scenario: Scenario
  readonly #network: Network
  /** Earlier faults have no effect any more from this time on. */
  #calmFrom = 0

  constructor(scenario: Scenario, network: Network) {
    this.#scenario = scenario
    this.#network = network
  }

  /**
   * Call this before a fault is carried out. `ring`: the hosts that run, if they are in one ring. Returns the time in
   * which the others must have gone on, or undefined if the fault has no short bound.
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

/** An upper bound: some faults take their times once for each host, there and back. */
function lastingMs(fault: Fault, hosts: number): number {
  const durations = fieldKinds(fault.kind).filter(([, kind]) => kind === 'duration')
  const sum = durations.reduce((total, [name]) => total + (fieldOf(fault, name) as number), 0)
  return fault.kind === 'swizzle' || fault.kind === 'rekey' ? sum * (2 * hosts + 1) : sum
}
