// Which state holds when members come together (docs/reference/library.md). In: what each member says of its state, in
// the order of the members, which is the same everywhere. Out: the status of a member whose state it is. Pure, so that
// all members come to the same.

import type { StatusMessage } from './messages.js'

/** A state that at least one member holds. */
interface Candidate {
  readonly status: StatusMessage
  holders: number
  /** Highest of its holders. */
  term: number
}

export function sameState(a: StatusMessage, b: StatusMessage): boolean {
  return a.held && b.held && a.count === b.count && a.hash[0] === b.hash[0] && a.hash[1] === b.hash[1]
}

/** The status whose state prevails, or undefined when nobody has a state. Without a `quorum` (0) terms do not count. */
export function winningStatus(statuses: readonly StatusMessage[], quorum: number): StatusMessage | undefined {
  const candidates: Candidate[] = []
  // In the order of members: among equals the one with the lowest member comes first and stays.
  for (const status of statuses) {
    if (!status.held) continue
    const known = candidates.find(candidate => sameState(candidate.status, status))
    if (known === undefined) candidates.push({ status, holders: 1, term: status.term })
    else {
      known.holders++
      known.term = Math.max(known.term, status.term)
    }
  }
  let best = candidates[0]
  for (const candidate of candidates.slice(1)) {
    if (best === undefined || prevails(candidate, best, quorum)) best = candidate
  }
  // rule: existing-state-wins
  return best?.status
}

function prevails(a: Candidate, b: Candidate, quorum: number): boolean {
  if (quorum > 0 && a.term !== b.term) return a.term > b.term
  if (a.holders !== b.holders) return a.holders > b.holders
  return a.status.count > b.status.count
}
