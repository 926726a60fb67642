// Backups and restores of the one service of a fixture, on simulated disks.

import { bytesOf } from '../../../../src/connection/codecs/snapshot-view.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { clock } from '../../../../src/coordination/time/clock.js'
import { SHARED_GROUP_PREFIX } from '../../../../src/engine/services/cpg/shared-groups.js'
import type { BackupOrigin } from '../../../../src/node/backup/counter-floors.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import { restoredImage } from '../../../../src/replication/majority/restored.js'
import { createWithImage } from '../../../../src/replication/storage/recovery.js'
import { SimulatedFiles } from '../../replication/simulated-files.js'
import { restoredState } from '../whole-backups.js'
import type { Host } from './deployment.js'
import type { Fixture } from './fixture.js'
import type { Stage } from './stage.js'

export interface FixtureBackup extends BackupOrigin {
  readonly state: Uint8Array
}

export function backUp(fixture: Fixture, host: Host): Promise<FixtureBackup> {
  return fixture.on(host, async cluster => backupOf(fixture.stage, cluster))
}

/** To be called in the process of that cluster. */
export function backupOf({ setup }: Stage, cluster: Cluster): FixtureBackup {
  const replica = loadedReplicas(cluster).get(setup.services[0]!)!
  return { state: bytesOf(replica.openBackup()).slice(), takenAt: clock(), featureLevel: replica.level }
}

/** Stops all hosts, empties their disks, restores on one, and starts them all. */
export async function restore(fixture: Fixture, host: Host, backup: FixtureBackup): Promise<void> {
  fixture.stopAll()
  for (const { disks } of fixture.hosts) disks.clear()
  await restoreOn(fixture.stage, host, backup)
  await fixture.start()
}

/** Replaces the directory of a stopped host. */
export async function restoreOn({ setup, now }: Stage, host: Host, backup: FixtureBackup): Promise<void> {
  const service = setup.services[0]!
  const files = new SimulatedFiles()
  host.disks.set(service, files)
  const restoredAt = Math.max(Math.floor((host.clockStartMs + now) * 1000), backup.takenAt) + 1
  const identity = {
    name: `${SHARED_GROUP_PREFIX}${service}`,
    directoryId: { nodeId: host.nodeId, pid: 1, incarnation: 1 },
  }
  const image = restoredImage(restoredState(service, backup.state, restoredAt, backup), restoredAt, backup.featureLevel)
  await createWithImage(files.mount(true), identity, image)
}
