// The library's calls to the coordination server. In: calls of the call protocol. Out: their results, or the errors
// that the library documents for a frozen server. It stays within the server's limits, however many calls are made.

import { CsError } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { ClusterError, ConnectionLostError, conditionOf } from '../../connection/core/errors.js'
import type { Timers } from '../../connection/core/timers.js'
import { completeResult, EXECUTING_CALLS_MAX } from '../calls/protocol.js'
import { runInSteps } from '../state-machine/background.js'
import { eachOf } from '../state-machine/steps.js'
import type { ServerWatchdog, WatchedCalls } from './server-watchdog.js'

const LIST_RETRY_MS = 50
/** The fields of results that are times of day. */
const DATE_FIELDS = new Set(['since', 'dueAt', 'failedAt', 'requestedAt', 'closedAt'])

interface PendingCall {
  readonly send: () => Promise<CallMessage>
  readonly isCommand: boolean
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
}

export class ServerCaller {
  readonly client: CallClient
  /** Called for each batch of a stream. */
  onEvents: () => void = () => {}
  readonly #timers: Timers
  readonly #watchdog: ServerWatchdog | undefined
  readonly #pending = new Map<PendingCall, PendingCall>()
  readonly #unsent = new Fifo<PendingCall>()
  #inFlight = 0
  #hasConnected = false
  #end: Error | undefined

  /** `onClose` is called before pending calls see their errors. */
  constructor(
    client: CallClient,
    timers: Timers,
    watch?: (calls: WatchedCalls) => ServerWatchdog,
    onClose: (error: Error) => void = () => {},
  ) {
    this.#timers = timers
    this.client = client
    this.#end = client.end
    this.#watchdog = watch?.({
      hasCalls: () => this.#pending.size > 0,
      reject: (ofCommands, ofReads) => this.#rejectAll(ofCommands, ofReads),
    })
    const { socket } = this.client
    socket.on('connect', () => {
      this.#hasConnected = true
    })
    this.client.onData = () => this.#watchdog?.heard()
    socket.on('close', () => {
      const error = this.client.end!
      this.#end = error
      this.#watchdog?.stop()
      this.#unsent.clear()
      this.#rejectAll(error, error)
      onClose(error)
    })
  }

  /** Waits for the server's greeting. An older server would disconnect a client that sends a call. */
  async greet(): Promise<void> {
    await this.#enqueue(() => this.client.ready, false)
  }

  /** Classifies an error of the first calls: no server listens, it is exiting, or it does not have these calls. */
  absenceOf(error: unknown): 'absent' | 'ending' | 'older' | undefined {
    if (!this.#hasConnected) return 'absent'
    if (error instanceof ConnectionLostError) return 'ending'
    return error instanceof ClusterError && error.number === CsError.NOT_SUPPORTED ? 'older' : undefined
  }

  /** Makes a call that does not wait for other clients. `isCommand` selects the error if the server is frozen. */
  call<Result = CallMessage>(name: string, args: object = {}, isCommand = false): Promise<Result> {
    return this.#enqueue(() => this.client.call(name, args), isCommand)
  }

  /** Makes a call whose result may come in parts. */
  async list<Result extends object>(name: string, args: object = {}): Promise<Result> {
    for (;;) {
      let first: CallMessage = {}
      try {
        first = await this.call(name, args)
        return (await completeResult(this, first)) as Result
      } catch (error) {
        this.closeHandles(first)
        if (conditionOf(error) !== 'no_room_for_list') throw error
      }
      await new Promise<void>(resolve => this.#timers.after(LIST_RETRY_MS, resolve))
    }
  }

  /** Like `list`, followed by `withDates` in bounded steps. */
  async listWithDates<Result extends object>(name: string, args: object = {}): Promise<Result> {
    const result = await this.list<Result>(name, args)
    for (const items of Object.values(result)) {
      if (Array.isArray(items)) await runInSteps(this.#timers, eachOf(items, withDates))
    }
    return result
  }

  /** Closes the handles in a result that is no longer wanted. */
  closeHandles(result: { readonly handle?: unknown; readonly more?: unknown }): void {
    for (const handle of [result.handle, result.more]) {
      if (handle !== undefined) this.client.call('close', { handle }).catch(() => {})
    }
  }

  #enqueue<Result>(send: PendingCall['send'], isCommand: boolean): Promise<Result> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    return new Promise((resolve, reject) => {
      const call = { send, isCommand, resolve, reject }
      this.#pending.set(call, call)
      this.#watchdog?.start()
      if (this.#inFlight < EXECUTING_CALLS_MAX) this.#send(call)
      else this.#unsent.push(call)
    })
  }

  async #send(call: PendingCall): Promise<void> {
    if (this.#inFlight++ > 0) this.client.batch()
    try {
      const result = await call.send()
      if (this.#pending.delete(call)) call.resolve(result as never)
      else this.closeHandles(result)
    } catch (error) {
      if (error === this.client.end) return
      this.#pending.delete(call)
      call.reject(error)
    }
    this.#inFlight--
    // A call that has timed out is still sent, because it may release something.
    const next = this.#unsent.shift()
    if (next !== undefined) this.#send(next)
  }

  #rejectAll(ofCommands: Error, ofReads: Error): void {
    const calls = [...this.#pending.values()]
    this.#pending.clear()
    for (const { isCommand, reject } of calls) reject(isCommand ? ofCommands : ofReads)
  }
}

/** Replaces the times of day in a result, which arrive as text, by dates. */
export function withDates<Result>(result: Result): Result {
  if (Array.isArray(result)) result.forEach(withDates)
  else if (typeof result === 'object' && result !== null && !(result instanceof Uint8Array)) {
    const fields = result as CallMessage
    for (const name in fields)
      fields[name] = DATE_FIELDS.has(name) ? new Date(fields[name] as string) : withDates(fields[name])
  }
  return result
}
