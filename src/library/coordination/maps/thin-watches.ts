// The watches of a client without a copy of the state. In: streams of the coordination server. Out: the same changes as
// from a copy. A stream that an outage or an overflow closes is resumed from its revision. For the resync after a
// gap, a watch remembers the entries under its prefix, because a restarted server does not know what it has reported.

import { CsError } from '../../../base/cs-errors.js'
import { keptBytes } from '../../codecs/pooled-bytes.js'
import { ClusterError } from '../../core/errors.js'
import { EventStream } from '../../core/event-stream.js'
import type { EventBatch } from '../calls/streams.js'
import type { ServerCaller } from '../client/server-caller.js'
import { ServerStreamReader } from '../client/stream-reader.js'
import { differencesOf } from './catch-up.js'
import { WatchDecoder } from './decoding.js'
import type { VersionedValue } from './history.js'
import type { MapTable } from './state.js'
import {
  type EntryChange,
  type KeyedValue,
  type MapTracking,
  type MapWatcher,
  type MapWatchers,
  RevisionUnavailableError,
  type WatchRequest,
  withPrefix,
} from './watchers.js'

interface WatchedEntries {
  readonly revision: number
  readonly entries: readonly KeyedValue[]
}

interface OpenedWatch extends WatchedEntries {
  readonly handle: number
}

function hasCode(error: unknown, number: number): boolean {
  return error instanceof ClusterError && error.number === number
}

export class ThinWatches {
  readonly #watchers: MapWatchers
  readonly #interrupted = new Set<ThinWatch>()
  readonly #onInterrupted: () => void

  /** After `onInterrupted`, the owner calls `resume` or `resumeOnCopy` when the service is active. */
  constructor(watchers: MapWatchers, onInterrupted: () => void) {
    this.#watchers = watchers
    this.#onInterrupted = onInterrupted
  }

  get hasInterrupted(): boolean {
    return this.#interrupted.size > 0
  }

  async open<Value>(server: ServerCaller, request: WatchRequest<Value>): Promise<MapTracking<Value>> {
    const { map, prefix, afterRevision, signal } = request
    const decoder = new WatchDecoder(request)
    let entries: ReadonlyMap<string, Value>
    let opened: OpenedWatch | undefined
    try {
      opened = await server.list<OpenedWatch>('map.watch', { map, prefix, afterRevision, progress: true })
      signal?.throwIfAborted()
      entries = decoder.entries(opened.entries)
    } catch (error) {
      server.closeHandles(opened ?? {})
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
    this.#read(this.#adopt(watcher, opened), server, opened.handle)
    return Object.assign(watcher.stream, { entries, revision: opened.revision, unreadable: decoder.unreadable })
  }

  /** Continues the interrupted watches, including those that have followed a copy. Rejects if some remain. */
  async resume(server: ServerCaller): Promise<void> {
    for (const [table, watcher] of this.#watchers.suspended()) {
      const { map, prefix } = watcher.request
      this.#interrupted.add(
        this.#adopt(watcher, { revision: table.revisionOf(map), entries: withPrefix(table, map, prefix) }),
      )
    }
    const resume = async (watch: ThinWatch): Promise<void> => {
      const handle = await watch.reopen(server)
      if (this.#interrupted.delete(watch) && handle !== undefined) this.#read(watch, server, handle)
      else server.closeHandles({ handle })
    }
    const attempts = [...this.#interrupted].map(resume)
    await Promise.allSettled(attempts)
    await Promise.all(attempts)
  }

  /** Continues the interrupted watches after an older server has replaced the last one. `table` must be up to date. */
  resumeOnCopy(table: MapTable): void {
    for (const watch of this.#interrupted) {
      this.#watchers.attach(watch.watcher)
      watch.catchUp(table)
    }
    this.#interrupted.clear()
  }

  #adopt(watcher: MapWatcher<unknown>, start: WatchedEntries): ThinWatch {
    const watch = new ThinWatch(watcher, start)
    this.#watchers.detach(watcher, async () => {
      watch.isStopped = true
      this.#interrupted.delete(watch)
      await watch.reader?.stop()
    })
    return watch
  }

  async #read(watch: ThinWatch, server: ServerCaller, handle: number): Promise<void> {
    watch.reader = new ServerStreamReader(server, handle, batch => watch.deliver(batch))
    await watch.reader.ended
    watch.reader = undefined
    if (watch.isStopped) return
    this.#interrupted.add(watch)
    this.#onInterrupted()
  }
}

class ThinWatch {
  readonly watcher: MapWatcher<unknown>
  reader: ServerStreamReader<EntryChange<Uint8Array>> | undefined
  isStopped = false
  #revision = 0
  /** Undefined for a watch with `afterRevision`, which a gap ends. */
  #entries: Map<string, VersionedValue> | undefined

  constructor(watcher: MapWatcher<unknown>, start: WatchedEntries) {
    this.watcher = watcher
    this.#moveTo(start)
  }

  /** Revision 0 is that of an empty state, but also of all changes at feature level 1. */
  get #canResume(): boolean {
    return this.#revision !== 0 || !this.#entries?.size
  }

  deliver({ events, revision }: EventBatch<EntryChange<Uint8Array>>): void {
    for (const change of events) {
      const { key, value, isResync } = change
      this.#revision = change.revision
      if (value === undefined) this.#entries?.delete(key)
      else this.#entries?.set(key, { value: keptBytes(value), version: isResync ? 0 : change.revision })
      this.watcher.forward(change)
    }
    this.#revision = revision ?? this.#revision
  }

  /** Returns the handle of a stream that continues this watch. Undefined if a gap ends it. */
  async reopen(server: ServerCaller): Promise<number | undefined> {
    const { map, prefix } = this.watcher.request
    const args = { map, prefix, progress: true }
    try {
      const resumed = { ...args, afterRevision: this.#revision, entries: false }
      if (this.#canResume) return (await server.call<OpenedWatch>('map.watch', resumed)).handle
    } catch (error) {
      if (!hasCode(error, CsError.NOT_EXIST) && !hasCode(error, CsError.NOT_SUPPORTED)) throw error
    }
    if (this.#entries === undefined) {
      this.watcher.end(new RevisionUnavailableError(map, this.#revision))
      return undefined
    }
    const opened = await server.list<OpenedWatch>('map.watch', args)
    this.#resync(opened)
    return opened.handle
  }

  catchUp(table: MapTable): void {
    const { watcher } = this
    const { map, prefix } = watcher.request
    const missed = this.#canResume && table.revision !== 0 ? table.changesAfter(map, this.#revision) : undefined
    if (missed === undefined) this.#resync({ revision: table.revisionOf(map), entries: withPrefix(table, map, prefix) })
    else for (const change of missed) if (watcher.covers(change)) watcher.changed(change)
  }

  #resync(current: WatchedEntries): void {
    const { map } = this.watcher.request
    const [revision, before = new Map()] = [this.#revision, this.#entries]
    this.#moveTo(current)
    const differences = differencesOf(new Map([[map, before]]), new Map([[map, this.#entries ?? new Map()]]))
    // The changes of an earlier resync have no version, so only their values can be compared.
    const isChange = ({ before, after }: (typeof differences)[number]): boolean =>
      before?.version !== 0 || after === undefined || Buffer.compare(before.value, after.value) !== 0
    this.watcher.skipped(differences.filter(isChange), revision, current.revision)
  }

  #moveTo({ revision, entries }: WatchedEntries): void {
    this.#revision = revision
    if (this.watcher.request.afterRevision === undefined)
      this.#entries = new Map(entries.map(entry => [entry.key, entry]))
  }
}
