// Serial comparison of 32-bit sequence numbers, the one helper for it (spec: totem 5). This is not the usual
// signed-difference compare: when either number is in the upper half, both are moved away from the wrap first. All
// nodes have to decide alike, so this is exactly the C engine's function.

const HALF = 0x80000000
const SHIFT = 0x10000

/** Whether sequence number `a` comes before `b`. */
export function seqLess(a: number, b: number): boolean {
  if (a > HALF || b > HALF) return (a - SHIFT) >>> 0 < (b - SHIFT) >>> 0
  return a < b
}

/** Whether sequence number `a` comes before `b` or equals it. */
export function seqLessOrEqual(a: number, b: number): boolean {
  return a === b || seqLess(a, b)
}

export function seqNext(a: number): number {
  return (a + 1) >>> 0
}
