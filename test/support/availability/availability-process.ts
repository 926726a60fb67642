// A program with a node inside that is the agent of that node. Arguments: a description of the cluster, and the text of
// an amf.conf. It says which nodes have an agent whenever that has changed: `agents n1 n2`.

import { setTimeout as pause } from 'node:timers/promises'
import { startNode } from '../../../src/index.js'

const LOOK_MS = 20

const [description = '', model = ''] = process.argv.slice(2)
const cluster = await startNode({ config: JSON.parse(description), log: ({ message }) => console.error(message) })
const availability = await cluster.availability({ node: `n${cluster.nodeId}`, model })
let told = ''
for (;;) {
  const manager = await availability.manager().catch(() => undefined)
  const nodes = [...(manager?.state?.nodes ?? [])].filter(([, { owner }]) => owner !== undefined)
  const agents = `agents ${nodes.map(([name]) => name.replace('safAmfNode=', '')).join(' ')}`
  if (manager !== undefined && agents !== told) console.log(agents)
  if (manager !== undefined) told = agents
  await pause(LOOK_MS)
}
