// Reports input that the library cannot honor: unknown options, surplus arguments, and values that JSON changes. In: a
// description of the mistake. Out: a TypeError or, with `strict: false`, one process warning for each distinct one.

import { escapeControls } from '../../../base/printable.js'
import { ArgumentError } from './arguments.js'

/** The `strict` option of `startNode` and `connect`. ClusterContext implements this interface. */
export interface Strictness {
  readonly isStrict: boolean
  /** True if `strict: false` would allow the input. The error then says so. */
  readonly hasStrictOption?: boolean
}

export function strictnessOf(options: { readonly strict?: boolean | undefined } | undefined): Strictness {
  return { isStrict: options?.strict !== false, hasStrictOption: true }
}

/** Always warns, regardless of the `strict` option. */
export const LENIENT: Strictness = { isStrict: false }

/** Always throws a TypeError, regardless of the `strict` option. */
export const STRICT: Strictness = { isStrict: true }

/** The maximum number of distinct warnings per code. Field names may come from data, so nothing else limits them. */
export const INPUT_WARNINGS_MAX = 256

const OPT_OUT = ' To get only a warning, add strict: false to the options of the node or client.'

const reported = {
  COROSYNC_UNKNOWN_OPTION: new Set<string>(),
  COROSYNC_LOSSY_VALUE: new Set<string>(),
  COROSYNC_SURPLUS_ARGUMENT: new Set<string>(),
}

/** Warns once per `key`, or throws in strict mode. `describe` builds the message, and is called only when needed. */
export function reportIgnored(
  code: keyof typeof reported,
  key: string,
  strictness: Strictness,
  describe: () => string,
): void {
  if (strictness.isStrict)
    throw new ArgumentError(escapeControls(describe()) + (strictness.hasStrictOption ? OPT_OUT : ''))
  const keys = reported[code]
  if (keys.size === INPUT_WARNINGS_MAX || keys.has(key)) return
  keys.add(key)
  const last = keys.size === INPUT_WARNINGS_MAX ? ' Further warnings of this kind are suppressed.' : ''
  process.emitWarning(`${escapeControls(describe())}${last}`, { type: 'CorosyncWarning', code })
}
