// Reads the state of a replica that is not running. In: its files, which are only read. Out: a state machine that has
// applied every entry of the log, because a node that has crashed does not know which ones were acknowledged.

import { FEATURE_LEVEL, supportsLevel } from '../../replication/consensus/feature-rules.js'
import type { Replayed, StoredState } from '../../replication/consensus/journal.js'
import type { ReplicaLog } from '../../replication/consensus/log.js'
import { NO_REPLICA } from '../../replication/consensus/replica-id.js'
import { decodeHistory } from '../../replication/consensus/stored-history.js'
import { MachineQueue } from '../../replication/machine/queue.js'
import { Damage, parseFile } from '../../replication/storage/damage.js'
import { IDENTITY_FILE } from '../../replication/storage/file-names.js'
import type { StorageFiles } from '../../replication/storage/files.js'
import { readFiles } from '../../replication/storage/read-files.js'
import { decodeIdentity } from '../../replication/storage/records.js'
import type { ConnectedMachine } from '../state-machine/connections.js'

/** `newer` returns the error for the files of a later release. */
export async function loadStoredState(
  files: StorageFiles,
  machine: ConnectedMachine<unknown>,
  newer: (level: number) => Error,
): Promise<ReplicaLog> {
  if ((await parseFile(files, IDENTITY_FILE, decodeIdentity)) === undefined) throw Damage.at(IDENTITY_FILE, 0)
  const { image, deferred } = (await readFiles(files, 0)).saved
  if (image === undefined || deferred === undefined) throw new Error('it has not received the state yet')
  const log = decodeHistory(image.history)
  const { features } = log
  if (!supportsLevel(FEATURE_LEVEL, features.level)) throw newer(features.level)
  const { state } = deferred
  async function* read(): AsyncGenerator<Uint8Array | readonly Replayed[], void> {
    yield* state.read()
    yield log
      .commit(/* rule: backup-has-whole-log */ log.point.length)
      .flatMap((each): Replayed[] => (features.risesAt(each.index) ? [features.levelOf(each.index), each] : [each]))
  }
  await replay({ ...state, read }, machine)
  return log
}

function replay(state: StoredState, machine: ConnectedMachine<unknown>): Promise<void> {
  return new Promise((resolve, reject) => {
    let next: NodeJS.Immediate | undefined
    const failed = (error: unknown): void => {
      queue.close()
      reject(error)
    }
    const settled = (): void => {
      clearImmediate(next)
      next = setImmediate(() => {
        queue.step()
        if (queue.isIdle) resolve()
        else if (queue.hasSteps) settled()
      })
    }
    const owner = { takeWaiting: () => undefined, synced: () => {}, failed, settled }
    const queue = new MachineQueue(machine, NO_REPLICA, owner, true)
    queue.load(state)
    settled()
  })
}
