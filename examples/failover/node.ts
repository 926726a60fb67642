// A cluster node on which the availability manager runs the session server (session-server.ts). Start one process per
// node, with its id, a port for the ring (UDP) and the service (TCP), and a state directory:
//
//   node dist/examples/failover/node.js 1 7000 state

import { mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { startNode } from 'corosync-ts'

const [nodeId = 1, port = 7000] = process.argv.slice(2, 4).map(Number)
const stateDir = process.argv[4] ?? 'state'
const server = fileURLToPath(new URL('session-server.js', import.meta.url))
const nodes = [1, 2, 3].map(id => ({ nodeId: id, address: `127.0.0.${id}`, name: `node${id}` }))

mkdirSync(stateDir, { recursive: true })
const cluster = await startNode({ config: { nodeId, port, nodes, continueAfterMs: 500 }, stateDir })

await cluster.availability({
  node: `node${nodeId}`,
  model: {
    // These nodes share one machine, so none can reset another. On real hosts, give each node a fence agent instead.
    fencing: 'none',
    services: [
      {
        name: 'sessions',
        nodes: nodes.map(({ name }) => name),
        // A floating address needs root. On one machine, the active process takes the port instead.
        components: [{ name: 'server', run: [process.execPath, server, `${port}`, '127.0.0.1'], hotStandby: true }],
      },
    ],
  },
})

// If this node was forked, it exits with its parent.
process.on('disconnect', () => process.exit())
