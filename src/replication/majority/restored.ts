// The image with which a directory starts after a restore from a backup. In: the snapshot of a state machine. Out: a
// log without voters, which continues with the configured ones when all of them are present.

import { type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { FEATURE_LEVEL, hasRule } from '../consensus/feature-rules.js'
import type { ImageSource } from '../consensus/journal.js'
import { EntryKind, type LogEntry, ReplicaLog } from '../consensus/log.js'
import { NO_REPLICA, type ReplicaId } from '../consensus/replica-id.js'
import { encodeHistory } from '../consensus/stored-history.js'
import { addToFingerprint, type Fingerprint, NO_FINGERPRINT, NO_TERM } from '../consensus/term.js'
import { encodeSnapshot } from '../machine/queue.js'

export interface RestoredImage {
  readonly length: number
  readonly image: ImageSource
}

/** The part of an application's log in a backup: its level and members at the snapshot, and the entries after that. */
export interface LogExcerpt {
  readonly level: number
  readonly members: readonly ReplicaId[]
  readonly entries: readonly { readonly level: number; readonly entry: LogEntry }[]
}

export interface ReplicaBackup {
  readonly excerpt: LogExcerpt
  /** The snapshot as in an image, with its count of commands. */
  readonly state: SnapshotView
  /** The cluster id: when the state was last restored, or 0. */
  readonly restoredAt: number
}

/** `restoredAt` is the new cluster id: a positive integer above that of the cluster that was backed up. */
function restoredLog(restoredAt: number, level: number): ReplicaLog {
  const stateId = addToFingerprint(NO_FINGERPRINT, [restoredAt >>> 0, Math.floor(restoredAt / 2 ** 32), 1])
  const log = new ReplicaLog()
  log.inherit({ stateId, voters: [], directoryIds: [], level }, { term: NO_TERM, length: 1, fingerprint: stateId })
  log.features.restoredAt = restoredAt
  return log
}

/** The image of a service, whose count of commands starts again. */
export function restoredImage(
  machineSnapshot: Uint8Array | SnapshotView,
  restoredAt: number,
  level = FEATURE_LEVEL,
  superseded: readonly Fingerprint[] = [],
): RestoredImage {
  const state =
    'read' in machineSnapshot
      ? viewOf(encodeSnapshot(new Uint8Array()), machineSnapshot)
      : encodeSnapshot(machineSnapshot)
  const log = restoredLog(restoredAt, level)
  // The first election adds a random id, so two restores differ even if their clocks are behind the backup's.
  if (superseded.length > 0 && hasRule(level, 'recordedRecoveries')) log.features.histories = superseded
  return { length: 1, image: { history: encodeHistory(log), state } }
}

/**
 * The image of an application, with the new cluster id. Only the application can apply the entries, so they are
 * committed at the first election, which also reports that the old members have left.
 */
export function restoredApplicationImage({ excerpt, state, restoredAt }: ReplicaBackup): RestoredImage {
  const log = restoredLog(restoredAt, excerpt.level)
  const setMembers = (members: readonly ReplicaId[]): void => {
    const rest = { term: NO_TERM, from: NO_REPLICA, data: new Uint8Array(), voters: [] }
    log.append({ ...rest, kind: EntryKind.MEMBERS, number: log.membersAt, members })
  }
  setMembers(excerpt.members)
  log.commit()
  // rule: restore-keeps-later-entries
  const { entries } = excerpt
  // Terms, voters and directories belong to the old cluster.
  for (const { level, entry } of entries) {
    const { kind } = entry
    // An UPGRADE has the time of the commands that were in flight.
    if (kind === EntryKind.UPGRADE) log.append({ ...entry, term: NO_TERM, number: log.membersAt, members: [] })
    log.features.raise(level, log.point.length + 1)
    if (kind === EntryKind.OPEN || kind === EntryKind.MEMBERS) setMembers(entry.members)
    else if (kind === EntryKind.COMMAND || kind === EntryKind.SYNC) log.append({ ...entry, term: NO_TERM })
  }
  return { length: log.point.length, image: { history: encodeHistory(log), state } }
}
