// The IPC server (spec: ipc 12 and 13): serves the connections of libqb IPC and of the stream socket in turn, within
// common limits. In: connections from listeners, loop turns with the time. Out: calls to the owner, from `work`,
// `serveCaller` and descriptor handlers. It blocks only in `awaitCaller`, and does not interpret requests.

import { earlier } from '../../base/deadlines.js'
import type { LogLevel } from '../../base/log-types.js'
import { availableMemory } from '../../base/sys/available-memory.js'
import type { Connection } from './connection.js'
import type { IpcListener, ListenerHost } from './listener.js'
import { LogBudget } from './log-budget.js'
import { NextRequests } from './next-requests.js'
import { ServiceState } from './service-state.js'
import { clearStatistics } from './statistics.js'
import { truncate } from './truncate.js'
import type { IpcConnection, IpcOwner, IpcRate } from './types.js'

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
/** Maximum number of closed connections whose files and memory are released per turn; each takes 1 to 2 ms. */
const RELEASES_PER_TURN = 16

export interface IpcServerOptions {
  readonly owner: IpcOwner
  /**
   * Limits on queued event bytes: `each` is guaranteed to every connection, which may use more while the total is below
   * `all`.
   */
  readonly waitingEventBytes?: { readonly each: number; readonly all: number }
  readonly writtenBytesPerTurn?: number
  readonly log: (level: LogLevel, message: string) => void
}

export class IpcServer implements ListenerHost {
  readonly owner: IpcOwner
  readonly #waitingEventBytes: { readonly each: number; readonly all: number }
  readonly #writtenBytesPerTurn: number
  readonly #services = new Map<string, ServiceState>()
  readonly #listeners: IpcListener[] = []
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
  /** The connection that was served last, until `answerCaller` makes it the awaited one. */
  #caller: Connection | undefined
  #awaited: Connection | undefined
  #working = false
  /** The write budget left in this turn, in bytes. */
  #mayWriteBytes: number
  #lastSerial = 0
  #closedCount = 0
  /** The total bytes of queued events over all connections. */
  #waitingBytes = 0
  readonly #next = new NextRequests<Connection>()
  readonly #seen = (connection: Connection): void => connection.requestSeen()
  readonly #serve = (now: number): void => {
    this.work(now)
  }
  readonly #log: LogBudget
  /** The time passed to the most recent call. */
  #now = 0

  constructor(options: IpcServerOptions) {
    this.owner = options.owner
    this.#waitingEventBytes = options.waitingEventBytes ?? {
      each: WAITING_EVENT_BYTES_MIN,
      all: availableMemory() * WAITING_EVENTS_MEMORY,
    }
    this.#writtenBytesPerTurn = options.writtenBytesPerTurn ?? WRITTEN_BYTES_PER_TURN
    this.#mayWriteBytes = this.#writtenBytesPerTurn
    this.#log = new LogBudget(options.log)
  }

  /** A listener with a socket for each service must be added before the services open. */
  addListener(listener: IpcListener): void {
    this.#listeners.push(listener)
  }

  /** Starts listening for a service. Throws SysError (EADDRINUSE) or an error of node:fs. */
  open(service: string, serviceId: number, isStreamOnly = false): void {
    if (this.#services.has(service)) throw new RangeError(`service ${service} is already open`)
    const state = new ServiceState(service, serviceId)
    if (!isStreamOnly) for (const listener of this.#listeners) listener.open?.(state)
    this.#services.set(service, state)
  }

  /** Closes every connection of a service. Clients can still read what was already written for them. */
  close(service: string): void {
    const state = this.#services.get(service)
    if (state === undefined) return
    this.#services.delete(service)
    for (const listener of this.#listeners) listener.close?.(state)
    for (const connection of state.connections) {
      this.#mayWriteBytes = Number.POSITIVE_INFINITY
      connection.sendWaiting(this.#now)
      connection.announce()
      connection.shutDown()
    }
    if (!this.#working) this.#reap(this.#ended.length)
  }

  closeAll(): void {
    for (const listener of this.#listeners) listener.stop?.()
    for (const service of [...this.#services.keys()]) this.close(service)
  }

  /** Closes the stream socket and all connections without calling the owner. No method may be called afterwards. */
  abort(): void {
    for (const listener of this.#listeners) listener.stop?.()
    for (const { connections } of this.#services.values()) for (const connection of connections) connection.abandon()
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
    const listeners = this.#listeners
    for (let i = 0; i < listeners.length; i++) listeners[i]!.work?.(now)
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
   * If the client that was served last uses this service and has new events, announces all events and returns true. Its
   * next request is then likely to follow soon. Returns false for a client that `awaitCaller` cannot wait for.
   */
  answerCaller(service: string): boolean {
    const caller = this.#caller
    if (caller === undefined || !caller.isOwing || caller.service !== service || !caller.awaitRequest) return false
    this.#caller = undefined
    this.#awaited = caller
    this.announceEvents()
    return true
  }

  /** Blocks for at most `ms`, until the client of `answerCaller` has a request. Returns whether it has one. */
  awaitCaller(ms: number): boolean {
    return this.#awaited?.awaitRequest?.(ms) === true
  }

  /** Passes the requests of that client to the owner, and no others. */
  serveCaller(): void {
    if (this.#awaited !== undefined) this.#serveConnection(this.#awaited)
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
    let deadline = Number.POSITIVE_INFINITY
    const listeners = this.#listeners
    for (let i = 0; i < listeners.length; i++) deadline = earlier(deadline, listeners[i]!.nextDeadline?.() ?? deadline)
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

  service(name: string): ServiceState | undefined {
    return this.#services.get(name)
  }

  nextSerial(): number {
    return ++this.#lastSerial
  }

  add(connection: Connection): void {
    connection.state.connections.add(connection)
    this.owner.connected(connection)
  }

  log(level: LogLevel, message: string): void {
    this.#log.write(this.#now, level, message)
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
      this.#serveConnection(connection)
    }
    truncate(turn)
  }

  #serveConnection(connection: Connection): void {
    this.#caller = connection
    if (connection.takeRequests()) this.ready(connection)
    else if (connection.held) this.#held.add(connection)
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
}
