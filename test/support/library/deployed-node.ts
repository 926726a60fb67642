// An application with an embedded node and no signal handler. Arguments: the options of `startNode` as JSON. It holds a
// lock and writes until it is stopped, prints each acknowledged number, and exits at the first error.

import { startNode } from 'corosync-ts'

const cluster = await startNode(JSON.parse(process.argv[2]!))
await cluster.ready()
await cluster.lock('writer')
for (let count = 1; ; count++) {
  await cluster.map('counters').set('count', count)
  console.log(count)
}
