// What one connection of the call protocol owns in the server (spec: calls 3), and the interface of call handlers.
// In: resources that handlers have acquired. Out: their handles; their release when the connection closes.

import { CsError } from '../../base/cs-errors.js'
import type { PeerCredentials } from '../../base/sys/unix-socket.js'
import { ClosedError, ClusterError } from '../core/errors.js'
import type { ClusterHandle } from '../core/handle.js'
import { memoryOf } from '../core/node-memory.js'
import { describeValue } from '../core/validation/arguments.js'
import type { CallMessage } from './messages.js'
import { SentPositions } from './positions.js'
import type { PostReceiver } from './posts.js'

export const SESSION_HANDLES_MAX = 65_536
const RECEIVE_POLL_MS = 5

export interface RunningCall {
  readonly session: CallSession
  /** Aborts when the client cancels the call or disconnects. Created at the first use. */
  readonly signal: AbortSignal
  /** The size of the request; 0 for a small one. */
  readonly bytes?: number
  /** The number of a write that the client may repeat (spec: sessions). */
  readonly sequence?: number | undefined
  /** The client repeats no write up to this number. */
  readonly acknowledged?: number | undefined
}

/** Validates its arguments, and returns the result or a promise of it. Byte strings are views of the request. */
export type CallHandler = (args: CallMessage, call: RunningCall) => unknown
export type CallTable = Readonly<Record<string, CallHandler>>

/** Anything that a handle stands for. */
export interface SessionResource {
  /** Its part of the server's budget for watches. */
  readonly watchBytes?: number
  close(): unknown
}

/** The identity and the rights of a client on the network. */
export interface Credential {
  /** Never reused, unlike the name. */
  readonly id: string
  readonly name: string
  readonly role: 'read' | 'write' | 'admin'
  /** The client may use only locks, maps, queues and channels whose names start with this. */
  readonly prefix: string
}

/** The terms on which a listener opens sessions, which outlive their connections. */
export interface SessionTerms {
  readonly maxLeaseMs: number
  /** Resolves when these voters will learn, even after a loss of their state, that a session may hold a lock. */
  recordUse(voters: readonly number[] | undefined): Promise<void>
}

export interface CallSessionOptions {
  /** Undefined on a Unix socket. */
  readonly credential?: Credential | undefined
  /** Calls `start` once the credential is known to be valid, which may be at once or never. */
  readonly whenValid?: ((start: () => void) => void) | undefined
  /** Undefined if the listener opens no sessions. */
  readonly sessions?: SessionTerms | undefined
  readonly cluster: ClusterHandle
  readonly peer: PeerCredentials
  /** The connection's number, which identifies it as an owner in a replicated state. */
  readonly connection: number
  /** Rejects if the client may not use the service. */
  readonly authorize: (service: string) => Promise<void>
  /** Sends a message that is not a reply. */
  readonly notify: (message: { readonly event: string } & CallMessage) => void
  /** False for good once `notify` drops messages, which is before the session is closed. */
  readonly isWritable?: () => boolean
  /** Resolves when the client has few unread replies, or has disconnected. A large reply waits for others too. */
  readonly drained?: ((isLarge: boolean) => Promise<void>) | undefined
  readonly frames?: { readonly count: number; readonly bufferedBytes: number } | undefined
  /** Sets the connection's only receiver of posts. Returns false if it cannot have one. */
  readonly acceptPosts?: ((receiver: PostReceiver) => boolean) | undefined
}

export class CallSession implements CallSessionOptions {
  readonly credential: Credential | undefined
  readonly whenValid: (start: () => void) => void
  readonly sessions: SessionTerms | undefined
  readonly cluster: ClusterHandle
  readonly peer: PeerCredentials
  readonly connection: number
  readonly authorize: CallSessionOptions['authorize']
  readonly notify: CallSessionOptions['notify']
  readonly isWritable: () => boolean
  readonly drained: CallSessionOptions['drained']
  readonly frames: CallSessionOptions['frames']
  readonly acceptPosts: CallSessionOptions['acceptPosts']
  /** While this returns true, no further request is read. It is asked again after each reply, and every second. */
  isBacklogged: () => boolean = () => false
  readonly positions = new SentPositions()
  readonly #handles = new Map<number, SessionResource>()
  readonly #states = new Map<string, SessionResource>()
  #lastHandle = 0
  #isClosed = false

