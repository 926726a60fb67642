// Assertions for the ring: conditions that always hold in a correct implementation, regardless of what other nodes
// send.

/**
 * Asserts a condition. `text` must be a constant, so that a passing check allocates nothing and is cheap on the token
 * path.
 */
export type Invariant = (holds: boolean, text: string) => void

/** The handler for tests and the simulator, which throws at the point of the violation. */
export const throwWhenBroken: Invariant = (holds, text) => {
  if (!holds) throw new Error(`broken invariant: ${text}`)
}

/** The handler for production, which reports each violated invariant once and lets the ring continue. */
export function reportWhenBroken(report: (text: string) => void): Invariant {
  const reported = new Set<string>()
  return (holds, text) => {
    if (holds || reported.has(text)) return
    reported.add(text)
    report(text)
  }
}
