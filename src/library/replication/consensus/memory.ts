// The state that a replica keeps across rings: its log, and the facts that decide how that log counts in an election.
// It is lost when the process exits, except for what the journal stores.

import { ContinuousPeers } from './continuous-peers.js'
import { Copies } from './copies.js'
import { isUpgrade, V0_1_LEVEL } from './feature-rules.js'
import type { Journal, LogBound, SavedReplica } from './journal.js'
import { type CommittedEntry, type LogBeginning, type LogEntry, ReplicaLog } from './log.js'
import { compareTerms, type Fingerprint, type LogPoint, NO_TERM, type Term } from './term.js'
import { RecentEntries } from './transfer/recent-entries.js'

/** A round number above that of any real term. */
const LAST_ROUND = 0xffffffff

export class ReplicaMemory {
  log = new ReplicaLog()
  recent = new RecentEntries()
  /** On a donor: the entries since the first marker of the transfers that it can resume. */
  retained: RecentEntries | undefined
  readonly copies = new Copies()
  /**
   * True if the log may lack entries committed in memory: it came from disk, or another replica acted for this node.
   */
  hasRestarted = false
  /**
   * The end of a torn or damaged batch on disk, if any. This field and the next are cleared when this replica receives
   * the group's log.
   */
  unreadable: LogBound | undefined
  isDamaged = false
  /** The id of a state that another replica has reported to be in use; NO_FINGERPRINT if the id is unknown. */
  usedState: Fingerprint | undefined
  /** True if this replica is known to have all committed entries. Set only for services that use `followsQuorum`. */
  isInSync = false
  /** The length of the log read from a durable directory. More of it may be committed than its commit index shows. */
  #resumedLength = 0
  readonly #keepsRecent: boolean
  readonly #journal: Journal
  #hasDiverged = false
  #isCompared = true
  #remembers = false
  #sawBeginning = false
  readonly #continuousPeers = new ContinuousPeers()
  /** True if the state was created here and has not been sent to another replica. */
  #isOnlyCopy = false
  /** An upper bound of the election terms that may have started on earlier Totem rings. */
  #seen: Term = NO_TERM
  /** An upper bound of the election terms that may start on the current Totem ring. */
  #expected: Term = NO_TERM

  /**
   * With `keepsRecent`, recent entries of a durable state are kept so that returning replicas can catch up from them.
   */
  constructor(journal: Journal, keepsRecent = true) {
    this.#keepsRecent = keepsRecent
    this.#journal = journal
  }

  /** True if this replica has held a state without interruption, and no other replica has acted for its node since. */
  get remembers(): boolean {
    return this.#remembers
  }

