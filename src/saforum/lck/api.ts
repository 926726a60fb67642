// The lock service of the SA Forum, B.03.01, under the names of its C header saLck.h (spec: ais 7). In: calls. Out:
// results, and callbacks that the client dispatches. Must not know: how the nodes agree (see replica.ts).

import type { ClusterHandle } from '../../connection/core/handle.js'
import { isMapUnsupported } from '../../connection/core/nodelist/node-keys.js'
import {
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_OK,
  SA_TIME_END,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaInvocationT,
  type SaNameT,
  type SaSizeT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import { callingClient, callingSignal } from '../common/client.js'
import { acquireCluster, endingWith } from '../common/cluster.js'
import {
  checkSaFlags,
  checkSaName,
  codeOf,
  Handles,
  msOf,
  registered,
  resultOf,
  type SaCallback,
  SaError,
  type SaSelectionObject,
  SaService,
  SaSession,
  waitMsOf,
} from '../common/session.js'
import { warn } from '../common/warnings.js'
import { callingProcess, type SaProcess } from '../fencing/process.js'
import { HeldLocks } from './held.js'
import type { LckLock } from './locks.js'
import { type LckState, type LckUser, lckStateOf, type OpenedLck, type WantedLck, wantedLck } from './replica.js'
import { type LckAnswer, MAX_LCK_LOCKS } from './state.js'

/** A handle of the lock service, from `saLckInitialize`. */
export type SaLckHandleT = bigint
/** A handle of an open lock resource, from `saLckResourceOpen`. */
export type SaLckResourceHandleT = bigint
/** Identifies a held or requested lock, for `saLckResourceUnlock`. */
export type SaLckLockIdT = bigint
/** An unsigned 64-bit value that is passed to the holders that block a request. */
export type SaLckWaiterSignalT = bigint
/** `SA_LCK_RESOURCE_CREATE`, or 0. */
export type SaLckResourceOpenFlagsT = number
/** A combination of `SA_LCK_LOCK_NO_QUEUE` and `SA_LCK_LOCK_ORPHAN`, or 0. */
export type SaLckLockFlagsT = number
/** The optional features that `saLckOptionCheck` reports: a combination of the `SA_LCK_OPT_` flags. */
export type SaLckOptionsT = number

/** Open flag: create the resource if it does not exist. */
export const SA_LCK_RESOURCE_CREATE = 0x1

/** Lock flag: do not wait if the lock cannot be granted at once. */
export const SA_LCK_LOCK_NO_QUEUE = 0x1
/** Lock flag: if the holder dies or is partitioned, the lock remains held until `saLckLockPurge`. */
export const SA_LCK_LOCK_ORPHAN = 0x2

/** Optional feature: `SA_LCK_LOCK_ORPHAN` is supported. */
export const SA_LCK_OPT_ORPHAN_LOCKS = 0x1
/** Optional feature: deadlocks are reported as `SA_LCK_LOCK_DEADLOCK`. */
export const SA_LCK_OPT_DEADLOCK_DETECTION = 0x2

/** Lock mode: shared (protected read). */
export const SA_LCK_PR_LOCK_MODE = 1
/** Lock mode: exclusive. */
export const SA_LCK_EX_LOCK_MODE = 2
/** Whether a lock is shared or exclusive. */
export type SaLckLockModeT = typeof SA_LCK_PR_LOCK_MODE | typeof SA_LCK_EX_LOCK_MODE

/** Lock status: the lock is held. */
export const SA_LCK_LOCK_GRANTED = 1
/** Lock status: refused, because waiting would cause a deadlock. */
export const SA_LCK_LOCK_DEADLOCK = 2
/** Lock status: refused, because the request would have to wait, and has `SA_LCK_LOCK_NO_QUEUE`. */
export const SA_LCK_LOCK_NOT_QUEUED = 3
/** Lock status: only orphaned locks block the request. See `saLckLockPurge`. */
export const SA_LCK_LOCK_ORPHANED = 4
/** A lock status that is not used: too many locks cause `SA_AIS_ERR_NO_RESOURCES`. */
export const SA_LCK_LOCK_NO_MORE = 5
/** Lock status: refused, because it is a second exclusive lock through the same handle. */
export const SA_LCK_LOCK_DUPLICATE_EX = 6
/** The outcome of a lock request. Only `SA_LCK_LOCK_GRANTED` means that the lock is held. */
export type SaLckLockStatusT = 1 | 2 | 3 | 4 | 5 | 6

/** Limit id: the number of locks. */
export const SA_LCK_MAX_NUM_LOCKS_ID = 1
/** Selects the limit that `saLckLimitGet` returns. */
export type SaLckLimitIdT = typeof SA_LCK_MAX_NUM_LOCKS_ID

/** The callbacks for `saLckInitialize`: the results of asynchronous calls, and notices of waiting requests. */
export interface SaLckCallbacksT {
  /** The handle is undefined if the resource could not be opened. */
  readonly saLckResourceOpenCallback?: (
    invocation: SaInvocationT,
    lockResourceHandle: SaLckResourceHandleT | undefined,
    error: SaAisErrorT,
  ) => void
  /** The status is undefined after an error. */
  readonly saLckLockGrantCallback?: (
    invocation: SaInvocationT,
    lockStatus: SaLckLockStatusT | undefined,
    error: SaAisErrorT,
  ) => void
  readonly saLckLockWaiterCallback?: (
    waiterSignal: SaLckWaiterSignalT,
    lockId: SaLckLockIdT,
    modeHeld: SaLckLockModeT,
    modeRequested: SaLckLockModeT,
  ) => void
  readonly saLckResourceUnlockCallback?: (invocation: SaInvocationT, error: SaAisErrorT) => void
}

interface LckResult {
  readonly lockId?: SaLckLockIdT
  readonly lockStatus: SaLckLockStatusT
}

const MAX_SIGNAL = 2n ** 64n - 1n
const STATUS: Partial<Record<LckAnswer, SaLckLockStatusT>> = {
  granted: SA_LCK_LOCK_GRANTED,
  deadlock: SA_LCK_LOCK_DEADLOCK,
  'not queued': SA_LCK_LOCK_NOT_QUEUED,
  orphaned: SA_LCK_LOCK_ORPHANED,
  duplicate: SA_LCK_LOCK_DUPLICATE_EX,
}

class LckSession extends SaSession {
  readonly callbacks: SaLckCallbacksT
  readonly state: LckState
  readonly user: LckUser
  /** The open resources, each with its queued grant and waiter callbacks. */
  readonly #handles = new Map<OpenedLck, { readonly handle: SaLckResourceHandleT; readonly queued: Set<SaCallback> }>()

  constructor(
    callbacks: SaLckCallbacksT,
    state: LckState,
    process: SaProcess,
    orphansOnClose: boolean,
    release: () => Promise<void>,
  ) {
    super()
    this.onFinalize(release)
    this.callbacks = callbacks
    this.state = state
    const { saLckLockWaiterCallback: tell } = callbacks
    this.user = state.connect({
      held: new HeldLocks(this, state, process),
      orphansOnClose,
      blocked:
        tell &&
        (({ id, wish, opened }: WantedLck, waiter: LckLock) =>
          this.laterFor(opened, () => tell(waiter.signal, id, modeOf(wish), modeOf(waiter)))),
    })
    sessions.set(this.user, this)
    this.onFinalize(() => {
      for (const { handle } of this.#handles.values()) resources.delete(handle)
      return state.close([...this.user.opened])
    })
  }

  async open(name: SaNameT, flags: SaLckResourceOpenFlagsT, waitMs?: number): Promise<SaLckResourceHandleT> {
    const opened = await this.state.open(this.user, name, (flags & SA_LCK_RESOURCE_CREATE) !== 0, waitMs)
    const handle = resources.add({ session: this, opened }, this.client)
    this.#handles.set(opened, { handle, queued: new Set() })
    return handle
  }

  /** Like `later`, but closing the resource cancels the callback, because the lock that it reports is gone. */
  laterFor(opened: OpenedLck, run: () => void): void {
    const queued = this.#handles.get(opened)?.queued
    if (queued === undefined) return
    const callback = this.later(() => {
      queued.delete(callback)
      run()
    })
    queued.add(callback)
  }

  async close(opened: OpenedLck): Promise<void> {
    const { handle, queued } = this.#handles.get(opened)!
    for (const callback of queued) this.withdraw(callback)
    resources.delete(handle)
    this.#handles.delete(opened)
    await this.state.close([opened])
  }
}

const LCK = new SaService<LckSession>({ releaseCode: 'B', majorVersion: 3, minorVersion: 1 })
const sessions = new WeakMap<LckUser, LckSession>()
const resources = new Handles<{ readonly session: LckSession; readonly opened: OpenedLck }>()

/**
 * Opens the lock service (LCK), version B.03.01. See `saLckResourceOpen` for an example. For new applications,
 * `cluster.lock()` is easier to use, and has fencing tokens.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version, or `SA_AIS_ERR_TRY_AGAIN` if the service is not
 *   available yet.
 */
export async function saLckInitialize(
  lckCallbacks: SaLckCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; lckHandle?: SaLckHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await LCK.initialize(version, async () => {
    const client = callingClient()
    const process = callingProcess()
    const { cluster, release } = await acquireCluster(true)
    const orphansOnClose = await readOrphansOnClose(cluster).catch(async error => {
      await release()
      throw error
    })
    const state = client === undefined ? lckStateOf(cluster) : lckStateOf(cluster).of(client)
    // A majority of the nodes must hold a replica, even if their clients use no lock.
    state.replica.keepRunning()
    return endingWith(cluster, new LckSession(lckCallbacks ?? {}, state, process, orphansOnClose, release))
  })
  return handle === undefined ? result : { ...result, lckHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saLckSelectionObjectGet(
  lckHandle: SaLckHandleT,
): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
  return LCK.selectionObject(lckHandle)
}

/** Returns the optional features of the lock service. Orphan locks and deadlock detection are both supported. */
export function saLckOptionCheck(lckHandle: SaLckHandleT): Promise<{ rc: SaAisErrorT; lckOptions?: SaLckOptionsT }> {
  return resultOf(() => {
    LCK.get(lckHandle)
    return { lckOptions: SA_LCK_OPT_ORPHAN_LOCKS | SA_LCK_OPT_DEADLOCK_DETECTION }
  })
}

/**
 * Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. After a lock is lost, it returns
 * `SA_AIS_ERR_LIBRARY`.
 */
export function saLckDispatch(lckHandle: SaLckHandleT, dispatchFlags: SaDispatchFlagsT): Promise<{ rc: SaAisErrorT }> {
  return LCK.dispatch(lckHandle, dispatchFlags)
}

/** Closes the handle and its resources, and releases their locks. See also `lock.orphan_on_close`. */
export function saLckFinalize(lckHandle: SaLckHandleT): Promise<{ rc: SaAisErrorT }> {
  return LCK.finalize(lckHandle)
}

/**
 * Opens or creates a resource, on which locks can be requested. A process loses its locks when its host is partitioned
 * or paused. It then cannot overwrite the checkpoints of the next holder, but other data is not protected.
 *
 * @returns In `rc`: `SA_AIS_ERR_NOT_EXIST` for a missing resource without the CREATE flag, or `SA_AIS_ERR_TRY_AGAIN`
 *   without a majority.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const { lckHandle = 0n } = await sa.saLckInitialize({}, { releaseCode: 'B', majorVersion: 3, minorVersion: 1 })
 * const { lockResourceHandle = 0n } = await sa.saLckResourceOpen(lckHandle, 'printer', sa.SA_LCK_RESOURCE_CREATE)
 * const { lockStatus, lockId = 0n } = await sa.saLckResourceLock(lockResourceHandle, sa.SA_LCK_EX_LOCK_MODE, 0, 0n)
 * if (lockStatus === sa.SA_LCK_LOCK_GRANTED) {
 *   console.log('printing')
 *   await sa.saLckResourceUnlock(lockId)
 * }
 * ```
 */
export function saLckResourceOpen(
  lckHandle: SaLckHandleT,
  lockResourceName: SaNameT,
  resourceFlags: SaLckResourceOpenFlagsT,
  timeout: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT; lockResourceHandle?: SaLckResourceHandleT }> {
  return resultOf(async () => {
    checkSaName(lockResourceName)
    checkSaFlags(resourceFlags, SA_LCK_RESOURCE_CREATE)
    const waitMs = waitMsOf(timeout)
    return { lockResourceHandle: await LCK.get(lckHandle).open(lockResourceName, resourceFlags, waitMs) }
  })
}

/** Opens a resource, and passes the handle to `saLckResourceOpenCallback`. */
export function saLckResourceOpenAsync(
  lckHandle: SaLckHandleT,
  invocation: SaInvocationT,
  lockResourceName: SaNameT,
  resourceFlags: SaLckResourceOpenFlagsT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    checkSaName(lockResourceName)
    checkSaFlags(resourceFlags, SA_LCK_RESOURCE_CREATE)
    const session = LCK.get(lckHandle)
    const callback = registered(session.callbacks.saLckResourceOpenCallback)
    session.open(lockResourceName, resourceFlags).then(
      handle => session.later(() => callback(invocation, handle, SA_AIS_OK)),
      error => session.later(() => callback(invocation, undefined, codeOf(error))),
    )
    return {}
  })
}

/**
 * Closes the handle, releases all locks that were acquired through it, and cancels their grant and waiter callbacks.
 * See also `lock.orphan_on_close`.
 */
export function saLckResourceClose(lockResourceHandle: SaLckResourceHandleT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const { session, opened } = resources.get(lockResourceHandle)
    await session.close(opened)
    return {}
  })
}

