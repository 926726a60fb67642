// What a client's main thread shares with the thread that renews its leases (lease-renewer.ts). Times are in shared
// memory, because a timer that is overdue after a blocked event loop runs before any message is read.

import type { KnownContacts, Learned } from './contacts.js'

/** The interval at which the main thread shows that its event loop runs. */
export const PULSE_MS = 100

/** Whole milliseconds on the clock of the main thread. Only one thread writes each. */
export type SharedTime = BigInt64Array

export interface SharedSession {
  readonly service: string
  readonly id: number
  /** While a `resume` has no reply, the session may have its epoch or the previous one. */
  readonly epochs: readonly number[]
  readonly leaseMs: number
  /** When the main thread sent its last confirmed renewal of this session. */
  readonly confirmedAt: SharedTime
  /** The same for the renewing thread. */
  readonly keptAliveAt: SharedTime
}

export interface RenewalOrder {
  readonly contacts: KnownContacts
  readonly maxBlockedMs: number
  readonly pulseAt: SharedTime
  readonly sessions: readonly SharedSession[]
}

export type RenewalReport =
  | { readonly kind: 'warning'; readonly message: string }
  | ({ readonly kind: 'learned' } & Learned)
  | { readonly kind: 'serverRefused'; readonly server: string; readonly message: string; readonly mayFollow: boolean }

/** `id` names a client. Without an order, that client has closed. */
export interface ThreadOrder {
  readonly id: number
  readonly order: RenewalOrder | undefined
}

export type ThreadReport = 'ready' | (RenewalReport & { readonly id: number })

export function newSharedTime(ms: number): SharedTime {
  const time = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT))
  writeSharedTime(time, ms)
  return time
}

export function readSharedTime(time: SharedTime): number {
  return Number(Atomics.load(time, 0))
}

export function writeSharedTime(time: SharedTime, ms: number): void {
  Atomics.store(time, 0, BigInt(Math.floor(ms)))
}
