// The stream socket of a client's connection (spec: ipc 4, 9): it carries the handshake, then one byte per event, and
// it closes when the server stops. In: the location of the server. Out: the handshake response; calls of the owner.

import { Socket, type SocketConstructorOpts } from 'node:net'
import { Errno, errnoName } from '../../base/sys/errno.js'
import { connectUnix, isRetry, peerCredentials, sendNotifications } from '../../base/sys/unix-socket.js'
import {
  type Connected,
  ConnectionResponse,
  decodeConnectionResponse,
  encodeConnectionRequest,
} from '../../base/wire/ipc-transport.js'
import { asIpcError, IpcError } from './errors.js'
import type { LoopHold } from './loop-hold.js'
import { serviceAddress } from './names.js'

/** The message size that corosync's own libraries request. */
export const MAX_MESSAGE = 1 << 20
/** The largest message size that a server may grant. */
export const MAX_MESSAGE_LIMIT = 16 << 20

export interface StreamOwner {
  /** Called when the server has sent notification bytes. Their number has no meaning. */
  bytes(): void
  /** Called by the stream socket when there may be a response, or room for requests. */
  progress(): void
  /** Called when the server has closed the connection. */
  closed(error: IpcError): void
}

export class ClientStream {
  readonly #socket: Socket
  readonly #fd: number
  /** The server's pid; 0 if the process is not visible from here. */
  readonly serverPid: number
  readonly #received = Buffer.alloc(ConnectionResponse.bytes)
  #receivedBytes = 0
  /** The requested message size. */
  #wanted = 0
  #owner: StreamOwner | undefined
  #settle: (response: Connected | IpcError) => void = () => {}
  #failure: Error | undefined

  /**
   * Throws IpcError if no server is listening. `directory` holds the sockets; if undefined, the abstract namespace is
   * used.
   */
  constructor(service: string, prefix: string, directory: string | undefined, hold?: LoopHold) {
    const address = serviceAddress(service, prefix, directory)
    try {
      this.#fd = connectUnix(address)
      this.serverPid = peerCredentials(this.#fd).pid
    } catch (error) {
      throw asIpcError(error, `cannot connect to '${address.name}'`)
    }
    const buffer = Buffer.alloc(ConnectionResponse.bytes)
    // The Node.js type definitions declare `onread` only for sockets that Node.js connects itself.
    const options: SocketConstructorOpts & { onread: unknown } = {
      fd: this.#fd,
      onread: { buffer, callback: (count: number) => this.#read(buffer, count) },
    }
    this.#socket = new Socket(options)
    hold?.add(this.#socket)
    this.#socket.on('error', error => {
      this.#failure = error
    })
    this.#socket.on('close', () => this.#closed())
    this.#socket.resume()
  }

  /** Requests a connection. On failure it closes, and rejects with IpcError: the server's error, or ETIMEDOUT. */
  async shakeHands(timeoutMs: number, maxMessage = MAX_MESSAGE): Promise<Connected> {
    this.#wanted = maxMessage
    this.#socket.write(encodeConnectionRequest(maxMessage))
    const response = await new Promise<Connected | IpcError>(resolve => {
      const timer = setTimeout(() => resolve(new IpcError(Errno.ETIMEDOUT, 'the daemon is not responding')), timeoutMs)
      this.#settle = outcome => {
        clearTimeout(timer)
        resolve(outcome)
      }
    })
    if (!(response instanceof IpcError)) return response
    this.close()
    throw response
  }

  /** Reports incoming bytes and the close to the owner from now on. */
  handOver(owner: StreamOwner): void {
    this.#owner = owner
    if (this.#socket.destroyed) this.#closed()
  }

  /** Sends one byte for each request, now or when there is room. Returns false if the server has gone. */
  knock(requests: number): boolean {
    if (this.#socket.destroyed) return false
    let sent = 0
    if (this.#socket.writableLength === 0) {
      sent = sendNotifications(this.#fd, requests)
      if (sent === requests) return true
      if (sent <= 0 && !isRetry(sent)) return false
    }
    this.#socket.write('.'.repeat(requests - Math.max(sent, 0)))
    return true
  }

  close(): void {
    this.#owner = undefined
    this.#socket.destroy()
  }

  #read(buffer: Buffer, count: number): boolean {
    if (this.#owner !== undefined) this.#owner.bytes()
    else if (this.#receivedBytes + count > ConnectionResponse.bytes) {
      this.#settle(new IpcError(Errno.EBADMSG, 'the daemon sent more than a connection response'))
    } else {
      this.#receivedBytes += buffer.copy(this.#received, this.#receivedBytes, 0, count)
      if (this.#receivedBytes === ConnectionResponse.bytes) this.#settle(offered(this.#received, this.#wanted))
    }
    return true
  }

  /**
   * A clean close and a reset are treated alike: they differ only in whether bytes were left unread (spec: ipc 10.2).
   */
  #closed(): void {
    const error = new IpcError(Errno.ENOTCONN, 'the daemon closed the connection', { cause: this.#failure })
    if (this.#owner === undefined) this.#settle(error)
    else this.#owner.closed(error)
  }
}

function offered(bytes: Uint8Array, wanted: number): Connected | IpcError {
  const response = decodeConnectionResponse(bytes)
  if (response === undefined) return new IpcError(Errno.EBADMSG, 'the daemon sent an invalid connection response')
  if ('error' in response) return handshakeError(-response.error)
  const { maxMessage } = response
  if (maxMessage < wanted || maxMessage > MAX_MESSAGE_LIMIT) {
    return new IpcError(Errno.EBADMSG, `the daemon offered an invalid message size of ${maxMessage} bytes`)
  }
  return response
}

export function handshakeError(errno: number): IpcError {
  switch (errno) {
    case Errno.EAGAIN:
      return new IpcError(errno, 'the daemon is not ready yet')
    case Errno.EACCES:
      return new IpcError(errno, 'the daemon does not allow this user to connect; name it in a uidgid section')
    case Errno.EMFILE:
      return new IpcError(errno, 'the daemon has reached its limit of open files (LimitNOFILE)')
    case Errno.ENFILE:
      return new IpcError(errno, 'the host has reached its limit of open files (sysctl fs.file-max)')
    case Errno.ENOSPC:
      return new IpcError(
        errno,
        '/dev/shm is full, and each connection to the daemon takes up to 3 MiB of it: close unused channels and ' +
          'groups, or enlarge it (docker run --shm-size)',
      )
    case Errno.ENOMEM:
      return new IpcError(errno, 'the daemon has no memory left for another connection')
    default:
      return new IpcError(errno, `the daemon refused the connection: ${errnoName(errno)} (error ${errno})`)
  }
}
