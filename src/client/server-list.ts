// The servers that a client knows. In: the configured and the learned addresses, and lookups of host names. Out: one
// server for each IP address: the configured ones first, and each kind in an order that is random for each client, so
// that clients spread evenly. It opens no connection.

import type { HistoryIds } from '../connection/call-protocol/served-history.js'
import {
  byIpVersion,
  endpointOf,
  type HostLookup,
  hasHostName,
  resolveServer,
  type ServerAddress,
} from './addresses.js'

/** The ranks of a kind lie between its number and the next. */
const FIRST_RANK = { configured: 0, learned: 1 } as const
type Kind = keyof typeof FIRST_RANK
/** Above all ranks. */
const FIRST_TURN = 2
/** Below all ranks. */
const NEXT_TURN = -1

export interface Server {
  /** As in the settings, or as learned. All addresses of a host name share it. */
  readonly listed: ServerAddress
  readonly kind: Kind
  /** Undefined until the host name has been resolved. */
  readonly address: ServerAddress | undefined
  /** The client prefers the server with the lowest rank. */
  readonly rank: number
  /** The server with the lowest turn is tried next. */
  turn: number
  failure?: Error | undefined
  /** For how long its attempts have had no answer. Infinite if the connection was refused, or the name is unknown. */
  silentMs: number
  /** The history that it has last stated, and that the client has not accepted. */
  offered?: HistoryIds | undefined
  /** True if its name has not been looked up since the client lost its connection, so it may now lead elsewhere. */
  mayBeOutdated?: boolean
  /** The last reason for which the application was notified that the client refuses it. */
  reportedRefusal?: string | undefined
  /** The result of its last attempt since the client was last connected. */
  outcome?: { readonly refusal: Error | undefined } | undefined
}

export class ServerList {
  readonly #random: () => number
  readonly #lookUp: HostLookup | undefined
  /** By the text of the listed address. No list is empty. */
  #servers = new Map<string, readonly Server[]>()
  /** The endpoints that the cluster lists, even if they are configured too. */
  #members = new Set<string>()
  #lastUsed: Server | undefined
  readonly #pendingNames = new Set<string>()
  #lastTurn = FIRST_TURN

  constructor(random: () => number, lookUp: HostLookup | undefined) {
    this.#random = random
    this.#lookUp = lookUp
  }

  get all(): readonly Server[] {
    return [...this.#servers.values()].flat()
  }

  /**
   * Defined if most servers have refused the client. One may be misconfigured, and one that works is enough. A
   * configured address may now belong to another cluster, and a learned one may be unreachable behind a proxy.
   */
  get refusal(): Error | undefined {
    const isMember = ({ listed }: Server): boolean => this.#members.has(endpointOf(listed))
    const ofConfigured = this.#refusalAmong(({ kind }) => kind === 'configured')
    const ofMembers = this.#members.size === 0 ? ofConfigured : this.#refusalAmong(isMember)
    if (ofConfigured !== undefined && ofMembers !== undefined) return ofConfigured
    // They disagree, so the server that has last accepted the client decides, once no other has.
    const last = this.#lastUsed
    if (last?.outcome?.refusal === undefined || this.all.some(({ outcome }) => outcome === undefined)) return undefined
    return isMember(last) ? ofMembers : (ofMembers ?? ofConfigured)
  }

  #refusalAmong(counts: (server: Server) => boolean): Error | undefined {
    const refusalOf = (servers: readonly Server[]): Error | undefined =>
      byIpVersion(servers.map(({ listed, address = listed, outcome }) => ({ address, outcome })))
        .map(ofVersion => errorOfMost(ofVersion.map(({ outcome }) => outcome?.refusal)))
        .find(Boolean)
    return errorOfMost([...this.#servers.values()].filter(([first]) => counts(first!)).map(refusalOf))
  }

  update(configured: readonly ServerAddress[], learned: readonly ServerAddress[]): void {
    const entryOf = (kind: Kind, address: ServerAddress): [string, readonly Server[]] => {
      const known = this.#servers.get(address.text)
      if (known?.[0]?.kind === kind) return [address.text, known]
      return [address.text, [this.#create(kind, address, this.#needsLookup(address) ? undefined : address)]]
    }
    const endpoints = configured.map(endpointOf)
    this.#members = new Set(learned.map(endpointOf))
    this.#servers = new Map([
      ...configured.map(address => entryOf('configured', address)),
      ...learned.filter(address => !endpoints.includes(endpointOf(address))).map(each => entryOf('learned', each)),
    ])
  }

  /** Returns the server that has not been tried for the longest time. */
  next(): Server {
    const server = this.all.reduce((a, b) => (b.turn < a.turn ? b : a))
    server.turn = ++this.#lastTurn
    return server
  }

  tryNext(server: Server): void {
    server.turn = NEXT_TURN
  }

  connected(server: Server): void {
    this.#lastUsed = server
    server.reportedRefusal = undefined
    for (const each of this.all) Object.assign(each, { outcome: undefined, offered: undefined, silentMs: 0 })
  }

  /** Call it when the addresses of names must be confirmed before they count as evidence. */
  doubtAddresses(): void {
    for (const each of this.all) each.mayBeOutdated = this.#needsLookup(each.listed)
  }

  /** The names that are known to lead to a server with such a history. */
  namesOffering(matches: (offered: HistoryIds) => boolean): readonly string[] {
    const offering = this.all.filter(({ offered, mayBeOutdated }) => offered && !mayBeOutdated && matches(offered))
    return offering.map(({ listed }) => endpointOf(listed))
  }

  /** The names of which no address has answered for that long. */
  silentFor(ms: number): readonly string[] {
    const isSilent = ({ silentMs }: Server): boolean => silentMs >= ms
    return [...this.#servers.values()].filter(all => all.every(isSilent)).map(([first]) => endpointOf(first!.listed))
  }

  /** Orders the next attempts by rank. The server that the client has left is the last of its kind. */
  restartAfter(left: Server): void {
    for (const each of this.all) if (each.turn !== NEXT_TURN) each.turn = each.rank
    left.turn = FIRST_RANK[left.kind] + 1 - Number.EPSILON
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
      found =>
        known.find(({ address }) => address && address.ip === found.ip) ?? this.#create(known[0]!.kind, listed, found),
    )
    for (const server of servers) server.mayBeOutdated = false
    this.#servers.set(text, servers)
    return servers.filter(server => !known.includes(server))
  }

  #needsLookup(listed: ServerAddress): boolean {
    return this.#lookUp !== undefined && hasHostName(listed)
  }

  #create(kind: Kind, listed: ServerAddress, address: ServerAddress | undefined): Server {
    const rank = FIRST_RANK[kind] + this.#random()
    return { listed, kind, address, rank, turn: rank, silentMs: 0 }
  }
}

function errorOfMost(errors: readonly (Error | undefined)[]): Error | undefined {
  const defined = errors.filter(Boolean)
  return 2 * defined.length > errors.length ? defined[0] : undefined
}
