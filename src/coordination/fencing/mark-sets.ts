// The marks of a holder of several locks, as the one argument `mark` of its writes (spec: sessions 3).

import type { HolderName } from './mark-writes.js'

/** The marks of one write, and so the locks of one call. Each lock costs a round trip. */
export const WRITE_MARKS_MAX = 64
/** Joins the ids of several marks in the argument `mark`. No id contains it. */
const SEPARATOR = ','

/** Places the mark of each holder. The result stands for all of them. */
export async function placeMarks(
  holders: readonly HolderName[],
  place: (holder: HolderName) => Promise<{ readonly mark: string }>,
): Promise<{ readonly mark: string }> {
  // rule: set-places-every-mark
  const placed = await Promise.all(holders.map(place))
  return { mark: placed.map(({ mark }) => mark).join(SEPARATOR) }
}

/** Adds a mark to the arguments of a write, which may have others. */
export function addMark<Arguments extends { readonly mark?: string }>(args: Arguments, mark: string): Arguments {
  return { ...args, mark: args.mark === undefined ? mark : `${args.mark}${SEPARATOR}${mark}` }
}

export function markIdsOf(mark: string): string[] {
  return mark.split(SEPARATOR)
}
