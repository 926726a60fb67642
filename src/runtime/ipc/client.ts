// A client's connection to one service of a local daemon, compatible with libqb (spec: ipc 4, 9 to 12, 18.2): the
// handshake, sequential requests, responses in the same order, and events. In and out: complete messages, header first.
// Does not interpret them.
//
// Nothing blocks for long. A response is signalled by a semaphore, not a descriptor: the thread spins on it for a few
// microseconds (enough for most responses), sleeps on it briefly, and then polls at growing intervals while the
// application runs. Over the stream socket, a response ends that wait.

import { Fifo } from '../../base/fifo.js'
import { Errno } from '../../base/sys/errno.js'
import { type Connected, ConnectionType } from '../../base/wire/ipc-transport.js'
import { ShmClientTransport } from './client-shm.js'
import { ClientStream } from './client-stream.js'
import type { ClientSendResult, ClientTransport, ShownMessage } from './client-transport.js'
import { asIpcError, IpcError } from './errors.js'
import type { LoopHold } from './loop-hold.js'
import { isRunning } from './running.js'

/** The location of a daemon's sockets. */
export interface IpcAddress {
  /** Prefix of the service names, for daemons that share a network namespace. */
  readonly prefix?: string
  /** Directory of sockets in the file system; undefined: the abstract name space. */
  readonly directory?: string | undefined
}

export interface IpcClientOptions extends IpcAddress {
  /** Time limit for the handshake. */
  readonly handshakeTimeoutMs?: number
  /** The message size to request (1 MiB). A connection takes three times that in shared memory. */
  readonly maxMessage?: number
  readonly hold?: LoopHold
}

export interface IpcClientListener {
  /** An event, header first; valid for the length of the call. */
  event(buf: Uint8Array, off: number, len: number): void
  /** The connection was lost, or the server closed it. No further calls follow. */
  lost(error: IpcError): void
}

export const HANDSHAKE_REPLY_MS = 10_000
/** Maximum number of waiting requests per connection. */
const MAX_WAITING = 65_536
/** Maximum size of the waiting requests, in bytes. */
const MAX_WAITING_BYTES = 256 << 20

/** How long the thread spins on the semaphore for a response, and how long it then sleeps on it. */
const SPIN_MS = 0.03
const SLEEP_US = 300
/** The initial and maximum interval when polling for a response or for room. */
const POLL_MIN_MS = 1
const POLL_MAX_MS = 10
/** Maximum requests per event loop turn, so that a client that awaits one after another does not starve the loop. */
const REQUESTS_PER_TURN = 64
const REQUEST_BYTES_PER_TURN = 256 << 10
/** Maximum events delivered per event loop turn. */
const EVENTS_PER_TURN = 256
const EVENT_BYTES_PER_TURN = 4 << 20
/**
 * The number and interval of checks whether a server that closed the connection has exited, since it may be about to.
 */
const GONE_LOOKS = 4
const GONE_LOOK_MS = 10

/** With `batchesPosts`, this many requests in one turn are a burst. */
const BURST_REQUESTS = 2

const NOTHING = new Uint8Array(0)

/** The part of a connection that reports events and the server's exit. */
type ServerWatch = Pick<ClientStream, 'serverPid' | 'handOver' | 'close'>

interface Waiting {
  readonly head: Uint8Array
  readonly body: Uint8Array
  readonly bodyOffset: number
  readonly bodyLength: number
  /** The request waits while the flow control level is between 1 and this value. */
  readonly threshold: number
  readonly answered: boolean
  readonly resolve: (answer: Uint8Array) => void
  readonly reject: (error: Error) => void
}

