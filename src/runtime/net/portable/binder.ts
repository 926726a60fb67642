// Binds and closes the node:dgram sockets of one loop. The transports need the result of a bind within the call, which
// Node.js and Deno give, but Bun does not. So a socket can be bound ahead, and a later attempt picks up the result.

import type { Socket } from 'node:dgram'
import { createNumericSocket } from './dgram.js'

export interface SocketPlace {
  readonly family: 4 | 6
  /** Numeric, with its zone if it has one. */
  readonly address: string
  readonly port: number
  readonly reusesAddress?: boolean
}

interface Attempt {
  readonly socket: Socket
  outcome: 'binding' | 'bound' | Error
  readonly settled: Promise<void>
}

const keyOf = ({ address, port }: SocketPlace): string => `${address} ${port}`

export class SocketBinder {
  readonly #keepsAlive: boolean
  /** The attempts whose result has not been taken yet. */
  readonly #attempts = new Map<string, Attempt>()
  readonly #closing = new Set<Promise<void>>()

  /** `keepsAlive`: whether an open socket keeps the thread from exiting. */
  constructor(keepsAlive: boolean) {
    this.#keepsAlive = keepsAlive
  }

  /** Binds a socket for the next `take`. Resolves to the error if that fails. */
  async prepare(place: SocketPlace): Promise<Error | undefined> {
    const attempt = this.#start(place)
    await attempt.settled
    return attempt.outcome instanceof Error ? attempt.outcome : undefined
  }

  /** Returns a bound socket. Throws if the bind has failed, or has no result yet. */
  take(place: SocketPlace): Socket {
    const { socket, outcome } = this.#attempts.get(keyOf(place)) ?? this.#start(place)
    if (outcome === 'binding') throw new Error('the bind is still in progress')
    this.#attempts.delete(keyOf(place))
    if (outcome !== 'bound') throw outcome
    return socket
  }

  release(socket: Socket): void {
    const closing = new Promise<void>(resolve => socket.close(resolve))
    this.#closing.add(closing)
    closing.then(() => this.#closing.delete(closing))
  }

  /** Closes the sockets that were never taken. Resolves when their ports, and all released ones, are free. */
  async close(): Promise<void> {
    const attempts = [...this.#attempts.values()]
    this.#attempts.clear()
    for (const attempt of attempts) {
      await attempt.settled
      if (attempt.outcome === 'bound') this.release(attempt.socket)
    }
    await Promise.all(this.#closing)
  }

  #start(place: SocketPlace): Attempt {
    const socket = createNumericSocket(place.family, place.reusesAddress)
    if (!this.#keepsAlive) socket.unref()
    let resolve: () => void
    const settled = new Promise<void>(done => {
      resolve = done
    })
    const attempt: Attempt = { socket, outcome: 'binding', settled }
    const settle = (outcome: 'bound' | Error): void => {
      // Later errors concern single datagrams, whose loss the protocol tolerates.
      if (attempt.outcome !== 'binding') return
      attempt.outcome = outcome
      if (outcome !== 'bound') socket.close()
      resolve()
    }
    this.#attempts.set(keyOf(place), attempt)
    socket.on('error', settle)
    socket.bind({ address: place.address, port: place.port, exclusive: true }, () => settle('bound'))
    return attempt
  }
}
