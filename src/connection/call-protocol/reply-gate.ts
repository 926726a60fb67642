// Lets a server build large replies as fast as its clients read earlier ones. In: the sockets that it has written to.
// Out: when to build the next. Otherwise a hundred readers of one value would cost a hundred copies at once.

import { Fifo } from '../../base/fifo.js'
import type { Timers } from '../core/timers.js'
import { GATED_BYTES_MIN } from './request-gate.js'

const POLL_MS = 5
/** After this time, a client that does not read keeps no other waiting. memory-budget.ts then bounds its replies. */
const SLOW_READER_MS = 2000

interface ReplySocket {
  readonly writableLength: number
}

export class ReplyGate {
  readonly #limitBytes: number
  readonly #timers: Pick<Timers, 'now' | 'after'>
  /** When each has got its last large reply. */
  readonly #sockets = new Map<ReplySocket, number>()
  readonly #waiting = new Fifo<() => void>()

  constructor(limitBytes: number, timers: Pick<Timers, 'now' | 'after'>) {
    this.#limitBytes = limitBytes
    this.#timers = timers
  }

  wrote(socket: ReplySocket, bytes: number): void {
    if (bytes >= GATED_BYTES_MIN) this.#sockets.set(socket, this.#timers.now())
  }

  closed(socket: ReplySocket): void {
    this.#sockets.delete(socket)
  }

  /** Resolves in the order of the calls. Undefined if the caller need not wait. */
  enter(): Promise<void> | undefined {
    if (this.#waiting.length === 0) {
      if (this.#hasRoom) return undefined
      this.#timers.after(POLL_MS, this.#admit)
    }
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  /** One at a time, because a reply counts only once it is written. */
  readonly #admit = (): void => {
    if (!this.#hasRoom) return void this.#timers.after(POLL_MS, this.#admit)
    this.#waiting.shift()!()
    if (this.#waiting.length > 0) setImmediate(this.#admit)
  }

  get #hasRoom(): boolean {
    let bytes = 0
    for (const [socket, at] of this.#sockets) {
      if (socket.writableLength === 0 || this.#timers.now() - at >= SLOW_READER_MS) this.#sockets.delete(socket)
      else bytes += socket.writableLength
    }
    return bytes < this.#limitBytes
  }
}
