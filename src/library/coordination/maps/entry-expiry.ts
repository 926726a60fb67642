// Deletes the expired entries of the maps or retained events in this process's copy of the state. In: changes of
// entries, and restarts of all nodes. Out: commands that expire entries.

import { includesMember } from '../../core/members.js'
import { ExpiryWatch } from '../common/expiry.js'
import type { ServiceReplica } from '../service/service-replica.js'
import type { Owner } from '../state/tickets.js'
import { expireEntriesCommand } from './commands.js'
import type { SharedEntry } from './snapshot.js'
import type { MapAnswer, MapObserver } from './state.js'
import { MapTable } from './state.js'

/** The client that set an entry expires it. Others wait this much longer, in case that client is gone. */
const OWNER_FIRST_MS = 1000

export class EntryExpiry {
  /** Pending while the entries that expired during a stop of all nodes are deleted. */
  purging: Promise<void> | undefined
  readonly #replica: ServiceReplica<MapTable, MapAnswer>
  readonly #expiry: ExpiryWatch<SharedEntry>

  constructor(replica: ServiceReplica<MapTable, MapAnswer>) {
    this.#replica = replica
    this.#expiry = new ExpiryWatch(
      entries => this.#expireInBackground(entries),
      () => replica.now(),
      replica.timers,
    )
  }

  /** Creates a state machine whose entries this object expires. */
  createTable(options: { readonly observer?: MapObserver; readonly historyChanges?: number }): MapTable {
    return new MapTable((before, after) => this.#changed(before, after), {
      ...options,
      restarted: replicas => this.#restarted(replicas),
    })
  }

  activeChanged(isActive: boolean): void {
    // Any command assigns deadlines to entries written before feature level 4.
    if (isActive && this.#replica.machine.lacksDeadlines) queueMicrotask(() => this.#expireInBackground([]))
  }

  closed(): void {
    this.#expiry.clear()
  }

  #expireInBackground(entries: readonly SharedEntry[]): Promise<void> {
    return this.#replica.submitIfOpen(expireEntriesCommand(entries)).catch(() => {})
  }

  async #restarted(replicas: readonly Owner[]): Promise<void> {
    // Ignore a restart that this replica was not part of: it is an earlier one, replayed from the log on disk.
    if (!includesMember(replicas, this.#replica.self)) return
    // rule: maps-count-downtime
    const purging = this.#expiry.countDowntime(({ version }) => version)
    this.purging = purging
    await purging
    if (this.purging === purging) this.purging = undefined
  }

  #changed(before: SharedEntry | undefined, after: SharedEntry | undefined): void {
    if (before !== undefined) this.#expiry.delete(before)
    if (after !== undefined) this.#expiry.add(after, this.#replica.isInCharge(after) ? 0 : OWNER_FIRST_MS)
  }
}
