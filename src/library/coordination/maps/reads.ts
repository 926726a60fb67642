// Reads of one entry and of one page. In: checked arguments. Out: entries that have not expired, with values as bytes.

import type { ScanTurn } from '../common/event-sink.js'
import type { VersionedValue } from './history.js'
import type { PageOptions } from './options.js'
import type { MapService } from './service.js'
import type { MapTable, SharedEntry } from './state.js'
import type { KeyedValue } from './watchers.js'

const PAGE_ENTRIES_DEFAULT = 100

export interface FoundEntry extends VersionedValue {
  /** The remaining time to live. */
  readonly ttlMs: number | undefined
  readonly ephemeral: boolean
}

export interface StoredPage {
  readonly entries: readonly KeyedValue[]
  readonly next: string | undefined
}

export function findMapEntry(
  maps: MapService,
  map: string,
  key: string,
  local: boolean,
  turn?: ScanTurn,
): Promise<FoundEntry | undefined> {
  return maps.replica.query(
    async server => {
      const entry = await server.call<FoundEntry | { readonly value?: undefined }>('map.get', { map, key, local })
      return entry.value === undefined ? undefined : entry
    },
    () => findInCopy(maps, map, key, local, turn),
  )
}

export function hasMapEntry(maps: MapService, map: string, key: string, local: boolean): Promise<boolean> {
  return maps.replica.query(
    async server => (await server.call('map.has', { map, key, local })).exists === true,
    async () => (await findInCopy(maps, map, key, local)) !== undefined,
  )
}

export function readPage(maps: MapService, map: string, options: PageOptions, turn?: ScanTurn): Promise<StoredPage> {
  const { prefix, after, limit, local } = options
  return maps.replica.query(
    server => server.list<StoredPage>('map.page', { map, prefix, after, limit, local }),
    () => pageOfCopy(maps, map, options, turn),
  )
}

async function findInCopy(
  maps: MapService,
  map: string,
  key: string,
  isLocal: boolean,
  turn?: ScanTurn,
): Promise<FoundEntry | undefined> {
  const table = await maps.settled(table => [table.find(map, key)], isLocal, turn)
  const entry = table.find(map, key)
  if (entry === undefined || !maps.isVisible(table, entry, isLocal)) return undefined
  const { value, version, ttlMs, expiresAt, isEphemeral } = entry
  // A replica that has closed since the read has no clock.
  const now = expiresAt === 0 ? undefined : (maps.replica.now() ?? table.timeMicros)
  const leftMs = now === undefined ? ttlMs : Math.min(ttlMs, Math.ceil((expiresAt - now) / 1000))
  return { value, version, ttlMs: ttlMs === 0 ? undefined : Math.max(1, leftMs), ephemeral: isEphemeral }
}

async function pageOfCopy(maps: MapService, map: string, options: PageOptions, turn?: ScanTurn): Promise<StoredPage> {
  const [prefix, after] = [options.prefix ?? '', options.after ?? undefined]
  const limit = options.limit ?? PAGE_ENTRIES_DEFAULT
  const isLocal = options.local === true
  // Read one extra entry to find out whether there is a next page.
  const select = (table: MapTable): readonly SharedEntry[] => {
    const entries: SharedEntry[] = []
    for (const entry of table.sorted(map, after !== undefined && after > prefix ? after : prefix)) {
      if (entries.length > limit || !entry.key.startsWith(prefix)) break
      if (entry.key !== after && maps.isVisible(table, entry, isLocal)) entries.push(entry)
    }
    return entries
  }
  const entries = select(await maps.settled(select, isLocal, turn))
  return { entries: entries.slice(0, limit), next: entries.length > limit ? entries[limit - 1]!.key : undefined }
}
