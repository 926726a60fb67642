// The last entries of a durable log, so that a replica that returns gets only what it has missed. In: appended
// entries. Out: the entries after a given length, if they are still here.

import type { LogEntry } from './log.js'
import type { Fingerprint } from './term.js'

/** A replica that has missed more bytes gets a snapshot. This is half the backlog limit of a state machine or disk. */
export const RECENT_BYTES_MAX = 32 << 20
/** The memory of an entry in addition to its command. */
const ENTRY_BYTES = 256

export class RecentEntries {
  #entries: LogEntry[] = []
  /** The checksum of the log before each entry. */
  #checksums: Fingerprint[] = []
  /** The length of the log before the first entry. */
  #base = 0
  #bytes = 0

  add(entry: LogEntry, index: number, before: Fingerprint): void {
    if (this.#entries.length === 0) this.#base = index - 1
    this.#entries.push(entry)
    this.#checksums.push(before)
    this.#bytes += ENTRY_BYTES + entry.data.length
    if (this.#bytes > RECENT_BYTES_MAX) this.#trim()
  }

  /** Removes an eighth at a time, because removing from the front of an array is slow. */
  #trim(): void {
    let count = 0
    while (this.#bytes > RECENT_BYTES_MAX * 0.875) this.#bytes -= ENTRY_BYTES + this.#entries[count++]!.data.length
    this.#entries.splice(0, count)
    this.#checksums.splice(0, count)
    this.#base += count
  }

  clear(): void {
    this.#entries = []
    this.#checksums = []
    this.#bytes = 0
  }

  /** The checksum of the log at that length; undefined unless there are entries after it and all of them are here. */
  checksumAt(length: number): Fingerprint | undefined {
    return this.#checksums[length - this.#base]
  }

  after(length: number): readonly LogEntry[] {
    return this.#entries.slice(length - this.#base)
  }
}
