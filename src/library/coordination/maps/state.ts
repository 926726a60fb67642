// The replicated state machine of maps from string keys to opaque bytes. Inputs are commands in log order and departed
// owners; outputs are results and every change of an entry. Each write gets a version above all earlier ones, which
// clients use for compare-and-set. The state machine reads no local clock.
//
// docs/architecture.md explains how to add an operation.

import {
  BYTES,
  type Decoded,
  decodeWith,
  encodeWith,
  listOf,
  REST,
  recordOf,
  STRICT_FLAG,
  TEXT,
  U32,
  U53,
  unknownCommand,
  variantOf,
  versioned,
} from '../../codecs/codecs.js'
import { keptBytes } from '../../codecs/pooled-bytes.js'
import { OWNER, type Owner, type Ticket, TicketBook } from '../state/tickets.js'

export interface SharedEntry extends Ticket {
  readonly map: string
  readonly key: string
  readonly value: Uint8Array
  /** Unique, and therefore also used as the ticket number. */
  readonly version: number
  /** True if the entry is deleted when its owner leaves. */
  readonly isEphemeral: boolean
  /** 0 means no expiry. */
  readonly ttlMs: number
  readonly renewals: 0
}

/** The precondition of a change: the entry's current version, 0 if it must be absent, or 'any' for none. */
export type Expected = number | 'any'

export interface MapChangeRequest {
  readonly map: string
  readonly key: string
  /** Undefined deletes the entry. */
  readonly value: Uint8Array | undefined
  readonly expected: Expected
  readonly isEphemeral: boolean
  readonly ttlMs: number
  /** The owner's wall-clock time in microseconds. */
  readonly clock: number
}

/** `version` is that of the entry after the command; 0 if it is absent. */
export interface MapAnswer {
  readonly isDone: boolean
  readonly version: number
}

/** Called for each change, in order. `after` is undefined for a deleted entry. */
export type MapOutput = (before: SharedEntry | undefined, after: SharedEntry | undefined) => void

const Flag = { DELETE: 1, EXPECTED: 2, EPHEMERAL: 4 } as const
const CHANGE = recordOf({ flags: U32, map: TEXT, key: TEXT, expected: U53, ttlMs: U53, clock: U53, value: REST })
const ENTRY_VERSION = recordOf({ map: TEXT, key: TEXT, version: U53 })
const COMMAND = variantOf(
  {
    change: [1, CHANGE],
    clear: [2, recordOf({ map: TEXT })],
    expire: [3, recordOf({ entries: listOf(ENTRY_VERSION) })],
  },
  unknownCommand,
)

const ENTRY = recordOf({
  map: TEXT,
  key: TEXT,
  value: BYTES,
  version: U53,
  isEphemeral: STRICT_FLAG,
  ttlMs: U53,
  owner: OWNER,
})
const SNAPSHOT = versioned(1, 'the maps', recordOf({ lastVersion: U53, entries: listOf(ENTRY) }))

const NO_VALUE = new Uint8Array()

export function encodeMapCommand(command: Decoded<typeof COMMAND>): Uint8Array {
  return encodeWith(COMMAND, command)
}

export function changeCommand({ map, key, value, expected, isEphemeral, ttlMs, clock }: MapChangeRequest): Uint8Array {
  const isExpected = expected !== 'any'
  return encodeMapCommand({
    kind: 'change',
    flags:
      (value === undefined ? Flag.DELETE : 0) | (isExpected ? Flag.EXPECTED : 0) | (isEphemeral ? Flag.EPHEMERAL : 0),
    map,
    key,
    expected: isExpected ? expected : 0,
    ttlMs,
    clock,
    value: value ?? NO_VALUE,
  })
}

export function clearCommand(map: string): Uint8Array {
  return encodeMapCommand({ kind: 'clear', map })
}

/** Sent by any replica. Deletes entries whose TTL has elapsed, unless they have been replaced since. */
export function expireEntriesCommand(entries: readonly SharedEntry[]): Uint8Array {
  return encodeMapCommand({ kind: 'expire', entries })
}

export class MapTable {
  readonly #changed: MapOutput
  readonly #maps = new Map<string, Map<string, SharedEntry>>()
  readonly #ephemeral = new TicketBook<SharedEntry>()
  #version = 0

  constructor(changed: MapOutput) {
    this.#changed = changed
  }

