// New connections whose request has not arrived yet (spec: ipc 4.1): collects the request and the credentials of the
// program. In: accepted descriptors. Out: for each, its request or its end. The server decides which programs may
// connect.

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

/** A program sends its request at once. Until then it occupies a descriptor of the daemon. */
export const HANDSHAKE_TIMEOUT_MS = 5000
/** Beyond this number the oldest is closed, so that silent programs cannot lock out the others. */
export const HANDSHAKES_MAX = 256

/** A program has sent its request. The listener now owns the descriptor. */
export type HandshakeListener = (state: ServiceState, fd: number, program: Credentials, maxMessage: number) => void

interface Pending {
  readonly state: ServiceState
  readonly deadline: number
}

export class Handshakes {
  readonly #loop: IpcLoop
  readonly #listener: HandshakeListener
  readonly #receiver = new CredentialReceiver(ConnectionRequest.bytes)
  /** By descriptor; in the order of arrival, which is that of the deadlines. */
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

  /** Infinite if no program is waiting. */
  nextDeadline(): number {
    for (const { deadline } of this.#pending.values()) return deadline
    return Number.POSITIVE_INFINITY
  }

  expire(now: number): void {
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
    // Not a request of libqb, so there is no valid response either.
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
 * The answer, in one write: programs that find only a part of it give up (spec: ipc 4.1). False when the program has
 * gone.
 */
export function answerHandshake(fd: number, outcome: Connected | { readonly error: number }): boolean {
  response ??= new SocketBuffer(ConnectionResponse.bytes)
  encodeConnectionResponse(response.memory.bytes, outcome)
  return response.send(fd, ConnectionResponse.bytes) === ConnectionResponse.bytes
}
