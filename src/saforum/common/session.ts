// The common parts of all SA Forum services (spec: ais 1.2, 1.3, 1.5): handles, versions, callback dispatch, and error
// codes instead of exceptions. In: client calls. Out: codes, callbacks in order. Must not know: what a service is for.

import { ClosedError, ClusterError, QueueFullError } from '../../connection/core/errors.js'
import { MAX_TIMER_MS, SYSTEM_TIMERS, type Timer, type Timers } from '../../connection/core/timers.js'
import { LENIENT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, unchecked } from '../../connection/core/validation/options.js'
import { UNPAIRED_SURROGATE } from '../../connection/core/validation/values.js'
import { WaitQueue } from '../../coordination/claims/wait-queue.js'
import {
  SA_AIS_ERR_ACCESS,
  SA_AIS_ERR_BAD_FLAGS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NAME_TOO_LONG,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_TRY_AGAIN,
  SA_AIS_ERR_VERSION,
  SA_AIS_OK,
  SA_DISPATCH_ALL,
  SA_DISPATCH_BLOCKING,
  SA_DISPATCH_ONE,
  SA_MAX_NAME_LENGTH,
  SA_TRACK_CHANGES,
  SA_TRACK_CHANGES_ONLY,
  SA_TRACK_CURRENT,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaSizeT,
  type SaTimeT,
  type SaVersionT,
} from './ais.js'
import { callingClient, type SaClient } from './client.js'
import { saNameLength } from './names.js'
import { warn } from './warnings.js'

const NANOSECONDS_PER_MS = 1_000_000n
const DISPATCH_FLAGS = [SA_DISPATCH_ONE, SA_DISPATCH_ALL, SA_DISPATCH_BLOCKING]

/** An error code as an exception, inside the library only. */
export class SaError extends Error {
  readonly rc: SaAisErrorT

  constructor(rc: SaAisErrorT) {
    super(`SA Forum error ${rc}`)
    this.rc = rc
  }
}

/** Runs a call, and returns its results with OK, or the error code for its exception. */
export async function resultOf<Result extends object>(
  call: () => Result | Promise<Result>,
): Promise<{ rc: SaAisErrorT } & Partial<Result>> {
  try {
    return { ...(await call()), rc: SA_AIS_OK }
  } catch (error) {
    return { rc: codeOf(error) } as { rc: SaAisErrorT } & Partial<Result>
  }
}

/** Like `resultOf`, for a call that sets its own code because it returns data even on failure. */
export async function resultWith<Out extends { readonly rc: SaAisErrorT }>(
  call: () => Promise<Out>,
): Promise<Out | { rc: SaAisErrorT }> {
  try {
    return await call()
  } catch (error) {
    return { rc: codeOf(error) }
  }
}

/** Maps an exception to an SA Forum error code. Corosync's codes have the same numbers. */
export function codeOf(error: unknown): SaAisErrorT {
  if (error instanceof SaError) return error.rc
  // Report a closed cluster as LIBRARY instead of BAD_HANDLE, because the handle can still be finalized.
  if (error instanceof ClosedError) return SA_AIS_ERR_LIBRARY
  // In the SA Forum API, QUEUE_FULL refers to a message queue, so report TRY_AGAIN.
  if (error instanceof QueueFullError) return SA_AIS_ERR_TRY_AGAIN
  if (error instanceof ClusterError) {
    // Emit the message as a warning, because the code alone would suggest that the call's arguments are wrong.
    if (error.number === SA_AIS_ERR_INVALID_PARAM) warn(`SA_AIS_ERR_INVALID_PARAM: ${error.message}`)
    if (error.number === SA_AIS_ERR_ACCESS) warn(`SA_AIS_ERR_ACCESS: ${error.message}`)
    return error.number
  }
  if (error instanceof TypeError || error instanceof RangeError) return SA_AIS_ERR_INVALID_PARAM
  return SA_AIS_ERR_LIBRARY
}

/**
 * Returns the callback, or throws INIT if it is missing, because the client could never receive the result. Code ported
 * from C passes null for omitted callbacks.
 */
export function registered<Callback>(callback: Callback | undefined): NonNullable<Callback> {
  if (callback === undefined || callback === null) throw new SaError(SA_AIS_ERR_INIT)
  return callback
}

/** A table of objects by handle. Handles are never 0, and are never reused. */
export class Handles<Kept> {
  static #last = 0n
  /** Starts at the time of day, so that a handle from before a restart of the coordination server is invalid. */
  static #lastServed = BigInt(SYSTEM_TIMERS.timeOfDay()) << 20n
  static readonly #served = new Map<bigint, { readonly client: SaClient; readonly bytes: number }>()
  readonly #kept = new Map<bigint, Kept>()

