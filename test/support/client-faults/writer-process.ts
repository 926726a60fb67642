// A client that increments one counter without a pause. In: lines. Out: each line
// again, after a further series of writes that the watches on all servers have shown in order.

import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { connect } from '../../../src/client.js'
import { eventually } from '../processes/eventually.js'

const SERIES_WRITES = 48
/** Well within the history from which a watch catches up, however long its node is away. */
const LEAD_WRITES_MAX = 5000
const options = JSON.parse(process.argv[2]!)
const servers: readonly string[] = options.servers
const clients = await Promise.all(
  servers.map(server => connect({ ...options, servers: [server], learnServers: false })),
)
const maps = clients.map(client => client.map<number>('series'))
const seen = maps.map(() => 0)
let count = 0
let wanted = 0
for (const [i, map] of maps.entries()) {
  const changes = await map.watch()
  const follow = async (): Promise<void> => {
    for await (const change of changes) assert.equal(change.value, ++seen[i]!)
  }
  follow()
}

createInterface({ input: process.stdin }).on('line', async line => {
  wanted = count + SERIES_WRITES
  await eventually('the writes', () => count >= wanted)
  console.log(line, 'written')
  await eventually('the watches', () => seen.every(value => value >= wanted))
  console.log(`${line}:`, 'watched')
})
const mayWrite = (): boolean => count < Math.max(wanted, Math.min(...seen) + LEAD_WRITES_MAX)
for (;;) {
  if (!mayWrite()) await eventually('the slowest watch', mayWrite)
  assert.equal(await maps[0]!.increment('count'), ++count)
}
