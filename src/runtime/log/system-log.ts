// Connects to the system's log. The native engine sends datagrams to its socket. Node.js cannot, and the socket differs
// between systems, so the portable engine passes each line to logger(1). In: datagrams of format.ts. Never blocks.

import { spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { openUnixDatagrams } from '../../base/sys/unix-datagram.js'
import { syslogPriorityName } from './settings.js'
import { SYSLOG_SOCKET, type SyslogPort } from './targets.js'

const DATAGRAM = /^<(\d+)>.{15} (\S+): (.*)$/s
/**
 * One logger has one priority, and several would reorder the lines, so each line gets its own. The text is not an
 * argument, which other users could read. The shell outlives this process until it has logged the last line.
 */
const RELAY = `while read -r priority tag text; do printf '%s\\n' "$text" | logger -p "$priority" -t "$tag"; done`
/** A relay that has failed is not restarted sooner. */
const RESTART_MS = 1000

/** `path` has the directories to search for logger. */
export function openSystemLog(path = process.env.PATH): SyslogPort | undefined {
  return isPortableEngine() ? new LoggerRelay(path) : openUnixDatagrams(SYSLOG_SOCKET)
}

class LoggerRelay implements SyslogPort {
  readonly #path: string | undefined
  #input: Socket | undefined
  #restartAt = 0

  constructor(path: string | undefined) {
    this.#path = path
  }

  send(datagram: string): ReturnType<SyslogPort['send']> {
    const [, priority, tag, text] = DATAGRAM.exec(datagram) ?? []
    if (text === undefined) return 'failed'
    if (!this.#input?.writable && performance.now() >= this.#restartAt) this.#start()
    if (!this.#input?.writable || this.#input.writableNeedDrain) return 'full'
    this.#input.write(`${syslogPriorityName(Number(priority))} ${tag} ${text.replaceAll('\n', ' ')}\n`)
    return 'sent'
  }

  close(): void {
    this.#input?.end()
  }

  #start(): void {
    this.#restartAt = performance.now() + RESTART_MS
    try {
      // A separate session, so that signals of the terminal reach only the daemon.
      const relay = spawn('/bin/sh', ['-c', RELAY, 'syslog-relay'], {
        cwd: '/',
        detached: true,
        env: { PATH: this.#path },
        stdio: ['pipe', 'ignore', 'ignore'],
      })
      relay.on('error', () => {}).unref()
      this.#input = (relay.stdin as Socket | undefined)?.on('error', () => {}).unref()
    } catch {
      // The lines wait for the next attempt.
    }
  }
}
