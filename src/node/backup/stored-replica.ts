// Reads a replica of `replicate()` that is not running. In: its files, which are only read. Out: its snapshot and every
// later entry, because a node that has crashed does not know which ones were acknowledged.

import { viewOf } from '../../connection/codecs/snapshot-view.js'
import { decodeHistory } from '../../replication/consensus/stored-history.js'
import type { ReplicaBackup } from '../../replication/majority/restored.js'
import type { StorageFiles } from '../../replication/storage/files.js'
import { readFiles } from '../../replication/storage/read-files.js'

export async function readStoredReplica(files: StorageFiles): Promise<ReplicaBackup & { isOutvoted: boolean }> {
  const { image, entries, isOutvoted = false } = (await readFiles(files)).saved
  if (image === undefined) throw new Error('it has not received the state yet')
  const log = decodeHistory(image.history)
  const { features, committedMembers: members } = log
  const level = features.levelOf(log.committed)
  for (const { entry, index } of entries) {
    log.append(entry)
    if (log.point.length !== index) throw new RangeError('the stored log does not match its length')
  }
  const later = log.commit().map(({ entry, index }) => ({ level: features.levelOf(index), entry }))
  const excerpt = { level, members, entries: later }
  return { excerpt, state: viewOf(image.state), restoredAt: features.restoredAt, isOutvoted }
}
