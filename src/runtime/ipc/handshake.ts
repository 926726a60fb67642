// New connections whose handshake request has not arrived yet (spec: ipc 4.1): reads the request and the client's
// credentials. In: accepted descriptors. Out: for each, its request, or it is closed. The server decides which clients
// may connect.

import { Epoll } from '../../base/sys/layout.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import {
  CredentialReceiver,
  connectionBound,
  isRetry,
  SocketBuffer,
  stopCredentials,
} from '../../base/sys/unix-socket.js'
import {
  type Connected,
  ConnectionRequest,
  ConnectionResponse,
  decodeConnectionRequest,
  encodeConnectionResponse,
} from '../../base/wire/ipc-transport.js'
import type { ServiceState } from './service-state.js'
import type { Credentials, IpcLoop } from './types.js'

/** Clients send their request at once. The timeout limits how long an idle one occupies a descriptor. */
export const HANDSHAKE_TIMEOUT_MS = 5000
/** Maximum pending handshakes. Beyond it the oldest is closed, so that idle clients cannot lock out others. */
export const HANDSHAKES_MAX = 256

/** Called when a client has sent its handshake request. The listener now owns the descriptor. */
export type HandshakeListener = (state: ServiceState, fd: number, program: Credentials, maxMessage: number) => void

interface Pending {
  readonly state: ServiceState
  readonly deadline: number
}

export class Handshakes {
  readonly #loop: IpcLoop
  readonly #listener: HandshakeListener
  readonly #receiver = new CredentialReceiver(ConnectionRequest.bytes)
  /** The pending handshakes by descriptor, in order of arrival, which is also the order of their deadlines. */
  readonly #pending = new Map<number, Pending>()
  readonly #max = connectionBound(HANDSHAKES_MAX)

  constructor(loop: IpcLoop, listener: HandshakeListener) {
    this.#loop = loop
    this.#listener = listener
  }

  get size(): number {
    return this.#pending.size
  }

  /** Throws SysError if the loop cannot listen to the descriptor. */
  add(state: ServiceState, fd: number, now: number): void {
    if (this.#pending.size >= this.#max)
      for (const [oldest] of this.#pending) {
        this.#close(oldest)
        break
      }
    this.#loop.addFd(fd, Epoll.IN, () => this.#receive(state, fd))
    this.#pending.set(fd, { state, deadline: now + HANDSHAKE_TIMEOUT_MS })
  }

  /** The earliest handshake deadline; Infinity if none is pending. */
  nextDeadline(): number {
    if (this.#pending.size > 0) for (const { deadline } of this.#pending.values()) return deadline
    return Number.POSITIVE_INFINITY
  }

  expire(now: number): void {
    if (this.#pending.size === 0) return
    for (const [fd, { deadline }] of this.#pending) {
      if (deadline > now) return
      this.#close(fd)
    }
  }

  /** Closes the connections to this service; without an argument, all. */
  closeAll(state?: ServiceState): void {
    for (const [fd, pending] of this.#pending) if (state === undefined || pending.state === state) this.#close(fd)
  }

  #receive(state: ServiceState, fd: number): void {
    const length = this.#receiver.receive(fd)
    if (isRetry(length)) return
    const { bytes, pid, uid, gid } = this.#receiver
    // Close without a response if the bytes are not a libqb connection request, since no valid response exists.
    const maxMessage = decodeConnectionRequest(bytes, length)
    if (maxMessage === undefined || pid < 0) {
      this.#close(fd)
      return
    }
    this.#loop.removeFd(fd)
    this.#pending.delete(fd)
    stopCredentials(fd)
    this.#listener(state, fd, { pid, uid, gid }, maxMessage)
  }

  #close(fd: number): void {
    this.#loop.removeFd(fd)
    this.#pending.delete(fd)
    closeFd(fd)
  }
}

let response: SocketBuffer | undefined

/**
 * Sends the handshake response in one write, because clients give up on a partial one (spec: ipc 4.1). Returns false if
 * the client has disconnected.
 */
export function answerHandshake(fd: number, outcome: Connected | { readonly error: number }): boolean {
  response ??= new SocketBuffer(ConnectionResponse.bytes)
  encodeConnectionResponse(response.memory.bytes, outcome)
  return response.send(fd, ConnectionResponse.bytes) === ConnectionResponse.bytes
}
