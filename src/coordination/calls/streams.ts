// The events of a watch or subscription that a client of the coordination server reads with `next` (spec:
// coordination-calls 2). In: events. Out: batches. Unread events count against the connection's share.

import { CsError } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import { GATED_BYTES_MIN } from '../../connection/call-protocol/request-gate.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { onAbort } from '../../connection/core/abortable.js'
import { ClusterError } from '../../connection/core/errors.js'
import { checkBoolean } from '../../connection/core/validation/arguments.js'
import { defineCall, HANDLE_CHECKS, type HandleArguments } from './define.js'
import type { CreateSink, EventSink } from './event-sink.js'
import { listCharge, REPLY_PART_BYTES, sizeOfItem } from './long-results.js'
import type { EventBatch } from './protocol.js'
import { type Backlog, ConnectionShare } from './share.js'

/** The memory of a watch or subscription with its waiting `next`, without names. */
const WATCH_BYTES = 8192
/** The limit on events that one `next` sends ahead of its reply. The rest stays in the backlog until the next call. */
export const PUSHED_EVENT_BYTES_MAX = 16 << 10

/** Sends events without ending the call. Returns false if they must be its reply instead. */
type PushEvents = (events: readonly object[]) => boolean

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

  /** Waits for at least one event, a revision or the end. Events that `push` takes do not end the wait. */
  async next(signal: AbortSignal, push?: PushEvents): Promise<EventBatch<object>> {
    if (this.#wake !== undefined)
      throw new ClusterError(CsError.BUSY, `the events of ${this.#what} are already being read`)
    const ignoreSignal = signal.aborted ? undefined : onAbort(signal, () => this.#wake?.())
    try {
      return await this.#next(signal, push)
    } finally {
      ignoreSignal?.()
    }
  }

  async #next(signal: AbortSignal, push: PushEvents | undefined): Promise<EventBatch<object>> {
    for (let pushedBytes = 0; ; ) {
      if (this.#bytes >= GATED_BYTES_MIN) await this.#awaitTurn()
      const events: object[] = []
      pushedBytes += this.#takeBatch(events)
      if (events.length > 0) {
        if (pushedBytes > PUSHED_EVENT_BYTES_MAX || !push?.(events)) return { events }
        continue
      }
      if (this.#over?.error !== undefined) throw this.#over.error
      if (this.#over !== undefined) return { events, done: true }
      const revision = this.#revision
      if (revision !== undefined) {
        this.#revision = undefined
        return { events, revision }
      }
      signal.throwIfAborted()
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
      this.#wake = undefined
      signal.throwIfAborted()
    }
  }

  /** One large event may go to many clients. It stays in the backlog until there is room for its reply. */
  async #awaitTurn(): Promise<void> {
    this.#wake = () => {}
    await this.#share.turn()
    this.#wake = undefined
  }

  /** Moves a batch into `events`, and returns its size. */
  #takeBatch(events: object[]): number {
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
    const firstBytes = size
    while (this.#events.length > 0 && size < REPLY_PART_BYTES) {
      const { event, bytes } = this.#events.shift()!
      events.push(event)
      size += bytes
    }
    if (size > firstBytes) this.#charge(firstBytes - size)
    return size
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

function pusherOf(session: CallSession, handle: number): PushEvents {
  return events => {
    // If the credential may have been revoked, the client must call again, and that call waits for the check.
    let isValid = false
    session.whenValid(() => {
      isValid = true
    })
    // rule: push-needs-valid-credential
    if (!isValid) return false
    session.notify({ event: 'events', handle, events })
    return true
  }
}

export const STREAM_CALLS: CallTable = {
  ...defineCall<HandleArguments & { readonly push?: boolean }>('next', {
    required: HANDLE_CHECKS,
    optional: { push: checkBoolean },
    kind: 'urgent',
    run: ({ handle, push }, { session, signal }) =>
      session.get(handle, CallStream).next(signal, push ? pusherOf(session, handle) : undefined),
  }),
  ...defineCall<HandleArguments>('stop', {
    required: HANDLE_CHECKS,
    kind: 'urgent',
    run: ({ handle }, { session }) => session.get(handle, CallStream).stop(),
  }),
}
