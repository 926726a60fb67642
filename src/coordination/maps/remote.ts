// Maps on the coordination server (spec: coordination-calls 4). In: reads and watches. Out: calls. A watch whose stream
// an outage or an overflow has closed is resumed from its revision.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { EventStream } from '../../connection/core/event-stream.js'
import type { ServerCaller } from '../server-connection/server-caller.js'
import { ServerStreamReader } from '../server-connection/stream-reader.js'
import { WatchDecoder } from './decoding.js'
import type { VersionedValue } from './history.js'
import type { EntryReader, FoundEntry, MapStore, PageRequest, StoredPage } from './store.js'
import type { WatchedEntries } from './watch-cursor.js'
import { WatchCursor } from './watch-cursor.js'
import type { EntryChange, KeyedValue, MapTracking, WatchRequest } from './watchers.js'
import { type MapWatcher, type MapWatchers, RevisionUnavailableError } from './watchers.js'

interface OpenedWatch extends WatchedEntries {
  readonly handle: number
}

function hasCode(error: unknown, number: number): boolean {
  return error instanceof ClusterError && error.number === number
}

export class RemoteMapStore implements MapStore {
  readonly #server: ServerCaller
  readonly #watchers: MapWatchers

  constructor(server: ServerCaller, watchers: MapWatchers) {
    this.#server = server
    this.#watchers = watchers
  }

  async get(map: string, key: string, local: boolean): Promise<FoundEntry | undefined> {
    const entry = await this.#server.call<FoundEntry | { readonly value?: undefined }>('map.get', { map, key, local })
    return entry.value === undefined ? undefined : entry
  }

  async has(map: string, key: string, local: boolean): Promise<boolean> {
    return (await this.#server.call('map.has', { map, key, local })).exists === true
  }

  async size(map: string, prefix: string, local: boolean): Promise<number> {
    return (await this.#server.call<{ readonly count: number }>('map.size', { map, prefix, local })).count
  }

  async entries(map: string, prefix: string, local: boolean): Promise<readonly KeyedValue[]> {
    return (await this.#server.list<Pick<StoredPage, 'entries'>>('map.entries', { map, prefix, local })).entries
  }

  page(map: string, { prefix, after, limit, local }: PageRequest): Promise<StoredPage> {
    return this.#server.list('map.page', { map, prefix, after, limit, local })
  }

  async beginUpdate(map: string, key: string, isQueued: boolean): Promise<EntryReader> {
    const server = this.#server
    /** Saves the first attempt a call. */
    let fetched: Partial<VersionedValue> | undefined
    if (isQueued) await server.call('map.has', { map, key })
    else fetched = await server.call('map.get', { map, key })
    return async () => {
      const { value, version = 0 } =
        fetched ?? (await server.call<Partial<VersionedValue>>('service.entry', { map, key }))
      fetched = undefined
      return value && { value, version }
    }
  }

  async watch<Value>(request: WatchRequest<Value>): Promise<MapTracking<Value>> {
    const { map, prefix, afterRevision, signal } = request
    const decoder = new WatchDecoder(request)
    let entries: ReadonlyMap<string, Value>
    let opened: OpenedWatch | undefined
    try {
      const args = { map, prefix, afterRevision, entries: request.entries, progress: true }
      opened = await this.#server.list<OpenedWatch>('map.watch', args)
      if (request.entries === false) opened = { ...opened, entries: [] }
      signal?.throwIfAborted()
      entries = decoder.entries(opened.entries)
    } catch (error) {
      this.#server.closeHandles(opened ?? {})
      throw afterRevision !== undefined && hasCode(error, CsError.NOT_EXIST)
        ? new RevisionUnavailableError(map, afterRevision)
        : error
    }
    const watcher = this.#watchers.add(
      request,
      [],
      (what, onStop) => new EventStream<EntryChange<Value>>(what, onStop),
      decoder,
    )
    this.#read(this.#adopt(watcher, opened), opened.handle)
    return Object.assign(watcher.stream, { entries, revision: opened.revision, unreadable: decoder.unreadable })
  }

  async resumeWatches(): Promise<void> {
    // The watches must have seen all changes of their last table.
    for (const [, { request }] of this.#watchers.suspended()) await this.#watchers.backlog.delivered(request.map)
    for (const [table, watcher] of this.#watchers.suspended()) {
      const { map, prefix } = watcher.request
      this.#watchers.interrupted.add(
        this.#adopt(watcher, { revision: table.revisionOf(map), entries: table.entries(map).values(prefix) }),
      )
    }
    const resume = async (watch: WatchCursor): Promise<void> => {
      const handle = await this.#reopen(watch)
      if (this.#watchers.interrupted.delete(watch) && handle !== undefined) this.#read(watch, handle)
      else this.#server.closeHandles({ handle })
    }
    const attempts = [...this.#watchers.interrupted].map(resume)
    await Promise.allSettled(attempts)
    await Promise.all(attempts)
  }

  /** Returns the handle of a stream that continues the watch. Undefined if a gap ends it. */
  async #reopen(watch: WatchCursor): Promise<number | undefined> {
    const { map, prefix } = watch.watcher.request
    const args = { map, prefix, progress: true }
    try {
      const resumed = { ...args, afterRevision: watch.revision, entries: false }
      if (watch.canResume) return (await this.#server.call<OpenedWatch>('map.watch', resumed)).handle
    } catch (error) {
      if (!hasCode(error, CsError.NOT_EXIST) && !hasCode(error, CsError.NOT_SUPPORTED)) throw error
    }
    if (!watch.watcher.canResync) {
      watch.watcher.end(new RevisionUnavailableError(map, watch.revision))
      return undefined
    }
    const opened = await this.#server.list<OpenedWatch>('map.watch', args)
    watch.resync(opened)
    return opened.handle
  }

  #adopt(watcher: MapWatcher<unknown>, start: WatchedEntries): WatchCursor {
    const watch = new WatchCursor(watcher, start)
    watcher.advance(start.revision)
    this.#watchers.detach(watcher, async () => {
      watch.isStopped = true
      this.#watchers.interrupted.delete(watch)
      await watch.reader?.stop()
    })
    return watch
  }

  async #read(watch: WatchCursor, handle: number): Promise<void> {
    watch.reader = new ServerStreamReader(this.#server, handle, batch => watch.deliver(batch))
    await watch.reader.ended
    watch.reader = undefined
    if (watch.isStopped) return
    this.#watchers.interrupted.add(watch)
    this.#watchers.onInterrupted()
  }
}
