// The pure part of the EVS service (spec: ais 10): the message format, the groups that a connection has joined, and the
// transitional and regular configurations that follow from ring changes. It does not know the transport or listeners.

import { transientBytes } from '../../base/pooled-bytes.js'
import {
  encodeWith,
  type FieldCodec,
  listOf,
  mapped,
  prefixed,
  REST,
  recordOf,
  tryDecodeWith,
  VIEW,
} from '../codecs/codecs.js'

/** Keys are compared over this length, padded with zeros. */
export const EVS_KEY_BYTES = 32

export interface EvsMessage {
  /** Group keys, as returned by `groupKeyOf`. */
  readonly groups: readonly string[]
  readonly data: Uint8Array
}

/** An event of `cluster.evs`: the set of nodes that can reach each other has changed. */
export interface EvsConfiguration {
  readonly type: 'configuration'
  /**
   * True for a transitional configuration: `members` are the nodes that remain from the previous configuration, and
   * `left` are the others. The next event is the regular configuration, whose `joined` lists the new nodes.
   */
  readonly isTransitional: boolean
  readonly ring: { readonly nodeId: number; readonly seq: number }
  readonly members: readonly number[]
  readonly left: readonly number[]
  readonly joined: readonly number[]
}

/** The message prefix: 'E', 'S' and the version as u16. */
const MAGIC = 0x5345 | (1 << 16)
const NO_DATA = new Uint8Array()
const GROUP_KEY = mapped(VIEW, {
  encode: (key: string) => Buffer.from(key, 'latin1'),
  decode: bytes => groupKeyOf(bytes) ?? '',
})
const MESSAGE: FieldCodec<EvsMessage> = prefixed(MAGIC, recordOf({ groups: listOf(GROUP_KEY), data: REST }))

/** Converts a group name to its key, ignoring trailing zero bytes. Returns undefined if the name is too long. */
export function groupKeyOf(bytes: Uint8Array): string | undefined {
  if (bytes.length > EVS_KEY_BYTES) return undefined
  let key = ''
  for (let at = bytes.length - 1; at >= 0; at--) {
    if (key !== '' || bytes[at] !== 0) key = String.fromCharCode(bytes[at]!) + key
  }
  return key
}

/** The start of a message: everything but its data. */
interface Head {
  readonly groups: readonly string[]
  readonly bytes: Uint8Array
}

// Consecutive messages mostly have the same groups.
let lastEncoded: Head | undefined
let lastDecoded: Head | undefined

function startsWith<Item>(items: ArrayLike<Item>, start: ArrayLike<Item>): boolean {
  for (let at = 0; at < start.length; at++) if (items[at] !== start[at]) return false
  return true
}

function headOf(groups: readonly string[]): Uint8Array {
  if (lastEncoded?.groups.length !== groups.length || !startsWith(groups, lastEncoded.groups)) {
    lastEncoded = { groups: [...groups], bytes: encodeWith(MESSAGE, { groups, data: NO_DATA }) }
  }
  return lastEncoded.bytes
}

/** The result may be a view of a pooled block, or borrowed. */
export function encodeEvsMessage(message: EvsMessage): Uint8Array {
  const head = headOf(message.groups)
  const bytes = transientBytes(head.length + message.data.length)
  bytes.set(head)
  bytes.set(message.data, head.length)
  return bytes
}

/**
 * Decodes an EVS message; its data is a view of `bytes`. Returns undefined for other data, which any process may send.
 */
export function decodeEvsMessage(bytes: Uint8Array): EvsMessage | undefined {
  if (lastDecoded !== undefined && startsWith(bytes, lastDecoded.bytes)) {
    return { groups: lastDecoded.groups, data: bytes.subarray(lastDecoded.bytes.length) }
  }
  const message = tryDecodeWith(MESSAGE, bytes)
  lastDecoded = message && { groups: message.groups, bytes: bytes.slice(0, bytes.length - message.data.length) }
  return message
}

/** The groups that a connection has joined. Joins are counted: a group that was joined twice must be left twice. */
export class JoinedGroups {
  readonly #joins = new Map<string, number>()

  get size(): number {
    return this.#joins.size
  }

  /** The keys of the joined groups, without duplicates. */
  get keys(): readonly string[] {
    return [...this.#joins.keys()]
  }

  join(keys: readonly string[]): void {
    for (const key of keys) this.#joins.set(key, (this.#joins.get(key) ?? 0) + 1)
  }

  /** Leaves the groups in order. Stops at the first key that is not joined, and returns it. */
  leave(keys: readonly string[]): string | undefined {
    for (const key of keys) {
      const joins = this.#joins.get(key)
      if (joins === undefined) return key
      if (joins === 1) this.#joins.delete(key)
      else this.#joins.set(key, joins - 1)
    }
    return undefined
  }

  hear({ groups }: EvsMessage): boolean {
    return groups.some(key => this.#joins.has(key))
  }
}

/** The sequence of configurations of one process. */
export class Configurations {
  #last: EvsConfiguration | undefined
  readonly #lost = new Set<number>()

  /** The current configuration, for a new listener. Undefined before the first ring. */
  get current(): EvsConfiguration | undefined {
    return this.#last && { ...this.#last, joined: [] }
  }

  /** Marks nodes as having left, even if they are members of the next ring. */
  lose(nodes: readonly number[]): void {
    for (const nodeId of nodes) this.#lost.add(nodeId)
  }

  /** Returns the configurations to deliver for a new ring. */
  change(ring: EvsConfiguration['ring'], members: readonly number[]): readonly EvsConfiguration[] {
    const last = this.#last
    if (last?.ring.seq === ring.seq && last.ring.nodeId === ring.nodeId) return []
    const before = last?.members ?? members
    const stayed = members.filter(nodeId => before.includes(nodeId) && !this.#lost.has(nodeId))
    const left = before.filter(nodeId => !stayed.includes(nodeId))
    const joined = members.filter(nodeId => !stayed.includes(nodeId))
    this.#lost.clear()
    this.#last = { type: 'configuration', isTransitional: false, ring, members, left: [], joined }
    if (last === undefined) return [this.#last]
    return [{ type: 'configuration', isTransitional: true, ring, members: stayed, left, joined: [] }, this.#last]
  }
}
