// One program's connection to one service, over any transport: passes requests to the owner, and responses and events
// to the program; it queues events while the program does not read. It never blocks: the server gives it turns. In:
// turns, readiness of its descriptors. Out: calls of the owner. Only the server's `reap` releases it, so that the
// memory of a request stays valid while the request is being handled.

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
 * The kernel reports that a program has read bytes, and a program of libqb reads an event before its byte. Other
 * programs may do it the other way round, so a full endpoint is also looked at by the clock (spec: ipc 13.4).
 */
const RETRY_MIN_MS = 1
const RETRY_MAX_MS = 20
/**
 * The kernel reports bytes as read when all of one call have been. While events wait for room, bytes are therefore sent
 * in at most this many calls instead of one, so that the report comes before the endpoint is empty.
 */
const CALLS_WHILE_WAITING = 4
/** A program whose own multicasts are refused may make all other requests (spec: ipc 12.1). */
const LEVEL_WITHOUT_MULTICASTS = 2
/**
 * Parts of what a program may leave unread: its own multicasts are refused from the first on, and accepted below the
 * second. They are near each other, because a program may read a single event before it tries again.
 */
const REFUSE_AT = 1 / 2
const ACCEPT_BELOW = 7 / 16
const NOTHING = new Uint8Array(0)

/** The server, as a connection uses it. */
export interface ConnectionOwner {
  readonly loop: IpcLoop
  readonly owner: IpcOwner
  /** Maximum size of the waiting events of a connection that has this many bytes of them now. */
  eventAllowance(waitingBytes: number): number
  /** Counts waiting events, of all connections. */
  countWaiting(bytes: number): void
  /** The program has left so much unread that its multicasts are refused. */
  refusing(connection: Connection, bytes: number): void
  /** False when enough has been written for programs in this turn; what is left can wait for the next. */
  readonly mayWrite: boolean
  /** Counts the bytes of a shared or waiting event. */
  written(bytes: number): void
  /** The program has got an answer. */
  answered(connection: Connection): void
  /** The program was told of events. */
  announced(connection: Connection): void
  /** The connection may have requests. */
  ready(connection: Connection): void
  /** It has events to announce. */
  owing(connection: Connection): void
  /** It has events that wait for room. */
  waiting(connection: Connection): void
  /** A program is about to get an answer: all events until now are to be announced first. */
  announce(pid: number): void
  /** A file that the program wanted to share cannot be used. */
  refusedFile(connection: Connection, reason: string): void
  /** Its descriptors are closed; to be told to the owner and forgotten. */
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
  /** In the server's list of those with requests, with events to announce, with a next request to come. */
  isReady = false
  isOwing = false
  isExpected = false
  readonly #host: ConnectionOwner
  readonly #fd: number
  readonly #endpoint: IpcEndpoint
  readonly #events = new EventQueue()
  /** Bytes of `#events` that the host has counted. */
  #countedBytes = 0
  /** There may be requests; stays set while the rate forbids to look. */
  #hasRequests = false
  /** The owner could not accept a request, which waits in the endpoint until `resume`. */
  #held = false
  /** The loop tells of requests that have a descriptor of their own. */
  #listening = true
  /** Bytes that the program has to be sent, one per event in its ring. */
  #owedBytes = 0
  /** The stream is full, the loop tells when it is not. */
  #streamFull = false
  /** The program has to read events before it can be sent more. */
  #channelFull = false
  /** The loop reports once whenever the program has read bytes. */
  #watching = false
  /** The program's own multicasts are refused until it has read events. */
  #refusing = false
  /** The host knows of it since events began to wait. */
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

  /** When a turn is due even though nothing happens; infinite while no event waits. */
  get retryAt(): number {
    return this.#retryAt
  }

  respond(buf: Uint8Array, off: number, len: number): void {
    if (!this.#open) return
    // A program may look for events as soon as it has its answer, and only once.
    this.#host.announce(this.pid)
    if (!this.#open) return
    const result = this.#endpoint.respond(buf, off, len)
    if (result === 'sent') {
      this.statistics.responses++
      this.#host.answered(this)
    } else if (result === 'failed') this.#end(this.#endpoint.fault)
    else {
      // A lost answer would shift every later one. A program that waits for each answer never gets here.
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

  /** There is a request, whether the loop has reported it or not. */
  requestSeen(): void {
    this.#hasRequests = true
    this.#host.ready(this)
  }

  /** Passes as many requests to the owner as the rate allows. Returns true if there may be more. */
  takeRequests(): boolean {
    if (!this.#hasRequests || this.#held) return false
    const endpoint = this.#endpoint
    const { owner } = this.#host
    // The quota is asked for again each time: a request may lead to a lower rate.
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

  /** Sends waiting events, as far as the program has made room and the turn permits. */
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

  /** Ends without a word in the log: the service is closed. */
  shutDown(): void {
    this.#end(undefined)
  }

  /** Instead of the owner's hearing of this connection: the program has gone during the handshake. */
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

  /** False: the event has found no room, and has to wait. */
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
    // Due at once; from then on by the clock.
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
    // The byte follows the event, and those of one turn go together.
    this.#owedBytes++
    if (!this.isOwing) this.#host.owing(this)
  }

  #setFull(full: boolean): void {
    this.#channelFull = full
    this.#watch()
  }

  /** Has the loop report that the program has read bytes, while something waits for that. */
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
    // Read away at once, whatever the rate: a program whose bytes are not read spins (spec: ipc 9).
    const received = discardNotifications(this.#fd)
    const ended = (events & Epoll.HUP) !== 0
    // The end of the stream, or ECONNRESET when the program left events unread.
    if (received <= 0 ? ended || !isRetry(received) : ended && this.#watching) {
      this.#farewell()
      return
    }
    if (received <= 0) return
    // More may be there, and what is reported once is not reported again.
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

  /** The program has gone. What it had sent before is still taken, as much as one turn takes. */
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

  /** What is not going to be read must not keep the loop awake. */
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
