// Where a client finds servers, and how it verifies them. In: its settings, the credential file, and the lists of
// servers and histories that arrive. Out: the current settings, the learned addresses, and which servers belong to the
// client's cluster. It opens no connection.

import type { CallClient } from '../connection/call-protocol/client.js'
import type { CallMessage } from '../connection/call-protocol/messages.js'
import type { ServedHistory } from '../connection/call-protocol/served-history.js'
import {
  DIRECTORY_SERVERS_MAX,
  type DirectoryEntry,
  type ServerDirectory,
} from '../connection/call-protocol/server-directory.js'
import { endpointOf, parseServerAddress, type ServerAddress } from './addresses.js'
import {
  confirmedHistory,
  type HistoryVerdict,
  judgeHistory,
  type Offer,
  type OwnHistory,
  relationOf,
  type Surroundings,
} from './own-history.js'
import { type ContactSettings, reloadContact } from './settings.js'

/** The servers and the history that a client has learned from its cluster. */
export interface Learned {
  readonly learned: ServerDirectory
  /** Undefined until a server has stated its history. */
  readonly history?: OwnHistory | undefined
}

/** Plain data, which can be sent to a thread. */
export type KnownContacts = ContactSettings & Partial<Learned>

function namesIn({ servers }: ServerDirectory): readonly DirectoryEntry[] {
  return servers.map(({ nodeId, address }) => ({ nodeId, address: endpointOf(parseServerAddress(address!)) }))
}

export class Contacts {
  /** Why the credential file cannot be used. */
  reloadFailure: string | undefined
  #settings: ContactSettings
  #learned: ServerDirectory
  #history: OwnHistory | undefined
  #isReloading = false
  readonly #changed: () => void

  constructor({ servers, ca, token, learnServers, source, learned, history }: KnownContacts, changed: () => void) {
    this.#settings = { servers, ca, token, learnServers, source }
    this.#learned = learned ?? NOTHING_LEARNED
    this.#history = history
    this.#changed = changed
  }

  get known(): ContactSettings & Learned {
    return { ...this.#settings, learned: this.#learned, history: this.#history }
  }

  /** A session that was opened on a socket cannot move to the network. */
  get learnedServers(): readonly ServerAddress[] {
    const { learnServers, servers } = this.#settings
    return learnServers === false || servers[0]?.kind === 'socket' ? [] : learnedAddresses(this.#learned)
  }

  /** The first list of a connection replaces an earlier one, because rings start again after a restore. */
  follow(client: CallClient): void {
    const before = this.#learned
    client.onServers = message => {
      // A list from the lease thread may have overtaken the first one.
      if (this.#learned === before) this.#learned = { ...before, ringSeq: 0 }
      this.#adoptServers(learnFrom(this.#learned, message))
    }
    if (client.servers !== undefined) client.onServers(client.servers)
  }

  /** True unless the server states another history. Older servers state none. */
  isOwn(history: ServedHistory | undefined): boolean {
    return !history || !this.#history || relationOf(this.#history.services, history.services) === 'same'
  }

  /** The client's history becomes that of the server, unless the verdict is to wait or to refuse. */
  judge(
    server: ServerAddress,
    history: ServedHistory,
    directory: CallMessage | undefined,
    { seenAt, ...attempts }: Pick<Surroundings, 'silent' | 'waitedMs'> & Pick<Offer, 'seenAt'>,
  ): HistoryVerdict {
    const known = this.#history
    const configured = this.#settings.servers.map(endpointOf)
    const around = { ...attempts, configured, names: this.learnedServers.length === 0 ? [] : namesIn(this.#learned) }
    const own = known ?? { services: {}, voters: [], configured, added: [], moves: 0 }
    const names = namesIn(learnFrom(NOTHING_LEARNED, directory ?? {}))
    const verdict = judgeHistory(own, { history, seenAt, names }, around)
    if (verdict !== 'same' && verdict !== 'follow') return verdict
    const base = verdict === 'same' ? own : { ...own, configured, added: [], moves: own.moves + 1 }
    this.#history = confirmedHistory(base, history, endpointOf(server), around)
    if (JSON.stringify(known) !== JSON.stringify(this.#history)) this.#changed()
    return verdict
  }

  /** Takes over what the lease thread has learned while the event loop was blocked. */
  adopt({ learned, history }: Learned): void {
    const lead = (history?.moves ?? 0) - (this.#history?.moves ?? 0)
    if (lead < 0) return
    if (lead > 0) this.#learned = NOTHING_LEARNED
    // rule: main-thread-follows-lease-thread
    if (lead > 0 || this.#history === undefined) this.#history = history
    this.#adoptServers(learned)
  }

  /** After a blocked event loop, the unread lists of a connection may be older than that of the lease thread. */
  #adoptServers(learned: ServerDirectory): void {
    // rule: older-server-list-is-ignored
    if (learned.ringSeq < this.#learned.ringSeq) return
    const hasChanged = JSON.stringify(learned) !== JSON.stringify(this.#learned)
    this.#learned = learned
    if (hasChanged) this.#changed()
  }

  /** Follows a change of the CA or the servers. While the file is invalid, the previous settings stay in use. */
  async reload(): Promise<void> {
    const previous = this.#settings
    if (previous.source === undefined || this.#isReloading) return
    this.#isReloading = true
    try {
      this.#settings = await reloadContact(previous.source)
      this.reloadFailure = undefined
    } catch (error) {
      this.reloadFailure = (error as Error).message
    }
    this.#isReloading = false
    const textOf = ({ servers, ca, learnServers }: ContactSettings): string =>
      JSON.stringify([servers, ca, learnServers])
    if (textOf(this.#settings) !== textOf(previous)) this.#changed()
  }
}

// What a client keeps of the lists of servers that it is sent (spec: calls 5). In: messages, which may be malformed.
// Out: plain data, and addresses that always use TLS.

const NOTHING_LEARNED: ServerDirectory = { ringSeq: 0, servers: [] }

/** Nodes that the message does not list are forgotten. */
function learnFrom(known: ServerDirectory, { ringSeq, servers }: CallMessage): ServerDirectory {
  if (!Array.isArray(servers)) return known
  const entryOf = (entry: Partial<DirectoryEntry> | null): DirectoryEntry[] => {
    const nodeId = entry?.nodeId
    const address = entry?.address ?? known.servers.find(each => each.nodeId === nodeId)?.address
    return typeof nodeId === 'number' && isTlsAddress(address) ? [{ nodeId, address }] : []
  }
  return {
    ringSeq: typeof ringSeq === 'number' ? ringSeq : 0,
    servers: servers.slice(0, DIRECTORY_SERVERS_MAX).flatMap(entryOf),
  }
}

function learnedAddresses({ servers }: ServerDirectory): readonly ServerAddress[] {
  return servers.map(({ address }) => parseServerAddress(address!))
}

function isTlsAddress(text: unknown): text is string {
  try {
    // rule: learned-server-needs-tls
    const isTls = parseServerAddress(text as string).kind === 'tls'
    return isTls
  } catch {
    return false
  }
}
