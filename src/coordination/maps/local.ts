// Maps on a copy of the state in this process. The coordination server serves its clients from this store, too, and
// passes `turn` to pace their scans. In: reads and watches. Out: entries that have not expired.

import { ClosedError, CommandOutdatedError, ResultUnknownError } from '../../connection/core/errors.js'
import type { ScanTurn } from '../calls/event-sink.js'
import type { ServiceReplica } from '../service/service-replica.js'
import type { StateCopy } from '../service/state-copy.js'
import { scanInTurn } from '../state-machine/background.js'
import { ENTRY_WORK_PER_STEP } from '../state-machine/entry-work.js'
import { expireEntriesCommand } from './commands.js'
import type { PlacedEntry, SharedEntry } from './entry-record.js'
import { sortEntries, visitEntries } from './entry-steps.js'
import type { VersionedValue } from './history.js'
import type { MapAnswer, MapTable } from './state.js'
import type { EntryReader, FoundEntry, MapStore, PageRequest, StoredPage } from './store.js'
import type { KeyedValue, MapTracking, MapWatchers, WatchRequest } from './watchers.js'

const PAGE_ENTRIES_DEFAULT = 100
/** A read deletes at most this many expired entries. Its command advances the service time, which hides the rest. */
const READ_EXPIRES_MAX = 4 * ENTRY_WORK_PER_STEP

type EntrySelector = (table: MapTable, nowMicros: number) => Iterable<SharedEntry | undefined>

interface ScanRequest {
  readonly map: string
  readonly prefix: string
  readonly mayBeStale: boolean
  /** With a limit, the entries are in key order. Otherwise they are in insertion order. */
  readonly limit?: number
  readonly after?: string | undefined
}

/** The part that outlives one copy of the state. */
export interface LocalMapOwner {
  readonly replica: ServiceReplica<MapTable, MapAnswer>
}

function outlives({ expiresAt }: SharedEntry, micros: number): boolean {
  return expiresAt === 0 || expiresAt > micros
}

/** The reads, which retained events use, too. */
export class MapReader {
  protected readonly replica: ServiceReplica<MapTable, MapAnswer>
  readonly #copy: StateCopy<MapTable, MapAnswer>

  constructor(copy: StateCopy<MapTable, MapAnswer>, { replica }: LocalMapOwner) {
    this.#copy = copy
    this.replica = replica
  }

