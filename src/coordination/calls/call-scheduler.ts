// Decides when the calls of one connection start (spec: coordination-calls 7). Each service has a queue, and its
// heartbeats have another, so that a lease waits for no backlog. In: calls. Out: their starts, in order within each
// queue, and the events that tell the client about an overload.

import { Fifo } from '../../base/fifo.js'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { FeatureKey } from '../../connection/core/context.js'
import { commandLimitOf } from '../service/local-replica.js'
import { type SessionEvent, START_CALLS } from '../sessions/protocol.js'
import { EXECUTING_CALLS_MAX } from './protocol.js'
import { costOfCall, type LoadSource, ServiceLoad } from './service-load.js'

/** The queues of closed connections that still execute calls, by their keys. */
const ABANDONED_QUEUES = new FeatureKey<Map<string, Set<StartQueue>>>()

/** The calls of other clients wait behind these bytes in the log and on the ring. */
export const EXECUTING_BYTES_MAX = 512 << 10

export interface ScheduledCall {
  readonly work: () => unknown
  /** Defaults to the service to which the connection is attached. */
  readonly service?: string | undefined
  /** A `claim` may wait indefinitely, and does not count as executing. */
  readonly kind?: 'claim' | 'heartbeat' | undefined
  /** Undefined for a local client without a session. */
  readonly bytes?: number | undefined
}

interface WaitingCall {
  readonly call: ScheduledCall
  readonly resolve: (result: unknown) => void
}

export class CallScheduler {
  attachedService: string | undefined
  readonly #session: CallSession
  readonly #calls = new Map<string | undefined, StartQueue>()
  readonly #heartbeats = new Map<string | undefined, StartQueue>()

  static of(session: CallSession): CallScheduler {
    return session.state('scheduler', () => new CallScheduler(session))
  }

