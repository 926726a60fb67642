// Combines deadlines on every turn of the ring's loop.

/** The earlier of two times. Below TurboFan, `Math.min` is a call that allocates its arguments, and this is inlined. */
export function earlier(a: number, b: number): number {
  // biome-ignore lint/complexity/useMathMinMax: see above
  return a < b ? a : b
}
