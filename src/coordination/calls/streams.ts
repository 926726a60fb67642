// The events of a watch or subscription that a client of the coordination server reads with `next` (spec:
// coordination-calls 2). In: events. Out: batches. Unread events count against the connection's share.

import { CsError } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import { GATED_BYTES_MIN } from '../../connection/call-protocol/request-gate.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError } from '../../connection/core/errors.js'
import { unlessAborted } from '../../connection/core/validation/wait-options.js'
import { defineCall, HANDLE_CHECKS, type HandleArguments } from './define.js'
import type { CreateSink, EventSink } from './event-sink.js'
import { listCharge, REPLY_PART_BYTES, sizeOfItem } from './long-results.js'
import type { EventBatch } from './protocol.js'
import { type Backlog, ConnectionShare } from './share.js'

/** The memory of a watch or subscription with its waiting `next`, without names. */
const WATCH_BYTES = 8192

export class CallStream implements EventSink<object>, Backlog {
  readonly watchBytes: number
  /** May be called more than once. */
  onClose: (() => void) | undefined
  readonly #what: string
  readonly #onStop: () => Promise<void>
  readonly #share: ConnectionShare
  readonly #events = new Fifo<{ readonly event: object; readonly bytes: number }>()
  #first: { readonly events: Iterator<object>; readonly bytes: number } | undefined
  #bytes = 0
  #reservedBytes = 0
  #over: { readonly error: Error | undefined } | undefined
  #wake: (() => void) | undefined
  #revision: number | undefined

  static creator(session: CallSession, prefix = ''): CreateSink<CallStream> {
    return (what, onStop) => new CallStream(session, what, onStop, prefix)
  }

  constructor(session: CallSession, what: string, onStop: () => Promise<void>, prefix = '') {
    this.watchBytes = WATCH_BYTES + 2 * (what.length + prefix.length)
    this.#what = what
    this.#onStop = onStop
    this.#share = ConnectionShare.of(session)
  }

  /** The unread events, in the terms of a socket. */
  get writableLength(): number {
    return this.#bytes
  }

  /** A single event may exceed the limits, and must not make a client that reads promptly appear slow. */
  get #eventChargeMax(): number {
    return this.#share.unreadBytesMax / 4
  }

  push(event: object, valueBytes = 0): void {
    if (this.#over !== undefined) return
    const bytes = Math.min(Math.max(sizeOfItem(event), valueBytes), this.#eventChargeMax)
    this.#events.push({ event, bytes })
    this.#revision = undefined
    this.#charge(bytes)
    this.#wake?.()
  }

  reserve(event: object): void {
    const bytes = Math.min(sizeOfItem(event), this.#eventChargeMax)
    this.#reservedBytes += bytes
    this.#charge(bytes)
  }

  beginWith(events: Iterable<object>, source: readonly object[]): void {
    this.#charge(-this.#reservedBytes)
    this.#first = { events: events[Symbol.iterator](), bytes: listCharge(this.#share, source) }
    this.#charge(this.#first.bytes)
  }

  progress(revision: number): void {
    if (this.#over !== undefined) return
    this.#revision = revision
    this.#wake?.()
  }

  /** Waits for at least one event, a revision or the end. */
  async next(signal: AbortSignal): Promise<EventBatch<object>> {
    if (this.#wake !== undefined)
      throw new ClusterError(CsError.BUSY, `the events of ${this.#what} are already being read`)
    for (;;) {
      if (this.#bytes >= GATED_BYTES_MIN) await this.#awaitTurn()
      const events = this.#takeBatch()
      if (events.length > 0) return { events }
      if (this.#over?.error !== undefined) throw this.#over.error
      if (this.#over !== undefined) return { events, done: true }
      const revision = this.#revision
      if (revision !== undefined) {
        this.#revision = undefined
        return { events, revision }
      }
      signal.throwIfAborted()
      const woken = new Promise<void>(resolve => {
        this.#wake = resolve
      })
      try {
        await unlessAborted(signal, woken)
      } finally {
        this.#wake = undefined
      }
    }
  }

  /** One large event may go to many clients. It stays in the backlog until there is room for its reply. */
  async #awaitTurn(): Promise<void> {
    this.#wake = () => {}
    await this.#share.turn()
    this.#wake = undefined
  }

  #takeBatch(): readonly object[] {
    const events: object[] = []
    let size = 0
    while (this.#first !== undefined && size < REPLY_PART_BYTES) {
      const { done, value } = this.#first.events.next()
      if (done) {
        this.#charge(-this.#first.bytes)
        this.#first = undefined
      } else {
        events.push(value)
        size += sizeOfItem(value)
      }
    }
    while (this.#events.length > 0 && size < REPLY_PART_BYTES) {
      const { event, bytes } = this.#events.shift()!
      events.push(event)
      size += bytes
      this.#charge(-bytes)
    }
    return events
  }

  #charge(growth: number): void {
    this.#bytes += growth
    this.#share.charge(this, this.#bytes)
  }

  end(error: Error | undefined): void {
    this.#over ??= { error }
    this.#wake?.()
  }

  stop(): Promise<void> {
    this.end(undefined)
    return this.#onStop()
  }

  overflow(): void {
    const message = `${this.#what} was stopped: too many events were left unread`
    this.#over = { error: new ClusterError(CsError.NO_RESOURCES, message) }
    this.close()
  }

  close(): Promise<void> {
    this.onClose?.()
    this.#share.lists.closed(this)
    this.#events.clear()
    this.#first = undefined
    this.#reservedBytes = 0
    this.#charge(-this.#bytes)
    return this.stop()
  }
}

export const STREAM_CALLS: CallTable = {
  ...defineCall<HandleArguments>('next', {
    required: HANDLE_CHECKS,
    kind: 'urgent',
    run: ({ handle }, { session, signal }) => session.get(handle, CallStream).next(signal),
  }),
  ...defineCall<HandleArguments>('stop', {
    required: HANDLE_CHECKS,
    kind: 'urgent',
    run: ({ handle }, { session }) => session.get(handle, CallStream).stop(),
  }),
}
