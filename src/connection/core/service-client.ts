// A connection to one service of a daemon or an embedded node, opened on first use. In: encoded requests. Out:
// successful responses, errors with their codes, and events. This module does not interpret the messages.

import { CsError } from '../../base/cs-errors.js'
import { Errno } from '../../base/sys/errno.js'
import { HOST_LITTLE_ENDIAN } from '../../base/wire/cursor.js'
import { RESPONSE_HEADER_LENGTH, responseError } from '../../base/wire/service.js'
import { IpcError } from '../../runtime/ipc/errors.js'
import { ClosedError, type ClusterError, ConnectionLostError, callError, QueueFullError } from './errors.js'
import type { MissedEvents, Reconnector, Resumable } from './reconnect/reconnector.js'
import { SYSTEM_TIMERS, type Timers } from './timers.js'

/** The initial and the maximum delay between retries. */
export const RETRY_MIN_MS = 2
export const RETRY_MAX_MS = 50

export interface ServiceListener {
  /** Receives an event, including its header. The buffer is valid only during the call. */
  event(buf: Uint8Array, off: number, len: number): void
  /** Called when the connection is lost, but not after a local `close`. */
  lost(error: ConnectionLostError): void
}

export interface ServiceConnection {
  readonly service: string
  /**
   * Resolves with a copy of the response. Rejects with IpcError: EBADF after `close`, ENOTCONN if the node has
   * disconnected.
   */
  request(message: Uint8Array): Promise<Uint8Array>
  /**
   * Closes the connection. Pending requests reject with `reason` if the node has disconnected, otherwise with EBADF.
   */
  close(reason?: IpcError): void
}

/** Opens connections to the services of a node. */
export interface ServiceAccess {
  /** How long a request is retried while the service is busy. */
  readonly timeoutMs: number
  /** The timers for these retries. Defaults to the system timers. */
  readonly timers?: Timers
  /** Set with the `reconnect` option of `connect`. */
  readonly reconnector?: Reconnector | undefined
  /** Rejects with ConnectionError. */
  connect(service: string, listener: ServiceListener): Promise<ServiceConnection>
}

/** Maps an error code of a call to a description of the exceeded limit, because responses carry no text. */
export type CallLimits = Readonly<Partial<Record<number, string>>>

/** Sends a request, like `ServiceClient.call`. */
export type ServiceCall = (what: string, request: Uint8Array, limits?: CallLimits) => Promise<Uint8Array>

/** A subscription to events, which the service forgets when the connection is lost. */
export interface Subscription extends Pick<MissedEvents, 'kind' | 'name'> {
  /** The application has not opened it, so the `reconnect` event does not list it. */
  readonly isInternal?: boolean
  /** Sends the requests that subscribe. With a reconnector, it is called again after each outage. */
  start(call: ServiceCall, isResuming: boolean): Promise<void>
  /** Sends the request that unsubscribes, on the connection of the last `start`. */
  stop?(call: ServiceCall): Promise<unknown>
  /** An outage has started. */
  interrupted?(): void
  /** The subscription cannot be resumed. */
  failed(error: Error): void
}

interface Subscribed extends Resumable {
  readonly subscription: Subscription
  /** The calls on the connection that has the subscription. Undefined during an outage. */
  call: ServiceCall | undefined
}

const DEAF: ServiceListener = { event: () => {}, lost: () => {} }

export function lostError(service: string, cause: IpcError): ConnectionLostError {
  return new ConnectionLostError(`the connection to the service '${service}' was lost: ${cause.message}`, { cause })
}

export function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}

/** The result code of a response; MESSAGE_ERROR if the response is too short. */
export function answerCode(answer: Uint8Array): number {
  return answer.length < RESPONSE_HEADER_LENGTH ? CsError.MESSAGE_ERROR : responseError(answer, 0, HOST_LITTLE_ENDIAN)
}

export class ServiceClient {
  readonly service: string
  readonly #access: ServiceAccess
  readonly #listener: ServiceListener
  readonly #prepare: (connection: ServiceConnection) => Promise<void>
  #opening: Promise<ServiceConnection> | undefined
  #connection: ServiceConnection | undefined
  #end: ClusterError | undefined
  readonly #subscribed = new Set<Subscribed>()

  /** `prepare` makes the first requests of a new connection. */
  constructor(
    service: string,
    access: ServiceAccess,
    listener: ServiceListener = DEAF,
    prepare: (connection: ServiceConnection) => Promise<void> = async () => {},
  ) {
    this.service = service
    this.#access = access
    this.#listener = listener
    this.#prepare = prepare
  }

