// Visits and sorts many entries without blocking the event loop.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { ENTRY_WORK_PER_STEP, entryWork } from '../state-machine/entry-work.js'
import type { PlacedEntry } from './entry-record.js'

/** Reading an entry is cheaper than changing it. */
const SCAN_WORK_PER_STEP = 4 * ENTRY_WORK_PER_STEP
export const SORT_ENTRIES_PER_STEP = 10_000
const SORT_BUCKETS = 2048

type Placed = Pick<PlacedEntry, 'position'>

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

/** Sorts in place, into insertion order. The result is undefined if that took only one step. */
export function sortEntries(entries: Placed[]): Promise<void> | undefined {
  if (entries.length > SORT_ENTRIES_PER_STEP) return radixSort(entries)
  entries.sort((a, b) => a.position - b.position)
  return undefined
}

async function radixSort(entries: Placed[]): Promise<void> {
  for (let unit = 1, highest = 1; unit <= highest; unit *= SORT_BUCKETS) {
    const buckets = Array.from({ length: SORT_BUCKETS }, (): Placed[] => [])
    let done = 0
    for (const entry of entries) {
      const { position } = entry
      highest = Math.max(highest, position)
      buckets[Math.floor(position / unit) % SORT_BUCKETS]!.push(entry)
      if (++done % SORT_ENTRIES_PER_STEP === 0) await nextTurn()
    }
    done = 0
    for (const bucket of buckets) {
      for (const entry of bucket) {
        entries[done] = entry
        if (++done % SORT_ENTRIES_PER_STEP === 0) await nextTurn()
      }
    }
  }
}
