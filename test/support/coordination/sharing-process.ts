// A process that keeps acquiring the lock 'printer'. It prints `has FENCE COUNT` and `lost`; COUNT is the total number
// of acquisitions. A hung process loses the lock after a few seconds. Used by test/interop/sharing.test.ts.

import { setTimeout as pause } from 'node:timers/promises'
import { connect, NoQuorumError } from 'corosync-ts'

interface Count {
  readonly count: number
  readonly fence: number
}

const TTL_MS = 3000
const RENEW_MS = 300

const cluster = await connect({ memoryOnly: true })
const counts = cluster.map<Count>('counts')
console.log('ready')
// The first start of a service needs all nodes.
await counts.entries()
await cluster.locks()
console.log('synced')
for (;;) {
  const lock = await cluster.lock('printer', { ttlMs: TTL_MS }).catch(error => {
    // The node is partitioned.
    if (error instanceof NoQuorumError) return undefined
    throw error
  })
  if (lock === undefined) continue
  const { fence, signal } = lock
  try {
    const had = await counts.update('printer', (before = { count: 0, fence: 0 }) =>
      before.fence > fence ? before : { count: before.count + 1, fence },
    )
    if (had?.fence === fence) console.log(`has ${fence} ${had.count}`)
    while (!signal.aborted) {
      await lock.renew()
      await pause(RENEW_MS, undefined, { signal })
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
  console.log('lost')
}
