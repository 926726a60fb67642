// Sends reads and writes once their mark is in place (./holder-marks.ts). In: calls, each with the source of its
// mark. Out: the same in their order. If a mark was lost, it asks for a new one, and repeats the refused writes.

import { Fifo } from '../../base/fifo.js'
import { abortable, abortedWriteError } from '../../connection/core/abortable.js'
import { WAITING_COMMANDS_MAX } from '../../connection/core/command-limit.js'
import {
  conditionOf,
  type ErrorCondition,
  NoQuorumError,
  QueueFullError,
  quorumFailureOf,
  ResultUnknownError,
  withFate,
} from '../../connection/core/errors.js'

export interface MarkSource<Mark> {
  /** Throws if its calls must fail. */
  check?(): void
  /** `wasRefused`: a write has found the previous mark missing. An error fails the calls that wait for this source. */
  place(wasRefused: boolean): Promise<Mark>
}

interface MarkedCall<Mark> {
  readonly number: number
  readonly source: MarkSource<Mark>
  readonly isWrite: boolean
  readonly send: (mark: Mark) => Promise<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  isSent: boolean
}

export class MarkedCalls<Mark> {
  readonly #refusal: ErrorCondition
  readonly #readsWait: boolean
  readonly #waiting = new Fifo<MarkedCall<Mark>>()
  /** The writes whose mark was lost. They precede `#waiting`, and have one source. */
  readonly #refused: MarkedCall<Mark>[] = []
  #placed: { readonly source: MarkSource<Mark>; readonly mark: Mark } | undefined
  #isMarking = false
  #writesInFlight = 0
  #lastNumber = 0

  /** `refusal`: the error of a write without its mark. With `readsWait`, no read overtakes a write that may get it. */
  constructor(refusal: ErrorCondition, { readsWait }: { readonly readsWait: boolean }) {
    this.#refusal = refusal
    this.#readsWait = readsWait
  }

  get hasWaiting(): boolean {
    return this.#waiting.length + this.#refused.length > 0
  }

  get isIdle(): boolean {
    return !this.hasWaiting && this.#writesInFlight === 0
  }

  /** True if a call with this source would be sent at once. */
  isReadyFor(source: MarkSource<Mark>): boolean {
    return this.#placed?.source === source && !this.hasWaiting
  }

  add<Result>(
    source: MarkSource<Mark>,
    isWrite: boolean,
    signal: AbortSignal | undefined,
    send: (mark: Mark) => Promise<Result>,
  ): Promise<Result> {
    let call: MarkedCall<Mark> | undefined
    const start = (): Promise<Result> =>
      new Promise((resolve, reject) => {
        if (this.#waiting.length >= WAITING_COMMANDS_MAX) throw new QueueFullError(`${WAITING_COMMANDS_MAX} calls`)
        call = { number: ++this.#lastNumber, source, isWrite, send, resolve, reject, isSent: false }
        this.#waiting.push(call)
        this.#advance()
      })
    if (!isWrite) return abortable(signal, start)
    return abortable(signal, start, aborted => (call?.isSent ? undefined : abortedWriteError(aborted, false)))
  }

  #advance(): void {
    const waiting = this.#waiting
    for (let next = this.#refused[0] ?? waiting.peek(); next !== undefined; next = waiting.peek()) {
      const { source } = next
      try {
        source.check?.()
      } catch (error) {
        this.#rejectWaiting(source, error as Error)
        continue
      }
      const placed = this.#placed
      if (placed?.source !== source) {
        if (this.#writesInFlight === 0 && !this.#isMarking) this.#renewMark(source)
        return
      }
      if (this.#refused.length > 0)
        for (const call of this.#refused.splice(0).sort((a, b) => a.number - b.number)) this.#send(call, placed.mark)
      else if (next.isWrite || !this.#readsWait || this.#writesInFlight === 0) this.#send(waiting.shift()!, placed.mark)
      else return
    }
  }

  async #renewMark(source: MarkSource<Mark>): Promise<void> {
    this.#isMarking = true
    this.#placed = undefined
    try {
      this.#placed = { source, mark: await source.place(this.#refused.length > 0) }
    } catch (error) {
      this.#rejectWaiting(source, error as Error)
    }
    this.#isMarking = false
    this.#advance()
  }

  async #send(call: MarkedCall<Mark>, mark: Mark): Promise<void> {
    call.isSent = true
    if (call.isWrite) this.#writesInFlight++
    try {
      call.resolve((await call.send(mark)) as never)
    } catch (error) {
      if (call.isWrite && conditionOf(error) === this.#refusal) {
        call.isSent = false
        this.#placed = undefined
        this.#refused.push(call)
      } else call.reject(error)
    }
    if (call.isWrite) this.#writesInFlight--
    this.#advance()
  }

  #rejectWaiting(source: MarkSource<Mark>, cause: Error): void {
    const error = withFate(cause, 'no')
    for (const { reject } of this.#refused.splice(0)) reject(error)
    while (this.#waiting.peek()?.source === source) this.#waiting.shift()!.reject(error)
  }
}

/** The error for the calls that wait for a mark. They were not sent, whatever has become of the mark. */
export function failureOfMark(error: Error): Error {
  return error instanceof ResultUnknownError ? new NoQuorumError(0, 0, quorumFailureOf(error) ?? error.reason) : error
}
