// Chooses the state that wins when members merge (docs/reference/library.md). In: each member's status, in member
// order, which is the same everywhere. Out: the status of a member that holds the winning state. The function is pure,
// so all members reach the same result.

import type { StatusMessage } from './messages.js'

/** A state that at least one member holds. */
interface Candidate {
  readonly status: StatusMessage
  holders: number
  /** The highest term among the state's holders. */
  term: number
}

export function sameState(a: StatusMessage, b: StatusMessage): boolean {
  return a.held && b.held && a.count === b.count && a.hash[0] === b.hash[0] && a.hash[1] === b.hash[1]
}

/** Returns the status of the winning state, or undefined if no member has one. If `quorum` is 0, terms are ignored. */
export function winningStatus(statuses: readonly StatusMessage[], quorum: number): StatusMessage | undefined {
  const candidates: Candidate[] = []
  // Statuses are in member order, so the state with the lowest member wins a tie.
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