  get names(): readonly string[] {
    return [...this.#maps.keys()]
  }

  /** In insertion order. */
  entries(map: string): ReadonlyMap<string, SharedEntry> {
    return this.#maps.get(map) ?? new Map()
  }

  find(map: string, key: string): SharedEntry | undefined {
    return this.#maps.get(map)?.get(key)
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): MapAnswer {
    const command = decodeWith(COMMAND, bytes)
    switch (command.kind) {
      case 'change':
        return this.#change(command, owner)
      case 'clear':
        return this.#delete([...this.entries(command.map).values()])
      case 'expire':
        return this.#delete(command.entries.flatMap(entry => this.#findVersion(entry) ?? []))
    }
  }

  /** Deletes the ephemeral entries of owners that have left. */
  left(owners: readonly Owner[]): void {
    // rule: delete-ephemeral-entries
    for (const entry of this.#ephemeral.of(owners)) this.#replace(entry, undefined)
  }

  #change(request: Decoded<typeof CHANGE>, owner: Owner): MapAnswer {
    const { flags, map, key, expected, ttlMs, clock } = request
    const before = this.find(map, key)
    const version = before?.version ?? 0
    // rule: compare-version
    if ((flags & Flag.EXPECTED) !== 0 && expected !== version) return { isDone: false, version }
    if ((flags & Flag.DELETE) !== 0) {
      if (before !== undefined) this.#replace(before, undefined)
      return { isDone: before !== undefined, version: 0 }
    }
    // Versions follow the wall clock, so they keep increasing even after all nodes have lost their state.
    const number = Math.max(this.#version + 1, clock)
    this.#version = number
    const value = keptBytes(request.value)
    const isEphemeral = (flags & Flag.EPHEMERAL) !== 0
    this.#replace(before, { map, key, value, version: number, number, owner, isEphemeral, ttlMs, renewals: 0 })
    return { isDone: true, version: number }
  }

  #delete(entries: readonly SharedEntry[]): MapAnswer {
    for (const entry of entries) this.#replace(entry, undefined)
    return { isDone: entries.length > 0, version: 0 }
  }

  #findVersion({ map, key, version }: Decoded<typeof ENTRY_VERSION>): SharedEntry | undefined {
    const entry = this.find(map, key)
    return entry?.version === version ? entry : undefined
  }

  #replace(before: SharedEntry | undefined, after: SharedEntry | undefined): void {
    if (before?.isEphemeral) this.#ephemeral.delete(before)
    if (after !== undefined) this.#add(after)
    else if (before !== undefined) {
      const entries = this.#maps.get(before.map)
      entries?.delete(before.key)
      if (entries?.size === 0) this.#maps.delete(before.map)
    }
    this.#changed(before, after)
  }

  #add(entry: SharedEntry): void {
    const entries = this.#maps.get(entry.map)
    if (entries === undefined) this.#maps.set(entry.map, new Map([[entry.key, entry]]))
    else entries.set(entry.key, entry)
    if (entry.isEphemeral) this.#ephemeral.add(entry)
  }

  snapshot(): Uint8Array {
    const entries = [...this.#maps.values()].flatMap(map => [...map.values()])
    return encodeWith(SNAPSHOT, { lastVersion: this.#version, entries })
  }

  /** Replaces the whole state and reports every entry that differs. */
  restore(snapshot: Uint8Array): void {
    const saved = decodeWith(SNAPSHOT, snapshot)
    const entries = saved.entries.map(restoredEntry)
    const before = new Map(this.#maps)
    this.#version = saved.lastVersion
    this.#maps.clear()
    this.#ephemeral.clear()
    for (const entry of entries) {
      const known = before.get(entry.map)?.get(entry.key)
      this.#add(known?.version === entry.version ? known : entry)
    }
    for (const map of before.values()) {
      for (const entry of map.values())
        if (this.find(entry.map, entry.key) === undefined) this.#changed(entry, undefined)
    }
    for (const entry of entries) {
      const known = before.get(entry.map)?.get(entry.key)
      if (known?.version !== entry.version) this.#changed(known, entry)
    }
  }
}

function restoredEntry({ map, key, value, version, owner, isEphemeral, ttlMs }: Decoded<typeof ENTRY>): SharedEntry {
  return { map, key, value, version, number: version, owner, isEphemeral, ttlMs, renewals: 0 }
}
