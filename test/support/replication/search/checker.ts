// The safety properties of docs/internals/safety.md. In: what the replicas commit, apply and answer. It throws at the
// first violation. A checker is an immutable value, and part of the state of the cluster.

import { compareLogs, compareTerms } from '../../../../src/replication/consensus/term.js'
import type { Commit, Election, Fact } from './facts.js'
import { Hasher, idOf } from './hash.js'
import { termText } from './inputs.js'
import { Majorities } from './majorities.js'

export class Violation extends Error {}

interface Observed {
  /** The appended and the committed entry at each position, and the opening of each term. */
  readonly entries: ReadonlyMap<string, string>
  /** A hash of `entries` that does not depend on their order. They determine the next two lists. */
  readonly entriesHash: readonly [number, number]
  readonly elections: readonly Election[]
  /** The last commit of each term. */
  readonly commits: readonly Commit[]
  readonly majorities: Majorities
  /** The longest histories that a state machine has applied. There are several only after a reported loss. */
  readonly histories: readonly string[]
  /** The history up to the last acknowledged write. */
  readonly acknowledged: string
  /** By replica: `acknowledged` at the start of its pending read. */
  readonly reads: readonly (string | undefined)[]
  readonly refused: readonly string[]
  /**
   * The recoveries that the faults so far justify. A log that commits in memory needs one when no majority remembers
   * it, which is `complete` if all entries were on disk. After a `forced` one, even a refused command may be applied.
   */
  readonly recoveries: 'none' | 'complete' | 'lossy' | 'forced'
}

const NOTHING: Observed = {
  entries: new Map(),
  entriesHash: [0, 0],
  elections: [],
  commits: [],
  majorities: new Majorities(),
  histories: [],
  acknowledged: '',
  reads: [],
  refused: [],
  recoveries: 'none',
}

const PROPERTIES = { opened: 'one opening', appended: 'matching logs', committed: 'agreement' } as const

const isSameTerm = (a: Election | Commit, b: Election | Commit) =>
  a.state === b.state && compareTerms(a.term, b.term) === 0

/** With matching logs, a log that is at least as good as a committed one has all its entries. */
function checkOverlap(property: string, { state, term, base }: Election, commit: Commit): void {
  if (state !== commit.state || compareTerms(term, commit.term) <= 0 || compareLogs(base, commit) >= 0) return
  const entry = `entry ${commit.length}, which term ${termText(commit.term)} commits`
  throw new Violation(`${property}: the log of term ${termText(term)} lacks ${entry}`)
}

const isRecovery = (word: string | undefined) => word?.startsWith('!') === true
const isCommand = (word: string) => word !== '' && !isRecovery(word)

/** The view and round of a recovery. A forced recovery raises the era, so that says nothing about the time. */
const timeOf = (recovery: string) => recovery.split(/\W/).slice(2).map(Number)
const isLater = (a: string, b: string) =>
  (timeOf(a)
    .map((number, i) => number - timeOf(b)[i]!)
    .find(Boolean) ?? 0) > 0

/**
 * Grants do not wait after a complete recovery. So it must have every command that any replica has applied since the
 * recovery before it, even on another branch of the history.
 */
export function checkCleanStop(name: string, fact: Extract<Fact, { kind: 'complete' }>, histories: Iterable<string>) {
  const { recovery, applied } = fact
  const words = applied.split(' ')
  const kept = words.slice(0, words.indexOf(recovery))
  const shared = kept.slice(0, kept.findLastIndex(isRecovery) + 1)
  for (const history of histories) {
    const theirs = history.split(' ')
    if (shared.some((word, i) => word !== theirs[i])) continue
    for (const word of theirs.slice(shared.length)) {
      if (word === recovery || (isRecovery(word) && isLater(word, recovery))) break
      if (isCommand(word) && !kept.includes(word))
        throw new Violation(`clean stop: ${name} would not wait after '${applied}', although another had '${history}'`)
    }
  }
}

export class Checker {
  readonly #observed: Observed
  #hash: Hasher | undefined

  constructor(observed = NOTHING) {
    this.#observed = observed
  }

