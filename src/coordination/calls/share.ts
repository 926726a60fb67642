// One connection's share of the coordination server (spec: coordination-calls 7): how often it scans the state, and how
// much memory its unread events and lists take.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { Fifo } from '../../base/fifo.js'
import { ReplyGate } from '../../connection/call-protocol/reply-gate.js'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClosedError } from '../../connection/core/errors.js'
import { memoryOf } from '../../connection/core/node-memory.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import type { ScanTurn } from './event-sink.js'

const CONNECTION_SHARES = new FeatureKey<ServerShares>()

export const CONNECTION_UNREAD_BYTES_MAX = 128 << 20
/** More than one, so that a short scan does not wait for a long one. Each takes a step in every turn. */
const CONCURRENT_SCANS_MAX = 4

/** Keeps events or items that the client has not read. */
export interface Backlog {
  readonly isList?: boolean
  /** Drops them, and discharges their size. The client gets an error instead. */
  overflow(): void
}

type RunScan = NonNullable<ScanTurn['run']>

interface ServerShares {
  readonly shares: Set<ConnectionShare>
  unreadBytes: number
  readonly lists: ReplyGate
  readonly copies: ScanQueue
  readonly scans: ScanQueue
}

export class ConnectionShare {
  readonly unreadBytesMax: number
  readonly #serverUnreadBytesMax: number
  readonly #server: ServerShares
  readonly #drained: CallSession['drained']
  readonly #backlogs = new Map<Backlog, number>()
  #unreadBytes = 0
  #building: Promise<void> | undefined
  #lastTurn: Promise<unknown> = Promise.resolve()
  #isClosed = false

  static of(session: CallSession): ConnectionShare {
    return session.state('share', () => new ConnectionShare(session))
  }

  private constructor({ cluster, drained }: CallSession) {
    this.#serverUnreadBytesMax = memoryOf(cluster).own.unreadBytes
    this.unreadBytesMax = Math.min(CONNECTION_UNREAD_BYTES_MAX, this.#serverUnreadBytesMax)
    this.#drained = drained
    this.#server = cluster.context.feature(CONNECTION_SHARES, () => ({
      shares: new Set(),
      unreadBytes: 0,
      lists: new ReplyGate(this.#serverUnreadBytesMax / 2, SYSTEM_TIMERS),
      copies: new ScanQueue(1),
      scans: new ScanQueue(CONCURRENT_SCANS_MAX),
    }))
    this.#server.shares.add(this)
  }

  /** No other caller gets a turn until this list is built. */
  holdTurns<Result>(list: Promise<Result>): Promise<Result> {
    this.#building = Promise.allSettled([list]).then(() => {})
    return list
  }

  /** Resolves for one caller in each turn of the event loop, as long as the client reads its replies. */
  readonly turn = async (isLarge = true): Promise<void> => {
    this.#lastTurn = this.#lastTurn
      .then(() => nextTurn())
      .then(() => this.#building)
      .then(() => this.#drained?.(isLarge))
    await this.#lastTurn
    if (this.#isClosed) throw new ClosedError('the connection')
  }

  /** The turn for a list that has no values, or shares them with other lists. */
  readonly scanTurn = this.#turnWith(scan => this.#server.scans.run(scan))

  /** The turn for a list of copies. The server builds one of those at a time, as fast as the clients read them. */
  readonly copyTurn = this.#turnWith(scan =>
    this.#server.copies.run(() => Promise.resolve(this.lists.enter()).then(scan)),
  )

  #turnWith(queue: RunScan): ScanTurn & { readonly run: RunScan } {
    const run: RunScan = scan =>
      queue(() => (this.#isClosed ? Promise.reject(new ClosedError('the connection')) : scan()))
    // Only a list that turns out to be large waits for the readers of other connections.
    return Object.assign(() => this.turn(false), { run })
  }

  /** The lists that `copyTurn` waits for. */
  get lists(): ReplyGate {
    return this.#server.lists
  }

  /** False while a further list would leave too little room for events. The first list always has room. */
  hasRoomFor(bytes: number): boolean {
    return (
      this.#unreadBytes + bytes <= this.unreadBytesMax / 2 || ![...this.#backlogs.keys()].some(({ isList }) => isList)
    )
  }

  /** Records the size of a backlog. Beyond a limit, the largest backlogs of the largest consumer overflow. */
  charge(backlog: Backlog, bytes: number): void {
    if (this.#isClosed && bytes > 0) return
    const growth = bytes - (this.#backlogs.get(backlog) ?? 0)
    if (bytes === 0) this.#backlogs.delete(backlog)
    else this.#backlogs.set(backlog, bytes)
    this.#unreadBytes += growth
    this.#server.unreadBytes += growth
    if (growth <= 0) return
    if (this.#unreadBytes > this.unreadBytesMax) this.#halve()
    while (this.#server.unreadBytes > this.#serverUnreadBytesMax) {
      const largest = [...this.#server.shares].reduce((a, b) => (a.#unreadBytes >= b.#unreadBytes ? a : b))
      largest.#halve()
    }
  }

  #halve(): void {
    const target = this.#unreadBytes / 2
    for (const [backlog] of [...this.#backlogs].sort((a, b) => b[1] - a[1])) {
      if (this.#unreadBytes > target) backlog.overflow()
    }
  }

  close(): void {
    this.#isClosed = true
    for (const backlog of this.#backlogs.keys()) backlog.overflow()
    this.#server.shares.delete(this)
  }
}

// Bounds the scans of the state that a server runs at once, and so their memory and the length of each turn.

class ScanQueue {
  readonly #waiting = new Fifo<() => void>()
  #free: number

  constructor(concurrency: number) {
    this.#free = concurrency
  }

  async run<Result>(scan: () => Promise<Result>): Promise<Result> {
    if (this.#free-- <= 0) await new Promise<void>(resolve => this.#waiting.push(resolve))
    try {
      return await scan()
    } finally {
      // The caller counts the list's memory in this turn, before the next scan starts.
      setImmediate(() => {
        this.#free++
        this.#waiting.shift()?.()
      })
    }
  }
}
