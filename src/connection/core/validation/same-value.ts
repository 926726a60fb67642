// Compares two decoded values. It does not recurse, so it handles every value that another client may have stored.

/** Takes the results of a `ValueFormat`, or undefined. The order of an object's fields does not matter. */
export function isSameValue(first: unknown, second: unknown): boolean {
  if (first instanceof Uint8Array && second instanceof Uint8Array) return Buffer.compare(first, second) === 0
  const pairs: [unknown, unknown][] = [[first, second]]
  for (let pair = pairs.pop(); pair !== undefined; pair = pairs.pop()) {
    const [a, b] = pair
    if (Object.is(a, b)) continue
    if (!hasParts(a) || !hasParts(b) || Array.isArray(a) !== Array.isArray(b)) return false
    const names = Object.keys(a)
    if (names.length !== Object.keys(b).length) return false
    for (const name of names) {
      if (!Object.hasOwn(b, name)) return false
      if (!Object.is(a[name], b[name])) pairs.push([a[name], b[name]])
    }
  }
  return true
}

function hasParts(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
