// An embedded node of three, named app-1 to app-3, that writes to a map periodically and reports to stdout.
// Arguments: node id, state directory, and the further options of startNode as JSON.

import { setTimeout } from 'node:timers/promises'
import { startNode } from 'corosync-ts'

const [id = '', stateDir = '', options = '{}'] = process.argv.slice(2)
const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `app-${nodeId}` }))
const cluster = await startNode({
  config: { nodeId: Number(id), nodes },
  stateDir,
  log: ({ timeMs, message }) => console.error(timeMs, message),
  ...JSON.parse(options),
})
let acknowledgedAt: number | undefined
for (;;) {
  try {
    await cluster.map('counts').increment(id)
    const now = performance.now()
    console.log(`wrote members=${cluster.members} pauseMs=${Math.round(now - (acknowledgedAt ?? now))}`)
    acknowledgedAt = now
  } catch (error) {
    console.error(Date.now(), String(error))
  }
  await setTimeout(250)
}
