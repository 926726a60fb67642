// The image with which a directory starts after a restore from a backup. In: the snapshot of a state machine. Out: a
// log without voters, which continues with the configured ones when all of them are present.

import { type SnapshotView, viewOf } from '../../codecs/snapshot-view.js'
import { FEATURE_LEVEL, hasRule } from '../consensus/feature-rules.js'
import type { ImageSource } from '../consensus/journal.js'
import { ReplicaLog } from '../consensus/log.js'
import { encodeHistory } from '../consensus/stored-history.js'
import { addToFingerprint, type Fingerprint, NO_FINGERPRINT, NO_TERM } from '../consensus/term.js'
import { encodeSnapshot } from '../machine/queue.js'

/** `restoredAt` is the new cluster id: a positive integer above that of the cluster that was backed up. */
function restoredHistory(restoredAt: number, level: number, superseded: readonly Fingerprint[]): Uint8Array {
  const stateId = addToFingerprint(NO_FINGERPRINT, [restoredAt >>> 0, Math.floor(restoredAt / 2 ** 32), 1])
  const log = new ReplicaLog()
  log.inherit({ stateId, voters: [], directoryIds: [], level }, { term: NO_TERM, length: 1, fingerprint: stateId })
  log.features.restoredAt = restoredAt
  // The first election adds a random id, so two restores differ even if their clocks are behind the backup's.
  if (superseded.length > 0 && hasRule(level, 'recordedRecoveries')) log.features.histories = superseded
  return encodeHistory(log)
}

export function restoredImage(
  machineSnapshot: Uint8Array | SnapshotView,
  restoredAt: number,
  level = FEATURE_LEVEL,
  superseded: readonly Fingerprint[] = [],
): { readonly length: number; readonly image: ImageSource } {
  const state =
    'read' in machineSnapshot
      ? viewOf(encodeSnapshot(new Uint8Array()), machineSnapshot)
      : encodeSnapshot(machineSnapshot)
  return { length: 1, image: { history: restoredHistory(restoredAt, level, superseded), state } }
}
