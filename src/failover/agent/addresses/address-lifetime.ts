// The lifetime of a floating address in the kernel. It must outlast the lease, and end before another node takes over,
// even if all processes of this node are frozen. In: the lease. Out: lifetimes, and the wait that they need.

/** Times on the host's clock. */
export interface AddressLease {
  /** The end of the node's lease. No address is added or announced afterwards. */
  readonly until: number
  /** No lifetime ends later than this. */
  readonly expiresBy: number
}

export const ADDRESS_TICK_MS = 100
/** The time allowed from reading the clock until the kernel has the lifetime. */
export const ADDRESS_CALL_MS = 250
/** Lifetimes are whole seconds, so only a refresh in the right tick comes this close to `expiresBy`. */
const ROUNDING_MS = ADDRESS_CALL_MS + 1.5 * ADDRESS_TICK_MS
/** Linux looks for expired addresses at most once a second, with a timer that may be an eighth late. */
export const KERNEL_LATE_MS = 1125
/** The timers of longer lifetimes can be later than KERNEL_LATE_MS. */
const LIFETIME_MAX_SECONDS = 5
/** A shorter lease would leave no time for a refresh. */
const LEASE_MIN_MS = 2000

/** The time after a heartbeat by which the kernel has removed the address. */
export function addressGoneWithinMs(leaseMs: number): number {
  return Math.max(leaseMs, LEASE_MIN_MS) + ROUNDING_MS + KERNEL_LATE_MS
}

/** The lease from a confirmed heartbeat. Its `endsWithinMs` may predate the load that has added the address. */
export function addressLeaseOf(since: number, leaseMs: number, endsWithinMs: number): AddressLease {
  // rule: address-expires-before-takeover
  const withinMs = Math.min(addressGoneWithinMs(leaseMs), endsWithinMs) - KERNEL_LATE_MS
  return { until: since + leaseMs, expiresBy: since + withinMs }
}

/** The lifetime to set now, in seconds, or 0 if none is due or allowed. `expiresAt`: the end of the current one. */
export function nextLifetime({ until, expiresBy }: AddressLease, expiresAt: number, now: number): number {
  const leftMs = expiresBy - ADDRESS_CALL_MS - now
  const seconds = Math.min(Math.floor(leftMs / 1000), LIFETIME_MAX_SECONDS)
  if (seconds < 1 || now >= until) return 0
  // Every refresh wakes the programs that watch addresses, so small gains count only near the end.
  const gainMs = now + 1000 * seconds - expiresAt
  return gainMs > (seconds === 1 ? 0 : 250 * seconds) ? seconds : 0
}
