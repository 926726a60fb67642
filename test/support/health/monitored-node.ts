// A program on a host of a testbed: an embedded node that serves its health on port 9644, or a client of the daemon.
// Each line of input makes it write a large value. Arguments: `client`, or the options of `startNode` as JSON.

import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { connect, startNode } from 'corosync-ts'

const [options = ''] = process.argv.slice(2)
const cluster = await (options === 'client' ? connect() : startNode(JSON.parse(options)))
if (options !== 'client') createServer(cluster.health.handler).listen(9644)
for await (const _ of createInterface({ input: process.stdin })) {
  await cluster
    .map('load')
    .set('key', 'x'.repeat(200_000))
    .catch(({ message }) => console.error(message))
}
