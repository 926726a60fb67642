// Completeness across takeovers. The checker compares the terms of one state id, and a takeover starts another. In: the
// elections and commits of all replicas. It throws when a term commits without an earlier write.

import { type Checker, Violation } from '../checker.js'
import type { Commit, Election, Fact } from '../facts.js'
import { ringSeqOf, termText } from '../inputs.js'

export class TakeoverCommits {
  readonly #elections = new Map<string, Election>()
  /** The terms that have committed, each with its log up to the last committed write. */
  readonly #terms = new Map<Election, Commit>()
  /** By slot: the index of the last write that it has committed. */
  readonly #writtenAt: number[] = []
  #hasRecovered = false

  check(fact: Fact, slot: number, checker: Checker): void {
    if (fact.kind === 'command') this.#writtenAt[slot] = fact.index
    if (fact.kind === 'elected') {
      this.#hasRecovered ||= fact.isRecovery
      if (!this.#elections.has(termText(fact.term))) this.#elections.set(termText(fact.term), fact)
    }
    const election = fact.kind === 'advanced' ? this.#elections.get(termText(fact.term)) : undefined
    if (fact.kind !== 'advanced' || election === undefined || fact.length <= election.base.length) return
    // The manual: a node records on disk that it is alone before it acknowledges a write, even one of the locks.
    if (!election.keepsVoters && election.base.length > 0 && election.needsDisks && !election.isRecovery)
      checker.checkStored('takeover', { ...fact, voters: election.voters, length: election.base.length + 1 })
    const written = { ...fact, length: this.#writtenAt[slot] ?? 0 }
    if (written.length >= (this.#terms.get(election)?.length ?? 0)) this.#terms.set(election, written)
    if (this.#hasRecovered) return
    for (const [other, commit] of this.#terms) {
      checkOrder(election, commit)
      checkOrder(other, written)
    }
  }
}

/** A term that commits has all writes that were committed in earlier rings. */
function checkOrder(election: Election, commit: Commit): void {
  if (ringSeqOf(commit.term) >= ringSeqOf(election.term) || election.base.length >= commit.length) return
  const entry = `entry ${commit.length}, which term ${termText(commit.term)} commits`
  throw new Violation(`completeness: the log of term ${termText(election.term)} lacks ${entry}`)
}
