// Visits many entries without blocking the event loop.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { ENTRY_WORK_PER_STEP, entryWork } from './entry-record.js'

/** Reading an entry is cheaper than changing it. */
const SCAN_WORK_PER_STEP = 4 * ENTRY_WORK_PER_STEP

/** Stops when `visit` returns true. The first step is synchronous; the result is undefined if it was the only one. */
export function visitEntries<Entry extends { readonly value: Uint8Array }>(
  entries: Iterable<Entry | undefined>,
  visit: (entry: Entry) => unknown,
): Promise<void> | undefined {
  const iterator = entries[Symbol.iterator]()
  const step = (): Promise<void> | undefined => {
    for (let work = 0; work < SCAN_WORK_PER_STEP; ) {
      const next = iterator.next()
      if (next.done || (next.value !== undefined && visit(next.value) === true)) return undefined
      work += entryWork(next.value)
    }
    return nextTurn().then(step)
  }
  return step()
}
