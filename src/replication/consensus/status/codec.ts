// The STATUS message as all releases send it: bytes to fields and back, and fields to the report that the rules read.
// Outside this folder, no code knows its flags. Every combination of them decodes, even one that no release sends.
//
//   flags u32, answered u32, state id 8, point 36, seen 20, voters, directories, directory 12, promised 20
//   Optional: level u32, restored at f64, root 8, written 20, unreadable u32, its term 20, its length f64
//
// Bits 20 to 23 of the flags are the number of levels that a hold keeps back, and the highest byte is the supported
// feature level. Without the optional fields, the root is the last of the directories, as a directory of node 0.

import type { FieldReader, FieldWriter } from '../../../connection/codecs/fields.js'
import { BASE_LEVEL, featureLevelOf, hasRule } from '../feature-rules.js'
import type { LogBound } from '../journal.js'
import type { ReadonlyLog } from '../log.js'
import { REPLICA_ID_BYTES, type ReplicaId, readReplicaId, writeReplicaId } from '../replica-id.js'
import {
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
} from '../term.js'
import { type ReplicaStanding, type ReportedLog, type StatusReport, standingFrom } from './report.js'

/** report.ts says what each flag means. */
const FLAGS = {
  remembers: 1,
  sure: 2,
  asks: 4,
  inTerm: 8,
  sawBeginning: 16,
  forcesRecovery: 32,
  isDurable: 64,
  votersMayChange: 128,
  isUnused: 256,
  hasRestarted: 512,
  isTakeover: 1024,
  isBecomingDurable: 2048,
  isDamaged: 4096,
  isInSync: 8192,
  isRecovering: 16384,
  hasUnreadState: 32768,
  wasDurable: 65536,
  isCommitted: 131072,
  hasTransfer: 262144,
  isGuarded: 524288,
} as const
type Flag = keyof typeof FLAGS
const FLAG_NAMES = Object.keys(FLAGS) as readonly Flag[]
const HELD_SHIFT = 20
const HELD_MASK = 15
const LEVEL_SHIFT = 24

export interface StatusFields extends Readonly<Record<Flag, boolean>> {
  readonly answered: number
  readonly stateId: Fingerprint
  readonly point: LogPoint
  readonly seen: Term
  readonly voters: readonly number[]
  readonly directoryIds: readonly ReplicaId[]
  readonly directoryId: ReplicaId
  readonly promised: Term
  readonly supportedLevel: number
  readonly heldBack: number
  /** Sent only above the base feature level, or if the last batch on disk is unreadable. */
  readonly details: StatusDetails | undefined
  /** The root in a message without `details`. Older releases do not send it. */
  readonly root?: Fingerprint | undefined
}

interface StatusDetails {
  readonly level: number
  readonly restoredAt: number
  readonly root: Fingerprint
  readonly written: Term
  readonly unreadable: LogBound | undefined
}

type LogFields = Pick<
  StatusFields,
  | 'stateId'
  | 'point'
  | 'voters'
  | 'votersMayChange'
  | 'isDurable'
  | 'directoryIds'
  | 'isUnused'
  | 'isBecomingDurable'
  | 'isRecovering'
  | 'isCommitted'
  | 'details'
  | 'root'
>

export function statusReportOf(
  replica: ReplicaId,
  round: number,
  status: StatusFields,
  announced: Pick<ReportedLog, 'historyRoot' | 'histories'>,
): StatusReport {
  const { seen, directoryId, promised, supportedLevel, heldBack, hasUnreadState, wasDurable } = status
  const { inTerm, hasTransfer, asks, answered, forcesRecovery, isTakeover, isGuarded } = status
  const recovery = isTakeover ? 'takeover' : isGuarded ? 'guarded' : 'forced'
  return {
    replica,
    standing: standingOf(status),
    log: { ...logOf(status), ...announced },
    seen,
    directoryId,
    promised,
    marker: { hasUnreadState, wasDurable },
    supportedLevel,
    heldBack,
    request: { round, inTerm, hasTransfer, asks, answered, recovery: forcesRecovery ? recovery : undefined },
  }
}

function standingOf(status: StatusFields): ReplicaStanding {
  const { remembers, hasRestarted, sawBeginning, isDamaged, sure: isSure, isInSync } = status
  const parts: ReplicaStanding[] = []
  if (remembers) parts.push({ kind: hasRestarted ? 'from disk' : 'continuous', isSure, isInSync })
  else if (isSure || isInSync) parts.push({ kind: 'superseded', isSure, isInSync })
  if (sawBeginning) parts.push({ kind: 'newcomer' })
  if (isDamaged) parts.push({ kind: 'damaged' })
  return standingFrom(parts)
}

