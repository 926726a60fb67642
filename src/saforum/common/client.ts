// A process whose SA Forum calls the coordination server executes (spec: sa-calls 4). In: the handles, callbacks and
// operations that its sessions create. Out: its identity, and whether it has reached a limit. Must not know: the
// protocol, or any service.

import type { ClusterHandle } from '../../connection/core/handle.js'
import type { RoleSource } from '../../coordination/fencing/process-roles.js'

/** Handles of all kinds, timers and subscriptions. Locks have a cluster-wide limit. */
export const CLIENT_HANDLES_MAX = 65_536
/** Leaves room for a callback for each handle, and for the backlog of an EVS handle. */
export const CLIENT_CALLBACKS_MAX = 2 * CLIENT_HANDLES_MAX
/** The data behind the handles, such as received events. The queued callbacks may hold as much again. */
export const CLIENT_BYTES_MAX = 128 << 20
/** Reads copy this much at once. Further ones take turns, as fast as the client reads the replies. */
const UNPACED_BYTES_MAX = 4 << 20

/** Counts items and their size. */
class Quota {
  readonly #countMax: number
  #count = 0
  #bytes = 0

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  get isFull(): boolean {
    return this.#count >= this.#countMax || this.#bytes >= CLIENT_BYTES_MAX
  }

  add(bytes: number): void {
    this.#count++
    this.#bytes += bytes
  }

  remove(bytes: number): void {
    this.#count--
    this.#bytes -= bytes
  }
}

export interface CancellableCall {
  readonly signal: AbortSignal
}

let calling: SaClient | undefined
let running: CancellableCall | undefined

/** Aborts if the client cancels the running function. Valid until the first `await`. */
export function callingSignal(): AbortSignal | undefined {
  return running?.signal
}

/** The client for which the running function was called; undefined for this process. Valid until the first `await`. */
export function callingClient(): SaClient | undefined {
  return calling
}

export class SaClient {
  readonly cluster: ClusterHandle
  readonly pid: number
  /** Identifies the client as an owner in a replicated state. */
  readonly connection: number
  /** The client's values of the variables that the availability manager sets for its components. */
  readonly environment: Record<string, string | undefined> = {}
  readonly handles = new Quota(CLIENT_HANDLES_MAX)
  readonly callbacks = new Quota(CLIENT_CALLBACKS_MAX)
  /** The commands of asynchronous calls that are not committed yet. */
  readonly operations = new Set<Promise<unknown>>()
  /** The client's number for the thread that is opening a lock resource. Valid until the first `await`. */
  thread: number | undefined
  /** Identifies a process outside the server's pid namespace, whose `pid` is 0. Set once. */
  processName: string | undefined
  /** See `CallSession.received`. */
  received: (() => Promise<void>) | undefined
  /** `ChangeGuard.flush` of its process, once it uses locks or checkpoints. */
  flushWrites: (() => Promise<void> | undefined) | undefined
  /** The active roles of a client that talks to its agent itself. They replace those that this server has seen. */
  announcedRoles: RoleSource | undefined
  readonly #exit = new AbortController()
  readonly #turn: () => Promise<void>
  #unpacedBytes = 0

  /** `turn` resolves for one caller at a time, while the client reads its replies. */
  constructor(cluster: ClusterHandle, pid: number, connection: number, turn = (): Promise<void> => Promise.resolve()) {
    this.#turn = turn
    this.cluster = cluster
    this.pid = pid
    this.connection = connection
  }

  /** Aborts when the client has disconnected, before its sessions are finalized. */
  get exited(): AbortSignal {
    return this.#exit.signal
  }

  exit(): void {
    this.#exit.abort()
  }

  /** Returns what a call must wait for, if anything, before it copies `bytes` into its reply. */
  turnFor(bytes: number): Promise<void> | undefined {
    if (this.#unpacedBytes >= UNPACED_BYTES_MAX) return this.#turn()
    const reset = (): void => {
      this.#unpacedBytes = 0
    }
    if (this.#unpacedBytes === 0 && bytes > 0) this.#turn().then(reset, () => {})
    this.#unpacedBytes += bytes
    return undefined
  }

  run<Result>(call: () => Result, cancellable?: CancellableCall): Result {
    running = cancellable
    calling = this
    try {
      return call()
    } finally {
      calling = undefined
      running = undefined
    }
  }

  track<Result>(operation: Promise<Result>): Promise<Result> {
    const forget = (): unknown => this.operations.delete(operation)
    this.operations.add(operation)
    operation.then(forget, forget)
    return operation
  }
}
