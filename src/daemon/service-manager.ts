// Notifies the service manager that started this daemon (systemd) that the node is ready, and that it is running. In:
// the variables that systemd sets. Without them nothing is sent.

import { openUnixDatagrams, type UnixDatagramSender } from '../base/sys/unix-datagram.js'

type Environment = Readonly<Record<string, string | undefined>>

/** The default start timeout of systemd, so that the start after a wait has as much time as any other. */
const WAIT_EXTENSION_MS = 90_000

export class ServiceManager {
  /** Interval of the watchdog notifications; undefined if the unit has no WatchdogSec. */
  readonly aliveIntervalMs: number | undefined
  readonly #socket: UnixDatagramSender | undefined

  constructor(environment: Environment, pid: number) {
    this.#socket = environment.NOTIFY_SOCKET ? openUnixDatagrams(environment.NOTIFY_SOCKET) : undefined
    this.aliveIntervalMs = this.#socket && aliveIntervalMs(environment, pid)
  }

  ready(): void {
    this.#socket?.send('READY=1')
  }

  alive(): void {
    this.#socket?.send('WATCHDOG=1')
  }

  /** Sets the text that `systemctl status` shows. */
  status(text: string): void {
    this.#socket?.send(`STATUS=${text}`)
  }

  /** Says what the daemon waits for, and postpones the start timeout and the watchdog. Must be repeated. */
  waiting(text: string): void {
    this.#socket?.send(`STATUS=${text}\nEXTEND_TIMEOUT_USEC=${WAIT_EXTENSION_MS * 1000}\nWATCHDOG=1`)
  }

  disableWatchdog(): void {
    this.#socket?.send('WATCHDOG_USEC=0')
  }
}

/**
 * The interval between watchdog notifications: half of systemd's watchdog timeout, as sd_watchdog_enabled(3) advises.
 */
export function aliveIntervalMs({ WATCHDOG_USEC, WATCHDOG_PID }: Environment, pid: number): number | undefined {
  const timeoutUs = Number(WATCHDOG_USEC)
  // The variables may be inherited from a parent process; WATCHDOG_PID names the process that they are for.
  const meant = WATCHDOG_PID === undefined || Number(WATCHDOG_PID) === pid
  return meant && timeoutUs > 0 ? timeoutUs / 2000 : undefined
}
