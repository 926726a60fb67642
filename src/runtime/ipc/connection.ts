// One client's connection to one service, over any transport: passes requests to the owner, and responses and events to
// the client, and queues events while the client does not read. The server schedules it in turns. In: turns. Out: calls
// to the owner. A subclass watches the sockets. Only the server's `reap` releases it, so that a request's memory stays
// valid while it is being handled.

import { DISCONNECT_ID, LEVEL_WITHOUT_MULTICASTS, RequestHeader } from '../../base/wire/ipc-transport.js'
import type { IpcEndpoint } from './endpoint.js'
import { EventQueue } from './event-queue.js'
import type { ExpectedProgram } from './next-requests.js'
import type { ServiceState } from './service-state.js'
import { newStatistics } from './statistics.js'
import type { Credentials, IpcConnection, IpcOwner, IpcStatistics } from './types.js'

/**
 * The bounds of the timer that retries events for a full endpoint (spec: ipc 13.4). The usual trigger is that the
 * client has read notification bytes, which works because libqb reads an event before its byte. Other clients may use
 * the opposite order.
 */
const RETRY_MIN_MS = 1
const RETRY_MAX_MS = 20
/**
 * Fractions of a client's allowance of unread events: its multicasts are refused from the first, and accepted again
 * below the second. They are close together, because a client may read a single event before it retries.
 */
const REFUSE_AT = 1 / 2
const ACCEPT_BELOW = 7 / 16
const NOTHING = new Uint8Array(0)

/** The interface of the IPC server that a connection uses. */
export interface ConnectionOwner {
  readonly owner: IpcOwner
  /** Returns the limit on a connection's queued event bytes, given the bytes that it has queued now. */
  eventAllowance(waitingBytes: number): number
  /** Adjusts the server's total of queued event bytes over all connections. */
  countWaiting(bytes: number): void
  /** Called when the client's multicasts are first refused because it has too many unread events. */
  refusing(connection: Connection, bytes: number): void
  /** False once this turn's write budget is used up; remaining events wait for the next turn. */
  readonly mayWrite: boolean
  /** Charges the bytes of a shared or queued event to the write budget of this loop iteration. */
  written(bytes: number): void
  /** Called after a response was sent to the client. */
  answered(connection: Connection): void
  /** Called after the client was notified of events. */
  announced(connection: Connection): void
  /** Called when the connection may have requests to read. */
  ready(connection: Connection): void
  /** Called when the connection has events to announce. */
  owing(connection: Connection): void
  /** Called when the connection has events that wait for room. */
  waiting(connection: Connection): void
  /** Announces all pending events to a client process, before it receives a response. */
  announce(pid: number): void
  /** Called when a file that the client wanted to share cannot be used. */
  refusedFile(connection: Connection, reason: string): void
  /** Called once the connection's descriptors are closed, so that the server notifies the owner and drops it. */
  ended(connection: Connection, reason: string | undefined): void
}

export interface AdmittedClient {
  readonly state: ServiceState
  readonly serial: number
  readonly program: Credentials
  readonly processName: string
}

export abstract class Connection implements IpcConnection, ExpectedProgram {
  readonly serial: number
  readonly service: string
  readonly serviceId: number
  readonly pid: number
  readonly uid: number
  readonly gid: number
  readonly statistics: IpcStatistics
  readonly state: ServiceState
  /**
   * Whether the connection is in the server's lists of those with requests, with events to announce, and with an
   * expected request.
   */
  isReady = false
  isOwing = false
  isExpected = false
  readonly #host: ConnectionOwner
  readonly #endpoint: IpcEndpoint
  readonly #events = new EventQueue()
  /** The queued event bytes of this connection that are included in the server's total. */
  #countedBytes = 0
  /** True if there may be requests. Stays set while the service's rate forbids reading them. */
  #hasRequests = false
  /** The owner could not accept a request, which waits in the endpoint until `resume`. */
  #held = false
  /** True while the client's multicasts are refused until it reads its events. */
  #refusing = false
  /** True if the server has been notified, since events began to queue, that this client's multicasts are refused. */
  #refusalTold = false
  /** True once the client's multicasts are refused because the daemon is shutting down. */
  protected isStopping = false
  #retryAt = Number.POSITIVE_INFINITY
  #retryMs = 0
  #open = true

  constructor(host: ConnectionOwner, { state, serial, program, processName }: AdmittedClient, endpoint: IpcEndpoint) {
    this.#host = host
    this.state = state
    this.serial = serial
    this.service = state.name
    this.serviceId = state.id
    this.pid = program.pid
    this.uid = program.uid
    this.gid = program.gid
    this.#endpoint = endpoint
    this.statistics = newStatistics(processName)
    this.statistics.flowControl = state.level
  }