  /**
   * Sends a request, and resolves with the whole response if its code is OK. Otherwise rejects with a ClusterError that
   * names the call as `what`, and quotes `limits`. The request is retried while the service responds with TRY_AGAIN.
   */
  async call(what: string, request: Uint8Array, limits: CallLimits = {}): Promise<Uint8Array> {
    if (this.#end !== undefined) throw this.#end
    const connection = this.#ready ?? (await this.#openWhenReady())
    return callOn(connection, what, request, this.#access, limits)
  }

  /**
   * Returns a `call` whose requests all use the connection of the first one. Requests with a handle, such as that of an
   * iterator, must fail after an outage, because the next daemon may have given that handle to something else.
   */
  pinned(): ServiceCall {
    return this.#pinnedTo(this.#ready)
  }

  /** Starts a subscription, and keeps it through outages. Resolves with the function that stops it. */
  async subscribe(subscription: Subscription): Promise<() => Promise<void>> {
    const { reconnector } = this.#access
    const { kind, name } = subscription
    const entry: Subscribed = {
      subscription,
      call: undefined,
      resume: async () => {
        const connection = await this.#open()
        const call = this.#pinnedTo(connection)
        await subscription.start(call, true)
        if (!this.#subscribed.has(entry)) await subscription.stop?.(call)
        else if (connection === this.#connection) entry.call = call
        else reconnector?.add(entry)
      },
      fail: error => {
        this.#subscribed.delete(entry)
        subscription.failed(error)
      },
      missed: () => (subscription.isInternal ? undefined : { kind, name, unconfirmedSends: 0 }),
    }
    const call = this.pinned()
    await subscription.start(call, false)
    this.#subscribed.add(entry)
    entry.call = call
    // The connection may have been lost right after the response.
    if (this.#connection === undefined && this.#end === undefined) this.#interrupt(entry)
    return async () => {
      this.#subscribed.delete(entry)
      reconnector?.delete(entry)
      if (entry.call === undefined) return
      await subscription.stop?.(entry.call).catch(error => {
        if (reconnector === undefined || !(error instanceof ConnectionLostError)) throw error
      })
    }
  }

  /** Connects now instead of at the first call. Rejects with ConnectionError. */
  async open(): Promise<void> {
    if (this.#end !== undefined) throw this.#end
    await this.#openWhenReady()
  }

  /** Closes the client. Later calls reject with `error`, or with ClosedError if the application closed the cluster. */
  close(error?: ClusterError): void {
    this.#end ??= error ?? new ClosedError('the cluster')
    for (const entry of this.#subscribed) this.#access.reconnector?.delete(entry)
    this.#connection?.close(error === undefined ? undefined : new IpcError(Errno.ENOTCONN, error.message))
  }

  /** The connection, if a new call may use it at once. */
  get #ready(): ServiceConnection | undefined {
    return this.#access.reconnector?.mustWait ? undefined : this.#connection
  }

  #pinnedTo(first: ServiceConnection | undefined): ServiceCall {
    let connection = first
    return async (what, request, limits) => {
      if (this.#end !== undefined) throw this.#end
      connection ??= await this.#openWhenReady()
      return callOn(connection, what, request, this.#access, limits)
    }
  }

  #openWhenReady(): Promise<ServiceConnection> {
    const { reconnector } = this.#access
    if (!reconnector?.mustWait) return this.#open()
    return reconnector.wait().then(() => this.#openWhenReady())
  }

  #lost(error: ConnectionLostError): void {
    const { reconnector } = this.#access
    if (reconnector === undefined || reconnector.end !== undefined) {
      this.#end ??= error
      this.#listener.lost(error)
      return
    }
    this.#opening = undefined
    this.#connection = undefined
    for (const entry of this.#subscribed) if (entry.call !== undefined) this.#interrupt(entry)
  }

  #interrupt(entry: Subscribed): void {
    entry.call = undefined
    entry.subscription.interrupted?.()
    this.#access.reconnector?.add(entry)
  }

  #open(): Promise<ServiceConnection> {
    this.#opening ??= this.#connect()
    return this.#opening
  }

  async #connect(): Promise<ServiceConnection> {
    let isLost = false
    try {
      const connection = await this.#access.connect(this.service, {
        event: (buf, off, len) => this.#listener.event(buf, off, len),
        lost: error => {
          isLost = true
          this.#lost(error)
        },
      })
      try {
        await this.#prepare(connection)
      } catch (error) {
        connection.close()
        throw error
      }
      if (this.#end !== undefined) connection.close()
      else if (!isLost) this.#connection = connection
      return connection
    } catch (error) {
      // The next call connects again, because the daemon may have started by then.
      this.#opening = undefined
      throw error
    }
  }
}

/** Like `ServiceClient.call`, but on a connection that the caller provides. */
export async function callOn(
  connection: ServiceConnection,
  what: string,
  request: Uint8Array,
  { timeoutMs, timers = SYSTEM_TIMERS }: ServiceAccess,
  limits: CallLimits = {},
): Promise<Uint8Array> {
  const until = timers.now() + timeoutMs
  for (let wait = RETRY_MIN_MS; ; wait = Math.min(wait * 2, RETRY_MAX_MS)) {
    let answer: Uint8Array
    try {
      answer = await connection.request(request)
    } catch (error) {
      throw error instanceof IpcError ? requestError(connection.service, what, error) : error
    }
    const code = answerCode(answer)
    if (code === CsError.OK) return answer
    if (code !== CsError.TRY_AGAIN || timers.now() >= until) throw callError(code, what, limits[code])
    await timers.pause(wait)
  }
}

function requestError(service: string, what: string, error: IpcError): Error {
  switch (error.errno) {
    case Errno.EBADF:
      return new ClosedError('the cluster')
    case Errno.EMSGSIZE:
      return callError(CsError.TOO_BIG, what)
    case Errno.ENOBUFS:
      return new QueueFullError()
    default:
      return lostError(service, error)
  }
}
