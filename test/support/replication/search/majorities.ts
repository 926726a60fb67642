// Checks each election and commit against what the disks really have. A missing majority is then found at once, and
// not only after the further faults that would lose a write. In: facts. The value is immutable. It follows from the
// states of the processes, so the search does not hash it.

import { compareLogs, compareTerms, NO_TERM } from '../../../../src/replication/consensus/term.js'
import { majorityOf } from '../../../../src/replication/consensus/voters.js'
import type { Commit, Election, Stored } from './facts.js'
import { termText } from './inputs.js'

const EMPTY: Omit<Stored, 'node'> = { kind: 'stored', promised: NO_TERM, end: { term: NO_TERM, length: 0 } }

export class Majorities {
  /** The most that each node has ever stored. Its report may be in flight when it loses its directory. */
  readonly #disks: Readonly<Record<number, Stored>>

  constructor(disks: Readonly<Record<number, Stored>> = {}) {
    this.#disks = disks
  }

  withStored(fact: Stored): Majorities {
    const known = this.#diskOf(fact.node)
    const promised = compareTerms(fact.promised, known.promised) > 0 ? fact.promised : known.promised
    const end = compareLogs(fact.end, known.end) > 0 ? fact.end : known.end
    return new Majorities({ ...this.#disks, [fact.node]: { ...fact, promised, end } })
  }

  #diskOf(node: number): typeof EMPTY {
    return this.#disks[node] ?? EMPTY
  }

  /** Returns what the election or commit lacks, if anything. */
  faultOf(fact: Election | Commit): string | undefined {
    const { voters, term, needsDisks } = fact
    const isMinority = (test: (node: number) => boolean) => voters.filter(test).length < majorityOf(voters)
    if (fact.kind === 'advanced') {
      const lacksDisks = needsDisks && isMinority(node => compareLogs(this.#diskOf(node).end, fact) >= 0)
      return lacksDisks ? `only a minority has stored entry ${fact.length} of term ${termText(term)}` : undefined
    }
    if (!fact.keepsVoters) return undefined
    if (isMinority(node => fact.nodes.includes(node))) return `a minority has opened term ${termText(term)}`
    const lacksPromises = needsDisks && isMinority(node => compareTerms(this.#diskOf(node).promised, term) >= 0)
    return lacksPromises ? `only a minority has stored its promise for term ${termText(term)}` : undefined
  }
}
