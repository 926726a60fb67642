// Prints pages while it holds the lock 'printer'. It continues where printer.sh or printer.py stopped.

import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'corosync-ts'

const cluster = await connect()
const lock = await cluster.lock('printer')
while (!lock.signal.aborted) {
  const page = await lock.map<number>('printer').increment('page')
  console.log(`node: page ${page}, fencing token ${lock.fence}`)
  await sleep(1000)
}
await cluster.close()
throw lock.signal.reason
