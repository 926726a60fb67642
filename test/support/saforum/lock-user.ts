import { SaSession } from '../../../src/library/saforum/common/session.js'
import { SaProcess } from '../../../src/library/saforum/fencing/process.js'
import { HeldLocks } from '../../../src/library/saforum/lck/held.js'
import type { LckState, LckUser } from '../../../src/library/saforum/lck/replica.js'

/** A lock session without handles, in a process of its own. */
export function lockUserOf(state: LckState): LckUser {
  const held = new HeldLocks(new SaSession(), state, new SaProcess())
  return state.connect({ held, orphansOnClose: false, blocked: undefined })
}
