// Invariants: statements about the ring that are true as long as this program is right, whatever other nodes send.

/**
 * States that something `holds`. `text` says what, as a constant: nothing is built for a check that passes. It can
 * stand on the path of every token.
 */
export type Invariant = (holds: boolean, text: string) => void

/** For tests and the simulator: a broken invariant ends the run where it happens. */
export const throwWhenBroken: Invariant = (holds, text) => {
  if (!holds) throw new Error(`broken invariant: ${text}`)
}

/** For nodes in use: the ring continues, and each broken invariant is reported once. */
export function reportWhenBroken(report: (text: string) => void): Invariant {
  const reported = new Set<string>()
  return (holds, text) => {
    if (holds || reported.has(text)) return
    reported.add(text)
    report(text)
  }
}
