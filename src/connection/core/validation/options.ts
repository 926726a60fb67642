// Checks of options objects. In: the object, and a check for each valid option. Out: a TypeError for a wrong value, and
// a report (ignored-input.ts) for each unknown field.

import { checkObject, describeValue } from './arguments.js'
import { reportIgnored, type Strictness } from './ignored-input.js'
import { nearestOption } from './nearest-option.js'

/** A warning lists the valid options only if there are at most this many. */
const LISTED_MAX = 12

/** A no-op check, for an option that accepts any value or is validated where it is used. */
export function unchecked(): void {}

/** A check for each option. The compiler rejects a list that lacks one. */
export type OptionChecks<Options> = {
  readonly [Name in keyof Options & string]: (name: string, value: unknown) => void
}

/**
 * Runs a check for each option that is given; `null` counts as not given. Any other field is reported as an unknown
 * option of `call`.
 */
export function checkOptions<Options extends object>(
  options: Options,
  checks: OptionChecks<NoInfer<Options>>,
  call: string,
  strictness: Strictness,
): void {
  checkKnownOptions(options, checks)
  for (const name in options) {
    if (!Object.hasOwn(checks, name)) reportUnknownOption(options, name, Object.keys(checks), call, strictness)
  }
  if (options instanceof Map || options instanceof Promise) {
    const describe = (): string => `The options of ${call} must be a plain object, not ${describeValue(options)}.`
    reportIgnored('COROSYNC_UNKNOWN_OPTION', call, strictness, describe)
  }
}

/** Validates the known options only, for a caller that reports unknown options itself. */
export function checkKnownOptions<Options extends object>(
  options: Options,
  checks: OptionChecks<NoInfer<Options>>,
): void {
  checkObject('options', options)
  for (const name in checks) {
    const value: unknown = options[name as keyof Options]
    if (value !== undefined && value !== null) checks[name as keyof typeof checks](name, value)
  }
}

/** Reports an unknown option without its value, which may be a secret. `advice` replaces the default suggestion. */
export function reportUnknownOption(
  options: object,
  name: string,
  valid: readonly string[],
  call: string,
  strictness: Strictness,
  advice?: string,
): void {
  // Read the descriptor, so that a getter of the application is not invoked.
  const field = Object.getOwnPropertyDescriptor(options, name)
  if (field?.writable !== undefined && field.value === undefined) return
  reportIgnored('COROSYNC_UNKNOWN_OPTION', `${call} ${name}`, strictness, () => {
    const effect = strictness.isStrict ? '' : ' is ignored'
    return `Unknown option ${describeValue(name)} of ${call}${effect}. ${advice ?? suggestion(name, valid)}`
  })
}

function suggestion(name: string, valid: readonly string[]): string {
  const nearest = nearestOption(name, valid)
  if (nearest === undefined) return 'It has no options.'
  if (nearest.isLikely) return `Did you mean '${nearest.name}'?`
  const others = valid.filter(other => other !== nearest.name)
  if (others.length === 0) return `The only valid option is '${nearest.name}'.`
  const list = others.length > LISTED_MAX ? '' : `; the others are ${others.join(', ')}`
  return `The nearest valid option is '${nearest.name}'${list}.`
}
