// Completeness across takeovers. The checker compares the terms of one state id, and a takeover starts another. In: the
// elections and commits of all replicas. It throws at the first violation, before a write has to be lost for it.

import { type Checker, Violation } from '../checker.js'
import type { Commit, Election, Fact } from '../facts.js'
import { ringSeqOf, termText } from '../inputs.js'

export class TakeoverCommits {
  readonly #elections = new Map<string, Election>()
  /** The terms that have committed, with their longest commits. */
  readonly #terms = new Map<Election, Commit>()
  #hasRecovered = false

  check(fact: Fact, checker: Checker): void {
    if (fact.kind === 'elected') {
      this.#hasRecovered ||= fact.isRecovery
      if (!this.#elections.has(termText(fact.term))) this.#elections.set(termText(fact.term), fact)
    }
    const election = fact.kind === 'advanced' ? this.#elections.get(termText(fact.term)) : undefined
    if (fact.kind !== 'advanced' || election === undefined || fact.length <= election.base.length) return
    // The manual: a node records on disk that it is alone before it acknowledges a write, even one of the locks.
    if (!election.keepsVoters && election.base.length > 0 && election.needsDisks && !election.isRecovery)
      checker.checkStored('takeover', { ...fact, voters: election.voters, length: election.base.length + 1 })
    if (fact.length > (this.#terms.get(election)?.length ?? 0)) this.#terms.set(election, fact)
    if (this.#hasRecovered) return
    for (const [other, commit] of this.#terms) {
      checkOrder(election, commit)
      checkOrder(other, fact)
    }
  }
}

/** A term that commits has all that was committed in earlier rings. */
function checkOrder(election: Election, commit: Commit): void {
  if (ringSeqOf(commit.term) >= ringSeqOf(election.term) || election.base.length >= commit.length) return
  const entry = `entry ${commit.length}, which term ${termText(commit.term)} commits`
  throw new Violation(`completeness: the log of term ${termText(election.term)} lacks ${entry}`)
}
