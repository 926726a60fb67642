// Bounds the calls that a server executes in one service by the time that they take, and divides them among the
// connections (spec: coordination-calls 7). In: the starts and ends of calls. Out: whether a connection may start
// another; during an overload, a window for each busy client, log lines and a reading.

import { type ClusterContext, FeatureKey } from '../../connection/core/context.js'
import { memoryOf } from '../../connection/core/node-memory.js'

const SERVICE_LOADS = new FeatureKey<Map<string, ServiceLoad>>()

/** The cost that may always execute, so that batches fill even on slow disks. A small call costs 1. */
export const EXECUTING_COST_MIN = 256
/** In addition, a service executes what it completes in this time. Heartbeats and quiet clients wait behind that. */
const BACKLOG_MS = 100
/** The time constant of the measured throughput. It spans several disk writes. */
const THROUGHPUT_MS = 1000
/** Also about the memory of a small call. */
const BYTES_PER_COST = 2048
/** The part of the memory for requests that the waiting calls of one service may take. */
const WAITING_FRACTION = 1 / 4
const TICK_MS = 250
/** An overload is reported when calls have waited this long, and its end when none has for as long. */
const REPORT_MS = 3000

/** The calls of one connection to one service. */
export interface LoadSource {
  readonly credentialName: string | undefined
  readonly executingCalls: number
  readonly waitingCalls: number
  /** Asks the client to keep at most that many calls in flight. */
  advise(window: number): void
}

export interface LoadReading {
  readonly service: string
  readonly waitingCalls: number
  readonly isOverloaded: boolean
  /** During an overload: the credential with the most calls. Undefined for the clients of the Unix socket. */
  readonly credentialName: string | undefined
}

interface Congestion {
  readonly since: number
  lastSeenAt: number
  isReported: boolean
  /** The pending calls of each credential, summed over the ticks. */
  readonly calls: Map<string | undefined, number>
}

export function costOfCall(bytes = 0): number {
  return 1 + Math.floor(bytes / BYTES_PER_COST)
}

function loadsOf(context: ClusterContext): Map<string, ServiceLoad> {
  return context.feature(SERVICE_LOADS, () => new Map())
}

export function loadReadings(context: ClusterContext): readonly LoadReading[] {
  return [...loadsOf(context).values()].map(({ reading }) => reading)
}

export class ServiceLoad {
  waitingCost = 0
  readonly #context: ClusterContext
  readonly #service: string
  /** The sources that have had waiting calls since the last tick. */
  readonly #delayed = new Set<LoadSource>()
  #executingCost = 0
  #executingSources = 0
  /** Decays exponentially from `progressAt` on. */
  #completedCost = 0
  /** When a call has last succeeded. */
  #progressAt = Number.NEGATIVE_INFINITY
  #congestion: Congestion | undefined

  static of(context: ClusterContext, service: string): ServiceLoad {
    const loads = loadsOf(context)
    if (!loads.has(service)) loads.set(service, new ServiceLoad(context, service))
    return loads.get(service)!
  }

  private constructor(context: ClusterContext, service: string) {
    this.#context = context
    this.#service = service
  }

  /**
   * `ownCost` is that of the source's executing calls. A source always gets an equal share, and so at least one call:
   * it never waits for a client that holds the others up, for example by not reading.
   */
  hasRoom(ownCost: number): boolean {
    if (this.#executingCost < EXECUTING_COST_MIN) return true
    const limit = EXECUTING_COST_MIN + (this.#completedAt(this.#context.timers.now()) * BACKLOG_MS) / THROUGHPUT_MS
    return this.#executingCost < limit || ownCost * this.#executingSources < limit
  }

  /** Never true for a stalled service: the requests that were left unread would include the renewals of others. */
  get isFull(): boolean {
    const { heldBytes } = memoryOf({ context: this.#context }).own
    return this.waitingCost * BYTES_PER_COST > heldBytes * WAITING_FRACTION && this.#hasProgress
  }

  get #hasProgress(): boolean {
    return this.#context.timers.now() - this.#progressAt < THROUGHPUT_MS
  }

  /** The cost of a source's executing calls has changed. */
  changed(from: number, to: number): void {
    this.#executingCost += to - from
    this.#executingSources += Math.sign(to) - Math.sign(from)
  }

  completed(cost: number): void {
    const now = this.#context.timers.now()
    this.#completedCost = this.#completedAt(now) + cost
    this.#progressAt = now
  }

  delayed(source: LoadSource): void {
    this.#delayed.add(source)
    if (this.#congestion !== undefined) return
    const now = this.#context.timers.now()
    this.#congestion = { since: now, lastSeenAt: now, isReported: false, calls: new Map() }
    this.#tickLater(this.#congestion)
  }

  get reading(): LoadReading {
    const isOverloaded = this.#congestion?.isReported === true
    const waitingCalls = [...this.#delayed].reduce((sum, source) => sum + source.waitingCalls, 0)
    const [busiest] = isOverloaded ? [...this.#congestion!.calls].sort((a, b) => b[1] - a[1]) : []
    return { service: this.#service, waitingCalls, isOverloaded, credentialName: busiest?.[0] }
  }

  #completedAt(now: number): number {
    return this.#completedCost * Math.exp((this.#progressAt - now) / THROUGHPUT_MS)
  }

  #tickLater(congestion: Congestion): void {
    this.#context.timers.after(TICK_MS, () => this.#tick(congestion)).unref()
  }

  #tick(congestion: Congestion): void {
    const now = this.#context.timers.now()
    // A service that completes nothing is stalled, which its replica reports.
    const isBusy = this.#hasProgress && this.#delayed.size > 0
    if (this.#delayed.size > 0) congestion.lastSeenAt = now
    for (const source of this.#delayed) {
      const { credentialName, executingCalls, waitingCalls } = source
      congestion.calls.set(credentialName, (congestion.calls.get(credentialName) ?? 0) + executingCalls + waitingCalls)
      // The second half waits here, so that the service does not idle while replies travel.
      if (isBusy && executingCalls > 0) source.advise(2 * executingCalls + 2)
      if (waitingCalls === 0) this.#delayed.delete(source)
    }
    if (isBusy && !congestion.isReported && now - congestion.since >= REPORT_MS) this.#report(congestion)
    if (now - congestion.lastSeenAt < (congestion.isReported ? REPORT_MS : THROUGHPUT_MS)) this.#tickLater(congestion)
    else this.#end(congestion)
  }

  #report(congestion: Congestion): void {
    congestion.isReported = true
    const { service, waitingCalls, credentialName } = this.reading
    const busiest = credentialName === undefined ? 'the Unix socket' : `the credential '${credentialName}'`
    const rate = Math.round((this.#completedCost * 1000) / THROUGHPUT_MS)
    this.#context.log(
      'warning',
      `The service '${service}' is overloaded, and slows its clients down. Most calls come from ${busiest}. ` +
        `waiting_calls=${waitingCalls} small_calls_per_second=${rate}`,
    )
  }

  #end({ isReported, since, lastSeenAt }: Congestion): void {
    this.#congestion = undefined
    const seconds = Math.round((lastSeenAt - since) / 1000)
    if (isReported)
      this.#context.log('notice', `The service '${this.#service}' is no longer overloaded. duration_s=${seconds}`)
  }
}
