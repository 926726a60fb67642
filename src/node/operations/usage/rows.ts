// Chooses the rows of the status page. In: the objects of a service, in any number. Out: the most important of the
// first ones, with short names. The work does not grow with the state.

import { NAME_LENGTH_MAX, type UsageList } from '../../../runtime/observe/usage.js'

/** More rows are of no use on a page without a search. */
export const ROWS_MAX = 50
/** Examining this many objects takes a few milliseconds. */
export const EXAMINED_MAX = 1000
/** The names of maps must be decoded, and may be very long. */
const EXAMINED_NAMES_LENGTH_MAX = 1 << 20

export interface Examined<Item> {
  readonly items: readonly Item[]
  readonly isPartial: boolean
}

/** An undefined item counts as work, and is skipped. */
export function examine<Item extends { readonly name: string }>(all: Iterable<Item | undefined>): Examined<Item> {
  const items: Item[] = []
  let [count, length] = [0, 0]
  for (const item of all) {
    if (count++ === EXAMINED_MAX || length > EXAMINED_NAMES_LENGTH_MAX) return { items, isPartial: true }
    if (item === undefined) continue
    items.push(item)
    length += item.name.length
  }
  return { items, isPartial: false }
}

export function topRows<Item extends { readonly name: string }, Row>(
  { items, isPartial }: Examined<Item>,
  order: (a: Item, b: Item) => number,
  describe: (item: Item) => Row,
): UsageList<Row> {
  const top = [...items].sort(order).slice(0, ROWS_MAX)
  return {
    rows: top.map(item => ({ ...describe(item), name: shortName(item.name) })),
    examined: items.length,
    isPartial,
  }
}

export function shortName(name: string): string {
  return name.length <= NAME_LENGTH_MAX ? name : `${name.slice(0, NAME_LENGTH_MAX).replace(/\p{Surrogate}$/u, '')}…`
}
