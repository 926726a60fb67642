// Replicas that predate feature levels drop messages with fields that they do not know. While a log is at the base
// level, such a replica may be a member. In: a message of this release. Out: what it must send instead.

import { hasRule } from '../feature-rules.js'
import type { WireStatus } from '../messages.js'
import { NO_REPLICA } from '../replica-id.js'

/** A status with details is preceded by a copy without them, so that such a replica sends the state. */
export function withBaseLevelCopy(status: WireStatus): readonly WireStatus[] {
  const { details } = status
  if (details === undefined || hasRule(details.level, 'reportedLevel')) return [status]
  // The copy names no directory, so that it does not count toward a majority.
  return [{ ...status, directoryId: NO_REPLICA, details: undefined, root: details.root }, status]
}
