// Reads from a node's maps whether its ring is stalled, for explanations and readiness.

import type { ConfigurationMap } from '../../../connection/core/cmap.js'
import { ringStallMs, TOKEN_AGE_KEY, TOKEN_HOLD_KEY } from '../../../runtime/observe/ring-stall.js'

type Maps = Readonly<Record<'cmap' | 'stats', Pick<ConfigurationMap, 'get'>>>

/** Undefined if the token circulates, or the daemon does not report its age. */
export async function readStallMs({ cmap, stats }: Maps): Promise<number | undefined> {
  const [age, hold] = await Promise.all([stats.get(TOKEN_AGE_KEY), cmap.get(TOKEN_HOLD_KEY)])
  return age?.type === 'u64' && hold?.type === 'u32' ? ringStallMs(Number(age.value), hold.value) : undefined
}
