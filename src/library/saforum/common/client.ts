// A process whose SA Forum calls the coordination server executes (spec: sa-calls 4). In: the handles, callbacks and
// operations that its sessions create. Out: its identity, and whether it has reached a limit. Must not know: the
// protocol, or any service.

import type { ClusterHandle } from '../../core/handle.js'

/** Handles of all kinds, timers and subscriptions. Locks have a cluster-wide limit. */
export const CLIENT_HANDLES_MAX = 65_536
/** Leaves room for a callback for each handle, and for the backlog of an EVS handle. */
export const CLIENT_CALLBACKS_MAX = 2 * CLIENT_HANDLES_MAX
/** The data behind the handles, such as received events. The queued callbacks may hold as much again. */
export const CLIENT_BYTES_MAX = 128 << 20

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

let calling: SaClient | undefined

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
  readonly #exit = new AbortController()

  constructor(cluster: ClusterHandle, pid: number, connection: number) {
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

  run<Result>(call: () => Result): Result {
    calling = this
    try {
      return call()
    } finally {
      calling = undefined
    }
  }

  track<Result>(operation: Promise<Result>): Promise<Result> {
    const forget = (): unknown => this.operations.delete(operation)
    this.operations.add(operation)
    operation.then(forget, forget)
    return operation
  }
}
