// The IPC server for libqb clients (spec: ipc): listens for each service, accepts clients, and serves the connections
// in turn. In: descriptor readiness, loop turns with the time. Out: calls to the owner, from `work` and from descriptor
// handlers. It never blocks, and does not interpret requests.

import { chmodSync, rmSync } from 'node:fs'
import type { LogLevel } from '../../base/log-types.js'
import { availableMemory } from '../../base/sys/available-memory.js'
import { Errno } from '../../base/sys/errno.js'
import { Epoll } from '../../base/sys/layout.js'
import { sysError } from '../../base/sys/native.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import { acceptUnix, descriptorLimit, listenUnix } from '../../base/sys/unix-socket.js'
import { ConnectionResponse } from '../../base/wire/ipc-transport.js'
import { Connection, type ConnectionOwner } from './connection.js'
import { type IpcEndpoint, negativeErrno } from './endpoint.js'
import { answerHandshake, Handshakes } from './handshake.js'
import { LogBudget } from './log-budget.js'
import { connectionDirectory, serviceAddress } from './names.js'
import { NextRequests } from './next-requests.js'
import { PrivateDirectory } from './private-directory.js'
import { ServiceState } from './service-state.js'
import { ShmEndpoint } from './shm-endpoint.js'
import { SocketEndpoint } from './socket-endpoint.js'
import { removeStaleDirectories } from './stale.js'
import { clearStatistics, processName } from './statistics.js'
import { truncate } from './truncate.js'
import type { Credentials, IpcConnection, IpcLoop, IpcOwner, IpcRate, IpcTransport } from './types.js'

/**
 * The largest message size that a client is granted; libraries request 1 MiB. Three rings of the granted size are
 * allocated at once.
 */
export const MAX_IPC_MESSAGE_BYTES = 16 * 2 ** 20
/** The default minimum allowance of queued event bytes for each client that does not read. */
const WAITING_EVENT_BYTES_MIN = 512 * 2 ** 20
/**
 * The share of the host's memory that all queued events may use, before connections above the minimum allowance are
 * closed. Clients may send for a long time before they read events, and the C engine queues as many as memory allows.
 */
const WAITING_EVENTS_MEMORY = 1 / 4
/**
 * Maximum bytes of shared and queued events written to clients per loop turn. That takes a few milliseconds, so a group
 * of a thousand processes cannot hold up the token.
 */
export const WRITTEN_BYTES_PER_TURN = 8 * 2 ** 20
/** Descriptors that the daemon keeps for itself (spec: ipc 13.2). */
const RESERVED_DESCRIPTORS = 50
/** Maximum number of clients accepted per wake-up. */
const ACCEPTS_PER_WAKE = 16
/** Maximum number of closed connections whose files and memory are released per turn; each takes 1 to 2 ms. */
const RELEASES_PER_TURN = 16
/** Without a free descriptor, accepting new connections pauses for this time. */
const ACCEPT_PAUSE_MS = 100
/** Any user can connect to the socket; access is decided by credentials, not by file modes (spec: ipc 3.3). */
const SOCKET_MODE = 0o777
/** The errors of `accept` when the system is short of resources. The client stays in the listen backlog. */
const RESOURCE_ERRORS: ReadonlySet<number> = new Set([Errno.EMFILE, Errno.ENFILE, Errno.ENOMEM, Errno.ENOBUFS])
const DEFAULT_DIRECTORY = '/dev/shm'

export interface IpcServerOptions {
  readonly loop: IpcLoop
  readonly owner: IpcOwner
  readonly transport: IpcTransport
  /** Prefix of the service names. */
  readonly prefix?: string
  /** The directory for connection files, which clients on this host must see at the same path. */
  readonly directory?: string
  /** The directory of the services' sockets; undefined for the abstract namespace. See `hostSocketDirectory`. */
  readonly socketDirectory?: string | undefined
  /**
   * Limits on queued event bytes: `each` is guaranteed to every connection, which may use more while the total is below
   * `all`.
   */
  readonly waitingEventBytes?: { readonly each: number; readonly all: number }
  readonly writtenBytesPerTurn?: number
  readonly log: (level: LogLevel, message: string) => void
}

