// One replica's log of a replicated state. Committed entries are counted and handed to the caller; uncommitted ones are
// kept in the tail, which is usually empty. The log also keeps what it derives from its entries: the voters, and each
// submitter's last command number for deduplication. Equal logs give equal results. It knows nothing of rings, group
// membership or the transport.

import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { isBookkeeping } from './command-parts.js'
import { BASE_LEVEL, hasRule, isUpgrade, isVersioned } from './feature-rules.js'
import { LogFeatures } from './features.js'
import { LoggedMembers, type LoggedMembersChange } from './logged-members.js'
import { RecentChecksums } from './recent-checksums.js'
import {
  REPLICA_ID_BYTES,
  type ReplicaId,
  readReplicaId,
  replicaNumber,
  sameReplica,
  writeReplicaId,
} from './replica-id.js'
import {
  addToFingerprint,
  checksumOfBytes,
  compareTerms,
  type Fingerprint,
  type LogPoint,
  NO_FINGERPRINT,
  NO_TERM,
  readPoint,
  readTerm,
  sameFingerprint,
  type Term,
  writePoint,
  writeTerm,
} from './term.js'
import { TermIndex } from './term-index.js'
import { isOneStep } from './voters.js'

/** Deduplication remembers at most this many submitters, the most recent ones. */
export const SESSIONS_MAX = 4096

/** The state id shared by all states inherited from older releases, which had no log. */
const INHERITED_STATE: Fingerprint = [1, 1]

export const EntryKind = {
  OPEN: 0,
  COMMAND: 1,
  ANNOUNCE: 2,
  VOTERS: 3,
  MEMBERS: 4,
  SYNC: 5,
  DIRECTORY: 6,
  UPGRADE: 7,
} as const
export type EntryKindCode = (typeof EntryKind)[keyof typeof EntryKind]

export interface LogEntry {
  readonly kind: EntryKindCode
  readonly term: Term
  readonly from: ReplicaId
  /**
   * COMMAND, SYNC: the submitter's sequence number. OPEN: 1 if committed entries may have been lost before it. UPGRADE:
   * the index of the member list that supports it. Others: the index of the list to replace.
   */
  readonly number: number
  /** The payload of a COMMAND. */
  readonly data: Uint8Array
  /** ANNOUNCE: the new list. UPGRADE: the new level, followed by the time if it has a version. */
  readonly voters: readonly number[]
  /** OPEN, MEMBERS: the replicas in the group. DIRECTORY: one directory. UPGRADE: all, if the state becomes durable. */
  readonly members: readonly ReplicaId[]
}

/** The parameters of a new state, or of a log that continues under another state id. */
export interface LogBeginning {
  /** Distinguishes states that were created independently. */
  readonly stateId: Fingerprint
  readonly voters: readonly number[]
  /**
   * For a durable state: the directory from which each node votes, identified by the replica that created it. Empty if
   * the state is not durable.
   */
  readonly directoryIds: readonly ReplicaId[]
  /** The feature level, if it is above the base level. */
  readonly level?: number | undefined
  /** Committed entries may be missing, as after a forced recovery or a restore. */
  readonly mayHaveLost?: boolean | undefined
}

export interface LogContents {
  /** A command stores data, even an uncommitted one, or the log comes from a backup. */
  readonly hasData: boolean
  readonly restoredAt: number
}

/** A committed entry with its log index. */
export interface CommittedEntry {
  readonly entry: LogEntry
  readonly index: number
  /** For OPEN and MEMBERS: the membership change since the previous such entry. */
  readonly loggedMembers: LoggedMembersChange | undefined
}

/** The minimum encoded size of an entry: kind, term, submitter, number and three lengths. */
export const ENTRY_LEAST_BYTES = 4 + 20 + 12 + 8 + 12
const SESSION_LEAST_BYTES = 16

/** The methods that change a log. Only the kernel calls them on the log of a running replica. */
type LogMutator =
  | 'begin'
  | 'inherit'
  | 'rename'
  | 'append'
  | 'commit'
  | 'skipCommitted'
  | 'forgetData'
  | 'readExtension'
