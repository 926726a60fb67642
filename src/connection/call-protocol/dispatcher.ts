// The server's end of one connection of the call protocol (spec: calls 3 and 4). In: frames. Out: calls of handlers,
// started in the order of the requests, and their replies. Must not know what the calls mean.

import type { Socket } from 'node:net'
import { BORROWED_BYTES_MIN, borrowBytes, isBorrowed, returnBytes } from '../../base/borrowed-bytes.js'
import { CsError } from '../../base/cs-errors.js'
import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import { ClosedError, ClusterError, withCondition } from '../core/errors.js'
import type { NodeMemory } from '../core/node-memory.js'
import { checkWhole, describeValue } from '../core/validation/arguments.js'
import { STRICT } from '../core/validation/ignored-input.js'
import { nearestOption } from '../core/validation/nearest-option.js'
import { checkOptions, unchecked } from '../core/validation/options.js'
import type { FrameReader } from './frame-reader.js'
import {
  CALLS_VERSION,
  type CallMessage,
  callFailureOf,
  decodeCallMessage,
  encodeCallMessage,
  isCallObject,
  REQUEST_TEXT_BYTES_MAX,
} from './messages.js'
import { isPost, type PostReceiver, salvageInput } from './posts.js'
import type { ReplyGate } from './reply-gate.js'
import type { ServedHistory } from './served-history.js'
import type { ServerDirectory } from './server-directory.js'
import { type CallHandler, CallSession, type CallSessionOptions, type CallTable, type RunningCall } from './session.js'

/** Calls may wait indefinitely, as for a lock, so further ones are refused instead of delayed. */
export const RUNNING_CALLS_MAX = 65_536
/** Shorter requests do not count for a pause, so that waiting calls never block a release. */
const SMALL_REQUEST_BYTES = 1024
/** An estimate of the memory of a running call or a handle. */
const ITEM_BYTES = 2048
/** After this many requests, other clients get their turn. */
const REQUESTS_PER_TURN = 256
/** After a pause of this length, the server tells the client that it is alive. That write also reveals an exit. */
const PROBE_MS = 1000
const REQUEST_FIELDS = {
  id: unchecked,
  call: unchecked,
  args: unchecked,
  sequence: checkCount,
  acknowledged: checkCount,
}

function checkCount(name: string, value: unknown): void {
  checkWhole(name, value, 0, Number.MAX_SAFE_INTEGER)
}

function borrowFrame(length: number): Buffer {
  return length < BORROWED_BYTES_MIN ? Buffer.allocUnsafe(length) : Buffer.from(borrowBytes(length).buffer, 0, length)
}

export interface DispatcherOptions
  extends Omit<CallSessionOptions, 'notify' | 'isWritable' | 'drained' | 'acceptPosts'> {
  readonly socket: Socket
  readonly table: CallTable
  readonly memory: NodeMemory
  readonly replies?: ReplyGate
  /** The list of servers for `hello`. */
  readonly directory?: ServerDirectory | undefined
  /** Yields the field `history` if the connection has not been sent its present value. */
  readonly history?: { take(): ServedHistory | undefined } | undefined
  /** The bytes that have been read from the socket. */
  readonly frames: FrameReader
  /** Reports that `heldBytes` may have grown by this much. */
  readonly grew: (bytes: number) => void
  /** Closes the connection after a protocol error. */
  readonly drop: (reason: string) => void
}

class Call implements RunningCall {
  readonly session: CallSession
  readonly bytes: number
  readonly sequence: number | undefined
  readonly acknowledged: number | undefined
  #controller: AbortController | undefined

