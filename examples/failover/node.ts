// A cluster node on which the availability manager runs the web service (counter.ts). Start one process per node, with
// its id and a port for the ring (UDP) and the service (TCP):
//
//   node dist/examples/failover/node.js 1 8080

import { fileURLToPath } from 'node:url'
import { startNode } from 'corosync-ts'

const [nodeId = 1, port = 8080] = process.argv.slice(2).map(Number)
const counter = fileURLToPath(new URL('counter.js', import.meta.url))
const nodes = [1, 2, 3].map(id => ({ nodeId: id, address: `127.0.0.${id}`, name: `node${id}` }))

const cluster = await startNode({ config: { nodeId, port, nodes, continueAfterMs: 500 } })

const server = {
  name: 'server',
  category: 'sa_aware',
  recovery: 'component_failover',
  commands: { instantiate: [process.execPath, counter] },
} as const

await cluster.availability({
  node: `node${nodeId}`,
  model: {
    nodes: nodes.map(({ name }) => name),
    applications: [
      {
        name: 'web',
        // One unit is active, one is the standby, and the third is a spare.
        groups: [
          {
            name: 'web',
            redundancy: '2n',
            units: nodes.map(({ name }) => ({ name, node: name, components: [server] })),
          },
        ],
        instances: [{ name: 'counter', attributes: { port } }],
      },
    ],
  },
})

// If this node was forked, it exits with its parent.
process.on('disconnect', () => process.exit())
