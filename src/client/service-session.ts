// A client's session with one service, across connections (spec: sessions). In: calls, connections and their events.
// Out: the same calls, repeated until they have a result; heartbeats; and the end of a connection whose server is
// frozen or has no majority. The session is opened for the first write. Must not know what the calls mean.

import type { CallClient } from '../connection/call-protocol/client.js'
import {
  ClosedError,
  ClusterError,
  ConnectionLostError,
  conditionOf,
  NoQuorumError,
  OverloadedError,
  quorumFailureOf,
  ResultUnknownError,
  SessionExpiredError,
  withCondition,
  withFate,
} from '../connection/core/errors.js'
import type { Timer, Timers } from '../connection/core/timers.js'
import { applyTicketChanges, type ClientTicket, type TicketChanges } from '../coordination/calls/protocol.js'
import type { StateIdentity } from '../coordination/service/service-backend.js'
import type { WriteTerms } from '../coordination/service/store-access.js'
import { HEARTBEAT_BATCH_MS, heartbeatLeadMs, isInterruption } from '../coordination/sessions/protocol.js'
import { isOldServerLevel, oldServerError } from '../coordination/upgrade/server-level.js'
import { CallQueue, type QueuedCall, type QueueTerms } from './call-queue.js'
import type { OwnershipPeriods } from './ownership-periods.js'
import { SendWindow } from './send-window.js'
import { SessionLease } from './session-lease.js'
import type { SharedSession } from './shared-leases.js'

/** Silence is counted in ticks, so that a blocked event loop is not mistaken for a frozen server. */
const TICK_MS = 125
/** Without a connection or a call, only the lease can end. Timers stall while the host is suspended. */
const DISCONNECTED_TICK_MS = 1000
/** After this much silence, a heartbeat tests the server. */
const PROBE_MS = 500
/** After this much silence during a heartbeat, the client moves. It grows while no server does better. */
const MOVE_MS = 1500
const BACKOFF_MAX = 4
/** An overloaded server gets no new call that has used more of its timeout: the result would come too late. */
const SENDABLE_AGE = 0.75
/** With a shorter lease, the server's batching would take too much of it. */
const BATCHED_LEASE_MIN_MS = 8000
/** Behind fewer bytes, a late heartbeat is due to the server, which a second connection would only burden. */
const TRANSFER_BYTES_MIN = 64 << 10
/** Without calls or a lease, a halted service looks for another server at this interval. */
const HALT_SEARCH_MS = 10_000
const SLOW_CALLS = 'the server replies, but it, this client or their link is overloaded'

export interface ServiceSessionOptions {
  readonly service: string
  readonly timers: Timers
  readonly leaseMs: number
  readonly timeoutMs: number
  readonly label: string
  readonly periods: OwnershipPeriods
  /** Called when `shared` has changed. */
  sharedChanged?(): void
  /** Why no server is usable. */
  reasons(): string
  /** Uses a second connection to the same server. Resolves with false if the call fails. */
  callSeparately(call: string, args: object, limitMs: number): Promise<boolean>
  /** See `HaltSearch`. */
  mayRecover?(client: CallClient): Promise<boolean>
  /** See `Connector`. */
  areAllHalted?(): boolean
}

export interface ServiceSessionListener {
  /** A server has confirmed the session, and `tickets` is up to date; or that is no longer so. */
  readyChanged(isReady: boolean): void
  ticketChanged(number: number): void
  expired(): void
  stateSeen(identity: StateIdentity): void
}

interface Connection {
  readonly client: CallClient
  /** `leaving`: it sends nothing further. It is about to close, unless the service has halted. */
  state: 'joining' | 'ready' | 'leaving'
  /** Why the server cannot serve, as far as it has said. */
  reason: string | undefined
  /** Set once the service has halted on this server. The connection stays open for the other services. */
  halt?: { searchDueAt: number | 'searching' }
  hasHeartbeat: boolean
  /** True if the silence of the server is suspicious although no call is pending. */
  expectsEvents: boolean
  silentMs: number
  transfers: number
  /** The client's `sentBytes` at the last heartbeat that has a reply. */
  confirmedBytes: number
  keepAliveDueAt: number
  readonly window: SendWindow
  readonly tickets: Map<number, ClientTicket>
}