  async get(map: string, key: string, mayBeStale: boolean, turn?: ScanTurn): Promise<FoundEntry | undefined> {
    const table = await this.settled(table => [table.store.find(map, key)], mayBeStale, turn)
    const entry = table.find(map, key)
    if (entry === undefined || !outlives(entry, this.#readTime(table, mayBeStale))) return undefined
    const { value, version, ttlMs, expiresAt, isEphemeral } = entry
    // A replica that has closed since the read has no clock.
    const now = expiresAt === 0 ? undefined : (this.replica.now() ?? table.timeMicros)
    const leftMs = now === undefined ? ttlMs : Math.min(ttlMs, Math.ceil((expiresAt - now) / 1000))
    return { value, version, ttlMs: ttlMs === 0 ? undefined : Math.max(1, leftMs), ephemeral: isEphemeral }
  }

  async has(map: string, key: string, mayBeStale: boolean): Promise<boolean> {
    const table = await this.settled(table => [table.store.find(map, key)], mayBeStale)
    // Unlike the table, the store does not copy the value.
    const entry = table.store.find(map, key)
    return entry !== undefined && outlives(entry, this.#readTime(table, mayBeStale))
  }

  async size(map: string, prefix: string, mayBeStale: boolean, turn?: ScanTurn): Promise<number> {
    const table = await this.settled((table, now) => table.store.overdue(map, prefix, now), mayBeStale)
    const known = table.store.count(map, prefix, this.#readTime(table, mayBeStale))
    if (known !== undefined) return known
    let count = 0
    await scanInTurn(turn, () => this.#visit(table, { map, prefix, mayBeStale }, () => void count++))
    return count
  }

  entries(map: string, prefix: string, mayBeStale: boolean, turn?: ScanTurn): Promise<readonly KeyedValue[]> {
    return this.#settledScan({ map, prefix, mayBeStale }, turn)
  }

  async page(map: string, options: PageRequest, turn?: ScanTurn): Promise<StoredPage> {
    const [prefix, after] = [options.prefix ?? '', options.after ?? undefined]
    const limit = options.limit ?? PAGE_ENTRIES_DEFAULT
    const mayBeStale = options.local === true
    // Read one extra entry to find out whether there is a next page.
    const entries = await this.#settledScan({ map, prefix, mayBeStale, after, limit: limit + 1 }, turn)
    return { entries: entries.slice(0, limit), next: entries.length > limit ? entries[limit - 1]!.key : undefined }
  }

  async beginUpdate(map: string, key: string): Promise<EntryReader> {
    await this.table()
    return () => this.entryToUpdate(map, key)
  }

  /** The entry, unless it has expired. It does not bring the copy up to date. */
  async entryToUpdate(map: string, key: string): Promise<VersionedValue | undefined> {
    const table = this.#copy.machine
    await this.#commitExpiry(table, () => [table.store.find(map, key)])
    const entry = table.find(map, key)
    return entry && outlives(entry, this.#readTime(table)) ? entry : undefined
  }

  /** Returns the state, which is up to date unless `mayBeStale`. */
  table(mayBeStale = false): Promise<MapTable> {
    return mayBeStale ? this.#copy.open() : this.#copy.sync()
  }

  /**
   * Returns the state for a read of the selected entries. If one of them is past its deadline, the expiry is committed
   * first: otherwise a node whose clock is a little behind could still renew an entry that this read has reported as
   * absent.
   */
  async settled(select: EntrySelector, mayBeStale = false, turn?: ScanTurn): Promise<MapTable> {
    const table = await this.table(mayBeStale)
    if (turn !== undefined) await turn()
    const expiring = mayBeStale ? undefined : this.#commitExpiry(table, select)
    if (expiring !== undefined) await expiring
    return table
  }

  /** Like `settled`, and returns the selected entries. */
  async #settledScan(request: ScanRequest, turn: ScanTurn | undefined): Promise<PlacedEntry[]> {
    const table = await this.settled(() => [], request.mayBeStale)
    const now = this.replica.now() ?? 0
    const entries = await scanInTurn(turn, () => this.#scan(table, request))
    if (request.mayBeStale || !entries.some(entry => !outlives(entry, now))) return entries
    await this.#commitExpiry(table, () => entries)
    return scanInTurn(turn, () => this.#scan(table, request))
  }

  async #scan(table: MapTable, request: ScanRequest): Promise<PlacedEntry[]> {
    const { prefix, limit } = request
    const { copies } = table.store
    const entries: PlacedEntry[] = []
    await this.#visit(table, request, entry => copies.append(entries, entry) === limit)
    if (prefix !== '' && limit === undefined) await sortEntries(entries)
    return entries
  }

  /**
   * Visits the entries that are visible at the call, until `visit` returns true. A long scan takes several turns of the
   * event loop.
   */
  async #visit(
    table: MapTable,
    { map, prefix, mayBeStale, limit, after }: ScanRequest,
    visit: (entry: PlacedEntry) => boolean | undefined,
  ): Promise<void> {
    const time = this.#readTime(table, mayBeStale)
    const view = table.store.openMap(map, { prefix, first: after !== undefined && after > prefix ? after : prefix })
    try {
      await visitEntries(
        prefix === '' && limit === undefined ? view.inOrder() : view.byKey(),
        entry => entry.key !== after && outlives(entry, time) && visit(entry),
      )
    } finally {
      view.close()
    }
  }

  /** A read returns only the entries that outlive this service time. */
  #readTime(table: MapTable, mayBeStale = false): number {
    return Math.max(/* rule: reads-hide-expired-entries */ table.timeMicros, mayBeStale ? (this.replica.now() ?? 0) : 0)
  }

  /** Commits the expiry of selected entries whose deadline has passed. Returns undefined if there are none. */
  #commitExpiry(table: MapTable, select: EntrySelector): Promise<unknown> | undefined {
    const now = this.replica.now() ?? 0
    const overdue: SharedEntry[] = []
    for (const entry of table.store.mayHaveExpired(now) ? select(table, now) : []) {
      if (entry === undefined || outlives(entry, now)) continue
      if (overdue.push(entry) === READ_EXPIRES_MAX) break
    }
    // rule: read-commits-expiry
    if (overdue.length > 0 || table.lacksDeadlines) return this.#expireForRead(overdue)
    return undefined
  }

  /** Commits an expiry, retrying the idempotent command so that a membership change does not fail the read. */
  async #expireForRead(entries: readonly SharedEntry[]): Promise<void> {
    for (;;) {
      try {
        await this.#copy.submit(expireEntriesCommand(entries))
        return
      } catch (error) {
        if (!(error instanceof ResultUnknownError || error instanceof CommandOutdatedError)) throw error
        // This rejects, and ends the loop, if the service does not recover.
        await this.#copy.sync()
      }
    }
  }
}

export class LocalMapStore extends MapReader implements MapStore {
  readonly #watchers: MapWatchers

  constructor(copy: StateCopy<MapTable, MapAnswer>, owner: LocalMapOwner, watchers: MapWatchers) {
    super(copy, owner)
    this.#watchers = watchers
  }

  async watch<Value>(request: WatchRequest<Value>): Promise<MapTracking<Value>> {
    const { map, prefix, entries = true } = request
    const table = await this.settled((table, now) => (entries ? table.store.overdue(map, prefix, now) : []))
    request.signal?.throwIfAborted()
    if (table !== this.replica.machine) throw new ClosedError('the service of maps')
    const { watch, loaded } = this.#watchers.open(table, request)
    // An outage may have started since the table was read.
    if (this.replica.restarter?.isRestarting) this.#watchers.suspend(table, this.replica.blockingReason ?? '')
    await loaded
    return watch
  }

  /** Reads first, because a replica that has just started may be behind the state that the watches have seen. */
  async resumeWatches(): Promise<void> {
    const watchers = this.#watchers
    const table = await this.table()
    if (table !== this.replica.machine || !this.replica.isActive) return
    watchers.resume(table)
    // These watches have followed a coordination server, which one without calls has replaced.
    for (const cursor of watchers.interrupted) {
      watchers.attach(cursor.watcher)
      cursor.catchUp(table)
    }
    watchers.interrupted.clear()
  }
}
