// The executive's end of the log: decides at once whether a line is needed, and sends it to the main thread.
// Lines wait in the message port while the main thread is busy; at most LINES_WAITING_MAX, the rest are counted and
// reported with the next line that finds room. `waiting` is one shared word: this side adds, the main thread subtracts.

import type { LogLevel, Subsystem } from '../../base/log-types.js'
import { captureCallers } from './call-site.js'
import type { LogFilter } from './filter.js'
import type { LogRecord } from './record.js'

/** The maximum number of log lines queued for the main thread, about two megabytes at the maximum line length. */
export const LINES_WAITING_MAX = 4096
/**
 * With more records queued than this, those needed only by the flight recorder are dropped, to leave room for others.
 */
export const RECORDS_WAITING_MAX = LINES_WAITING_MAX / 4

export class RemoteLog {
  #filter: LogFilter
  readonly #waiting: Int32Array
  readonly #now: () => number
  readonly #post: (record: LogRecord) => void
  #lost = 0

  /**
   * `post` sends a record to the main thread, which decrements the shared counter `waiting` for each one it receives.
   */
  constructor(filter: LogFilter, waiting: Int32Array, now: () => number, post: (record: LogRecord) => void) {
    this.#filter = filter
    this.#waiting = waiting
    this.#now = now
    this.#post = post
  }

  get filter(): LogFilter {
    return this.#filter
  }

  /** Replaces the filter that says which lines the destinations accept. */
  setFilter(filter: LogFilter): void {
    this.#filter = filter
  }

  readonly log = (level: LogLevel, subsystem: Subsystem, message: string): void => {
    const waiting = Atomics.load(this.#waiting, 0)
    if (!this.#filter.enabled(level, subsystem)) {
      if (this.#filter.recorded && waiting < RECORDS_WAITING_MAX) this.#send(level, subsystem, message)
      return
    }
    if (waiting >= LINES_WAITING_MAX) {
      this.#lost++
      return
    }
    if (this.#lost > 0) {
      const lost = this.#lost
      this.#lost = 0
      this.#send('warning', 'MAIN', `${lost} log messages were lost: the log targets are too slow.`)
    }
    this.#send(level, subsystem, message)
  }

  /** Like `log`, but the line is lost if it could take the room of an ordinary one. */
  readonly trace = (level: LogLevel, subsystem: Subsystem, message: string): void => {
    if (Atomics.load(this.#waiting, 0) < RECORDS_WAITING_MAX) this.log(level, subsystem, message)
    else this.#lost++
  }

  #send(level: LogLevel, subsystem: Subsystem, message: string): void {
    Atomics.add(this.#waiting, 0, 1)
    const record = { timeMs: this.#now(), level, subsystem, message }
    this.#post(this.#filter.needsCallers(level, subsystem) ? { ...record, callers: captureCallers(this.log) } : record)
  }
}
