// The watches of this process. In: changes and gaps from the state machine. Out: a stream of decoded changes for each
// watch. A gap is never silent: it marks changes as a resync, or ends a watch that cannot resync.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, keepErrorNames, NoQuorumError } from '../../connection/core/errors.js'
import { type DisposableTracking, EventStream, type Tracking } from '../../connection/core/event-stream.js'
import type { CreateSink, EventSink } from '../calls/event-sink.js'
import { entryWork } from '../state-machine/entry-work.js'
import type { ChangeListener, ChangeReport, EntryDifference, Resync } from './catch-up.js'
import { WatchDecoder, type WatchDecoding } from './decoding.js'
import type { PlacedEntry } from './entry-record.js'
import { sortEntries, visitEntries } from './entry-steps.js'
import type { StoredChange, VersionedValue } from './history.js'
import { PrefixIndex } from './prefix-index.js'
import type { MapObserver, MapTable } from './state.js'
import { WatchBacklog } from './watch-backlog.js'
import type { WatchCursor } from './watch-cursor.js'

/** The change of one entry, as `map.watch` yields it. */
export interface EntryChange<Value> {
  /** The key of the entry. */
  readonly key: string
  /** The new value; undefined if the entry was deleted, or the change has an `error`. */
  readonly value: Value | undefined
  /** The previous value; undefined if the entry is new, or that value cannot be decoded. */
  readonly before: Value | undefined
  /**
   * Pass it as `afterRevision` to resume after this change. Revisions increase, but are not consecutive. Of those in a
   * resync, only the last can be passed.
   */
  readonly revision: number
  /**
   * True if earlier changes may be missing. The changes with this mark lead to the current entries. Deletes come first.
   * If no entry differs, the next change has the mark.
   */
  readonly isResync: boolean
  /** Set if the entry exists, but its new value is not JSON. To read it, open the map with `{ bytes: true }`. */
  readonly error?: Error
}

/** A stream of changes, and the entries before the first of them. */
export interface MapTracking<Value> extends Tracking<EntryChange<Value>> {
  /** The entries at the start of the watch; none with `entries: false`. Later changes do not update them. */
  readonly entries: ReadonlyMap<string, Value>
  /** The revision at which the map had these entries. */
  readonly revision: number
  /** The keys whose latest value is not JSON, kept up to date. `entries` omits them, and a change has an `error`. */
  readonly unreadable: ReadonlyMap<string, Error>
}

/** The result of `map.watch`: a {@link MapTracking} that `await using` stops. */
export interface DisposableMapTracking<Value> extends MapTracking<Value>, DisposableTracking<EntryChange<Value>> {}

/**
 * A watch with `afterRevision` or `entries: false` cannot continue from a revision that is older than the history, or
 * belongs to a state that was replaced. Watch without those options to get the current entries. The code is
 * `CS_ERR_NOT_EXIST`.
 */
export class RevisionUnavailableError extends ClusterError {
  /** The revision after which changes are missing. */
  readonly revision: number

  constructor(map: string, revision: number) {
    super(
      CsError.NOT_EXIST,
      `the changes of the map '${map}' after revision ${revision} are not available: the revision is older than the ` +
        'history, or belongs to a state that was replaced; start a new watch that reads the current entries',
    )
    this.revision = revision
  }
}
keepErrorNames({ RevisionUnavailableError })

export interface WatchRequest<Value> extends WatchDecoding<Value> {
  readonly prefix: string
  readonly afterRevision: number | undefined
  /** With false, the watch loads no entries. */
  readonly entries?: boolean | undefined
  readonly requireQuorum?: boolean
  readonly signal?: AbortSignal | undefined
}

export interface KeyedValue extends VersionedValue {
  readonly key: string
}

/** Where a watch starts, and the changes since then. */
export interface WatchStart {
  readonly revision: number
  readonly changes: readonly StoredChange[]
}

interface ValueChange {
  readonly key: string
  readonly before: Pick<VersionedValue, 'value'> | undefined
  readonly after: Pick<VersionedValue, 'value'> | undefined
}

type WatchedRange = Pick<WatchRequest<unknown>, 'map' | 'prefix' | 'afterRevision'>