export class IpcServer implements ConnectionOwner {
  readonly loop: IpcLoop
  readonly owner: IpcOwner
  readonly #waitingEventBytes: { readonly each: number; readonly all: number }
  readonly #options: IpcServerOptions
  readonly #writtenBytesPerTurn: number
  readonly #services = new Map<string, ServiceState>()
  readonly #handshakes: Handshakes
  readonly #descriptorLimit = descriptorLimit() - RESERVED_DESCRIPTORS
  #ready: Connection[] = []
  #owing: Connection[] = []
  /** Empty arrays that are reused for the connection lists, to avoid allocations. */
  #spareReady: Connection[] = []
  #spareOwing: Connection[] = []
  /** The connections with events that wait for room. */
  readonly #waiting = new Set<Connection>()
  /** The connections with a request that the owner could not accept. */
  readonly #held = new Set<Connection>()
  #ended: Connection[] = []
  #working = false
  /** The write budget left in this turn, in bytes. */
  #mayWriteBytes: number
  #lastSerial = 0
  #closedCount = 0
  /** The total bytes of queued events over all connections. */
  #waitingBytes = 0
  #refusing = false
  #acceptAt = Number.POSITIVE_INFINITY
  readonly #next = new NextRequests<Connection>()
  readonly #seen = (connection: Connection): void => connection.requestSeen()
  readonly #serve = (now: number): void => {
    this.work(now)
  }
  readonly #log: LogBudget
  /** The time passed to the most recent call. */
  #now = 0

  constructor(options: IpcServerOptions) {
    this.#options = options
    this.loop = options.loop
    this.owner = options.owner
    this.#waitingEventBytes = options.waitingEventBytes ?? {
      each: WAITING_EVENT_BYTES_MIN,
      all: availableMemory() * WAITING_EVENTS_MEMORY,
    }
    this.#writtenBytesPerTurn = options.writtenBytesPerTurn ?? WRITTEN_BYTES_PER_TURN
    this.#mayWriteBytes = this.#writtenBytesPerTurn
    this.#log = new LogBudget(options.log)
    this.#handshakes = new Handshakes(options.loop, (state, fd, program, wish) => this.#admit(state, fd, program, wish))
    const removed = removeStaleDirectories(this.#directory)
    if (removed > 0)
      options.log(
        'notice',
        `Removed stale connection files of an earlier daemon from ${this.#directory}, connections=${removed}`,
      )
  }

  get #directory(): string {
    return this.#options.directory ?? DEFAULT_DIRECTORY
  }

  /** Starts listening for a service. Throws SysError (EADDRINUSE) or an error of node:fs. */
  open(service: string, serviceId: number): void {
    if (this.#services.has(service)) throw new RangeError(`service ${service} is already open`)
    const address = serviceAddress(service, this.#options.prefix ?? '', this.#options.socketDirectory)
    const path = address.abstract ? undefined : address.name
    if (path !== undefined) rmSync(path, { force: true })
    const listener = listenUnix(address)
    if (path !== undefined) chmodSync(path, SOCKET_MODE)
    const state = new ServiceState(service, serviceId, listener, path)
    this.#services.set(service, state)
    this.#listen(state)
  }

  /** Closes every connection of a service. Clients can still read what was already written for them. */
  close(service: string): void {
    const state = this.#services.get(service)
    if (state === undefined) return
    this.#services.delete(service)
    this.loop.removeFd(state.listener)
    closeFd(state.listener)
    if (state.socketPath !== undefined) rmSync(state.socketPath, { force: true })
    this.#handshakes.closeAll(state)
    for (const connection of state.connections) {
      this.#mayWriteBytes = Number.POSITIVE_INFINITY
      connection.sendWaiting(this.#now)
      connection.announce()
      connection.shutDown()
    }
    if (!this.#working) this.#reap(this.#ended.length)
  }

  closeAll(): void {
    for (const service of [...this.#services.keys()]) this.close(service)
  }

  setRate(service: string, rate: IpcRate): void {
    this.#services.get(service)?.setRate(rate)
  }

  /** Offers refused requests to the owner again. */
  resume(): void {
    for (const connection of this.#held) connection.resume()
    this.#held.clear()
  }

  /** Does a limited amount of work. Returns true if it did something; more may be left (see `nextDeadline`). */
  work(now: number): boolean {
    this.#working = true
    this.#now = now
    this.#handshakes.expire(now)
    if (now >= this.#acceptAt) this.#resumeAccepting()
    this.#next.collect(this.#seen)
    const worked = this.#ready.length > 0 || this.#owing.length > 0 || this.#ended.length > 0
    if (this.#ready.length > 0) this.#takeRequests()
    if (this.#waiting.size > 0) this.#retryWaiting(now)
    if (this.#owing.length > 0) this.announceEvents()
    // Once all services are closed, release every ended connection now, because the loop may not run again.
    if (this.#ended.length > 0) this.#reap(this.#services.size === 0 ? this.#ended.length : RELEASES_PER_TURN)
    this.#working = false
    this.#mayWriteBytes = this.#writtenBytesPerTurn
    return worked
  }

  /**
   * Before the loop sleeps: waits a few microseconds for the next requests of clients that have just received a
   * response, and serves them. Returns true if there were any.
   */
  linger(clock: () => number): boolean {
    return this.#next.await(clock, this.#serve)
  }

  /**
   * True if clients are waiting: for events to be announced, or with a request that the loop may not have reported yet.
   */
  get isWanted(): boolean {
    return this.#owing.length > 0 || this.#next.areThere
  }

  /** The time at which `work` is due even without events; -Infinity if it is due now. */
  nextDeadline(): number {
    if (this.#ready.length > 0 || this.#owing.length > 0 || this.#ended.length > 0) return Number.NEGATIVE_INFINITY
    let deadline = Math.min(this.#handshakes.nextDeadline(), this.#acceptAt)
    if (this.#waiting.size === 0) return deadline
    for (const connection of this.#waiting) if (connection.retryAt < deadline) deadline = connection.retryAt
    return deadline
  }

  *connections(): IterableIterator<IpcConnection> {
    for (const state of this.#services.values()) yield* state.connections
  }

  /**
   * The number of open connections. `closedCount` counts those closed since the start or the last `clearStatistics`.
   */
  get activeCount(): number {
    let count = 0
    for (const state of this.#services.values()) count += state.connections.size
    return count
  }

  get closedCount(): number {
    return this.#closedCount
  }

  clearStatistics(): void {
    this.#closedCount = 0
    for (const { statistics } of this.connections()) clearStatistics(statistics)
  }

  /**
   * ---- ConnectionOwner: called by connections --------------------------------------------------------------------
   */
  ready(connection: Connection): void {
    if (connection.isReady) return
    connection.isReady = true
    this.#ready.push(connection)
  }

  answered(connection: Connection): void {
    this.#next.expectAfterAnswer(connection)
  }

  announced(connection: Connection): void {
    this.#next.expect(connection)
  }

  owing(connection: Connection): void {
    if (connection.isOwing) return
    connection.isOwing = true
    this.#owing.push(connection)
  }

  get mayWrite(): boolean {
    return this.#mayWriteBytes > 0
  }

  written(bytes: number): void {
    this.#mayWriteBytes -= bytes
  }

  eventAllowance(waitingBytes: number): number {
    const { each, all } = this.#waitingEventBytes
    return Math.max(each, all - (this.#waitingBytes - waitingBytes))
  }

  countWaiting(bytes: number): void {
    this.#waitingBytes += bytes
  }

  refusing({ pid, service, statistics }: Connection, bytes: number): void {
    const message =
      `Process ${pid} (${statistics.processName}) has left ${Math.round(bytes / 2 ** 20)} MiB of events of ${service} unread: ` +
      'its own multicasts are refused until it reads'
    this.#log.write(this.#now, 'warning', message)
  }

  waiting(connection: Connection): void {
    this.#waiting.add(connection)
  }

  /**
   * Announces all pending events. `pid` is the client about to receive a response, which may have made room for queued
   * events.
   */
  announce(pid: number): void {
    for (const connection of this.#waiting) if (connection.pid === pid) connection.sendWaiting(this.#now)
    this.announceEvents()
  }

  /** Notifies clients of their pending events, as the end of `work` would. */
  announceEvents(): void {
    const turn = this.#owing
    if (turn.length === 0) return
    this.#owing = this.#spareOwing
    this.#spareOwing = turn
    for (let i = 0; i < turn.length; i++) {
      const connection = turn[i]!
      connection.isOwing = false
      connection.announce()
    }
    truncate(turn)
  }

  refusedFile({ pid, service }: Connection, reason: string): void {
    this.#log.write(this.#now, 'warning', `Cannot share memory with process ${pid} (${service}): ${reason}`)
  }

  ended(connection: Connection, reason: string | undefined): void {
    connection.state.connections.delete(connection)
    this.#waiting.delete(connection)
    this.#held.delete(connection)
    this.#ended.push(connection)
    if (reason === undefined) return
    const { pid, service, statistics } = connection
    this.#log.write(
      this.#now,
      'warning',
      `Connection of process ${pid} (${statistics.processName}) to ${service} ended: it ${reason}`,
    )
  }

  #takeRequests(): void {
    const turn = this.#ready
    this.#ready = this.#spareReady
    this.#spareReady = turn
    for (let i = 0; i < turn.length; i++) {
      const connection = turn[i]!
      connection.isReady = false
      if (connection.takeRequests()) this.ready(connection)
      else if (connection.held) this.#held.add(connection)
    }
    truncate(turn)
  }

  #retryWaiting(now: number): void {
    for (const connection of this.#waiting) {
      if (now >= connection.retryAt) connection.sendWaiting(now)
      if (connection.retryAt === Number.POSITIVE_INFINITY) this.#waiting.delete(connection)
    }
  }

  #reap(limit: number): void {
    for (const connection of this.#ended.splice(0, limit)) {
      this.#closedCount++
      this.owner.disconnected(connection)
      connection.release()
    }
  }

  #listen(state: ServiceState): void {
    this.loop.addFd(state.listener, Epoll.IN, now => this.#accept(state, now))
  }

  #accept(state: ServiceState, now: number): void {
    this.#now = now
    for (let i = 0; i < ACCEPTS_PER_WAKE; i++) {
      const fd = acceptUnix(state.listener)
      if (fd < 0) {
        // Without a free descriptor, the listener would stay readable and the loop would spin.
        if (RESOURCE_ERRORS.has(-fd)) this.#pauseAccepting(now, -fd)
        return
      }
      try {
        this.#handshakes.add(state, fd, now)
      } catch (error) {
        closeFd(fd)
        this.#pauseAccepting(now, -negativeErrno(error))
        return
      }
    }
  }

  #pauseAccepting(now: number, errno: number): void {
    if (this.#acceptAt !== Number.POSITIVE_INFINITY) return
    const message =
      errno === Errno.EMFILE || errno === Errno.ENFILE
        ? 'No file descriptor is left for new client connections'
        : `Cannot accept new client connections: ${sysError(errno, 'accept').message}`
    this.#log.write(now, 'error', message)
    for (const { listener } of this.#services.values()) this.loop.removeFd(listener)
    this.#acceptAt = now + ACCEPT_PAUSE_MS
  }

  #resumeAccepting(): void {
    this.#acceptAt = Number.POSITIVE_INFINITY
    try {
      for (const state of this.#services.values()) this.#listen(state)
    } catch (error) {
      this.#pauseAccepting(this.#now, -negativeErrno(error))
    }
  }

  #admit(state: ServiceState, fd: number, program: Credentials, wish: number): void {
    let error = this.owner.admit(state.name, program)
    if (error === 0 && this.#lacksDescriptors(fd)) error = -Errno.EMFILE
    if (error === 0 && wish > MAX_IPC_MESSAGE_BYTES) error = -Errno.EINVAL
    if (error !== 0) {
      answerHandshake(fd, { error })
      closeFd(fd)
      return
    }
    const serial = ++this.#lastSerial
    const endpoint = this.#createEndpoint(state, fd, program, Math.max(wish, ConnectionResponse.bytes), serial)
    if (typeof endpoint === 'number') {
      answerHandshake(fd, { error: endpoint })
      closeFd(fd)
      return
    }
    let connection: Connection
    try {
      connection = new Connection(this, state, serial, program, fd, endpoint, processName(program.pid))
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
    state.connections.add(connection)
    this.owner.connected(connection)
  }

  /** Whether too few descriptors are left. They are numbered densely, so the newest one shows how many are in use. */
  #lacksDescriptors(newest: number): boolean {
    const left = this.#descriptorLimit - newest
    const refusing = this.#refusing ? left <= 2 : left <= 1
    if (refusing && !this.#refusing)
      this.#log.write(this.#now, 'error', 'Few file descriptors are left: refusing new client connections')
    this.#refusing = refusing
    return refusing
  }

  /** Returns the negated error number on failure. */
  #createEndpoint(
    state: ServiceState,
    fd: number,
    program: Credentials,
    maxMessage: number,
    serial: number,
  ): IpcEndpoint | number {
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
    this.#log.write(this.#now, 'error', `Cannot connect process ${program.pid} to ${state.name}: ${message}`)
    return reason
  }
}
