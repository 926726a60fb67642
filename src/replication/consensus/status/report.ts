// What a replica reports at the start of an election, as the rules read it. It corresponds to a DoViewChange message of
// Viewstamped Replication: the end of a log, and what its replica can vouch for. codec.ts decodes it from the wire.

import type { StoredStateFacts } from '../context.js'
import type { LogBound } from '../journal.js'
import { NO_REPLICA, type ReplicaId, sameReplica } from '../replica-id.js'
import { compareTerms, type Fingerprint, type LogPoint, NO_TERM, type Term } from '../term.js'

export interface StatusReport {
  readonly replica: ReplicaId
  readonly standing: ReplicaStanding
  /** It does not change from this report until a term opens. */
  readonly log: ReportedLog
  /** The highest term of which the replica knows. */
  readonly seen: Term
  /** The directory in which the replica syncs its log, whatever its standing; NO_REPLICA if it has none. */
  readonly directoryId: ReplicaId
  /** That directory has a promise to take part in no term before this one. */
  readonly promised: Term
  readonly marker: StoredStateFacts
  /** The highest feature level that the replica supports; 0 if it predates feature levels. */
  readonly supportedLevel: number
  /** By how many levels its hold is below `supportedLevel`. */
  readonly heldBack: number
  readonly request: StatusRequest
}

/** The knowledge of a replica about the entries that its node has held. */
export type ReplicaStanding =
  /** It has held its log without interruption, so it has every entry that its node has accepted. */
  | ({ readonly kind: 'continuous' } & Assurances)
  /** It has read its log from a synced directory, so it lacks only entries that were committed in memory. */
  | ({ readonly kind: 'from disk' } & Assurances)
  /** It was one of the above, but its log must not continue. Usually this election has found that, not the replica. */
  | ({ readonly kind: 'superseded' } & Assurances)
  /** It has no log, but saw the state being created, and so knows that its node has accepted nothing. */
  | { readonly kind: 'newcomer' }
  /** Its directory has replaced a damaged one, which may have had the only copy of an entry. */
  | { readonly kind: 'damaged' }
  /** It vouches for nothing. It is empty, or has a leftover log: files without fsync, or a restored backup. */
  | { readonly kind: 'without memory' }
  /** Several of the above, as for a damaged replica that then sees a state being created. */
  | { readonly kind: 'mixed'; readonly parts: readonly ReplicaStanding[] }

/** The conclusions of a replica with a log about the other replicas (certainty.ts). */
export interface Assurances {
  /** No majority can have committed anything without this replica. */
  readonly isSure: boolean
  /** No voter can have taken over without it. */
  readonly isInSync: boolean
}

export interface ReportedLog {
  readonly stateId: Fingerprint
  /** The state's first id, which is kept when it continues under another one. NO_FINGERPRINT if it is unknown. */
  readonly root: Fingerprint
  /** The root, and each id under which the state has continued after a possible loss. Undefined if there is none. */
  readonly histories?: readonly Fingerprint[] | undefined
  /** The history of the primary component to which the log belongs, if the replica has announced one. */
  readonly historyRoot?: number | undefined
  /** The cluster id: the time of the restore from a backup, or 0. */
  readonly restoredAt: number
  readonly level: number
  readonly point: LogPoint
  /** True if all of the log is committed. Otherwise a CHECKSUM precedes the report. */
  readonly isCommitted: boolean
  /** The end of a torn or damaged last batch on disk. The log may have been stored up to there. */
  readonly unreadable: LogBound | undefined
  /** The term of the last command that stores data. Undefined at the base feature level. */
  readonly written: Term | undefined
  /** True if no command is known to be committed. */
  readonly isUnused: boolean
  /** True if the log continues after a possible loss, and nothing is known to be committed since. */
  readonly isRecovering: boolean
  /** `switching`: durable, but the entry that made it so is not known to be committed. */
  readonly storage: 'memory' | 'switching' | 'disk'
  readonly voters: readonly number[]
  /** True if other replicas may have a later list of voters. */
  readonly votersMayChange: boolean
  /** The directories that vote for a durable log. */
  readonly directoryIds: readonly ReplicaId[]
  /** This election has renamed the voters and directories; see ../election/moved-directories.ts. */
  readonly hasMoved?: boolean
}

/** Why a replica has sent its report. */
export interface StatusRequest {
  readonly round: number
  /** A term is already open, so the replica asks for a state transfer. */
  readonly inTerm: boolean
  /** It needs no new transfer, because it receives one, or resumes an interrupted one. */
  readonly hasTransfer: boolean
  /** It wants to create a state, and asks all members to report again. */
  readonly asks: boolean
  /** The incarnation of the replica that has asked for this report, or 0. */
  readonly answered: number
  readonly recovery: RecoveryRequest | undefined
}

/**
 * A request to continue with the replicas that are present. An administrator forces one, and accepts a loss. A replica
 * that is in sync takes over, and loses nothing. A `guarded` request is forced, unless election/recovery-refusal.ts
 * has a reason against it.
 */
export type RecoveryRequest = 'forced' | 'guarded' | 'takeover'

function partsOf({ standing }: StatusReport): readonly ReplicaStanding[] {
  return standing.kind === 'mixed' ? standing.parts : [standing]
}

export function standsAs(report: StatusReport, kind: ReplicaStanding['kind']): boolean {
  return partsOf(report).some(part => part.kind === kind)
}

/** True if the replica vouches for its log, so that this log competes in the election. */
export function remembers(report: StatusReport): boolean {
  return standsAs(report, 'continuous') || standsAs(report, 'from disk')
}

export function assures(report: StatusReport, assurance: keyof Assurances): boolean {
  return partsOf(report).some(part => 'isSure' in part && part[assurance])
}

/** Returns the report of a replica whose log no longer competes. Its directory still votes. */
export function superseded(report: StatusReport, change: Partial<Assurances> = {}): StatusReport {
  const parts = partsOf(report).map(
    (part): ReplicaStanding => ('isSure' in part ? { ...part, ...change, kind: 'superseded' } : part),
  )
  return { ...report, standing: standingFrom(parts) }
}

export function standingFrom(parts: readonly ReplicaStanding[]): ReplicaStanding {
  return parts.length > 1 ? { kind: 'mixed', parts } : (parts[0] ?? { kind: 'without memory' })
}

export function hasDirectory({ directoryId }: StatusReport): boolean {
  return !sameReplica(directoryId, NO_REPLICA)
}

export function isVoter({ replica, log }: StatusReport): boolean {
  return log.voters.includes(replica.nodeId)
}

export function isDurableLog({ storage }: ReportedLog): boolean {
  return storage !== 'memory'
}

/** True for a restored backup that has not started yet. */
export function isBackup({ restoredAt, voters }: ReportedLog): boolean {
  return restoredAt > 0 && voters.length === 0
}

/** Uncommitted and unreadable entries count as writes, because a stored commit index may be stale. */
export function mayHaveWrites({ isUnused, unreadable, written }: ReportedLog): boolean {
  return !isUnused || unreadable !== undefined || compareTerms(written ?? NO_TERM, NO_TERM) !== 0
}
