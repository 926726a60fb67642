// One connection's share of the coordination server (spec: coordination-calls 7): how many of its calls execute at
// once, how often it scans the state, and how much memory its unread events and lists take.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { Fifo } from '../../../base/fifo.js'
import type { CallSession } from '../../call-protocol/session.js'
import { FeatureKey } from '../../core/context.js'
import { ClosedError } from '../../core/errors.js'
import { EXECUTING_CALLS_MAX } from '../common/call-protocol.js'
import { commandLimitOf } from '../replica/local-replica.js'

const CONNECTION_SHARES = new FeatureKey<ServerShares>()

/** The calls of other clients wait behind these bytes in the log and on the ring. */
export const EXECUTING_BYTES_MAX = 512 << 10
export const CONNECTION_UNREAD_BYTES_MAX = 128 << 20
export const SERVER_UNREAD_BYTES_MAX = 512 << 20

/** Keeps events or items that the client has not read. */
export interface Backlog {
  /** Drops them, and discharges their size. The client gets an error instead. */
  overflow(): void
}

/**
 * The executing calls of a connection. Their commands outlive it, so the next connection of that credential inherits
 * them: a client gains no room by reconnecting.
 */
interface Load {
  readonly credentialId: string | undefined
  calls: number
  bytes: number
  /** Undefined after the connection has closed. */
  share: ConnectionShare | undefined
}

interface ServerShares {
  readonly abandoned: Set<Load>
  readonly shares: Set<ConnectionShare>
  unreadBytes: number
}

export class ConnectionShare {
  readonly #server: ServerShares
  readonly #drained: CallSession['drained']
  readonly #whenValid: CallSession['whenValid']
  readonly #commandLimit: { max: number }
  readonly #load: Load
  readonly #waiting = new Fifo<{ readonly bytes: number; readonly start: () => void }>()
  readonly #backlogs = new Map<Backlog, number>()
  #isStartDue = false
  #unreadBytes = 0
  #building: Promise<void> | undefined
  #lastTurn: Promise<unknown> = Promise.resolve()
  #isClosed = false

  static of(session: CallSession): ConnectionShare {
    return session.state('share', () => new ConnectionShare(session))
  }

  private constructor({ cluster, credential, drained, whenValid }: CallSession) {
    this.#drained = drained
    this.#whenValid = whenValid
    this.#commandLimit = commandLimitOf(cluster)
    this.#server = cluster.context.feature(CONNECTION_SHARES, () => ({
      shares: new Set(),
      abandoned: new Set(),
      unreadBytes: 0,
    }))
    this.#server.shares.add(this)
    this.#load = takeLoad(this.#server, credential?.id)
    this.#load.share = this
  }

  /** Starts calls in order. One that may wait indefinitely does not count as executing. */
  execute(work: () => unknown, mayWait: boolean, bytes = 0, mayOvertake = false): Promise<unknown> {
    if ((mayOvertake || this.#waiting.length === 0) && this.#canStart(bytes)) return this.#run(work, mayWait, bytes)
    return new Promise(resolve => this.#waiting.push({ bytes, start: () => resolve(this.#run(work, mayWait, bytes)) }))
  }

  #canStart(bytes: number): boolean {
    return this.#load.calls < EXECUTING_CALLS_MAX && (bytes === 0 || this.#load.bytes < EXECUTING_BYTES_MAX)
  }

  async #run(work: () => unknown, mayWait: boolean, bytes: number): Promise<unknown> {
    this.#commandLimit.max++
    if (!mayWait) this.#count(1, bytes)
    try {
      // In a promise, or a series of calls that throw at once would start each other recursively.
      return await new Promise(resolve => resolve(work()))
    } finally {
      this.#commandLimit.max--
      if (!mayWait) this.#count(-1, -bytes)
    }
  }

  #count(calls: 1 | -1, bytes: number): void {
    const load = this.#load
    load.calls += calls
    load.bytes += bytes
    if (calls > 0) return
    if (load.share !== undefined) load.share.#startWaiting()
    else if (load.calls === 0) this.#server.abandoned.delete(load)
  }

  #startWaiting(): void {
    const waiting = this.#waiting
    if (waiting.length === 0 || this.#isStartDue) return
    this.#isStartDue = true
    // The credential may have been revoked since these calls arrived.
    this.#whenValid(() => {
      this.#isStartDue = false
      while (waiting.length > 0 && this.#canStart(waiting.peek()!.bytes)) waiting.shift()!.start()
    })
  }

  /** No other caller gets a turn until this list is built. */
  holdTurns(list: Promise<void>): Promise<void> {
    this.#building = list.catch(() => {})
    return list
  }

  /** Resolves for one caller in each turn of the event loop, as long as the client reads its replies. */
  readonly turn = async (): Promise<void> => {
    this.#lastTurn = this.#lastTurn
      .then(() => nextTurn())
      .then(() => this.#building)
      .then(this.#drained)
    await this.#lastTurn
    if (this.#isClosed) throw new ClosedError('the connection')
  }

  /** False while a further list would leave too little room for events. The first list always has room. */
  hasRoomFor(bytes: number): boolean {
    return this.#unreadBytes === 0 || this.#unreadBytes + bytes <= CONNECTION_UNREAD_BYTES_MAX / 2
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
    if (this.#unreadBytes > CONNECTION_UNREAD_BYTES_MAX) this.#halve()
    while (this.#server.unreadBytes > SERVER_UNREAD_BYTES_MAX) {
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
    this.#waiting.clear()
    for (const backlog of this.#backlogs.keys()) backlog.overflow()
    this.#server.shares.delete(this)
    const load = this.#load
    load.share = undefined
    if (load.credentialId === undefined ? load.bytes > 0 : load.calls > 0) this.#server.abandoned.add(load)
  }
}

function takeLoad({ abandoned }: ServerShares, credentialId: string | undefined): Load {
  for (const load of abandoned) if (load.credentialId === credentialId && abandoned.delete(load)) return load
  return { credentialId, calls: 0, bytes: 0, share: undefined }
}
