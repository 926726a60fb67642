// How long a component may take to exit after SIGTERM, before another node may take over. In: the leases, and the
// cleanups of the node. Out: the time for SIGKILL. Both the guard and its agent apply it, because either may hang.

import { unitDnOf } from '../../manager/model/catalog.js'
import type { Host } from '../host/host.js'
import type { LeaseTimes } from '../leases/lease-times.js'
import { type Cleanup, type StopDeadlines, stopsBeforeKill } from './guard-messages.js'

/** Times on the host's clock. */
export interface LeaseDeadlines {
  /** The guard starts the cleanups at this time. */
  readonly until: number
  readonly stopBy?: StopDeadlines | undefined
}

const POLL_MS = 10
/** The time for SIGKILL on a busy host, before a takeover: this plus a fraction of the lease. */
const MARGIN_MS = 100
const MARGIN_PART = 1 / 50

/** The `stopBy` of a heartbeat that was submitted at `since`. */
export function stopByOf(
  since: number,
  {
    leaseMs,
    endsWithinMs,
    unitWaits = {},
    graceMs = 0,
  }: Pick<LeaseTimes, 'leaseMs' | 'endsWithinMs' | 'unitWaits' | 'graceMs'>,
): StopDeadlines {
  const after = (waitMs: number): number => since + waitMs + graceMs - MARGIN_MS - leaseMs * MARGIN_PART
  const units = Object.entries(unitWaits).map(([dn, waitMs]) => [dn, after(waitMs)])
  return { node: after(endsWithinMs), units: Object.fromEntries(units) }
}

/** The earlier of two deadlines, or the shorter of two waits, for the node and for each unit. */
export function earliestOf(a: StopDeadlines, b: StopDeadlines): StopDeadlines {
  const names = Object.keys({ ...a.units, ...b.units })
  const units = names.map(dn => [dn, Math.min(a.units[dn] ?? a.node, b.units[dn] ?? b.node)])
  return { node: Math.min(a.node, b.node), units: Object.fromEntries(units) }
}

/**
 * The latest time for SIGKILL that leaves the unit's remaining cleanup commands their timeouts. `cleanups` are in the
 * order of the starts. After its lease, another node may already be active, so a component has no time.
 */
export function killDeadline(
  key: string,
  cleanups: ReadonlyMap<string, Cleanup>,
  leases: Iterable<LeaseDeadlines>,
  hasWatchdog: boolean,
): number {
  const own = cleanups.get(key)
  if (own === undefined) return 0
  const earlier = [...cleanups.values()].slice(0, [...cleanups.keys()].indexOf(key))
  const remaining = [...earlier.filter(({ unit }) => unit === own.unit), ...(stopsBeforeKill(own) ? [] : [own])]
  // rule: grace-leaves-time-for-commands
  const commandMs = remaining.reduce((sum, { command, expires }) => sum + (expires ? 0 : (command?.timeoutMs ?? 0)), 0)
  const ends = [...leases].map(({ until, stopBy }) => {
    // Otherwise `web` could ignore SIGTERM, and get the minute of `db` while another node starts it.
    // rule: guard-enforces-unit-deadline
    const unitStopBy = stopBy?.units[unitDnOf(own.component)]
    // After the lease, a watchdog counts down to a reset.
    return hasWatchdog ? until : Math.max(until, (unitStopBy ?? stopBy?.node ?? 0) - commandMs)
  })
  return ends.length === 0 && !own.isAbandoned ? 0 : Math.min(...ends)
}

/** Waits until `isDone`, or until a deadline on the host's clock, which may move meanwhile. */
export async function pollUntil(host: Host, isDone: () => boolean, deadline: () => number): Promise<void> {
  while (!isDone() && host.uptimeMs() + POLL_MS < deadline()) await host.pause(POLL_MS)
}

/** Like `pollUntil`, for a promise. */
export async function awaitUntil(
  host: Host,
  work: Promise<unknown> | undefined,
  deadline: () => number,
): Promise<void> {
  let isDone = false
  await Promise.race([work, pollUntil(host, () => isDone, deadline)])
  isDone = true
}
