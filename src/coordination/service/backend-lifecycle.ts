// Starts the backend of a service with the node or at the first use, and again after it has closed. In: reads and
// writes. Out: the same calls, in their order, once a backend runs. Must not know what kind of backend that is.

import { CsError } from '../../base/cs-errors.js'
import { BLOCKING_PHRASES } from '../../base/wire/released-sentences.js'
import type { ClusterContext } from '../../connection/core/context.js'
import { ClosedError, ClusterError, NoQuorumError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { Restarter } from '../../connection/core/reconnect/restarter.js'
import type { Timer } from '../../connection/core/timers.js'
import { LeaseLength } from '../leases/lease.js'

const RESTART_MS = 1000
/**
 * The restart delay after a replica was refused. It will be refused again, and each attempt may cost a state transfer.
 */
const REFUSED_RESTART_MS = 60_000

/** True if the error means that the replica has diverged, or belongs to another cluster or release. */
export function isRefusal(error: unknown): boolean {
  return error instanceof ClusterError && error.number === CsError.BAD_OPERATION
}

export interface BackendOwner<Backend> {
  start(): Promise<Backend>
  /** The result of `start` has become `ready`. */
  started(): void
  /** See `StateListener`. */
  closed(error: Error, willRestart: boolean): void
}

export class BackendLifecycle<Backend extends { readonly state: string }> {
  /** Set with the `reconnect` option of `connect`. */
  readonly restarter: Restarter | undefined
  readonly deadline: StartDeadline
  /** The backend, once it has started. It may have closed since. */
  ready: Backend | undefined
  /** Why the backend closed or could not start. Cleared when it is active again. */
  failure: Error | undefined
  /** True once the application or a client has used the service. An unused replica logs no warnings. */
  isUsed = false
  /** True once the application has closed the cluster, or another process has taken over. */
  isStopped = false
  readonly #context: ClusterContext
  readonly #owner: BackendOwner<Backend>
  #backend: Promise<Backend> | undefined
  /** The number of writes that wait for the backend to start. */
  #waiting = 0
  #keepsRunning = false
  #restartTimer: Timer | undefined
  #isClosing = false
  readonly #awaitingClose: (() => void)[] = []

  constructor(cluster: ClusterHandle, owner: BackendOwner<Backend>) {
    this.#context = cluster.context
    this.#owner = owner
    this.deadline = new StartDeadline(cluster)
    const { reconnector } = cluster.context
    this.restarter =
      reconnector &&
      new Restarter(reconnector, {
        start: async () => {
          while (this.#isClosing) await new Promise<void>(resolve => this.#awaitingClose.push(resolve))
          if (this.isStopped) return
          this.#backend ??= this.#start()
          await this.#backend
        },
        failed: error => {
          owner.closed(error, false)
          this.#restartLater(error)
        },
      })
  }

  /** True from the beginning of a start until the backend has closed. */
  get hasBackend(): boolean {
    return this.#backend !== undefined
  }

  /** False if the service holds nothing that a write could release. */
  get isOpen(): boolean {
    return this.hasBackend && !this.#isClosing && !this.isStopped
  }

  /** True if there is no backend, and none will start before the next use. */
  get isIdle(): boolean {
    return !this.hasBackend && !this.#keepsRunning && !this.restarter?.isRestarting
  }

  get isHeld(): boolean {
    return this.#keepsRunning
  }

  /** With a restarter, a read that an outage interrupts is repeated. */
  async read<Value>(action: () => Promise<Value>): Promise<Value> {
    await this.use()
    const reading = action()
    return this.restarter?.read(reading, () => this.read(action)) ?? reading
  }

  write<Value>(action: () => Promise<Value>): Promise<Value> {
    const ready = this.#context.reconnector?.cause === undefined ? this.ready : undefined
    // Preserve order: a write must not overtake those that wait for the backend.
    if (ready === undefined || ready.state === 'closed' || this.#waiting > 0 || !this.isUsed || this.isStopped) {
      return this.#writeWhenOpen(action)
    }
    return this.#send(action)
  }

  #send<Value>(action: () => Promise<Value>): Promise<Value> {
    const result = action()
    return this.restarter?.write(result) ?? result
  }

  async #writeWhenOpen<Value>(action: () => Promise<Value>): Promise<Value> {
    this.#waiting++
    try {
      await this.use()
    } finally {
      this.#waiting--
    }
    return this.#send(action)
  }

  /** Like `open`, for a call of the application, which has a time limit. */
  use(): Promise<Backend> {
    this.isUsed = true
    return this.open(true)
  }

  async open(isLimited = false): Promise<Backend> {
    while (this.#isClosing) await new Promise<void>(resolve => this.#awaitingClose.push(resolve))
    const { restarter } = this
    // The backend closes a moment after the `disconnect` event.
    if (restarter?.isRestarting === false) restarter.interrupted(this.#context.reconnector?.cause)
    if (restarter?.isRestarting) await restarter.wait()
    if (this.isStopped) throw Object.assign(new ClosedError('the cluster'), { applied: 'no' })
    this.#backend ??= this.#start()
    const backend = isLimited ? this.deadline.limit(this.#backend) : this.#backend
    if (restarter === undefined) return backend
    // Nothing has been sent yet, so the call can wait for the restart.
    return backend.catch(error => (restarter.interrupted(error) ? this.open(isLimited) : Promise.reject(error)))
  }

  /** Keeps a backend running until the cluster closes. Resolves when the first attempt has succeeded or failed. */
  async hold(): Promise<void> {
    if (this.isStopped) return
    this.#keepsRunning = true
    await this.open().catch(error => this.#restartLater(error))
  }

  #restartLater(error: unknown): void {
    if (!this.#keepsRunning || error instanceof ClosedError || this.#context.departure.isClosed) return
    this.#restartTimer?.cancel()
    this.#restartTimer = this.#context.timers
      .after(isRefusal(error) ? REFUSED_RESTART_MS : RESTART_MS, () => this.hold())
      .unref()
  }

  async #start(): Promise<Backend> {
    this.deadline.isRunning = false
    try {
      this.ready = await this.#owner.start()
    } catch (error) {
      this.#backend = undefined
      this.failure = error as Error
      throw error
    }
    this.#owner.started()
    return this.ready
  }

  /** Resolves when no start is in progress. */
  async settled(): Promise<void> {
    await this.#backend?.catch(() => {})
  }

  /** Starts no further backend. */
  stop(): void {
    this.isStopped = true
    this.#keepsRunning = false
  }

  /** Rejects waiting and further calls. */
  refuse(error: Error): void {
    this.isStopped = true
    const wasRunning = this.ready !== undefined || this.restarter?.isRestarting
    this.restarter?.stop(error)
    if (wasRunning) this.#owner.closed(error, false)
  }

  /** Makes new calls wait for `closed`, which must follow. */
  closing(): void {
    this.#isClosing = true
  }

  closed(error: Error): void {
    this.#isClosing = false
    for (const resolve of this.#awaitingClose.splice(0)) resolve()
    this.failure = error
    this.#backend = undefined
    this.ready = undefined
    const willRestart = this.restarter?.interrupted(error) === true
    this.#owner.closed(error, willRestart)
    if (!willRestart) this.#restartLater(error)
  }
}

// The time limit of calls that wait for a replica to start. A frozen daemon never replies, so these calls fail while
// the start continues. The time in which the replica reads its directory does not count, unless the disk hangs.
// In: a start. Out: its result, or an error.

class StartDeadline {
  /** True while the start waits for this node's daemon. */
  isRunning = false
  /** Returns an error while the start waits for a disk that hangs. */
  diskStall: () => Error | undefined = () => undefined
  readonly #cluster: ClusterHandle
  /** Calls that wait for the same start share a result, so that they stay in order. */
  #limited: { readonly start: Promise<unknown>; readonly result: Promise<unknown> } | undefined

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  limit<Value>(start: Promise<Value>): Promise<Value> {
    if (this.#limited?.start !== start) this.#limited = { start, result: this.#race(start) }
    return this.#limited.result as Promise<Value>
  }

  #race<Value>(start: Promise<Value>): Promise<Value> {
    const { timers } = this.#cluster.context
    return new Promise((resolve, reject) => {
      let timer: Timer
      // Count one-second ticks, so that a blocked event loop is not mistaken for a frozen daemon.
      const count = (seconds: number): void => {
        const stall = this.diskStall()
        if (stall === undefined && seconds < LeaseLength.of(this.#cluster).callSeconds) {
          timer = timers.after(1000, () => count(this.isRunning ? seconds + 1 : seconds)).unref()
          return
        }
        this.#limited = undefined
        reject(
          stall ??
            new NoQuorumError(
              0,
              0,
              `the daemon of this node has not replied for ${seconds} s, and ${BLOCKING_PHRASES.frozen}`,
            ),
        )
      }
      timer = timers.after(1000, () => count(this.isRunning ? 1 : 0)).unref()
      start.then(resolve, reject).finally(() => timer.cancel())
    })
  }
}
