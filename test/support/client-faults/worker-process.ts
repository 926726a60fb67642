// The worker of the manual, whose jobs take as many milliseconds as they say. It prints what becomes of each.

import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'corosync-ts/client'

const client = await connect(JSON.parse(process.argv[2]!))
const worker = client.queue<number>('jobs').work(
  async ({ id, value, signal }) => {
    console.log(`started ${id}`)
    await sleep(value, undefined, { signal })
    console.log(`completed ${id}`)
  },
  { concurrency: 4 },
)

process.once('SIGTERM', async () => {
  await worker.stop({ waitMs: 300, postpone: true })
  await client.close()
})
console.log('working now')
