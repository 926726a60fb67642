// Tells the program around the engine when somebody on any node joins a group of shared state, so that it can join,
// too. In: joins, from the service. Out: events with names of groups. Only for programs that have the engine inside:
// the daemon's interface is that of C.

import { groupEvent } from '../../../base/wire/cpg-groups.js'
import { readText } from '../../../base/wire/text.js'
import type { Client, LibraryInterface } from '../library.js'
import { CpgIteration } from './iteration.js'
import type { CpgService } from './service.js'

/** Of the service, for the program. */
export const GROUP_WATCH = 'groups'
/** How the names of these groups begin. */
export const SHARED_GROUP_PREFIX = 'corosync-ts '
/** Channels have no state. There may be many in the course of time, so nobody is told of them. */
export const CHANNEL_GROUP_PREFIX = `${SHARED_GROUP_PREFIX}channel `

export class GroupWatch implements LibraryInterface {
  readonly name = GROUP_WATCH
  readonly requests = []
  readonly #service: Pick<CpgService, 'joined' | 'iterate'>
  readonly #clients = new Set<Client>()

  constructor(service: Pick<CpgService, 'joined' | 'iterate'>) {
    this.#service = service
    service.joined = group => {
      if (this.#clients.size > 0) tell(this.#clients, group)
    }
  }

  connected(client: Client): void {
    this.#clients.add(client)
    for (const { group } of this.#service.iterate(CpgIteration.NAME_ONLY)) tell([client], group)
  }

  disconnected(client: Client): void {
    this.#clients.delete(client)
  }
}

function tell(clients: Iterable<Client>, group: Uint8Array): void {
  const name = readText(group, 0, group.length)
  if (!name.startsWith(SHARED_GROUP_PREFIX) || name.startsWith(CHANNEL_GROUP_PREFIX)) return
  for (const client of clients) client.notifyShared(groupEvent(group))
}