  /**
   * True if nothing can have been committed without this replica since it last started to follow a log. False while a
   * change of voters may be in progress, except for a takeover in memory whose copies are all accounted for.
   */
  get isSure(): boolean {
    if (!this.#remembers) return false
    // rule: departure-settles-takeover
    if (this.log.isTakingOverInMemory && this.copies.areAccountedFor) return true
    if (this.log.votersMayChange) return false
    // rule: sure-after-departures
    if (this.copies.areAccountedFor) return true
    // rule: sure-replica
    return /* rule: only-copy-is-sure */ this.#isOnlyCopy || this.#continuousPeers.areSure(this.log.voters)
  }

  /** True if this replica saw the state being created, and neither it nor its node has held the state since. */
  get sawBeginning(): boolean {
    return this.#sawBeginning
  }

  /**
   * True if the log read from disk has entries beyond its commit index, which may have been acknowledged before the
   * restart.
   */
  get mayHaveAcknowledgedTail(): boolean {
    return this.log.committed < this.#resumedLength
  }

  /** True from when this replica has stopped because its log differs from a majority's, until it commits again. */
  get hasDiverged(): boolean {
    return this.#hasDiverged
  }

  set hasDiverged(hasDiverged: boolean) {
    // rule: divergence-outlasts-restart
    if (hasDiverged !== this.#hasDiverged) this.#journal.markDiverged(hasDiverged)
    this.#hasDiverged = hasDiverged
  }

  /** False if this log may have committed writes that a majority lacks. It decides only whether files are kept. */
  get isCompared(): boolean {
    return this.#isCompared
  }

  set isCompared(isCompared: boolean) {
    if (isCompared !== this.#isCompared) this.#journal.markCompared(isCompared)
    this.#isCompared = isCompared
  }

  /** The checksum of the first `length` entries of the log; undefined if it is no longer known. */
  checksumAt(length: number): Fingerprint | undefined {
    return this.log.checksumAt(length) ?? this.recent.checksumAt(length)
  }

  get seen(): Term {
    return this.#seen
  }

  /**
   * Resumes from a stored log. Only the log of a durable state counts as complete. Returns the entries committed since
   * the image.
   */
  resume(
    log: ReplicaLog,
    { promised, entries, ...saved }: SavedReplica,
    isDurable: boolean,
  ): readonly CommittedEntry[] {
    this.log = log
    if (this.#keepsRecent && saved.deferred !== undefined) this.recent = saved.deferred.recent
    if (saved.deferred !== undefined) log.checksums = saved.deferred.checksums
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
    this.#hasDiverged = saved.hasDiverged ?? false
    this.#isCompared = !saved.isUncompared
    this.see(promised)
    this.see(log.point.term)
    return log.commit(committed)
  }

  /** Creates a new state on this replica. */
  found(beginning: LogBeginning): void {
    this.log.begin(beginning)
    this.#resumedLength = 0
    this.recent.clear()
    this.copies.end()
    this.#remembers = true
    this.#sawBeginning = false
    this.#isOnlyCopy = true
  }

  /** Continues this replica's log under another state id. */
  continueAs(beginning: LogBeginning): void {
    this.log.rename(beginning)
    this.recent.clear()
    this.copies.end()
    this.#remembers = true
    this.#sawBeginning = false
  }

  /** Records that the state is being sent to other replicas. */
  give(): void {
    this.#isOnlyCopy = false
  }

  /** Adopts a state from a release without logs. */
  inherit(beginning: LogBeginning, origin: LogPoint, remembers: boolean): void {
    this.log.inherit(beginning, origin)
    this.#remembers = remembers
    this.see(origin.term)
  }

  /** Records that another replica is creating a new state, because no replica holds one. */
  seeBeginning(beginning: LogBeginning): void {
    if (!this.log.isUnused) this.usedState ??= this.log.stateId
    this.log.begin(beginning)
    this.#resumedLength = 0
    this.recent.clear()
    this.#remembers = false
    // rule: saw-beginning-counts
    this.#sawBeginning = true
  }

  /** Starts to follow a term. `nodes` have received all messages up to here; undefined if that is unknown. */
  follow(opening: LogEntry, nodes: readonly number[] | undefined): void {
    this.append(opening)
    this.heldBy(nodes)
  }

  append(entry: LogEntry): void {
    const { log } = this
    if (this.#appendToLog(entry)) this.#journal.append({ entry, index: log.point.length, committed: log.committed })
  }

  /**
   * Like `append`, for entries that may raise the feature level. A release checks only the level of the image when it
   * starts, so such entries reach the disk only as part of a new one.
   */
  appendAll(entries: readonly LogEntry[]): void {
    const { log } = this
    const readableLevel = Math.max(log.features.level, V0_1_LEVEL)
    let needsImage = false
    for (const entry of entries) {
      if (!this.#appendToLog(entry)) continue
      // rule: new-level-needs-image
      if (isUpgrade(readableLevel, log.features.level)) needsImage = true
      else this.#journal.append({ entry, index: log.point.length, committed: log.committed })
    }
    if (needsImage) this.#journal.replace(log)
  }

  #appendToLog(entry: LogEntry): boolean {
    const { log } = this
    const { fingerprint } = log.point
    if (!log.append(entry)) return false
    if (log.isDurable && this.#keepsRecent) this.recent.add(entry, log.point.length, fingerprint)
    this.retained?.add(entry, log.point.length, fingerprint)
    return true
  }

  /** Records that this replica has the log of an open term. */
  caughtUp(): void {
    this.hasRestarted = false
    this.unreadable = undefined
    this.isDamaged = false
  }

  /** Replaces this replica's log with one received from the group. */
  adopt(log: ReplicaLog): void {
    this.log = log
    this.isCompared = true
    this.#resumedLength = 0
    this.recent.clear()
    this.copies.end()
    this.#remembers = true
    this.#sawBeginning = false
    this.#isOnlyCopy = false
    this.#continuousPeers.end()
  }

  heldBy(nodes: readonly number[] | undefined): void {
    if (nodes === undefined) this.#continuousPeers.end()
    else this.#continuousPeers.begin(nodes)
  }

  /** Records that others continue without this replica. `forNode`: one of them runs on this node and takes its vote. */
  stayBehind(forNode: boolean): void {
    this.#continuousPeers.end()
    this.copies.end()
    // rule: stale-replica-abstains
    if (!forNode) return
    this.hasRestarted = true
    // In a durable state the vote belongs to the directory recorded in the log, so the log still counts.
    if (this.log.isDurable) return
    this.#remembers = false
    this.#sawBeginning = false
  }

  ringEnds(along: readonly number[], observed: readonly number[]): void {
    // rule: exclusion-keeps-certainty
    this.#continuousPeers.cameAlong(observed)
    this.copies.ringEnds(along)
  }

  leaveRing(): void {
    this.see(this.#expected)
  }

  see(term: Term): void {
    if (compareTerms(term, this.#seen) > 0) this.#seen = term
  }

  /**
   * Records that `term` may start on this ring, in any round. A durable replica promises on disk to join no earlier
   * term.
   */
  expect(term: Term): void {
    const expected = { ...term, round: LAST_ROUND }
    if (compareTerms(expected, this.#expected) <= 0) return
    this.#expected = expected
    this.#journal.promise(expected)
  }
}
