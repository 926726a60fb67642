// Backups with each state in one piece, for tests that make or inspect them.

import type { SnapshotOrigin } from '../../../src/coordination/snapshots/backup-snapshots.js'
import { splitHistories } from '../../../src/coordination/snapshots/saved-histories.js'
import { type BackupOrigin, counterFloor } from '../../../src/node/backup/counter-floors.js'
import * as file from '../../../src/node/backup/file.js'
import { emptyMachine } from '../../../src/node/backup/machines.js'
import { V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'

export type ServiceSnapshot = SnapshotOrigin & { readonly state: Uint8Array }

export interface BackupContent {
  readonly takenAt: number
  readonly snapshots: readonly ServiceSnapshot[]
}

export function writeBackupFile(path: string, take: () => Promise<BackupContent>): Promise<unknown> {
  return file.writeBackupFile(path, async sink => {
    const { takenAt, snapshots } = await take()
    sink.start(snapshots.map(({ service }) => service))
    for (const snapshot of snapshots) await sink.add(snapshot, [snapshot.state])
    return takenAt
  })
}

export function readBackupFile(path: string): Promise<BackupContent> {
  return file.readBackupFile(path, async ({ takenAt, snapshots }) => {
    const whole = snapshots.map(async saved => {
      const { bytes: _, chunks, ...origin } = (await splitHistories(saved)).snapshot
      const parts: Uint8Array[] = []
      for await (const chunk of chunks) parts.push(chunk.slice())
      return { ...origin, state: new Uint8Array(Buffer.concat(parts)) }
    })
    return { takenAt, snapshots: await Promise.all(whole) }
  })
}

export function restoredState(
  service: string,
  saved: Uint8Array | undefined,
  restoredAt: number,
  origin: BackupOrigin,
): Uint8Array {
  const machine = emptyMachine(service)
  machine.featureLevelChanged(V0_1_LEVEL)
  if (saved !== undefined) machine.restore(saved)
  machine.prepareRestore(counterFloor(service, machine, restoredAt, origin))
  return machine.snapshot()
}