  private constructor(session: CallSession) {
    this.#session = session
    session.isBacklogged = () => {
      // Its renewals would stay unread. If the memory runs out, it is disconnected, and resumes its session at once.
      if (this.#calls.has('locks') || this.#heartbeats.has('locks')) return false
      for (const queue of this.#calls.values()) if (queue.isBacklogged) return true
      return false
    }
  }

  execute(call: ScheduledCall): Promise<unknown> {
    const service = call.service ?? this.attachedService
    const isHeartbeat = call.kind === 'heartbeat'
    const queues = isHeartbeat ? this.#heartbeats : this.#calls
    if (!queues.has(service)) queues.set(service, StartQueue.take(this.#session, service, isHeartbeat))
    return queues.get(service)!.add(call)
  }

  close(): void {
    for (const queue of [...this.#calls.values(), ...this.#heartbeats.values()]) queue.abandon()
  }
}

/**
 * The commands of executing calls outlive their connection, so the next connection of that credential inherits the
 * queue: a client gains no room by reconnecting.
 */
class StartQueue implements LoadSource {
  readonly credentialName: string | undefined
  executingCalls = 0
  readonly #key: string
  readonly #abandoned: Map<string, Set<StartQueue>>
  readonly #commandLimit: { max: number }
  readonly #service: string | undefined
  /** Undefined for heartbeats, and for calls that belong to no service. */
  readonly #load: ServiceLoad | undefined
  readonly #waiting = new Fifo<WaitingCall>()
  /** Undefined after the connection has closed. */
  #session: CallSession | undefined
  #bytes = 0
  #cost = 0
  #isStartDue = false
  #takesAdvice = false

  static take(session: CallSession, service: string | undefined, isHeartbeat: boolean): StartQueue {
    const key = `${session.credential?.id ?? ''} ${service} ${isHeartbeat}`
    const [queue = new StartQueue(session, key, isHeartbeat ? undefined : service)] =
      abandonedOf(session).get(key) ?? []
    queue.#unlist()
    queue.#session = session
    return queue
  }

  private constructor(session: CallSession, key: string, service: string | undefined) {
    const { cluster, credential } = session
    this.credentialName = credential?.name
    this.#key = key
    this.#abandoned = abandonedOf(session)
    this.#commandLimit = commandLimitOf(cluster)
    this.#service = service
    this.#load = service === undefined ? undefined : ServiceLoad.of(cluster.context, service)
  }

  get waitingCalls(): number {
    return this.#waiting.length
  }

  /** A client that follows its window is always read, so that its heartbeats arrive. */
  get isBacklogged(): boolean {
    return this.#waiting.length > START_CALLS + this.executingCalls && this.#load?.isFull === true
  }

  add(call: ScheduledCall): Promise<unknown> {
    if (this.#waiting.length === 0 && this.#canStart(call)) return this.#run(call)
    this.#takesAdvice ||= call.bytes !== undefined
    this.#load?.delayed(this)
    if (this.#load !== undefined) this.#load.waitingCost += costOfCall(call.bytes)
    return new Promise(resolve => this.#waiting.push({ call, resolve }))
  }

  advise(window: number): void {
    const event: SessionEvent = { event: 'overloaded', service: this.#service!, window }
    if (this.#takesAdvice) this.#session?.notify(event)
  }

  abandon(): void {
    this.#session = undefined
    while (this.#waiting.length > 0) this.#takeWaiting()
    this.#isStartDue = false
    this.#takesAdvice = false
    if (this.#bytes > 0 || (this.executingCalls > 0 && this.credentialName !== undefined))
      this.#abandoned.set(this.#key, (this.#abandoned.get(this.#key) ?? new Set<StartQueue>()).add(this))
  }

  #takeWaiting(): WaitingCall {
    const first = this.#waiting.shift()!
    if (this.#load !== undefined) this.#load.waitingCost -= costOfCall(first.call.bytes)
    return first
  }

  #unlist(): void {
    const queues = this.#abandoned.get(this.#key)
    if (queues?.delete(this) && queues.size === 0) this.#abandoned.delete(this.#key)
  }

  #canStart({ bytes = 0 }: ScheduledCall): boolean {
    if (this.executingCalls >= EXECUTING_CALLS_MAX || (bytes > 0 && this.#bytes >= EXECUTING_BYTES_MAX)) return false
    return this.#load?.hasRoom(this.#cost) ?? true
  }

  async #run({ work, kind, bytes = 0 }: ScheduledCall): Promise<unknown> {
    this.#commandLimit.max++
    if (kind !== 'claim') this.#count(1, bytes)
    try {
      // In a promise, or a series of calls that throw at once would start each other recursively.
      const result = await new Promise(resolve => resolve(work()))
      this.#load?.completed(costOfCall(bytes))
      return result
    } finally {
      this.#commandLimit.max--
      if (kind !== 'claim') this.#count(-1, bytes)
      this.#startWaiting()
    }
  }

  #count(sign: 1 | -1, bytes: number): void {
    const cost = this.#cost + sign * costOfCall(bytes)
    this.#load?.changed(this.#cost, cost)
    this.#cost = cost
    this.#bytes += sign * bytes
    this.executingCalls += sign
    if (this.executingCalls === 0 && this.#session === undefined) this.#unlist()
  }

  #startWaiting(): void {
    const session = this.#session
    const waiting = this.#waiting
    if (session === undefined || waiting.length === 0 || this.#isStartDue) return
    this.#isStartDue = true
    // The credential may have been revoked since these calls arrived.
    session.whenValid(() => {
      this.#isStartDue = false
      while (waiting.length > 0 && this.#canStart(waiting.peek()!.call)) {
        const { call, resolve } = this.#takeWaiting()
        resolve(this.#run(call))
      }
    })
  }
}

function abandonedOf({ cluster }: CallSession): Map<string, Set<StartQueue>> {
  return cluster.context.feature(ABANDONED_QUEUES, () => new Map())
}
