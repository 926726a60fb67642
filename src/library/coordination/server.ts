// The coordination server: one replica of each service for all clients on this host. In: requests on a Unix socket.
// Out: a snapshot of a service, then every command in order, and replies. The state outlives the clients. When a client
// disconnects, its locks and other resources are released at a single position in the command order. ../services.ts
// lists the services.

import { randomInt } from 'node:crypto'
import { chmodSync, chownSync, existsSync, rmSync, statSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { dirname } from 'node:path'
import { CallDispatcher } from '../calls/dispatcher.js'
import { FrameReader } from '../calls/frame-reader.js'
import { CALLS_QUERY } from '../calls/messages.js'
import type { CallTable } from '../calls/session.js'
import type { ClusterHandle } from '../core/handle.js'
import { ClientFeed } from './backend/client-feed.js'
import { credentialsOfSocket } from './backend/server-access.js'
import { serveSnapshots } from './backend/server-backup.js'
import {
  CLIENT_FRAME_BYTES_MAX,
  CLIENT_LEVELS,
  type ClientFrame,
  decodeFrame,
  encodeFrame,
  SERVER_VERSION,
  type ServerFrame,
  STATUS_QUERY,
} from './backend/server-frames.js'
import type { ServerStatus } from './backend/server-requests.js'
import type { AnyServiceReplica } from './backend/service-replica.js'
import { FIRST_CONNECTION } from './state/connections.js'

/** The first connection number is chosen from the lower half of the range, so that the counter has room to grow. */
const CONNECTION_STARTS = 2 ** 30
/** The interval at which a client that waits for the state is sent the reason for the delay. */
const BLOCKED_MS = 250
/** With this many commands or bytes in flight, the server stops reading from that client. */
const COMMANDS_AHEAD = 4096
const BYTES_AHEAD = 16 << 20

/** Starts a service and returns its replica. Undefined for an unknown name. */
export type OpenService = (service: string) => Promise<AnyServiceReplica | undefined>

export interface CoordinationServerOptions {
  readonly path: string
  /** The permissions of the socket. */
  readonly mode: number
  /** The group of the socket. The default is that of this process. */
  readonly gid?: number | undefined
  /** Rejects if the client may not use the service. Without it, the permissions of the socket alone decide. */
  readonly authorize?: (socket: Socket, service: string) => Promise<void>
  readonly replicaOf: OpenService
  /** The calls of the call protocol, and the cluster on which they run. Without it, clients can only replicate. */
  readonly calls?: { readonly cluster: ClusterHandle; readonly table: CallTable }
  readonly status?: () => Promise<ServerStatus>
  /** The server sends no updates to a client with more unread bytes than this, until the client has read them. */
  readonly unreadBytesMax?: number
  readonly log: (line: string) => void
}

export class CoordinationServer {
  readonly #options: CoordinationServerOptions
  readonly #server: Server
  readonly #clients = new Set<ServedClient>()
  /** Starts at a random number, so that the clients of two servers on one host get different owner ids. */
  #lastConnection = randomInt(FIRST_CONNECTION, FIRST_CONNECTION + CONNECTION_STARTS)

  constructor(options: CoordinationServerOptions) {
    this.#options = options
    this.#server = createServer(socket => this.#accept(socket))
  }

  /** Resolves when clients can connect. Rejects if another server listens on the socket. */
  async listen(): Promise<void> {
    const { path, mode, gid } = this.#options
    // For a missing directory, `listen` would report a misleading EACCES.
    if (!existsSync(dirname(path))) throw new Error(`there is no folder ${dirname(path)}`)
    // A server that was killed leaves its socket behind.
    if (existsSync(path) && !(await isServed(path))) rmSync(path)
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen(path, resolve)
    })
    try {
      if (gid !== undefined) chownSync(path, -1, gid)
      chmodSync(path, mode)
    } catch (error) {
      await this.close()
      throw new Error(`cannot set the socket's group and mode: ${(error as Error).message}`, { cause: error })
    }
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.end()
    await new Promise(resolve => this.#server.close(resolve))
  }

  #accept(socket: Socket): void {
    const client = new ServedClient(socket, ++this.#lastConnection, this.#options)
    this.#clients.add(client)
    socket.on('close', () => this.#clients.delete(client))
  }
}

/**
 * True if a server listens on `path`. Also true for a busy server and for a file that is not a socket, so that neither
 * is removed.
 */
export function isServed(path: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(path, () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code !== 'ECONNREFUSED' || !statSync(path, { throwIfNoEntry: false })?.isSocket()),
    )
  })
}

/** The connection of one client. Each connection serves one service. */
class ServedClient {
  readonly #socket: Socket
  readonly #connection: number
  readonly #options: CoordinationServerOptions
  readonly #frames = new FrameReader(CLIENT_FRAME_BYTES_MAX)
  #replica: AnyServiceReplica | undefined
  #feed: ClientFeed | undefined
  #calls: CallDispatcher | undefined
  #isOpening = false
  /** The client's commands that are not committed yet. */
  #commands = 0
  #commandBytes = 0

