// Detects an interface that has stopped sending. BSD reports it with ENOBUFS, which libuv hides: it retries whenever
// the socket is writable, which is always, until the socket is closed. In: sends, and the length of the socket's queue.
// Out: requests to reopen the socket, and the destinations that must not be tried yet.

import { performance } from 'node:perf_hooks'
import { STALL_MS } from '../send-backlog.js'

/** How often a destination that has stalled is tried again. Each failure reopens the socket. */
export const STALLED_RETRY_MS = 1000
/** The list of stalled destinations is cleared at this size, because side datagrams may go to any address. */
const STALLED_MAX = 1024

export interface StallingSocket {
  /** The datagrams that libuv has not sent yet. */
  readonly waiting: number
  reopen(): void
}

export class SendStalls {
  readonly #socket: StallingSocket
  /** When each stalled address may be tried again. */
  readonly #retryAt = new Map<string, number>()
  #timer: NodeJS.Timeout | undefined

  constructor(socket: StallingSocket) {
    this.#socket = socket
  }

  refuses(address: string): boolean {
    return this.#retryAt.size > 0 && performance.now() < (this.#retryAt.get(address) ?? 0)
  }

  /** Call this after each run of datagrams, which must have found the queue empty. */
  sent(address: string): void {
    this.close()
    if (this.#socket.waiting === 0) this.#retryAt.delete(address)
    else if (this.#retryAt.has(address)) this.#giveUp(address)
    else this.#watch(address)
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #watch(address: string): void {
    const { waiting } = this.#socket
    const { idleTime } = performance.nodeTiming
    const check = (): void => {
      if (this.#timer !== timer || this.#socket.waiting === 0) return
      // Behind a slow link, the socket is not writable, so the event loop sleeps.
      if (this.#socket.waiting < waiting || performance.nodeTiming.idleTime > idleTime) this.#watch(address)
      else this.#giveUp(address)
    }
    // The event loop may have been blocked, so libuv gets another attempt before the check.
    const timer = setTimeout(() => setImmediate(check), STALL_MS).unref()
    this.#timer = timer
  }

  #giveUp(address: string): void {
    if (this.#retryAt.size >= STALLED_MAX) this.#retryAt.clear()
    this.#retryAt.set(address, performance.now() + STALLED_RETRY_MS)
    this.#socket.reopen()
  }
}
