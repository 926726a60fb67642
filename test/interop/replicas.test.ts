// Replicated state on a ring with C daemons, while cables are pulled and processes are killed and frozen: no
// acknowledged write is lost, and no read goes backwards. Processes embed a node, or are clients of our daemon or a C
// daemon. `npm run bench pulls` runs the same for longer.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ReplicaCluster } from '../support/replication/replica-process-cluster.js'
import { raiseStorm } from '../support/replication/replica-process-faults.js'
import { SHORT_TIMERS } from '../support/testbed/combination.js'
import { interopSkip } from '../support/testbed/testbed.js'

const SEED = 1
const KILLS = 2
const RING = { transport: 'udpu', totem: SHORT_TIMERS } as const

async function isClean(cluster: ReplicaCluster, say: (line: string) => void): Promise<void> {
  const { violations, undecided, ...counts } = await cluster.verify()
  say(JSON.stringify(counts))
  assert.deepEqual(violations, [])
  assert.equal(undecided, 0)
}

describe('replicas on real hosts under faults', { skip: interopSkip() }, () => {
  it('lose no acknowledged command, and never expose a state that is later rolled back', async t => {
    const say = (line: string): void => t.diagnostic(line)
    const cluster = await ReplicaCluster.create(['inside', 'inside', 'client', 'c client', 'c client'], RING)
    try {
      await raiseStorm(cluster, { seed: SEED, count: 12, say })
      await isClean(cluster, say)
    } finally {
      await cluster.testbed.down()
    }
  })

  it('lose no data with fsync when all processes are killed at once', async t => {
    const say = (line: string): void => t.diagnostic(line)
    const cluster = await ReplicaCluster.create(['inside', 'client', 'c client'], RING, { isOnDisk: true })
    try {
      await raiseStorm(cluster, { seed: SEED, count: 3, say })
      for (let i = 0; i < KILLS; i++) {
        await cluster.killPrograms()
        cluster.startPrograms()
        await cluster.settle()
      }
      await isClean(cluster, say)
    } finally {
      await cluster.testbed.down()
    }
  })
})
