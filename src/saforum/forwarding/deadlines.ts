// Ends the waits for a frozen coordination server (spec: sa-calls 7). In: pending replies. Out: each reply, or
// undefined once it is late. Must not know: what a call means.

import type { CallClient } from '../../connection/call-protocol/client.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import { ServerWatchdog } from '../../coordination/server-connection/server-watchdog.js'

/** A live server reports a timeout itself, so the client waits this much longer. */
const SERVER_FIRST_MS = 2000

interface Wait {
  readonly mayBlock: boolean
  readonly expire: () => void
}

export class ReplyDeadlines {
  readonly #client: CallClient
  readonly #timers: Timers
  readonly #watchdog: ServerWatchdog
  readonly #watched = new Set<Wait>()
  #isPinging = false

  constructor(cluster: ClusterHandle, client: CallClient) {
    this.#client = client
    this.#timers = cluster.context.timers
    this.#watchdog = new ServerWatchdog(cluster, {
      hasCalls: () => {
        if (this.#watched.size > 0 && !this.#isPinging) this.#ping().catch(() => {})
        return this.#watched.size > 0
      },
      reject: () => {
        for (const { expire } of this.#watched) expire()
      },
    })
    client.onData = () => this.#watchdog.heard()
    client.socket.on('close', () => this.#watchdog.stop())
  }

  /** `mayBlock`: the call waits for other clients, so only its timeout ends it once the server has read it. */
  wait<Reply>(reply: Promise<Reply>, timeoutMs?: number, mayBlock = false): Promise<Reply | undefined> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const end = (result?: Reply): void => {
        timer?.cancel()
        this.#watched.delete(wait)
        resolve(result)
      }
      const wait = { mayBlock, expire: (): void => end() }
      if (timeoutMs !== undefined) {
        // Two timers, so that a process whose event loop was blocked reads its replies first.
        timer = this.#timers.after(timeoutMs, () => {
          timer = this.#timers.after(SERVER_FIRST_MS, wait.expire)
        })
      }
      this.#watched.add(wait)
      this.#watchdog.start()
      reply.then(end, error => {
        reject(error)
        end()
      })
    })
  }

  /** Distinguishes a slow call from a frozen server. */
  async #ping(): Promise<void> {
    const blocking = [...this.#watched].filter(({ mayBlock }) => mayBlock)
    this.#isPinging = true
    await this.#client.ready
    await this.#client.call('ping')
    this.#isPinging = false
    for (const wait of blocking) this.#watched.delete(wait)
  }
}
