// The kernel of a replica. It alone changes the term, the log and the commit index. In: fixed options, and requests
// that bring the facts which they depend on. Out: return values, writes through the journal, calls of the state
// machine, and `KernelEvents`. It sends nothing, and knows no other part of the replica. In the order of a term:
//
//   leaveRing, startRound, promise         freeze the log for the report, and take part in no earlier term
//   propose                                the OPEN of the election's winner (opening.ts)
//   enter, open, follow                    learn of a term, and follow it if this replica has its log
//   replaceLog, appendMissed, learnCommit  otherwise get that log from a holder (replacement.ts)
//   yieldVote, stopFollowing               or give up for this term
//   append, commit                         add entries, and commit them as ../quorum/rules.ts permits
//
// docs/internals/safety.md has the properties that these requests keep. losses.ts names the exceptions.

import type { ConsensusOptions, ConsensusOutput, StateReceiver } from '../context.js'
import { isUpgrade, supportsLevel, V0_1_LEVEL } from '../feature-rules.js'
import { InvariantError } from '../invariant.js'
import type { Journal, LogBound, Replayed, SavedReplica } from '../journal.js'
import {
  type CommittedEntry,
  EntryKind,
  type LogBeginning,
  type LogEntry,
  type ReadonlyLog,
  ReplicaLog,
} from '../log.js'
import type { LogChecksum, OpenMessage } from '../messages.js'
import type { CommitFacts } from '../quorum/rule.js'
import { ReplicaQuorum } from '../quorum/rules.js'
import { keepsState, type ReplicaId, sameReplica } from '../replica-id.js'
import { decodeHistory } from '../stored-history.js'
import {
  areInOrder,
  compareTerms,
  type Fingerprint,
  NO_FINGERPRINT,
  NO_TERM,
  nextTerm,
  sameFingerprint,
  type Term,
} from '../term.js'
import { RecentEntries } from '../transfer/recent-entries.js'
import { isOldLog, supportedLevelOf } from '../upgrade.js'
import {
  changesStateId,
  type OpeningFacts,
  type OpeningRole,
  openingOf,
  roleInTerm,
  type TermRequest,
} from './opening.js'
import { type OfferedLog, type ReplacementVerdict, verdictOnOffer } from './replacement.js'

/** A round number above that of any real term. */
const LAST_ROUND = 0xffffffff

export interface KernelOptions extends Pick<ConsensusOptions, 'self' | 'directoryId' | 'service' | 'versions'> {
  readonly output: Pick<
    ConsensusOutput,
    'founded' | 'restore' | 'load' | 'levelChanged' | 'committed' | 'lost' | 'droppedBatch' | 'assertionFailed'
  >
}

/** The changes of the log that concern other parts of the replica. A listener must make no request to the kernel. */
export interface KernelEvents {
  /** `before` is the checksum of the log without this entry. */
  appended(entry: LogEntry, index: number, before: Fingerprint): void
  /** The log is that of a new state, or continues under another state id. */
  stateBegan(): void
  /** This log is about to be dropped, because another replica creates a state. */
  logDropped(log: ReadonlyLog): void
  /** The log of a holder has replaced that of this replica. */
  logReplaced(): void
}

/** `unknown`: one of the two replicas no longer has the checksum at that index. */
export type ComparisonResult = 'equal' | 'different' | 'unknown'

export class Kernel {
  readonly #options: KernelOptions
  readonly #journal: Journal
  readonly #events: KernelEvents
  readonly #rules: ReplicaQuorum
  #log = new ReplicaLog()
  #recent = new RecentEntries()
  /** The open term. Undefined during an election. */
  #term: Term | undefined
  #hasTermLog = false
  /** An upper bound of the terms that may have started on earlier rings. */
  #seen: Term = NO_TERM
  /** An upper bound of the terms that may start on the current ring. */
  #promised: Term = NO_TERM

