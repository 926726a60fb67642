// When snapshots count as consistent, with replicas whose state is the number of their commands.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { bytesOf, viewOf } from '../../../../src/connection/codecs/snapshot-view.js'
import { NoQuorumError, ResultUnknownError } from '../../../../src/connection/core/errors.js'
import type { AnyServiceReplica } from '../../../../src/coordination/service/service-replica.js'
import { BACKUP_PAUSE_MAX_MS } from '../../../../src/coordination/snapshots/backup-pause.js'
import { snapshotServices } from '../../../../src/coordination/snapshots/backup-snapshots.js'

function fakeReplica(index: number) {
  const algorithm = {
    index,
    markers: 0,
    /** Runs before a marker is committed. */
    onMarker: () => {},
    submit(_marker: Uint8Array, resolve: () => void) {
      algorithm.markers++
      algorithm.onMarker()
      resolve()
    },
  }
  const driver = {
    algorithm,
    relayedCommands: 0,
    timers: performance,
    commitLatency: { add: () => {} },
    status: { featureLevel: 8, restoredAt: 0 },
  }
  return { algorithm, driver, sync: async () => {}, openBackup: () => viewOf(Uint8Array.of(algorithm.index)) }
}

async function statesOf(replicas: Record<string, ReturnType<typeof fakeReplica>>) {
  const snapshots = await snapshotServices(new Map(Object.entries(replicas as unknown as AnyServiceReplica[])))
  return snapshots.map(({ state }) => bytesOf(state).at(-1))
}

describe('the snapshots of the coordination services for a backup', () => {
  it('do not pause a service that has never been used', async () => {
    const queues = fakeReplica(0)
    assert.deepEqual(await statesOf({ maps: fakeReplica(5), queues }), [5, 0])
    assert.equal(queues.algorithm.markers, 0)
  })

  it('are taken again if another node uses a service for the first time during the backup', async () => {
    const [maps, queues] = [fakeReplica(5), fakeReplica(0)]
    queues.sync = async () => {
      if (maps.algorithm.markers > 0) queues.algorithm.index = 1
    }
    assert.deepEqual(await statesOf({ maps, queues }), [5, 1])
  })

  it('are taken again if the services may not all have been paused at the same moment', async t => {
    let now = 0
    t.mock.method(performance, 'now', () => now)
    const [maps, queues] = [fakeReplica(5), fakeReplica(5)]
    queues.algorithm.onMarker = () => {
      if (queues.algorithm.markers === 1) now += BACKUP_PAUSE_MAX_MS
    }
    await statesOf({ maps, queues })
    assert.deepEqual([maps.algorithm.markers, queues.algorithm.markers], [2, 2])
  })

  it('are taken again after a membership change, but not without a majority', async () => {
    const maps = fakeReplica(5)
    maps.algorithm.onMarker = () => {
      throw maps.algorithm.markers === 1 ? new ResultUnknownError() : new NoQuorumError(1, 2)
    }
    await assert.rejects(statesOf({ maps }), NoQuorumError)
    assert.equal(maps.algorithm.markers, 2)
  })
})
