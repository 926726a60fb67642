// The performance goals, as ratios to the C engine on three nodes, and their formatting in the tables.

export interface Goal {
  readonly least?: number
  readonly most?: number
}

export interface PathGoals {
  readonly messages: Goal
  readonly latency: Goal
}

export type MeasuredPath = 'udpu' | 'knet' | 'knet-sealed' | 'embedded'

/** The message sizes, in bytes. */
const SIZES = [64, 1024, 8192, 65_536]
/** The minimum throughput ratio for each entry of SIZES. */
const MESSAGES: Readonly<Record<MeasuredPath, readonly number[]>> = {
  udpu: [2.5, 4, 5, 6],
  knet: [1.5, 3, 5, 6],
  'knet-sealed': [1.5, 3, 4, 4],
  embedded: [6, 6, 6, 8],
}
const LATENCY = [1, 1, 0.5, 0.3]

export const ROUND_TRIP_GOAL: Goal = { most: 1.1 }
/** The memory goal for a daemon during or after load, in megabytes. */
export const MEMORY_GOAL: Goal = { most: 65 }
/** The goal for a tool's run time, relative to `node -e 0`. */
export const TOOL_GOAL: Goal = { most: 1.5 }

/** The goals for a path and message size; undefined for a size without goals. */
export function goalsOf(path: MeasuredPath, bytes: number): PathGoals | undefined {
  const i = SIZES.indexOf(bytes)
  return i < 0 ? undefined : { messages: { least: MESSAGES[path][i]! }, latency: { most: LATENCY[i]! } }
}

/** A figure beside its goal: `2.61 (≥ 2.5)`, or `✗ 1.03 (≥ 2.5)` when it misses it. */
export function besideGoal(value: number, { least, most }: Goal = {}, shown: string = value.toFixed(2)): string {
  if (least === undefined && most === undefined) return shown
  // Compare the rounded figure, so that the mark agrees with what is printed.
  const seen = Number.parseFloat(shown)
  const isMissed = seen < (least ?? 0) || seen > (most ?? Number.POSITIVE_INFINITY)
  return `${isMissed ? '✗ ' : ''}${shown} (${least === undefined ? `≤ ${most}` : `≥ ${least}`})`
}
