// Two clusters of embedded nodes on loopback that were started apart, and then get one node list by mistake.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Cluster, replicate, startNode } from '../../../../src/index.js'
import { freeUdpPort } from '../../../support/processes/free-port.js'

const WAIT_MS = 20_000
const REFUSAL = /two clusters have met/
const folder = mkdtempSync(join(tmpdir(), 'corosync-two-clusters-'))
const running: Cluster[] = []
const log: string[] = []

async function start(ids: readonly number[], listed = ids, port?: number): Promise<Cluster[]> {
  const config = {
    nodes: listed.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` })),
    port: port ?? (await freeUdpPort()),
    clusterName: 'shop',
  }
  const clusters = await Promise.all(
    ids.map(nodeId =>
      startNode({
        config: { ...config, nodeId },
        stateDir: folder,
        engine: 'dgram',
        log: ({ level, message }) => log.push(`${nodeId} ${level}: ${message}`),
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
  return { map: clusters[0]!.map('owner'), ...register! }
}

async function write(clusters: readonly Cluster[], name: string): Promise<void> {
  const { map, replica } = await open(clusters)
  await Promise.all(clusters.map(cluster => cluster.ready({ waitMs: WAIT_MS })))
  await map.set(name, true)
  await replica.submit(Buffer.from(name))
}

async function closeAll(): Promise<void> {
  await Promise.all(running.splice(0).map(cluster => cluster.close()))
}

after(async () => {
  await closeAll()
  rmSync(folder, { recursive: true })
})

describe('a node with the data of another cluster', { timeout: 120_000 }, () => {
  it('is refused, does not disturb the cluster, and keeps its data', async () => {
    await Promise.all([
      start([1]).then(nodes => write(nodes, 'stray')),
      start([2, 3]).then(nodes => write(nodes, 'shop')),
    ])
    await closeAll()

    const port = await freeUdpPort()
    const shop = await open(await start([2, 3], [1, 2, 3], port))
    await shop.map.set('earlier', true)
    await shop.read()
    const [stray] = (await start([1], [1, 2, 3], port)) as [Cluster]
    await assert.rejects(
      openRegister(stray).then(({ read }) => read()),
      REFUSAL,
    )
    const deadline = performance.now() + WAIT_MS
    while (!log.some(line => line.startsWith('1 error') && line.includes('maps') && REFUSAL.test(line))) {
      assert.ok(performance.now() < deadline, log.join('\n'))
      await sleep(10)
    }
    await assert.rejects(stray.map('owner').set('mistake', true), REFUSAL)
    await shop.map.set('later', true)
    assert.deepEqual([...(await shop.map.entries()).keys()].sort(), ['earlier', 'later', 'shop'])
    assert.equal(await shop.read(), 'shop')
    await closeAll()

    const alone = await open(await start([1]))
    assert.deepEqual([...(await alone.map.entries()).keys()], ['stray'])
    assert.equal(await alone.read(), 'stray')
  })
})