  constructor(socket: Socket, connection: number, options: CoordinationServerOptions) {
    this.#socket = socket
    this.#connection = connection
    this.#options = options
    socket.on('data', chunk => this.#take(chunk))
    socket.on('error', () => {})
    socket.on('close', () => this.#feed && this.#replica?.clients.remove(this.#feed, connection))
  }

  end(): void {
    this.#socket.destroy()
  }

  #take(chunk: Uint8Array): void {
    try {
      for (const bytes of this.#frames.take(chunk)) {
        if (this.#socket.destroyed) return
        if (this.#calls !== undefined) this.#calls.take(bytes)
        else this.#handle(decodeFrame(bytes) as ClientFrame | undefined)
      }
    } catch (error) {
      this.#drop((error as Error).message)
    }
  }

  #drop(reason: string): void {
    this.#options.log(`A client was disconnected: ${reason}.`)
    this.#calls?.refuse(reason)
    this.#socket.destroy()
  }

  #handle(frame: ClientFrame | undefined): void {
    if (frame?.kind === 'open' && frame.service === STATUS_QUERY) this.#reportStatus()
    else if (frame?.kind === 'open') this.#open(frame)
    else if (frame?.kind === 'begin') this.#begin(frame)
    else if (frame?.kind === 'backup') serveSnapshots(this.#socket, frame.services, name => this.#serviceOf(name))
    else if (this.#replica === undefined || frame === undefined) this.#drop('it sent an invalid request')
    else if (frame.kind === 'submit') {
      this.#submit(this.#replica, frame)
    } else if (frame.kind === 'sync' || frame.kind === 'heartbeat') {
      this.#feed?.sendIdentityUntilDurable()
      const { number } = frame
      this.#replica[frame.kind]().then(
        () => this.#feed?.synced(number),
        error => this.#fail(number, error),
      )
    }
  }

  async #reportStatus(): Promise<void> {
    try {
      const status = await this.#options.status?.()
      if (status === undefined) throw new Error('this server reports no status')
      this.#send({ kind: 'status', json: JSON.stringify(status) })
    } catch (error) {
      this.#fail(0, error as Error)
    }
    this.#socket.end()
  }

  /** Handles a request for forced recovery. The service may have no state yet, so this cannot wait for `open`. */
  async #begin({ service }: ClientFrame & { kind: 'begin' }): Promise<void> {
    try {
      const replica = await this.#serviceOf(service)
      this.#send({ kind: 'begun', isNeeded: await replica.forceQuorum() })
    } catch (error) {
      this.#fail(0, error as Error)
    }
    this.#socket.end()
  }

  /**
   * Authorizes the client and returns the replica of a service. Every request for a replica goes through this method.
   */
  async #serviceOf(name: string): Promise<AnyServiceReplica> {
    await this.#options.authorize?.(this.#socket, name)
    const replica = await this.#options.replicaOf(name)
    if (replica === undefined) throw new Error(`there is no service '${name}'`)
    return replica
  }

  async #submit(replica: AnyServiceReplica, { number, command }: ClientFrame & { kind: 'submit' }): Promise<void> {
    this.#feed?.sendIdentityUntilDurable()
    this.#count(1, command.length)
    try {
      await replica.clients.submit(this.#connection, number, command)
    } catch (error) {
      // If the state machine threw, the client's copy has already thrown the same error.
      this.#fail(number, error as Error)
    }
    this.#count(-1, -command.length)
  }

  #count(commands: number, bytes: number): void {
    this.#commands += commands
    this.#commandBytes += bytes
    const isAhead = this.#commands >= COMMANDS_AHEAD || this.#commandBytes >= BYTES_AHEAD || this.#feed?.isBehind
    if (isAhead && !this.#socket.isPaused()) this.#socket.pause()
    else if (!isAhead && this.#socket.isPaused()) this.#socket.resume()
  }

  async #open({ version, service }: ClientFrame & { kind: 'open' }): Promise<void> {
    if (version !== SERVER_VERSION) {
      const reason = `it uses protocol version ${version}, but the server uses version ${SERVER_VERSION}`
      this.#fail(0, new Error(`the coordination server refused this client: ${reason}`))
      this.#drop(reason)
      return
    }
    if (this.#isOpening) {
      this.#drop('it requested a second service on one connection')
      return
    }
    this.#isOpening = true
    try {
      const { calls } = this.#options
      if (service === CALLS_QUERY && calls !== undefined) {
        const socket = this.#socket
        const authorize = async (name: string): Promise<void> => this.#options.authorize?.(socket, name)
        const client = { socket, authorize, peer: credentialsOfSocket(socket), connection: this.#connection }
        this.#calls = new CallDispatcher({ ...calls, ...client, wrote: () => {} })
        return
      }
      const suffix = CLIENT_LEVELS.find(each => service.endsWith(`?${each}`))
      const replica = await this.#serviceOf(suffix === undefined ? service : service.slice(0, service.lastIndexOf('?')))
      await this.#awaitState(replica, suffix === undefined)
      if (this.#socket.destroyed) return
      this.#replica = replica
      const self = { nodeId: replica.self.nodeId, pid: this.#connection }
      const { unreadBytesMax } = this.#options
      this.#feed = new ClientFeed({
        socket: this.#socket,
        replica,
        self,
        level: suffix ?? 1,
        unreadBytesMax,
        onBehind: () => this.#count(0, 0),
      })
      replica.clients.add(this.#feed)
    } catch (error) {
      this.#fail(0, error as Error)
      this.#socket.end()
    }
  }

  async #awaitState(replica: AnyServiceReplica, isLegacy: boolean): Promise<void> {
    const explain = (): void =>
      this.#send({ kind: 'blocked', keepsOwnership: false, reason: replica.blockingReason ?? '' })
    const timer = isLegacy ? undefined : setInterval(explain, BLOCKED_MS)
    try {
      await replica.open()
    } finally {
      clearInterval(timer)
    }
  }

  #fail(number: number, error: Error): void {
    this.#send({ kind: 'failed', number, error })
  }

  #send(frame: ServerFrame): void {
    if (this.#feed !== undefined) this.#feed.reply(frame)
    else if (this.#socket.writable) this.#socket.write(encodeFrame(frame))
  }
}
