// A process with an embedded node that also runs the node's agent. Arguments: a description of the cluster, and the
// text of an amf.conf. Prints the nodes that have an agent after each change: `agents n1 n2`.

import { setTimeout as pause } from 'node:timers/promises'
import { startNode } from 'corosync-ts'

const LOOK_MS = 20

const [description = '', model = ''] = process.argv.slice(2)
const cluster = await startNode({ config: JSON.parse(description), log: ({ message }) => console.error(message) })
const availability = await cluster.availability({ node: `n${cluster.nodeId}`, model })
let told = ''
for (;;) {
  const state = await availability.state().catch(() => undefined)
  const names = (state?.nodes ?? []).filter(node => node.agent !== undefined).map(node => node.name)
  const agents = `agents ${names.join(' ')}`
  if (state !== undefined && agents !== told) console.log(agents)
  if (state !== undefined) told = agents
  await pause(LOOK_MS)
}