  /** The client that owns a handle of any table. */
  static clientOf(handle: bigint): SaClient | undefined {
    return Handles.#served.get(handle)?.client
  }

  /** The handle, and the `bytes` that it keeps in memory, count against the limits of `client`. */
  add(kept: Kept, client?: SaClient, bytes = 0): bigint {
    const handle = client === undefined ? ++Handles.#last : ++Handles.#lastServed
    if (client !== undefined) Handles.#served.set(handle, { client, bytes })
    client?.handles.add(bytes)
    this.#kept.set(handle, kept)
    return handle
  }

  /** Replaces the `bytes` of `add`. */
  resize(handle: bigint, bytes: number): void {
    const served = Handles.#served.get(handle)
    if (served === undefined) return
    served.client.handles.remove(served.bytes)
    served.client.handles.add(bytes)
    Handles.#served.set(handle, { ...served, bytes })
  }

  /** Returns undefined for an unknown or closed handle. */
  find(handle: bigint): Kept | undefined {
    return this.#kept.get(handle)
  }

  /** Like `find`, but throws BAD_HANDLE. */
  get(handle: bigint): Kept {
    const kept = this.find(handle)
    if (kept === undefined) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
    return kept
  }

  delete(handle: bigint): boolean {
    const served = Handles.#served.get(handle)
    served?.client.handles.remove(served.bytes)
    Handles.#served.delete(handle)
    return this.#kept.delete(handle)
  }
}

/** Replaces the file descriptor on which a C client waits for callbacks. */
export interface SaSelectionObject {
  /** True if callbacks are waiting to be dispatched, or the connection or a lock is lost. */
  readonly pending: boolean
  /** Resolves when `pending` is true or the service is finalized. Rejects with the reason if the signal aborts. */
  wait(options?: { readonly signal?: AbortSignal }): Promise<void>
}

/** A callback that is waiting to be dispatched. */
export interface SaCallback {
  readonly run: () => void
  /** The data that counts against the client's limit. Undefined while the callback is not queued. */
  bytes: number | undefined
}

const SESSIONS = new Map<bigint, SaSession>()

/** The session of any service that has this handle. */
export function findSaSession(handle: bigint): SaSession | undefined {
  return SESSIONS.get(handle)
}

/** A client session, which lasts from the initialization of a service until it is finalized. */
export class SaSession {
  /** The session's handle, which is set before any callback can run. */
  handle = 0n
  /** Set if this process is a coordination server, and runs the session for a client. */
  client: SaClient | undefined
  /** Called when `isPending` may have changed. */
  onPending: (() => void) | undefined
  /** Sends an event to the client, once it has asked for the selection object. */
  notify: ((event: { readonly event: string } & Record<string, unknown>) => void) | undefined
  protected isFailed = false
  readonly #callbacks = new WaitQueue<SaCallback>()
  #isOver = false
  #isLost = false
  #waiting: (() => void)[] = []
  /** The cleanup steps to run, in reverse order, when the client finalizes the service. */
  readonly #closers: (() => void | Promise<void>)[] = []

  get isPending(): boolean {
    return this.#callbacks.size > 0 || ((this.#isLost || this.isFailed) && !this.#isOver)
  }

  get hasCallbacks(): boolean {
    return this.#callbacks.size > 0
  }

  /** True once a callback was dropped, because the client had too many queued. No further ones are queued. */
  protected hasOverflowed = false

