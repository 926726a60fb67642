// Copies entries out of their pages for lists. Long lists that exist at the same time share the copies of unchanged
// entries, so a hundred clients that read a large map cost one copy of it. The copies last only as long as the lists.

import { entryWork } from '../state-machine/entry-work.js'
import { copiedEntry, type PlacedEntry } from './entry-record.js'

/** One weak reference covers this many consecutive positions. */
const GROUP_ENTRIES = 128
/** For the first small entries of a list, sharing costs more than it saves. */
const UNSHARED_ENTRIES = 256

/** Each copy refers to its group, which keeps the group alive. */
type Group = (PlacedEntry & { readonly group: Group })[]

export class EntryCopies {
  readonly #groups = new Map<number, WeakRef<Group>>()
  #pruneAtSize = 1

  /** Appends a copy of the entry, and returns the new length. */
  append(list: PlacedEntry[], entry: PlacedEntry): number {
    if (list.length < UNSHARED_ENTRIES && entryWork(entry) === 1) return list.push(copiedEntry(entry))
    const group = this.#group(Math.floor(entry.position / GROUP_ENTRIES))
    const index = entry.position % GROUP_ENTRIES
    const known = group[index]
    const isCurrent = known?.version === entry.version && known.expiresAt === entry.expiresAt
    if (!isCurrent) group[index] = Object.assign(copiedEntry(entry), { group })
    return list.push(group[index]!)
  }

  #group(id: number): Group {
    const groups = this.#groups
    const known = groups.get(id)?.deref()
    if (known !== undefined) return known
    if (groups.size >= this.#pruneAtSize) {
      for (const [each, reference] of groups) if (reference.deref() === undefined) groups.delete(each)
      this.#pruneAtSize = 2 * groups.size + 1
    }
    const group: Group = []
    groups.set(id, new WeakRef(group))
    return group
  }
}