export class IpcClient {
  /**
   * Sends the posts of a burst in a microtask, with one system call. It is off in applications, which may block or exit
   * right after a call.
   */
  static batchesPosts = false
  readonly service: string
  readonly #stream: ServerWatch
  readonly #transport: ClientTransport
  readonly #listener: IpcClientListener
  readonly #waiting = new Fifo<Waiting>()
  #waitingBytes = 0
  /** The posts that are written, and of which the server is not notified yet. */
  readonly #unflushed: Waiting[] = []
  /** The request that was sent and awaits its response. */
  #outstanding: Waiting | undefined
  #end: IpcError | undefined
  #timer: NodeJS.Timeout | undefined
  /** The action of the timer. */
  #retry: (() => void) | undefined
  #pollMs = POLL_MIN_MS
  #sent = 0
  #sentBytes = 0
  #turnPlanned = false
  #drainPlanned = false
  #draining = false
  #losing = false

  /**
   * Connects over libqb IPC. Rejects with IpcError: ECONNREFUSED or ENOENT if no daemon is running, EAGAIN if it is
   * starting, EACCES if this user may not connect, ETIMEDOUT if it does not answer.
   */
  static async connect(service: string, options: IpcClientOptions, listener: IpcClientListener): Promise<IpcClient> {
    const stream = new ClientStream(service, options.prefix ?? '', options.directory, options.hold)
    const connected = await stream.shakeHands(options.handshakeTimeoutMs ?? HANDSHAKE_REPLY_MS, options.maxMessage)
    try {
      const open = connected.type === ConnectionType.SOCKET ? await openDatagrams() : openSharedMemory
      return new IpcClient(service, stream, listener, eventsThere => open(connected, stream, eventsThere))
    } catch (error) {
      stream.close()
      throw asIpcError(error, `cannot open the connection to '${service}'`)
    }
  }

  constructor(
    service: string,
    stream: ServerWatch,
    listener: IpcClientListener,
    open: (eventsThere: () => void) => ClientTransport,
  ) {
    this.service = service
    this.#stream = stream
    this.#listener = listener
    this.#transport = open(() => this.#drain())
    stream.handOver({
      bytes: () => this.#drain(),
      progress: () => this.#progress(),
      closed: error => this.#lost(error),
    })
  }

  /** Longest message that can be sent. */
  get maxMessage(): number {
    return this.#transport.maxMessage
  }

  /** The server has switched flow control on. */
  get isThrottled(): boolean {
    return this.#end === undefined && this.#transport.level > 0
  }

  /**
   * Sends a request, with an optional body in a separate buffer, and resolves with a copy of the response. Requests are
   * performed in call order. Neither part may change before the promise is settled. `threshold`: the highest flow
   * control level at which the request has to wait (spec: ipc 12.1).
   */
  request(
    head: Uint8Array,
    body: Uint8Array = NOTHING,
    bodyOffset = 0,
    bodyLength = body.length,
    threshold = 1,
  ): Promise<Uint8Array> {
    return this.#enter(head, body, bodyOffset, bodyLength, threshold, true)
  }

  /**
   * Sends a message that has no response; resolves when it is in the server's ring. Waits while the ring is full or
   * flow control is on.
   */
  post(head: Uint8Array, body: Uint8Array, threshold: number): Promise<unknown> {
    return this.#enter(head, body, 0, body.length, threshold, false)
  }