type FeatureMutator = 'setRoot' | 'startHistory' | 'raise' | 'read' | 'readEarlier' | 'readHistories'

export interface ReadonlyLog extends Readonly<Omit<ReplicaLog, LogMutator | 'features' | 'checksums'>> {
  readonly features: Readonly<Omit<LogFeatures, FeatureMutator>>
}

export class ReplicaLog {
  features = new LogFeatures()
  terms = new TermIndex()
  checksums = new RecentChecksums(0, NO_FINGERPRINT)
  /** The term of the last command that stores data. */
  #written: Term = NO_TERM
  /** The index of the last committed command; 0 if there is none. */
  #writtenAt = 0
  #stateId: Fingerprint = NO_FINGERPRINT
  #isDurable = false
  #point: LogPoint = { term: NO_TERM, length: 0, fingerprint: NO_FINGERPRINT }
  #committed = 0
  /** The index of the last OPEN. */
  #openedAt = 0
  #tail: LogEntry[] = []
  #voters: readonly number[] = []
  /** The index of the entry that set the voters; 0 for the initial list. */
  #votersAt = 0
  #announced: readonly number[] | undefined
  #announcedAt = 0
  #directoryIds: readonly ReplicaId[] = []
  /** The index of the entry that last changed the directories. */
  #directoryIdsAt = 0
  /** The last command number of each submitter, least recently active first. */
  #sessions = new Map<number, number>()
  /** The most recent submitter. It is already last in `#sessions`, which saves a slow move. */
  #lastSession: number | undefined
  #loggedMembers = new LoggedMembers()
  /** The index of the last member list. */
  #membersAt = 0

  get stateId(): Fingerprint {
    return this.#stateId
  }

  get point(): LogPoint {
    return this.#point
  }

  get committed(): number {
    return this.#committed
  }

  /** True if the tail has exactly the entries after the commit index. */
  get isConsistent(): boolean {
    return this.#committed + this.#tail.length === this.#point.length
  }

  get written(): Term {
    return this.#written
  }

