// The destinations of log lines: a log file that can be reopened for rotation, the terminal, and the system's log
// socket. Each receives finished lines. If a destination fails, its lines are dropped and counted, so the engine never
// waits for its log.

import { closeSync, openSync, writeSync } from 'node:fs'
import { errorNumber, errorText } from '../../engine/config/errors.js'

/** The permissions of a new log file before the umask is applied, as in the C engine. */
export const LOG_FILE_MODE = 0o666
const STDERR = 2

export class LogFileError extends Error {
  readonly code = 'LOGFILE'

  constructor(path: string, cause: unknown) {
    super(`Can't open logfile '${path}' for reason: ${errorText(cause)} (${errorNumber(cause)})`, { cause })
  }
}

/** A log file. Lines are appended synchronously, because the process may exit without another event loop turn. */
export class LogFile {
  readonly path: string
  #fd: number
  /** True if the last line was written only partly, on a full disk. */
  #cutOff = false
  lostLines = 0

  /** Opens the file for appending. Throws LogFileError. */
  constructor(path: string) {
    this.path = path
    this.#fd = open(path)
  }

  write(line: string): void {
    try {
      const bytes = Buffer.from(`${this.#cutOff ? '\n' : ''}${line}\n`)
      const written = writeSync(this.#fd, bytes)
      // A write of zero bytes leaves the file unchanged.
      if (written > 0) this.#cutOff = written < bytes.length
      if (written < bytes.length) this.lostLines++
    } catch {
      this.lostLines++
    }
  }

  /** Opens the file again by its name; the old one stays in use when that fails. Throws LogFileError. */
  reopen(): void {
    const fresh = open(this.path)
    closeSync(this.#fd)
    this.#fd = fresh
  }

  close(): void {
    closeSync(this.#fd)
  }
}

function open(path: string): number {
  try {
    return openSync(path, 'a', LOG_FILE_MODE)
  } catch (error) {
    throw new LogFileError(path, error)
  }
}

/** Writes a line to the terminal; drops it if the terminal has been closed. */
export function writeTerminal(line: string): void {
  try {
    writeSync(STDERR, `${line}\n`)
  } catch {
    // Stderr is closed, or is full and was set non-blocking by another process. There is nowhere to report that.
  }
}

export const SYSLOG_SOCKET = '/dev/log'

/** A connection to syslog. `send` accepts a whole datagram, or reports whether a retry makes sense. */
export interface SyslogPort {
  send(datagram: string): 'sent' | 'full' | 'failed'
  close(): void
}

/** Maximum lines queued for a slow syslog daemon. The kernel queues only ten, which is too few for bursts. */
export const SYSLOG_LINES_WAITING_MAX = 4096
const SYSLOG_RETRY_MS = 20
/** How long an exiting process blocks while it waits for the syslog daemon. */
const SYSLOG_LAST_WORDS_MS = 200

/** The system's log: keeps the order of lines, and never blocks. */
export class Syslog {
  readonly #port: SyslogPort
  readonly #waiting: string[] = []
  #timer: NodeJS.Timeout | undefined
  lostLines = 0

  constructor(port: SyslogPort) {
    this.#port = port
  }

  write(datagram: string): void {
    this.#waiting.push(datagram)
    if (this.#waiting.length > SYSLOG_LINES_WAITING_MAX) {
      this.#waiting.shift()
      this.lostLines++
    }
    // While a retry is pending, later lines queue behind it.
    if (this.#timer === undefined) this.#send()
  }

  close(): void {
    clearTimeout(this.#timer)
    const pause = new Int32Array(new SharedArrayBuffer(4))
    for (let waited = 0; !this.#flush() && waited < SYSLOG_LAST_WORDS_MS; waited += SYSLOG_RETRY_MS) {
      Atomics.wait(pause, 0, 0, SYSLOG_RETRY_MS)
    }
    this.#port.close()
  }

  #send(): void {
    this.#timer = this.#flush() ? undefined : setTimeout(() => this.#send(), SYSLOG_RETRY_MS).unref()
  }

  /** Sends queued lines. Returns true if none are left. */
  #flush(): boolean {
    let done = 0
    for (; done < this.#waiting.length; done++) {
      const result = this.#port.send(this.#waiting[done] ?? '')
      if (result === 'full') break
      if (result === 'failed') this.lostLines++
    }
    this.#waiting.splice(0, done)
    return this.#waiting.length === 0
  }
}
