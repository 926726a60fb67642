// Two clusters of embedded nodes on loopback that were started apart, and then get one node list by mistake.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { type Cluster, replicate, startNode } from '../../../src/index.js'
import { newStateFolder, STEADY_RING } from '../../support/library/loopback.js'
import { eventually, WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'

const folder = newStateFolder('corosync-two-clusters-')
const running: Cluster[] = []

async function start(ids: readonly number[], listed = ids, port?: number): Promise<Cluster[]> {
  const config = {
    nodes: listed.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` })),
    port: port ?? (await freePort()),
    clusterName: 'shop',
    ...STEADY_RING,
  }
  const clusters = await Promise.all(
    ids.map(nodeId =>
      startNode({
        config: { ...config, nodeId },
        stateDir: folder,
        engine: 'dgram',
        log: () => {},
      }),
    ),
  )
  running.push(...clusters)
  return clusters
}

/** A state of `replicate()` that holds its last command. */
async function openRegister(cluster: Cluster) {
  let value = ''
  const machine = {
    apply: (command: Uint8Array) => {
      value = Buffer.from(command).toString()
    },
    snapshot: () => Buffer.from(value),
    restore: (snapshot: Uint8Array) => machine.apply(snapshot),
  }
  const directory = join(folder, `register-${cluster.nodeId}`)
  const replica = await replicate(cluster, 'register', machine, { quorum: 'majority', directory, fsync: true })
  return { replica, read: () => replica.sync().then(() => value) }
}

async function open(clusters: readonly Cluster[]) {
  const [register] = await Promise.all(clusters.map(openRegister))
  return register!
}

async function write(clusters: readonly Cluster[], name: string): Promise<void> {
  const { replica } = await open(clusters)
  await Promise.all(clusters.map(cluster => cluster.ready({ waitMs: WAIT_MS })))
  await replica.submit(Buffer.from(name))
}

async function closeAll(): Promise<void> {
  await Promise.all(running.splice(0).map(cluster => cluster.close()))
}

after(async () => {
  await closeAll()
  rmSync(folder, { recursive: true })
})

describe('a replica with the data of another cluster', { timeout: 280_000 }, () => {
  it('is refused, does not disturb the cluster, and keeps its data', async () => {
    await Promise.all([
      start([1]).then(nodes => write(nodes, 'stray')),
      start([2, 3]).then(nodes => write(nodes, 'shop')),
    ])
    await closeAll()

    const port = await freePort()
    const shop = await open(await start([2, 3], [1, 2, 3], port))
    await shop.read()
    const [stray] = (await start([1], [1, 2, 3], port)) as [Cluster]
    await eventually('one ring', () => stray.members.length === 3)
    await assert.rejects(async () => {
      const { read } = await openRegister(stray)
      // If the others reply late, node 1 first continues as the only voter of its own state.
      await eventually('the refusal', async () => (await read()) !== 'stray')
    }, /two clusters have met/)
    assert.equal(await shop.read(), 'shop')
    await closeAll()

    assert.equal(await (await open(await start([1]))).read(), 'stray')
  })
})
