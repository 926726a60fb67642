// Prevents one kind of line from flooding the log: one line per interval, with the number of suppressed ones. Lines
// that other nodes cause are limited per sender, with growing intervals. Pure.

import type { LogLevel, LogSink, Subsystem } from './log-types.js'

/** Minimum interval between two log lines of the same kind. */
export const RATE_LIMIT_MS = 1000
/** The interval between log lines about one sender grows up to this limit. */
const SENDER_LIMIT_MS = 60_000
/** Maximum number of senders tracked individually. Further senders, which may be spoofed, share one rate limit. */
const SENDERS_MAX = 32
/** A sender's rate limit is reset after this long without a log line about it. */
const SENDER_QUIET_MS = 600_000

export class RateLimitedLog {
  readonly #log: LogSink
  readonly #level: LogLevel
  readonly #subsystem: Subsystem
  readonly #limitMs: number
  #interval = RATE_LIMIT_MS
  #next = Number.NEGATIVE_INFINITY
  #suppressed = 0

  /** The minimum interval between log lines doubles with each line, up to `limitMs`. */
  constructor(log: LogSink, level: LogLevel, subsystem: Subsystem, limitMs = RATE_LIMIT_MS) {
    this.#log = log
    this.#level = level
    this.#subsystem = subsystem
    this.#limitMs = limitMs
  }

  /** Whether a line may be written now, so that the caller formats it only then. Counts suppressed lines. */
  ready(now: number): boolean {
    if (now >= this.#next) return true
    this.#suppressed++
    return false
  }

  write(now: number, message: string): void {
    this.#next = now + this.#interval
    this.#interval = Math.min(2 * this.#interval, this.#limitMs)
    this.#log(
      this.#level,
      this.#subsystem,
      this.#suppressed === 0 ? message : `${message} suppressed=${this.#suppressed}`,
    )
    this.#suppressed = 0
  }
}

interface Sender {
  readonly line: RateLimitedLog
  last: number
}

/** Rate-limits one kind of log line separately for each sender. */
export class SenderLog {
  readonly #newLine: () => RateLimitedLog
  readonly #senders = new Map<string, Sender>()
  readonly #others: RateLimitedLog

  constructor(log: LogSink, level: LogLevel, subsystem: Subsystem) {
    this.#newLine = () => new RateLimitedLog(log, level, subsystem, SENDER_LIMIT_MS)
    this.#others = this.#newLine()
  }

  /** Returns the rate-limited log for this sender, and marks the sender as active. */
  of(now: number, from: string): RateLimitedLog {
    let sender = this.#senders.get(from)
    if (sender === undefined || isQuiet(now, sender)) {
      if (sender === undefined && !this.#hasRoom(now)) return this.#others
      sender = { line: this.#newLine(), last: now }
      this.#senders.set(from, sender)
    }
    sender.last = now
    return sender.line
  }

  #hasRoom(now: number): boolean {
    if (this.#senders.size < SENDERS_MAX) return true
    for (const [from, sender] of this.#senders) if (isQuiet(now, sender)) this.#senders.delete(from)
    return this.#senders.size < SENDERS_MAX
  }
}

function isQuiet(now: number, sender: Sender): boolean {
  return now - sender.last >= SENDER_QUIET_MS
}
