// Waits for a condition, for long enough that only a defect makes it time out.

import { until } from '../testbed/testbed.js'

const WAIT_MS = 60_000
const POLL_MS = 5

/** `seen` describes the last state, for the error after a timeout. */
export async function eventually(what: string, isTrue: () => unknown, seen?: () => string): Promise<void> {
  await until(what, WAIT_MS, async () => ((await isTrue()) ? true : undefined), seen, POLL_MS)
}
