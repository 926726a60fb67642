// The verdicts of the campaign `operate`. In: what the clients report, and when the operator gave up writes or locks.
// Out: violations. All times are those of the monotonic clock, which the hosts of a testbed share.

export const WRITES_MAP = 'writes'
export const TURN_LOCK = 'turn'
export const PAUSE_MS = 200

export type ClientEvent =
  | { readonly kind: 'held'; readonly lock: string; readonly fence: number; readonly at: number }
  | { readonly kind: 'released'; readonly lock: string; readonly requestedAt: number }
  /** A lost lock, or any other error. */
  | { readonly kind: 'failed'; readonly lock: string; readonly error: string; readonly at: number }
  | { readonly kind: 'written'; readonly key: string; readonly sentAt: number; readonly at: number }

interface Write {
  readonly sentAt: number
  readonly at: number
}

interface Holding {
  readonly client: string
  readonly fence: number
  readonly from: number
  until: number
}

/** The writes that a copy of the state must have: those acknowledged before `at`, less those that were lost by then. */
export interface Copy {
  readonly at: number
  readonly lost: ReadonlySet<string>
}

export function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export class Ledger {
  readonly #writes = new Map<string, Write>()
  /** By lock, and then by client and fencing token. */
  readonly #holdings = new Map<string, Map<string, Holding>>()
  readonly #failures: { readonly at: number; readonly text: string }[] = []
  readonly #outages: { readonly from: number; until: number }[] = []
  /** By client: when it sent its last acknowledged write, and when it requested its last complete turn. */
  readonly #wroteAt = new Map<string, number>()
  readonly #tookTurnAt = new Map<string, number>()
  #lost: ReadonlySet<string> = new Set()
  #fallback: { readonly copy: Copy; readonly at: number } | undefined

  get summary(): string {
    const grants = [...this.#holdings.values()].reduce((sum, { size }) => sum + size, 0)
    return `${this.#writes.size} writes, ${this.#lost.size} of them given up as documented; ${grants} grants`
  }

  record(client: string, event: ClientEvent): void {
    switch (event.kind) {
      case 'written':
        this.#writes.set(event.key, event)
        this.#wroteAt.set(client, event.sentAt)
        break
      case 'released':
        if (event.lock === TURN_LOCK) this.#tookTurnAt.set(client, event.requestedAt)
        break
      case 'failed':
        this.#failures.push({ at: event.at, text: `${client} failed at its lock '${event.lock}': ${event.error}` })
        break
      case 'held': {
        const { lock, fence, at } = event
        const holdings = this.#holdings.get(lock) ?? new Map<string, Holding>()
        const key = `${client} ${fence}`
        this.#holdings.set(lock, holdings.set(key, { client, fence, from: holdings.get(key)?.from ?? at, until: at }))
      }
    }
  }

  hasWorkedSince(client: string, at: number): boolean {
    return [this.#wroteAt, this.#tookTurnAt].every(times => (times.get(client) ?? 0) > at)
  }

  /** From here until `endOutage`, clients may lose locks, and their calls may fail. */
  beginOutage(at: number): void {
    this.#outages.push({ from: at, until: Number.POSITIVE_INFINITY })
  }

  endOutage(at: number): void {
    for (const outage of this.#outages) outage.until = Math.min(outage.until, at)
  }

  /** Call it before the state is copied. */
  copy(at: number): Copy {
    return { at, lost: this.#lost }
  }

  /** The old cluster has ended at `at`, and the next continues from `copy`. This applies to the next `check`. */
  fallBackTo(copy: Copy, at: number): void {
    this.#fallback = { copy, at }
  }

  /** `keys` is the content of the map, as read after `readAt`. */
  check(keys: ReadonlySet<string>, readAt: number): readonly string[] {
    const unexcused = this.#failures.filter(
      ({ at }) => !this.#outages.some(each => each.from <= at && at <= each.until),
    )
    return [...this.#checkWrites(keys, readAt), ...this.#checkHolders(), ...unexcused.map(({ text }) => text)]
  }

  #checkWrites(keys: ReadonlySet<string>, readAt: number): readonly string[] {
    const fallback = this.#fallback
    const mayBeLost = (key: string, { sentAt, at }: Write): boolean =>
      fallback === undefined
        ? this.#lost.has(key)
        : fallback.copy.lost.has(key) || (at >= fallback.copy.at && sentAt <= fallback.at)
    const missing = [...this.#writes].filter(([key, { at }]) => at < readAt && !keys.has(key))
    const wrong = missing.filter(([key, write]) => !mayBeLost(key, write)).map(([key]) => key)
    this.#lost = new Set(missing.map(([key]) => key))
    this.#fallback = undefined
    return wrong.length === 0 ? [] : [`${wrong.length} acknowledged writes are lost, such as ${wrong.slice(0, 5)}`]
  }

  #checkHolders(): readonly string[] {
    return [...this.#holdings].flatMap(([lock, holdings]) => {
      const sorted = [...holdings.values()].sort((a, b) => a.from - b.from)
      return sorted.slice(1).flatMap((next, index) => {
        const last = sorted[index]!
        const both = `${last.client} with token ${last.fence}, and then ${next.client} with ${next.fence}`
        if (next.from < last.until) return `the lock '${lock}' had two holders: ${both}`
        return next.fence > last.fence ? [] : `the fencing token of '${lock}' has not risen: ${both}`
      })
    })
  }
}
