// A client that reads two balances under a lock, and writes both without conditions. In: `marked` or `plain`; any input
// makes it stop itself before its next write. Out: the amount of each acknowledged transfer.

import { randomInt } from 'node:crypto'
import { ClusterError, connect, type Lock } from '../../../src/client.js'
import { pause } from '../processes/eventually.js'

const client = await connect({ ...JSON.parse(process.argv[2]!), log: ({ message }) => console.error(message) })
let pauses = 0
process.stdin.on('data', () => pauses++)

async function transfer(lock: Lock): Promise<void> {
  const accounts = process.argv[3] === 'plain' ? client.map<number[]>('accounts') : lock.map<number[]>('accounts')
  const [from = [], to = []] = await Promise.all([accounts.get('from'), accounts.get('to')])
  if (pauses > 0) {
    pauses--
    console.log('paused')
    process.kill(process.pid, 'SIGSTOP')
  }
  await pause(20)
  const amount = randomInt(2 ** 40)
  await accounts.transaction({
    writes: [
      { key: 'from', value: [...from, amount] },
      { key: 'to', value: [...to, amount] },
    ],
  })
  console.log('transferred', amount)
}

for (;;) {
  await client.lock('bank', transfer).catch(error => {
    if (!(error instanceof ClusterError)) throw error
  })
}
