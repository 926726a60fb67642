// The safety properties of docs/internals/safety.md. In: what the replicas commit, apply and answer. It throws at the
// first violation. A checker is an immutable value, and part of the state of the cluster.

import { Hasher, idOf } from './hash.js'
import type { Fact } from './process.js'

export class Violation extends Error {}

interface Observed {
  /** The committed entry at each position, and the opening of each term. */
  readonly entries: ReadonlyMap<string, string>
  /** The longest histories that a state machine has applied. There are several only after a reported loss. */
  readonly histories: readonly string[]
  /** The history up to the last acknowledged write. */
  readonly acknowledged: string
  /** By replica: `acknowledged` at the start of its pending read. */
  readonly reads: readonly (string | undefined)[]
  readonly refused: readonly string[]
  /**
   * The recoveries that the faults so far justify. A log that commits in memory needs one when no majority remembers
   * it, which is `complete` if all entries were on disk.
   */
  readonly recoveries: 'none' | 'complete' | 'lossy'
}

const isRecovery = (word: string | undefined) => word?.startsWith('!') === true
const isCommand = (word: string) => word !== '' && !isRecovery(word)

export class Checker {
  readonly #observed: Observed
  #hash: Hasher | undefined

  constructor(observed: Partial<Observed> = {}) {
    const initial = {
      entries: new Map(),
      histories: [],
      acknowledged: '',
      reads: [],
      refused: [],
      recoveries: 'none' as const,
    }
    this.#observed = { ...initial, ...observed }
  }

  #with(changes: Partial<Observed>): Checker {
    return new Checker({ ...this.#observed, ...changes })
  }

  addTo(hasher: Hasher): void {
    if (this.#hash === undefined) {
      const { entries, ...others } = this.#observed
      this.#hash = new Hasher()
      this.#hash.add(idOf(JSON.stringify(others)))
      for (const each of entries) this.#hash.add(idOf(each.join()))
    }
    hasher.add(this.#hash.high)
    hasher.add(this.#hash.low)
  }

  isReading(slot: number): boolean {
    return this.#observed.reads[slot] !== undefined
  }

  withRead(slot: number, isPending: boolean): Checker {
    if (isPending === this.isReading(slot)) return this
    const reads = [...this.#observed.reads]
    reads[slot] = isPending ? this.#observed.acknowledged : undefined
    while (reads.length > 0 && reads.at(-1) === undefined) reads.pop()
    return this.#with({ reads })
  }

  withRecoveries(recoveries: Observed['recoveries']): Checker {
    return this.#with({ recoveries })
  }

  withFact(name: string, slot: number, fact: Fact): Checker {
    const { entries, acknowledged, reads, refused, histories } = this.#observed
    switch (fact.kind) {
      case 'opened':
      case 'committed': {
        const known = entries.get(fact.position)
        if (known === fact.entry) return this
        if (known === undefined) return this.#with({ entries: new Map(entries).set(fact.position, fact.entry) })
        const property = fact.kind === 'opened' ? 'one opening' : 'agreement'
        throw new Violation(`${property}: ${name} has (${fact.entry}) as ${fact.position}, and another (${known})`)
      }
      case 'acknowledged':
        return acknowledged.startsWith(fact.applied) ? this : this.#with({ acknowledged: fact.applied })
      case 'read':
        if (this.#covers(fact.applied, reads[slot]!)) return this.withRead(slot, false)
        throw new Violation(`stale read: ${name} reads '${fact.applied}' after '${reads[slot]}' was acknowledged`)
      case 'refused':
        if (histories.some(history => history.split(' ').includes(fact.command)))
          throw new Violation(`refusal: ${name} reports that '${fact.command}' was not applied, but it was`)
        return this.#with({ refused: [...refused, fact.command] })
      case 'differed':
        throw new Violation(`matching logs: ${name} has found a log that differs from its own`)
      case 'failed':
        throw new Violation(`halt: ${name} stops with ${fact.reason}`)
    }
  }

  /** Call this when the state machine of a replica has changed. */
  withApplied(name: string, applied: string): Checker {
    const { histories, refused, recoveries } = this.#observed
    if (histories.some(history => history.startsWith(applied))) return this
    const commands = applied.split(' ').filter(isCommand)
    if (new Set(commands).size < commands.length || commands.some(command => refused.includes(command)))
      throw new Violation(`exactly once: ${name} has applied '${applied}'; refused: [${refused}]`)
    if (recoveries === 'none' && /[^ ] !/.test(applied.replace(/^(![^ ]* )*/, '')))
      throw new Violation(`needless recovery: ${name} has applied '${applied}'`)
    const rival = histories.find(history => !this.#covers(applied, history) && !this.#covers(history, applied))
    if (rival !== undefined) throw new Violation(`agreement: ${name} has applied '${applied}', and another '${rival}'`)
    return this.#with({ histories: [...histories.filter(history => !applied.startsWith(history)), applied] })
  }

  /** Call this for each replica when the cluster is at rest. */
  checkComplete(name: string, applied: string): void {
    const { acknowledged } = this.#observed
    if (!this.#covers(applied, acknowledged))
      throw new Violation(`lost write: ${name} has '${applied}', but '${acknowledged}' was acknowledged`)
  }

  /** True if `history` has all commands of `other`, or they part at a recovery that may have lost the rest. */
  #covers(history: string, other: string): boolean {
    if (history.startsWith(other)) return true
    const [own, theirs] = [history.split(' '), other.split(' ')]
    const fork = theirs.findIndex((word, i) => word !== own[i])
    if (!theirs.slice(fork).some(isCommand)) return true
    return (
      this.#observed.recoveries === 'lossy' && own[fork] !== '' && (isRecovery(own[fork]) || isRecovery(theirs[fork]))
    )
  }
}
