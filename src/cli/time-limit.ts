// Keeps a frozen daemon or server from delaying a tool beyond its timeout. In: the whole work of a command, and a time
// limit. Out: the result, or undefined if the work was abandoned.

import { SYSTEM_CLOCK } from '../failover/agent/processes/host-clock.js'
import { resultWithin } from '../failover/agent/processes/long-timer.js'
import { exitWhenDone } from './tool.js'

export async function resultUnlessLate<Result extends object | number | string>(
  limitMs: number,
  work: Promise<Result>,
): Promise<Result | undefined> {
  const result = await resultWithin(SYSTEM_CLOCK, limitMs, work)
  if (result === undefined) exitWhenDone()
  return result
}
