// Keeps the requests of `verify()` until the log is committed up to their place. A request is no log entry, but all
// followers of a term read it after the same entry. In: requests and commits. Out: requests that are due.

import type { DigestRequest } from '../machine/types.js'

/** Requests wait only while nothing is committed. Beyond this number, they get no reply. */
const WAITING_MAX = 1024

export class DigestRequests {
  readonly #due: (request: DigestRequest) => void
  #waiting: { readonly request: DigestRequest; readonly length: number }[] = []

  constructor(due: (request: DigestRequest) => void) {
    this.#due = due
  }

  /** `length` and `committed` are those of the log when the request is read. */
  add(request: DigestRequest, length: number, committed: number): void {
    // rule: digest-waits-for-commit
    if (length === committed) this.#due(request)
    else if (this.#waiting.length < WAITING_MAX) this.#waiting.push({ request, length })
  }

  /** The entry at this index has just been queued for the state machine. */
  committed(index: number): void {
    if (this.#waiting.length === 0) return
    const waiting = this.#waiting
    this.#waiting = waiting.filter(({ length }) => length > index)
    // A request is dropped if a snapshot has skipped its place.
    for (const { request, length } of waiting) if (length === index) this.#due(request)
  }
}
