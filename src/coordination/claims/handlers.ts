// A lock, leadership or job that the coordination server holds for a client (spec: coordination-calls 3). In: calls on
// its handle. Out: how long the client may rely on it. After a loss, the server does not hand it on before that time.

import type { CallTable } from '../../connection/call-protocol/session.js'
import { withFate } from '../../connection/core/errors.js'
import type { Timer } from '../../connection/core/timers.js'
import { checkText, checkWord } from '../../connection/core/validation/arguments.js'
import { unlessAborted } from '../../connection/core/validation/wait-options.js'
import { defineCall, HANDLE_CHECKS, type HandleArguments } from '../calls/define.js'
import { calledReplica } from '../calls/services.js'
import { confirmedMark } from '../fencing/holder-access.js'
import { placeMarks } from '../fencing/mark-sets.js'
import { placeMark } from '../fencing/mark-writes.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { Claim, ClaimRequest } from './claim.js'
import { type ClaimSet, whenAborted } from './claim-set.js'
import type { ExpiringClaims, ExpiringTicket } from './expiring-claims.js'

export class ServedClaim<Request extends ClaimRequest, Held extends ExpiringTicket> {
  /** The claim, or the last one if there are several locks. */
  readonly claim: Claim<Request, Held>
  readonly #held: ClaimSet<Request, Held>
  readonly #service: ExpiringClaims<Request, Held>
  readonly #replica: AnyServiceReplica
  /** The calls that wait for the claim to be lost or released. */
  readonly #waiters = new Set<() => void>()
  /** The end of the longest validity that the client was given, on the monotonic clock. */
  #promisedUntil = Number.NEGATIVE_INFINITY
  #releaseTimer: Timer | undefined
  readonly #marks = new Map<AnyServiceReplica, Promise<string>>()

  constructor(
    { service, replica }: { readonly service: ExpiringClaims<Request, Held>; readonly replica: AnyServiceReplica },
    held: ClaimSet<Request, Held>,
  ) {
    this.claim = held.last
    this.#held = held
    this.#service = service
    this.#replica = replica
    whenAborted(held.signal, () => this.#lose())
  }

  /** Promises the client the rest of the lease or of the time to live, and returns it. Throws after a loss. */
  promiseMs(): number {
    this.#held.checkHeld()
    this.#promisedUntil = Math.min(this.#service.lease.end, this.#held.expiresAtMs)
    return this.#promisedMs
  }

  get #promisedMs(): number {
    return Math.max(0, Math.floor(this.#promisedUntil - this.#replica.timers.now()))
  }

  async renew(): Promise<void> {
    await this.#held.renew()
  }

  /** The mark for writes to that service. Concurrent calls share one, because each would replace the other's. */
  async markIn(service: AnyServiceReplica, refused: string | undefined): Promise<string> {
    const held = this.#held.heldClaim()
    const known = this.#marks.get(service)
    const mark = await known?.catch(() => undefined)
    try {
      held.check()
    } catch (error) {
      throw withFate(error as Error, 'no')
    }
    if ((mark ?? refused) === refused && known === this.#marks.get(service)) {
      const place = (): ReturnType<typeof placeMarks> =>
        placeMarks(held.holders, holder => placeMark({ service, submit: command => service.submit(command) }, holder))
      this.#marks.set(service, confirmedMark(held, place, refused !== undefined))
    }
    return this.#marks.get(service)!
  }

  /** Resolves when the claim is lost or released. */
  async ended(signal: AbortSignal): Promise<{ readonly reason: string; readonly validMs: number }> {
    const held = this.#held
    let wake = (): void => {}
    const woken = new Promise<void>(resolve => {
      wake = resolve
    })
    this.#waiters.add(wake)
    try {
      if (!held.isOver) await unlessAborted(signal, woken)
    } finally {
      this.#waiters.delete(wake)
    }
    if (!held.signal.aborted) return { reason: 'the handle was closed', validMs: 0 }
    const { driver, machine, self } = this.#replica
    const isReserved =
      driver?.isClosed === false && held.claims.every(({ number }) => machine.find(self, number) !== undefined)
    return { reason: held.signal.reason.message, validMs: isReserved ? this.#promisedMs : 0 }
  }

  close(): Promise<void> {
    return this.finish(() => this.#held.release())
  }

  /** Ends the claim with `end`, which is also called after a loss. */
  async finish(end: () => Promise<void>): Promise<void> {
    this.#releaseTimer?.cancel()
    try {
      if (this.#held.signal.aborted) this.#held.releaseLost()
      await end()
    } finally {
      if (this.#held.isOver) this.#wakeAll()
    }
  }

  #lose(): void {
    const release = (): unknown => this.#held.releaseLost()
    this.#releaseTimer = this.#replica.timers.after(this.#promisedMs + 1, release).unref()
    this.#wakeAll()
  }

  #wakeAll(): void {
    for (const wake of this.#waiters) wake()
  }
}

export const OWNERSHIP_CALLS: CallTable = {
  ...defineCall<HandleArguments>('lease', {
    required: HANDLE_CHECKS,
    kind: 'urgent',
    run: ({ handle }, { session }) => ({ validMs: session.get(handle, ServedClaim).promiseMs() }),
  }),
  ...defineCall<HandleArguments>('lost', {
    required: HANDLE_CHECKS,
    kind: 'urgent',
    run: ({ handle }, { session, signal }) => session.get(handle, ServedClaim).ended(signal),
  }),
  ...defineCall<HandleArguments & { readonly service: string; readonly refused?: string }>('mark', {
    required: { ...HANDLE_CHECKS, service: (name, value) => checkWord(name, value, ['maps', 'queues']) },
    optional: { refused: checkText },
    async run({ handle, service, refused }, { session }) {
      return { mark: await session.get(handle, ServedClaim).markIn(calledReplica(session.cluster, service), refused) }
    },
  }),
  ...defineCall<HandleArguments>('renew', {
    required: HANDLE_CHECKS,
    async run({ handle }, { session }) {
      const served = session.get(handle, ServedClaim)
      await served.renew()
      return { validMs: served.promiseMs() }
    },
  }),
}
