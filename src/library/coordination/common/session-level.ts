// What a client with a session may use, by the feature level that its server reports.

import { hasRule, V0_2_LEVEL } from '../../replication/consensus/feature-rules.js'
import type { StoreRule } from './store-access.js'

/** `reported` is the level in the last heartbeat; servers of 0.2.0 omit it. */
export function sessionSupports(reported: number | undefined, rule: StoreRule): boolean {
  return hasRule(reported ?? V0_2_LEVEL, rule)
}
