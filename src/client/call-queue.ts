// The calls of one service that have no result yet, in order. In: calls, results, and interruptions. Out: the next call
// to send. A write keeps its sequence number when it is repeated, so that the cluster applies it once.

import { Fifo } from '../base/fifo.js'
import { abortedWriteError, onAbort } from '../connection/core/abortable.js'
import { WAITING_COMMANDS_MAX } from '../connection/core/command-limit.js'
import { QueueFullError } from '../connection/core/errors.js'
import type { OwnershipPeriod, WriteTerms } from '../coordination/service/store-access.js'
import { SESSION_RESULT_BYTES_MAX } from '../coordination/sessions/commands.js'

/** The most calls in flight. */
const WINDOW_CALLS = 1024
/** An upper bound of what a session stores for an ordinary write. */
const RESULT_BYTES = 160
const WITHDRAWN = new Error('the call was withdrawn before it was sent')

export interface QueueTerms {
  readonly signal?: AbortSignal | undefined
  readonly period?: OwnershipPeriod
  /** Beyond that of an ordinary result. */
  readonly resultBytes?: number | undefined
  /** For a call that sends its request only after a wait. */
  readonly requestBytes?: number | undefined
  readonly queued?: WriteTerms['queued'] | undefined
}

export interface QueuedCall {
  /** 0 for a read. */
  readonly sequence: number
  readonly calledAt: number
  readonly send: (call: QueuedCall) => Promise<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  readonly period: OwnershipPeriod | undefined
  /** The sizes of the results of all earlier writes, without and with that of this call. */
  readonly resultStart: number
  readonly resultEnd: number
  readonly requestBytes: number
  ignoreSignal: (() => void) | undefined
  /** How often it has been sent. */
  attempts: number
  /** It was sent on the current connection. */
  isInFlight: boolean
  isSettled: boolean
}

export class CallQueue {
  /** In the order of the calls. */
  readonly #pending = new Map<QueuedCall, QueuedCall>()
  /** These two also have calls that were settled out of order. */
  readonly #unsent = new Fifo<QueuedCall>()
  readonly #writes = new Fifo<QueuedCall>()
  #lastSequence = 0
  #resultBytes = 0
  /** The calls that the current connection has not replied to. */
  inFlight = 0
  onEmpty: () => void = () => {}

  get size(): number {
    return this.#pending.size
  }

  /** No write up to this number is repeated. */
  get acknowledged(): number {
    return (firstUnsettled(this.#writes)?.sequence ?? this.#lastSequence + 1) - 1
  }

  get hasWrites(): boolean {
    return this.acknowledged < this.#lastSequence
  }

  /** The call to send next, if the window has room for it. */
  get next(): QueuedCall | undefined {
    const call = firstUnsettled(this.#unsent)
    return call && this.inFlight < WINDOW_CALLS && (call.sequence === 0 || this.#hasRoomFor(call)) ? call : undefined
  }

  /** The session must keep the results of all writes from the oldest one that may be repeated. */
  #hasRoomFor(write: QueuedCall): boolean {
    const oldest = firstUnsettled(this.#writes)!
    if (write.sequence >= oldest.sequence + WINDOW_CALLS) return false
    return write === oldest || write.resultEnd - oldest.resultStart <= SESSION_RESULT_BYTES_MAX
  }

  add<Result>(
    isWrite: boolean,
    calledAt: number,
    send: (call: QueuedCall) => Promise<Result>,
    { signal, period, resultBytes = 0, requestBytes = 0, queued }: QueueTerms = {},
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) throw isWrite ? abortedWriteError(signal, false) : signal.reason
      if (isWrite && this.#lastSequence - this.acknowledged >= WAITING_COMMANDS_MAX)
        throw new QueueFullError(`${WAITING_COMMANDS_MAX} commands`)
      const sequence = isWrite ? ++this.#lastSequence : 0
      const resultStart = this.#resultBytes
      if (isWrite) this.#resultBytes += RESULT_BYTES + resultBytes
      const call: QueuedCall = {
        sequence,
        calledAt,
        send,
        resolve,
        reject,
        period,
        requestBytes,
        resultStart,
        resultEnd: this.#resultBytes,
        ignoreSignal:
          signal &&
          onAbort(signal, () =>
            this.settle(call).reject(isWrite ? abortedWriteError(signal, call.attempts > 0) : signal.reason),
          ),
        attempts: 0,
        isInFlight: false,
        isSettled: false,
      }
      this.#pending.set(call, call)
      this.#unsent.push(call)
      if (isWrite) this.#writes.push(call)
      queued?.(() => this.#withdraw(call))
    })
  }

  #withdraw(call: QueuedCall): boolean {
    if (call.attempts > 0) return false
    this.settle(call).reject(WITHDRAWN)
    return true
  }

  /** Counts `next` as sent. */
  advance(): void {
    const call = this.#unsent.shift()!
    call.attempts++
    call.isInFlight = true
    this.inFlight++
  }

  /** All calls are sent again. */
  rewind(): void {
    this.inFlight = 0
    this.#unsent.clear()
    for (const call of this.#pending.values()) {
      call.isInFlight = false
      this.#unsent.push(call)
    }
  }

  /** Returns the call, which the caller resolves or rejects. */
  settle(call: QueuedCall): QueuedCall {
    call.isSettled = true
    call.ignoreSignal?.()
    if (this.#pending.delete(call) && this.#pending.size === 0) this.onEmpty()
    return call
  }

  /** Rejects the calls up to that time for which `errorOf` returns an error. */
  reject(errorOf: (call: QueuedCall) => Error | undefined, calledUntil = Number.POSITIVE_INFINITY): void {
    for (const call of this.#pending.values()) {
      if (call.calledAt > calledUntil) break
      const error = errorOf(call)
      if (error !== undefined) this.settle(call).reject(error)
    }
    firstUnsettled(this.#unsent)
  }
}

function firstUnsettled(calls: Fifo<QueuedCall>): QueuedCall | undefined {
  while (calls.peek()?.isSettled) calls.shift()
  return calls.peek()
}
