// The signs that members of a release before 0.4.0 have opened a term twice. Replicas of this release never do that
// (docs/internals/safety.md), so these rules can go when no older release is supported. In: a message, and the term
// that this replica knows. Out: whether a new election must start.

import type { ReplicaContext } from '../context.js'
import type { OpenMessage } from '../messages.js'
import type { OpenTerm } from '../open-term.js'
import type { ReplicaId } from '../replica-id.js'
import { compareTerms, sameFingerprint, type Term } from '../term.js'

/**
 * True if members that joined after the term opened have opened a later one in the same round. For example, 1 sends a
 * large state to 4. 2 and 3 restart, hear nothing from 1, and continue from their disks. Without a new election, 1
 * would wait for them until the ring changes.
 */
export function isCompetingTerm({ isCertain }: ReplicaContext, own: OpenTerm, other: Term): boolean {
  return isCertain && own.follows && other.round === own.id.round && compareTerms(other, own.id) > 0
}

/**
 * True if a member that joined after the first OPEN has sent its own, with another state. For example, 1 and 2 have
 * both continued alone. 2 starts beside 1, gets no reply in time, and opens the same term. Without a new election, both
 * would stay active with different states.
 */
export function isRivalOpening(
  { group, kernel, isCertain }: ReplicaContext,
  own: OpenTerm | undefined,
  sender: ReplicaId,
  { term, stateId }: OpenMessage,
): boolean {
  if (!isCertain || !own?.follows || term.round !== own.id.round) return false
  return group.cameLate(sender) && !sameFingerprint(stateId, kernel.log.stateId)
}

/**
 * True if a transfer belongs to an earlier term than the one that this replica follows. For example, the only voter
 * restarts, hears nothing from non-voter 3, and commits a write. If it then accepted the older log of 3, it would stop
 * as diverged.
 */
export function isEarlierTerm(own: OpenTerm | undefined, other: Term): boolean {
  return own?.follows === true && compareTerms(other, own.id) < 0
}

/**
 * True if this replica returns to its last term, and the donor compares no checksums. Two logs may have that term, each
 * of which claims a majority. Without a new election, the replica could take the wrong one.
 */
export function mayHaveTwoLogs(
  { comparison, kernel, isCertain }: ReplicaContext,
  own: OpenTerm,
  donor: ReplicaId,
): boolean {
  if (own.follows || own.isReceiving || !isCertain || comparison.isComparing(donor)) return false
  return kernel.remembers && compareTerms(kernel.log.point.term, own.id) === 0
}
