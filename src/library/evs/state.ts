// Open groups (spec: ais 10): which messages are for whom, and the configurations between them. In: keys of groups,
// messages as bytes, rings. Out: bytes, decisions, configurations. Must not know: how messages travel, who listens.
//
//   message: +0 'E' 'S' | +2 version u16 | +4 number of groups u32 | each: length u32, key | data

import { FieldReader, FieldWriter } from '../codecs/fields.js'

/** Keys are compared over this length, padded with zeros. */
export const EVS_KEY_BYTES = 32

export interface EvsMessage {
  /** Keys of groups, as `groupKeyOf` makes them. */
  readonly groups: readonly string[]
  readonly data: Uint8Array
}

/** The nodes that can reach each other. */
export interface EvsConfiguration {
  readonly type: 'configuration'
  /**
   * True for the nodes that come along from the last configuration; `left` has those that do not. The next event is the
   * new configuration; its `joined` has the nodes that are new.
   */
  readonly isTransitional: boolean
  readonly ring: { readonly nodeId: number; readonly seq: number }
  readonly members: readonly number[]
  readonly left: readonly number[]
  readonly joined: readonly number[]
}

const PREFIX = 0x5345 | (1 << 16)
const LENGTH_BYTES = 4

/** The same for keys that differ in zeros at the end only. Undefined for one that is too long. */
export function groupKeyOf(bytes: Uint8Array): string | undefined {
  return bytes.length > EVS_KEY_BYTES ? undefined : String.fromCharCode(...bytes).replace(/\0+$/, '')
}

export function encodeEvsMessage({ groups, data }: EvsMessage): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(PREFIX)
  fields.list(groups, key => fields.bytes(Uint8Array.from(key, character => character.charCodeAt(0))))
  fields.raw(data)
  return fields.finish()
}

/** The data is a view. Undefined for anything else: any process may send to a group. */
export function decodeEvsMessage(bytes: Uint8Array): EvsMessage | undefined {
  const fields = new FieldReader(bytes)
  const isMessage = fields.u32() === PREFIX
  const groups = fields.list(LENGTH_BYTES, () => groupKeyOf(fields.bytes()) ?? '')
  const data = fields.rest()
  return isMessage && fields.isWhole ? { groups, data } : undefined
}

/** The groups that a connection has joined. One that was joined twice has to be left twice. */
export class JoinedGroups {
  readonly #joins = new Map<string, number>()

  /** Each once. */
  get keys(): readonly string[] {
    return [...this.#joins.keys()]
  }

  join(keys: readonly string[]): void {
    for (const key of keys) this.#joins.set(key, (this.#joins.get(key) ?? 0) + 1)
  }

  /** Stops at the first one that is not joined, and returns it. */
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

  /** For those that begin to listen: the nodes as of now. Undefined before the first ring. */
  get current(): EvsConfiguration | undefined {
    return this.#last && { ...this.#last, joined: [] }
  }

  /** Nodes that do not come along to the next ring, though they may be in it. */
  lose(nodes: readonly number[]): void {
    for (const nodeId of nodes) this.#lost.add(nodeId)
  }

  /** What it means for those that listen. */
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
