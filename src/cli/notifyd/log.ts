// The log of corosync-notifyd: the system's log and, if requested, the terminal. Each line names its level.

import type { LogLevel } from '../../base/log-types.js'
import { cutLine, printable, syslogEnvelope } from '../../runtime/log/format.js'
import { openSystemLog } from '../../runtime/log/system-log.js'
import { Syslog } from '../../runtime/log/targets.js'

const PROGRAM = 'notifyd'

export class NotifydLog {
  readonly #print: ((line: string) => void) | undefined
  #syslog: Syslog | undefined

  /** If given, `print` receives each line for the terminal. */
  constructor(print: ((line: string) => void) | undefined) {
    this.#print = print
  }

  say(level: LogLevel, text: string): void {
    const line = cutLine(`[${level}] ${printable(text)}`)
    this.#print?.(line)
    if (this.#syslog === undefined) {
      const port = openSystemLog()
      if (port === undefined) return
      this.#syslog = new Syslog(port)
    }
    this.#syslog.write(syslogEnvelope(Date.now(), level, 'daemon', process.pid, line, PROGRAM))
  }

  close(): void {
    this.#syslog?.close()
    this.#syslog = undefined
  }
}
