// The table of process groups known on this node. Every message needs a lookup by name, so lookups do not allocate. A
// group exists while it has a member on any node or a local connection. In: names as bytes. Out: KnownGroup objects,
// exactly one per name.

/** A group: its name, its members by node, and its local listeners. */
export class KnownGroup<Listener> {
  readonly name: Uint8Array
  readonly hash: number
  /** The next group in the same hash chain. */
  next: KnownGroup<Listener> | null = null
  /** The number of members on each node. */
  readonly membersByNode = new Map<number, number>()
  /** The local connections that receive the group's events, newest first. The array is copied on write. */
  listeners: readonly Listener[] = []
  /** All local connections that refer to the group, listening or not, newest first. The array is copied on write. */
  connections: readonly Listener[] = []

  constructor(name: Uint8Array, hash: number) {
    this.name = name
    this.hash = hash
  }

  get unused(): boolean {
    return this.connections.length === 0 && this.membersByNode.size === 0
  }
}

/** Computes the FNV-1a hash of a group name. */
function hashOf(buf: Uint8Array, off: number, len: number): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < len; i++) hash = Math.imul(hash ^ buf[off + i]!, 0x01000193)
  return hash | 0
}

function hasName(name: Uint8Array, buf: Uint8Array, off: number, len: number): boolean {
  if (name.length !== len) return false
  for (let i = 0; i < len; i++) if (name[i] !== buf[off + i]) return false
  return true
}

export function sameName(a: Uint8Array, b: Uint8Array): boolean {
  return hasName(a, b, 0, b.length)
}

/** Orders group names bytewise, with a prefix first. Membership events after a ring change are sent in this order. */
export function compareNames(a: Uint8Array, b: Uint8Array): number {
  const common = Math.min(a.length, b.length)
  for (let i = 0; i < common; i++) if (a[i] !== b[i]) return a[i]! - b[i]!
  return a.length - b.length
}

export class GroupTable<Listener> {
  readonly #byHash = new Map<number, KnownGroup<Listener>>()

  find(buf: Uint8Array, off: number, len: number): KnownGroup<Listener> | null {
    let group = this.#byHash.get(hashOf(buf, off, len)) ?? null
    while (group !== null && !hasName(group.name, buf, off, len)) group = group.next
    return group
  }

  /** Returns the group with this name, creating it if necessary. The name is copied. */
  obtain(name: Uint8Array): KnownGroup<Listener> {
    const known = this.find(name, 0, name.length)
    if (known !== null) return known
    const hash = hashOf(name, 0, name.length)
    const group = new KnownGroup<Listener>(new Uint8Array(name), hash)
    group.next = this.#byHash.get(hash) ?? null
    this.#byHash.set(hash, group)
    return group
  }

  /** Removes the group if it has no members and no listeners. */
  release(group: KnownGroup<Listener>): void {
    if (!group.unused) return
    const first = this.#byHash.get(group.hash)
    if (first === group) {
      if (group.next === null) this.#byHash.delete(group.hash)
      else this.#byHash.set(group.hash, group.next)
      return
    }
    for (let at = first ?? null; at !== null; at = at.next) if (at.next === group) at.next = group.next
  }

  get size(): number {
    let size = 0
    for (const first of this.#byHash.values())
      for (let at: KnownGroup<Listener> | null = first; at !== null; at = at.next) size++
    return size
  }
}
