// Dispatches a program's request to its service (spec: ipc 13.3, services 1.4). Invalid requests are refused at once;
// requests that the ring cannot accept now wait in their channel. In: requests with a valid header. Out: calls of
// handlers, refusals. Must not know: what a request means, how programs are connected.

import { CsError } from '../../base/cs-errors.js'
import { readS32 } from '../../base/wire/cursor.js'
import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from '../../base/wire/service.js'
import type { Client, LibraryInterface } from './library.js'

/** What a cluster message may be longer than the request that it comes from: their headers and names differ. */
const MESSAGE_GROWTH = 256

export interface GatePort {
  /**
   * Whether an ordinary message of this size would be accepted now. If not, `ready` is called when that may change.
   */
  canSend(bytes: number): boolean
  /**
   * Too many messages are waiting for the ring, so no request is accepted, not even one that needs no room. `ready` is
   * called when this is over.
   */
  readonly crowded: boolean
  /** Requests of this many bytes or more can never be sent. */
  readonly sizeLimit: number
}

/** `later`: not now, offer it again. `invalid`: answered with an error (or dropped, where no answer is expected). */
export type GateResult = 'handled' | 'later' | 'invalid'

export class LibraryGate {
  readonly #port: GatePort
  readonly #refusal = new Uint8Array(RESPONSE_HEADER_LENGTH)

  constructor(port: GatePort) {
    this.#port = port
  }

  /** A request of at least a header, whose size is `len`. */
  request(library: LibraryInterface, client: Client, buf: Uint8Array, off: number, len: number): GateResult {
    const request = library.requests[readS32(buf, off, true)]
    if (request === undefined || len < request.minLength || len >= this.#port.sizeLimit) {
      if (request?.silent === true) return 'invalid'
      // Refusals have the number 0, whatever was asked (spec: services 10, trap 2).
      writeResponseHeader(this.#refusal, 0, 0, RESPONSE_HEADER_LENGTH, CsError.INVALID_PARAM, true)
      client.respond(this.#refusal, 0, RESPONSE_HEADER_LENGTH)
      return 'invalid'
    }
    if (this.#port.crowded || (request.flowControl && !this.#port.canSend(len + MESSAGE_GROWTH))) return 'later'
    request.handle(client, buf, off, len)
    return 'handled'
  }
}