  /** Closes the connection. Waiting requests are rejected with EBADF, or with the reason if the server has gone. */
  close(reason?: IpcError): void {
    if (this.#end !== undefined) return
    this.#finish(reason ?? new IpcError(Errno.EBADF, 'the connection is closed'), reason !== undefined)
  }

  #enter(
    head: Uint8Array,
    body: Uint8Array,
    bodyOffset: number,
    bodyLength: number,
    threshold: number,
    answered: boolean,
  ): Promise<Uint8Array> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    if (head.length + bodyLength > this.#transport.maxMessage) {
      return Promise.reject(new IpcError(Errno.EMSGSIZE, `a message of ${head.length + bodyLength} bytes is too long`))
    }
    if (this.#waiting.length >= MAX_WAITING || this.#waitingBytes >= MAX_WAITING_BYTES) {
      return Promise.reject(new IpcError(Errno.ENOBUFS, 'too many requests are waiting'))
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ head, body, bodyOffset, bodyLength, threshold, answered, resolve, reject })
      this.#waitingBytes += bodyLength
      if (this.#waiting.length > 1) return
      if (IpcClient.batchesPosts && !answered && this.#sent >= BURST_REQUESTS) queueMicrotask(() => this.#pump())
      else this.#pump()
    })
  }

  /** Sends waiting requests, as far as possible. */
  #pump(): void {
    this.#sendWaiting()
    if (this.#unflushed.length > 0) this.#flush()
  }

  /** Returns false if the connection is lost. */
  #flush(): boolean {
    if (this.#transport.flush?.() === false) {
      this.#lost(new IpcError(Errno.ENOTCONN, 'the daemon closed the connection'))
      return false
    }
    if (this.#transport.isWriting === true) return true
    for (const { resolve } of this.#unflushed.splice(0)) resolve(NOTHING)
    return true
  }

  #sendWaiting(): void {
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      if (this.#outstanding !== undefined || this.#timer !== undefined || this.#turnPlanned) return
      if (this.#sent >= REQUESTS_PER_TURN || this.#sentBytes >= REQUEST_BYTES_PER_TURN) {
        this.#nextTurn()
        return
      }
      switch (this.#trySend(next)) {
        case 'lost':
          this.#lost(new IpcError(Errno.ENOTCONN, 'the daemon closed the connection'))
          return
        case 'busy':
          this.#later(() => this.#pump())
          return
        case 'sent':
          this.#pollMs = POLL_MIN_MS
          this.#waiting.shift()
          this.#waitingBytes -= next.bodyLength
          this.#count(next.bodyLength)
          if (!next.answered) this.#unflushed.push(next)
          else {
            this.#outstanding = next
            if (this.#flush()) this.#awaitAnswer()
          }
      }
    }
  }

  #trySend({ head, body, bodyOffset, bodyLength, threshold }: Waiting): ClientSendResult {
    const transport = this.#transport
    try {
      const result = transport.send(head, head.length, body, bodyOffset, bodyLength, threshold)
      if (result !== 'busy' || !transport.awaitRoom(SLEEP_US)) return result
      return transport.send(head, head.length, body, bodyOffset, bodyLength, threshold)
    } catch (error) {
      this.#lost(asIpcError(error, 'sending'))
      return 'lost'
    }
  }

  #count(bytes: number): void {
    if (this.#sent++ === 0) {
      setImmediate(() => {
        this.#sent = 0
        this.#sentBytes = 0
      })
    }
    this.#sentBytes += bytes
  }

  #nextTurn(): void {
    this.#turnPlanned = true
    setImmediate(() => {
      this.#turnPlanned = false
      this.#sent = 0
      this.#sentBytes = 0
      this.#pump()
    })
  }

  #later(act: () => void): void {
    if (this.#end !== undefined) return
    const ms = this.#pollMs
    this.#pollMs = Math.min(POLL_MAX_MS, ms * 1.2)
    this.#retry = act
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      act()
    }, ms)
  }

  #progress(): void {
    if (this.#end !== undefined) return
    if (this.#unflushed.length > 0) this.#flush()
    if (this.#timer === undefined) return
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#retry?.()
  }

  #awaitAnswer(): void {
    const until = this.#transport.isAsynchronous === true ? 0 : performance.now() + SPIN_MS
    let answer = this.#takeAnswer(0)
    while (answer === undefined && performance.now() < until) answer = this.#takeAnswer(0)
    answer ??= this.#takeAnswer(SLEEP_US)
    if (answer !== undefined) this.#answered(answer)
    else this.#later(() => this.#lookForAnswer())
  }

  #lookForAnswer(): void {
    const answer = this.#takeAnswer(0)
    if (answer === undefined) this.#later(() => this.#lookForAnswer())
    else {
      this.#answered(answer)
      this.#pump()
    }
  }

  #takeAnswer(waitUs: number): ShownMessage | undefined {
    if (this.#end !== undefined) return undefined
    try {
      return this.#transport.takeAnswer(waitUs)
    } catch (error) {
      this.#lost(asIpcError(error, 'reading a response'))
      return undefined
    }
  }

  #answered({ buf, off, len }: ShownMessage): void {
    const bytes = buf.slice(off, off + len)
    this.#transport.releaseAnswer()
    const request = this.#outstanding
    this.#outstanding = undefined
    this.#pollMs = POLL_MIN_MS
    // Deliver the events that the server sent before the response first.
    this.#drain()
    request?.resolve(bytes)
  }

  /** Passes the available events to the listener. */
  #drain(): void {
    // The listener may send a request, whose response re-enters this method while the event is still being handled.
    if (this.#drainPlanned || this.#draining) return
    this.#draining = true
    const all = this.#drainSome()
    this.#draining = false
    if (all) return
    this.#drainPlanned = true
    setImmediate(() => {
      this.#drainPlanned = false
      this.#drain()
    })
  }

  /** Passes on the events of one turn. Returns whether none are left. */
  #drainSome(): boolean {
    let bytes = 0
    for (let n = 0; n < EVENTS_PER_TURN && bytes < EVENT_BYTES_PER_TURN; n++) {
      const event = this.#takeEvent()
      if (event === undefined) return true
      bytes += event.len
      this.#handOver(event)
    }
    return false
  }

  #takeEvent(): ShownMessage | undefined {
    if (this.#end !== undefined) return undefined
    try {
      return this.#transport.takeEvent()
    } catch (error) {
      this.#lost(asIpcError(error, 'reading an event'))
      return undefined
    }
  }

  #handOver(event: ShownMessage): void {
    this.#listener.event(event.buf, event.off, event.len)
    // The listener may have closed the connection.
    if (this.#end === undefined) this.#transport.releaseEvent()
  }

  /** Delivers what the server sent before it stopped, except for unreadable messages. */
  #lost(error: IpcError): void {
    if (this.#end !== undefined || this.#losing) return
    this.#losing = true
    const answer = this.#outstanding === undefined ? undefined : this.#takeAnswer(0)
    if (answer !== undefined) this.#answered(answer)
    if (!this.#draining) {
      for (let event = this.#takeEvent(); event !== undefined; event = this.#takeEvent()) this.#handOver(event)
    }
    if (this.#end !== undefined) return
    this.#finish(error, true)
    this.#listener.lost(error)
  }

  #finish(error: IpcError, byServer: boolean): void {
    this.#end = error
    clearTimeout(this.#timer)
    this.#stream.close()
    for (const { reject } of this.#unflushed.splice(0)) reject(error)
    this.#outstanding?.reject(error)
    this.#outstanding = undefined
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) next.reject(error)
    if (byServer) this.#closeWhenKnown(GONE_LOOKS)
    else this.#transport.close(false)
  }

  /** If the server is no longer running, the client removes the files (spec: ipc 10.5). */
  #closeWhenKnown(looks: number): void {
    const { serverPid } = this.#stream
    const gone = serverPid === 0 || !isRunning(serverPid)
    if (gone || looks === 0) this.#transport.close(gone)
    else setTimeout(() => this.#closeWhenKnown(looks - 1), GONE_LOOK_MS)
  }
}

type OpenTransport = (connected: Connected, stream: ClientStream, eventsThere: () => void) => ClientTransport

function openSharedMemory(connected: Connected, stream: ClientStream): ShmClientTransport {
  if (connected.type !== ConnectionType.SHM) {
    throw new IpcError(Errno.EOPNOTSUPP, `the daemon requires an unknown connection type (${connected.type})`)
  }
  return new ShmClientTransport(connected, requests => stream.knock(requests))
}

/** Loaded on demand: few daemons use datagram sockets, and tools should start fast. */
async function openDatagrams(): Promise<OpenTransport> {
  const { DatagramClientTransport } = await import('./client-datagram.js')
  return (connected, _stream, eventsThere) => new DatagramClientTransport(connected, eventsThere)
}
