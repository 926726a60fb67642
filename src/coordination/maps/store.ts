// The interface between maps and their state. local.ts implements it on a copy in this process, and remote.ts with
// calls to the coordination server. Arguments are checked, values are bytes, and no read returns an expired entry.

import type { DataAccess, StoreAccess } from '../service/store-access.js'
import type { VersionedValue } from './history.js'
import type { PageOptions } from './options.js'
import type { KeyedValue, MapTracking, WatchRequest } from './watchers.js'
import type { MAP_WRITES } from './writes.js'

export interface FoundEntry extends VersionedValue {
  /** The remaining time to live. */
  readonly ttlMs: number | undefined
  readonly ephemeral: boolean
}

export type PageRequest = { readonly [Name in keyof PageOptions]: PageOptions[Name] | undefined }

export interface StoredPage {
  readonly entries: readonly KeyedValue[]
  readonly next: string | undefined
}

/** Returns an entry without contacting other nodes. After a conflict, it returns the newer entry. */
export type EntryReader = () => Promise<VersionedValue | undefined>

/** With `mayBeStale`, a read contacts no other node. */
export interface MapStore {
  get(map: string, key: string, mayBeStale: boolean): Promise<FoundEntry | undefined>
  has(map: string, key: string, mayBeStale: boolean): Promise<boolean>
  size(map: string, prefix: string, mayBeStale: boolean): Promise<number>
  /** The entries with that key prefix, in insertion order. */
  entries(map: string, prefix: string, mayBeStale: boolean): Promise<readonly KeyedValue[]>
  page(map: string, options: PageRequest): Promise<StoredPage>
  /** Brings the state up to date for a compare-and-set loop. `isQueued`: other loops on that key may run first. */
  beginUpdate(map: string, key: string, isQueued: boolean): Promise<EntryReader>
  watch<Value>(request: WatchRequest<Value>): Promise<MapTracking<Value>>
  /** Continues the interrupted watches, whichever store they began on. Some may remain. */
  resumeWatches(): Promise<void>
}

export type MapAccess = StoreAccess<MapStore, typeof MAP_WRITES>
export type MapCalls = DataAccess<MapStore, typeof MAP_WRITES>
