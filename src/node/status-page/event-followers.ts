// Streams a state to browsers as server-sent events. Each client receives the full state once a second and on every
// change. In: HTTP responses, a function that returns the state. Out: events. A slow client skips events, which is
// harmless because each one is complete.

import type { ServerResponse } from 'node:http'
import { printableJson } from '../../base/printable.js'

const TELL_MS = 1000
/** The maximum number of clients per event stream. */
const FOLLOWERS_MAX = 32
/** A client that has not read an event for this time is disconnected. */
const STUCK_MS = 10_000
export const EVENTS_HEADERS = { 'content-type': 'text/event-stream', 'cache-control': 'no-store' }

export class EventFollowers {
  readonly #state: () => Promise<object>
  /** The connected clients, each with the time at which it last accepted an event. */
  readonly #followers = new Map<ServerResponse, number>()
  #timer: NodeJS.Timeout | undefined

  constructor(state: () => Promise<object>) {
    this.#state = state
  }

  follow(response: ServerResponse): void {
    this.#removeDisconnected()
    if (this.#followers.size >= FOLLOWERS_MAX) {
      response.writeHead(503, { 'content-type': 'text/plain' }).end('Too many clients are following /events.\n')
      return
    }
    response.writeHead(200, EVENTS_HEADERS)
    this.#followers.set(response, performance.now())
    response.on('close', () => this.#remove(response))
    this.#timer ??= setInterval(() => this.tell(), TELL_MS).unref()
    this.tell()
  }

  /** Sends the current state to all clients. */
  tell(): void {
    this.#removeDisconnected()
    if (this.#followers.size === 0) return
    this.#state().then(
      state => {
        const event = `data: ${printableJson(state)}\n\n`
        const now = performance.now()
        for (const [follower, tookAt] of this.#followers) {
          if (!follower.writableNeedDrain) {
            follower.write(event)
            this.#followers.set(follower, now)
          } else if (now - tookAt > STUCK_MS) follower.destroy()
        }
      },
      () => {},
    )
  }

  close(): void {
    clearInterval(this.#timer)
    for (const follower of this.#followers.keys()) follower.end()
  }

  /** A response that is queued behind another one gets no 'close' event. */
  #removeDisconnected(): void {
    for (const follower of this.#followers.keys()) if (follower.req.socket.destroyed) this.#remove(follower)
  }

  #remove(follower: ServerResponse): void {
    this.#followers.delete(follower)
    if (this.#followers.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}
