// The servers that a client knows. In: the listed addresses, and lookups of host names. Out: one server for each IP
// address, in an order that is random for each client, so that clients spread evenly. It opens no connection.

import { byIpVersion, type HostLookup, hasHostName, resolveServer, type ServerAddress } from './addresses.js'

export interface Server {
  /** As in the settings. All addresses of a host name share it. */
  readonly listed: ServerAddress
  /** Undefined until the host name has been resolved. */
  readonly address: ServerAddress | undefined
  /** The client prefers the server with the lowest rank. */
  readonly rank: number
  /** The server with the lowest turn is tried next. */
  turn: number
  failure?: Error | undefined
  refusal?: Error | undefined
}

export class ServerList {
  readonly #random: () => number
  readonly #lookUp: HostLookup | undefined
  /** By the text of the listed address. No list is empty. */
  #servers = new Map<string, readonly Server[]>()
  readonly #pendingNames = new Set<string>()
  #lastTurn = 0

  constructor(listed: readonly ServerAddress[], random: () => number, lookUp: HostLookup | undefined) {
    this.#random = random
    this.#lookUp = lookUp
    this.update(listed)
  }

  get all(): readonly Server[] {
    return [...this.#servers.values()].flat()
  }

  /** Defined if most servers have refused the client. One may be misconfigured, and one that works is enough. */
  get refusal(): Error | undefined {
    const refusalOf = (servers: readonly Server[]): Error | undefined =>
      byIpVersion(servers.map(({ listed, address = listed, refusal }) => ({ address, refusal })))
        .map(ofVersion => errorOfMost(ofVersion.map(({ refusal }) => refusal)))
        .find(Boolean)
    return errorOfMost([...this.#servers.values()].map(refusalOf))
  }

  update(listed: readonly ServerAddress[]): void {
    const serversOf = (address: ServerAddress): readonly Server[] =>
      this.#servers.get(address.text) ?? [this.#create(address, this.#needsLookup(address) ? undefined : address)]
    this.#servers = new Map(listed.map(address => [address.text, serversOf(address)]))
  }

  /** Returns the server that has not been tried for the longest time. */
  next(): Server {
    const server = this.all.reduce((a, b) => (b.turn < a.turn ? b : a))
    server.turn = ++this.#lastTurn
    return server
  }

  /** Orders the next attempts by rank, and puts this server first or last. */
  reorder(server: Server, place: 'first' | 'last'): void {
    for (const each of this.all) each.turn = each.rank
    server.turn = place === 'first' ? -1 : ++this.#lastTurn
  }

  /** Looks a host name up again, and returns its new servers. If that rejects, the known ones stay in use. */
  async refresh(listed: ServerAddress): Promise<readonly Server[]> {
    const { text } = listed
    if (!this.#needsLookup(listed) || this.#pendingNames.has(text)) return []
    this.#pendingNames.add(text)
    const addresses = await resolveServer(listed, this.#lookUp).finally(() => this.#pendingNames.delete(text))
    const known = this.#servers.get(text)
    if (known === undefined) return []
    const servers = addresses.map(
      found => known.find(({ address }) => address && address.ip === found.ip) ?? this.#create(listed, found),
    )
    this.#servers.set(text, servers)
    return servers.filter(server => !known.includes(server))
  }

  #needsLookup(listed: ServerAddress): boolean {
    return this.#lookUp !== undefined && hasHostName(listed)
  }

  #create(listed: ServerAddress, address: ServerAddress | undefined): Server {
    const rank = this.#random()
    return { listed, address, rank, turn: rank }
  }
}

function errorOfMost(errors: readonly (Error | undefined)[]): Error | undefined {
  const defined = errors.filter(Boolean)
  return 2 * defined.length > errors.length ? defined[0] : undefined
}