interface HeartbeatReply {
  readonly session?: number
  readonly leaseMs?: number
  readonly nowMicros?: number
  readonly level?: number
  readonly identity?: StateIdentity
}

export class ServiceSession {
  readonly lease: SessionLease
  /** The requests for locks or jobs, as the last server that confirmed the session has reported them. */
  tickets = new Map<number, ClientTicket>()
  readonly #options: ServiceSessionOptions
  readonly #listener: ServiceSessionListener
  readonly #calls = new CallQueue()
  #connection: Connection | undefined
  #session: { readonly id: number; epoch: number; confirmedEpoch: number } | undefined
  /** The connections that this service has given up since its last success. */
  #failures = 0
  /** Writes do not postpone it: they renew the lease too, but do not report the service time. */
  #heartbeatDueAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined
  #isTicking = false
  #isEnding = false
  #end: Error | undefined

  constructor(options: ServiceSessionOptions, listener: ServiceSessionListener) {
    this.#options = options
    this.#listener = listener
    this.lease = new SessionLease(options.timers, options.leaseMs, () => this.renew())
    options.periods.sessions.push(this)
  }

  get isReady(): boolean {
    return this.#connection?.state === 'ready'
  }

  get isHalted(): boolean {
    return this.#connection?.halt !== undefined
  }

  /** True if a move would neither risk the lease nor repeat calls on an overloaded service. */
  get mayMove(): boolean {
    return this.blockingReason === undefined && this.lease.isFresh && this.#overload === undefined
  }

  get blockingReason(): string | undefined {
    const connection = this.#connection
    if (connection?.reason !== undefined) return `${connection.client.name}: ${connection.reason}`
    return this.isReady ? undefined : this.#options.reasons()
  }

  /** False if nothing of this client can be in the state, now or after its pending writes. */
  get mayOwn(): boolean {
    return this.#end === undefined && !this.#isEnding && (this.#session !== undefined || this.#calls.hasWrites)
  }

