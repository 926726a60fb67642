// Watches the calls of an application's state machine. In: their starts and results. Out: their durations for the
// metrics, and for readiness and the log a call that hangs, and a `snapshot` that fails.

import type { Timer, Timers } from '../../connection/core/timers.js'
import { IntervalHistogram } from '../../runtime/observe/interval-histogram.js'

/** A call that keeps commands waiting for this long counts as hanging. They wait as long for a missing quorum. */
export const HANG_MS = 10_000

export type CallName = 'apply' | 'snapshot' | 'restore' | 'membersChanged' | 'digest'

export interface MachineHost {
  readonly timers: Pick<Timers, 'now' | 'after'>
  /** Resolves in a later turn of the event loop. */
  nextTurn(): Promise<void>
  /** `text` continues "The replica 'name'". */
  log(level: 'error' | 'warning' | 'notice', text: string): void
}

/** The time of the start or the last chunk of a snapshot, and its longest wait for a chunk. */
export interface SnapshotProgress {
  since: number
  longestPauseMs: number
}

export class CallWatch {
  /** From the call until its result, so they include the wait for a promise, and for all chunks. */
  readonly applyTimes = new IntervalHistogram()
  readonly snapshotTimes = new IntervalHistogram()
  /** Why the last `snapshot` has failed; undefined once one succeeds. */
  snapshotError: Error | undefined
  /** Published while a call hangs. */
  hangNotice: { publish(): void; withdraw(): void } | undefined
  /** The snapshots that are being taken, even those that commands no longer wait for. */
  readonly snapshots = new Set<SnapshotProgress>()
  #stallMs = HANG_MS
  readonly #host: MachineHost
  #call: { readonly name: CallName; readonly promise: PromiseLike<unknown>; since: number; hangs: boolean } | undefined
  #timer: Timer | undefined

  constructor(host: MachineHost) {
    this.#host = host
  }

  now(): number {
    return this.#host.timers.now()
  }

  nextTurn(): Promise<void> {
    return this.#host.nextTurn()
  }

  log(level: 'warning' | 'notice', text: string): void {
    this.#host.log(level, text)
  }

  /** The call that commands wait for, and the time since its start or its last chunk. */
  get pending(): { readonly name: CallName; readonly ms: number } | undefined {
    return this.#call && { name: this.#call.name, ms: this.now() - this.#call.since }
  }

  /** Continues "The replica 'name'" while a call hangs; otherwise undefined. */
  get hang(): string | undefined {
    const { pending } = this
    if (pending === undefined || pending.ms < HANG_MS) return undefined
    return `applies no commands: its ${pending.name}() has been pending for ${Math.floor(pending.ms / 1000)} s`
  }

  /** True while a call or a released snapshot makes no progress, so that another replica should send the state. */
  get isStalled(): boolean {
    return [this.#call, ...this.snapshots].some(each => each !== undefined && this.now() - each.since >= this.#stallMs)
  }

  /** Resolves when commands wait for no call. */
  settled(): Promise<unknown> {
    return Promise.allSettled([this.#call?.promise])
  }

  /** Commands wait until this promise settles. */
  await(name: CallName, promise: PromiseLike<unknown>): void {
    const call = { name, promise, since: this.now(), hangs: false }
    this.#call = call
    const end = (): void => {
      if (this.#call === call) this.#call = undefined
      if (name === 'apply') this.applyTimes.add(this.now() - call.since)
      if (!call.hangs) return
      this.hangNotice?.withdraw()
      this.#host.log('notice', `continues: its ${name}() has returned`)
    }
    promise.then(end, end)
    // One timer serves all calls, because a timer for each would slow down an asynchronous `apply`.
    if (this.#timer === undefined) this.#checkAfter(HANG_MS)
  }

  /** `restore` has taken a chunk, or the `snapshot` of that promise has made one. */
  progressed(promise?: PromiseLike<unknown>): void {
    const call = this.#call
    if (call !== undefined && (call.name === 'restore' ? promise === undefined : call.promise === promise)) {
      call.since = this.now()
    }
  }

  close(): void {
    this.#timer?.cancel()
    this.hangNotice?.withdraw()
    this.#call = undefined
  }

  #checkAfter(ms: number): void {
    this.#timer = this.#host.timers.after(ms, () => this.#check()).unref()
  }

  #check(): void {
    this.#timer = undefined
    const { hang, pending } = this
    if (pending === undefined) return
    if (hang === undefined) this.#checkAfter(Math.ceil(HANG_MS - pending.ms))
    else if (!this.#call!.hangs) {
      this.#call!.hangs = true
      this.#host.log('error', hang)
      this.hangNotice?.publish()
    }
  }

  /** Logs a failure unless it repeats the last one. Returns it as an error that names `snapshot`. */
  snapshotFailed(cause: unknown): Error {
    const error = new Error(`its snapshot() has failed: ${cause instanceof Error ? cause.message : cause}`, { cause })
    if (this.snapshotError?.message !== error.message) {
      this.#host.log('error', `can neither send its state to a replica nor store it, and tries again: ${error.message}`)
    }
    this.snapshotError = error
    return error
  }

  snapshotTaken(began: number, { longestPauseMs }: SnapshotProgress): void {
    // If `snapshot` takes 15 s on all replicas, a fixed limit would fail every transfer.
    this.#stallMs = Math.max(HANG_MS, 2 * longestPauseMs)
    this.snapshotTimes.add(this.now() - began)
    if (this.snapshotError !== undefined) this.#host.log('notice', 'can take snapshots again')
    this.snapshotError = undefined
  }
}