/**
 * Requests a lock, and waits for it. The lock is held, and `lockId` is set, only if `lockStatus` is
 * SA_LCK_LOCK_GRANTED.
 */
export function saLckResourceLock(
  lockResourceHandle: SaLckResourceHandleT,
  lockMode: SaLckLockModeT,
  lockFlags: SaLckLockFlagsT,
  waiterSignal: SaLckWaiterSignalT,
  timeout: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT; lockId?: SaLckLockIdT; lockStatus?: SaLckLockStatusT }> {
  return resultOf(() => {
    checkLock(lockMode, lockFlags, waiterSignal)
    const waitMs = msOf(timeout)
    const lock = want(lockResourceHandle, lockMode, lockFlags, waiterSignal)
    callingSignal()?.addEventListener('abort', () => saLckResourceUnlock(lock.id))
    return granted(lock, waitMs)
  })
}

/**
 * Requests a lock without waiting. Returns a `lockId` with which the request can be cancelled. The status is passed to
 * `saLckLockGrantCallback`.
 */
export function saLckResourceLockAsync(
  lockResourceHandle: SaLckResourceHandleT,
  invocation: SaInvocationT,
  lockMode: SaLckLockModeT,
  lockFlags: SaLckLockFlagsT,
  waiterSignal: SaLckWaiterSignalT,
): Promise<{ rc: SaAisErrorT; lockId?: SaLckLockIdT }> {
  return resultOf(() => {
    checkLock(lockMode, lockFlags, waiterSignal)
    const { session, opened } = resources.get(lockResourceHandle)
    const callback = registered(session.callbacks.saLckLockGrantCallback)
    const lock = want(lockResourceHandle, lockMode, lockFlags, waiterSignal)
    granted(lock, undefined).then(
      ({ lockStatus }) => session.laterFor(opened, () => callback(invocation, lockStatus, SA_AIS_OK)),
      error => session.laterFor(opened, () => callback(invocation, undefined, codeOf(error))),
    )
    return { lockId: lock.id }
  })
}

