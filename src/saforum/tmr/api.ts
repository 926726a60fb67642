// The timer service of the SA Forum, A.01.01, under the names of its C header saTmr.h (spec: ais 8). Timers are local
// to the process. In: calls. Out: results, and callbacks that the client dispatches.

import {
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NOT_EXIST,
  SA_TIME_ONE_MILLISECOND,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import {
  Handles,
  registered,
  resultOf,
  type SaCallback,
  SaError,
  type SaSelectionObject,
  SaService,
  SaSession,
} from '../common/session.js'
import { ProgramTimers, type TimerPlan } from './state.js'

/** A handle of the timer service, from `saTmrInitialize`. */
export type SaTmrHandleT = bigint
/** Identifies a timer that `saTmrTimerStart` has started. */
export type SaTmrTimerIdT = bigint

/** Timer type: the first expiration is a time of day. */
export const SA_TIME_ABSOLUTE = 1
/** Timer type: the first expiration is a duration from now. */
export const SA_TIME_DURATION = 2
/** Whether a timer's first expiration is a time of day or a duration. */
export type SaTmrTimeTypeT = typeof SA_TIME_ABSOLUTE | typeof SA_TIME_DURATION

/** When a timer first expires, and how often it repeats. */
export interface SaTmrTimerAttributesT {
  readonly type: SaTmrTimeTypeT
  readonly initialExpirationTime: SaTimeT
  /** The timer's period; 0 for a one-shot timer. */
  readonly timerPeriodDuration: SaTimeT
}

/** The callback for `saTmrInitialize`, which `saTmrTimerStart` needs. */
export interface SaTmrCallbacksT {
  readonly saTmrTimerExpiredCallback?: (timerId: SaTmrTimerIdT, timerData: unknown, expirationCount: number) => void
}

interface StartedTimer {
  readonly data: unknown
  attributes: SaTmrTimerAttributesT
  /** The expiration callbacks that the client has not dispatched yet. */
  readonly untold: Set<SaCallback>
}

const MS = Number(SA_TIME_ONE_MILLISECOND)
/** The longest delay that setTimeout accepts. Longer timers are re-armed in steps. */
const MAX_TIMER_MS = 2 ** 31 - 1

/** The time of day in nanoseconds. */
const timeOfDay = (): SaTimeT => BigInt(Date.now()) * SA_TIME_ONE_MILLISECOND

class TimerSession extends SaSession {
  readonly #callbacks: SaTmrCallbacksT
  readonly #table = new ProgramTimers()
  readonly #timers = new Map<SaTmrTimerIdT, StartedTimer>()
  #alarm: NodeJS.Timeout | undefined

  constructor(callbacks: SaTmrCallbacksT) {
    super()
    this.#callbacks = callbacks
    this.onFinalize(() => {
      clearTimeout(this.#alarm)
      for (const id of this.#timers.keys()) timerIds.delete(id)
    })
  }

  start(plan: TimerPlan, attributes: SaTmrTimerAttributesT, data: unknown): SaTmrTimerIdT {
    registered(this.#callbacks.saTmrTimerExpiredCallback)
    const id = timerIds.add(undefined, this.client)
    this.#timers.set(id, { data, attributes: { ...attributes }, untold: new Set() })
    this.#table.start(id, plan)
    this.#setAlarm()
    return id
  }

  reschedule(id: SaTmrTimerIdT, attributes: SaTmrTimerAttributesT): void {
    const timer = this.get(id)
    const plan = planOf(attributes)
    // Rescheduling cannot change a periodic timer into a one-shot timer, or the reverse.
    const wasPeriodic = timer.attributes.timerPeriodDuration > 0n
    if (plan.period > 0 !== wasPeriodic) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    timer.attributes = { ...attributes }
    this.#table.reschedule(id, plan)
    this.#setAlarm()
  }

  cancel(id: SaTmrTimerIdT): unknown {
    const { data, untold } = this.get(id)
    for (const callback of untold) this.withdraw(callback)
    this.#timers.delete(id)
    timerIds.delete(id)
    this.#table.cancel(id)
    this.#setAlarm()
    return data
  }

  skip(id: SaTmrTimerIdT): void {
    if (!this.#table.skip(id)) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  }

  remaining(id: SaTmrTimerIdT): SaTimeT {
    this.get(id)
    return BigInt(Math.round((this.#table.remaining(id, performance.now()) ?? 0) * MS))
  }

  get(id: SaTmrTimerIdT): StartedTimer {
    const timer = this.#timers.get(id)
    if (timer === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return timer
  }

  #setAlarm(): void {
    clearTimeout(this.#alarm)
    const wait = this.#table.nextDeadline - performance.now()
    if (wait === Number.POSITIVE_INFINITY || this.hasOverflowed) return
    this.#alarm = setTimeout(() => this.#expire(), Math.min(Math.max(0, Math.ceil(wait)), MAX_TIMER_MS))
  }

  #expire(): void {
    for (const { id, count } of this.#table.expire(performance.now())) {
      const { data, untold } = this.get(id)
      const callback = this.later(() => {
        untold.delete(callback)
        this.#callbacks.saTmrTimerExpiredCallback?.(id, data, count)
      })
      untold.add(callback)
    }
    this.#setAlarm()
  }
}

const TMR = new SaService<TimerSession>({ releaseCode: 'A', majorVersion: 1, minorVersion: 1 })
const timerIds = new Handles<undefined>()

function planOf({ type, initialExpirationTime, timerPeriodDuration }: SaTmrTimerAttributesT): TimerPlan {
  const areTimes = [initialExpirationTime, timerPeriodDuration].every(time => typeof time === 'bigint')
  const isKnown = areTimes && (type === SA_TIME_ABSOLUTE || type === SA_TIME_DURATION)
  const wait = type === SA_TIME_ABSOLUTE ? initialExpirationTime - timeOfDay() : initialExpirationTime
  if (!isKnown || wait < 0n || timerPeriodDuration < 0n) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  return { at: performance.now() + Number(wait) / MS, period: Number(timerPeriodDuration) / MS }
}

/**
 * Opens the timer service (TMR), version A.01.01. Its timers are local to this process. The handle is returned under
 * two names: that of the openais C header, and that of the specification.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const callbacks = { saTmrTimerExpiredCallback: () => console.log('tick') }
 * const version = { releaseCode: 'A', majorVersion: 1, minorVersion: 1 }
 * const { timerHandle = 0n } = await sa.saTmrInitialize(callbacks, version)
 * await sa.saTmrTimerStart(timerHandle, {
 *   type: sa.SA_TIME_DURATION,
 *   initialExpirationTime: sa.SA_TIME_ONE_SECOND,
 *   timerPeriodDuration: sa.SA_TIME_ONE_SECOND,
 * })
 * await sa.saTmrDispatch(timerHandle, sa.SA_DISPATCH_BLOCKING)
 * ```
 */
export async function saTmrInitialize(
  timerCallbacks: SaTmrCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; tmrHandle?: SaTmrHandleT; timerHandle?: SaTmrHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await TMR.initialize(version, () => new TimerSession(timerCallbacks ?? {}))
  return handle === undefined ? result : { ...result, tmrHandle: handle, timerHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saTmrSelectionObjectGet(
  timerHandle: SaTmrHandleT,
): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
  return TMR.selectionObject(timerHandle)
}

/** Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. */
export function saTmrDispatch(
  timerHandle: SaTmrHandleT,
  dispatchFlags: SaDispatchFlagsT,
): Promise<{ rc: SaAisErrorT }> {
  return TMR.dispatch(timerHandle, dispatchFlags)
}

/** Closes the handle, and cancels its timers. */
export function saTmrFinalize(timerHandle: SaTmrHandleT): Promise<{ rc: SaAisErrorT }> {
  return TMR.finalize(timerHandle)
}

/** Starts a timer. `timerData` is passed to the callback, and returned by `saTmrTimerCancel`. */
export function saTmrTimerStart(
  timerHandle: SaTmrHandleT,
  timerAttributes: SaTmrTimerAttributesT,
  timerData?: unknown,
): Promise<{ rc: SaAisErrorT; timerId?: SaTmrTimerIdT; callTime?: SaTimeT }> {
  return resultOf(() => {
    const plan = planOf(timerAttributes)
    const timerId = TMR.get(timerHandle).start(plan, timerAttributes, timerData)
    return { timerId, callTime: timeOfDay() }
  })
}

/** Changes the times of a timer. A periodic timer cannot become a one-shot timer, or the reverse. */
export function saTmrTimerReschedule(
  timerHandle: SaTmrHandleT,
  timerId: SaTmrTimerIdT,
  timerAttributes: SaTmrTimerAttributesT,
): Promise<{ rc: SaAisErrorT; callTime?: SaTimeT }> {
  return resultOf(() => {
    TMR.get(timerHandle).reschedule(timerId, timerAttributes)
    return { callTime: timeOfDay() }
  })
}

/** Cancels a timer and its queued callbacks, and returns its `timerData`. */
export function saTmrTimerCancel(
  timerHandle: SaTmrHandleT,
  timerId: SaTmrTimerIdT,
): Promise<{ rc: SaAisErrorT; timerData?: unknown }> {
  return resultOf(() => ({ timerData: TMR.get(timerHandle).cancel(timerId) }))
}

/** Skips the callback for the next expiration, which is still counted. */
export function saTmrPeriodicTimerSkip(
  timerHandle: SaTmrHandleT,
  timerId: SaTmrTimerIdT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    TMR.get(timerHandle).skip(timerId)
    return {}
  })
}

/** Returns the time until the timer's next expiration. */
export function saTmrTimerRemainingTimeGet(
  timerHandle: SaTmrHandleT,
  timerId: SaTmrTimerIdT,
): Promise<{ rc: SaAisErrorT; remainingTime?: SaTimeT }> {
  return resultOf(() => ({ remainingTime: TMR.get(timerHandle).remaining(timerId) }))
}

/** Returns the attributes with which the timer was started or last rescheduled. */
export function saTmrTimerAttributesGet(
  timerHandle: SaTmrHandleT,
  timerId: SaTmrTimerIdT,
): Promise<{ rc: SaAisErrorT; timerAttributes?: SaTmrTimerAttributesT }> {
  return resultOf(() => ({ timerAttributes: TMR.get(timerHandle).get(timerId).attributes }))
}

/** Returns the time of day, in nanoseconds since 1970. */
export function saTmrTimeGet(timerHandle: SaTmrHandleT): Promise<{ rc: SaAisErrorT; currentTime?: SaTimeT }> {
  return resultOf(() => {
    TMR.get(timerHandle)
    return { currentTime: timeOfDay() }
  })
}

/** Returns the resolution of the timers. */
export function saTmrClockTickGet(timerHandle: SaTmrHandleT): Promise<{ rc: SaAisErrorT; clockTick?: SaTimeT }> {
  return resultOf(() => {
    TMR.get(timerHandle)
    return { clockTick: SA_TIME_ONE_MILLISECOND }
  })
}
