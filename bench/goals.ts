// Performance goals, and their formatting in the tables. The goals of rings are in wire/rows.ts.

export interface Goal {
  readonly least?: number
  readonly most?: number
}

export const ROUND_TRIP_GOAL: Goal = { most: 1.1 }
/** The memory goal for a daemon during or after load, in megabytes. */
export const MEMORY_GOAL: Goal = { most: 65 }
/** The goal for a tool's run time, relative to `node -e 0`. */
export const TOOL_GOAL: Goal = { most: 1.5 }

/** A figure beside its goal: `2.61 (≥ 2.5)`, or `✗ 1.03 (≥ 2.5)` when it misses it. */
export function besideGoal(value: number, { least, most }: Goal = {}, shown: string = value.toFixed(2)): string {
  if (least === undefined && most === undefined) return shown
  // Compare the rounded figure, so that the mark agrees with what is printed.
  const seen = Number.parseFloat(shown)
  const isMissed = seen < (least ?? 0) || seen > (most ?? Number.POSITIVE_INFINITY)
  return `${isMissed ? '✗ ' : ''}${shown} (${least === undefined ? `≤ ${most}` : `≥ ${least}`})`
}
