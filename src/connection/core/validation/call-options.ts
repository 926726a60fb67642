// The option that every call of a coordination service takes. In: the arguments of a call. Out: its signal.
// A method without other options also has an overload without this one, so that it stays valid as a callback.

import type { Strictness } from './ignored-input.js'
import { checkOptions } from './options.js'
import { checkSurplusArguments } from './surplus-arguments.js'
import { WAIT_CHECKS } from './wait-options.js'

/** The option that cancels a call, for example with `AbortSignal.timeout()`. */
export interface CallOptions {
  /**
   * Ends the call when it aborts. A read rejects with its reason. A write that was not sent is never applied, and its
   * error has `applied: 'no'`; one that was sent rejects with ResultUnknownError.
   *
   * In an embedded node, a write that waits for a majority counts as sent. `release`, `resign`, `fail` and `putBack`
   * still take effect after an abort; only the wait for them ends.
   */
  readonly signal?: AbortSignal | undefined
}

export const CALL_CHECKS = { signal: WAIT_CHECKS.signal }

/** For a call whose only option is `signal`. Any other argument is ignored, as when the method is a callback. */
export function signalIn(options: unknown, call: string, strictness: Strictness): AbortSignal | undefined {
  if (!isCallOptions(options)) return undefined
  checkOptions(options, CALL_CHECKS, call, strictness)
  return options.signal ?? undefined
}

/** The same for the argument after `parameters`. Any other is reported as surplus, with that advice. */
export function trailingSignal(
  call: string,
  given: ArrayLike<unknown>,
  parameters: readonly string[],
  strictness: Strictness,
  advice?: string,
): AbortSignal | undefined {
  const options = given[parameters.length]
  checkSurplusArguments(
    call,
    given,
    isCallOptions(options) ? [...parameters, 'options'] : parameters,
    strictness,
    advice,
  )
  return signalIn(options, call, strictness)
}

/** A lock or a job has a `signal` too, but not as its own property. */
function isCallOptions(value: unknown): value is CallOptions {
  if (typeof value !== 'object' || value === null) return false
  return Object.hasOwn(value, 'signal') || (value.constructor === Object && Object.keys(value).length === 0)
}
