// The client's end of the call protocol (spec: calls). In: calls. Out: their results, and the end of the connection.
// Must not know what the calls mean.

import { connect, type Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { ClosedError, ClusterError, ConnectionLostError, callError } from '../core/errors.js'
import { REQUEST_BYTES_MAX } from '../core/node-memory.js'
import { FrameReader } from './frame-reader.js'
import {
  CALLS_QUERY,
  type CallMessage,
  decodeCallMessage,
  encodeCallMessage,
  errorOfCallFailure,
  isCallMessage,
  REQUEST_TEXT_BYTES_MAX,
} from './messages.js'
import type { Positions } from './positions.js'
import { type ServedHistory, servedHistoryIn } from './served-history.js'

const SERVER = 'the coordination server (corosync-services)'
const REPLY_BYTES_MAX = 2 ** 30
const READ_BUFFER = Buffer.allocUnsafeSlow(64 << 10)
/** The first frame of a connection (spec: calls 1). */
export const CALLS_GREETING = Buffer.from(`\x12\0\0\0\x01\0\0\0\x01\0\0\0\x06\0\0\0${CALLS_QUERY}`, 'latin1')

interface PendingCall {
  readonly resolve: (result: never) => void
  readonly reject: (error: Error) => void
}

interface CallRequest {
  readonly call: string
  readonly args: object
  readonly sequence?: number
  readonly acknowledged?: number
}

export function isCertificateFailure(code = ''): boolean {
  return /CERT|UNABLE_TO_VERIFY|INVALID_PURPOSE|INVALID_CA/.test(code)
}

function socketFailureOf({ syscall, code, message }: NodeJS.ErrnoException): string | undefined {
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER') return 'this port does not use TLS; on loopback, use tcp://HOST:PORT'
  // Node.js appends advice on --use-system-ca, which has no effect with `ca`.
  if (isCertificateFailure(code))
    return `the server's certificate was rejected (${message.split(';')[0]}): check it, and 'ca' in the credential file`
  return (syscall ? code : message.trim()) || code
}

export class CallClient {
  /** Names the server in errors. */
  readonly name: string
  /** Grows while long frames travel in either direction, which delays other replies. */
  transfers = 0
  /** The size of all requests so far. */
  sentBytes = 0
  hasReceived = false
  readonly socket: Socket
  /**
   * Resolves with the server's `hello`. Rejects with CS_ERR_NOT_SUPPORTED if the server is of an older release, and
   * with a ConnectionLostError, whose `cause` is the socket's error, if there is no server.
   */
  readonly ready: Promise<CallMessage>
  /** Resolves with the reason when the connection has closed. */
  readonly closed: Promise<Error>
  /** Receives the messages that are not replies. */
  onEvent: (message: CallMessage) => void = () => {}
  onPositions: (positions: Positions) => void = () => {}
  /** Receives the messages that list the cluster's servers. */
  onServers: (message: CallMessage) => void = () => {}
  /** The last of them, which may be `hello`, or may have arrived together with it. */
  servers: CallMessage | undefined
  /** Called before the rest of each message with a `history`. If it closes the connection, that rest is dropped. */
  onHistory: (history: ServedHistory) => void = () => {}
  /** The last of them. */
  history: ServedHistory | undefined
  /** Called whenever bytes arrive. */
  onData: () => void = () => {}
  readonly #isLocal: boolean
  readonly #frames = new FrameReader(REPLY_BYTES_MAX)
  /** Id 0 stands for the greeting. */
  readonly #pending = new Map<number, PendingCall>()
  #lastId = 0
  #requestBytesMax = REQUEST_BYTES_MAX
  #end: Error | undefined

  /** Takes the path of a Unix socket, or a socket on which the caller sends the greeting. */
  constructor(server: string | { readonly socket: Socket; readonly name: string }) {
    this.ready = new Promise((resolve, reject) => this.#pending.set(0, { resolve, reject }))
    this.ready.catch(() => {})
    const isPath = typeof server === 'string'
    this.#isLocal = isPath
    this.name = isPath ? SERVER : server.name
    this.socket = isPath ? this.#connect(server) : server.socket.on('data', chunk => this.#take(chunk))
    this.socket.on('error', (cause: NodeJS.ErrnoException) => {
      const { syscall, code } = cause
      if (!isPath) this.close(new ConnectionLostError(`${this.name}: ${socketFailureOf(cause)}`, { cause }))
      else if (syscall === 'connect')
        this.close(new ConnectionLostError(`cannot connect to ${SERVER} at ${server}: ${code}`, { cause }))
    })
    this.closed = new Promise(resolve => {
      this.socket.on('close', () => {
        this.close(new ConnectionLostError(`${this.name} closed the connection`))
        resolve(this.#end!)
      })
    })
  }

  #connect(path: string): Socket {
    // Reading into a fixed buffer bypasses the stream layer, and an allocation of 64 KiB for each reply.
    const callback = (count: number): boolean => {
      const chunk = Buffer.allocUnsafe(count)
      READ_BUFFER.copy(chunk, 0, 0, count)
      this.#take(chunk)
      return true
    }
    const socket = connect({ path, onread: { buffer: READ_BUFFER, callback } })
    socket.write(CALLS_GREETING)
    return socket
  }

  /** True while a frame has arrived in part. */
  get isReceiving(): boolean {
    return this.#frames.bufferedBytes > 0
  }

  /** Why the connection is closed. Undefined while it is open. */
  get end(): Error | undefined {
    return this.#end
  }

  /** `signal` asks the server to cancel the call, which may still succeed. */
  call<Result = CallMessage>(call: string, args: object = {}, signal?: AbortSignal): Promise<Result> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    if (signal?.aborted) return Promise.reject(signal.reason)
    const result = this.send<Result>({ call, args })
    if (signal === undefined) return result
    const id = this.#lastId
    const cancel = (): unknown => this.call('cancel', { id }).catch(() => {})
    signal.addEventListener('abort', cancel)
    return result.finally(() => signal.removeEventListener('abort', cancel))
  }

  /** The requests until the end of this tick share a system call. */
  batch(): void {
    const { socket } = this
    if (socket.writableCorked > 0) return
    socket.cork()
    process.nextTick(() => socket.uncork())
  }

  send<Result>({ call, args, sequence, acknowledged }: CallRequest): Promise<Result> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    const id = ++this.#lastId
    return new Promise<Result>((resolve, reject) => {
      const frame = encodeCallMessage({ id, call, args, sequence, acknowledged }, this.#requestBytesMax)
      // The server would close the connection, and release all that it owns.
      if (frame.readUInt32LE(8) > REQUEST_TEXT_BYTES_MAX) {
        throw callError(
          CsError.TOO_BIG,
          call,
          `the names and keys of a call may have at most ${REQUEST_TEXT_BYTES_MAX} bytes`,
        )
      }
      this.socket.write(frame)
      this.sentBytes += frame.length
      this.#pending.set(id, { resolve, reject })
    })
  }

  /** Closes the connection. The server then releases everything that it owned. */
  close(error: Error = new ClosedError(`the connection to ${this.name}`)): void {
    this.#end ??= error
    this.socket.destroy()
    const calls = [...this.#pending.values()]
    this.#pending.clear()
    for (const { reject } of calls) reject(this.#end)
  }

  #take(chunk: Uint8Array): void {
    this.hasReceived = true
    this.onData()
    try {
      for (const frame of this.#frames.take(chunk)) {
        if (this.#pending.has(0) && !isCallMessage(frame)) {
          this.close(new ClusterError(CsError.NOT_SUPPORTED, `${this.name} runs an older release; restart it`))
        } else if (this.#end === undefined) this.#handle(decodeCallMessage(frame))
      }
      if (this.isReceiving) this.transfers++
    } catch (cause) {
      this.close(new ConnectionLostError(`${this.name} sent an invalid reply: ${(cause as Error).message}`, { cause }))
    }
  }

  #handle(message: CallMessage): void {
    const { event, id, error, result, maxRequestBytes, positions } = message
    const history = servedHistoryIn(message)
    if (history !== undefined) {
      this.history = history
      this.onHistory(history)
      if (this.#end !== undefined) return
    }
    if (typeof maxRequestBytes === 'number') this.#requestBytesMax = maxRequestBytes
    if (positions !== undefined) this.onPositions(positions as Positions)
    if (event === 'busy' || event === 'queued') this.transfers++
    if (message.servers !== undefined) {
      this.servers = message
      this.onServers(message)
    }
    if (event === 'servers' || event === 'history') return
    if (event === 'hello') this.#settle(0)?.resolve(message as never)
    else if (event === 'error') {
      const cause = errorOfCallFailure(error)
      const text = `${this.name} closed the connection: ${cause.message}`
      // Clients of a local server retry after a lost connection, which cannot help a refused user.
      const isRefused = this.#isLocal && cause instanceof ClusterError && cause.number === CsError.ACCESS
      this.close(
        isRefused ? new ClusterError(CsError.ACCESS, text, { cause }) : new ConnectionLostError(text, { cause }),
      )
    } else if (event !== undefined) this.onEvent(message)
    else if (error !== undefined) this.#settle(id)?.reject(errorOfCallFailure(error))
    else this.#settle(id)?.resolve(result as never)
  }

  #settle(id: unknown): PendingCall | undefined {
    const pending = this.#pending.get(id as number)
    this.#pending.delete(id as number)
    return pending
  }
}
