// The signs that members of a release before 0.4.0 have opened a term twice. Replicas of this release never do that
// (docs/internals/safety.md), so these rules can go when no older release is supported. In: a message, and the term
// that this replica knows. Out: whether a new election must start.

import type { ReplicaContext } from '../context.js'
import type { OpenMessage } from '../messages.js'
import type { OpenTerm } from '../open-term.js'
import type { ReplicaId } from '../replica-id.js'
import { compareTerms, sameFingerprint, type Term } from '../term.js'

/** Members that joined after the term opened have formed a majority, and have opened a later one in the same round. */
export function isCompetingTerm({ isCertain }: ReplicaContext, own: OpenTerm, other: Term): boolean {
  return isCertain && own.follows && other.round === own.id.round && compareTerms(other, own.id) > 0
}

/** A member that joined after the first OPEN has sent its own, with another state. */
export function isRivalOpening(
  { group, kernel, isCertain }: ReplicaContext,
  own: OpenTerm | undefined,
  sender: ReplicaId,
  { term, stateId }: OpenMessage,
): boolean {
  if (!isCertain || !own?.follows || term.round !== own.id.round) return false
  return group.cameLate(sender) && !sameFingerprint(stateId, kernel.log.stateId)
}

/** This replica has restarted within a ring, and has committed in a later term than that of a transfer. */
export function isEarlierTerm(own: OpenTerm | undefined, other: Term): boolean {
  return own?.follows === true && compareTerms(other, own.id) < 0
}

/**
 * This replica returns to its last term, and the donor compares no checksums. Two logs may have that term, each of
 * which claims a majority, so it must not take either.
 */
export function mayHaveTwoLogs(
  { comparison, kernel, isCertain }: ReplicaContext,
  own: OpenTerm,
  donor: ReplicaId,
): boolean {
  if (own.follows || own.isReceiving || !isCertain || comparison.isComparing(donor)) return false
  return kernel.remembers && compareTerms(kernel.log.point.term, own.id) === 0
}
