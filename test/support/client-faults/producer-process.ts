// Keeps a queue supplied with jobs of one attempt. After SIGTERM, it waits until the queue is empty, and reports.

import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'corosync-ts/client'

const DURATIONS_MS = [0, 0, 5, 20, 50, 100, 300, 800, 1500, 3000]
const PENDING_MAX = 100
const PAUSE_MS = 50

const client = await connect(JSON.parse(process.argv[2]!))
const queue = client.queue<number>('jobs')
const ids: number[] = []
let isStopping = false
process.once('SIGTERM', () => {
  isStopping = true
})
console.log('producing now')
for (;;) {
  const { pending, delayed, taken } = await queue.counts()
  if (isStopping && pending + delayed + taken === 0) break
  if (!isStopping && pending < PENDING_MAX)
    ids.push(...(await Promise.all(DURATIONS_MS.map(ms => queue.put(ms, { maxAttempts: 1 })))))
  await sleep(PAUSE_MS)
}
// The testbed keeps only the end of a long output.
const digest = hash('sha256', ids.sort().join())
console.log(`result ${JSON.stringify({ count: ids.length, digest, dead: await queue.deadLetters({ limit: 20 }) })}`)
await client.close()
