// Where a client finds servers, and how it verifies them. In: its settings, the credential file, and the lists of
// servers that arrive. Out: the current settings and the learned addresses. It opens no connection.

import type { CallClient } from '../call-protocol/client.js'
import type { ServerDirectory } from '../call-protocol/server-directory.js'
import type { ServerAddress } from './addresses.js'
import { learnedAddresses, learnFrom, NOTHING_LEARNED } from './learned-servers.js'
import { type ContactSettings, reloadContact } from './settings.js'

/** Plain data, which can be sent to a thread. */
export interface KnownContacts extends ContactSettings {
  readonly learned?: ServerDirectory
}

export class Contacts {
  /** Why the credential file cannot be used. */
  reloadFailure: string | undefined
  #settings: ContactSettings
  #learned: ServerDirectory
  #isReloading = false
  readonly #changed: () => void

  constructor({ servers, ca, token, learnServers, source, learned }: KnownContacts, changed: () => void) {
    this.#settings = { servers, ca, token, learnServers, source }
    this.#learned = learned ?? NOTHING_LEARNED
    this.#changed = changed
  }

  get known(): Required<Pick<KnownContacts, 'learned'>> & KnownContacts {
    return { ...this.#settings, learned: this.#learned }
  }

  /** A session that was opened on a socket cannot move to the network. */
  get learnedServers(): readonly ServerAddress[] {
    const { learnServers, servers } = this.#settings
    return learnServers === false || servers[0]?.kind === 'socket' ? [] : learnedAddresses(this.#learned)
  }

  /** The first list of a connection always counts, because rings start again after a restore. */
  follow(client: CallClient): void {
    let isFirst = true
    client.onServers = message => {
      if (isFirst) this.#learned = { ...this.#learned, ringSeq: 0 }
      isFirst = false
      this.adopt(learnFrom(this.#learned, message))
    }
    if (client.servers !== undefined) client.onServers(client.servers)
  }

  /** After a blocked event loop, the unread lists of a connection may be older than that of the lease thread. */
  adopt(learned: ServerDirectory): void {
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