  /** Lets the client know of the events that were written to the endpoint, as far as there is room. */
  abstract announce(): void
  /** Blocks for at most `ms` until there is a request for `takeRequests`. Returns whether there is one. */
  awaitRequest?(ms: number): boolean
  protected abstract eventWritten(): void
  protected responseWritten?(): void
  /** Called when the endpoint has no room for events, and when none wait any longer. */
  protected setFull?(full: boolean): void
  /** Requests that are not read must not keep waking the loop. */
  protected abstract watchRequests(wanted: boolean): void
  /** Shows the flow control level to the client. `isRefusing` is true while it has too many unread events. */
  protected abstract showLevel(level: number, isRefusing: boolean): void
  protected abstract closeSockets(): void

  get open(): boolean {
    return this.#open
  }

  /** When sending queued events must be retried; Infinity while none are queued. */
  get retryAt(): number {
    return this.#retryAt
  }

  respond(buf: Uint8Array, off: number, len: number): void {
    if (!this.#open) return
    // Announce pending events before the response, because a client may check for events only once, right after the
    // response.
    this.#host.announce(this.pid)
    if (!this.#open) return
    const result = this.#endpoint.respond(buf, off, len)
    if (result === 'sent') {
      this.statistics.responses++
      this.responseWritten?.()
    } else if (result === 'failed') this.#end(this.#endpoint.fault)
    else {
      // Close the connection: dropping a response would mismatch all later ones. This cannot happen to a client that
      // waits for each response.
      this.statistics.sendRetries++
      this.#end('does not read its responses')
    }
  }

  notify(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): void {
    if (!this.#open) return
    if (this.#events.length === 0 && this.#sent(head, headOff, headLen, body, bodyOff, bodyLen)) return
    this.#keep(headLen + bodyLen, () => this.#events.push(head, headOff, headLen, body, bodyOff, bodyLen))
  }

  notifyShared(event: Uint8Array): void {
    if (!this.#open) return
    if (this.#events.length === 0) {
      if (!this.#host.mayWrite) this.#startQueue()
      else if (this.#sent(event, 0, event.length, NOTHING, 0, 0)) {
        this.#host.written(event.length)
        return
      }
    }
    this.#keep(event.length, () => this.#events.pushShared(event))
  }

  drop(reason: string): void {
    this.#end(reason)
  }

  get hasRequest(): boolean {
    return this.#open && !this.#held && this.state.quota > 0 && this.#endpoint.hasRequest
  }

  /** True if requests may be waiting, whether or not they can be served now. */
  get hasBacklog(): boolean {
    return this.#hasRequests
  }

  /** Makes the client refuse further multicasts. Those that it has written are still served. */
  stopMulticasts(): void {
    this.isStopping = true
    this.#updateLevel()
  }

  /** Marks the connection as having a request, even if the loop has not reported it. */
  requestSeen(): void {
    this.#hasRequests = true
    this.#host.ready(this)
  }

  /** Passes as many requests to the owner as the rate allows. Returns true if there may be more. */
  takeRequests(): boolean {
    if (!this.#hasRequests || this.#held) return false
    const endpoint = this.#endpoint
    const { owner } = this.#host
    // Read the quota on each iteration, because a request may lower the rate.
    for (let i = 0; i < this.state.quota; i++) {
      if (!this.#open) return false
      if (!endpoint.next()) {
        this.#hasRequests = false
        if (endpoint.fault !== undefined) this.#end(endpoint.fault)
        return false
      }
      if (isDisconnect(endpoint)) {
        this.#end(undefined)
        return false
      }
      const taken = owner.request(this, endpoint.bytes, endpoint.off, endpoint.len)
      if (!this.#open) return false
      if (!taken) {
        endpoint.unread()
        this.#held = true
        this.watchRequests(false)
        this.statistics.receiveRetries++
        return false
      }
      this.statistics.requests++
      endpoint.reclaim()
      if (endpoint.fault !== undefined) this.#end(endpoint.fault)
    }
    return this.#open && this.state.quota > 0
  }

  /** Sends queued events, as far as the client has room and this turn's budget allows. */
  sendWaiting(now: number): void {
    const events = this.#events
    let progress = false
    while (this.#open && events.peek()) {
      if (!this.#host.mayWrite) {
        this.statistics.queued = events.length
        this.#retryAt = Number.NEGATIVE_INFINITY
        return
      }
      const result = this.#endpoint.notify(events.buf, events.off, events.len, events.buf, 0, 0)
      if (result === 'failed') {
        this.#end(this.#endpoint.fault)
        return
      }
      if (result === 'full') {
        this.statistics.sendRetries++
        this.statistics.queued = events.length
        this.#retryMs = progress ? RETRY_MIN_MS : Math.min(Math.max(this.#retryMs * 2, RETRY_MIN_MS), RETRY_MAX_MS)
        this.#retryAt = now + this.#retryMs
        this.setFull?.(true)
        return
      }
      this.#host.written(events.len)
      events.shift()
      this.#countWaiting()
      this.#eventSent()
      progress = true
      if (this.#refusing && events.bytes < this.#host.eventAllowance(events.bytes) * ACCEPT_BELOW) {
        this.#refuseMulticasts(false)
      }
    }
    if (!this.#open) return
    this.statistics.queueing = 0
    this.statistics.queued = 0
    this.#retryAt = Number.POSITIVE_INFINITY
    this.#refusalTold = false
    this.setFull?.(false)
  }

  get held(): boolean {
    return this.#held
  }

  /** Offers the refused request to the owner again. */
  resume(): void {
    this.#held = false
    if (!this.#open || this.state.quota === 0) return
    this.watchRequests(true)
    this.#host.ready(this)
  }

  /** The rate of the service has changed. */
  rateChanged(): void {
    if (!this.#open) return
    this.#updateLevel()
    if (!this.#open || this.state.quota === 0) return
    if (!this.#held) this.watchRequests(true)
    if (this.#hasRequests) this.#host.ready(this)
  }

  /** Closes the connection without logging, because the service is closing or the client has disconnected. */
  shutDown(): void {
    this.#end(undefined)
  }

  /** Closes the connection without notifying the owner: the handshake has failed, or the daemon has. */
  abandon(): void {
    this.#open = false
    this.closeSockets()
    this.release()
  }

  /** Releases everything. No request may be in use. */
  release(): void {
    this.#events.clear()
    this.#countWaiting()
    this.statistics.queueing = 0
    this.statistics.queued = 0
    this.#endpoint.close()
  }

  /** Tries to send an event. Returns false if there is no room, so that it must be queued. */
  #sent(
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): boolean {
    const result = this.#endpoint.notify(head, headOff, headLen, body, bodyOff, bodyLen)
    if (result === 'sent') this.#eventSent()
    else if (result === 'failed') this.#end(this.#endpoint.fault)
    else {
      this.statistics.sendRetries++
      this.#startQueue()
      this.setFull?.(true)
      return false
    }
    return true
  }

  #startQueue(): void {
    this.statistics.queueing = 1
    this.#retryMs = 0
    // The first retry is due at once; later ones follow a timer.
    this.#retryAt = Number.NEGATIVE_INFINITY
    this.#host.waiting(this)
  }

  #keep(bytes: number, push: () => void): void {
    const events = this.#events
    if (!this.#open) return
    const allowance = this.#host.eventAllowance(events.bytes)
    if (events.bytes + bytes > allowance) {
      this.#end(`has ${events.length} unread events`)
      return
    }
    try {
      push()
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      this.#end(`has ${events.length} unread events, and there is no memory for more`)
      return
    }
    this.#countWaiting()
    this.statistics.queued = events.length
    if (!this.#refusing && events.bytes >= allowance * REFUSE_AT) {
      this.#refuseMulticasts(true)
      if (!this.#refusalTold) this.#host.refusing(this, events.bytes)
      this.#refusalTold = true
    }
  }

  #countWaiting(): void {
    const { bytes } = this.#events
    this.#host.countWaiting(bytes - this.#countedBytes)
    this.#countedBytes = bytes
  }

  #eventSent(): void {
    this.statistics.sent++
    this.statistics.dispatched++
    this.eventWritten()
  }

  #refuseMulticasts(refusing: boolean): void {
    if (refusing === this.#refusing) return
    this.#refusing = refusing
    this.#updateLevel()
  }

  #updateLevel(): void {
    const level =
      (this.#refusing || this.isStopping) && this.state.level === 0 ? LEVEL_WITHOUT_MULTICASTS : this.state.level
    if (this.statistics.flowControl !== level) this.statistics.flowControlCount++
    this.statistics.flowControl = level
    this.showLevel(level, this.#refusing)
    if (this.#endpoint.fault !== undefined) this.#end(this.#endpoint.fault)
  }

  /** Called when the client has made room for events. */
  protected eventsRead(now: number): void {
    if (this.#events.length > 0) {
      this.#retryMs = 0
      this.sendWaiting(now)
    }
    this.announce()
  }

  protected requestReady(): void {
    this.#hasRequests = true
    if (this.state.quota > 0) this.#host.ready(this)
    else this.watchRequests(false)
  }

  #end(reason: string | undefined): void {
    if (!this.#open) return
    this.#open = false
    this.#retryAt = Number.POSITIVE_INFINITY
    this.closeSockets()
    this.#host.ended(this, reason)
  }
}

function isDisconnect(endpoint: IpcEndpoint): boolean {
  const at = endpoint.off + RequestHeader.id
  const { bytes } = endpoint
  const id = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
  return id === DISCONNECT_ID
}
