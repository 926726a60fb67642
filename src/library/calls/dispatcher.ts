// The server's end of one connection of the call protocol (spec: calls 3 and 4). In: frames. Out: calls of handlers,
// started in the order of the requests, and their replies. Must not know what the calls mean.

import type { Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { describeValue } from '../core/arguments.js'
import { ClosedError, ClusterError } from '../core/errors.js'
import { STRICT } from '../core/ignored-input.js'
import { nearestOption } from '../core/nearest-option.js'
import { checkOptions, unchecked } from '../core/options.js'
import {
  CALLS_VERSION,
  type CallMessage,
  callFailureOf,
  decodeCallMessage,
  encodeCallMessage,
  isCallObject,
  REQUEST_TEXT_BYTES_MAX,
} from './messages.js'
import { type CallHandler, CallSession, type CallSessionOptions, type CallTable, type RunningCall } from './session.js'

/** Calls may wait indefinitely, as for a lock, so further ones are refused instead of delayed. */
export const RUNNING_CALLS_MAX = 65_536
/** With this many bytes of unread replies, or of running requests, the server stops reading from the client. */
const PAUSE_BYTES = 16 << 20
/** A request shorter than this is limited by RUNNING_CALLS_MAX only, so that waiting calls never block a release. */
const SMALL_REQUEST_BYTES = 1024
const REQUEST_FIELDS = { id: unchecked, call: unchecked, args: unchecked }

export interface DispatcherOptions extends Omit<CallSessionOptions, 'notify'> {
  readonly socket: Socket
  readonly table: CallTable
  /** Called after each write, so that the server can limit the memory of unread replies. */
  readonly wrote: () => void
}

class Call implements RunningCall {
  readonly session: CallSession
  #controller: AbortController | undefined

  constructor(session: CallSession) {
    this.session = session
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  abort(reason: Error): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }
}

export class CallDispatcher {
  readonly #options: DispatcherOptions
  readonly #socket: Socket
  readonly #session: CallSession
  readonly #running = new Map<number, Call>()
  #requestBytes = 0
  readonly #builtIn: CallTable = {
    ping: args => checkOptions(args, {}, 'ping', STRICT),
    cancel: args => {
      checkOptions(args, { id: unchecked }, 'cancel', STRICT)
      this.#running.get(args.id as number)?.abort(new ClusterError(CsError.INTERRUPT, 'the call was cancelled'))
    },
    close: async args => {
      checkOptions(args, { handle: unchecked }, 'close', STRICT)
      await this.#session.remove(args.handle).close()
    },
  }

  constructor(options: DispatcherOptions) {
    this.#options = options
    this.#socket = options.socket
    this.#session = new CallSession({ ...options, notify: message => this.#send(message) })
    this.#socket.on('drain', () => this.#throttle())
    this.#socket.on('close', () => this.#close())
    this.#send({ event: 'hello', version: CALLS_VERSION, nodeId: options.cluster.nodeId })
  }

  /** Starts the call in a frame. Throws a RangeError if no reply is possible; the connection must then be closed. */
  take(frame: Uint8Array): void {
    const request = decodeCallMessage(frame, REQUEST_TEXT_BYTES_MAX)
    const { id } = request
    if (typeof id !== 'number' || !Number.isSafeInteger(id))
      throw new RangeError('a request needs an integer as its id')
    if (this.#running.has(id)) throw new RangeError(`a call with the id ${id} is already running`)
    this.#run(id, request, frame.length < SMALL_REQUEST_BYTES ? 0 : frame.length)
  }

  /** Tells the client why its connection is about to be closed. */
  refuse(reason: string): void {
    this.#socket.write(encodeCallMessage({ event: 'error', error: callFailureOf(new RangeError(reason)) }))
    this.#socket.uncork()
  }

  async #run(id: number, request: CallMessage, bytes: number): Promise<void> {
    const call = new Call(this.#session)
    this.#running.set(id, call)
    this.#requestBytes += bytes
    this.#throttle()
    try {
      checkOptions(request, REQUEST_FIELDS, 'a request', STRICT)
      const args = request.args ?? {}
      if (!isCallObject(args)) throw new TypeError(`args must be an object, not ${describeValue(args)}`)
      this.#send({ id, result: (await this.#handlerOf(request.call)(args, call)) ?? {} })
    } catch (error) {
      this.#send({ id, error: callFailureOf(error) })
    }
    this.#running.delete(id)
    this.#requestBytes -= bytes
    this.#throttle()
  }

  #handlerOf(name: unknown): CallHandler {
    const { table } = this.#options
    if (typeof name !== 'string') throw new TypeError(`call must be text, not ${describeValue(name)}`)
    const isBuiltIn = Object.hasOwn(this.#builtIn, name)
    // `cancel` and `close` must work at the limit.
    if (this.#running.size > (isBuiltIn ? 2 : 1) * RUNNING_CALLS_MAX) {
      const message = `a connection runs at most ${RUNNING_CALLS_MAX} calls at once`
      throw Object.assign(new ClusterError(CsError.TRY_AGAIN, message), { applied: 'no' })
    }
    if (isBuiltIn) return this.#builtIn[name]!
    if (Object.hasOwn(table, name)) return table[name]!
    const nearest = nearestOption(name.slice(0, 64), Object.keys({ ...this.#builtIn, ...table }))
    const advice = nearest?.isLikely ? `; did you mean '${nearest.name}'?` : ''
    throw new ClusterError(CsError.NOT_SUPPORTED, `there is no call ${describeValue(name)}${advice}`)
  }

  #send(message: object): void {
    const socket = this.#socket
    if (!socket.writable) return
    // The replies of one turn share a system call.
    if (socket.writableCorked === 0) {
      socket.cork()
      process.nextTick(() => socket.uncork())
    }
    socket.write(encodeCallMessage(message))
    this.#options.wrote()
  }

  #throttle(): void {
    const isAhead = this.#socket.writableLength >= PAUSE_BYTES || this.#requestBytes >= PAUSE_BYTES
    if (isAhead) this.#socket.pause()
    else if (this.#socket.isPaused()) this.#socket.resume()
  }

  #close(): void {
    const error = new ClosedError('the connection')
    for (const call of this.#running.values()) call.abort(error)
    this.#session.close()
  }
}
