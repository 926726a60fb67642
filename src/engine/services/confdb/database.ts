// The object database of corosync 1.x, as a view of the configuration map and the stats map (spec: confdb 2). In: the
// reads and writes of clients, and changes of the maps. Out: writes to the map, notifications, and ConfdbError. Of
// several keys or objects with one name, only the first is in the map. It knows neither clients nor their messages.

import { CsError } from '../../../base/cs-errors.js'
import { ConfdbChange } from '../../../base/wire/confdb-ipc.js'
import { isKeyName, sameValue } from '../../config/map.js'
import type { RepeatedItem } from '../../config/repeated-sections.js'
import { PROGRAM_KEYS_MAX } from '../cmap/limits.js'
import { MapEvent, type MapTracker } from '../cmap/live-map.js'
import type { ProgramLiveMap, ProgramMap } from '../cmap/program-map.js'
import { endsWithTag, inFileOrder, STATS_PREFIXES, taggedPath } from './paths.js'
import {
  DEPTH_MAX,
  entryAfter,
  isEmpty,
  type KeySource,
  namesOf,
  ObjectTree,
  subtree,
  type TreeKey,
  type TreeListener,
  type TreeObject,
} from './tree.js'
import {
  adjustValue,
  ConfdbError,
  decodeValue,
  encodeValue,
  fromMapValue,
  refuse,
  sameBytes,
  settingOf,
  TYPE_ANY,
  toMapValue,
  type Value,
} from './values.js'

/** The maximum number of objects and keys that only confdb has. They may use as much memory as the map. */
export const LOCAL_ENTRIES_MAX = PROGRAM_KEYS_MAX

const NO_VALUE: Value = { type: TYPE_ANY, bytes: new Uint8Array(0) }

export interface DatabaseListener extends TreeListener {
  /** `change` is a ConfdbChange. */
  keyChanged(key: TreeKey, change: number): void
}

export class ObjectDatabase {
  readonly tree: ObjectTree
  readonly #map: ProgramLiveMap
  readonly #listener: DatabaseListener
  /** The keys of the tree, by their names in the configuration map. */
  readonly #mapped = new Map<string, TreeKey>()
  /** The paths of map keys that come from repeated sections of the file, and the keys that those have overwritten. */
  #placements = new Map<string, string>()
  #overwritten: TreeKey[] = []
  /** The map key that a client is writing. That request updates the tree and notifies, instead of the map's tracker. */
  #writing: string | undefined
  #valueTracker: MapTracker | undefined

  constructor(map: ProgramLiveMap, stats: ProgramMap, listener: DatabaseListener) {
    this.#map = map
    this.#listener = listener
    this.tree = new ObjectTree(listener)
    this.#mirror(map, '', this.#mapped)
    for (const prefix of STATS_PREFIXES) this.#mirror(stats, prefix, new Map())
  }

  /** Turns notifications of changed map values on or off. They cost a timer, which polls the map's counters. */
  trackValues(isOn: boolean): void {
    if (isOn) {
      const options = { mask: MapEvent.MODIFY, prefix: true }
      this.#valueTracker ??= this.#map.track('', ({ key }) => this.#modified(key), options)
    } else if (this.#valueTracker !== undefined) {
      this.#map.untrack(this.#valueTracker)
      this.#valueTracker = undefined
    }
  }

