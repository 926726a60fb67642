// How far a watch on the coordination server has come, so that it can resume. For the resync after a gap, it remembers
// the entries under its prefix, because a restarted server does not know what it has reported.

import { keptBytes } from '../../base/pooled-bytes.js'
import type { EventBatch } from '../calls/protocol.js'
import type { ServerStreamReader } from '../server-connection/stream-reader.js'
import { isSameWrite } from '../state-machine/entry-work.js'
import type { VersionedValue } from './history.js'
import type { MapTable } from './state.js'
import type { EntryChange, KeyedValue, MapWatcher } from './watchers.js'

export interface WatchedEntries {
  readonly revision: number
  readonly entries: readonly KeyedValue[]
}

export class WatchCursor {
  readonly watcher: MapWatcher<unknown>
  reader: ServerStreamReader<EntryChange<Uint8Array>> | undefined
  isStopped = false
  revision = 0
  /** Undefined for a watch that a gap ends. */
  #entries: Map<string, VersionedValue> | undefined

  constructor(watcher: MapWatcher<unknown>, start: WatchedEntries) {
    this.watcher = watcher
    this.#moveTo(start)
  }

  /** Revision 0 is that of an empty state, but also of all changes at feature level 1. */
  get canResume(): boolean {
    return this.revision !== 0 || !this.#entries?.size
  }

  deliver({ events, revision }: EventBatch<EntryChange<Uint8Array>>): void {
    for (const change of events) {
      const { key, value, isResync } = change
      this.revision = change.revision
      if (value === undefined) this.#entries?.delete(key)
      else this.#entries?.set(key, { value: keptBytes(value), version: isResync ? 0 : change.revision })
      this.watcher.forward(change)
    }
    this.revision = revision ?? this.revision
  }

  catchUp(table: MapTable): void {
    const { watcher } = this
    const { map, prefix } = watcher.request
    const missed = this.canResume && table.revision !== 0 ? table.changesAfter(map, this.revision) : undefined
    if (missed === undefined)
      this.resync({ revision: table.revisionOf(map), entries: table.entries(map).values(prefix) })
    else for (const change of missed) watcher.changed(change)
  }

  resync(current: WatchedEntries): void {
    const { map } = this.watcher.request
    const old = this.#entries ?? new Map<string, VersionedValue>()
    const resync = this.watcher.skipped(this.revision, current.revision)
    this.#moveTo(current)
    for (const [key, before] of old) if (!this.#entries?.has(key)) resync.add({ map, key, before, after: undefined })
    const written = current.entries.filter(after => {
      const before = old.get(after.key)
      // The changes of an earlier resync have no version, so only their values can be compared.
      return before?.version === 0 ? Buffer.compare(before.value, after.value) !== 0 : !isSameWrite(before, after)
    })
    for (const after of written.sort((a, b) => a.version - b.version)) {
      resync.add({ map, key: after.key, before: old.get(after.key), after })
    }
    resync.end()
  }

  #moveTo({ revision, entries }: WatchedEntries): void {
    this.revision = revision
    if (this.watcher.canResync) this.#entries = new Map(entries.map(entry => [entry.key, entry]))
  }
}
