// Groups with safe delivery, on embedded nodes.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { type Cluster, type Group, type SafeGroupEvent, startNode } from '../../../../src/index.js'
import { STEADY_RING } from '../../../support/library/loopback.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const MESSAGES = 100
const clusters: Cluster[] = []
let groups: Group<SafeGroupEvent>[] = []

before(async () => {
  const port = await freePort()
  const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  // A long token timeout, so that a busy machine does not break the ring. A clean leave is still immediate.
  const config = { nodes, port, ...STEADY_RING, token: 10_000 }
  const start = (nodeId: number) =>
    startNode({ config: { nodeId, ...config }, engine: nodeId === 1 ? 'native' : 'dgram' })
  clusters.push(...(await Promise.all(nodes.map(({ nodeId }) => start(nodeId)))))
  await eventually(() => clusters.every(cluster => cluster.members.length === 3))
  groups = await Promise.all(clusters.map(({ cpg }) => cpg.join('orders', { delivery: 'safe' })))
})
after(() => Promise.all(clusters.map(cluster => cluster.close())))

/** Reads a member's events until it has that many messages, or the next ring. */
async function read(group: Group<SafeGroupEvent>, messages: number): Promise<SafeGroupEvent[]> {
  const events: SafeGroupEvent[] = []
  let count = 0
  for await (const event of group) {
    events.push(event)
    if (event.type === 'message') count++
    const isEnd = messages > 0 ? count === messages : event.type === 'ring' && event.members.length < 3
    if (isEnd) break
  }
  return events
}

describe('a CPG group with safe delivery', () => {
  it('delivers in the same order to all members', async () => {
    const reading = groups.map(group => read(group, 3 * MESSAGES))
    for (const [i, group] of groups.entries())
      for (let n = 0; n < MESSAGES; n++) await group.send(Buffer.from(`${i}.${n}`))
    const orders = (await Promise.all(reading)).map(events =>
      events.flatMap(event => (event.type === 'message' ? [Buffer.from(event.data).toString()] : [])),
    )
    assert.equal(new Set(orders[0]).size, 3 * MESSAGES)
    assert.deepEqual(orders[1], orders[0])
    assert.deepEqual(orders[2], orders[0])
  })

  it('reports the end of a ring, and the nodes that move to the next ring', async () => {
    const reading = groups.slice(0, 2).map(group => read(group, 0))
    await clusters[2]!.close()
    for (const events of await Promise.all(reading)) {
      assert.deepEqual(
        events.filter(({ type }) => type === 'uncertain'),
        [{ type: 'uncertain', nodes: [1, 2], torn: false }],
      )
      assert.deepEqual(events.at(-1)?.type, 'ring')
    }
  })

  it('rejects a delivery mode other than agreed or safe', async () => {
    const options = { delivery: 'fast' } as unknown as { delivery: 'safe' }
    await assert.rejects(clusters[0]!.cpg.join('other', options), /delivery.*'agreed' or 'safe'/)
  })
})
