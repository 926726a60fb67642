// The listener of libqb IPC (spec: ipc 3 and 4): one socket for each service, and the files of each connection. In:
// services, handshake requests. Out: connections for the IPC server, whose owner decides who may connect.

import { chmodSync, rmSync } from 'node:fs'
import { Errno } from '../../base/sys/errno.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import { listenUnix, SocketBuffer } from '../../base/sys/unix-socket.js'
import {
  type Connected,
  ConnectionRequest,
  ConnectionResponse,
  decodeConnectionRequest,
  encodeConnectionResponse,
} from '../../base/wire/ipc-transport.js'
import type { Acceptor } from './acceptor.js'
import { type LibqbEndpoint, negativeErrno } from './endpoint.js'
import { LibqbConnection } from './libqb-connection.js'
import { type IpcListener, type ListenerHost, MAX_IPC_MESSAGE_BYTES } from './listener.js'
import { connectionDirectory, serviceAddress } from './names.js'
import { PrivateDirectory } from './private-directory.js'
import type { ServiceState } from './service-state.js'
import { ShmEndpoint } from './shm-endpoint.js'
import { SocketEndpoint } from './socket-endpoint.js'
import { removeStaleDirectories } from './stale.js'
import { processName } from './statistics.js'
import type { Credentials, IpcTransport } from './types.js'

/** Any user can connect to the socket; access is decided by credentials, not by file modes (spec: ipc 3.3). */
const SOCKET_MODE = 0o777
const DEFAULT_DIRECTORY = '/dev/shm'

export interface LibqbOptions {
  readonly transport: IpcTransport
  /** Prefix of the service names. */
  readonly prefix?: string
  /** The directory for connection files, which clients on this host must see at the same path. */
  readonly directory?: string
  /** The directory of the services' sockets; undefined for the abstract namespace. See `hostSocketDirectory`. */
  readonly socketDirectory?: string | undefined
}

export class LibqbListener implements IpcListener {
  readonly #host: ListenerHost
  readonly #acceptor: Acceptor
  readonly #options: LibqbOptions
  readonly #directory: string
  /** The path is undefined for an abstract name. */
  readonly #sockets = new Map<ServiceState, { readonly fd: number; readonly path: string | undefined }>()

  constructor(host: ListenerHost, acceptor: Acceptor, options: LibqbOptions) {
    this.#host = host
    this.#acceptor = acceptor
    this.#options = options
    this.#directory = options.directory ?? DEFAULT_DIRECTORY
    const removed = removeStaleDirectories(this.#directory)
    if (removed > 0)
      host.log(
        'notice',
        `Removed stale connection files of an earlier daemon from ${this.#directory}, connections=${removed}`,
      )
  }

  /** Throws SysError (EADDRINUSE) or an error of node:fs. */
  open(state: ServiceState): void {
    const address = serviceAddress(state.name, this.#options.prefix ?? '', this.#options.socketDirectory)
    const path = address.abstract ? undefined : address.name
    if (path !== undefined) rmSync(path, { force: true })
    const listener = listenUnix(address)
    if (path !== undefined) chmodSync(path, SOCKET_MODE)
    this.#sockets.set(state, { fd: listener, path })
    this.#acceptor.add(listener, ConnectionRequest.bytes, (fd, program, request) => {
      const wish = decodeConnectionRequest(request, request.length)
      // No valid response exists to anything but a connection request.
      if (wish === undefined) closeFd(fd)
      else this.#admit(state, fd, program, wish)
    })
  }

  close(state: ServiceState): void {
    const socket = this.#sockets.get(state)
    if (socket === undefined) return
    this.#sockets.delete(state)
    this.#acceptor.remove(socket.fd)
    if (socket.path !== undefined) rmSync(socket.path, { force: true })
  }

  #admit(state: ServiceState, fd: number, program: Credentials, wish: number): void {
    let error = this.#host.owner.admit(state.name, program)
    if (error === 0 && this.#acceptor.lacksDescriptors(fd)) error = -Errno.EMFILE
    if (error === 0 && wish > MAX_IPC_MESSAGE_BYTES) error = -Errno.EINVAL
    if (error !== 0) {
      answerHandshake(fd, { error })
      closeFd(fd)
      return
    }
    const serial = this.#host.nextSerial()
    const endpoint = this.#createEndpoint(state, fd, program, Math.max(wish, ConnectionResponse.bytes), serial)
    if (typeof endpoint === 'number') {
      answerHandshake(fd, { error: endpoint })
      closeFd(fd)
      return
    }
    const client = { state, serial, program, processName: processName(program.pid) }
    let connection: LibqbConnection
    try {
      connection = new LibqbConnection(this.#host, client, endpoint, this.#acceptor.loop, fd)
    } catch (error) {
      answerHandshake(fd, { error: this.#refused(program, state, error) })
      closeFd(fd)
      endpoint.close()
      return
    }
    if (!answerHandshake(fd, endpoint.connected)) {
      connection.abandon()
      return
    }
    this.#host.add(connection)
  }

  /** Returns the negated error number on failure. */
  #createEndpoint(
    state: ServiceState,
    fd: number,
    program: Credentials,
    maxMessage: number,
    serial: number,
  ): LibqbEndpoint | number {
    let directory: PrivateDirectory | undefined
    try {
      directory = new PrivateDirectory(connectionDirectory(this.#directory, process.pid, program.pid, fd))
      const { name: service, level } = state
      const options = { directory, service, program, maxMessage, level, serial }
      const endpoint = this.#options.transport === 'shm' ? new ShmEndpoint(options) : new SocketEndpoint(options)
      directory.handOver(program)
      return endpoint
    } catch (error) {
      directory?.remove()
      return this.#refused(program, state, error)
    }
  }

  /** Logs why a client cannot connect. Returns the negated errno. */
  #refused(program: Credentials, state: ServiceState, error: unknown): number {
    const reason = negativeErrno(error)
    const { message } = error as Error
    this.#host.log('error', `Cannot connect process ${program.pid} to ${state.name}: ${message}`)
    return reason
  }
}

let response: SocketBuffer | undefined

/**
 * Sends the handshake response in one write, because clients give up on a partial one (spec: ipc 4.1). Returns false if
 * the client has disconnected.
 */
function answerHandshake(fd: number, outcome: Connected | { readonly error: number }): boolean {
  response ??= new SocketBuffer(ConnectionResponse.bytes)
  encodeConnectionResponse(response.memory.bytes, outcome)
  return response.send(fd, ConnectionResponse.bytes) === ConnectionResponse.bytes
}
