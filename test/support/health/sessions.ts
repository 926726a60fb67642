// Sessions without a connection, for tests of listings.

import { randomInt } from 'node:crypto'
import { LockKind } from '../../../src/coordination/locks/kind.js'
import { acquireCommand } from '../../../src/coordination/locks/state.js'
import { loadedReplicas } from '../../../src/coordination/service/service-replica.js'
import type { Cluster } from '../../../src/index.js'

/** Opens a session of the lock service through this node, and requests a lock in it. */
export async function lockInSession(node: Cluster, label: string, credentialName: string, name: string): Promise<void> {
  const replica = loadedReplicas(node).get('locks')!.clients.replica!
  const id = randomInt(1, 2 ** 40)
  const terms = { leaseMs: 30_000, maxLeaseMs: 30_000 }
  await replica.submitForSessions({ kind: 'open', id, label, credentialId: credentialName, credentialName, ...terms })
  const request = { number: 1, kind: LockKind.LOCK, name, isShared: false, mayWait: true, pid: 7, ttlMs: 0 }
  await replica.writeInSession(
    { id, epoch: 0, sequence: 1, acknowledged: 0 },
    acquireCommand({ ...request, clock: Date.now() * 1000 }),
  )
}