  get contents(): LogContents {
    const { restoredAt } = this.features
    return { hasData: compareTerms(this.#written, NO_TERM) !== 0 || restoredAt > 0, restoredAt }
  }

  get writtenAt(): number {
    return this.#writtenAt
  }

  /** True if no command has been committed. */
  get isUnused(): boolean {
    return this.#writtenAt === 0
  }

  /** True while the switch from a memory-only state to a durable one is not known to be committed. */
  get isBecomingDurable(): boolean {
    return this.features.durableAt > this.#committed
  }

  /**
   * True if the log continues under a new state id after a possible loss, and nothing is known to be committed since.
   */
  get isRecovering(): boolean {
    const first = this.#tail[this.#votersAt - this.#committed - 1]
    return first?.kind === EntryKind.OPEN && first.number === 1
  }

  /** True from level 5 on, if the only uncommitted change of voters is one node's takeover of a memory-only state. */
  get isTakingOverInMemory(): boolean {
    if (this.#isDurable || !hasRule(this.features.level, 'interruptedTakeovers') || this.#announced !== undefined)
      return false
    const first = this.#tail[this.#votersAt - this.#committed - 1]
    return first?.kind === EntryKind.OPEN && first.number === 0 && this.#votersAt > 1 && this.#voters.length === 1
  }

  /** Returns the number of this log's committed entries that the other log also contains. */
  committedIn(other: ReadonlyLog): number {
    return this.terms.commonLength(this.#committed, other.terms, other.point.length, true)
  }

  /**
   * An upper bound of the acknowledged commands that the log of another state lacks. `isFromDisk`: this log may be
   * committed further than it knows.
   */
  writesMissingIn(other: ReadonlyLog, isFromDisk: boolean): number {
    const length = isFromDisk ? this.#point.length : this.#committed
    if (compareTerms(this.#written, NO_TERM) === 0) return 0
    const common = this.terms.commonLength(length, other.terms, other.point.length, false)
    const firstMissing = this.terms.termAt(common + 1)
    if (firstMissing !== undefined && compareTerms(firstMissing, this.#written) > 0) return 0
    const inTail = this.#tail.findLastIndex(({ kind }) => kind === EntryKind.COMMAND)
    // The other log has every entry committed in the terms that it contains, unless its replicas have reported a loss.
    // A write is committed in its own term or a later one.
    const lacksTerm = [this.#written, this.#point.term].some(term => !this.terms.shares(term, other.terms))
    const mayBeCommitted = isFromDisk && inTail >= 0 && lacksTerm
    const lastWrite = mayBeCommitted ? this.#committed + inTail + 1 : this.#writtenAt
    return Math.max(0, lastWrite - common)
  }

  /** The checksum of the first `length` entries; undefined if it is no longer known. */
  checksumAt(length: number): Fingerprint | undefined {
    return this.checksums.at(length) ?? this.terms.checksumAt(length)
  }

  /** True if this log is fully committed, and the other log has a different checksum at the same index. */
  differsFrom(other: ReadonlyLog): boolean {
    if (this.#tail.length > 0) return false
    const { term, length, fingerprint } = this.#point
    const otherTerm = other.terms.termAt(length)
    const checksum = other.checksumAt(length)
    if (otherTerm === undefined || checksum === undefined || compareTerms(term, otherTerm) !== 0) return false
    return !sameFingerprint(fingerprint, checksum)
  }

  /** True if an uncommitted OPEN of this log follows the `length` entries that have this checksum. */
  reopensAfter(length: number, checksum: Fingerprint): boolean {
    let running = checksum
    for (let at = length; at >= this.#committed && at < this.#point.length; at++) {
      const entry = this.#tail[at - this.#committed]!
      if (entry.kind === EntryKind.OPEN) {
        const renamed = addToFingerprint(running, stateIdOf(entry.from, entry.term))
        return [running, renamed].some(each => sameFingerprint(each, this.terms.checksumAt(at) ?? NO_FINGERPRINT))
      }
      running = checksumAfter(running, entry, this.features.levelOf(at + 1))
    }
    return false
  }

  get tail(): readonly LogEntry[] {
    return this.#tail
  }

  /** The index of the current term's first entry. */
  get openedAt(): number {
    return this.#openedAt
  }

  /** True if the current term's OPEN is committed, and with it all earlier entries. */
  get isOpenCommitted(): boolean {
    return this.#committed >= this.#openedAt
  }

  /** The current voters. A change takes effect when it is appended, even before it is committed. */
  get voters(): readonly number[] {
    return this.#voters
  }

  get votersAt(): number {
    return this.#votersAt
  }

  /** The announced list that will replace the voters, if any. */
  get announced(): readonly number[] | undefined {
    return this.#announced
  }

  /** The index of the last announcement. */
  get announcedAt(): number {
    return this.#announcedAt
  }

  /** True if a command is committed only when a majority of the voters has it on disk. */
  get isDurable(): boolean {
    return this.#isDurable
  }

  /** The directory from which each node votes. A voter without one has no vote. */
  get directoryIds(): readonly ReplicaId[] {
    return this.#directoryIds
  }

  get directoryIdsAt(): number {
    return this.#directoryIdsAt
  }

  /** The voters may be about to change, as far as this replica knows. */
  get votersMayChange(): boolean {
    return this.#announced !== undefined || this.#votersAt > this.#committed
  }

  get members(): readonly ReplicaId[] {
    return this.#loggedMembers.members
  }

  get committedMembers(): readonly ReplicaId[] {
    return this.#loggedMembers.committed
  }

  get membersAt(): number {
    return this.#membersAt
  }

  departuresOf(replica: ReplicaId): number {
    return this.#loggedMembers.departuresOf(replica)
  }

  /** The number of a submitter's last command in the log; 0 if there is none. */
  lastNumber(submitter: ReplicaId): number {
    // Without these numbers, a command that is resent after a ring change would be applied twice.
    // rule: deduplicate-commands
    return this.#sessions.get(replicaNumber(submitter)) ?? 0
  }

  /** Resets this log to the empty log of a new state. */
  begin({ stateId, voters, directoryIds, level = BASE_LEVEL }: LogBeginning): void {
    this.features = new LogFeatures()
    // The first snapshot precedes the first entry, and a state machine need not know the format of version 0.
    this.features.raise(level, isVersioned(level) ? 0 : 1)
    this.features.setRoot(stateId)
    this.terms = new TermIndex()
    this.#written = NO_TERM
    this.#writtenAt = 0
    this.#stateId = stateId
    this.#isDurable = directoryIds.length > 0
    this.#directoryIds = directoryIds
    this.#directoryIdsAt = 0
    this.#point = { term: NO_TERM, length: 0, fingerprint: stateId }
    this.checksums = new RecentChecksums(0, stateId)
    this.#committed = 0
    this.#openedAt = 0
    this.#tail = []
    this.#voters = voters
    this.#votersAt = 0
    this.#announced = undefined
    this.#announcedAt = 0
    this.#sessions = new Map()
    this.#loggedMembers = new LoggedMembers()
    this.#membersAt = 0
  }

  /** Starts the log of a state that predates logs. `origin` identifies its history, and ranks it against others. */
  inherit(beginning: LogBeginning, origin: LogPoint): void {
    this.begin(beginning)
    this.#point = origin
    this.checksums = new RecentChecksums(origin.length, origin.fingerprint)
    this.#committed = origin.length
    this.#written = origin.term
    this.#writtenAt = 1
  }

  /** Continues this log under another state id. */
  rename({ stateId, voters, directoryIds, level = BASE_LEVEL, mayHaveLost }: LogBeginning): void {
    this.features.raise(level, this.#point.length + 1)
    // rule: recovery-starts-history
    if (mayHaveLost) this.features.startHistory(stateId)
    this.features.durableAt = 0
    this.#stateId = stateId
    this.#isDurable = directoryIds.length > 0
    this.#directoryIds = directoryIds
    this.#directoryIdsAt = this.#point.length + 1
    this.#point = { ...this.#point, fingerprint: addToFingerprint(this.#point.fingerprint, stateId) }
    this.checksums.replaceLast(this.#point.fingerprint)
    this.#voters = voters
    this.#votersAt = this.#point.length + 1
    this.#announced = undefined
  }

  /** Appends an entry. Returns false if it is void: a duplicate, or a change to a list that was replaced since. */
  append(entry: LogEntry): boolean {
    if (!this.#take(entry)) return false
    const fingerprint = checksumAfter(this.#point.fingerprint, entry, this.features.level)
    this.#point = { term: entry.term, length: this.#point.length + 1, fingerprint }
    this.checksums.add(this.#point.fingerprint, this.#committed)
    this.#tail.push(entry)
    return true
  }

  #take({ kind, term, from, number, data, voters, members }: LogEntry): boolean {
    switch (kind) {
      case EntryKind.OPEN:
        this.#openedAt = this.#point.length + 1
        this.terms.add({ term, at: this.#openedAt, before: this.#point.fingerprint })
        this.#membersAt = this.#openedAt
        this.#loggedMembers.append(members)
        return true
      case EntryKind.MEMBERS:
        if (number !== this.#membersAt || !this.#loggedMembers.append(members)) return false
        this.#membersAt = this.#point.length + 1
        return true
      case EntryKind.COMMAND:
      case EntryKind.SYNC:
        if (number <= this.lastNumber(from)) return false
        this.#remember(replicaNumber(from), number)
        if (kind === EntryKind.COMMAND && /* rule: bookkeeping-is-no-write */ !isBookkeeping(data)) this.#written = term
        return true
      case EntryKind.ANNOUNCE:
        if (number !== this.#votersAt || this.#announced !== undefined) return false
        if (!isOneStep(this.#voters, voters, this.features.level)) return false
        // The list takes effect only after this entry is committed. Suppose that the voters are 1 and 3, and a direct
        // change to "only 3" reached 3, but not 1. 3 could commit commands alone and crash, and 1 would continue
        // without them.
        // rule: announce-voters-first
        this.#announced = voters
        this.#announcedAt = this.#point.length + 1
        return true
      case EntryKind.VOTERS:
        if (number !== this.#votersAt || this.#announced === undefined) return false
        this.#voters = this.#announced
        this.#announced = undefined
        this.#votersAt = this.#point.length + 1
        return true
      case EntryKind.DIRECTORY:
        if (number !== this.#directoryIdsAt || !this.#moveTo(members[0])) return false
        this.#directoryIdsAt = this.#point.length + 1
        return true
      case EntryKind.UPGRADE:
        // Ignore the upgrade if the members have changed since it was proposed: a new member may run an older release.
        return number === this.#membersAt && this.#upgrade(voters[0] ?? BASE_LEVEL, members)
    }
  }

  #upgrade(level: number, directoryIds: readonly ReplicaId[]): boolean {
    const index = this.#point.length + 1
    const isRaised = isUpgrade(this.features.level, level)
    this.features.raise(level, index)
    // A restored log has no voters yet.
    if (directoryIds.length === 0) return isRaised
    if (this.#isDurable || !this.#voters.every(voter => directoryIds.some(({ nodeId }) => nodeId === voter)))
      return isRaised
    this.#isDurable = true
    this.#directoryIds = directoryIds
    this.#directoryIdsAt = index
    this.features.durableAt = index
    return true
  }

  /**
   * Records a node's new directory. This takes two entries: the first removes the node's vote, the second restores it.
   */
  #moveTo(directoryId: ReplicaId | undefined): boolean {
    if (directoryId === undefined || this.#directoryIds.some(other => sameReplica(other, directoryId))) return false
    const others = this.#directoryIds.filter(({ nodeId }) => nodeId !== directoryId.nodeId)
    // rule: move-directory-in-two-steps
    this.#directoryIds = others.length < this.#directoryIds.length ? others : [...others, directoryId]
    return true
  }

  #remember(session: number, number: number): void {
    if (session !== this.#lastSession) this.#sessions.delete(session)
    this.#lastSession = session
    this.#sessions.set(session, number)
    if (this.#sessions.size <= SESSIONS_MAX) return
    for (const oldest of this.#sessions.keys()) {
      this.#sessions.delete(oldest)
      break
    }
  }

  /** Commits the log up to `length`, by default all of it. Returns the newly committed entries. */
  commit(length = this.#point.length): readonly CommittedEntry[] {
    return length > this.#committed ? this.#takeCommitted(length) : []
  }

  /** Advances the commit index without returning entries, because they were applied from another copy of the log. */
  skipCommitted(length: number): void {
    this.#takeCommitted(length)
  }

  #takeCommitted(length: number): readonly CommittedEntry[] {
    const before = this.#committed
    const entries = this.#tail.slice(0, length - before)
    this.#tail = this.#tail.slice(length - before)
    this.#committed = length
    return entries.map((entry, i) => {
      if (entry.kind === EntryKind.COMMAND) this.#writtenAt = before + i + 1
      const hasMembers = entry.kind === EntryKind.OPEN || entry.kind === EntryKind.MEMBERS
      const loggedMembers = hasMembers ? this.#loggedMembers.commit(entry.members) : undefined
      return { entry, index: before + i + 1, loggedMembers }
    })
  }

  /** Drops the command payloads from the tail. A witness does not keep them. */
  forgetData(): void {
    this.#tail = this.#tail.map(entry => ({ ...entry, data: new Uint8Array() }))
  }

  /** Encodes the log. Files use this layout too (spec: stored-state 2), so a change needs a new file version. */
  write(fields: FieldWriter): void {
    fields.fingerprint(this.#stateId)
    writePoint(fields, this.#point)
    fields.u53(this.#committed)
    fields.u53(this.#openedAt)
    fields.list(this.#tail, entry => writeEntry(fields, entry))
    fields.list(this.#voters, node => fields.u32(node))
    fields.u53(this.#votersAt)
    fields.u32(this.#announced === undefined ? 0 : 1)
    fields.list(this.#announced ?? [], node => fields.u32(node))
    fields.u53(this.#announcedAt)
    fields.u32(this.#isDurable ? 1 : 0)
    fields.list(this.#directoryIds, directoryId => writeReplicaId(fields, directoryId))
    fields.u53(this.#directoryIdsAt)
    fields.list([...this.#sessions], ([session, number]) => {
      fields.u53(session)
      fields.u53(number)
    })
    fields.u53(this.#membersAt)
    this.#loggedMembers.write(fields)
  }

  /** The fields that replicas without feature levels do not know. They come last in an image or a transfer. */
  writeExtension(fields: FieldWriter): void {
    this.features.write(fields)
    this.terms.write(fields)
    writeTerm(fields, this.#written)
    fields.u53(this.#writtenAt)
    this.features.writeEarlier(fields)
    this.features.writeHistories(fields)
  }

  /** Reads the extension, if any bytes are left. */
  readExtension(fields: FieldReader): void {
    if (fields.isWhole) {
      // The extension is missing. Assume that the log contains commands, unless it has no submitter and is not
      // inherited.
      if (this.#sessions.size === 0 && !sameFingerprint(this.#stateId, INHERITED_STATE)) return
      this.#written = this.#point.term
      this.#writtenAt = Math.max(1, this.#committed)
      return
    }
    this.features.read(fields)
    this.terms.read(fields)
    this.#written = readTerm(fields)
    this.#writtenAt = fields.u53()
    this.features.readEarlier(fields)
    this.features.readHistories(fields)
  }

  static read(fields: FieldReader): ReplicaLog {
    const log = new ReplicaLog()
    const node = (): number => fields.u32()
    log.#stateId = fields.fingerprint()
    log.#point = readPoint(fields)
    log.checksums = new RecentChecksums(log.#point.length, log.#point.fingerprint)
    log.#committed = fields.u53()
    log.#openedAt = fields.u53()
    log.#tail = fields.list(ENTRY_LEAST_BYTES, () => readEntry(fields))
    log.#voters = fields.list(4, node)
    log.#votersAt = fields.u53()
    const isAnnounced = fields.u32() !== 0
    const announced = fields.list(4, node)
    log.#announced = isAnnounced ? announced : undefined
    log.#announcedAt = fields.u53()
    log.#isDurable = fields.u32() !== 0
    log.#directoryIds = fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
    log.#directoryIdsAt = fields.u53()
    log.#sessions = new Map(fields.list(SESSION_LEAST_BYTES, () => [fields.u53(), fields.u53()]))
    log.#membersAt = fields.u53()
    log.#loggedMembers = LoggedMembers.read(fields)
    return log
  }
}

function checksumAfter(before: Fingerprint, { kind, term, from, number, data }: LogEntry, level: number): Fingerprint {
  const words = [kind, term.era, term.seq, term.nodeId, term.round, from.nodeId, from.pid, from.incarnation, number]
  // At the base feature level, omit the payload: witnesses and older replicas must get the same checksum without it.
  if (hasRule(level, 'payloadChecksums')) words.push(checksumOfBytes(data))
  return addToFingerprint(before, words)
}

/** The id of a state that this replica creates or renames when it opens that term. */
export function stateIdOf({ nodeId, pid, incarnation }: ReplicaId, { seq, round }: Term): Fingerprint {
  return addToFingerprint(NO_FINGERPRINT, [nodeId, pid, incarnation, seq, round])
}

export function writeEntry(fields: FieldWriter, entry: LogEntry): void {
  fields.u32(entry.kind)
  writeTerm(fields, entry.term)
  writeReplicaId(fields, entry.from)
  fields.u53(entry.number)
  fields.bytes(entry.data)
  fields.list(entry.voters, node => fields.u32(node))
  fields.list(entry.members, member => writeReplicaId(fields, member))
}

export function readEntry(fields: FieldReader): LogEntry {
  return {
    kind: fields.u32() as EntryKindCode,
    term: readTerm(fields),
    from: readReplicaId(fields),
    number: fields.u53(),
    data: fields.bytes().slice(),
    voters: fields.list(4, () => fields.u32()),
    members: fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields)),
  }
}
