// The lease times of one node. In: the ring's times, the node's components, its watchdog and its addresses. Out: what
// the agent announces with each heartbeat, and the deadlines for its guard.

import type { ManagerContext } from '../../manager/context.js'
import { withDependents } from '../../manager/early-release.js'
import { lacksFencingChoice, nodeHasFailedCleanup, trustsGuard } from '../../manager/fencing.js'
import { addressesOfUnit } from '../../manager/fitness.js'
import { type CatalogUnit, nodeDnOf } from '../../manager/model/catalog.js'
import type { UnitWaits } from '../../manager/state.js'
import { unitCleanupTimeOf } from '../../manager/times.js'
import { addressGoneWithinMs } from '../addresses/address-lifetime.js'
import type { ProcessGuard } from '../guard/process-guard.js'
import { type LeaseTimes, leaseTimesOf, type RingChangeTime } from './lease-times.js'

/** The kernel feeds a watchdog once more when the process that holds it is killed. */
export const WATCHDOG_TIMEOUTS = 2
/** Each component's own timeout then decides. A merge may bring a model that no longer has it. */
const UNLIMITED_MS = 2 ** 31

type RingTimes = Pick<RingChangeTime, 'ms' | 'decisionMs' | 'quorum'>
type GuardTimes = Pick<ProcessGuard, 'commandTimes'>

/** The times for what the node has begun, possibly under an earlier model. */
interface LocalTimes {
  readonly stopMs: number
  readonly addresses: { readonly goneWithinMs: number }
}

export class NodeTimes {
  readonly #nodeDn: string
  readonly #ring: RingTimes
  readonly #guard: GuardTimes
  #context: ManagerContext | undefined

  constructor(node: string, ring: RingTimes, guard: GuardTimes) {
    this.#guard = guard
    this.#nodeDn = nodeDnOf(node)
    this.#ring = ring
  }

  read(current: ManagerContext | undefined, watchdogMs: number | undefined, local: LocalTimes): LeaseTimes {
    // Without a state, the model is unknown, not empty, so the times must not shrink.
    const context = current ?? this.#context
    this.#context = context
    const { ms, decisionMs, quorum } = this.#ring
    const units = context?.unitsOn(this.#nodeDn) ?? []
    const sums = units.map(unitCleanupTimeOf)
    const stopMs = watchdogMs === undefined ? Math.max(local.stopMs, ...sums) : WATCHDOG_TIMEOUTS * watchdogMs
    const times = leaseTimesOf(ms, stopMs, decisionMs)
    // The kernel removes an address while the other components stop.
    const addressMs = units.flatMap(addressesOfUnit).length > 0 ? addressGoneWithinMs(times.leaseMs) : 0
    // The other nodes apply the quorum rule that this one has reported for as long as it is lost.
    const needsConfirmation = quorum === 'split' && context !== undefined && !context.state.model.acceptSplitBrain
    const graceMs = needsConfirmation ? UNLIMITED_MS : 0
    const goneMs = Math.max(addressMs, local.addresses.goneWithinMs)
    const endsWithinMs = Math.max(times.endsWithinMs, goneMs)
    const hasUnitWaits = context !== undefined && watchdogMs === undefined && this.#allowsUnitWaits(context, units)
    const unitWaits = hasUnitWaits ? this.#unitWaits(context, units, goneMs, endsWithinMs) : undefined
    return { ...times, endsWithinMs, unitWaits, graceMs }
  }

  /** An earlier deadline costs a component time for its stop, so it has none where the manager would ignore it. */
  #allowsUnitWaits(context: ManagerContext, units: readonly CatalogUnit[]): boolean {
    if (this.#ring.quorum !== 'majority') return false
    if (nodeHasFailedCleanup(context, this.#nodeDn)) return false
    // A proxied component may run until a proxy in any unit has stopped.
    const hasProxied = units.some(({ unit }) => unit.components.some(({ category }) => category === 'proxied'))
    return !hasProxied && trustsGuard(context, this.#nodeDn) && !lacksFencingChoice(context, this.#nodeDn)
  }

  /** `goneMs`: the wait for the addresses. `nodeMs`: that of the node. Undefined if no unit has a shorter one. */
  #unitWaits(
    context: ManagerContext,
    units: readonly CatalogUnit[],
    goneMs: number,
    nodeMs: number,
  ): UnitWaits | undefined {
    const registered = this.#guard.commandTimes()
    const ownWaitOf = (unit: CatalogUnit): number => {
      const stopMs = Math.max(unitCleanupTimeOf(unit), registered.get(unit.dn) ?? 0)
      const { endsWithinMs } = leaseTimesOf(this.#ring.ms, stopMs, this.#ring.decisionMs)
      return Math.max(endsWithinMs, addressesOfUnit(unit).length > 0 ? goneMs : 0)
    }
    const waits = units.map(unit => [unit.dn, Math.max(...withDependents(context, unit).map(ownWaitOf))] as const)
    const shorter = waits.filter(([, waitMs]) => waitMs < nodeMs)
    return shorter.length > 0 ? Object.fromEntries(shorter) : undefined
  }
}