  // What this replica can vouch for. ../status/report.ts has the resulting cases.
  #remembers = false
  #hasRestarted = false
  #sawBeginning = false
  #isDamaged = false
  #isOutvoted = false
  #isOnlyCopy = false
  #unreadable: LogBound | undefined
  /** The length of the log that was read from a synced directory. */
  #resumedLength = 0

  constructor(options: KernelOptions, journal: Journal, events: KernelEvents) {
    this.#options = options
    this.#journal = journal
    this.#events = events
    this.#rules = new ReplicaQuorum(options, this)
  }

  get rules(): ReplicaQuorum {
    return this.#rules
  }

  get log(): ReadonlyLog {
    return this.#log
  }

  /** The last entries, for returning replicas to catch up from. There are none unless commits wait for the disks. */
  get recent(): Pick<RecentEntries, 'checksumAt' | 'after'> {
    return this.#recent
  }

  /** True if the log is that of the open term, although a receiver may still have to append its backlog. */
  get hasTermLog(): boolean {
    return this.#hasTermLog
  }

  get seen(): Term {
    return this.#seen
  }

  /** True if this replica vouches for its log: it has held it without interruption, or in a synced directory. */
  get remembers(): boolean {
    return this.#remembers
  }

  /**
   * True if the log may lack entries committed in memory: it came from disk, or another replica acted for this node.
   */
  get hasRestarted(): boolean {
    return this.#hasRestarted
  }

  /** True if this replica saw the state being created, and neither it nor its node has held the state since. */
  get sawBeginning(): boolean {
    return this.#sawBeginning
  }

  /** True if the directory has replaced a damaged one. */
  get isDamaged(): boolean {
    return this.#isDamaged
  }

  /** True if the state machine on disk differs from a majority's. The log is intact, but needs another state. */
  get isOutvoted(): boolean {
    return this.#isOutvoted
  }

  /** True if the state was created here, and has not been sent to another replica. */
  get isOnlyCopy(): boolean {
    return this.#isOnlyCopy
  }

  /** The end of a torn or damaged batch on disk, if any. */
  get unreadable(): LogBound | undefined {
    return this.#unreadable
  }

  /** True if entries beyond the commit index may have been acknowledged before a restart. That index lags on disk. */
  get mayHaveAcknowledgedTail(): boolean {
    return this.#log.committed < this.#resumedLength
  }

