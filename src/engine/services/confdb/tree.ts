// The structure that confdb adds to the flat maps: objects with handles, and keys in the order of their creation (spec:
// confdb 2). In: objects and keys to add and remove. Out: notifications of objects. It neither reads nor writes a map.

import { CONFDB_ROOT } from '../../../base/wire/confdb-ipc.js'
import type { MapValue } from '../../config/map.js'
import type { ProgramMap } from '../cmap/program-map.js'
import { IMPLIED_KEYS, withoutTags } from './paths.js'
import { encodeValue, type Value } from './values.js'

/** The maximum depth of an object, twice that of the daemon's own. It bounds the objects that one map key causes. */
export const DEPTH_MAX = 16

export interface TreeEntry {
  /** Higher for newer entries, so that a cursor keeps its position when entries come and go. */
  readonly serial: number
  readonly name: string
}

export interface TreeObject extends TreeEntry {
  readonly handle: bigint
  readonly parent: TreeObject | undefined
  readonly depth: number
  readonly children: Set<TreeObject>
  readonly keys: Set<TreeKey>
  /** The tagged path, with a final dot. Undefined if the map has no name for the object, as for a duplicate. */
  path: string | undefined
}

export interface TreeKey extends TreeEntry {
  readonly object: TreeObject
  source: KeySource
}

export type KeySource =
  | {
      readonly kind: 'map'
      readonly map: ProgramMap
      readonly key: string
      /** The written value, if the map has it in another form. It is valid while the map's value equals `stored`. */
      readonly written?: { readonly value: Value; readonly stored: MapValue } | undefined
    }
  /** Only confdb has a local key, such as a duplicate. An implied key follows from its object's path. */
  | { readonly kind: 'local' | 'implied'; readonly value: Value }

export interface TreeListener {
  objectCreated(object: TreeObject, parent: TreeObject): void
  objectDestroyed(object: TreeObject, parent: TreeObject): void
}

export class ObjectTree {
  readonly root: TreeObject
  readonly #listener: TreeListener
  readonly #byHandle = new Map<bigint, TreeObject>()
  readonly #byPath = new Map<string, TreeObject>()
  /** Local keys, and objects that exist even while they are empty. */
  readonly #local = new Set<TreeEntry>()
  #serial = 0

  constructor(listener: TreeListener) {
    this.#listener = listener
    this.root = this.addObject(undefined, 'parent', '')
  }

  /** The number of entries that do not follow from the maps. */
  get localCount(): number {
    return this.#local.size
  }

  /** Handles are never reused, so that of a destroyed object matches nothing. */
  object(handle: bigint): TreeObject | undefined {
    return this.#byHandle.get(handle)
  }

  hasPath(path: string): boolean {
    return this.#byPath.has(path)
  }

  setPath(object: TreeObject, path: string): void {
    object.path = path
    this.#byPath.set(path, object)
  }

  addObject(parent: TreeObject | undefined, name: string, path: string | undefined): TreeObject {
    const serial = ++this.#serial
    const handle = parent === undefined ? CONFDB_ROOT : BigInt(serial)
    const depth = parent === undefined ? 0 : parent.depth + 1
    const object: TreeObject = { serial, name, handle, parent, depth, children: new Set(), keys: new Set(), path }
    this.#byHandle.set(handle, object)
    if (path !== undefined) this.setPath(object, path)
    for (const [form, key, type] of IMPLIED_KEYS) {
      const text = form.exec(path ?? '')?.[1]
      if (text === undefined) continue
      const value = encodeValue(type === 'str' ? { type, value: text } : { type, value: Number(text) })
      this.addKey(object, key, { kind: 'implied', value })
    }
    if (parent === undefined) return object
    parent.children.add(object)
    this.#listener.objectCreated(object, parent)
    return object
  }

  /** Keeps an object when it becomes empty. */
  pin(object: TreeObject): void {
    this.#local.add(object)
  }

  /** Removes an object with all that it contains. As in 1.4, there is one notification. */
  removeObject(object: TreeObject, parent: TreeObject): void {
    parent.children.delete(object)
    for (const each of subtree(object)) {
      this.#byHandle.delete(each.handle)
      if (each.path !== undefined) this.#byPath.delete(each.path)
      this.#local.delete(each)
      for (const key of each.keys) this.removeKey(key)
    }
    this.#listener.objectDestroyed(object, parent)
  }

  /** Removes an object and its ancestors, as far as they existed only for keys that are gone. */
  prune(object: TreeObject): void {
    const { parent } = object
    if (parent === undefined || this.#local.has(object) || !isEmpty(object)) return
    this.removeObject(object, parent)
    this.prune(parent)
  }

  addKey(object: TreeObject, name: string, source: KeySource): TreeKey {
    const key: TreeKey = { serial: ++this.#serial, name, object, source }
    object.keys.add(key)
    this.setSource(key, source)
    return key
  }

  /** Adds a key with the objects that lead to it. Beyond the maximum depth, the rest of the path is its name. */
  addKeyAt(path: string, source: KeySource): TreeKey {
    let object = this.root
    let start = 0
    for (let dot = path.indexOf('.'); dot >= 0 && object.depth < DEPTH_MAX; dot = path.indexOf('.', start)) {
      const prefix = path.slice(0, dot + 1)
      object = this.#byPath.get(prefix) ?? this.addObject(object, withoutTags(path.slice(start, dot)), prefix)
      start = dot + 1
    }
    return this.addKey(object, path.slice(start), source)
  }

  setSource(key: TreeKey, source: KeySource): void {
    key.source = source
    if (source.kind === 'local') this.#local.add(key)
    else this.#local.delete(key)
  }

  removeKey(key: TreeKey): void {
    key.object.keys.delete(key)
    this.#local.delete(key)
  }
}

export function isEmpty(object: TreeObject): boolean {
  for (const key of object.keys) if (key.source.kind !== 'implied') return false
  return object.children.size === 0
}

/** An object and its descendants, parents first. */
export function subtree(object: TreeObject): TreeObject[] {
  const objects = [object]
  for (const each of objects) for (const child of each.children) objects.push(child)
  return objects
}

/** The first entry that is newer than `serial` and, if a name is given, has it. */
export function entryAfter<T extends TreeEntry>(entries: Iterable<T>, serial: number, name?: string): T | undefined {
  for (const entry of entries) if (entry.serial > serial && (name === undefined || entry.name === name)) return entry
  return undefined
}

/** The names that lead to an object, each followed by a dot. */
export function namesOf(object: TreeObject): string {
  return object.parent === undefined ? '' : `${namesOf(object.parent)}${object.name}.`
}
