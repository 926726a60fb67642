// One replica's part in leases that are renewed without the log (docs/internals/replication/leases.md, "Leases in
// memory"). In: messages, which may be lost or late, and a monotonic clock. Out: messages, confirmed renewals, and
// proofs that a lease has expired. Must not know: disks, rings, or what a lease protects.
//
// A renewal needs acknowledgements from a majority, and an expiry needs a majority that has acknowledged none.

import { type Decoded, enumOf, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { majorityOf } from '../../replication/consensus/voters.js'

export const LEASE_MESSAGE = recordOf({
  kind: enumOf(['renew', 'poll', 'reply']),
  /** Identifies the request among those of all replicas and their restarts. */
  id: U53,
  /** The node whose lease this is. */
  holder: U32,
  /** In a reply: the sender has acknowledged no renewal for at least this long. */
  silentMs: U53,
})
export type LeaseMessage = Decoded<typeof LEASE_MESSAGE>

/** Requests have no timeout, because a late reply is still true. Beyond this number, the oldest is dropped. */
export const LEASE_REQUESTS_MAX = 64

export interface LeaseVotesOptions {
  readonly nodeId: number
  /** A random number, from which the requests of this replica are numbered. */
  readonly firstId: number
  /** Sends to all replicas, including this one. */
  send(message: LeaseMessage): void
  /** True if acknowledgements from these nodes renew a lease. */
  confirms(nodes: ReadonlySet<number>): boolean
  /** The voters of which a majority proves an expiry. Empty while this replica cannot prove one. */
  voters(): readonly number[]
}

interface Request {
  /** For each node that has replied: the latest time at which it may have acknowledged a renewal, on this clock. */
  readonly replies: Map<number, number>
  /** Called after each reply. Returns true if the request is complete. */
  review(replies: ReadonlyMap<number, number>, now: number): boolean
  dropped?(): void
}

export class LeaseVotes {
  readonly #options: LeaseVotesOptions
  readonly #requests = new Map<number, Request>()
  readonly #renewedAt = new Map<number, number>()
  /** Any node may have renewed its lease until this time. */
  #unknownUntil = 0
  #lastId: number

  constructor(options: LeaseVotesOptions, now: number) {
    this.#options = options
    this.#lastId = options.firstId
    // Suppose that 1 renews with 2, which restarts and forms a ring with 3. Neither would know of the renewal.
    // rule: restart-counts-as-renewal
    this.assumeRenewal(now)
  }

  /** Records that this node, or by default any node, may just have renewed its lease. */
  assumeRenewal(now: number, holder?: number): void {
    if (holder === undefined) this.#unknownUntil = now
    else this.#renewedAt.set(holder, now)
  }

  /** Renews this node's lease from the time of the call. A lease that expires before `done` must stay expired. */
  renew(done: (isConfirmed: boolean) => void): void {
    const review: Request['review'] = replies => {
      // rule: renewal-needs-majority
      const isConfirmed = this.#options.confirms(new Set(replies.keys()))
      if (isConfirmed) done(true)
      return isConfirmed
    }
    this.#request('renew', this.#options.nodeId, { replies: new Map(), review, dropped: () => done(false) })
  }

  /**
   * Asks whether `holder` has had no renewal in the last `ms`. `answer` gets 0 if that is proven, or else the time
   * after which it may be. It is called again when more voters reply, and never without a majority.
   */
  poll(holder: number, ms: number, polledAt: number, answer: (waitMs: number) => void): void {
    const review: Request['review'] = (replies, now) => {
      const voters = this.#options.voters()
      const times = voters.flatMap(voter => replies.get(voter) ?? []).sort((a, b) => a - b)
      // rule: expiry-needs-majority
      const silentSince = times[majorityOf(voters) - 1]
      if (silentSince === undefined) return false
      const expiresAt = Math.max(silentSince, this.#lastRenewal(holder)) + ms
      // A voter may have acknowledged a renewal since its reply, so the replies prove nothing about a later time.
      // rule: expiry-counts-until-poll
      const hasExpired = expiresAt <= polledAt
      answer(hasExpired ? 0 : Math.max(expiresAt - now, 1))
      return hasExpired
    }
    this.#request('poll', holder, { replies: new Map(), review })
  }

  receive(from: number, { kind, id, holder, silentMs }: LeaseMessage, now: number): void {
    if (kind === 'reply') {
      const request = this.#requests.get(id)
      request?.replies.set(from, now - silentMs)
      if (request?.review(request.replies, now)) this.#requests.delete(id)
      return
    }
    if (kind === 'renew') this.assumeRenewal(now, holder)
    this.#options.send({ kind: 'reply', id, holder, silentMs: Math.floor(now - this.#lastRenewal(holder)) })
  }

  #lastRenewal(holder: number): number {
    return Math.max(this.#unknownUntil, this.#renewedAt.get(holder) ?? 0)
  }

  #request(kind: 'renew' | 'poll', holder: number, request: Request): void {
    const id = ++this.#lastId
    this.#requests.get(id - LEASE_REQUESTS_MAX)?.dropped?.()
    this.#requests.delete(id - LEASE_REQUESTS_MAX)
    this.#requests.set(id, request)
    this.#options.send({ kind, id, holder, silentMs: 0 })
  }
}
