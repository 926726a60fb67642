// Resolves host names for the gossip, which cannot wait. In: names. Out: the addresses that are known now.

import { parseIp } from '../../engine/config/ip.js'
import { type LookupResult, NameLookups } from '../../runtime/executive/name-service.js'

/** An answer is used for longer than the interval between greetings, and renewed after half of that time. */
const RECENT_MS = 5000

/** The recent addresses of any host name, for a caller that asks again later. */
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

/**
 * The addresses in a node's options, at which it looks for its peers when their stored addresses fail. A seed is not
 * tied to a node id: the node that replies says who it is.
 */
export class Seeds {
  readonly #hosts: readonly string[]
  readonly #resolved = new Map<string, readonly string[]>()
  readonly #lookups = new NameLookups((name, found, failure) => {
    if (failure === undefined) this.#resolved.set(name, found)
  })

  constructor(hosts: readonly string[]) {
    this.#hosts = hosts
  }

  /** The addresses that are known now. Names are looked up for the next call, so a slow resolver delays nothing. */
  addresses(): readonly string[] {
    const found = this.#hosts.flatMap(host => {
      if (parseIp(host) !== undefined) return host
      this.#lookups.start(host)
      return this.#resolved.get(host) ?? []
    })
    return [...new Set(found)]
  }

  close(): void {
    this.#lookups.close()
  }
}
