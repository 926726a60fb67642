// An entry of a map, and its layout in the pages of entry-store.ts. In and out: entries and packed bytes.

import { pooledCopy } from '../../base/pooled-bytes.js'
import { FieldPacker, FieldUnpacker } from '../../connection/codecs/packing.js'
import { type Owner, ownerKey } from '../claims/tickets.js'
import { ITEM_BYTES, utf8Length } from '../quota/size-limit.js'

export interface SharedEntry {
  readonly map: string
  readonly key: string
  readonly value: Uint8Array
  /** Unique, and at least the time of the write in microseconds. */
  readonly version: number
  readonly owner: Owner
  /** True if the entry is deleted when its owner leaves. */
  readonly isEphemeral: boolean
  /** The time to live at the write. 0 means no expiry. */
  readonly ttlMs: number
  /** The service time of the expiry, in microseconds. 0 without a TTL, and before feature level 4. */
  readonly expiresAt: number
}

/** An entry with the fields that differ between replicas. Its value is borrowed until the next change of any entry. */
export interface PlacedEntry extends SharedEntry {
  readonly mapId: number
  /** Increases in insertion order, from 1. */
  readonly position: number
  /** The end of the TTL on this host's clock, for an entry that was stored without a deadline. Otherwise 0. */
  readonly localDeadlineMs: number
}

/** The entries of a map with this key prefix are deleted, up to this position. */
export interface ClearedPrefix {
  readonly mapId: number
  readonly prefix: string
  readonly position: number
}

/** Changes of many entries that are in effect, but have not reached all records yet. Versions are inclusive. */
export interface PendingChanges {
  /** By owner: its ephemeral entries up to this version are deleted. */
  readonly departed: Map<string, number>
  readonly cleared: ClearedPrefix[]
  /** Entries up to `version` got their deadlines at the service time `time`. */
  readonly datings: { readonly version: number; readonly time: number }[]
}

const MICROS_PER_MS = 1000
const RecordFlag = { EPHEMERAL: 1, TTL: 2, LOCAL_DEADLINE: 4 } as const
const KEY = new FieldPacker()
const HEAD = new FieldPacker()

/** The size of an entry as the size limit counts it; 0 for an absent entry. */
export function entryBytes(map: string, key: string, entry: Pick<SharedEntry, 'value'> | undefined): number {
  return entry === undefined ? 0 : ITEM_BYTES + utf8Length(map) + utf8Length(key) + entry.value.length
}

/** The memory of an empty map: two records with its name. */
export function mapBytes(name: string): number {
  return ITEM_BYTES + 2 * utf8Length(name)
}

/** Returns a deadline, capped because a snapshot can hold only safe integers. */
export function entryDeadline(start: number, ttlMs: number): number {
  return Math.min(start + ttlMs * MICROS_PER_MS, Number.MAX_SAFE_INTEGER)
}

/** The value of the result never changes. */
export function copiedEntry(entry: PlacedEntry): PlacedEntry {
  return { ...entry, value: /* rule: reads-copy-values */ pooledCopy(entry.value) }
}

/** Starts a key with these numbers. It is valid until the next call. */
export function packKey(first: number, second?: number): FieldPacker {
  KEY.reset().uint(first)
  return second === undefined ? KEY : KEY.uint(second)
}

/** The part of a record that precedes the value. It is valid until the next call. */
export function packEntryHead(entry: SharedEntry, localDeadlineMs: number): Uint8Array {
  const { ttlMs, owner } = entry
  const ttlFlags = ttlMs === 0 ? 0 : RecordFlag.TTL | (localDeadlineMs === 0 ? 0 : RecordFlag.LOCAL_DEADLINE)
  HEAD.reset().uint(ttlFlags | (entry.isEphemeral ? RecordFlag.EPHEMERAL : 0))
  HEAD.uint(entry.version).uint(owner.nodeId).uint(owner.pid)
  if (ttlMs !== 0) HEAD.uint(ttlMs).uint(localDeadlineMs || entry.expiresAt)
  return HEAD.text(entry.key).finish()
}

export function unpackEntry(
  map: string,
  mapId: number,
  position: number,
  record: Uint8Array,
  pending: PendingChanges,
): PlacedEntry {
  const fields = new FieldUnpacker(record)
  const flags = fields.uint()
  const version = fields.uint()
  const owner = { nodeId: fields.uint(), pid: fields.uint() }
  const isEphemeral = (flags & RecordFlag.EPHEMERAL) !== 0
  const ttlMs = (flags & RecordFlag.TTL) === 0 ? 0 : fields.uint()
  const deadline = ttlMs === 0 ? 0 : fields.uint()
  const localDeadlineMs = (flags & RecordFlag.LOCAL_DEADLINE) === 0 ? 0 : deadline
  const expiresAt = localDeadlineMs === 0 ? deadline : pendingDeadline(version, ttlMs, pending)
  const key = fields.text()
  return {
    map,
    key,
    value: fields.rest(),
    version,
    owner,
    isEphemeral,
    ttlMs,
    expiresAt,
    mapId,
    position,
    localDeadlineMs,
  }
}

/** The version of an entry from before feature level 4 is the writer's wall clock, which may be ahead. */
function pendingDeadline(version: number, ttlMs: number, { datings }: PendingChanges): number {
  const dating = datings.find(each => version <= each.version)
  return dating === undefined ? 0 : entryDeadline(Math.min(version, dating.time), ttlMs)
}

export function isInClearedPrefix(
  entry: Pick<PlacedEntry, 'mapId' | 'key' | 'position'>,
  cleared: readonly ClearedPrefix[],
): boolean {
  const { mapId, key, position } = entry
  return cleared.some(each => each.mapId === mapId && position <= each.position && key.startsWith(each.prefix))
}

export function unlessDeleted(entry: PlacedEntry, { departed, cleared }: PendingChanges): PlacedEntry | undefined {
  // rule: prefix-clear-hides-entries
  if (cleared.length > 0 && isInClearedPrefix(entry, cleared)) return undefined
  if (!entry.isEphemeral || departed.size === 0) return entry
  // rule: departure-hides-entries
  if (entry.version <= (departed.get(ownerKey(entry.owner)) ?? -1)) return undefined
  return entry
}

/** The sums over a set of entries. */
export class EntryTotals {
  count: number
  /** As the size limit counts them. */
  bytes: number
  withTtl: number

  constructor(count = 0, bytes = 0, withTtl = 0) {
    this.count = count
    this.bytes = bytes
    this.withTtl = withTtl
  }

  static of(entry: SharedEntry): EntryTotals {
    return new EntryTotals(1, entryBytes(entry.map, entry.key, entry), entry.ttlMs === 0 ? 0 : 1)
  }

  static unpack(fields: FieldUnpacker): EntryTotals {
    return new EntryTotals(fields.uint(), fields.uint(), fields.uint())
  }

  add(other: EntryTotals, sign: 1 | -1): this {
    this.count += sign * other.count
    this.bytes += sign * other.bytes
    this.withTtl += sign * other.withTtl
    return this
  }

  pack(fields: FieldPacker): Uint8Array {
    if (this.count <= 0 || this.bytes <= 0 || this.withTtl < 0) throw new Error('the totals of a map are inconsistent')
    return fields.uint(this.count).uint(this.bytes).uint(this.withTtl).finish()
  }
}
