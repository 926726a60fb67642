// The image with which a directory starts after a restore from a backup. In: the snapshot of a state machine. Out: a
// log without voters, which continues with the configured ones when all of them are present.

import { FieldWriter } from '../../codecs/fields.js'
import { FEATURE_LEVEL } from '../consensus/features.js'
import type { ReplicaImage } from '../consensus/journal.js'
import { ReplicaLog } from '../consensus/log.js'
import { addToFingerprint, NO_FINGERPRINT, NO_TERM } from '../consensus/term.js'
import { encodeSnapshot } from '../machine/queue.js'

/** `restoredAt` is the new cluster id: a positive integer above that of the cluster that was backed up. */
function restoredHistory(restoredAt: number, level: number): Uint8Array {
  const stateId = addToFingerprint(NO_FINGERPRINT, [restoredAt >>> 0, Math.floor(restoredAt / 2 ** 32), 1])
  const log = new ReplicaLog()
  log.inherit({ stateId, voters: [], directoryIds: [], level }, { term: NO_TERM, length: 1, fingerprint: stateId })
  log.features.restoredAt = restoredAt
  const fields = new FieldWriter()
  log.write(fields)
  log.writeExtension(fields)
  return fields.finish()
}

export function restoredImage(
  machineSnapshot: Uint8Array,
  restoredAt: number,
  level = FEATURE_LEVEL,
): { readonly length: number; readonly image: ReplicaImage } {
  return { length: 1, image: { history: restoredHistory(restoredAt, level), state: encodeSnapshot(machineSnapshot) } }
}
