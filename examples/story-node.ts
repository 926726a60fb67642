// One node of `npm start` (story.ts), with a distributed lock and a map on disk.
// It reads commands from standard input, and prints each reply after `> `.

import { createInterface } from 'node:readline'
import { startNode } from 'corosync-ts'

const [nodeId, port, stateDir = '', ...addresses] = process.argv.slice(2)
const nodes = addresses.map((address, i) => ({ nodeId: i + 1, address }))
const cluster = await startNode({ config: { nodeId: Number(nodeId), nodes, port: Number(port) }, stateDir })
const orders = cluster.map<string>('orders')

async function holdLock(): Promise<void> {
  const lock = await cluster.lock('worker')
  console.log(`holds the lock, fencing token ${lock.fence}`)
}

async function perform(line: string): Promise<string> {
  const [verb, key = '', ...words] = line.trim().split(' ')
  switch (verb) {
    case 'ready':
      await cluster.ready()
      return 'is ready'
    case 'lock':
      holdLock().catch((error: Error) => console.log(error.message))
      return 'requests the lock'
    case 'set':
      await orders.set(key, words.join(' '))
      return `wrote ${key} = ${words.join(' ')}`
    case 'delete':
      await orders.delete(key)
      return `deleted ${key}`
    case 'get':
      return `reads ${key} = ${await orders.get(key)}`
    case 'list':
      return `reads ${JSON.stringify(Object.fromEntries(await orders.entries()))}`
    default:
      return 'set KEY VALUE, delete KEY, get KEY, list, lock or ready'
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(`> ${await perform(line).catch((error: Error) => error.message)}`)
}
await cluster.close()
