// Dispatches a client's request to its service (spec: ipc 13.3, services 1.4). Invalid requests are rejected
// immediately; requests that the ring cannot accept yet stay queued in their channel. In: requests with a valid header.
// Out: handler calls and error responses. It does not interpret requests or depend on the IPC transport.

import { CsError } from '../../base/cs-errors.js'
import { readS32 } from '../../base/wire/cursor.js'
import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from '../../base/wire/service.js'
import type { Client, LibraryInterface } from './library.js'

/**
 * The maximum number of bytes by which a cluster message can exceed the client request that caused it, because their
 * headers and name fields differ.
 */
const MESSAGE_GROWTH = 256

export interface GatePort {
  /**
   * Whether an ordinary message of this size would be accepted now. If not, `ready` is called when that may change.
   */
  canSend(bytes: number): boolean
  /**
   * True while so much is queued for the ring that all requests must wait, even those that send nothing. `ready` is
   * called when this is over.
   */
  readonly crowded: boolean
  /** Requests of this many bytes or more can never be sent. */
  readonly sizeLimit: number
}

/**
 * The result of dispatching a request. `later` means that the caller must retry. `invalid` means that an error was
 * returned, or that a request without a response was dropped.
 */
export type GateResult = 'handled' | 'later' | 'invalid'

/** Called before and after the handler of a request. */
export type RequestTracer = (tag: 'enter' | 'leave', library: string, request: string, pid: number) => void

export class LibraryGate {
  tracer: RequestTracer | undefined
  readonly #port: GatePort
  readonly #refusal = new Uint8Array(RESPONSE_HEADER_LENGTH)

  constructor(port: GatePort) {
    this.#port = port
  }

  /** Dispatches one request of `len` bytes, which must contain at least a header. */
  request(library: LibraryInterface, client: Client, buf: Uint8Array, off: number, len: number): GateResult {
    const request = library.requests[readS32(buf, off, true)]
    if (request === undefined || len < request.minLength || len >= this.#port.sizeLimit) {
      if (request?.silent === true) return 'invalid'
      // Error responses always have id 0, regardless of the request (spec: services 10, trap 2).
      writeResponseHeader(this.#refusal, 0, 0, RESPONSE_HEADER_LENGTH, CsError.INVALID_PARAM, true)
      client.respond(this.#refusal, 0, RESPONSE_HEADER_LENGTH)
      return 'invalid'
    }
    if (this.#port.crowded || (request.flowControl && !this.#port.canSend(len + MESSAGE_GROWTH))) return 'later'
    this.tracer?.('enter', library.name, request.name, client.pid)
    request.handle(client, buf, off, len)
    this.tracer?.('leave', library.name, request.name, client.pid)
    return 'handled'
  }
}
