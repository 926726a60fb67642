// The part of a state transfer that the consensus core reads: the log, or the entries that the receiver has missed, and
// the holders with the lengths that they have stored. Bytes to objects and back.

import { FieldReader, FieldWriter } from '../../../connection/codecs/fields.js'
import type { SnapshotInput } from '../../../connection/codecs/snapshot-input.js'
import { type SnapshotView, viewOf } from '../../../connection/codecs/snapshot-view.js'
import type { ReplicaGroup, StoredLog } from '../group.js'
import { type LogEntry, type ReadonlyLog, ReplicaLog, readEntry } from '../log.js'
import { REPLICA_ID_BYTES, type ReplicaId, readReplicaId, writeReplicaId } from '../replica-id.js'
import { compareTerms, NO_TERM } from '../term.js'

const STORED_BYTES = 2 * REPLICA_ID_BYTES + 8

export interface Holders {
  readonly holders: readonly ReplicaId[]
  readonly stored: readonly StoredLog[]
}

export interface MissedEntries extends Holders {
  readonly entries: readonly LogEntry[]
  /** The length of the donor's log, which the receiver reaches by appending the entries. */
  readonly length: number
  readonly committed: number
}

function writeHolders(fields: FieldWriter, { holders, stored }: ReplicaGroup): void {
  fields.list(holders, holder => writeReplicaId(fields, holder))
  fields.list(stored, ({ replica, directoryId, length }) => {
    writeReplicaId(fields, replica)
    writeReplicaId(fields, directoryId)
    fields.u53(length)
  })
}

function readHolders(fields: FieldReader): Holders {
  const holders = fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
  const stored = fields.list(STORED_BYTES, () => {
    return { replica: readReplicaId(fields), directoryId: readReplicaId(fields), length: fields.u53() }
  })
  return { holders, stored }
}

/** Encodes a log and its holders. */
export function encodeTransferHistory(log: ReadonlyLog, group: ReplicaGroup): Uint8Array {
  const fields = new FieldWriter()
  log.write(fields)
  writeHolders(fields, group)
  log.writeExtension(fields)
  return fields.finish()
}

/**
 * Decodes a log and its holders. With `missed`, they are those at the marker of these entries, but the commit index
 * stays that of the snapshot. Returns undefined if the bytes are malformed, or the entries do not continue the log.
 */
export function decodeTransferHistory(
  bytes: Uint8Array,
  missed?: MissedEntries,
): (Holders & { readonly log: ReplicaLog }) | undefined {
  const fields = new FieldReader(bytes)
  const log = ReplicaLog.read(fields)
  const holders = readHolders(fields)
  log.readExtension(fields)
  if (!fields.isWhole || !log.isConsistent) return undefined
  if (missed === undefined) return { log, ...holders }
  const { entries, length } = missed
  const isAppended = entries.every(entry => compareTerms(entry.term, log.point.term) >= 0 && log.append(entry))
  return isAppended && log.point.length === length ? { log, holders: missed.holders, stored: missed.stored } : undefined
}

/** `entries` is an encoded list. */
export function encodeMissed(log: ReadonlyLog, group: ReplicaGroup, entries: SnapshotView): SnapshotView {
  const fields = new FieldWriter()
  fields.u53(log.point.length)
  fields.u53(log.committed)
  writeHolders(fields, group)
  return viewOf(fields.finish(), entries)
}

/**
 * Decodes missed entries as they arrive. Throws a RangeError if they are malformed, or their terms decrease from
 * `after`.
 */
export function* decodeMissed(input: SnapshotInput, after = NO_TERM): Generator<void, MissedEntries> {
  const head = yield* input.one(fields => ({ length: fields.u53(), committed: fields.u53(), ...readHolders(fields) }))
  if (head.committed > head.length) throw new RangeError('the commit index is beyond the log')
  const entries: LogEntry[] = []
  yield* input.list(readEntry, entry => {
    if (compareTerms(entry.term, entries.at(-1)?.term ?? after) < 0) throw new RangeError('the term decreases')
    entries.push(entry)
  })
  input.checkEnd()
  return { ...head, entries }
}
