// Looks for a better server when a service has halted on the current one (spec: sessions 3). It uses connections of its
// own, so the other services are disturbed only by a move that helps. In: the services in use, and which have halted.
// Out: a move, or the result that no reachable server would do better.

import type { CallClient } from '../connection/call-protocol/client.js'
import { conditionOf } from '../connection/core/errors.js'
import type { Timers } from '../connection/core/timers.js'
import type { Connector } from './connector.js'

/** A server that has not accepted the client within this time counts as unreachable. */
const SERVER_TEST_MS = 3000
/** Calls within this time after a search share its result. */
const RESULT_MS = 1000
/** Each outweighs all earlier ones. A move must lower the sum, so a client never alternates between two servers. */
const WEIGHTS: Readonly<Record<string, number>> = { events: 1, maps: 2, queues: 4, locks: 8 }

export interface HaltSearchOptions {
  readonly timers: Timers
  readonly connector: Pick<Connector, 'chooseNext'>
  /** The services in use. True for those that have halted on the current server. */
  services(): ReadonlyMap<string, boolean>
  /** Closes the connection. The connector then tries the chosen server. */
  leave(client: CallClient): void
}

interface Search {
  readonly client: CallClient
  readonly weight: number
  readonly result: Promise<boolean>
  expiresAt: number
}

export class HaltSearch {
  readonly #options: HaltSearchOptions
  #latest: Search | undefined

  constructor(options: HaltSearchOptions) {
    this.#options = options
  }

  /** Resolves with true if the client moves, or if a server may do better once it has a majority. */
  mayRecover(client: CallClient): Promise<boolean> {
    const { timers, services } = this.#options
    const weight = [...services()].reduce((sum, [service, isHalted]) => sum + (isHalted ? WEIGHTS[service]! : 0), 0)
    const latest = this.#latest
    if (latest?.client === client && latest.weight === weight && timers.now() < latest.expiresAt) return latest.result
    const result = this.#search(client, weight).finally(() => {
      search.expiresAt = timers.now() + RESULT_MS
    })
    const search: Search = { client, weight, result, expiresAt: Number.POSITIVE_INFINITY }
    this.#latest = search
    return result
  }

  async #search(current: CallClient, weight: number): Promise<boolean> {
    const { connector, services, leave } = this.#options
    const { nodeId } = await current.ready
    const candidates = new Set<CallClient>()
    const isBetter = async (client: CallClient): Promise<boolean> => {
      // The current server is tested too, because its service may run again.
      if ((await client.ready).nodeId !== nodeId) candidates.add(client)
      let halted = 0
      const probe = (service: string): Promise<unknown> =>
        client.call('service.probe', { service }).catch(error => {
          if (conditionOf(error) !== 'halted') throw error
          halted += WEIGHTS[service]!
          if (halted < weight) return
          candidates.delete(client)
          client.close()
        })
      const results = await Promise.allSettled([...services().keys()].map(probe))
      return halted < weight && results.every(({ status }) => status === 'fulfilled') && current.end === undefined
    }
    if (!(await connector.chooseNext(SERVER_TEST_MS, isBetter))) return candidates.size > 0
    leave(current)
    return true
  }
}