  /** Gives each repeated section of the file its own object. The map has merged them, and kept the last values. */
  setRepeatedItems(items: readonly RepeatedItem[]): void {
    const moved = new Set([...this.#placements.keys(), ...items.map(({ key }) => key)])
    for (const key of [...this.#overwritten, ...Array.from(moved, name => this.#mapped.get(name))]) {
      if (key === undefined || !key.object.keys.has(key)) continue
      if (key.source.kind === 'map') moved.add(key.source.key)
      this.#remove(key)
      this.tree.prune(key.object)
    }
    for (const name of moved) this.#mapped.delete(name)
    this.#placements = new Map(items.map(({ key, path }) => [key, path]))
    this.#overwritten = []
    for (const { key, path, text } of items) {
      const value = encodeValue({ type: 'str', value: text })
      if (this.#placements.get(key) === path) this.#follow(key)
      else this.#overwritten.push(this.#addAt(path, { kind: 'local', value }))
    }
    for (const name of moved) this.#follow(name)
  }

  createObject(parent: TreeObject, name: string): TreeObject {
    if (this.#map.isReadOnly(`${namesOf(parent)}${name}.`)) refuse(CsError.ACCESS)
    if (parent.depth >= DEPTH_MAX) refuse(CsError.NO_RESOURCES)
    this.#needRoom()
    const object = this.tree.addObject(parent, name, this.#freePath(parent, name))
    this.tree.pin(object)
    return object
  }

  /** Changes nothing if the object contains a read-only key. */
  destroyObject(object: TreeObject): void {
    const parent = object.parent ?? refuse(CsError.ACCESS)
    const keys = subtree(object).flatMap(each => [...each.keys].filter(key => key.source.kind === 'map'))
    for (const key of keys) this.#checkWritable(key)
    this.tree.removeObject(object, parent)
    this.#keep(parent)
    this.#deleteFromMap(keys)
    const successor = entryAfter(parent.children, 0, object.name)
    if (successor !== undefined && successor.path === undefined) this.#promoteObject(successor, parent)
  }

  /** The key with this name. `bytes` selects among duplicates; as in 1.4.10, it is ignored for a unique key. */
  key(object: TreeObject, name: string, bytes?: Uint8Array): TreeKey {
    const keys = [...object.keys].filter(key => key.name === name)
    const isMeant = (key: TreeKey): boolean =>
      bytes === undefined || keys.length === 1 || sameBytes(this.read(key).bytes, bytes)
    return keys.find(isMeant) ?? refuse(CsError.ACCESS)
  }

  read({ source }: TreeKey): Value {
    if (source.kind !== 'map') return source.value
    const { map, key, written } = source
    const stored = map.get(key)
    if (stored === undefined) return NO_VALUE
    return written !== undefined && sameValue(written.stored, stored) ? written.value : fromMapValue(key, stored)
  }

  /** A key that the daemon reads is always overwritten, because a duplicate would have no effect. */
  createKey(object: TreeObject, name: string, value: Value, ifExists: 'duplicate' | 'overwrite'): void {
    const names = namesOf(object) + name
    const setting = settingOf(names)
    const first = entryAfter(object.keys, 0, name)
    if (first !== undefined) this.#checkWritable(first)
    if (first !== undefined && (ifExists === 'overwrite' || setting !== undefined || names.startsWith('runtime.'))) {
      this.#write(first, value)
      this.#listener.keyChanged(first, ConfdbChange.created)
      return
    }
    if (this.#map.isReadOnly(names)) refuse(CsError.ACCESS)
    const mapKey = first === undefined ? this.#freeMapKey(object, name) : undefined
    // The daemon would ignore a setting in a duplicate object, or in a section that lacks its number.
    const isIgnored = mapKey === undefined || (setting?.cmap !== undefined && !endsWithTag(object.path ?? ''))
    if (setting !== undefined && isIgnored) refuse(CsError.NOT_SUPPORTED)
    if (mapKey === undefined) this.#needRoom()
    const key = this.tree.addKey(object, name, this.#store(mapKey, value))
    if (mapKey !== undefined) this.#mapped.set(mapKey, key)
    this.#listener.keyChanged(key, ConfdbChange.created)
  }

  /** The key keeps its type. */
  replaceKey(key: TreeKey, bytes: Uint8Array): void {
    this.#checkWritable(key)
    const before = this.read(key)
    if (sameBytes(before.bytes, bytes)) return
    this.#write(key, { type: before.type, bytes })
    this.#listener.keyChanged(key, ConfdbChange.replaced)
  }

  /** Returns the low 32 bits of the result. */
  adjustKey(key: TreeKey, step: number): number {
    const { value, count } = adjustValue(this.read(key), step)
    this.replaceKey(key, value.bytes)
    return count
  }

  deleteKey(key: TreeKey): void {
    this.#checkWritable(key)
    this.#remove(key)
    this.#keep(key.object)
    if (key.source.kind !== 'map') return
    const successor = entryAfter(key.object.keys, 0, key.name)
    if (successor === undefined || !this.#promoteKey(successor, key.source.key)) this.#deleteFromMap([key])
  }

  // ---- from the maps to the tree ------------------------------------------------------------------------------------

  #mirror(map: ProgramMap, prefix: string, index: Map<string, TreeKey>): void {
    const names: string[] = []
    for (let key = map.nextKey(prefix, undefined); key !== undefined; key = map.nextKey(prefix, key)) names.push(key)
    for (const name of inFileOrder(names)) this.#follow(name, map, index)
    const options = { mask: MapEvent.ADD | MapEvent.DELETE, prefix: true }
    map.track(prefix, ({ key }) => this.#follow(key, map, index), options)
  }

  /** Reads the map instead of its event, which is outdated if an earlier tracker has restored a deleted key. */
  #follow(name: string, map: ProgramMap = this.#map, index: Map<string, TreeKey> = this.#mapped): void {
    if (name === this.#writing) return
    const known = index.get(name)
    const exists = map.get(name) !== undefined
    if (exists && known === undefined) {
      const path = this.#pathOf(name)
      if (path !== undefined) index.set(name, this.#addAt(path, { kind: 'map', map, key: name }))
    } else if (!exists && known !== undefined) {
      index.delete(name)
      this.#remove(known)
      // A duplicate must not bring back a key that a cmap client has deleted.
      for (const key of known.object.keys) if (key.name === known.name && key.source.kind === 'local') this.#remove(key)
      this.tree.prune(known.object)
    }
  }

  #modified(name: string): void {
    const key = this.#mapped.get(name)
    if (key !== undefined && name !== this.#writing) this.#listener.keyChanged(key, ConfdbChange.replaced)
  }

  #pathOf(mapKey: string): string | undefined {
    return this.#placements.get(mapKey) ?? taggedPath(mapKey)
  }

  #addAt(path: string, source: KeySource): TreeKey {
    const key = this.tree.addKeyAt(path, source)
    this.#listener.keyChanged(key, ConfdbChange.created)
    return key
  }

  #remove(key: TreeKey): void {
    this.tree.removeKey(key)
    this.#listener.keyChanged(key, ConfdbChange.deleted)
  }

  // ---- from the tree to the map -------------------------------------------------------------------------------------

  #checkWritable({ source }: TreeKey): void {
    if (source.kind === 'local') return
    if (source.kind !== 'map' || source.map !== this.#map || this.#map.isReadOnly(source.key)) refuse(CsError.ACCESS)
  }

  #needRoom(): void {
    if (this.tree.localCount >= LOCAL_ENTRIES_MAX) refuse(CsError.NO_MEMORY)
  }

  /** An object that a confdb client has emptied stays, unless there is no room for it. */
  #keep(object: TreeObject): void {
    if (isEmpty(object) && this.tree.localCount < LOCAL_ENTRIES_MAX) this.tree.pin(object)
    else this.tree.prune(object)
  }

  #freePath(parent: TreeObject, name: string): string | undefined {
    if (parent.path === undefined || /[.#]/.test(name)) return undefined
    const path = `${parent.path}${name}.`
    return this.tree.hasPath(path) ? undefined : path
  }

  /** The unused map key that would appear under this name in this object, if there is one. */
  #freeMapKey({ path }: TreeObject, name: string): string | undefined {
    if (path === undefined || name.includes('.')) return undefined
    const key = path.replaceAll('#', '.') + name
    return isKeyName(key) && this.#pathOf(key) === path + name && !this.#mapped.has(key) ? key : undefined
  }

  #write(key: TreeKey, value: Value): void {
    this.tree.setSource(key, this.#store(key.source.kind === 'map' ? key.source.key : undefined, value))
  }

  /** Checks a value, and stores it under a map key or else locally. */
  #store(key: string | undefined, { type, bytes }: Value): KeySource {
    decodeValue({ type, bytes })
    const value: Value = { type, bytes: new Uint8Array(bytes) }
    if (key === undefined) return { kind: 'local', value }
    const stored = toMapValue(key, value, this.#map.get(key))
    this.#writing = key
    const result = this.#map.set(key, stored)
    this.#writing = undefined
    if (result !== CsError.OK) refuse(result)
    const shown = fromMapValue(key, stored)
    const isExact = shown.type === type && sameBytes(shown.bytes, bytes)
    return { kind: 'map', map: this.#map, key, written: isExact ? undefined : { value, stored } }
  }

  /** For keys that have left the tree. All leave the index first, because a service may react to the first delete. */
  #deleteFromMap(keys: readonly TreeKey[]): void {
    const names = keys.flatMap(({ source }) => (source.kind === 'map' ? [source.key] : []))
    for (const name of names) this.#mapped.delete(name)
    for (const name of names) this.#map.delete(name)
  }

  /** Moves a duplicate that has become the first of its name into the map. It stays local if the map refuses it. */
  #promoteKey(key: TreeKey, mapKey: string | undefined): boolean {
    if (mapKey === undefined || key.source.kind !== 'local') return false
    try {
      this.tree.setSource(key, this.#store(mapKey, key.source.value))
    } catch (error) {
      if (error instanceof ConfdbError) return false
      throw error
    }
    this.#mapped.set(mapKey, key)
    return true
  }

  #promoteObject(object: TreeObject, parent: TreeObject): void {
    const path = this.#freePath(parent, object.name)
    if (path === undefined) return
    this.tree.setPath(object, path)
    for (const key of object.keys) this.#promoteKey(key, this.#freeMapKey(object, key.name))
    for (const child of object.children) this.#promoteObject(child, object)
  }
}