  constructor(options: CallSessionOptions) {
    this.credential = options.credential
    this.whenValid = options.whenValid ?? (start => start())
    this.sessions = options.sessions
    this.cluster = options.cluster
    this.peer = options.peer
    this.connection = options.connection
    this.authorize = options.authorize
    this.notify = options.notify
    this.isWritable = options.isWritable ?? (() => true)
    this.drained = options.drained
    this.frames = options.frames
    this.acceptPosts = options.acceptPosts
  }

  /** Resolves when the request that has arrived in part, if there is one, has started. */
  async received(): Promise<void> {
    const { frames } = this
    const count = frames?.count
    while (frames?.bufferedBytes && frames.count === count && !this.#isClosed)
      await new Promise(resolve => setTimeout(resolve, RECEIVE_POLL_MS))
  }

  get handleCount(): number {
    return this.#handles.size
  }

  /** Returns a handle. If the connection has closed, or at a limit, closes the resource and throws. */
  add(resource: SessionResource): number {
    if (this.#isClosed || this.#handles.size >= SESSION_HANDLES_MAX) {
      closeQuietly(resource)
      if (this.#isClosed) throw new ClosedError('the connection')
      throw new ClusterError(CsError.NO_RESOURCES, `a connection may have at most ${SESSION_HANDLES_MAX} handles`)
    }
    const memory = resource.watchBytes && memoryOf(this.cluster)
    if (memory && memory.watchBytes + resource.watchBytes > memory.own.watchBytes) {
      closeQuietly(resource)
      const budget = `the ${memory.own.watchBytes} bytes that the memory of node ${this.cluster.nodeId} allows`
      throw new ClusterError(CsError.NO_RESOURCES, `watches and subscriptions have used ${budget}; stop some first`)
    }
    this.#count(resource, 1)
    this.#handles.set(++this.#lastHandle, resource)
    return this.#lastHandle
  }

  #count({ watchBytes }: SessionResource, sign: 1 | -1): void {
    if (watchBytes !== undefined) memoryOf(this.cluster).watchBytes += sign * watchBytes
  }

  /** Throws CS_ERR_BAD_HANDLE unless the handle is open and its resource is of that class. */
  get<Resource extends SessionResource>(handle: unknown, kind?: abstract new (...args: never) => Resource): Resource {
    const resource = this.#handles.get(handle as number)
    if (resource !== undefined && (kind === undefined || resource instanceof kind)) return resource as Resource
    const reason = resource === undefined ? 'is not open on this connection' : 'is of the wrong kind for this call'
    throw new ClusterError(CsError.BAD_HANDLE, `the handle ${describeValue(handle)} ${reason}`)
  }

  /** Invalidates the handle, and returns its resource without closing it. */
  remove(handle: unknown): SessionResource {
    const resource = this.get(handle)
    this.#handles.delete(handle as number)
    this.#count(resource, -1)
    return resource
  }

  /** The state that a service keeps for this connection. Created at its first use, closed after all handles. */
  state<State extends SessionResource>(name: string, create: () => State): State {
    if (this.#isClosed) throw new ClosedError('the connection')
    if (!this.#states.has(name)) this.#states.set(name, create())
    return this.#states.get(name) as State
  }

  close(): void {
    this.#isClosed = true
    for (const resource of [...this.#states.values(), ...this.#handles.values()].reverse()) closeQuietly(resource)
    for (const resource of this.#handles.values()) this.#count(resource, -1)
    this.#handles.clear()
    this.#states.clear()
  }
}

/** There is no client to report an error to. A service that cannot release now does so when it has a majority again. */
async function closeQuietly(resource: SessionResource): Promise<void> {
  try {
    await resource.close()
  } catch {}
}