/** Throws a RevisionUnavailableError. */
export function watchStartOf(table: MapTable, { map, prefix, afterRevision }: WatchedRange): WatchStart {
  const revision = afterRevision ?? table.revisionOf(map)
  const missed = afterRevision === undefined ? [] : table.changesAfter(map, afterRevision, prefix)
  if (missed === undefined) throw new RevisionUnavailableError(map, revision)
  return { revision, changes: missed }
}

/** Visits the watched entries as they were before these changes, which must be the table's latest. */
export async function visitEntriesBefore(
  { store }: MapTable,
  { map, prefix }: WatchedRange,
  changes: readonly StoredChange[],
  visit: (entry: KeyedValue) => void,
): Promise<void> {
  const view = store.openMap(map, { prefix, first: prefix })
  const current: PlacedEntry[] = []
  try {
    const scan = visitEntries(prefix === '' ? view.inOrder() : view.byKey(), entry =>
      store.copies.append(current, entry),
    )
    if (scan !== undefined) await scan
  } finally {
    view.close()
  }
  const sorting = prefix === '' ? undefined : sortEntries(current)
  if (sorting !== undefined) await sorting
  await visitEntries(undone(current, changes), visit)
}

/** Entries that the changes have deleted come last. */
function* undone(current: readonly KeyedValue[], changes: readonly StoredChange[]): Generator<KeyedValue, void> {
  const earlier = new Map<string, KeyedValue>()
  const added = new Set<string>()
  for (const { key, before } of changes.toReversed()) {
    if (before !== undefined) earlier.set(key, { key, ...before })
    else {
      earlier.delete(key)
      added.add(key)
    }
  }
  for (const entry of current) {
    if (added.has(entry.key)) continue
    yield earlier.get(entry.key) ?? entry
    earlier.delete(entry.key)
  }
  yield* earlier.values()
}

export class MapWatchers implements MapObserver {
  /** The detached watches whose stream has closed. */
  readonly interrupted = new Set<WatchCursor>()
  /** Called after an addition to `interrupted`. */
  onInterrupted: () => void = () => {}
  readonly #byMap = new Map<string, PrefixIndex<MapWatcher<unknown>>>()
  /** The watches that an outage has interrupted, by the last table that they have seen. */
  readonly #suspended = new Map<MapTable, MapWatchers>()
  /** The watches whose changes come from the coordination server, each with the function that stops them there. */
  readonly #detached = new Map<MapWatcher<unknown>, () => Promise<void>>()
  readonly backlog: WatchBacklog

  constructor(backlog = new WatchBacklog()) {
    this.backlog = backlog
  }

  get #watchers(): readonly MapWatcher<unknown>[] {
    return [...this.#byMap.values()].flatMap(watchers => [...watchers])
  }

  get #all(): readonly MapWatcher<unknown>[] {
    return [...this.#watchers, ...this.#detached.keys()]
  }

  get needsResume(): boolean {
    return this.#suspended.size + this.interrupted.size > 0
  }

  get isWatching(): boolean {
    return this.#byMap.size > 0
  }

