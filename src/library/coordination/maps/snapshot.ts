// The snapshot format of the maps. The number of entries decides how long a restart takes, so entries are encoded field
// by field, and a decoded entry is a single object. In and out: entries and bytes. It does not know commands.

import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import type { Owner, Ticket } from '../state/tickets.js'

export interface SharedEntry extends Ticket {
  readonly map: string
  readonly key: string
  readonly value: Uint8Array
  /** At least the writer's wall-clock time in microseconds. Unique, and therefore also used as the ticket number. */
  readonly version: number
  /** True if the entry is deleted when its owner leaves. */
  readonly isEphemeral: boolean
  /** 0 means no expiry. */
  readonly ttlMs: number
  readonly renewals: 0
}

const FORMAT = 1
/** The format, the last version of an entry, and the number of entries. */
const HEADER_BYTES = 16
/** The fields of an entry, without its names and its value. */
const ENTRY_FIXED_BYTES = 40
/** Decoded values share blocks of this size. A block is freed when all of its entries have been replaced. */
const BLOCK_BYTES = 64 * 1024
/** A larger value gets a block of its own. */
const SHARED_VALUE_BYTES_MAX = 4096

/** `dataBytes`: the total length of the names, keys and values. */
export function encodeMaps(
  lastVersion: number,
  maps: ReadonlyMap<string, ReadonlyMap<string, SharedEntry>>,
  count: number,
  dataBytes: number,
): Uint8Array {
  const fields = new FieldWriter(HEADER_BYTES + count * ENTRY_FIXED_BYTES + dataBytes)
  fields.u32(FORMAT)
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
      fields.u32(entry.owner.nodeId)
      fields.u32(entry.owner.pid)
    }
  }
  return fields.finish()
}

/** Copies the values. Throws a RangeError for a malformed snapshot. */
export function decodeMaps(snapshot: Uint8Array): { readonly lastVersion: number; readonly entries: SharedEntry[] } {
  const fields = new FieldReader(snapshot)
  const format = fields.u32()
  if (format !== FORMAT) throw new RangeError(`the maps are of version ${format}, not ${FORMAT}`)
  const lastVersion = fields.u53()
  const shared = new SharedParts()
  const entries = fields.list(ENTRY_FIXED_BYTES, () => new DecodedEntry(fields, shared))
  checkRead(fields)
  return { lastVersion, entries }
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

/** It creates the view of its value on demand: a retained view would double the time and the memory of a restore. */
class DecodedEntry implements SharedEntry {
  readonly map: string
  readonly key: string
  readonly version: number
  readonly isEphemeral: boolean
  readonly ttlMs: number
  readonly owner: Owner
  readonly #block: Uint8Array
  readonly #start: number
  readonly #end: number

  constructor(fields: FieldReader, shared: SharedParts) {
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
