// One client's connection to one service, over any transport: passes requests to the owner, and responses and events to
// the client, and queues events while the client does not read. It never blocks: the server schedules it in turns. In:
// turns, descriptor readiness. Out: calls to the owner. Only the server's `reap` releases it, so that a request's
// memory stays valid while it is being handled.

import { Epoll } from '../../base/sys/layout.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import { discardNotifications, isRetry, NOTIFICATION_BYTES_MAX, sendNotifications } from '../../base/sys/unix-socket.js'
import { DISCONNECT_ID, RequestHeader } from '../../base/wire/ipc-transport.js'
import type { IpcEndpoint } from './endpoint.js'
import { EventQueue } from './event-queue.js'
import type { ExpectedProgram } from './next-requests.js'
import type { ServiceState } from './service-state.js'
import { openSharedFile, type SharedFile } from './shared-file.js'
import { newStatistics } from './statistics.js'
import type { Credentials, IpcConnection, IpcLoop, IpcOwner, IpcStatistics } from './types.js'

/**
 * The bounds of the timer that retries events for a full endpoint (spec: ipc 13.4). The usual trigger is that the
 * client has read notification bytes, which works because libqb reads an event before its byte. Other clients may use
 * the opposite order.
 */
const RETRY_MIN_MS = 1
const RETRY_MAX_MS = 20
/**
 * While events are queued, notification bytes are split over at most this many send calls. The kernel signals a read
 * only once all bytes of one call are consumed, so splitting makes the signal come before the client has run out of
 * events.
 */
const CALLS_WHILE_WAITING = 4
/**
 * The flow control level at which a client's multicasts are refused, but its other requests are accepted (spec: ipc
 * 12.1).
 */
const LEVEL_WITHOUT_MULTICASTS = 2
/**
 * Fractions of a client's allowance of unread events: its multicasts are refused from the first, and accepted again
 * below the second. They are close together, because a client may read a single event before it retries.
 */
const REFUSE_AT = 1 / 2
const ACCEPT_BELOW = 7 / 16
const NOTHING = new Uint8Array(0)

/** The interface of the IPC server that a connection uses. */
export interface ConnectionOwner {
  readonly loop: IpcLoop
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

export class Connection implements IpcConnection, ExpectedProgram {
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
  readonly #fd: number
  readonly #endpoint: IpcEndpoint
  readonly #events = new EventQueue()
  /** The queued event bytes of this connection that are included in the server's total. */
  #countedBytes = 0
  /** True if there may be requests. Stays set while the service's rate forbids reading them. */
  #hasRequests = false
  /** The owner could not accept a request, which waits in the endpoint until `resume`. */
  #held = false
  /** Whether the loop watches the endpoint's request descriptor. */
  #listening = true
  /** Notification bytes still to be sent to the client, one per event in its ring. */
  #owedBytes = 0
  /** True while the stream socket is full; the loop reports when it is writable again. */
  #streamFull = false
  /** True while the client must read events before more can be sent. */
  #channelFull = false
  /** True while the loop reports, edge-triggered, that the client has read bytes. */
  #watching = false
  /** True while the client's multicasts are refused until it reads its events. */
  #refusing = false
  /** True if the server has been notified, since events began to queue, that this client's multicasts are refused. */
  #refusalTold = false
  #retryAt = Number.POSITIVE_INFINITY
  #retryMs = 0
  #open = true

