// The reads and writes of one holder in one service (docs/internals/replication/locks.md, "Writes under a lock"). It
// places a mark, and then confirms that it still holds the lock, so the mark of every later holder replaces its own.
// In: calls. Out: the same in their order, the writes with the mark. If only the mark was lost, it repeats them with a
// new one.

import { CsError } from '../../../base/cs-errors.js'
import { Fifo } from '../../../base/fifo.js'
import { abortable, abortedWriteError } from '../../core/abortable.js'
import { WAITING_COMMANDS_MAX } from '../../core/command-limit.js'
import {
  ClusterError,
  conditionOf,
  NoQuorumError,
  QueueFullError,
  quorumFailureOf,
  ResultUnknownError,
  withFate,
} from '../../core/errors.js'
import type { DataAccess, WriteArguments, WriteTable, WriteTerms } from '../common/store-access.js'
import type { HolderName } from './mark-writes.js'

export interface HeldClaim {
  /** Several only for the locks of `lock([a, b])`. */
  readonly holders: readonly HolderName[]
  /** Aborts when the claim is lost. */
  readonly signal: AbortSignal
  /** Throws if this process knows that the claim is lost or released. */
  check(): void
  /** Resolves if the claim was held at some time after the call. */
  confirm(): Promise<void>
}

interface HolderCall {
  readonly number: number
  readonly isWrite: boolean
  readonly send: (mark: string) => Promise<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  isSent: boolean
}

export class HolderAccess<Store, Writes extends WriteTable> implements DataAccess<Store, Writes> {
  /** The writes that the application still waits for. */
  readonly pending = new Set<Promise<unknown>>()
  readonly #access: DataAccess<Store, Writes>
  readonly #claim: HeldClaim
  readonly #placeMark: () => Promise<{ readonly mark: string }>
  readonly #waiting = new Fifo<HolderCall>()
  /** The writes whose mark was lost. They precede `#waiting`. */
  readonly #refused: HolderCall[] = []
  #mark: string | undefined
  #isMarking = false
  #writesInFlight = 0
  #lastNumber = 0

  constructor(
    access: DataAccess<Store, Writes>,
    claim: HeldClaim,
    placeMark: () => Promise<{ readonly mark: string }>,
  ) {
    this.#access = access
    this.#claim = claim
    this.#placeMark = placeMark
  }

  read<Value>(action: (store: Store) => Promise<Value>, signal?: AbortSignal): Promise<Value> {
    return this.#add(false, signal, () => this.#access.read(action, signal))
  }

  write<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    terms?: WriteTerms,
  ): ReturnType<Writes[Name]> {
    return this.#add(true, terms?.signal, mark =>
      this.#access.write(name, Object.assign({ mark }, args), terms),
    ) as ReturnType<Writes[Name]>
  }

  #add<Result>(
    isWrite: boolean,
    signal: AbortSignal | undefined,
    send: (mark: string) => Promise<Result>,
  ): Promise<Result> {
    let call: HolderCall | undefined
    const start = (): Promise<Result> =>
      new Promise((resolve, reject) => {
        if (this.#waiting.length >= WAITING_COMMANDS_MAX) throw new QueueFullError(`${WAITING_COMMANDS_MAX} calls`)
        call = { number: ++this.#lastNumber, isWrite, send, resolve, reject, isSent: false }
        this.#waiting.push(call)
        this.#advance()
      })
    if (!isWrite) return abortable(signal, start)
    return this.track(
      abortable(signal, start, aborted => (call?.isSent ? undefined : abortedWriteError(aborted, false))),
    )
  }

  track<Result>(write: Promise<Result>): Promise<Result> {
    this.pending.add(write)
    return write.finally(() => this.pending.delete(write))
  }

  #advance(): void {
    const waiting = this.#waiting
    if (waiting.length + this.#refused.length === 0) return
    try {
      this.#claim.check()
    } catch (error) {
      this.#rejectWaiting(error as Error)
      return
    }
    const mark = this.#mark
    if (mark === undefined) {
      if (this.#writesInFlight === 0 && !this.#isMarking) this.#renewMark()
      return
    }
    for (const call of this.#refused.splice(0).sort((a, b) => a.number - b.number)) this.#send(call, mark)
    // A read must not overtake a write that may be repeated.
    while (waiting.length > 0 && (waiting.peek()!.isWrite || this.#writesInFlight === 0))
      this.#send(waiting.shift()!, mark)
  }

  async #renewMark(): Promise<void> {
    this.#isMarking = true
    try {
      this.#mark = await confirmedMark(this.#claim, this.#placeMark, this.#refused.length > 0)
    } catch (error) {
      this.#rejectWaiting(error as Error)
    }
    this.#isMarking = false
    this.#advance()
  }

  async #send(call: HolderCall, mark: string): Promise<void> {
    call.isSent = true
    if (call.isWrite) this.#writesInFlight++
    try {
      call.resolve((await call.send(mark)) as never)
    } catch (error) {
      if (call.isWrite && conditionOf(error) === 'mark_lost') {
        call.isSent = false
        this.#mark = undefined
        this.#refused.push(call)
      } else call.reject(error)
    }
    if (call.isWrite) this.#writesInFlight--
    this.#advance()
  }

  #rejectWaiting(cause: Error): void {
    const error = withFate(cause, 'no')
    for (const { reject } of this.#refused.splice(0)) reject(error)
    while (this.#waiting.length > 0) this.#waiting.shift()!.reject(error)
  }
}

/** Resolves with a mark that precedes those of all later holders. Its errors are for the calls that wait for it. */
export async function confirmedMark(
  claim: HeldClaim,
  place: () => Promise<{ readonly mark: string }>,
  wasRefused: boolean,
): Promise<string> {
  try {
    // The mark of a former holder is harmless, but makes the current one repeat its writes.
    if (wasRefused) await claim.confirm()
    const { mark } = await place()
    await claim.confirm()
    return mark
  } catch (error) {
    throw withFate(claim.signal.reason ?? failureOfMark(error as Error), 'no')
  }
}

function failureOfMark(error: Error): Error {
  if (error instanceof ResultUnknownError) return new NoQuorumError(0, 0, quorumFailureOf(error) ?? error.reason)
  if (conditionOf(error) !== 'unknown_call') return error
  return new ClusterError(
    CsError.NOT_SUPPORTED,
    'a call under a lock, leadership or job is not available until the server is upgraded',
  )
}
