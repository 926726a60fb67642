// What a replica keeps from one ring to the next: its log, and what that is worth when a log is chosen. Lost with the
// process, but for what the journal writes.

import { Companions } from './companions.js'
import { Copies } from './copies.js'
import type { Journal, LogBound, SavedReplica } from './journal.js'
import { type CommittedEntry, type LogBeginning, type LogEntry, ReplicaLog } from './log.js'
import { RecentEntries } from './recent-entries.js'
import { compareTerms, type Fingerprint, type LogPoint, NO_TERM, type Term } from './term.js'

/** Higher than that of any term of a ring. */
const LAST_ROUND = 0xffffffff

export class ReplicaMemory {
  log = new ReplicaLog()
  readonly recent = new RecentEntries()
  readonly copies = new Copies()
  /** Its log comes from disk, or another replica has spoken for its node. It may lack entries committed in memory. */
  hasRestarted = false
  /** See `SavedReplica`. Both end when this replica gets a log of the group. */
  unreadable: LogBound | undefined
  isDamaged = false
  /** A state that another replica has reported to be in use. NO_FINGERPRINT if its id is not known. */
  usedState: Fingerprint | undefined
  /** Set by the follower of the cluster's quorum, if there is one. */
  isInSync = false
  /** The length of the log that came from a durable directory. It may be committed further than it knows. */
  #resumedLength = 0
  readonly #keepsRecent: boolean
  readonly #journal: Journal
  #remembers = false
  #sawBeginning = false
  readonly #companions = new Companions()
  /** Its state began here, and has gone to no other replica. */
  #isOnlyCopy = false
  /** The highest term that may have opened on the rings before this one. */
  #seen: Term = NO_TERM
  /** The highest term that may open on this ring. */
  #expected: Term = NO_TERM

  /** `keepsRecent`: replicas that return to a durable state get the entries that they have missed. */
  constructor(journal: Journal, keepsRecent = true) {
    this.#keepsRecent = keepsRecent
    this.#journal = journal
  }

  /** It has held a state without interruption, and no other replica has spoken for its node since. */
  get remembers(): boolean {
    return this.#remembers
  }

  /**
   * Nothing can have been committed without this replica since it last began to follow a log. It cannot know while the
   * voters may be about to change.
   */
  get isSure(): boolean {
    if (!this.#remembers || this.log.votersMayChange) return false
    // rule: sure-after-departures
    if (this.copies.areAccountedFor) return true
    // rule: sure-replica
    return /* rule: only-copy-is-sure */ this.#isOnlyCopy || this.#companions.areSure(this.log.voters)
  }

  /** It was there when the state began, and neither it nor its node has held that since. */
  get sawBeginning(): boolean {
    return this.#sawBeginning
  }

  /** Entries that are not known to be committed may have been acknowledged before a restart. */
  get mayHaveAcknowledgedTail(): boolean {
    return this.log.committed < this.#resumedLength
  }

  get seen(): Term {
    return this.#seen
  }

  /**
   * Continues with a log that was written. That of a durable state has all that counts. Returns what was committed
   * since the image.
   */
  resume(
    log: ReplicaLog,
    { promised, entries, ...saved }: SavedReplica,
    isDurable: boolean,
  ): readonly CommittedEntry[] {
    this.log = log
    let { committed } = saved
    for (const stored of entries) {
      this.#appendToLog(stored.entry)
      committed = Math.max(committed, stored.committed)
    }
    // rule: only-durable-files-count
    this.#remembers = isDurable && log.isDurable
    // rule: restarted-log-lacks-memory-commits
    this.hasRestarted = true
    this.#resumedLength = this.#remembers ? log.point.length : 0
    this.unreadable = this.#remembers ? saved.unreadable : undefined
    this.isDamaged = saved.isDamaged ?? false
    this.see(promised)
    this.see(log.point.term)
    return log.commit(committed)
  }

  /** It begins a state of its own. */
  found(beginning: LogBeginning): void {
    this.log.begin(beginning)
    this.#resumedLength = 0
    this.recent.clear()
    this.copies.end()
    this.#remembers = true
    this.#sawBeginning = false
    this.#isOnlyCopy = true
  }

  /** Its log continues as that of another state. */
  continueAs(beginning: LogBeginning): void {
    this.log.rename(beginning)
    this.recent.clear()
    this.copies.end()
    this.#remembers = true
    this.#sawBeginning = false
  }

  /** Others get its state. */
  give(): void {
    this.#isOnlyCopy = false
  }

  /** It has a state from the time before there were logs. */
  inherit(beginning: LogBeginning, origin: LogPoint, remembers: boolean): void {
    this.log.inherit(beginning, origin)
    this.#remembers = remembers
    this.see(origin.term)
  }

  /** Another replica begins a state, for nobody remembers one. */
  seeBeginning(beginning: LogBeginning): void {
    if (!this.log.isUnused) this.usedState ??= this.log.stateId
    this.log.begin(beginning)
    this.#resumedLength = 0
    this.recent.clear()
    this.#remembers = false
    // rule: saw-beginning-counts
    this.#sawBeginning = true
  }

  /** `nodes`: those that have everything up to here. Undefined when that is not known. */
  follow(opening: LogEntry, nodes: readonly number[] | undefined): void {
    this.append(opening)
    this.heldBy(nodes)
  }

  append(entry: LogEntry): void {
    const { log } = this
    if (this.#appendToLog(entry)) this.#journal.append({ entry, index: log.point.length, committed: log.committed })
  }

  #appendToLog(entry: LogEntry): boolean {
    const { log } = this
    const { fingerprint } = log.point
    if (!log.append(entry)) return false
    if (log.isDurable && this.#keepsRecent) this.recent.add(entry, log.point.length, fingerprint)
    return true
  }

  /** This replica has the log of an open term. */
  caughtUp(): void {
    this.hasRestarted = false
    this.unreadable = undefined
    this.isDamaged = false
  }

  /** The log of others replaces its own. */
  adopt(log: ReplicaLog): void {
    this.log = log
    this.#resumedLength = 0
    this.recent.clear()
    this.copies.end()
    this.#remembers = true
    this.#sawBeginning = false
    this.#isOnlyCopy = false
    this.#companions.end()
  }

  heldBy(nodes: readonly number[] | undefined): void {
    if (nodes === undefined) this.#companions.end()
    else this.#companions.begin(nodes)
  }

  /** Others go on with another log. `forNode`: one of them speaks for this node, too. */
  stayBehind(forNode: boolean): void {
    this.#companions.end()
    this.copies.end()
    // rule: stale-replica-abstains
    if (!forNode) return
    this.hasRestarted = true
    // The directory that counts for a node is in the log of a durable state.
    if (this.log.isDurable) return
    this.#remembers = false
    this.#sawBeginning = false
  }

  ringEnds(along: readonly number[]): void {
    this.#companions.cameAlong(along)
    this.copies.ringEnds(along)
  }

  leaveRing(): void {
    this.see(this.#expected)
  }

  see(term: Term): void {
    if (compareTerms(term, this.#seen) > 0) this.#seen = term
  }

  /** That term may open on this ring, in any round. Replicas of a durable state promise to enter no earlier one. */
  expect(term: Term): void {
    const expected = { ...term, round: LAST_ROUND }
    if (compareTerms(expected, this.#expected) <= 0) return
    this.#expected = expected
    this.#journal.promise(expected)
  }
}
