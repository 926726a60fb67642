// When each of two quorate sides may run its fence agent (docs/how-to/fencing.md). They cannot communicate, so both
// derive one schedule from the model. In: the time since the other side was lost. Out: the bounds of the next attempt.
//
// Times are in units of `fence_delay`. The opening turns go by rank. Then the sides alternate: 11 to 14, 15 to 18, 19
// to 25, 26 to 32, and so on. In the pause between two turns, a command sent at the end of the first takes effect.

type Turn = readonly [start: number, end: number]

/**
 * By rank. The standby's first turn is short, so that a brief outage rarely costs the active node. Its second is long,
 * because a takeover waits for it.
 */
// biome-ignore format: a table
export const OPENING_TURNS = [
  [[0, 1], [3, 4]],
  [[1, 2], [5, 10]],
] as const
const PAUSE = 1
/** The length of the first alternating turns. It doubles in each round. */
const FIRST_LENGTH = 3
/** The interval between the attempts within a turn. */
const RETRY = 2

export interface FenceTurns {
  /** `fence_delay`, which must be positive. */
  readonly delayMs: number
  /** The longest `fence_timeout` of any node. */
  readonly timeoutMs: number
  /** Selects this side's opening turns. It has none from 2 on. */
  readonly rank: number
  /** Decides the alternating turns. Ranks cannot, because a side does not know whether the other can serve. */
  readonly isListedFirst: boolean
}

export interface FenceAttempt {
  readonly startMs: number
  /** The end of the turn, at which the fence agent is killed. */
  readonly endMs: number
}

/** `first` may start late. `slow` follows an attempt that has run out of time, and so needs a whole turn. */
export type FenceAttemptKind = 'first' | 'retry' | 'slow'

export function nextFenceAttempt(turns: FenceTurns, elapsedMs: number, kind: FenceAttemptKind): FenceAttempt {
  const { delayMs } = turns
  const now = elapsedMs / delayMs
  for (const all = ownTurns(turns, now); ; ) {
    const [first, end] = all.next().value
    const retry = first + RETRY * Math.max(0, Math.ceil((now - first) / RETRY))
    const start = { first: Math.max(first, now), retry, slow: first }[kind]
    if (start >= now && start < end) return { startMs: start * delayMs, endMs: end * delayMs }
  }
}

/** May omit turns that end before `now`. */
function* ownTurns({ delayMs, timeoutMs, rank, isListedFirst }: FenceTurns, now: number): Generator<Turn, never> {
  yield* OPENING_TURNS[rank] ?? []
  // One more unit allows for the commit of the claim.
  const longest = Math.ceil(timeoutMs / delayMs) + 1
  let round = OPENING_TURNS[1][1][1] + PAUSE
  for (let length = Math.min(FIRST_LENGTH, longest); ; length = Math.min(2 * length, longest)) {
    const period = 2 * (length + PAUSE)
    if (length === longest) round += period * Math.max(0, Math.floor((now - round) / period))
    const start = isListedFirst ? round : round + length + PAUSE
    yield [start, start + length]
    round += period
  }
}