  get maps(): ReadonlySet<string> {
    return new Set(this.#byMap.keys())
  }

  get requiresQuorum(): boolean {
    return this.#all.some(({ request }) => request.requireQuorum === true)
  }

  /** Opens a watch, whose entries are complete when `loaded` resolves. Throws a RevisionUnavailableError. */
  open<Value>(table: MapTable, request: WatchRequest<Value>): { watch: MapTracking<Value>; loaded: Promise<void> } {
    const { revision, changes } = watchStartOf(table, request)
    const decoder = new WatchDecoder(request)
    const { entries, loaded } = decoder.load(visit =>
      request.entries === false ? Promise.resolve() : visitEntriesBefore(table, request, changes, visit),
    )
    const { stream } = this.add(
      request,
      changes,
      (what, onStop) => new EventStream<EntryChange<Value>>(what, onStop),
      decoder,
    )
    return { watch: Object.assign(stream, { entries, revision, unreadable: decoder.unreadable }), loaded }
  }

  /** Adds a watch that first reports these changes. */
  add<Value, Sink extends EventSink<EntryChange<Value>>>(
    request: WatchRequest<Value>,
    changes: readonly StoredChange[],
    createSink: CreateSink<Sink>,
    decoder: WatchDecoder<Value> = new WatchDecoder(request),
  ): MapWatcher<Value, Sink> {
    const watcher: MapWatcher<Value, Sink> = new MapWatcher(request, decoder, createSink, () => this.#remove(watcher))
    this.#insert(watcher)
    // rule: resume-replays-history
    for (const change of changes) watcher.changed(change)
    return watcher
  }

  watches(map: string): boolean {
    return this.#byMap.has(map)
  }

  changed(change: StoredChange): void {
    const { map, key, revision } = change
    const matching = this.#byMap.get(map)?.matching(key) ?? []
    if (!(/* rule: changes-wait-for-backlog */ this.backlog.has(map))) {
      for (const watcher of matching) watcher.changed(change)
      this.backlog.onDelivered(map, revision)
      return
    }
    const work = entryWork(change.before) + entryWork(change.after)
    function* steps(listener: ChangeListener): Generator<number, void> {
      listener.changed(change)
      yield work
    }
    this.backlog.add(map, { steps, close: () => {} }, new PrefixIndex(matching), work * Math.max(1, matching.length))
  }

  changedMany(map: string, report: ChangeReport): void {
    const recipients = this.#byMap.get(map) ?? new PrefixIndex()
    this.backlog.add(map, report, recipients, Math.max(1, recipients.size))
  }

  /** Ends the watches that require a quorum. */
  quorumLost(reason: string): void {
    for (const watcher of this.#all) {
      if (watcher.request.requireQuorum === true) watcher.end(new NoQuorumError(0, 0, reason))
    }
  }

  /** Each watch first gets the changes that were already applied: after a close, no error would tell of their loss. */
  end(error: Error): void {
    for (const watcher of this.#all) {
      const delivered = this.backlog.delivered(watcher.request.map)
      if (delivered === undefined) watcher.end(error)
      else {
        this.#remove(watcher)
        delivered.then(() => watcher.end(error))
      }
    }
    for (const watchers of this.#suspended.values()) watchers.end(error)
  }

  /** The table receives no more changes. Its watches wait for `resume`, except those that require a quorum. */
  suspend(table: MapTable, reason: string): void {
    this.quorumLost(reason)
    if (!this.isWatching) return
    const suspended = this.#suspended.get(table) ?? new MapWatchers(this.backlog)
    this.#suspended.set(table, suspended)
    this.#moveTo(suspended)
  }

  /** Passes the suspended watches what they have missed. `table` must be up to date. */
  resume(table: MapTable): void {
    for (const [earlier, suspended] of this.#suspended) {
      table.reportSince(earlier, suspended)
      suspended.#moveTo(this)
    }
    this.#suspended.clear()
  }

  /** The suspended watches, each with the last table that it has seen. */
  suspended(): readonly (readonly [MapTable, MapWatcher<unknown>])[] {
    return [...this.#suspended].flatMap(([table, watchers]) => watchers.#all.map(watcher => [table, watcher] as const))
  }

  /** The watch gets no more changes from a table, until `attach`. */
  detach(watcher: MapWatcher<unknown>, stop: () => Promise<void>): void {
    this.#remove(watcher)
    this.#detached.set(watcher, stop)
  }

  attach(watcher: MapWatcher<unknown>): void {
    if (this.#detached.delete(watcher)) this.#insert(watcher)
  }

  #insert(watcher: MapWatcher<unknown>): void {
    const { map } = watcher.request
    this.#byMap.set(map, (this.#byMap.get(map)?.writable() ?? new PrefixIndex()).add(watcher))
  }

  #delete(watcher: MapWatcher<unknown>): void {
    const { map } = watcher.request
    const watchers = this.#byMap.get(map)?.writable().delete(watcher)
    if (watchers?.size) this.#byMap.set(map, watchers)
    else this.#byMap.delete(map)
  }

  #moveTo(other: MapWatchers): void {
    for (const watcher of this.#watchers) other.#insert(watcher)
    this.#byMap.clear()
  }

  async #remove(watcher: MapWatcher<unknown>): Promise<void> {
    this.#delete(watcher)
    for (const [table, suspended] of this.#suspended) {
      suspended.#delete(watcher)
      if (!suspended.isWatching) this.#suspended.delete(table)
    }
    const stop = this.#detached.get(watcher)
    this.#detached.delete(watcher)
    // Changes that were applied before the stop are still delivered.
    await (stop?.() ?? this.backlog.delivered(watcher.request.map))
  }
}

export class MapWatcher<Value, Sink extends EventSink<EntryChange<Value>> = EventSink<EntryChange<Value>>> {
  hasEnded = false
  /** The last revision that the stream has reported. */
  revision = 0
  readonly stream: Sink
  readonly request: WatchRequest<Value>
  readonly #decoder: WatchDecoder<Value>
  readonly #remove: () => Promise<void>
  /** True after a gap that left no differences. The next change is then marked as a resync. */
  #isAfterGap = false

  constructor(
    request: WatchRequest<Value>,
    decoder: WatchDecoder<Value>,
    createSink: CreateSink<Sink>,
    remove: () => Promise<void>,
  ) {
    const { map, signal } = request
    const abort = (): void => this.end(signal?.reason)
    signal?.addEventListener('abort', abort)
    this.request = request
    this.#decoder = decoder
    this.#remove = () => {
      signal?.removeEventListener('abort', abort)
      return remove()
    }
    this.stream = createSink(`the map '${map}'`, this.#remove)
  }

  /** Otherwise a gap ends the watch. Without its entries, a client of a server could not tell what differs. */
  get canResync(): boolean {
    return this.request.afterRevision === undefined && this.request.entries !== false
  }

  /** Takes any change of the watched map. */
  changed(change: StoredChange): void {
    if (change.key.startsWith(this.request.prefix)) this.#push(change, change.revision, this.#isAfterGap)
  }

  /** Takes a revision up to which all changes are delivered. Returns true if the watch should resume from it. */
  advance(revision: number): boolean {
    // After a gap, a watch that resumed from this revision would not learn of it.
    if (this.#isAfterGap || revision <= this.revision) return false
    this.revision = revision
    return true
  }

  /** Reports a change from a watch in the coordination server. */
  forward({ key, value, before, revision, isResync }: EntryChange<Uint8Array>): void {
    if (isResync && !this.canResync) this.end(new RevisionUnavailableError(this.request.map, this.revision))
    this.#push(
      { key, before: before && { value: before }, after: value && { value } },
      revision,
      isResync || this.#isAfterGap,
    )
  }

  skipped(fromRevision: number, toRevision: number): Resync {
    const { map, prefix } = this.request
    // rule: gap-ends-resumed-watch
    if (!this.canResync) this.end(new RevisionUnavailableError(map, fromRevision))
    // rule: gap-marks-next-change
    this.#isAfterGap = true
    let held: EntryDifference | undefined
    const pushHeld = (revision: number): void =>
      held && this.#push(held, revision, /* rule: gap-marks-differences */ true)
    return {
      add: difference => {
        if (!difference.key.startsWith(prefix)) return
        // A consumer that stops halfway must not resume after the differences that it has not seen.
        pushHeld(/* rule: resync-ends-with-revision */ fromRevision)
        held = difference
      },
      end: () => pushHeld(toRevision),
    }
  }

  end(error: Error): void {
    this.hasEnded = true
    this.#remove()
    this.stream.end(error)
  }

  /** An exception must not reach the state machine, or the replicas would diverge. */
  #push({ key, before, after }: ValueChange, revision: number, isResync: boolean): void {
    if (this.hasEnded) return
    try {
      const value = this.#decoder.latest(key, after?.value)
      const error = value === undefined ? this.#decoder.unreadable.get(key) : undefined
      this.#isAfterGap = false
      const previous = this.#decoder.previous(before?.value)
      const bytes = (after?.value.length ?? 0) + (before?.value.length ?? 0)
      this.revision = revision
      const change = { key, value, before: previous, revision, isResync }
      this.stream.push(error === undefined ? change : { ...change, error }, bytes)
    } catch (error) {
      this.end(error as Error)
    }
  }
}
