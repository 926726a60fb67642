// What every service of the SA Forum does alike (spec: ais 1.2, 1.3, 1.5): handles, versions, callbacks that run when
// the program dispatches them, and error codes in place of exceptions. In: calls of programs. Out: codes, callbacks in
// order. Must not know: what a service is for.

import { WaitQueue } from '../../coordination/state/wait-queue.js'
import { ClosedError, ClusterError, QueueFullError } from '../../core/errors.js'
import { LENIENT } from '../../core/ignored-input.js'
import { checkOptions, unchecked } from '../../core/options.js'
import { startTimer } from '../../core/wait-options.js'
import {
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

/** The results of a call, or the code of what it threw. */
export async function resultOf<Result extends object>(
  call: () => Result | Promise<Result>,
): Promise<{ rc: SaAisErrorT } & Partial<Result>> {
  try {
    return { ...(await call()), rc: SA_AIS_OK }
  } catch (error) {
    return { rc: codeOf(error) } as { rc: SaAisErrorT } & Partial<Result>
  }
}

/** The result of a call that has more to say than a code also when it fails. */
export async function resultWith<Out extends { readonly rc: SaAisErrorT }>(
  call: () => Promise<Out>,
): Promise<Out | { rc: SaAisErrorT }> {
  try {
    return await call()
  } catch (error) {
    return { rc: codeOf(error) }
  }
}

/** Codes of corosync have the same numbers. */
export function codeOf(error: unknown): SaAisErrorT {
  if (error instanceof SaError) return error.rc
  // The handle is still good for its end.
  if (error instanceof ClosedError) return SA_AIS_ERR_LIBRARY
  // The same number means a message queue here.
  if (error instanceof QueueFullError) return SA_AIS_ERR_TRY_AGAIN
  if (error instanceof ClusterError) {
    // The code alone would blame the arguments of the call.
    if (error.number === SA_AIS_ERR_INVALID_PARAM) warn(`SA_AIS_ERR_INVALID_PARAM: ${error.message}`)
    return error.number
  }
  if (error instanceof TypeError || error instanceof RangeError) return SA_AIS_ERR_INVALID_PARAM
  return SA_AIS_ERR_LIBRARY
}

/**
 * Throws INIT: without the callback, the program would never hear of the result. Programs that were written for C have
 * null for those that they leave out.
 */
export function registered<Callback>(callback: Callback | undefined): NonNullable<Callback> {
  if (callback === undefined || callback === null) throw new SaError(SA_AIS_ERR_INIT)
  return callback
}

/** Objects by handle. No number is used twice in the life of the program, and none is 0. */
export class Handles<Kept> {
  static #last = 0n
  readonly #kept = new Map<bigint, Kept>()

  add(kept: Kept): bigint {
    const handle = ++Handles.#last
    this.#kept.set(handle, kept)
    return handle
  }

  /** Undefined for one that is unknown or closed. */
  find(handle: bigint): Kept | undefined {
    return this.#kept.get(handle)
  }

  /** The same. Throws BAD_HANDLE. */
  get(handle: bigint): Kept {
    const kept = this.find(handle)
    if (kept === undefined) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
    return kept
  }

  delete(handle: bigint): boolean {
    return this.#kept.delete(handle)
  }
}

/** In place of the file descriptor of C. */
export interface SaSelectionObject {
  /** Callbacks wait to be dispatched, or word that the connection is lost. */
  readonly pending: boolean
  /** Resolves when there are some, or when the service is finalized. Rejects with the reason of the signal. */
  wait(options?: { readonly signal?: AbortSignal }): Promise<void>
}

/** One that waits to be dispatched. */
export interface SaCallback {
  readonly run: () => void
}

/** One initialization of a service. */
export class SaSession {
  readonly #callbacks = new WaitQueue<SaCallback>()
  #isOver = false
  #isLost = false
  #waiting: (() => void)[] = []
  /** What is undone when the program finalizes the service, the latest first. */
  readonly #closers: (() => void | Promise<void>)[] = []

  get selectionObject(): SaSelectionObject {
    const isPending = () => this.#callbacks.size > 0 || (this.#isLost && !this.#isOver)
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

  /** Nothing more will come: the program is told by an error when it has dispatched what is there. */
  lose(): void {
    this.#isLost = true
    this.#wake()
  }

  /** Throws LIBRARY when the connection is lost. */
  checkConnected(): void {
    if (this.#isLost) throw new SaError(SA_AIS_ERR_LIBRARY)
  }

  /** The callback runs when the program dispatches it. */
  later(run: () => void): SaCallback {
    const callback = { run }
    if (!this.#isOver) {
      this.#callbacks.add(callback)
      this.#wake()
    }
    return callback
  }

  /** There is nothing left to tell. */
  withdraw(callback: SaCallback): void {
    this.#callbacks.delete(callback)
  }

  onFinalize(close: () => void | Promise<void>): void {
    this.#closers.push(close)
  }

  /** LIBRARY when the connection is lost. Rejects with what a callback throws. The others run with the next call. */
  async dispatch(flags: SaDispatchFlagsT): Promise<SaAisErrorT> {
    if (flags === SA_DISPATCH_ONE && this.#callbacks.size > 0) {
      this.#runNext()
      return SA_AIS_OK
    }
    for (;;) {
      // A callback may finalize the service: what waits is void then.
      while (this.#callbacks.size > 0) this.#runNext()
      if (this.#isOver) return SA_AIS_OK
      if (this.#isLost) return SA_AIS_ERR_LIBRARY
      if (flags !== SA_DISPATCH_BLOCKING) return SA_AIS_OK
      await this.#changed()
    }
  }

  async finalize(): Promise<void> {
    this.#isOver = true
    for (const callback of this.#callbacks) this.withdraw(callback)
    this.#wake()
    for (const close of this.#closers.splice(0).reverse()) await close()
  }

  #runNext(): void {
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
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

/** One service: its initializations. */
export class SaService<Session extends SaSession> {
  readonly #supported: SaVersionT
  readonly #sessions = new Handles<Session>()

  constructor(supported: SaVersionT) {
    this.#supported = supported
  }

  /** `create` may reject: then the program can try again. */
  async initialize(
    version: SaVersionT | undefined,
    create: () => Session | Promise<Session>,
  ): Promise<{ rc: SaAisErrorT; handle?: bigint; version?: SaVersionT }> {
    if (version === undefined || version === null) return { rc: SA_AIS_ERR_INVALID_PARAM }
    const { releaseCode, majorVersion } = this.#supported
    const isSupported = version.releaseCode === releaseCode && version.majorVersion <= majorVersion
    if (!isSupported) return { rc: SA_AIS_ERR_VERSION, version: this.#supported }
    try {
      return { rc: SA_AIS_OK, handle: this.#sessions.add(await create()), version: this.#supported }
    } catch (error) {
      return { rc: error instanceof SaError ? error.rc : SA_AIS_ERR_TRY_AGAIN, version: this.#supported }
    }
  }

  /** Throws BAD_HANDLE. */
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
      await session.finalize()
      return {}
    })
  }
}

/** Throws INVALID_PARAM for a negative time. Undefined for one without end. */
export function msOf(time: SaTimeT): number | undefined {
  if (time < 0n) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  const ms = Number(time / NANOSECONDS_PER_MS)
  // A time of less than a millisecond is some time, too.
  return ms > 2 ** 31 - 1 ? undefined : Math.max(ms, time > 0n ? 1 : 0)
}

/** How long to wait, as `msOf` has it. Throws TIMEOUT for no time at all. */
export function waitMsOf(timeout: SaTimeT): number | undefined {
  const ms = msOf(timeout)
  if (ms === 0) throw new SaError(SA_AIS_ERR_TIMEOUT)
  // Never early: the parts of a millisecond count, too.
  return ms === undefined ? undefined : ms + 1
}

/** Rejects with TIMEOUT after that time. Undefined: never. */
export async function within<Result>(ms: number | undefined, result: Promise<Result>): Promise<Result> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = startTimer(ms, () => reject(new SaError(SA_AIS_ERR_TIMEOUT)))
  })
  try {
    return await Promise.race([result, late])
  } finally {
    clearTimeout(timer)
  }
}

/**
 * The first bytes of a program's buffer, as many as it says, or all. Throws INVALID_PARAM for more than there are. A
 * buffer that is left out is empty, as in C.
 */
export function dataOf(buffer: Uint8Array | undefined, size?: SaSizeT): Uint8Array {
  const data = buffer ?? new Uint8Array()
  const isSize = size === undefined || (Number.isSafeInteger(size) && size >= 0 && size <= data.length)
  if (!(data instanceof Uint8Array) || !isSize) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  // `slice` of a Buffer would copy nothing.
  return new Uint8Array(data.buffer, data.byteOffset, size ?? data.length)
}

/** Throws INVALID_PARAM for what is no number, BAD_FLAGS for a flag that is not among the known ones. */
export function checkSaFlags(flags: number, known: number): void {
  if (!Number.isInteger(flags)) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  // Bits beyond the 32nd are lost by `&`, so they make a difference, too.
  if ((flags & known) !== flags) throw new SaError(SA_AIS_ERR_BAD_FLAGS)
}

const TRACK_CHANGES = SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY

/** The same for SA_TRACK_*: at least one, and only one kind of changes. */
export function checkTrackFlags(flags: number): void {
  checkSaFlags(flags, SA_TRACK_CURRENT | TRACK_CHANGES)
  if (flags === 0 || (flags & TRACK_CHANGES) === TRACK_CHANGES) throw new SaError(SA_AIS_ERR_BAD_FLAGS)
}

/** In place of the memory that a C program gives. */
export interface SaNotificationRoom {
  /** Without it there is room for all. */
  readonly numberOfItems?: number
}

/** How much fits there. Undefined: the program has none. Throws INVALID_PARAM if nothing fits. */
export function roomIn(buffer: SaNotificationRoom | undefined): number | undefined {
  if (buffer === undefined || buffer === null) return undefined
  const room = buffer.numberOfItems ?? Number.POSITIVE_INFINITY
  const isRoom = typeof buffer === 'object' && room > 0 && (Number.isInteger(room) || room === Number.POSITIVE_INFINITY)
  if (!isRoom) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  return room
}

/** Throws INVALID_PARAM for an empty name or what is no text, NAME_TOO_LONG for one that C could not express. */
export function checkSaName(name: string): void {
  // Half of a character would be another text on the other side.
  const isText = typeof name === 'string' && name !== '' && !/\p{Surrogate}/u.test(name)
  if (!isText) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  const length = new TextEncoder().encode(name).length
  if (length > SA_MAX_NAME_LENGTH) throw new SaError(SA_AIS_ERR_NAME_TOO_LONG)
}
