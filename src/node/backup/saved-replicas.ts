// A replica of `replicate()` in a backup file. In: its snapshot, and what the backup keeps of its log. Out: an entry
// beside those of the services, named `replica NAME`; and the reverse. Releases that do not know these entries refuse
// the whole file. Only the application can read the snapshot, so it is copied as it is.
//
//   size u32 | level | members | (level | log entry)... | snapshot, as in an image

import {
  decodeWith,
  encodeWith,
  type FieldCodec,
  listOf,
  REST,
  recordOf,
  sized,
  U32,
} from '../../connection/codecs/codecs.js'
import { viewOf } from '../../connection/codecs/snapshot-view.js'
import type { ServiceSnapshot } from '../../coordination/snapshots/backup-snapshots.js'
import { ENTRY_LEAST_BYTES, readEntry, writeEntry } from '../../replication/consensus/log.js'
import { REPLICA_ID_BYTES, readReplicaId, writeReplicaId } from '../../replication/consensus/replica-id.js'
import type { LogExcerpt, ReplicaBackup } from '../../replication/majority/restored.js'

const PREFIX = 'replica '

const EXCERPT: FieldCodec<LogExcerpt> = sized(
  recordOf({
    level: U32,
    members: listOf({ minBytes: REPLICA_ID_BYTES, write: writeReplicaId, read: readReplicaId }),
    entries: listOf(
      recordOf({ level: U32, entry: { minBytes: ENTRY_LEAST_BYTES, write: writeEntry, read: readEntry } }),
    ),
  }),
)
const CONTENT = recordOf({ excerpt: EXCERPT, state: REST })

export function entryNameOf(replica: string): string {
  return PREFIX + replica
}

/** Undefined for the entry of a service. */
export function replicaOfEntry(entryName: string): string | undefined {
  return entryName.startsWith(PREFIX) ? entryName.slice(PREFIX.length) : undefined
}

export function replicaSnapshot(name: string, { excerpt, state, restoredAt }: ReplicaBackup): ServiceSnapshot {
  return {
    service: entryNameOf(name),
    featureLevel: excerpt.entries.at(-1)?.level ?? excerpt.level,
    restoredAt,
    state: viewOf(encodeWith(EXCERPT, excerpt).slice(), state),
  }
}

/** Throws a RangeError if the entry is malformed. */
export async function readSavedReplica(saved: {
  readonly bytes: number
  readonly chunks: AsyncIterable<Uint8Array>
}): Promise<Omit<ReplicaBackup, 'restoredAt'>> {
  const bytes = new Uint8Array(saved.bytes)
  let at = 0
  for await (const chunk of saved.chunks) {
    bytes.set(chunk, at)
    at += chunk.length
  }
  const { excerpt, state } = decodeWith(CONTENT, bytes)
  return { excerpt, state: viewOf(state) }
}
