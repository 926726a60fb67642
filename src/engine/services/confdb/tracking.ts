// Sends the change notifications of confdb (spec: confdb 3). In: the objects that clients track, and changes. Out: one
// event for each tracker that covers a change, those of the nearest object first.

import { CsError } from '../../../base/cs-errors.js'
import { ConfdbChange, ConfdbEvent, type ConfdbFields, confdbMessage } from '../../../base/wire/confdb-ipc.js'
import { textBytes } from '../../../base/wire/text.js'
import type { Client } from '../library.js'
import type { DatabaseListener } from './database.js'
import type { TreeKey, TreeObject } from './tree.js'
import { refuse } from './values.js'

/** The maximum number of trackers per client. Each can add an event to every change. */
export const TRACKERS_MAX = 1024

interface Tracker {
  readonly client: Client
  readonly object: TreeObject
  readonly isRecursive: boolean
}

export class ChangeTracking implements DatabaseListener {
  readonly #read: (key: TreeKey) => Uint8Array
  readonly #byClient = new Map<Client, Tracker[]>()
  readonly #byObject = new WeakMap<TreeObject, Set<Tracker>>()

  constructor(read: (key: TreeKey) => Uint8Array) {
    this.#read = read
  }

  get isActive(): boolean {
    return this.#byClient.size > 0
  }

  start(client: Client, object: TreeObject, isRecursive: boolean): void {
    const trackers = (this.#byClient.get(client) ?? []).filter(tracker => exists(tracker.object))
    if (trackers.length >= TRACKERS_MAX) refuse(CsError.NO_RESOURCES)
    const tracker: Tracker = { client, object, isRecursive }
    this.#byClient.set(client, [...trackers, tracker])
    this.#byObject.set(object, (this.#byObject.get(object) ?? new Set<Tracker>()).add(tracker))
  }

  stop(client: Client): void {
    for (const tracker of this.#byClient.get(client) ?? []) this.#byObject.get(tracker.object)?.delete(tracker)
    this.#byClient.delete(client)
  }

  objectCreated({ handle, name }: TreeObject, parent: TreeObject): void {
    // Corosync 1.4.10 passes the two handles in reverse, and its clients depend on that.
    this.#send(parent, ConfdbEvent.objectCreated, () => ({
      parent: handle,
      object: parent.handle,
      name: textBytes(name),
    }))
  }

  objectDestroyed({ name }: TreeObject, parent: TreeObject): void {
    this.#send(parent, ConfdbEvent.objectDestroyed, () => ({ parent: parent.handle, name: textBytes(name) }))
  }

  keyChanged(key: TreeKey, change: number): void {
    this.#send(key.object, ConfdbEvent.keyChanged, tracked => ({
      number: change,
      parent: key.object.handle,
      object: (tracked.parent ?? tracked).handle,
      extra: textBytes(key.object.name),
      name: textBytes(key.name),
      ...(change === ConfdbChange.deleted ? {} : { value: this.#read(key) }),
    }))
  }

  /** `phase` is a ConfdbReload. */
  reloading(root: TreeObject, phase: number): void {
    this.#send(root, ConfdbEvent.reload, () => ({ number: phase }))
  }

  #send(changed: TreeObject, id: number, fields: (tracked: TreeObject) => Partial<ConfdbFields>): void {
    if (!this.isActive) return
    for (let object: TreeObject | undefined = changed; object !== undefined; object = object.parent) {
      let event: Uint8Array | undefined
      for (const { client, isRecursive } of this.#byObject.get(object) ?? []) {
        if (!isRecursive && object !== changed) continue
        event ??= confdbMessage(id, CsError.OK, fields(object))
        client.notify(event, 0, event.length, event, 0, 0)
      }
    }
  }
}

function exists(object: TreeObject): boolean {
  return object.parent === undefined || (object.parent.children.has(object) && exists(object.parent))
}