  get selectionObject(): SaSelectionObject {
    const isPending = (): boolean => this.isPending
    return {
      get pending() {
        return isPending()
      },
      wait: async (options = {}) => {
        checkOptions(options, { signal: unchecked }, 'wait of a selection object', LENIENT)
        const { signal } = options
        signal?.throwIfAborted()
        while (!isPending() && !this.#isOver) await this.#changed(signal)
      },
    }
  }

  /** Marks the connection as lost. `dispatch` returns an error after it has run the pending callbacks. */
  lose(): void {
    this.#isLost = true
    this.#wake()
  }

  /** Like `lose`, but reversible, and other calls keep working. */
  setFailed(isFailed: boolean): void {
    this.isFailed = isFailed
    this.#wake()
  }

  /** Throws LIBRARY when the connection is lost. */
  checkConnected(): void {
    if (this.#isLost) throw new SaError(SA_AIS_ERR_LIBRARY)
  }

  /** Queues a callback, which runs when the client dispatches it. */
  later(run: () => void, bytes = 0): SaCallback {
    const callback: SaCallback = { run, bytes: undefined }
    if (this.#isOver || this.hasOverflowed) return callback
    if (this.client?.callbacks.isFull) {
      warn(`Process ${this.client.pid} has too many undispatched SA Forum callbacks; one of its handles gets no more.`)
      this.hasOverflowed = true
      this.lose()
    } else {
      if (this.client !== undefined) callback.bytes = bytes
      this.client?.callbacks.add(bytes)
      this.#callbacks.add(callback)
      this.#wake()
    }
    return callback
  }

  /** Removes a queued callback that has become obsolete. */
  withdraw(callback: SaCallback): void {
    if (callback.bytes !== undefined) this.client?.callbacks.remove(callback.bytes)
    callback.bytes = undefined
    this.#callbacks.delete(callback)
    this.onPending?.()
  }

  /** Marks an operation that continues after its asynchronous call has returned. */
  background<Result>(operation: Promise<Result>): Promise<Result> {
    return this.client?.track(operation) ?? operation
  }

  onFinalize(close: () => void | Promise<void>): void {
    this.#closers.push(close)
  }

  /**
   * Runs queued callbacks. Returns LIBRARY if the connection is lost. If a callback throws, this rejects, and the
   * remaining ones run in the next call.
   */
  async dispatch(flags: SaDispatchFlagsT): Promise<SaAisErrorT> {
    if (flags === SA_DISPATCH_ONE && this.#callbacks.size > 0) {
      this.runNext()
      return SA_AIS_OK
    }
    for (;;) {
      // A callback may finalize the service, which discards the remaining ones.
      while (this.#callbacks.size > 0) this.runNext()
      if (this.#isOver) return SA_AIS_OK
      if (this.#isLost || this.isFailed) return SA_AIS_ERR_LIBRARY
      if (flags !== SA_DISPATCH_BLOCKING) return SA_AIS_OK
      await this.#changed()
    }
  }

  async finalize(): Promise<void> {
    this.#isOver = true
    for (const callback of this.#callbacks) this.withdraw(callback)
    this.#wake()
    const errors: unknown[] = []
    for (const close of this.#closers.splice(0).reverse()) {
      try {
        await close()
      } catch (error) {
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
  }

  /** Runs the first callback, which must exist. */
  runNext(): void {
    const [next] = this.#callbacks
    this.withdraw(next!)
    next!.run()
  }

  #changed(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const abort = () => {
        this.#waiting = this.#waiting.filter(each => each !== wake)
        reject(signal?.reason)
      }
      const wake = () => {
        signal?.removeEventListener('abort', abort)
        resolve()
      }
      signal?.addEventListener('abort', abort)
      this.#waiting.push(wake)
    })
  }

  #wake(): void {
    this.onPending?.()
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

/** One SA Forum service, with its open sessions. */
export class SaService<Session extends SaSession> {
  readonly #versions: readonly [SaVersionT, ...SaVersionT[]]
  readonly #sessions = new Handles<Session>()

  /** Takes the supported versions of one release, oldest first (spec: ais 1.3). */
  constructor(...versions: readonly [SaVersionT, ...SaVersionT[]]) {
    this.#versions = versions
  }

  /** Checks the version and opens a session. If `create` rejects without an SaError, the result is TRY_AGAIN. */
  async initialize(
    version: SaVersionT | undefined,
    create: () => Session | Promise<Session>,
  ): Promise<{ rc: SaAisErrorT; handle?: bigint; version?: SaVersionT }> {
    if (version === undefined || version === null) return { rc: SA_AIS_ERR_INVALID_PARAM }
    const { releaseCode, majorVersion } = version
    // Not the newest version: a program may compare the result with its request, or pass it to another service.
    const supported =
      this.#versions.findLast(each => each.releaseCode === releaseCode && each.majorVersion <= majorVersion) ??
      this.#versions[0]
    const isSupported = releaseCode === supported.releaseCode && majorVersion <= supported.majorVersion
    if (!isSupported) return { rc: SA_AIS_ERR_VERSION, version: supported }
    const client = callingClient()
    try {
      const session = await create()
      session.client = client
      const handle = this.#sessions.add(session, client)
      session.handle = handle
      SESSIONS.set(handle, session)
      return { rc: SA_AIS_OK, handle, version: supported }
    } catch (error) {
      const isFinal = error instanceof SaError || (error instanceof ClusterError && error.number === SA_AIS_ERR_ACCESS)
      return { rc: isFinal ? codeOf(error) : SA_AIS_ERR_TRY_AGAIN, version: supported }
    }
  }

  /** Returns the session, or throws BAD_HANDLE. */
  get(handle: bigint): Session {
    return this.#sessions.get(handle)
  }

  selectionObject(handle: bigint): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
    return resultOf(() => ({ selectionObject: this.get(handle).selectionObject }))
  }

  async dispatch(handle: bigint, flags: SaDispatchFlagsT): Promise<{ rc: SaAisErrorT }> {
    if (!DISPATCH_FLAGS.includes(flags)) return { rc: SA_AIS_ERR_INVALID_PARAM }
    const session = this.#sessions.find(handle)
    return { rc: session === undefined ? SA_AIS_ERR_BAD_HANDLE : await session.dispatch(flags) }
  }

  finalize(handle: bigint): Promise<{ rc: SaAisErrorT }> {
    return resultOf(async () => {
      const session = this.get(handle)
      this.#sessions.delete(handle)
      SESSIONS.delete(handle)
      await session.finalize()
      return {}
    })
  }
}

/** Converts nanoseconds to ms; undefined means infinite. Throws INVALID_PARAM for a negative time. */
export function msOf(time: SaTimeT): number | undefined {
  if (time < 0n) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  const ms = Number(time / NANOSECONDS_PER_MS)
  // A positive time below one millisecond must not become 0.
  return ms > 2 ** 31 - 1 ? undefined : Math.max(ms, time > 0n ? 1 : 0)
}

/** Converts a timeout like `msOf`, but throws TIMEOUT if it is zero. */
export function waitMsOf(timeout: SaTimeT): number | undefined {
  const ms = msOf(timeout)
  if (ms === 0) throw new SaError(SA_AIS_ERR_TIMEOUT)
  // Add 1 ms for the truncated fraction, so that a call never times out early.
  return ms === undefined ? undefined : ms + 1
}

/** Rejects with TIMEOUT if `result` takes longer than `ms`. Undefined means no timeout. */
export async function within<Result>(timers: Timers, ms: number | undefined, result: Promise<Result>): Promise<Result> {
  if (ms === undefined || ms === 0 || ms > MAX_TIMER_MS) return result
  let timer: Timer | undefined
  const late = new Promise<never>((_, reject) => {
    timer = timers.after(ms, () => reject(new SaError(SA_AIS_ERR_TIMEOUT)))
  })
  try {
    return await Promise.race([result, late])
  } finally {
    timer?.cancel()
  }
}

/**
 * Returns the first `size` bytes of the caller's buffer, by default all. Throws INVALID_PARAM if the buffer is shorter.
 * An omitted buffer counts as empty, as in C.
 */
export function dataOf(buffer: Uint8Array | undefined, size?: SaSizeT): Uint8Array {
  const data = buffer ?? new Uint8Array()
  const isSize = size === undefined || (Number.isSafeInteger(size) && size >= 0 && size <= data.length)
  if (!(data instanceof Uint8Array) || !isSize) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  // Return a plain Uint8Array, because `slice` of a Buffer does not copy.
  return new Uint8Array(data.buffer, data.byteOffset, size ?? data.length)
}

/** Throws INVALID_PARAM if `flags` is not an integer, and BAD_FLAGS if it has an unknown flag. */
export function checkSaFlags(flags: number, known: number): void {
  if (!Number.isInteger(flags)) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  // `&` drops bits beyond the 32nd, so this comparison rejects them too.
  if ((flags & known) !== flags) throw new SaError(SA_AIS_ERR_BAD_FLAGS)
}

const TRACK_CHANGES = SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY

/** Validates SA_TRACK_* flags: at least one must be set, and at most one of CHANGES and CHANGES_ONLY. */
export function checkTrackFlags(flags: number): void {
  checkSaFlags(flags, SA_TRACK_CURRENT | TRACK_CHANGES)
  if (flags === 0 || (flags & TRACK_CHANGES) === TRACK_CHANGES) throw new SaError(SA_AIS_ERR_BAD_FLAGS)
}

/** Stands in for the notification buffer that a C client supplies. */
export interface SaNotificationRoom {
  /** The capacity of the buffer. Unlimited by default. */
  readonly numberOfItems?: number
}

/** Returns the buffer's capacity, or undefined if there is no buffer. Throws INVALID_PARAM unless it is positive. */
export function roomIn(buffer: SaNotificationRoom | undefined): number | undefined {
  if (buffer === undefined || buffer === null) return undefined
  const room = buffer.numberOfItems ?? Number.POSITIVE_INFINITY
  const isRoom = typeof buffer === 'object' && room > 0 && (Number.isInteger(room) || room === Number.POSITIVE_INFINITY)
  if (!isRoom) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  return room
}

/**
 * Throws INVALID_PARAM for an empty name or a non-string, and NAME_TOO_LONG for one that exceeds the limit of the C
 * API.
 */
export function checkSaName(name: string): void {
  // A lone surrogate would not survive the UTF-8 round trip.
  const isText = typeof name === 'string' && name !== '' && !UNPAIRED_SURROGATE.test(name)
  if (!isText) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  if (saNameLength(name) > SA_MAX_NAME_LENGTH) throw new SaError(SA_AIS_ERR_NAME_TOO_LONG)
}