/** Releases a lock, or cancels a waiting request, whose caller then gets SA_AIS_ERR_INTERRUPT. */
export function saLckResourceUnlock(
  lockId: SaLckLockIdT,
  timeout: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const waitMs = waitMsOf(timeout)
    const lock = wantedLck(lockId)
    await lock.state.unlock(lock, waitMs)
    return {}
  })
}

/** Like `saLckResourceUnlock`, but passes the result to `saLckResourceUnlockCallback`. */
export function saLckResourceUnlockAsync(
  invocation: SaInvocationT,
  lockId: SaLckLockIdT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    const lock = wantedLck(lockId)
    const session = sessions.get(lock.opened.user)!
    const callback = registered(session.callbacks.saLckResourceUnlockCallback)
    lock.state.unlock(lock).then(
      () => session.later(() => callback(invocation, SA_AIS_OK)),
      error => session.later(() => callback(invocation, codeOf(error))),
    )
    return {}
  })
}

/** Releases the resource's orphaned locks, whose holders have exited. */
export function saLckLockPurge(lockResourceHandle: SaLckResourceHandleT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const { session, opened } = resources.get(lockResourceHandle)
    await session.state.purge(opened)
    return {}
  })
}

/** Returns a limit of the lock service. */
export function saLckLimitGet(
  lckHandle: SaLckHandleT,
  limitId: SaLckLimitIdT,
): Promise<{ rc: SaAisErrorT; limitValue?: SaSizeT }> {
  return resultOf(() => {
    if (limitId !== SA_LCK_MAX_NUM_LOCKS_ID) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    LCK.get(lckHandle)
    return { limitValue: MAX_LCK_LOCKS }
  })
}

