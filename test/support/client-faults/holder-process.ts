// A client that acquires one lock, and never releases it. Out: lines with times of the monotonic clock, which all hosts
// of a testbed share.

import { connect } from '../../../src/client.js'
import { pause } from '../processes/eventually.js'

function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

const client = await connect({ ...JSON.parse(process.argv[2]!), log: ({ message }) => console.error(message) })
console.log('connected', client.server)
client.on('end', error => console.log('ended', (error as NodeJS.ErrnoException).code))
// Any input renews the lease, which then starts no earlier than `sentAt`.
process.stdin.on('data', async () => {
  const sentAt = now()
  await client
    .lock(`renewal ${sentAt}`, () => {})
    .catch(error => {
      if (!signal.aborted) throw error
    })
  console.log('renewed', sentAt)
})
const { fence, signal } = await client.lock(process.argv[3]!)
let heldAt = now()
console.log('granted', heldAt)
console.log('fence', fence)
// Counts a time only when the timers that were due then have run, so that a stall of this process is not a violation.
while (!signal.aborted) {
  const at = now()
  await pause(20)
  if (!signal.aborted) heldAt = at
}
console.log('aborted', heldAt)
console.log('noticed', now())
