// Nodes of which only one has the stored state of an application, and opens it last.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { type Cluster, replicate, restoreBackup, startNode } from '../../../../src/index.js'
import { filterOfNames, readHostReports } from '../../../../src/library/replication/stored-hosts.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

const IDS = [1, 2, 3]

async function open(cluster: Cluster, name = 'register', options = {}) {
  const machine = {
    value: '',
    apply(command: Uint8Array) {
      machine.value = Buffer.from(command).toString()
    },
    snapshot: () => Buffer.from(machine.value),
    restore: (snapshot: Uint8Array) => machine.apply(snapshot),
  }
  return { machine, replica: await replicate(cluster, name, machine, options) }
}

describe('a host that stores a state of an application', { skip: unless('loopback network') }, () => {
  const folders: string[] = []
  const running: Cluster[] = []
  after(async () => {
    await Promise.all(running.map(cluster => cluster.close()))
    for (const folder of folders) rmSync(folder, { recursive: true, force: true })
  })

  async function newCluster() {
    const stateDir = newStateFolder('corosync-stored-hosts-')
    folders.push(stateDir)
    const nodes = IDS.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const config = { nodes, port: await freePort(), clusterName: 'shop', ...STEADY_RING }
    const optionsOf = (nodeId: number) => ({ config: { ...config, nodeId }, stateDir, log: () => {} })
    const start = async () => {
      const clusters = await Promise.all(IDS.map(nodeId => startNode(optionsOf(nodeId))))
      running.push(...clusters)
      await Promise.all(clusters.map(cluster => cluster.ready()))
      return clusters
    }
    return { stateDir, optionsOf, start }
  }

  it('keeps the others from creating an empty one until it has opened it, and delays no other state', async () => {
    const old = await newCluster()
    const oldNodes = await old.start()
    const [writer] = await Promise.all(oldNodes.map(cluster => open(cluster)))
    await writer!.replica.submit('saved')
    const file = join(old.stateDir, 'backup')
    await oldNodes[0]!.backup(file)
    await Promise.all(oldNodes.map(cluster => cluster.close()))

    const restored = await newCluster()
    await restoreBackup(file, restored.optionsOf(1))
    const [first, ...others] = await restored.start()
    const early = await Promise.all(others.map(cluster => open(cluster)))
    const { replica, machine } = early[0]!
    await eventually('the election', () => replica.state === 'active' || replica.blockingReason?.kind === 'unread')
    assert.deepEqual([replica.state, replica.blockingReason?.nodes], ['waiting', [1]])

    const [unrelated] = await Promise.all(others.map(cluster => open(cluster, 'unrelated')))
    await unrelated!.replica.active()

    await open(first!)
    await replica.active()
    await replica.sync()
    assert.equal(machine.value, 'saved')
  })

  it('reports a state that it has stored since its start', async () => {
    const nodes = await (await newCluster()).start()
    const [holder] = await Promise.all(
      nodes.map((cluster, i) => open(cluster, 'register', i === 0 ? { fsync: false } : { memoryOnly: true })),
    )
    await holder!.replica.submit('saved')
    const filters = async () => [...(await readHostReports(nodes[2]!))].filter(([, report]) => report.replicas)
    await eventually(async () => (await filters()).length > 0)
    assert.deepEqual(
      (await filters()).map(([nodeId, report]) => [nodeId, report.replicas]),
      [[1, filterOfNames(['register'])]],
    )
  })
})

describe('a replica that has stored a state, and is closed while its node runs', () => {
  for (const hasRestarted of [false, true]) {
    it(`keeps two empty replicas from creating another${hasRestarted ? ', even after a restart of the node' : ''}`, async t => {
      const cluster = await createTestCluster()
      t.after(() => cluster.close())
      const inMemory = await Promise.all([2, 3].map(id => open(cluster.node(id), 'register', { memoryOnly: true })))
      const stored = await open(cluster.node(1), 'register', { fsync: false })
      await cluster.advanceUntil(stored.replica.submit('saved'))
      await cluster.advanceUntil(Promise.all([stored, ...inMemory].map(({ replica }) => replica.close())))
      if (hasRestarted) await cluster.restart(1)

      const [empty] = await Promise.all([2, 3].map(id => open(cluster.node(id), 'register', { fsync: false })))
      await assert.rejects(cluster.advanceUntil(empty!.replica.submit('lost')), /node 1 may store one/)
      await open(cluster.node(1), 'register', { fsync: false })
      await cluster.advanceUntil(empty!.replica.active())
      await empty!.replica.sync()
      assert.equal(empty!.machine.value, 'saved')
    })
  }
})

describe('the filter of stored replicas', () => {
  it('matches each of its names, and hardly any other', () => {
    const names = ['seats', 'orders', 'größe']
    const filter = filterOfNames(names)
    const matches = (name: string) => filterOfNames([name], filter) === filter
    assert.deepEqual(names.filter(matches), names)
    assert.ok(Array.from({ length: 10_000 }, (_, i) => `name ${i}`).filter(matches).length <= 5)
  })
})