function checkLock(mode: SaLckLockModeT, flags: SaLckLockFlagsT, signal: SaLckWaiterSignalT): void {
  const isMode = mode === SA_LCK_PR_LOCK_MODE || mode === SA_LCK_EX_LOCK_MODE
  const isSignal = typeof signal === 'bigint' && signal >= 0n && signal <= MAX_SIGNAL
  if (!isMode || !isSignal) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  checkSaFlags(flags, SA_LCK_LOCK_NO_QUEUE | SA_LCK_LOCK_ORPHAN)
}

function want(
  handle: SaLckResourceHandleT,
  mode: SaLckLockModeT,
  flags: SaLckLockFlagsT,
  signal: SaLckWaiterSignalT,
): WantedLck {
  const { session, opened } = resources.get(handle)
  return session.state.want(opened, {
    isExclusive: mode === SA_LCK_EX_LOCK_MODE,
    isOrphanable: (flags & SA_LCK_LOCK_ORPHAN) !== 0,
    isQueued: (flags & SA_LCK_LOCK_NO_QUEUE) === 0,
    signal,
  })
}

async function granted(lock: WantedLck, waitMs: number | undefined): Promise<LckResult> {
  const lockStatus = STATUS[await lock.state.granted(lock, waitMs)]
  if (lockStatus === undefined) throw new SaError(SA_AIS_ERR_TIMEOUT)
  return lockStatus === SA_LCK_LOCK_GRANTED ? { lockId: lock.id, lockStatus } : { lockStatus }
}

function modeOf({ isExclusive }: Pick<LckLock, 'isExclusive'>): SaLckLockModeT {
  return isExclusive ? SA_LCK_EX_LOCK_MODE : SA_LCK_PR_LOCK_MODE
}

// The setting of the lock service in corosync.conf.

const ORPHAN_KEY = 'lock.orphan_on_close'

/** Rejects if the key cannot be read or is invalid, because the default would release locks. */
async function readOrphansOnClose({ cmap }: ClusterHandle): Promise<boolean> {
  const entry = await cmap.get(ORPHAN_KEY).catch(error => (isMapUnsupported(error) ? undefined : Promise.reject(error)))
  const value = entry?.value ?? 'no'
  if (value === 'yes' || value === 'no') return value === 'yes'
  // A C daemon does not validate the key.
  warn(`${ORPHAN_KEY} must be yes or no, not '${value}'`)
  throw new SaError(SA_AIS_ERR_INVALID_PARAM)
}
