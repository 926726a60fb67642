// Acquires the locks of `lock([a, b])` with one ordinary request after another. All clients use the same order, so no
// two sets wait for each other. In: names and the options of one call. Out: all of the locks, or an error and none.

import { NoQuorumError, OwnershipLostError, ResultUnknownError } from '../../connection/core/errors.js'
import { afterLongDelay, type Timer } from '../../connection/core/timers.js'
import { ArgumentError } from '../../connection/core/validation/arguments.js'
import { checkName } from '../../connection/core/validation/values.js'
import type { WaitOptions } from '../../connection/core/validation/wait-options.js'
import { ClaimSet, whenAborted } from '../claims/claim-set.js'
import { LATE_GRANT_MS } from '../claims/claims.js'
import { WRITE_MARKS_MAX } from '../fencing/mark-sets.js'
import type { LockClaim, LockService } from './service.js'
import type { OwnLockTicket } from './store.js'

/** A call that fails waits this long for the release of what it has taken, which then continues without it. */
const RELEASE_WAIT_MS = 500
/** A time to live that is shorter than a round trip would otherwise make the call start again for ever. */
const EXPIRED_ATTEMPTS_MAX = 10
const RETRY_MS = 100

export type LockSet = ClaimSet<LockClaim['request'], OwnLockTicket>
type Request = Omit<LockClaim['request'], 'name'>

/** The distinct names in the order of their UTF-8 bytes, which every language can reproduce. */
export function lockNamesOf(argument: string, value: unknown): readonly string[] {
  if (!Array.isArray(value)) {
    checkName(argument, value)
    return [value]
  }
  for (const [index, name] of value.entries()) checkName(`${argument}[${index}]`, name)
  const names = [...new Set<string>(value)]
  if (names.length === 0 || names.length > WRITE_MARKS_MAX)
    throw new ArgumentError(`${argument} must list 1 to ${WRITE_MARKS_MAX} locks, not ${names.length}`)
  // rule: locks-have-one-order
  return names.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
}

/** `names` is a result of `lockNamesOf`. If a lock is lost during the wait for a later one, it starts again. */
export async function claimLocks(
  service: LockService,
  names: readonly string[],
  request: Request,
  options: WaitOptions,
): Promise<LockSet> {
  if (names.length === 1) return new ClaimSet(service, [await service.claim({ ...request, name: names[0]! }, options)])
  const { timers } = service.access
  const startedAt = timers.now()
  const hasTimeLeft = (): boolean => timers.now() - startedAt < (options.waitMs ?? Number.POSITIVE_INFINITY)
  for (let losses = 0; ; ) {
    const attempt = new Attempt(service, request, options, startedAt)
    try {
      return await attempt.take(names)
    } catch (error) {
      await attempt.giveUp()
      options.signal?.throwIfAborted()
      const isLoss = error instanceof OwnershipLostError
      // Like the waiter for one lock, it keeps waiting while its node has no majority.
      const isOutage = losses > 0 && (error instanceof NoQuorumError || error instanceof ResultUnknownError)
      if (isOutage && hasTimeLeft()) await new Promise<void>(resolve => timers.after(RETRY_MS, resolve))
      else if (!isLoss || (++losses >= EXPIRED_ATTEMPTS_MAX && request.ttlMs > 0)) throw error
    }
  }
}

/** One pass over the names. */
class Attempt {
  readonly #service: LockService
  readonly #request: Request
  readonly #options: WaitOptions
  readonly #startedAt: number
  readonly #claims: LockClaim[] = []
  /** Ends the wait when the caller aborts, or when a lock that was taken is lost. */
  readonly #stop = new AbortController()
  #renewal: Pick<Timer, 'cancel'> | undefined

  constructor(service: LockService, request: Request, options: WaitOptions, startedAt: number) {
    this.#service = service
    this.#request = request
    this.#options = options
    this.#startedAt = startedAt
  }

  async take(names: readonly string[]): Promise<LockSet> {
    const service = this.#service
    const { signal } = this.#options
    const abort = (): void => this.#stop.abort(signal!.reason)
    if (signal) whenAborted(signal, abort)
    const options = { ...this.#options, signal: this.#stop.signal }
    this.#keepRenewing()
    try {
      for (const name of names) {
        // rule: set-has-one-deadline
        const spentMs = Math.floor(service.access.timers.now() - this.#startedAt)
        const claim = await service.claim({ ...this.#request, name }, options, spentMs)
        this.#claims.push(claim)
        whenAborted(claim.signal, () => this.#stop.abort(claim.signal.reason))
      }
      // The last fencing token is higher than those of all earlier holders, and lower than those of all later ones,
      // only if no lock had passed on when it was granted.
      for (const claim of this.#claims) service.checkGranted(claim)
      this.#renewOlderThan(Math.min(LATE_GRANT_MS, this.#request.ttlMs / 10))
      return new ClaimSet(service, this.#claims)
    } finally {
      this.#renewal?.cancel()
      signal?.removeEventListener('abort', abort)
    }
  }

  /** The time to live counts from the last grant. A process that hangs before it still loses its locks. */
  #keepRenewing(): void {
    const { ttlMs } = this.#request
    if (ttlMs === 0) return
    this.#renewal = afterLongDelay(this.#service.access.timers, Math.max(1, ttlMs / 3), () => {
      this.#renewOlderThan(0)
      this.#keepRenewing()
    })
  }

  #renewOlderThan(ageMs: number): void {
    const limit = this.#service.access.timers.now() + this.#request.ttlMs - ageMs
    // If a renewal fails, the signal of its lock reports the expiry.
    for (const claim of this.#claims) if (claim.expiresAtMs < limit) this.#service.renew(claim).catch(() => {})
  }

  async giveUp(): Promise<void> {
    if (this.#claims.length === 0) return
    // rule: failed-set-holds-nothing
    const release = new ClaimSet(this.#service, this.#claims).releaseLost()
    await new Promise<void>(resolve => {
      const timer = this.#service.access.timers.after(RELEASE_WAIT_MS, resolve)
      release.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }
}
