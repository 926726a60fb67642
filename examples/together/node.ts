// The embedded node of each program in this folder. Start one process per node, each with its id, a UDP port and all
// addresses. The nodes keep their state in a folder below the working directory.
//
//   node dist/examples/together/chat.js 1 5405 127.0.0.1 127.0.0.2 127.0.0.3

import { mkdirSync } from 'node:fs'
import { startNode } from 'corosync-ts'

const [number, port, ...addresses] = process.argv.slice(2)
const stateDir = `state-${port}`
mkdirSync(stateDir, { recursive: true })

export const cluster = await startNode({
  config: {
    nodeId: Number(number),
    port: Number(port),
    nodes: addresses.map((address, i) => ({ nodeId: i + 1, address })),
  },
  stateDir,
  // Nodes on different hosts need a key, such as the output of `openssl rand -hex 32`.
  ...(process.env.CLUSTER_KEY ? { encryption: { key: process.env.CLUSTER_KEY } } : {}),
})
