// Answers of the resolver for code that cannot wait, and asks again later. In: host names. Out: their recent addresses.

import { type LookupResult, NameLookups } from '../../runtime/executive/name-service.js'

/** An answer is used for longer than the interval between greetings, and renewed after half of that time. */
const RECENT_MS = 5000

export class RecentNames {
  readonly #now: () => number
  readonly #answers = new Map<string, LookupResult & { readonly at: number }>()
  readonly #lookups = new NameLookups((name, found, failure) => {
    this.#answers.set(name, { found, failure, at: this.#now() })
  })

  constructor(now: () => number) {
    this.#now = now
  }

  /** Undefined while the name is being looked up. */
  resolve(name: string): LookupResult | undefined {
    const now = this.#now()
    for (const [each, { at }] of this.#answers) if (now - at >= RECENT_MS) this.#answers.delete(each)
    const answer = this.#answers.get(name)
    if (answer === undefined || now - answer.at >= RECENT_MS / 2) this.#lookups.start(name)
    return answer
  }

  close(): void {
    this.#lookups.close()
  }
}
