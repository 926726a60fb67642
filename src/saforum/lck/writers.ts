// The locks whose holders may have checkpoint changes in flight; a part of the replicated lock state. An entry outlasts
// its lock unless the holder clears it, and then tells the next holder to revoke those changes first.

import { type Decoded, recordOf, TEXT } from '../../connection/codecs/codecs.js'
import { ownerKey, TICKET_FIELDS } from '../../coordination/claims/tickets.js'

export const LCK_WRITER = recordOf({ ...TICKET_FIELDS, name: TEXT })
export type LckWriter = Decoded<typeof LCK_WRITER>

function keyOf({ owner, number }: LckWriter): string {
  return `${ownerKey(owner)}:${number}`
}

export class LckWriters {
  size = 0
  readonly #byResource = new Map<string, Map<string, LckWriter>>()

  /** The entries of one resource, or of all. */
  list(name?: string): readonly LckWriter[] {
    const groups = name === undefined ? [...this.#byResource.values()] : [this.#byResource.get(name)]
    return groups.flatMap(writers => [...(writers?.values() ?? [])])
  }

  add(writer: LckWriter): void {
    const writers = this.#byResource.get(writer.name) ?? new Map<string, LckWriter>()
    if (!writers.has(keyOf(writer))) this.size++
    this.#byResource.set(writer.name, writers.set(keyOf(writer), writer))
  }

  delete(writer: LckWriter): void {
    const writers = this.#byResource.get(writer.name)
    if (writers?.delete(keyOf(writer))) this.size--
    if (writers?.size === 0) this.#byResource.delete(writer.name)
  }
}
