// The calls of one service that have no result yet, in order. In: calls, results, and interruptions. Out: the next call
// to send. A write keeps its sequence number when it is repeated, so that the cluster applies it once.

import { Fifo } from '../../base/fifo.js'
import { ShortLivedMap } from '../../base/short-lived-map.js'
import { WAITING_COMMANDS_MAX } from '../core/command-limit.js'
import { QueueFullError } from '../core/errors.js'

/** The most calls in flight. The cluster has room for the results of that many writes. */
const WINDOW_CALLS = 1024

export interface QueuedCall {
  /** 0 for a read. */
  readonly sequence: number
  readonly calledAt: number
  readonly send: (call: QueuedCall) => Promise<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  /** How often it has been sent. */
  attempts: number
  isSettled: boolean
}

export class CallQueue {
  /** In the order of the calls. */
  readonly #pending = new ShortLivedMap<QueuedCall, QueuedCall>()
  /** These two also have calls that were settled out of order. */
  readonly #unsent = new Fifo<QueuedCall>()
  readonly #writes = new Fifo<QueuedCall>()
  #lastSequence = 0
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
    return call && this.inFlight < WINDOW_CALLS && call.sequence <= this.acknowledged + WINDOW_CALLS ? call : undefined
  }

  add<Result>(isWrite: boolean, calledAt: number, send: (call: QueuedCall) => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (isWrite && this.#lastSequence - this.acknowledged >= WAITING_COMMANDS_MAX)
        throw new QueueFullError(`${WAITING_COMMANDS_MAX} commands`)
      const sequence = isWrite ? ++this.#lastSequence : 0
      const call = { sequence, calledAt, send, resolve, reject, attempts: 0, isSettled: false }
      this.#pending.set(call, call)
      this.#unsent.push(call)
      if (isWrite) this.#writes.push(call)
    })
  }

  /** Counts `next` as sent. */
  advance(): void {
    this.#unsent.shift()!.attempts++
    this.inFlight++
  }

  /** All calls are sent again. */
  rewind(): void {
    this.inFlight = 0
    this.#unsent.clear()
    for (const call of this.#pending.values()) this.#unsent.push(call)
  }

  /** Returns the call, which the caller resolves or rejects. */
  settle(call: QueuedCall): QueuedCall {
    call.isSettled = true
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
