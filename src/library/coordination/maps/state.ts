// The replicated state machine of maps from string keys to opaque bytes. Inputs are commands in log order and departed
// owners; outputs are results and every change of an entry. Each write gets a version above all earlier ones, which
// clients use for compare-and-set. The state machine reads no local clock.
//
// docs/architecture.md explains how to add an operation.

import {
  type Decoded,
  decodeWith,
  encodeWith,
  listOf,
  REST,
  recordOf,
  TEXT,
  U32,
  U53,
  unknownCommand,
  variantOf,
} from '../../codecs/codecs.js'
import { keptBytes } from '../../codecs/pooled-bytes.js'
import { ITEM_BYTES, utf8Length } from '../state/size-limit.js'
import { type Owner, TicketBook } from '../state/tickets.js'
import { decodeMaps, encodeMaps, type SharedEntry } from './snapshot.js'

export type { SharedEntry }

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
  readonly isBookkeeping = COMMAND.hasKind('expire')
  readonly stored = { bytes: 0, growthOf: (command: Uint8Array): number => this.#growthOf(command) }
  readonly #changed: MapOutput
  readonly #onRestarted: (replicas: readonly Owner[]) => void
  #maps = new Map<string, Map<string, SharedEntry>>()
  readonly #ephemeral = new TicketBook<SharedEntry>()
  #version = 0

  constructor(changed: MapOutput, onRestarted: (replicas: readonly Owner[]) => void = () => {}) {
    this.#onRestarted = onRestarted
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

  prepareRestore(floorMicros: number): void {
    // rule: restore-drops-ephemeral
    this.left(this.#ephemeral.owners)
    // rule: restore-raises-versions
    this.#version = Math.max(this.#version, floorMicros)
  }

  restarted(replicas: readonly Owner[]): boolean {
    this.#onRestarted(replicas)
    return false
  }

  #growthOf(bytes: Uint8Array): number {
    const command = decodeWith(COMMAND, bytes)
    if (command.kind !== 'change' || (command.flags & Flag.DELETE) !== 0) return 0
    const before = this.find(command.map, command.key)
    if ((command.flags & Flag.EXPECTED) !== 0 && command.expected !== (before?.version ?? 0)) return 0
    return sizeOf(command) - (before === undefined ? 0 : sizeOf(before))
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
    if (before !== undefined) this.stored.bytes -= sizeOf(before)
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
    this.stored.bytes += sizeOf(entry)
  }

  snapshot(): Uint8Array {
    let count = 0
    for (const { size } of this.#maps.values()) count += size
    return encodeMaps(this.#version, this.#maps, count, this.stored.bytes - count * ITEM_BYTES)
  }

  /** Replaces the whole state and reports every entry that differs. */
  restore(snapshot: Uint8Array): void {
    const { lastVersion, entries } = decodeMaps(snapshot)
    const before = this.#maps
    this.#version = lastVersion
    this.#maps = new Map()
    this.#ephemeral.clear()
    this.stored.bytes = 0
    const added: SharedEntry[] = []
    for (const entry of entries) {
      const known = before.get(entry.map)?.get(entry.key)
      if (known?.version === entry.version) this.#add(known)
      else {
        this.#add(entry)
        added.push(entry)
      }
    }
    for (const map of before.values()) {
      for (const entry of map.values())
        if (this.find(entry.map, entry.key) === undefined) this.#changed(entry, undefined)
    }
    for (const entry of added) this.#changed(before.get(entry.map)?.get(entry.key), entry)
  }
}

function sizeOf({ map, key, value }: Pick<SharedEntry, 'map' | 'key' | 'value'>): number {
  return ITEM_BYTES + utf8Length(map) + utf8Length(key) + value.length
}