  /** True if the log is durable, and may have an acknowledged write. */
  get hasDurableWrites(): boolean {
    const { isDurable, isUnused, written } = this.#log
    const mayHaveWrites = !isUnused || this.#unreadable !== undefined || compareTerms(written, NO_TERM) !== 0
    return isDurable && (this.#remembers || this.#isOutvoted) && mayHaveWrites
  }

  /** The checksum of the first `length` entries; undefined if it is no longer known. */
  checksumAt(length: number): Fingerprint | undefined {
    return this.#log.checksumAt(length) ?? this.#recent.checksumAt(length)
  }

  compare({ length, fingerprint }: LogChecksum): ComparisonResult {
    if (length > this.#log.point.length) return 'different'
    const own = this.checksumAt(length)
    if (own === undefined || sameFingerprint(fingerprint, NO_FINGERPRINT)) return 'unknown'
    return sameFingerprint(own, fingerprint) ? 'equal' : 'different'
  }

  /** True if the other log is known to start with the first `length` entries of this one. */
  isPrefixOf(other: ReadonlyLog, length: number): boolean {
    return this.compare({ length, fingerprint: other.checksumAt(length) ?? NO_FINGERPRINT }) === 'equal'
  }

  // Starting.

  /**
   * Loads the saved log, restores its snapshot, and replays the entries committed since. If this replica lacks the
   * log's level, it loads nothing, returns that level, and must halt. Throws a RangeError if the data is inconsistent.
   */
  resume(saved: SavedReplica): number | undefined {
    const { directoryId, output } = this.#options
    const { promised, image, deferred, entries } = saved
    const log = image === undefined ? new ReplicaLog() : decodeHistory(image.history)
    if (image !== undefined) {
      // rule: unsupported-level-halts
      const isOutdated = !supportsLevel(supportedLevelOf(this.#options), log.features.level)
      if (isOutdated) {
        // Otherwise an image of the empty log in memory could replace the stored one before the replica has closed.
        // rule: unread-log-is-not-replaced
        this.#journal.detach(this.#log)
        return log.features.level
      }
      if (deferred === undefined) {
        output.levelChanged?.(log.features.levelOf(log.committed))
        output.restore(image.state, log.committed)
      } else output.load!(deferred.state)
    }
    this.#log = log
    if (deferred !== undefined) log.checksums = deferred.checksums
    if (deferred !== undefined && this.#rules.commitsOnDisk) this.#recent = deferred.recent
    for (const { entry } of entries) this.#appendInMemory(entry)
    // Files without fsync do not count. Otherwise, if 1 and 2 acknowledge a command and lose power, they would return
    // without it, and outvote 3.
    // rule: only-durable-files-count
    this.#remembers = directoryId !== undefined && log.isDurable
    // rule: restarted-log-lacks-memory-commits
    this.#hasRestarted = true
    this.#resumedLength = this.#remembers ? log.point.length : 0
    this.#unreadable = this.#remembers ? saved.unreadable : undefined
    this.#isDamaged = saved.isDamaged ?? false
    this.#isOutvoted = saved.isOutvoted ?? false
    // Otherwise the replica would catch up by entries and keep its wrong state, or win an election and pass it on.
    // rule: outvoted-log-does-not-compete
    if (this.#isOutvoted) this.#remembers = false
    this.#see(promised)
    this.#see(log.point.term)
    const committed = log.commit(entries.reduce((most, each) => Math.max(most, each.committed), saved.committed))
    if (!log.isConsistent || (entries.at(-1)?.index ?? log.point.length) !== log.point.length) {
      throw new RangeError('the stored log does not match its length or its commit index')
    }
    this.#journal.resume(log, promised)
    for (const each of committed) {
      if (log.features.risesAt(each.index)) output.levelChanged?.(log.features.levelOf(each.index))
      output.committed(each)
    }
    return undefined
  }

  /** Stores the whole log again, as after a failure of the disk. */
  rewrite(): void {
    this.#journal.replace(this.#log)
  }

  // Terms.

  /** Any term that was promised on the last ring may have opened there, even if this replica has not heard of it. */
  leaveRing(): void {
    this.#see(this.#promised)
  }

  /** Starts a round of election. The log does not change until a term opens, so a report of it is final. */
  startRound(ring: Term): void {
    this.#assert(areInOrder([this.#log.point.term, this.#seen]), 'the log has a term that was never seen')
    this.#assert(!this.#remembers || !(this.#sawBeginning || this.#isOutvoted), 'a replica vouches for a log it lacks')
    this.#term = undefined
    this.#hasTermLog = false
    this.promise(nextTerm(ring, [this]))
  }

  /**
   * Promises to take part in no term of an earlier ring than `term`. The report says when that is on disk. The promise
   * becomes part of `seen`, even after a restart, and each election opens a term above all that its members have seen.
   */
  promise(term: Term): void {
    const promised = { ...term, round: LAST_ROUND }
    if (compareTerms(promised, this.#promised) <= 0) return
    this.#promised = promised
    this.#journal.promise(promised)
  }

  /** Returns the OPEN for the election that this replica has won. It takes effect only when it is delivered. */
  propose(request: TermRequest): OpenMessage {
    this.#assert(this.#term === undefined, 'a term is proposed while another one is open')
    this.#assert(areInOrder([request.term, this.#promised]), 'a term is proposed without a promise')
    return openingOf(request, this.#options.self, this.#log)
  }

  /** This replica has learned that a term is open, from its OPEN or from a transfer. */
  enter(term: Term): void {
    this.#term = term
    this.#hasTermLog = false
    this.#see(term)
  }

  /** Appends the OPEN of the entered term if this replica may follow it. The caller then calls `follow`. */
  open(sender: ReplicaId, message: OpenMessage, facts: OpeningFacts): OpeningRole {
    this.#assert(message.term === this.#term && !this.#hasTermLog, 'an OPEN is read outside its term, or twice')
    const role = roleInTerm(message, this.#options.self, this, facts)
    if (role === 'behind' || role === 'other log') {
      if (message.isNew && !facts.isHolder && !this.#mustKeepLog) this.#seeBeginning(message)
      return role
    }
    if (changesStateId(message, this.#log)) this.#beginState(message)
    const { term, members, mayHaveLost } = message
    const number = mayHaveLost ? 1 : 0
    this.#startTerm({ kind: EntryKind.OPEN, term, from: sender, number, data: new Uint8Array(), voters: [], members })
    return role
  }

  #startTerm(opening: LogEntry): void {
    // The election has chosen this log, so no other replica has that batch.
    if (this.#unreadable !== undefined) this.#options.output.droppedBatch?.()
    this.#append(opening)
  }

  /** Creates a state, or continues the log under another state id. */
  #beginState(message: OpenMessage): void {
    if (message.isNew) this.#clearLog(message)
    else this.#log.rename(message)
    this.#isOnlyCopy ||= message.isNew
    this.#adoptLog()
    this.#events.stateBegan()
    if (message.isNew) this.#options.output.founded()
    this.rewrite()
  }

  /** The log has another origin than before, and this replica vouches for it. */
  #adoptLog(): void {
    this.#recent.clear()
    this.#isOutvoted = false
    this.#remembers = true
    this.#sawBeginning = false
  }

  /** Another replica creates a state, because none remembers one. */
  #seeBeginning(message: OpenMessage): void {
    this.#events.logDropped(this.#log)
    this.#clearLog(message)
    this.#recent.clear()
    this.#remembers = false
    // This replica is empty, but knows that it has missed nothing. Otherwise, if 1 creates a state and is partitioned,
    // the empty replicas on 2 and 3 would wait forever.
    // rule: saw-beginning-counts
    this.#sawBeginning = true
  }

  #clearLog(beginning: LogBeginning): void {
    this.#log.begin(beginning)
    this.#resumedLength = 0
  }

  /** A durable or restored log must survive a new state that this replica has joined too late to prevent. */
  get #mustKeepLog(): boolean {
    const { isDurable, features } = this.#log
    return features.restoredAt > 0 || (this.#rules.isService ? isDurable : this.hasDurableWrites)
  }

  /** This replica has the log of the entered term, with every entry that its node may have lost. */
  follow(): void {
    this.#assert(this.#term !== undefined, 'a replica follows a log during an election')
    this.#assert(
      areInOrder([this.#log.point.term, this.#term ?? this.#seen]),
      'a replica follows a log of a later term',
    )
    this.#hasTermLog = true
    this.#hasRestarted = false
    this.#unreadable = undefined
    this.#isDamaged = false
  }

  /** The transfer was interrupted before this replica had appended its whole backlog. */
  stopFollowing(): void {
    this.#hasTermLog = false
  }

  /** Another replica on this node follows the term without this one, and takes the vote of the node. */
  yieldVote(): void {
    this.#hasRestarted = true
    // In a durable state the vote belongs to the directory recorded in the log, so the log still counts.
    if (this.#log.isDurable) return
    this.#remembers = false
    this.#sawBeginning = false
  }

  #see(term: Term): void {
    if (compareTerms(term, this.#seen) > 0) this.#seen = term
  }

  // Appending and committing.

  /** Appends the next entry of the open term. A duplicate or an outdated change has no effect. */
  append(entry: LogEntry): void {
    this.#assert(this.#hasTermLog && entry.term === this.#term, 'an entry is appended outside its term')
    const { self, service } = this.#options
    const isSubmitted = entry.kind === EntryKind.COMMAND || entry.kind === EntryKind.SYNC
    const isTooEarly = isSubmitted && isOldLog(this.#log, service) && sameReplica(entry.from, self)
    this.#assert(!isTooEarly, 'this replica has sent a command below the lowest running level')
    this.#append(entry)
  }

  #append(entry: LogEntry): void {
    const log = this.#log
    const { level } = log.features
    if (!this.#appendInMemory(entry)) return
    // A release checks only the level of the image when it starts, so a higher level must reach the disk in a new one.
    // Otherwise nodes that are rolled back would replay the later entries with the old rules.
    // rule: new-level-needs-image
    if (isUpgrade(Math.max(level, V0_1_LEVEL), log.features.level)) this.rewrite()
    else this.#journal.append({ entry, index: log.point.length, committed: log.committed })
  }

  #appendInMemory(entry: LogEntry): boolean {
    const log = this.#log
    const { fingerprint } = log.point
    if (!log.append(entry)) return false
    if (this.#rules.waitsForDisks) this.#recent.add(entry, log.point.length, fingerprint)
    this.#events.appended(entry, log.point.length, fingerprint)
    return true
  }

  /**
   * Commits as far as all quorum rules permit, and returns the entries to apply. Returns undefined if this replica may
   * commit nothing now. A majority has stored `directLength` by direct reports.
   */
  commit(facts: CommitFacts, directLength: number): readonly CommittedEntry[] | undefined {
    const log = this.#log
    if (!this.#hasTermLog) return undefined
    // While the ring fails, an entry may reach only one side of a partition. If that side acknowledged it, the other
    // could continue without it.
    // rule: commit-only-safe
    if (!facts.isCertain) return undefined
    // Stored lengths come from other members, and may be wrong, so the end of the log is a limit too.
    let { length } = log.point
    for (const rule of this.#rules.forCommits) {
      const limit = rule.commitLimit(log, facts, directLength)
      if (limit === undefined) return undefined
      length = Math.min(length, limit)
    }
    return this.#commitUpTo(length)
  }

  #commitUpTo(length: number): readonly CommittedEntry[] {
    const journal = this.#journal
    const entries = this.#log.commit(length)
    journal.committed(this.#log.committed)
    return journal.isStopped ? [] : entries
  }

  // State transfers. The log is kept until the last chunk: otherwise 1 could crash while it sends its state to 2 and 3,
  // and no copy would remain.

  /** This replica starts to send its state to another one. */
  markCopied(): void {
    this.#isOnlyCopy = false
  }

  /** Replaces the log and the state with those of a holder, if that is permitted. `storeReplacedLog` must follow. */
  replaceLog(
    offer: OfferedLog & { readonly log: ReplicaLog },
    state: Pick<StateReceiver, 'install'>,
  ): ReplacementVerdict {
    this.#assert(this.#term !== undefined && !this.#hasTermLog, 'a log is replaced in an election, or by a follower')
    const { log } = offer
    if (!areInOrder([log.point.term, this.#term!])) return { kind: 'keep' }
    const verdict = verdictOnOffer(offer, { kernel: this, options: this.#options, rules: this.#rules })
    if (verdict.kind !== 'replace') return verdict
    const { output, self } = this.#options
    const own = this.#log
    // rule: report-discarded-writes
    if (verdict.loss !== undefined) output.lost?.({ kind: 'discarded', ...verdict.loss })
    this.#keepFiles(offer, verdict.loss !== undefined)
    const isSameState = !this.#isOutvoted && sameFingerprint(own.stateId, log.stateId)
    const hasState = !this.#isOutvoted && this.#hasAppliedAllOf(log)
    if (!keepsState(self)) log.forgetData()

    this.#log = log
    this.#resumedLength = 0
    this.#isOnlyCopy = false
    this.#adoptLog()
    this.#events.logReplaced()
    if (hasState) log.skipCommitted(own.committed)
    else if (keepsState(self)) {
      output.levelChanged?.(log.features.levelOf(log.committed))
      state.install(log.committed, length => (isSameState ? commitSharedTail(own, log, length) : undefined))
    }
    this.#assert(!isSameState || log.committed >= own.committed, 'a transfer lowers the commit index')
    this.#journal.detach(log)
    return verdict
  }

  /** True if this state machine is at least as far as the given one. It is then kept, so that it never goes back. */
  #hasAppliedAllOf(log: ReadonlyLog): boolean {
    const own = this.#log
    // rule: state-never-goes-back
    const isAhead = own.committed > 0 && own.committed >= log.committed
    if (!isAhead) return false
    if (sameFingerprint(own.stateId, log.stateId)) return true
    // Suppose that 2 commits a lock, and 1 takes over under a new state id before it learns of that commit. Installing
    // the snapshot of 1 would briefly remove the lock on 2.
    const checksum = own.committed > log.committed ? this.checksumAt(own.committed) : undefined
    // rule: takeover-keeps-applied-entries
    return checksum !== undefined && log.reopensAfter(own.committed, checksum)
  }

  /** Keeps the files that the given log replaces, if they may be the only copy of an acknowledged write. */
  #keepFiles({ log, isCompared }: OfferedLog, hasDiscarded: boolean): void {
    const journal = this.#journal
    // Locks end with the processes that own them, and lose entries in ordinary restarts.
    if (!this.#rules.commitsOnDisk) return
    const length = this.mayHaveAcknowledgedTail ? this.#log.point.length : this.#log.committed
    if (hasDiscarded) journal.keepReplaced('discarded')
    else if (this.#isOutvoted) journal.keepReplaced('outvoted')
    else if (!isCompared && this.hasDurableWrites && !this.isPrefixOf(log, length)) journal.keepReplaced('uncompared')
  }

  /** A replaced log reaches the disk only now, so that the backlog of its transfer has not had to queue for that. */
  storeReplacedLog(): void {
    this.#journal.attach(this.#log)
  }

  /** True if a holder's entries continue this log up to `length`, and none is later than the entered term. */
  isContinuedBy(entries: readonly LogEntry[], length: number): boolean {
    const { point } = this.#log
    const terms = [point.term, entries[0]?.term ?? [], entries.at(-1)?.term ?? [], this.#term!].flat()
    return point.length + entries.length === length && areInOrder(terms)
  }

  /** Appends one of those entries. Returns false if it does not fit. */
  appendMissed(entry: LogEntry): boolean {
    this.#assert(!this.#hasTermLog, 'a follower appends the entries of a transfer')
    const { length } = this.#log.point
    this.#append(entry)
    return this.#log.point.length > length
  }

  /** Takes the commit index of the holder whose log this replica has received, like `leaderCommit` in Raft. */
  learnCommit(length: number): readonly CommittedEntry[] {
    this.#assert(!this.#hasTermLog, 'a follower commits without a quorum')
    return this.#commitUpTo(length)
  }

  /** The journal asserts the invariants of the log itself, and always stops the replica. */
  #assert(condition: boolean, violation: string): void {
    if (condition) return
    const { output } = this.#options
    if (output.assertionFailed === undefined) throw new InvariantError(violation)
    output.assertionFailed(violation)
  }
}

/** Commits the entries of a replaced log, up to `length`, that its successor of the same state id has committed. */
function commitSharedTail(own: ReplicaLog, successor: ReplicaLog, length: number): readonly Replayed[] | undefined {
  const { terms, committed } = successor
  if (terms.termAt(own.committed + 1) === undefined) return undefined
  const level = own.features.levelOf(own.committed)
  const shared = own.terms.commonLength(own.point.length, terms, committed, true)
  const entries = own.commit(Math.min(length, shared, committed))
  return [
    level,
    ...entries.flatMap(each => (own.features.risesAt(each.index) ? [own.features.levelOf(each.index), each] : each)),
  ]
}
