import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { type Cluster, startNode } from '../../../../src/index.js'
import { STEADY_RING } from '../../../support/library/loopback.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const clusters: Cluster[] = []
after(() => Promise.all(clusters.map(cluster => cluster.close())))

it('a node with sharedState: false holds no replica of a service until it uses that service itself', async () => {
  const port = await freePort()
  const nodes = [1, 2, 3, 4].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}`, sharedState: nodeId !== 1 }))
  const configs = nodes.map(({ nodeId }) => ({ nodeId, nodes, port, ...STEADY_RING }))
  clusters.push(...(await Promise.all(configs.map(config => startNode({ config, engine: 'dgram' })))))
  const [one, two] = clusters as [Cluster, Cluster]
  await eventually(() => two.members.length >= nodes.length)
  await Promise.all(clusters.slice(1).map(voter => voter.ready({ waitMs: WAIT_MS })))
  const keepers = async () => [...(await two.cpg.members('corosync-ts locks'))].map(({ nodeId }) => nodeId).sort()

  const lock = await two.lock('printer')
  await eventually(async () => (await keepers()).length >= 3)
  assert.deepEqual(await keepers(), [2, 3, 4])
  await lock.release()
  await one.lock('printer')
  assert.deepEqual(await keepers(), [1, 2, 3, 4])
})
