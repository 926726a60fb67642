// The addresses in a node's options, at which it looks for its peers when their stored addresses fail. In: addresses
// and host names. Out: numeric addresses. A seed is not tied to a node id: the node that replies says who it is.

import { parseIp } from '../../engine/config/ip.js'
import { NameLookups } from '../../runtime/executive/name-service.js'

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
