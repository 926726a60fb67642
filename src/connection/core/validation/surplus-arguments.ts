// Finds arguments that a method does not take, such as the prefix in `map.clear('a')`. In: the arguments of a call.
// Out: a report (ignored-input.ts), which never shows their values.

import { reportIgnored, type Strictness } from './ignored-input.js'

/**
 * Reports arguments of `call` beyond its `parameters`. `advice` is an extra sentence for the report. `undefined`,
 * `null` and the extra arguments that `forEach` or `map` pass to a callback are not reported.
 */
export function checkSurplusArguments(
  call: string,
  given: ArrayLike<unknown>,
  parameters: readonly string[],
  strictness: Strictness,
  advice?: string,
): void {
  if (given.length <= parameters.length || isIteration(given)) return
  if (Array.from(given).every((value, i) => i < parameters.length || value === undefined || value === null)) return
  reportIgnored('COROSYNC_SURPLUS_ARGUMENT', call, strictness, () => {
    const effect = strictness.isStrict ? '' : ', which are ignored'
    return `${call}(${parameters.join(', ')}) got surplus arguments${effect}.${advice === undefined ? '' : ` ${advice}`}`
  })
}

/** True if the arguments look like those of a `forEach` callback: an item, its index or key, and the collection. */
function isIteration(given: ArrayLike<unknown>): boolean {
  if (given.length !== 3) return false
  const [item, key, collection] = Array.from(given)
  if (collection instanceof Set || collection instanceof Map) return collection.has(key)
  return Array.isArray(collection) && typeof key === 'number' && Object.is(collection[key], item)
}