  #with(changes: Partial<Observed>): Checker {
    return new Checker({ ...this.#observed, ...changes })
  }

  addTo(hasher: Hasher): void {
    if (this.#hash === undefined) {
      const { entriesHash, histories, acknowledged, reads, refused, recoveries } = this.#observed
      this.#hash = new Hasher()
      this.#hash.add(idOf(JSON.stringify([histories, acknowledged, reads, refused, recoveries])))
      this.#hash.addAll(entriesHash)
    }
    hasher.add(this.#hash.high)
    hasher.add(this.#hash.low)
  }

  get recoveries(): Observed['recoveries'] {
    return this.#observed.recoveries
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

  /** An administrator gives up the writes that no replica remembers. `kept` is the longest history that one does. */
  withForcedRecovery(kept: string): Checker {
    const reads = this.#observed.reads.map(read => (read === undefined || kept.startsWith(read) ? read : kept))
    return this.#with({ recoveries: 'forced', histories: [kept], acknowledged: kept, reads })
  }

  withFact(name: string, slot: number, fact: Fact): Checker {
    const { entries, elections, commits, acknowledged, reads, refused, histories, recoveries } = this.#observed
    const { majorities } = this.#observed
    const lack = fact.kind === 'elected' || fact.kind === 'advanced' ? majorities.faultOf(fact) : undefined
    if (lack !== undefined) throw new Violation(`majority: ${lack}`)
    switch (fact.kind) {
      case 'stored':
        return this.#with({ majorities: majorities.withStored(fact) })
      case 'restored':
        if (recoveries !== 'none' || this.#covers(fact.applied, fact.before)) return this
        throw new Violation(`rollback: ${name} has gone from '${fact.before}' to '${fact.applied}'`)
      case 'opened':
      case 'appended':
      case 'committed': {
        const known = entries.get(fact.position)
        if (known === fact.entry) return this
        if (known === undefined) return this.#withEntry(fact.position, fact.entry)
        const property = PROPERTIES[fact.kind]
        throw new Violation(`${property}: ${name} has (${fact.entry}) as ${fact.position}, and another (${known})`)
      }
      case 'elected':
        for (const commit of commits) checkOverlap('completeness', fact, commit)
        return elections.some(each => isSameTerm(each, fact)) ? this : this.#with({ elections: [...elections, fact] })
      case 'advanced':
        if (commits.some(each => isSameTerm(each, fact) && each.length >= fact.length)) return this
        for (const election of elections) checkOverlap('final reports', election, fact)
        return this.#with({ commits: [...commits.filter(each => !isSameTerm(each, fact)), fact] })
      case 'acknowledged':
        return acknowledged.startsWith(fact.applied) ? this : this.#with({ acknowledged: fact.applied })
      case 'read':
        if (this.#covers(fact.applied, reads[slot]!)) return this.withRead(slot, false)
        throw new Violation(`stale read: ${name} reads '${fact.applied}' after '${reads[slot]}' was acknowledged`)
      case 'refused':
        if (recoveries !== 'forced' && histories.some(history => history.split(' ').includes(fact.command)))
          throw new Violation(`refusal: ${name} reports that '${fact.command}' was not applied, but it was`)
        return this.#with({ refused: [...refused, fact.command] })
      case 'complete':
        checkCleanStop(name, fact, histories)
        return this
      case 'differed':
        throw new Violation(`matching logs: ${name} has found a log that differs from its own`)
      case 'kept':
        throw new Violation(`false alarm: ${name} keeps its files for writes that the others may lack`)
      case 'failed':
        throw new Violation(`halt: ${name} stops with ${fact.reason}`)
      default:
        return this
    }
  }

  #withEntry(position: string, entry: string): Checker {
    const { entries, entriesHash } = this.#observed
    const hasher = new Hasher()
    hasher.addAll([idOf(position), idOf(entry), 0])
    return this.#with({
      entries: new Map(entries).set(position, entry),
      entriesHash: [(entriesHash[0] + hasher.high) | 0, (entriesHash[1] + hasher.low) | 0],
    })
  }

  /** Call this when the state machine of a replica has changed. */
  withApplied(name: string, applied: string): Checker {
    const { histories, refused, recoveries } = this.#observed
    if (histories.some(history => history.startsWith(applied))) return this
    const commands = applied.split(' ').filter(isCommand)
    const hasRefused = recoveries !== 'forced' && commands.some(command => refused.includes(command))
    if (new Set(commands).size < commands.length || hasRefused)
      throw new Violation(`exactly once: ${name} has applied '${applied}'; refused: [${refused}]`)
    if (recoveries === 'none' && /[^ ] !/.test(applied.replace(/^(![^ ]* )*/, '')))
      throw new Violation(`needless recovery: ${name} has applied '${applied}'`)
    const rival = histories.find(history => !this.#covers(applied, history) && !this.#covers(history, applied))
    if (rival !== undefined) throw new Violation(`agreement: ${name} has applied '${applied}', and another '${rival}'`)
    return this.#with({ histories: [...histories.filter(history => !applied.startsWith(history)), applied] })
  }

  /** Checks a commit that needs no disks by itself, but has been promised to be on them. */
  checkStored(promise: string, commit: Commit): void {
    const lack = this.#observed.majorities.faultOf({ ...commit, needsDisks: true })
    if (lack !== undefined) throw new Violation(`${promise}: ${lack}`)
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