  /** The fields that another thread needs to renew the lease. */
  get shared(): SharedSession | undefined {
    if (this.#session === undefined) return undefined
    const { id, epoch, confirmedEpoch } = this.#session
    return { service: this.#options.service, id, epochs: [...new Set([epoch, confirmedEpoch])], ...this.lease.share() }
  }

  /** Runs `action` after the earlier calls are sent, and again on each new connection until it has a result. */
  read<Result>(
    action: (client: CallClient) => Promise<Result>,
    signal?: AbortSignal,
    requestBytes?: number,
  ): Promise<Result> {
    return this.#add(false, () => action(this.#connection!.client), { signal, requestBytes })
  }

  write<Result>(name: string, args: object, terms?: WriteTerms): Promise<Result> {
    const period = terms?.period ?? this.#options.periods.current
    if (period.loss !== undefined) return Promise.reject(withFate(period.loss, 'no'))
    return this.#add(
      true,
      ({ sequence }) =>
        this.#connection!.client.send<Result>({ call: name, args, sequence, acknowledged: this.#calls.acknowledged }),
      terms && { signal: terms.signal, period, resultBytes: terms.resultBytes?.(), queued: terms.queued },
    )
  }

  /** A write that awaits its reply on a working connection may still get its result. None is sent again. */
  rejectOutdatedWrites(): void {
    this.#calls.reject(call => {
      const loss = call.period?.loss
      return loss === undefined || (this.isReady && call.isInFlight) ? undefined : failureOf(call, loss)
    })
  }

  /** Resolves when a majority has confirmed the lease after the call. */
  async renew(): Promise<void> {
    const { service, timers } = this.#options
    const sentAt = timers.now()
    if (this.#session === undefined) {
      await this.read(client => client.call('service.probe', { service }))
      this.lease.confirm(sentAt)
    } else await this.write('session.renew', { service })
  }

  /** Refuses further calls, and resolves when the pending ones have their results. */
  drain(): Promise<void> {
    this.#isEnding = true
    return new Promise(resolve => {
      this.#calls.onEmpty = resolve
      if (this.#calls.size === 0) resolve()
    })
  }

  /** Ends the session. Call it after `drain`. */
  async end(): Promise<void> {
    const { service, timers } = this.#options
    const calls = this.#calls
    if (this.#session === undefined || this.#end !== undefined) return
    const closing = calls.add(true, timers.now(), () => this.#connection!.client.call('session.close', { service }))
    this.#watch()
    this.#continue()
    await closing
  }

  /** Rejects all calls. The cluster keeps the session until its lease ends. */
  stop(error: Error): void {
    this.#end = error
    this.#connection = undefined
    this.#timer?.cancel()
    this.#calls.reject(call => failureOf(call, error))
  }

  // Connections and their events.

  connected(client: CallClient): void {
    const flags = {
      hasHeartbeat: false,
      expectsEvents: false,
      silentMs: 0,
      transfers: 0,
      confirmedBytes: 0,
      keepAliveDueAt: 0,
    }
    const window = new SendWindow(this.#options.timers)
    this.#connection = { client, window, state: 'joining', reason: undefined, ...flags, tickets: new Map() }
    this.#calls.rewind()
    // The first call decides whether a session is needed.
    queueMicrotask(() => this.#continue())
  }

  disconnected(): void {
    this.leave()
    this.#connection = undefined
    this.#options.periods.review()
    this.rejectOutdatedWrites()
    this.#watch()
  }

  /** Sends nothing further on this connection. */
  leave(): void {
    const { isReady } = this
    if (this.#connection !== undefined) this.#connection.state = 'leaving'
    if (isReady) this.#listener.readyChanged(false)
  }

  /** For an action of `read` that has waited: throws if it must continue on the next connection. */
  checkConnected(): void {
    if ((this.#connection?.state ?? 'leaving') === 'leaving')
      throw new ConnectionLostError('the client is reconnecting')
  }

  blocked(reason: string): void {
    const connection = this.#connection
    if (connection === undefined || this.isHalted) return
    connection.reason = reason
    this.#heartbeat(connection)
  }

  overloaded(window: number): void {
    this.#connection?.window.advise(window)
  }

  /** A stream has delivered events. If it stops, the client must move before the history has passed it. */
  eventsArrived(): void {
    const connection = this.#connection
    if (connection === undefined) return
    connection.expectsEvents = true
    if (this.#calls.size === 0 && !connection.hasHeartbeat) connection.silentMs = 0
    this.#watch()
  }

  ticketsChanged(changes: TicketChanges): void {
    const tickets = this.#connection?.tickets
    if (tickets === undefined) return
    applyTicketChanges(tickets, changes, number => {
      if (tickets === this.tickets) this.#listener.ticketChanged(number)
    })
  }

  // Calls.

  #add<Result>(isWrite: boolean, send: (call: QueuedCall) => Promise<Result>, terms?: QueueTerms): Promise<Result> {
    if (this.#end !== undefined || this.#isEnding)
      return Promise.reject(withFate(this.#end ?? new ClosedError('the client'), 'no'))
    const result = this.#calls.add(isWrite, this.#options.timers.now(), send, terms)
    this.#watch()
    this.#continue()
    return result
  }

  #continue(): void {
    if (this.#calls.next !== undefined) this.#options.periods.review()
    const connection = this.#connection
    const calls = this.#calls
    if (connection === undefined || connection.state === 'leaving') return
    if (connection.state === 'joining') this.#heartbeat(connection)
    for (let call = calls.next; call !== undefined; call = calls.next) {
      // If the session has expired, a write that was never sent can still go to the next one.
      if (call.sequence > 0 && !(this.isReady && this.#session !== undefined && this.lease.hasTimeLeft)) {
        this.#heartbeat(connection)
        return
      }
      if (!connection.window.hasRoom(calls.inFlight)) return
      if (calls.inFlight > 0) connection.client.batch()
      calls.advance()
      this.#send(connection, call)
    }
  }

  async #send(connection: Connection, call: QueuedCall): Promise<void> {
    const session = this.#session
    const sentAt = this.#options.timers.now()
    const { client, window } = connection
    let bytes = 0
    try {
      const { sentBytes } = client
      const reply = call.send(call)
      bytes = client.sentBytes - sentBytes + call.requestBytes
      window.bytes += bytes
      const result = await reply
      // A repeated write may get its stored result, which renews nothing.
      if (call.sequence > 0 && call.attempts === 1 && session === this.#session) this.lease.renewed(sentAt)
      if (call.sequence > 0) connection.silentMs = 0
      this.#failures = 0
      this.#calls.settle(call).resolve(result as never)
    } catch (error) {
      if (error instanceof SessionExpiredError) this.#expired(session)
      else if (isInterruption(error)) this.#fail(connection, error as Error)
      else if (connection === this.#connection) this.#calls.settle(call).reject(refusalOf(call, error as Error))
    }
    if (connection !== this.#connection) return
    this.#calls.inFlight--
    window.replied(bytes)
    this.#continue()
  }

  // The session.

  get #batchMs(): number {
    return this.lease.lengthMs >= BATCHED_LEASE_MIN_MS ? HEARTBEAT_BATCH_MS : 0
  }

  /** Opens, resumes or renews the session. Without one, it only tests the server. */
  async #heartbeat(connection: Connection, mayWait = false): Promise<void> {
    if (connection.hasHeartbeat || connection.state === 'leaving') return
    const session = this.#session
    const sentAt = this.#options.timers.now()
    const { reason } = connection
    const { sentBytes } = connection.client
    const waitMs = mayWait ? this.#batchMs : 0
    const request = this.#heartbeatRequest(connection, waitMs > 0)
    Object.assign(connection, { hasHeartbeat: true, expectsEvents: false, silentMs: -waitMs })
    this.#watch()
    try {
      const reply = await connection.client.send<HeartbeatReply>({ ...request, acknowledged: this.#calls.acknowledged })
      if (request.call === 'session.open' && isOldServerLevel(reply.level)) {
        await connection.client.call('session.close', { service: this.#options.service })
        throw oldServerError(this.#options.service)
      }
      // A reason that has arrived meanwhile may be later than the reply.
      connection.expectsEvents ||= connection.reason !== reason
      if (connection === this.#connection && session === this.#session) this.#confirmed(connection, reply, sentAt)
    } catch (error) {
      if (error instanceof SessionExpiredError) this.#expired(session)
      else if (isInterruption(error) || request.call !== 'session.open') this.#fail(connection, error as Error)
      else this.#calls.reject(({ sequence }) => (sequence > 0 ? withFate(error as Error, 'no') : undefined))
    }
    Object.assign(connection, { hasHeartbeat: false, silentMs: 0, confirmedBytes: sentBytes })
    this.#continue()
  }

  #heartbeatRequest({ state }: Connection, mayWait: boolean): { readonly call: string; readonly args: object } {
    const { service, leaseMs, label } = this.#options
    const session = this.#session
    if (session === undefined) {
      if (this.#calls.hasWrites) return { call: 'session.open', args: { service, leaseMs, label } }
      return { call: 'service.probe', args: { service, mayWait } }
    }
    if (state === 'ready') return { call: 'session.renew', args: { service, mayWait } }
    session.epoch++
    this.#options.sharedChanged?.()
    return { call: 'session.resume', args: { service, session: session.id, epoch: session.epoch } }
  }

  #confirmed(connection: Connection, reply: HeartbeatReply, sentAt: number): void {
    const { session, leaseMs, nowMicros, identity } = reply
    if (session !== undefined) {
      this.#session = { id: session, epoch: 0, confirmedEpoch: 0 }
      this.lease.opened(sentAt, leaseMs!)
    }
    if (this.#session !== undefined && (session !== undefined || connection.state !== 'ready')) {
      this.#session.confirmedEpoch = this.#session.epoch
      this.#options.sharedChanged?.()
    }
    if (identity !== undefined) this.#listener.stateSeen(identity)
    this.#scheduleHeartbeat(sentAt)
    this.lease.observe(nowMicros, sentAt)
    this.lease.renewed(sentAt)
    if (connection.state === 'leaving') return
    connection.reason = undefined
    if (this.#calls.size === 0) this.#failures = 0
    if (connection.state === 'ready') return
    connection.state = 'ready'
    this.tickets = connection.tickets
    this.#listener.readyChanged(true)
    // A forced recovery may have brought back a ticket that was released.
    for (const { number } of [...this.tickets.values()]) this.#listener.ticketChanged(number)
  }

  #scheduleHeartbeat(lastSentAt: number): void {
    const { timers } = this.#options
    const now = timers.now()
    const dueAt = Math.min(now, lastSentAt + this.#batchMs) + this.lease.lengthMs / 3
    this.#heartbeatDueAt = this.#batchMs === 0 ? dueAt : dueAt - heartbeatLeadMs(timers.timeOfDay() + dueAt - now)
  }

  #expired(session: object | undefined): void {
    if (session !== this.#session || this.#end !== undefined) return
    this.#session = undefined
    this.lease.hasSession = false
    this.#options.sharedChanged?.()
    this.tickets.clear()
    this.#connection?.tickets.clear()
    const error = new ResultUnknownError('unknown', 'the session has expired')
    this.#calls.reject(call => (mayBeApplied(call) ? error : undefined))
    if (!this.#isEnding) this.#listener.expired()
  }

  /** Moves to another server. Repeated moves are delayed, so that the other services can use each connection. */
  #fail(connection: Connection, error: Error): void {
    const { client } = connection
    if (connection !== this.#connection || connection.state === 'leaving') return
    const reason = quorumFailureOf(error) ?? error.message
    this.leave()
    if (client.end !== undefined) return
    connection.reason = reason
    if (conditionOf(error) === 'halted') {
      connection.halt = { searchDueAt: 0 }
      this.#reviewHalt(connection, connection.halt)
      this.#watch()
      return
    }
    const delayMs = Math.min(TICK_MS * (2 ** this.#failures++ - 1), MOVE_MS, this.lease.lengthMs / 8)
    this.#options.timers
      .after(delayMs, () => client.close(new ConnectionLostError(`${client.name}: ${reason}`)))
      .unref()
  }

  /** Later calls get here only with a tick, so that immediate retries cannot block the event loop. */
  async #reviewHalt(connection: Connection, halt: NonNullable<Connection['halt']>): Promise<void> {
    const { timers, mayRecover } = this.#options
    const isUrgent = this.#calls.size > 0 || (this.#session !== undefined && this.lease.hasTimeLeft)
    if (halt.searchDueAt === 'searching' || (!isUrgent && timers.now() < halt.searchDueAt)) return
    halt.searchDueAt = 'searching'
    const mayWait = await mayRecover?.(connection.client)
    halt.searchDueAt = timers.now() + HALT_SEARCH_MS
    if (!mayWait && connection === this.#connection && connection.client.end === undefined) this.#rejectHalted()
  }

  /** The errors are those of a timeout, which programs and workers already handle. */
  #rejectHalted(): void {
    const reason = `no reachable server runs the service '${this.#options.service}' (${this.blockingReason})`
    this.#calls.reject(call =>
      mayBeApplied(call) ? new ResultUnknownError('unknown', reason) : new NoQuorumError(0, 0, reason),
    )
  }

  // Time.

  /** Ticks until nothing is pending. */
  #watch(): void {
    if (this.#isTicking || this.#end !== undefined) return
    const leftMs = Math.ceil(this.lease.end - this.#options.timers.now())
    this.#isTicking = true
    this.#tickAfter(leftMs > 0 ? Math.min(TICK_MS, leftMs) : TICK_MS)
  }

  #tickAfter(ms: number): void {
    this.lease.expectTick(ms)
    this.#timer?.cancel()
    this.#timer = this.#options.timers.after(ms, () => this.#tick()).unref()
  }

  #tick(): void {
    const { timers, timeoutMs } = this.#options
    const { lease } = this
    this.#isTicking = false
    lease.review()
    this.#shedLoad()
    this.#calls.reject(call => this.#timeoutOf(call), timers.now() - timeoutMs)
    const connection = this.#connection
    connection?.window.shrinkTo(this.#calls.size)
    const dueMs = Math.ceil(this.#heartbeatDueAt - timers.now())
    if (connection === undefined && this.#calls.size > 0 && this.#options.areAllHalted?.()) this.#rejectHalted()
    if (connection?.halt !== undefined) this.#reviewHalt(connection, connection.halt)
    else if (connection?.hasHeartbeat) this.#awaitHeartbeat(connection)
    else if (connection !== undefined && dueMs <= 0) this.#heartbeat(connection, true)
    else if (connection !== undefined && (this.#calls.size > 0 || connection.expectsEvents)) {
      connection.silentMs += TICK_MS
      if (connection.silentMs >= PROBE_MS) this.#heartbeat(connection, this.#calls.size === 0)
    } else if (this.isReady && !this.#isTicking) {
      this.#tickAfter(dueMs)
      return
    } else if (connection === undefined && this.#calls.size === 0 && !this.#isTicking) {
      if (lease.hasTimeLeft) this.#tickAfter(Math.ceil(Math.min(lease.end - timers.now(), DISCONNECTED_TICK_MS)))
      else lease.review()
      return
    }
    this.#watch()
    this.#continue()
  }

  #awaitHeartbeat(connection: Connection): void {
    const { transfers } = connection.client
    // A long frame delays the heartbeat.
    const isBusy = transfers !== connection.transfers && connection.reason === undefined
    connection.transfers = transfers
    connection.silentMs = isBusy ? 0 : connection.silentMs + TICK_MS
    const limitMs = Math.min(MOVE_MS, this.lease.lengthMs / 4) * Math.min(1 + this.#failures, BACKOFF_MAX)
    if (connection.silentMs >= limitMs)
      this.#fail(connection, new Error(connection.reason ?? `no reply for ${connection.silentMs} ms`))
    else this.#overtakeTransfer(connection)
  }

  /** On a slow link, large requests or replies could keep the heartbeat waiting for longer than the lease. */
  async #overtakeTransfer(connection: Connection): Promise<void> {
    const { service, timers, callSeparately } = this.#options
    const { client } = connection
    const session = this.#session
    const sentAt = timers.now()
    if (session === undefined || this.lease.isFresh || !this.lease.hasTimeLeft) return
    if (sentAt < connection.keepAliveDueAt) return
    if (!client.isReceiving && client.sentBytes - connection.confirmedBytes < TRANSFER_BYTES_MIN) return
    connection.keepAliveDueAt = sentAt + this.lease.lengthMs / 8
    const args = { service, session: session.id, epoch: session.epoch }
    const isRenewed = await callSeparately('session.keepAlive', args, this.lease.lengthMs / 2)
    // After the end of a lease, only the session's own connection can tell what the client still owns.
    if (isRenewed && session === this.#session && this.lease.hasTimeLeft) this.lease.renewed(sentAt)
  }

  get #overload(): string | undefined {
    const connection = this.#connection
    if (!connection?.window.isOverloaded) return undefined
    return `the service '${this.#options.service}' is overloaded at ${connection.client.name}`
  }

  #shedLoad(): void {
    const overload = this.#overload
    if (overload === undefined) return
    const { timers, timeoutMs } = this.#options
    const error = new OverloadedError(`${overload}, and would not complete the call within ${timeoutMs} ms`)
    this.#calls.reject(({ attempts }) => (attempts === 0 ? error : undefined), timers.now() - SENDABLE_AGE * timeoutMs)
  }

  #timeoutOf(call: QueuedCall): Error {
    const { timeoutMs, reasons } = this.#options
    const hasReplies = this.lease.confirmedAt > call.calledAt + timeoutMs / 2 || this.#connection?.client.isReceiving
    const overload = this.#overload ?? (hasReplies && this.blockingReason === undefined ? SLOW_CALLS : undefined)
    const reason = `no server has completed the call within ${timeoutMs} ms (${this.blockingReason ?? overload ?? reasons()})`
    if (mayBeApplied(call)) return new ResultUnknownError('unknown', reason)
    return overload === undefined ? new NoQuorumError(0, 0, reason) : new OverloadedError(reason)
  }
}

/** A server checks the credential and the length before it looks for the result of an earlier attempt. */
function refusalOf(call: QueuedCall, error: Error): Error {
  if (call.sequence === 0 || !(error instanceof ClusterError)) return error
  if (call.attempts > 1 && error.code === 'CS_ERR_ACCESS') return failureOf(call, error)
  if (error.code === 'CS_ERR_TOO_BIG') return call.attempts > 1 ? failureOf(call, error) : withFate(error, 'no')
  if (error.applied !== 'unknown') return error
  return Object.assign(withCondition(new ResultUnknownError(), error.condition), {
    message: error.message,
    cause: error,
  })
}

/** The error keeps the code of its cause, by which programs recognise a closed client or a revoked credential. */
function failureOf(call: QueuedCall, cause: Error): Error {
  if (!mayBeApplied(call)) return withFate(cause, 'no')
  const codes = cause instanceof ClusterError && { code: cause.code, number: cause.number }
  return Object.assign(new ResultUnknownError('unknown', cause.message), { cause }, codes)
}

function mayBeApplied({ sequence, attempts }: QueuedCall): boolean {
  return sequence > 0 && attempts > 0
}