  /** Throws SysError if the loop cannot listen to the descriptors, which stay open then. */
  constructor(
    host: ConnectionOwner,
    state: ServiceState,
    serial: number,
    program: Credentials,
    fd: number,
    endpoint: IpcEndpoint,
    processName: string,
  ) {
    this.#host = host
    this.state = state
    this.serial = serial
    this.service = state.name
    this.serviceId = state.id
    this.pid = program.pid
    this.uid = program.uid
    this.gid = program.gid
    this.#fd = fd
    this.#endpoint = endpoint
    this.statistics = newStatistics(processName)
    this.statistics.flowControl = state.level
    host.loop.addFd(fd, Epoll.IN, (now, events) => this.#streamReady(now, events))
    try {
      if (endpoint.requestFd >= 0) host.loop.addFd(endpoint.requestFd, Epoll.IN, () => this.#requestReady())
      if (endpoint.eventFd >= 0) host.loop.addFd(endpoint.eventFd, Epoll.EDGE, now => this.#eventsRead(now))
    } catch (error) {
      this.#leaveLoop()
      throw error
    }
  }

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
      this.#host.answered(this)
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

  share(path: string, length: number): SharedFile | undefined {
    try {
      return openSharedFile(path, length, this)
    } catch (error) {
      this.#host.refusedFile(this, (error as Error).message)
      return undefined
    }
  }

  drop(reason: string): void {
    this.#end(reason)
  }

  get hasRequest(): boolean {
    return this.#open && !this.#held && this.state.quota > 0 && this.#endpoint.hasRequest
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
        this.#listen(false)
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
        this.#setFull(true)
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
    this.#setFull(false)
  }

  /** Sends the bytes that announce events, as far as there is room. */
  announce(): void {
    if (!this.#open || this.#streamFull) return
    const perCall = this.#channelFull ? Math.ceil(this.#owedBytes / CALLS_WHILE_WAITING) : this.#owedBytes
    while (this.#owedBytes > 0) {
      const sent = sendNotifications(this.#fd, Math.min(perCall, this.#owedBytes))
      if (sent < 0 && !isRetry(sent)) {
        this.#end(undefined)
        return
      }
      if (sent <= 0) {
        this.#streamFull = true
        this.#watch()
        return
      }
      this.#owedBytes -= sent
    }
    this.#host.announced(this)
  }

  get held(): boolean {
    return this.#held
  }

  /** Offers the refused request to the owner again. */
  resume(): void {
    this.#held = false
    if (!this.#open || this.state.quota === 0) return
    this.#listen(true)
    this.#host.ready(this)
  }

  /** The rate of the service has changed. */
  rateChanged(): void {
    if (!this.#open) return
    this.#showLevel()
    if (!this.#open || this.state.quota === 0) return
    if (!this.#held) this.#listen(true)
    if (this.#hasRequests) this.#host.ready(this)
  }

  /** Closes the connection without logging, because the service is closing. */
  shutDown(): void {
    this.#end(undefined)
  }

  /** Closes the connection without notifying the owner, because the client disconnected during the handshake. */
  abandon(): void {
    this.#open = false
    this.#leaveLoop()
    closeFd(this.#fd)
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
      this.#setFull(true)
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
    if (!this.#endpoint.notifiesByStream) return
    // The notification byte is sent after the event, and those of one turn are batched.
    this.#owedBytes++
    if (!this.isOwing) this.#host.owing(this)
  }

  #setFull(full: boolean): void {
    this.#channelFull = full
    this.#watch()
  }

  /** Asks the loop to report when the client reads bytes, as long as output is blocked. */
  #watch(): void {
    const wanted = this.#streamFull || this.#channelFull
    if (wanted === this.#watching) return
    this.#watching = wanted
    const { eventFd } = this.#endpoint
    if (eventFd >= 0) this.#host.loop.modifyFd(eventFd, wanted ? Epoll.OUT | Epoll.EDGE : Epoll.EDGE)
    else this.#listenToStream()
  }

  #listenToStream(): void {
    this.#host.loop.modifyFd(this.#fd, this.#watching ? Epoll.IN | Epoll.OUT | Epoll.EDGE : Epoll.IN)
  }

  #refuseMulticasts(refusing: boolean): void {
    if (refusing === this.#refusing) return
    this.#refusing = refusing
    this.#showLevel()
  }

  #showLevel(): void {
    const level = this.#refusing && this.state.level === 0 ? LEVEL_WITHOUT_MULTICASTS : this.state.level
    if (this.statistics.flowControl === level) return
    this.statistics.flowControl = level
    this.statistics.flowControlCount++
    this.#endpoint.setLevel(level)
    if (this.#endpoint.fault !== undefined) this.#end(this.#endpoint.fault)
  }

  #streamReady(now: number, events: number): void {
    if ((events & Epoll.OUT) !== 0) {
      this.#streamFull = false
      this.#eventsRead(now)
      if (!this.#open) return
    }
    if ((events & (Epoll.IN | Epoll.HUP | Epoll.ERR)) === 0) return
    // Always drain notifications, whatever the rate: a client whose bytes are not read spins (spec: ipc 9).
    const received = discardNotifications(this.#fd)
    const ended = (events & Epoll.HUP) !== 0
    // The end of the stream, or ECONNRESET if the client left events unread.
    if (received <= 0 ? ended || !isRetry(received) : ended && this.#watching) {
      this.#farewell()
      return
    }
    if (received <= 0) return
    // More bytes may be pending, and edge-triggered polling would not report them again.
    if (received === NOTIFICATION_BYTES_MAX && this.#watching) this.#listenToStream()
    this.#requestReady()
  }

  #eventsRead(now: number): void {
    if (this.#events.length > 0) {
      this.#retryMs = 0
      this.sendWaiting(now)
    }
    this.announce()
    if (this.#open) this.#watch()
  }

  /** Handles a client that has disconnected. Its pending requests are still processed, up to one turn's quota. */
  #farewell(): void {
    this.#hasRequests = true
    this.takeRequests()
    this.#end(undefined)
  }

  #requestReady(): void {
    this.#hasRequests = true
    if (this.state.quota > 0) this.#host.ready(this)
    else this.#listen(false)
  }

  /** Stops watching the request descriptor while requests are not read, so that it does not keep waking the loop. */
  #listen(wanted: boolean): void {
    const { requestFd } = this.#endpoint
    if (requestFd < 0 || wanted === this.#listening) return
    this.#listening = wanted
    this.#host.loop.modifyFd(requestFd, wanted ? Epoll.IN : 0)
  }

  #end(reason: string | undefined): void {
    if (!this.#open) return
    this.#open = false
    this.#retryAt = Number.POSITIVE_INFINITY
    this.#leaveLoop()
    closeFd(this.#fd)
    this.#host.ended(this, reason)
  }

  #leaveLoop(): void {
    const { requestFd, eventFd } = this.#endpoint
    for (const fd of [this.#fd, requestFd, eventFd]) if (fd >= 0) this.#host.loop.removeFd(fd)
  }
}

function isDisconnect(endpoint: IpcEndpoint): boolean {
  const at = endpoint.off + RequestHeader.id
  const { bytes } = endpoint
  const id = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
  return id === DISCONNECT_ID
}
