import { SaSession } from '../../../src/saforum/common/session.js'
import { SaProcess } from '../../../src/saforum/fencing/process.js'
import { HeldLocks } from '../../../src/saforum/lck/held.js'
import type { LckState, LckUser } from '../../../src/saforum/lck/replica.js'

/** A lock session without handles, in a process of its own. */
export function lockUserOf(state: LckState): LckUser {
  const held = new HeldLocks(new SaSession(), state, new SaProcess())
  return state.connect({ held, orphansOnClose: false, blocked: undefined })
}
