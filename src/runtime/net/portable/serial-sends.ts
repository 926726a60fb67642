// Sends datagrams one after another, on Deno and Bun. Deno reorders concurrent sends, so a token would overtake its
// data. Bun reports an ICMP error at the next send, whatever its destination, and does not send that datagram.

import type { Socket } from 'node:dgram'

/** The errors that may concern an earlier datagram. */
const EARLIER_ERRORS: ReadonlySet<string | undefined> = new Set(['ECONNREFUSED', 'EHOSTUNREACH', 'ENETUNREACH'])
/** The maximum send attempts per datagram. */
const TRIES_MAX = 3

export interface SendTarget {
  readonly address: string
  readonly port: number
  readonly sent: (error: Error | null) => void
}

interface Outgoing {
  readonly bytes: Uint8Array
  readonly to: SendTarget
  next: Outgoing | undefined
}

export class SerialSends {
  /** The datagrams that have not been sent yet. */
  waiting = 0
  waitingBytes = 0
  readonly #socket: Pick<Socket, 'send'>
  #last: Outgoing | undefined
  #isClosed = false

  constructor(socket: Pick<Socket, 'send'>) {
    this.#socket = socket
  }

  /** `bytes` must not change afterwards. */
  add(bytes: Uint8Array, to: SendTarget): void {
    const datagram = { bytes, to, next: undefined }
    const last = this.#last
    this.#last = datagram
    this.waiting++
    this.waitingBytes += bytes.length
    if (last === undefined) this.#try(datagram, 1)
    else last.next = datagram
  }

  /** Drops the waiting datagrams. */
  close(): void {
    this.#isClosed = true
  }

  #try(datagram: Outgoing, attempt: number): void {
    const { bytes, to } = datagram
    this.#socket.send(bytes, to.port, to.address, error => {
      if (this.#isClosed) return
      if (error && attempt < TRIES_MAX && EARLIER_ERRORS.has((error as NodeJS.ErrnoException).code)) {
        this.#try(datagram, attempt + 1)
        return
      }
      to.sent(error)
      this.waiting--
      this.waitingBytes -= bytes.length
      if (datagram.next === undefined) this.#last = undefined
      else this.#try(datagram.next, 1)
    })
  }
}
