// A program with an embedded node, for tests of how such a program ends. Arguments: a description of the cluster as
// JSON, the engine, and how to end: 'exit' calls process.exit, 'throw' throws, 'close' closes the cluster and lets the
// process end by itself, 'busy' blocks for longer than a ring change and then exits. For signals: 'wait' has no
// handler, 'handle' has one that exits, 'polite' one that ends the program only if no other listener is there. It all
// begins once the node shares a ring with node 1.

import { startNode } from 'corosync-ts'

const [description, engine, how] = process.argv.slice(2)
const config = JSON.parse(description!)
const cluster = await startNode({ config, engine: engine as 'native' | 'dgram' })
const group = await cluster.cpg.join('g', { onEvent: () => {} })
while (!cluster.members.includes(1)) await new Promise(resolve => cluster.once('ring', resolve))
await group.send(`node ${cluster.nodeId} is here`)
console.log('on the ring')
switch (how) {
  case 'exit':
    process.exit(7)
    break
  case 'throw':
    setTimeout(() => {
      throw new Error('the program is broken')
    })
    break
  case 'close':
    await cluster.close()
    console.log('closed')
    break
  case 'wait':
    setInterval(() => {}, 1000)
    break
  case 'handle':
    process.on('SIGTERM', () => setTimeout(() => process.exit(9), 100))
    setInterval(() => {}, 1000)
    break
  case 'polite': {
    const polite = (): void => {
      if (process.listenerCount('SIGTERM') > 1) return
      process.off('SIGTERM', polite)
      process.kill(process.pid, 'SIGTERM')
    }
    process.on('SIGTERM', polite)
    setInterval(() => {}, 1000)
    break
  }
  case 'busy': {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2.5 * config.token)
    console.log(`awake, ring of ${cluster.members.length}`)
    await new Promise(resolve => setTimeout(resolve, 200))
    console.log(`then ring of ${cluster.members.length}`)
    process.exit(0)
  }
}
console.log('ready')
