// The snapshot format of the maps. The number of entries decides how long a restart takes, so entries are encoded field
// by field, and a decoded entry is a single object. In and out: entries and bytes. It does not know commands.
//
// Format 2 belongs to feature level 4. It adds a deadline to each entry that has a TTL, and ends with the history.

import { BYTES, encodeWith, listOf, optional, recordOf, TEXT, U53 } from '../../codecs/codecs.js'
import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import type { Owner, Ticket } from '../state/tickets.js'
import type { DroppedChanges, StoredChange } from './history.js'

export interface SharedEntry extends Ticket {
  readonly map: string
  readonly key: string
  readonly value: Uint8Array
  /**
   * The entry's version: at least the time of the write in microseconds. It is unique, so it is also the ticket number.
   */
  readonly version: number
  /** True if the entry is deleted when its owner leaves. */
  readonly isEphemeral: boolean
  /** The time to live at the write. 0 means no expiry. */
  readonly ttlMs: number
  /** The service time of the expiry, in microseconds. 0 without a TTL, and before feature level 4. */
  expiresAt: number
  readonly renewals: 0
}

export interface SavedHistory {
  readonly floor: number
  readonly changes: readonly Omit<StoredChange, 'bytes'>[]
  readonly dropped: DroppedChanges
}

export interface DecodedMaps {
  readonly lastVersion: number
  readonly entries: readonly SharedEntry[]
  readonly history: SavedHistory
}

const FIRST_FORMAT = 1
const TIMED_FORMAT = 2
const VALUE = optional(recordOf({ version: U53, value: BYTES }))
const HISTORY = recordOf({
  floor: U53,
  changes: listOf(recordOf({ revision: U53, map: TEXT, key: TEXT, before: VALUE, after: VALUE })),
  dropped: recordOf({ origin: optional(U53), maps: listOf(recordOf({ map: TEXT, revision: U53 })) }),
})
/** The header holds the format, the last entry version and the number of entries. */
const HEADER_BYTES = 16
/** The size of an entry's fixed fields, without its names and its value. */
const ENTRY_FIXED_BYTES = 40
const DEADLINE_BYTES = 8
/** Decoded values share blocks of this size. A block is freed when all of its entries have been replaced. */
const BLOCK_BYTES = 64 * 1024
/** A larger value gets a block of its own. */
const SHARED_VALUE_BYTES_MAX = 4096

/**
 * Encodes a snapshot, in format 1 if there is no `history`. `dataBytes` is the total length of names, keys and values.
 */
export function encodeMaps(
  lastVersion: number,
  maps: ReadonlyMap<string, ReadonlyMap<string, SharedEntry>>,
  count: number,
  dataBytes: number,
  history: SavedHistory | undefined,
): Uint8Array {
  const isTimed = history !== undefined
  const tail = isTimed ? encodeWith(HISTORY, history) : new Uint8Array()
  const fixedBytes = ENTRY_FIXED_BYTES + (isTimed ? DEADLINE_BYTES : 0)
  const fields = new FieldWriter(HEADER_BYTES + count * fixedBytes + dataBytes + tail.length)
  fields.u32(isTimed ? TIMED_FORMAT : FIRST_FORMAT)
  fields.u53(lastVersion)
  fields.u32(count)
  for (const entries of maps.values()) {
    for (const entry of entries.values()) {
      fields.text(entry.map)
      fields.text(entry.key)
      fields.bytes(entry.value)
      fields.u53(entry.version)
      fields.u32(entry.isEphemeral ? 1 : 0)
      fields.u53(entry.ttlMs)
      if (isTimed && entry.ttlMs !== 0) fields.u53(/* rule: deadline-in-snapshot */ entry.expiresAt)
      fields.u32(entry.owner.nodeId)
      fields.u32(entry.owner.pid)
    }
  }
  fields.raw(tail)
  return fields.finish()
}

/** Copies the values. Throws a RangeError for a malformed snapshot. */
export function decodeMaps(snapshot: Uint8Array): DecodedMaps {
  const fields = new FieldReader(snapshot)
  const format = fields.u32()
  const isTimed = format === TIMED_FORMAT
  if (!isTimed && format !== FIRST_FORMAT) {
    throw new RangeError(`the maps are of version ${format}, not ${FIRST_FORMAT} or ${TIMED_FORMAT}`)
  }
  const lastVersion = fields.u53()
  const shared = new SharedParts()
  const entries = fields.list(ENTRY_FIXED_BYTES, () => new DecodedEntry(fields, shared, isTimed))
  const history = isTimed
    ? HISTORY.read(fields)
    : { floor: lastVersion, changes: [], dropped: { origin: lastVersion, maps: [] } }
  checkRead(fields)
  return { lastVersion, entries, history }
}

/** The parts that the entries of one snapshot share. */
class SharedParts {
  /** The name of the previous entry's map. */
  map = ''
  block = new Uint8Array()
  usedBytes = 0
  /** The latest owner on each node. */
  readonly owners = new Map<number, Owner>()
}

/**
 * An entry from a snapshot. Its value's view is created on demand; keeping it would double a restore's time and memory.
 */
class DecodedEntry implements SharedEntry {
  readonly map: string
  readonly key: string
  readonly version: number
  readonly isEphemeral: boolean
  readonly ttlMs: number
  expiresAt: number
  readonly owner: Owner
  readonly #block: Uint8Array
  readonly #start: number
  readonly #end: number

  constructor(fields: FieldReader, shared: SharedParts, isTimed: boolean) {
    const map = fields.text()
    if (map !== shared.map) shared.map = map
    this.map = shared.map
    this.key = fields.text()
    const value = fields.bytes()
    if (value.length > SHARED_VALUE_BYTES_MAX) {
      this.#block = new Uint8Array(value)
      this.#start = 0
    } else {
      if (shared.usedBytes + value.length > shared.block.length) {
        shared.block = new Uint8Array(BLOCK_BYTES)
        shared.usedBytes = 0
      }
      this.#block = shared.block
      this.#start = shared.usedBytes
      shared.block.set(value, shared.usedBytes)
      shared.usedBytes += value.length
    }
    this.#end = this.#start + value.length
    this.version = fields.u53()
    this.isEphemeral = fields.u32() === 1
    this.ttlMs = fields.u53()
    this.expiresAt = isTimed && this.ttlMs !== 0 ? fields.u53() : 0
    const nodeId = fields.u32()
    const pid = fields.u32()
    const known = shared.owners.get(nodeId)
    this.owner = known?.pid === pid ? known : { nodeId, pid }
    if (this.owner !== known) shared.owners.set(nodeId, this.owner)
  }

  get value(): Uint8Array {
    return this.#block.subarray(this.#start, this.#end)
  }

  get number(): number {
    return this.version
  }

  get renewals(): 0 {
    return 0
  }
}