function logOf(fields: LogFields): ReportedLog {
  const { stateId, point, voters, votersMayChange, directoryIds, isUnused, isRecovering, isCommitted, details } = fields
  const durableStorage = fields.isBecomingDurable ? 'switching' : 'disk'
  return {
    stateId,
    root: details?.root ?? fields.root ?? NO_FINGERPRINT,
    restoredAt: details?.restoredAt ?? 0,
    level: details?.level ?? BASE_LEVEL,
    point,
    isCommitted,
    unreadable: details?.unreadable,
    written: details?.written,
    isUnused,
    isRecovering,
    storage: fields.isDurable ? durableStorage : 'memory',
    voters,
    votersMayChange,
    directoryIds,
  }
}

export function logFieldsOf(log: ReadonlyLog, unreadable?: LogBound): LogFields {
  const { level, restoredAt, root } = log.features
  // Without the cluster id, an application's directory from before a restore would win by its later term.
  // rule: restored-replica-reports-cluster
  const isRestored = restoredAt > 0
  const hasDetails = hasRule(level, 'reportedLevel') || unreadable !== undefined || isRestored
  return {
    stateId: log.stateId,
    point: log.point,
    voters: log.voters,
    votersMayChange: log.votersMayChange,
    isDurable: log.isDurable,
    directoryIds: log.directoryIds,
    isUnused: log.isUnused,
    isBecomingDurable: log.isBecomingDurable,
    isRecovering: log.isRecovering,
    isCommitted: log.tail.length === 0,
    details: hasDetails ? { level, restoredAt, root, written: log.written, unreadable } : undefined,
    root: hasDetails ? undefined : root,
  }
}

/** A log as an election would see it. */
export function reportedLog(log: ReadonlyLog): ReportedLog {
  return { ...logOf(logFieldsOf(log)), histories: log.features.histories }
}

export function writeStatusFields(fields: FieldWriter, status: StatusFields): void {
  const flags = FLAG_NAMES.reduce((bits, name) => (status[name] ? bits | FLAGS[name] : bits), 0)
  fields.u32(
    flags | (featureLevelOf(status.heldBack) << HELD_SHIFT) | (featureLevelOf(status.supportedLevel) << LEVEL_SHIFT),
  )
  fields.u32(status.answered)
  fields.fingerprint(status.stateId)
  writePoint(fields, status.point)
  writeTerm(fields, status.seen)
  fields.list(status.voters, node => fields.u32(node))
  fields.list([...status.directoryIds, ...rootAsDirectoryId(status)], id => writeReplicaId(fields, id))
  writeReplicaId(fields, status.directoryId)
  writeTerm(fields, status.promised)
  if (status.details === undefined) return
  const { level, restoredAt, root, written, unreadable } = status.details
  fields.u32(level)
  fields.u53(restoredAt)
  fields.fingerprint(root)
  writeTerm(fields, written)
  fields.u32(unreadable === undefined ? 0 : 1)
  writeTerm(fields, unreadable?.term ?? NO_TERM)
  fields.u53(unreadable?.length ?? 0)
}

export function readStatusFields(fields: FieldReader): StatusFields {
  const bits = fields.u32()
  const flags = {} as Record<Flag, boolean>
  for (const name of FLAG_NAMES) flags[name] = (bits & FLAGS[name]) !== 0
  return {
    ...flags,
    heldBack: (bits >>> HELD_SHIFT) & HELD_MASK,
    supportedLevel: bits >>> LEVEL_SHIFT,
    answered: fields.u32(),
    stateId: fields.fingerprint(),
    point: readPoint(fields),
    seen: readTerm(fields),
    voters: fields.list(4, () => fields.u32()),
    ...readDirectoryIdsAndRoot(fields),
    directoryId: readReplicaId(fields),
    promised: readTerm(fields),
    details: fields.isWhole ? undefined : readDetails(fields),
  }
}

/** Older releases drop a message with more fields, but ignore a directory that no replica has. */
function rootAsDirectoryId({ root = NO_FINGERPRINT }: StatusFields): readonly ReplicaId[] {
  return sameFingerprint(root, NO_FINGERPRINT) ? [] : [{ nodeId: 0, pid: root[0], incarnation: root[1] }]
}

function readDirectoryIdsAndRoot(fields: FieldReader): Pick<StatusFields, 'directoryIds' | 'root'> {
  const directoryIds = fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
  const last = directoryIds.at(-1)
  return last?.nodeId === 0
    ? { directoryIds: directoryIds.slice(0, -1), root: [last.pid, last.incarnation] }
    : { directoryIds }
}

function readDetails(fields: FieldReader): StatusDetails {
  const details = {
    level: fields.u32(),
    restoredAt: fields.u53(),
    root: fields.fingerprint(),
    written: readTerm(fields),
  }
  const isUnreadable = fields.u32() !== 0
  const bound = { term: readTerm(fields), length: fields.u53() }
  return { ...details, unreadable: isUnreadable ? bound : undefined }
}
