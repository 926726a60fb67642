// The coordination server: one replica of each service for all clients on this host. In: connections on a Unix socket.
// Most clients send calls, which ../calls/ executes. A replicating client instead gets a snapshot of one service,
// then every command in order. The state outlives the clients; what a client holds is released when it disconnects.
// ../../node/operations/services.ts lists the services. ../../node/access/ adds authenticated TCP connections, which
// only call.

import { randomInt } from 'node:crypto'
import { createServer, type Server, type Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { SenderLog } from '../../base/log-rate-limit.js'
import type { PeerCredentials } from '../../base/sys/unix-socket.js'
import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import { CallDispatcher } from '../../connection/call-protocol/dispatcher.js'
import { CHUNK_OVERHEAD_BYTES } from '../../connection/call-protocol/frame-reader.js'
import { MemoryBudget } from '../../connection/call-protocol/memory-budget.js'
import { CALLS_QUERY } from '../../connection/call-protocol/messages.js'
import { ReplyGate } from '../../connection/call-protocol/reply-gate.js'
import { GATED_BYTES_MIN, RequestGate } from '../../connection/call-protocol/request-gate.js'
import type { ServerDirectory } from '../../connection/call-protocol/server-directory.js'
import type { CallSessionOptions, CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { NodeMemory } from '../../connection/core/node-memory.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { FEATURE_LEVEL, supportsLevel } from '../../replication/consensus/feature-rules.js'
import { ClientFeed } from '../client-copy/client-feed.js'
import { changesCredentials } from '../maps/commands.js'
import { MapTable } from '../maps/state.js'
import {
  CLIENT_LEVELS,
  type ClientFrame,
  decodeFrame,
  encodeFrame,
  FINALIZE_QUERY,
  RESTART_PREVIEW_QUERY,
  RESTART_QUERY,
  SERVER_VERSION,
  type ServerFrame,
  STATUS_QUERY,
  STOP_QUERY,
  USAGE_QUERY,
} from '../server-connection/server-frames.js'
import type { ServerStatus } from '../server-connection/server-requests.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import { FIRST_CONNECTION } from '../state-machine/envelope.js'
import { HistoryStatements } from './history-statements.js'
import { RequestReader } from './request-reader.js'
import { credentialsOfSocket } from './server-access.js'
import { serveSnapshots } from './server-backup.js'
import type { SocketAdmission } from './socket-admission.js'
import { listenOnSocket, type SocketPermissions, type SocketRemoval } from './socket-file.js'

/** The first connection number is chosen from the lower half of the range, so that the counter has room to grow. */
const CONNECTION_STARTS = 2 ** 30
/** The interval at which a client that waits for the state is sent the reason for the delay. */
const BLOCKED_MS = 250
/** With this many commands or bytes in flight, the server stops reading from that client. */
const COMMANDS_AHEAD = 4096
const BYTES_AHEAD = 16 << 20
/** The part of the clients' budget that large requests may fill. Each is copied on every replica. */
const REQUEST_SHARE = 1 / 8
const REPLY_SHARE = 1 / 8
/** A sender that is silent for this long no longer keeps others waiting. */
const SILENT_SENDER_MS = 1000
/** A process that leaks connections must not use up the server's file descriptors. */
const PROCESS_CONNECTIONS_MAX = 1024
/** While a long request arrives, the client's probes wait behind it, so the server reports progress this often. */
const BUSY_MS = 500
/** How long a stopping server waits for the ring to accept posted messages. */
const POSTS_MS = 10_000
const OLD_CLIENT = 'the coordination server refused this client: it is older than 0.5.0; upgrade corosync-ts in it'
/** The peer of a TCP connection: no process, and no valid user. */
const NETWORK_PEER: PeerCredentials = { pid: 0, uid: -1, gid: -1 }

/** The calls and the identity of a connection. */
interface CallTerms extends Pick<CallSessionOptions, 'credential' | 'sessions' | 'whenValid'> {
  readonly table: CallTable
  readonly directory?: ServerDirectory | undefined
}

/** Starts a service and returns its replica. Undefined for an unknown name. */
export type OpenService = (service: string) => Promise<AnyServiceReplica | undefined>

export interface CoordinationServerOptions extends SocketPermissions {
  /** Undefined if all clients come from `adopt`. */
  readonly path: string | undefined
  /** Decides who may connect. Without it, the permissions of the socket alone decide. */
  readonly admission?: SocketAdmission
  /** Rejects if the client may not use the service. */
  readonly authorize?: (socket: Socket, service: string) => Promise<void>
  readonly replicaOf: OpenService
  /** The calls of the call protocol, and the cluster on which they run. Without it, clients can only replicate. */
  readonly calls?: CallTerms & { readonly cluster: ClusterHandle }
  readonly status?: () => Promise<ServerStatus>
  /** The data of the daemon's status page. */
  readonly usage?: () => Promise<object>
  /** The reasons against a restart of a node. */
  readonly restart?: () => Promise<readonly string[]>
  readonly restartPreview?: () => Promise<readonly string[]>
  /** Each service's verdict on the stop of this node. */
  readonly stop?: (nodeId: number) => Promise<readonly object[]>
  /** Finalizes an upgrade, and resolves with the services that have switched. */
  readonly finalize?: () => Promise<readonly string[]>
  /** The server sends no updates to a client with more unread bytes than this, until the client has read them. */
  readonly unreadBytesMax?: number
  /** Returns a client's credentials. Defaults to querying the kernel. */
  readonly credentialsOf?: (socket: Socket) => PeerCredentials
  /** By default, it is ample. */
  readonly memory?: NodeMemory
  readonly heldBytesMax?: number
  readonly processConnectionsMax?: number
  readonly log: (line: string) => void
}

/** The limits that all clients of a server share. */
interface SharedLimits {
  readonly budget: MemoryBudget
  readonly gate: RequestGate
  readonly replies: ReplyGate
  readonly memory: NodeMemory
  /** Logs with a rate limit. */
  warn(message: string): void
}

export class CoordinationServer {
  readonly #options: CoordinationServerOptions
  readonly #server: Server
  readonly #clients = new Set<ServedClient>()
  /** The unfinished posts of closed connections. */
  readonly #posting = new Set<Promise<unknown>>()
  readonly #limits: SharedLimits
  readonly #connectionsByPid = new Map<number, number>()
  #removeSocket: SocketRemoval | undefined
  /** Starts at a random number, so that the clients of two servers on one host get different owner ids. */
  #lastConnection = randomInt(FIRST_CONNECTION, FIRST_CONNECTION + CONNECTION_STARTS)

  constructor(options: CoordinationServerOptions) {
    this.#options = options
    this.#server = createServer({ pauseOnConnect: true }, socket => this.#accept(socket))
    const { memory = new NodeMemory(), heldBytesMax = memory.own.heldBytes } = options
    memory.listeners.add(this.#announceLimits)
    const warnings = new SenderLog((_level, _tag, line) => options.log(line), 'warning', 'MAIN')
    this.#limits = {
      budget: new MemoryBudget(heldBytesMax, this.#clients),
      gate: new RequestGate(heldBytesMax * REQUEST_SHARE, this.#clients, SYSTEM_TIMERS),
      replies: new ReplyGate(heldBytesMax * REPLY_SHARE, SYSTEM_TIMERS),
      memory,
      warn: message => {
        const now = performance.now()
        const line = warnings.of(now, message.replace(/\d+/g, ''))
        if (line.ready(now)) line.write(now, message)
      },
    }
  }

  readonly #announceLimits = (): void => {
    for (const client of this.#clients) client.announceLimits()
  }

  /** Resolves when clients can connect. Rejects if another server listens on the socket. */
  async listen(): Promise<void> {
    const { path } = this.#options
    try {
      if (path === undefined) return
      this.#removeSocket = await listenOnSocket(this.#server, path, this.#options)
      this.#options.admission?.start(this.#server, path)
    } catch (error) {
      await this.close()
      throw error
    }
  }

  get clientCount(): number {
    return this.#clients.size
  }

  /** Clients that may have sessions are notified, and get `leaveMs` to move to another server. */
  async close(leaveMs = 0): Promise<void> {
    this.#limits.memory.listeners.delete(this.#announceLimits)
    const removal = this.#removeSocket?.()
    this.#removeSocket = undefined
    // While this server listens, no other one replaces the socket.
    if (removal !== undefined) await removal
    this.#options.admission?.close()
    const closed = new Promise(resolve => this.#server.close(resolve))
    const leaving = [...this.#clients].flatMap(client => client.askToLeave() ?? [])
    if (leaving.length > 0) await settledWithin(leaveMs, Promise.all(leaving))
    for (const client of this.#clients) this.#end(client)
    if (this.#posting.size > 0) await settledWithin(POSTS_MS, Promise.all(this.#posting))
    await closed
  }

  /** Serves calls on a paused, authenticated connection. `received` has the bytes that followed its handshake. */
  adopt(socket: Socket, terms: CallTerms, received: Uint8Array): { announceHistory(): void } {
    const client = this.#add(socket)
    client.serveCalls(terms)
    socket.resume()
    if (received.length > 0) client.take(received)
    return client
  }

  #accept(socket: Socket): void {
    if (this.#options.admission?.admits(socket) === false) return
    const client = this.#add(socket.resume())
    if (this.#options.calls !== undefined) this.#limitConnections(socket, client)
  }

  #add(socket: Socket): ServedClient {
    const client = new ServedClient(socket, ++this.#lastConnection, this.#options, this.#limits)
    this.#clients.add(client)
    socket.on('close', () => this.#end(client))
    return client
  }

  #end(client: ServedClient): void {
    this.#clients.delete(client)
    this.#limits.gate.leave(client)
    const posting = client.end()
    if (posting === undefined) return
    this.#posting.add(posting)
    posting.then(() => this.#posting.delete(posting))
  }

  #limitConnections(socket: Socket, client: ServedClient): void {
    const { pid } = (this.#options.credentialsOf ?? credentialsOfSocket)(socket)
    // All processes outside the server's pid namespace appear as 0.
    if (pid === 0) return
    const add = (change: number): number => {
      const count = (this.#connectionsByPid.get(pid) ?? 0) + change
      if (count === 0) this.#connectionsByPid.delete(pid)
      else this.#connectionsByPid.set(pid, count)
      return count
    }
    socket.on('close', () => add(-1))
    const limit = this.#options.processConnectionsMax ?? PROCESS_CONNECTIONS_MAX
    if (add(1) > limit) client.drop(`process ${pid} already has ${limit} connections`)
  }
}

/** The connection of one client. It serves calls, or replicates one service. */
class ServedClient {
  readonly #socket: Socket
  readonly #connection: number
  readonly #options: CoordinationServerOptions
  readonly #limits: SharedLimits
  readonly #frames: RequestReader
  #replica: AnyServiceReplica | undefined
  #feed: ClientFeed | undefined
  #calls: CallDispatcher | undefined
  /** The number of the last frame that has passed the gate, and when a part of it last arrived. */
  readonly #admitted = { frame: -1, at: 0 }
  #isGated = false
  #isOpening = false
  #mayHaveSessions = false
  /** When to report that a request is still arriving. Undefined between requests. */
  #busyAt: number | undefined
  /** The client's commands that are not committed yet. */
  #commands = 0
  #commandBytes = 0

  constructor(socket: Socket, connection: number, options: CoordinationServerOptions, limits: SharedLimits) {
    this.#limits = limits
    this.#frames = new RequestReader(limits.memory, (reply, { message }) => {
      limits.warn(`A call was refused: ${message}.`)
      if (socket.writable) socket.write(reply)
    })
    this.#socket = socket
    this.#connection = connection
    this.#options = options
    socket.on('data', chunk => this.take(chunk))
    socket.on('error', () => {})
    socket.on('close', () => this.#feed && this.#replica?.clients.remove(this.#feed, connection))
  }

  /** Resolves when the client's posts have taken effect. Undefined if it cannot post. */
  end(): Promise<unknown> | undefined {
    this.#socket.destroy()
    return this.#calls?.postsSettled()
  }

  get heldBytes(): number {
    return this.#socket.destroyed ? 0 : this.#frames.bufferedBytes + (this.#calls?.heldBytes ?? 0)
  }

  serveCalls({ table, credential, sessions, whenValid, directory }: CallTerms): void {
    const { calls, authorize, credentialsOf = credentialsOfSocket } = this.#options
    const socket = this.#socket
    this.#calls = new CallDispatcher({
      cluster: calls!.cluster,
      table,
      credential,
      sessions,
      whenValid,
      directory,
      history: sessions && new HistoryStatements(calls!.cluster),
      socket,
      frames: this.#frames,
      memory: this.#limits.memory,
      replies: this.#limits.replies,
      peer: credential === undefined ? credentialsOf(socket) : NETWORK_PEER,
      connection: this.#connection,
      authorize: async name => {
        if (credential !== undefined) throw new ClusterError(CsError.ACCESS, `'${name}' needs a Unix socket`)
        await authorize?.(socket, name)
      },
      grew: bytes => this.#limits.budget.grew(bytes),
      drop: reason => this.drop(reason),
    })
    this.#mayHaveSessions = sessions !== undefined
  }

  announceHistory(): void {
    this.#calls?.announceHistory()
  }

  announceLimits(): void {
    const event = { event: 'limits', maxRequestBytes: this.#limits.memory.shared.requestBytes }
    this.#calls?.notify(event)
  }

  /** Resolves when the client has disconnected. Undefined if it cannot move to another server. */
  askToLeave(): Promise<unknown> | undefined {
    if (!this.#mayHaveSessions) return undefined
    this.#calls?.notify({ event: 'closing' })
    return new Promise(resolve => this.#socket.once('close', resolve))
  }

  #reportProgress(): void {
    if (this.#frames.bufferedBytes === 0 && !this.#frames.isSkipping) {
      this.#busyAt = undefined
      return
    }
    const now = performance.now()
    this.#busyAt ??= now + BUSY_MS
    if (now < this.#busyAt) return
    this.#busyAt = now + BUSY_MS
    if (this.#socket.writableLength === 0) this.#calls?.notify({ event: 'busy' })
  }

  take(chunk: Uint8Array): void {
    if (this.#calls !== undefined && this.#socket.writableEnded) return
    this.#frames.add(chunk)
    this.#limits.budget.grew(chunk.length + CHUNK_OVERHEAD_BYTES)
    try {
      while (this.#calls === undefined && !this.#socket.destroyed) {
        const bytes = this.#frames.next()
        if (bytes === undefined) break
        this.#handle(decodeFrame(bytes) as ClientFrame | undefined)
      }
    } catch (error) {
      this.drop((error as Error).message)
    }
    this.#calls?.read()
    this.#passGate()
    if (this.#mayHaveSessions) this.#reportProgress()
  }

  /** Not `busy`: the renewals of a client of 0.2.0 wait too, so it must move, which resumes its sessions. */
  advanced(): void {
    if (this.#mayHaveSessions && this.#socket.writableLength === 0) this.#calls?.notify({ event: 'queued' })
  }

  #passGate(): void {
    const { gate, memory } = this.#limits
    const { firstLength: length, count } = this.#frames
    if (length < GATED_BYTES_MIN || length > memory.shared.requestBytes || this.#socket.destroyed) return
    this.#admitted.at = performance.now()
    if (this.#admitted.frame !== count) gate.enter(this, length)
    this.#isGated = this.#admitted.frame !== count
    if (!this.#isGated) return
    this.#socket.pause()
    this.#limits.warn('The server is overloaded: large requests wait for memory. Send fewer at once, or add memory.')
  }

  admit(): void {
    this.#admitted.frame = this.#frames.count
    this.#admitted.at = performance.now()
    if (this.#isGated) this.#socket.resume()
    this.#isGated = false
  }

  get requestBytes(): number {
    const { frame, at } = this.#admitted
    const isArriving = frame === this.#frames.count && performance.now() < at + SILENT_SENDER_MS
    return (isArriving ? this.#frames.firstLength : 0) + (this.#calls?.requestBytes ?? this.#commandBytes)
  }

  drop(reason: string): void {
    this.#limits.warn(`A client was disconnected: ${reason}.`)
    this.#calls?.refuse(reason)
    this.#socket.destroy()
  }

  #handle(frame: ClientFrame | undefined): void {
    if (frame?.kind === 'open' && frame.service === STATUS_QUERY) this.#report('status')
    else if (frame?.kind === 'open' && frame.service === USAGE_QUERY) this.#report('usage')
    else if (frame?.kind === 'open' && frame.service === RESTART_QUERY) this.#report('restart')
    else if (frame?.kind === 'open' && frame.service === RESTART_PREVIEW_QUERY) this.#report('restartPreview')
    else if (frame?.kind === 'open' && frame.service.startsWith(STOP_QUERY))
      this.#report('stop', Number(frame.service.slice(STOP_QUERY.length)))
    else if (frame?.kind === 'open' && frame.service === FINALIZE_QUERY) this.#finalize()
    else if (frame?.kind === 'open') this.#open(frame)
    else if (frame?.kind === 'begin') this.#forceRecovery(frame)
    else if (frame?.kind === 'backup') this.#backup(frame.services)
    else if (this.#replica === undefined || frame === undefined) this.drop('it sent an invalid request')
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

  async #report(what: 'status' | 'usage' | 'restart' | 'restartPreview' | 'stop', nodeId = 0): Promise<void> {
    if (this.#isOpening) return this.drop('it sent a second request on one connection')
    this.#isOpening = true
    try {
      const status = await this.#options[what]?.(nodeId)
      if (status === undefined) throw new Error(`this server reports no ${what}`)
      this.#send({ kind: 'status', json: JSON.stringify(status) })
    } catch (error) {
      this.#fail(0, error as Error)
    }
    this.#socket.end()
  }

  async #backup(services: readonly string[]): Promise<void> {
    if (this.#isOpening) return this.drop('it sent a second request on one connection')
    this.#isOpening = true
    await serveSnapshots(this.#socket, services, name => this.#serviceOf(name))
  }

  async #finalize(): Promise<void> {
    if (this.#isOpening) return this.drop('it sent a second request on one connection')
    this.#isOpening = true
    try {
      // A finalize changes all services, so it needs access to the most restricted one.
      await this.#options.authorize?.(this.#socket, 'amf')
      const services = await this.#options.finalize?.()
      if (services === undefined) throw new Error('this server cannot finalize an upgrade')
      this.#send({ kind: 'finalized', services })
    } catch (error) {
      this.#fail(0, error as Error)
    }
    this.#socket.end()
  }

  /** Handles a request for forced recovery. The service may have no state yet, so this cannot wait for `open`. */
  async #forceRecovery({ service }: ClientFrame & { kind: 'begin' }): Promise<void> {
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
    if (replica === undefined) throw new Error(`${ERROR_SENTENCES.unknown_service}'${name}'`)
    return replica
  }

  async #submit(replica: AnyServiceReplica, { number, command }: ClientFrame & { kind: 'submit' }): Promise<void> {
    this.#feed?.sendIdentityUntilDurable()
    this.#count(1, command.length)
    try {
      if (replica.machine instanceof MapTable && changesCredentials(command)) {
        await this.#options.authorize?.(this.#socket, 'credentials')
        if (this.#socket.destroyed) return
      }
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
      this.drop(reason)
      return
    }
    if (this.#isOpening) {
      this.drop('it requested a second service on one connection')
      return
    }
    this.#isOpening = true
    try {
      const { calls } = this.#options
      if (service === CALLS_QUERY && calls !== undefined) {
        this.serveCalls(calls)
        return
      }
      const [, name = service, offered] = /^(.+)\?(\d+)$/.exec(service) ?? []
      const level = Number(offered ?? 0)
      // For an unknown level, reply that there is no such service. A later client then offers its next level.
      const replica = await this.#serviceOf(supportsLevel(FEATURE_LEVEL, level) ? name : service)
      if (!CLIENT_LEVELS.includes(level)) throw new ClusterError(CsError.NOT_SUPPORTED, OLD_CLIENT)
      await this.#awaitState(replica)
      if (this.#socket.destroyed) return
      this.#replica = replica
      const self = { nodeId: replica.self.nodeId, pid: this.#connection }
      const { unreadBytesMax } = this.#options
      this.#feed = new ClientFeed({
        socket: this.#socket,
        replica,
        self,
        level,
        unreadBytesMax,
        onBehind: () => this.#count(0, 0),
      })
      replica.clients.add(this.#feed)
    } catch (error) {
      this.#fail(0, error as Error)
      this.#socket.end()
    }
  }

  async #awaitState(replica: AnyServiceReplica): Promise<void> {
    const explain = (): void =>
      this.#send({ kind: 'blocked', keepsOwnership: false, reason: replica.blockingReason ?? '' })
    const timer = setInterval(explain, BLOCKED_MS)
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
