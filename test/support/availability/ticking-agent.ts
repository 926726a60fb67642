// The agent of a node whose daemon may end and start again: with one ticking component (ticking-component.ts) on each
// of three nodes, of which one is active. In: the number of the node, the file for the component.

import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect, type ModelDescription } from 'corosync-ts'

const AGAIN_MS = 100

const [node = '', file = ''] = process.argv.slice(2)
const program = fileURLToPath(new URL('ticking-component.js', import.meta.url))
const nodes = ['n1', 'n2', 'n3']
const model: ModelDescription = {
  nodes,
  applications: [
    {
      name: 'ticking',
      groups: [
        {
          name: 'ticking',
          redundancy: '2n',
          units: nodes.map(name => ({
            name: `on-${name}`,
            node: name,
            components: [
              {
                name: 'clock',
                category: 'sa_aware',
                recovery: 'component_failover',
                commands: { instantiate: [process.execPath, program, file, name.slice(1)] },
              },
            ],
          })),
        },
      ],
      instances: [{ name: 'time' }],
    },
  ],
}

for (;;) {
  const cluster = await connect().catch(() => undefined)
  if (cluster !== undefined) {
    const ended = new Promise<void>(resolve => cluster.once('end', () => resolve()))
    await cluster.availability({ node: `n${node}`, model }).catch(error => console.error(error))
    await ended
  }
  await pause(AGAIN_MS)
}
