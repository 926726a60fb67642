// Maps from names to bytes, as a state machine. In: commands in their order, owners that have left. Out: answers, and
// each change of an entry. Each change gives the entry a higher version than all before it, so that a program can ask
// for a change of what it has seen. Must not know: what the bytes mean, clocks of this host.

import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import { keptBytes } from '../../codecs/pooled-bytes.js'
import { type Owner, readOwner, type Ticket, TicketBook, writeOwner } from '../state/tickets.js'

export interface SharedEntry extends Ticket {
  readonly map: string
  readonly key: string
  readonly value: Uint8Array
  /** Also its number: each is used once. */
  readonly version: number
  /** It ends with the program that has set it. */
  readonly isEphemeral: boolean
  /** How long it stays; 0 for ever. */
  readonly ttlMs: number
  readonly renewals: 0
}

/** What must be there for a change: any entry, the one with that version, or none (0). */
export type Expected = number | 'any'

export interface MapChangeRequest {
  readonly map: string
  readonly key: string
  /** Undefined: the entry is deleted. */
  readonly value: Uint8Array | undefined
  readonly expected: Expected
  readonly isEphemeral: boolean
  readonly ttlMs: number
  /** The time of day at the owner, in microseconds. */
  readonly clock: number
}

/** `version`: of the entry that is there now; 0 for none. */
export interface MapAnswer {
  readonly isDone: boolean
  readonly version: number
}

/** In order. `after` is undefined for an entry that has gone. */
export type MapOutput = (before: SharedEntry | undefined, after: SharedEntry | undefined) => void

const Command = { CHANGE: 1, CLEAR: 2, EXPIRE: 3 } as const
const Flag = { DELETE: 1, EXPECTED: 2, EPHEMERAL: 4 } as const
const VERSION = 1
/** Of an entry in a snapshot: map, key, value, version, flag, time to live, owner. */
const ENTRY_LEAST_BYTES = 4 + 4 + 4 + 8 + 4 + 8 + 8

export function changeCommand(request: MapChangeRequest): Uint8Array {
  const { value, expected, isEphemeral } = request
  const fields = new FieldWriter()
  const isExpected = expected !== 'any'
  const flags = (value === undefined ? Flag.DELETE : 0) | (isExpected ? Flag.EXPECTED : 0)
  fields.u32(Command.CHANGE)
  fields.u32(flags | (isEphemeral ? Flag.EPHEMERAL : 0))
  fields.text(request.map)
  fields.text(request.key)
  fields.u53(isExpected ? expected : 0)
  fields.u53(request.ttlMs)
  fields.u53(request.clock)
  fields.raw(value ?? new Uint8Array())
  return fields.finish()
}

export function clearCommand(map: string): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Command.CLEAR)
  fields.text(map)
  return fields.finish()
}

/** By anyone: the time of these entries has passed, if they are still there. */
export function expireEntriesCommand(entries: readonly SharedEntry[]): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Command.EXPIRE)
  fields.list(entries, ({ map, key, version }) => {
    fields.text(map)
    fields.text(key)
    fields.u53(version)
  })
  return fields.finish()
}

export class MapTable {
  readonly #changed: MapOutput
  readonly #maps = new Map<string, Map<string, SharedEntry>>()
  /** Entries that end with their owners. */
  readonly #ephemeral = new TicketBook<SharedEntry>()
  #version = 0

  constructor(changed: MapOutput) {
    this.#changed = changed
  }

  get names(): readonly string[] {
    return [...this.#maps.keys()]
  }

  /** In the order in which the keys were first set. */
  entries(map: string): ReadonlyMap<string, SharedEntry> {
    return this.#maps.get(map) ?? new Map()
  }

  find(map: string, key: string): SharedEntry | undefined {
    return this.#maps.get(map)?.get(key)
  }

  /** Throws for what is no command. All replicas do, so nothing changes. */
  apply(command: Uint8Array, owner: Owner): MapAnswer {
    const fields = new FieldReader(command)
    const kind = fields.u32()
    switch (kind) {
      case Command.CHANGE:
        return this.#change(fields, owner)
      case Command.CLEAR:
        return this.#delete([...this.entries(fields.text()).values()], fields)
      case Command.EXPIRE:
        return this.#delete(this.#readExpired(fields), fields)
      default:
        throw new RangeError(`unknown command: ${kind}`)
    }
  }

  /** These owners have gone, with what was to end with them. */
  left(owners: readonly Owner[]): void {
    for (const entry of this.#ephemeral.of(owners)) this.#replace(entry, undefined)
  }

  #change(fields: FieldReader, owner: Owner): MapAnswer {
    const flags = fields.u32()
    const map = fields.text()
    const key = fields.text()
    const expected = fields.u53()
    const ttlMs = fields.u53()
    const clock = fields.u53()
    const value = keptBytes(fields.rest())
    checkRead(fields)
    const before = this.find(map, key)
    const version = before?.version ?? 0
    if ((flags & Flag.EXPECTED) !== 0 && expected !== version) return { isDone: false, version }
    if ((flags & Flag.DELETE) !== 0) {
      if (before !== undefined) this.#replace(before, undefined)
      return { isDone: before !== undefined, version: 0 }
    }
    // Versions follow the time of day, so that they rise even after all nodes have lost their memory.
    const number = Math.max(this.#version + 1, clock)
    this.#version = number
    const isEphemeral = (flags & Flag.EPHEMERAL) !== 0
    this.#replace(before, { map, key, value, version: number, number, owner, isEphemeral, ttlMs, renewals: 0 })
    return { isDone: true, version: number }
  }

  #delete(entries: readonly SharedEntry[], fields: FieldReader): MapAnswer {
    checkRead(fields)
    for (const entry of entries) this.#replace(entry, undefined)
    return { isDone: entries.length > 0, version: 0 }
  }

  #readExpired(fields: FieldReader): readonly SharedEntry[] {
    return fields
      .list(4 + 4 + 8, () => {
        const entry = this.find(fields.text(), fields.text())
        return fields.u53() === entry?.version ? entry : undefined
      })
      .flatMap(entry => entry ?? [])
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
    const fields = new FieldWriter()
    fields.u32(VERSION)
    fields.u53(this.#version)
    const entries = [...this.#maps.values()].flatMap(map => [...map.values()])
    fields.list(entries, entry => {
      fields.text(entry.map)
      fields.text(entry.key)
      fields.bytes(entry.value)
      fields.u53(entry.version)
      fields.u32(entry.isEphemeral ? 1 : 0)
      fields.u53(entry.ttlMs)
      writeOwner(fields, entry.owner)
    })
    return fields.finish()
  }

  /** Replaces everything, and tells what is different. */
  restore(snapshot: Uint8Array): void {
    const fields = new FieldReader(snapshot)
    const formatVersion = fields.u32()
    if (formatVersion !== VERSION) throw new RangeError(`the maps are of version ${formatVersion}, not ${VERSION}`)
    const last = fields.u53()
    const entries = fields.list(ENTRY_LEAST_BYTES, () => readEntry(fields))
    checkRead(fields)
    const before = new Map(this.#maps)
    this.#version = last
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

function readEntry(fields: FieldReader): SharedEntry {
  const map = fields.text()
  const key = fields.text()
  const value = fields.bytes().slice()
  const version = fields.u53()
  const isEphemeral = fields.u32() === 1
  const ttlMs = fields.u53()
  return { map, key, value, version, number: version, isEphemeral, ttlMs, owner: readOwner(fields), renewals: 0 }
}
