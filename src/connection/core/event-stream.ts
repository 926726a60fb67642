// The events of a tracking, in order, for one consumer. In: events. Out: an async iterator. Unread events wait, up to a
// limit; beyond it the stream ends with an error.

import { CsError } from '../../base/cs-errors.js'
import { abortable, onAbort } from './abortable.js'
import { ClosedError, ClusterError } from './errors.js'
import { UnreadEvents } from './unread-events.js'

/** Maximum number of unread events. */
export const STREAM_EVENTS_MAX = 65_536
/** Maximum total size of the unread events, not counting the largest one. */
const STREAM_BYTES_MAX = 64 << 20

interface Unread {
  readonly event: unknown
  readonly bytes: number
}

/**
 * An ordered stream of events for one consumer. Leaving the loop does not end it: call `stop`. It fails with
 * `CS_ERR_NO_RESOURCES` if too many events are unread. Garbage collection stops an unreferenced map watch,
 * `followLeader`, or subscription without a `filter`.
 */
export interface Tracking<Event> extends AsyncIterable<Event> {
  /** Stops the tracking; earlier events can still be read. */
  stop(): Promise<void>
}

/**
 * A `Tracking` that also supports `await using`. The library returns this type; your own implementations of `Tracking`
 * do not need the extra method.
 */
export interface DisposableTracking<Event> extends Tracking<Event> {
  /** Stops the tracking at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}

export class EventStream<Event> implements DisposableTracking<Event> {
  readonly #what: string
  readonly #onStop: () => Promise<void>
  /** Untyped, so that an EventStream<string> is assignable to EventStream<unknown>. */
  readonly #events = new UnreadEvents<Unread>(({ bytes }) => bytes)
  #first: Iterator<Event> | undefined
  #over: { readonly error: Error | undefined } | undefined
  #iterating = false
  #wake: (() => void) | undefined
  #stopping: Promise<void> | undefined
  #ignoreSignal: (() => void) | undefined

  /** `onStop` notifies the daemon. It is called once, even when the stream ends because the consumer is too slow. */
  constructor(what: string, onStop: () => Promise<void>) {
    this.#what = what
    this.#onStop = onStop
  }

  /** Queues an event. `bytes` is its size in memory, and can be omitted for small events. */
  push(event: Event, bytes = 0): void {
    if (this.#over !== undefined) return
    this.#events.push({ event, bytes })
    if (this.#events.length > STREAM_EVENTS_MAX || this.#events.bytes > STREAM_BYTES_MAX) {
      this.end(new ClusterError(CsError.NO_RESOURCES, `${this.#what} was stopped: too many events were left unread`))
      this.stop().catch(() => {})
    }
    this.#wake?.()
  }

  /** Sets initial events, which precede all others. They are produced on demand, and do not count as unread. */
  beginWith(events: Iterable<Event>): void {
    this.#first = events[Symbol.iterator]()
  }

  /** When the signal aborts, the stream stops, and its loop throws the reason. */
  stopOnAbort(signal: AbortSignal): this {
    const stop = (): void => {
      this.end(signal.reason)
      this.stop().catch(() => {})
    }
    if (signal.aborted) stop()
    else if (this.#over === undefined) this.#ignoreSignal = onAbort(signal, stop)
    return this
  }

  /** Ends the stream. `error` is the reason, unless the application stopped it. */
  end(error: Error | undefined): void {
    this.#ignoreSignal?.()
    this.#over ??= { error: error instanceof ClosedError ? undefined : error }
    this.#wake?.()
  }

  stop(): Promise<void> {
    // Events that the daemon sends before it processes the stop request are still delivered.
    this.#stopping ??= this.#onStop().finally(() => this.end(undefined))
    return this.#stopping
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** Yields the events in order. Only one iterator may be active; leaving the loop does not stop the tracking. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Event, void, undefined> {
    if (this.#iterating) throw new ClusterError(CsError.BUSY, `the events of ${this.#what} are already being read`)
    this.#iterating = true
    try {
      for (;;) {
        const first = this.#first?.next()
        if (first?.done === true) this.#first = undefined
        const unread = first?.done === false ? { event: first.value } : this.#events.shift()
        if (unread !== undefined) yield unread.event as Event
        else if (this.#over === undefined) {
          await new Promise<void>(resolve => {
            this.#wake = resolve
          })
          this.#wake = undefined
        } else if (this.#over.error !== undefined) throw this.#over.error
        else return
      }
    } finally {
      this.#iterating = false
    }
  }
}

export function abortableStream<Event>(
  signal: AbortSignal | undefined,
  open: () => Promise<EventStream<Event>>,
): Promise<EventStream<Event>> {
  return signal === undefined ? open() : abortable(signal, async () => (await open()).stopOnAbort(signal))
}

const UNREACHABLE = new FinalizationRegistry<Tracking<unknown>>(stream => stream.stop().catch(() => {}))
/** A loop refers only to its iterator, which must keep the handle reachable. */
const HANDLES = new WeakMap<object, Tracking<unknown>>()

class TrackingHandle<Event> implements DisposableTracking<Event> {
  readonly #stream: Tracking<Event>

  constructor(stream: Tracking<Event>) {
    this.#stream = stream
    UNREACHABLE.register(this, stream)
  }

  stop(): Promise<void> {
    return this.#stream.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  [Symbol.asyncIterator](): AsyncIterator<Event> {
    const iterator = this.#stream[Symbol.asyncIterator]()
    HANDLES.set(iterator, this)
    return iterator
  }
}

/** Returns a handle for the application. The stream is stopped when the handle and its iterators are garbage. */
export function stoppedIfUnreachable<Event>(stream: Tracking<Event>): DisposableTracking<Event> {
  return new TrackingHandle(stream)
}