  constructor(session: CallSession, { sequence, acknowledged }: CallMessage, bytes: number) {
    this.bytes = bytes
    this.sequence = (sequence ?? undefined) as number | undefined
    this.acknowledged = (acknowledged ?? undefined) as number | undefined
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
  /** The part of one unread reply that no budget counts, so that a value from a time with more memory is readable. */
  #exemptBytes = 0
  /** The running requests that count for a pause: those that have started since the last stall. */
  #recent = { bytes: 0 }
  /** Runs while the socket is paused. */
  #probe: NodeJS.Timeout | undefined
  #nextTurn: NodeJS.Immediate | undefined
  #posts: PostReceiver | undefined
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
    this.#session = new CallSession({
      ...options,
      notify: message => this.#send(message),
      isWritable: () => this.#socket.writable,
      drained: isLarge => this.#drained().then(() => (isLarge ? options.replies?.enter() : undefined)),
      acceptPosts: receiver => this.#acceptPosts(receiver),
    })
    this.#socket.on('drain', () => this.#readLater())
    this.#socket.on('close', () => this.#close())
    this.#send({
      event: 'hello',
      version: CALLS_VERSION,
      nodeId: options.cluster.nodeId,
      maxLeaseMs: options.sessions?.maxLeaseMs,
      maxRequestBytes: options.memory.shared.requestBytes,
      sharesFrames: true,
      ...options.directory,
    })
  }

  /** The memory that this connection occupies, without `frames`. */
  get heldBytes(): number {
    const items = this.#running.size + this.#session.handleCount
    return Math.max(0, this.#socket.writableLength - this.#exemptBytes) + this.#requestBytes + items * ITEM_BYTES
  }

  get requestBytes(): number {
    return this.#requestBytes
  }

  /** Starts the calls that have arrived, as far as the limits allow. */
  read(): void {
    const socket = this.#socket
    for (let count = 0; !socket.destroyed; count++) {
      if (this.#isAhead || count === REQUESTS_PER_TURN) {
        socket.pause()
        this.#probe ??= setInterval(() => this.#stalled(), PROBE_MS).unref()
        this.#readLater()
        return
      }
      try {
        const frame = this.#options.frames.next()
        if (frame === undefined) break
        if (this.#posts !== undefined && isPost(frame)) this.#posts.receive(frame)
        else this.#start(frame)
      } catch (error) {
        this.#options.drop((error as Error).message)
      }
    }
    if (this.#probe === undefined) return
    clearInterval(this.#probe)
    this.#probe = undefined
    socket.resume()
  }

  postsSettled(): Promise<unknown> | undefined {
    return this.#posts?.settled()
  }

  #acceptPosts(receiver: PostReceiver): boolean {
    const { frames, credential } = this.#options
    const runRest = (chunks: readonly Uint8Array[]): void => {
      for (const chunk of chunks) frames.add(chunk)
      try {
        for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
          if (isPost(frame)) receiver.receive(frame)
        }
      } catch {
        // A malformed frame ends the input.
      }
    }
    if (credential === undefined && salvageInput(this.#socket, runRest)) this.#posts = receiver
    // Only a real socket is known to keep no reference to what it has read or written.
    frames.reusesMemory = this.#posts !== undefined
    return this.#posts !== undefined
  }

  get #isAhead(): boolean {
    if (this.#session.isBacklogged()) return true
    return Math.max(this.#socket.writableLength, this.#recent.bytes) >= this.#options.memory.own.pauseBytes
  }

  /** The running calls may wait for a request that is still unread, so they must not pause the connection for long. */
  #stalled(): void {
    this.#recent = { bytes: 0 }
    if (this.#socket.writableLength === 0) this.#send({ event: 'busy' })
    this.#readLater()
  }

  async #drained(): Promise<void> {
    const socket = this.#socket
    if (socket.destroyed || socket.writableLength < this.#options.memory.own.pauseBytes) return
    await new Promise<void>(resolve => {
      const done = (): void => {
        socket.off('drain', done).off('close', done)
        resolve()
      }
      socket.on('drain', done).on('close', done)
    })
  }

  #readLater(): void {
    if (this.#probe === undefined || this.#isAhead) return
    this.#nextTurn ??= setImmediate(() => {
      this.#nextTurn = undefined
      this.read()
    })
  }

  /** Throws a RangeError if no reply is possible. */
  #start(frame: Uint8Array): void {
    const request = decodeCallMessage(frame, REQUEST_TEXT_BYTES_MAX)
    const { id } = request
    if (typeof id !== 'number' || !Number.isSafeInteger(id))
      throw new RangeError('a request needs an integer as its id')
    if (this.#running.has(id)) throw new RangeError(`a call with the id ${id} is already running`)
    this.#run(id, request, frame.length < SMALL_REQUEST_BYTES ? 0 : frame.length)
  }

  /** Sends a message that is not a reply. */
  notify(message: { readonly event: string }): void {
    this.#send(message)
  }

  /** Tells the client why its connection is about to be closed. */
  refuse(reason: string | Error): void {
    const error = typeof reason === 'string' ? new RangeError(reason) : reason
    this.#socket.write(encodeCallMessage({ event: 'error', error: callFailureOf(error) }))
    this.#socket.uncork()
  }

  async #run(id: number, request: CallMessage, bytes: number): Promise<void> {
    const call = new Call(this.#session, request, bytes)
    this.#running.set(id, call)
    const recent = this.#recent
    recent.bytes += bytes
    this.#requestBytes += bytes
    this.#options.grew(ITEM_BYTES)
    try {
      checkOptions(request, REQUEST_FIELDS, 'a request', STRICT)
      const args = request.args ?? {}
      if (!isCallObject(args)) throw new TypeError(`args must be an object, not ${describeValue(args)}`)
      const result = (await this.#handlerOf(request.call)(args, call)) ?? {}
      this.#send({ id, result, positions: this.#session.positions.take() }, this.#running.size === 1)
    } catch (error) {
      this.#send({ id, error: callFailureOf(error) })
    }
    this.#running.delete(id)
    recent.bytes -= bytes
    this.#requestBytes -= bytes
    this.#readLater()
  }

  #handlerOf(name: unknown): CallHandler {
    const { table } = this.#options
    if (typeof name !== 'string') throw new TypeError(`call must be text, not ${describeValue(name)}`)
    const isBuiltIn = Object.hasOwn(this.#builtIn, name)
    // `cancel` and `close` must work at the limit.
    if (this.#running.size > (isBuiltIn ? 2 : 1) * RUNNING_CALLS_MAX) {
      const message = `a connection may run at most ${RUNNING_CALLS_MAX} calls at once`
      throw Object.assign(new ClusterError(CsError.TRY_AGAIN, message), { applied: 'no' })
    }
    if (isBuiltIn) return this.#builtIn[name]!
    if (Object.hasOwn(table, name)) return table[name]!
    const nearest = nearestOption(name.slice(0, 64), Object.keys({ ...this.#builtIn, ...table }))
    const advice = nearest?.isLikely ? `; did you mean '${nearest.name}'?` : ''
    const message = `${ERROR_SENTENCES.unknown_call}${describeValue(name)}${advice}`
    throw withCondition(new ClusterError(CsError.NOT_SUPPORTED, message), 'unknown_call')
  }

  /** Sends the history now if it has changed, instead of with the next message. */
  announceHistory(): void {
    const history = this.#options.history?.take()
    if (history !== undefined) this.#send({ event: 'history', history })
  }

  #send(content: object, isLastReply = false): void {
    const socket = this.#socket
    if (!socket.writable) return
    // rule: history-precedes-reply
    const history = this.#options.history?.take()
    const message = history === undefined ? content : { ...content, history }
    // The replies of one turn share a system call.
    if (socket.writableCorked === 0 && !isLastReply) {
      socket.cork()
      process.nextTick(() => socket.uncork())
    }
    const frame = encodeCallMessage(message, undefined, this.#options.frames.reusesMemory ? borrowFrame : undefined)
    if (socket.writableLength === 0) this.#exemptBytes = 0
    this.#exemptBytes = Math.max(this.#exemptBytes, frame.length - this.#options.memory.own.heldBytes / 2)
    socket.write(frame, isBorrowed(frame) ? () => returnBytes(frame) : undefined)
    this.#options.replies?.wrote(socket, frame.length)
    this.#options.grew(frame.length)
  }

  #close(): void {
    clearInterval(this.#probe)
    this.#options.replies?.closed(this.#socket)
    const error = new ClosedError('the connection')
    const calls = [...this.#running.values()]
    this.#running.clear()
    for (const call of calls) call.abort(error)
    this.#session.close()
  }
}
