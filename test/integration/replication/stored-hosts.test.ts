// Nodes of which only one has the stored state of an application, and opens it last.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, it } from 'node:test'
import { type Cluster, replicate, restoreBackup, startNode } from '../../../src/index.js'
import { filterOfNames, readHostReports } from '../../../src/replication/stored-hosts.js'
import { createTestCluster } from '../../../src/testing/test-cluster.js'
import { newStateFolder, STEADY_RING } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'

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
  afterEach(async () => {
    await Promise.all(running.splice(0).map(cluster => cluster.close()))
    for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true })
  })

  async function newCluster(settings = {}, nonVoter?: number) {
    const stateDir = newStateFolder('corosync-stored-hosts-')
    folders.push(stateDir)
    const nodes = IDS.map(nodeId => ({
      nodeId,
      address: `127.0.0.${nodeId}`,
      ...(nodeId === nonVoter && { sharedState: false }),
    }))
    const config = { nodes, port: await freePort(), clusterName: 'shop', ...STEADY_RING }
    const optionsOf = (nodeId: number) => ({ config: { ...config, nodeId }, stateDir, log: () => {} })
    const start = async () => {
      const clusters = await Promise.all(IDS.map(nodeId => startNode({ ...optionsOf(nodeId), ...settings })))
      running.push(...clusters)
      await Promise.all(clusters.map(cluster => cluster.ready()))
      return clusters
    }
    return { stateDir, optionsOf, start }
  }

  for (const isMoved of [false, true])
    it(`keeps the others from creating an empty one until it has opened it, and delays no other state${isMoved ? ': moved after the restore' : ''}`, async () => {
      const old = await newCluster()
      const oldNodes = await old.start()
      const [writer] = await Promise.all(oldNodes.map(cluster => open(cluster)))
      await writer!.replica.submit('saved')
      const file = join(old.stateDir, 'backup')
      await oldNodes[0]!.backup(file)
      await Promise.all(oldNodes.map(cluster => cluster.close()))

      const restored = await newCluster()
      const { replicas } = await restoreBackup(file, restored.optionsOf(1))
      const directory = join(restored.stateDir, 'moved')
      if (isMoved) renameSync(replicas[0]!.directory, directory)
      const [first, ...others] = await restored.start()
      const early = await Promise.all(others.map(cluster => open(cluster)))
      const { replica, machine } = early[0]!
      await eventually('the election', () => replica.state === 'active' || replica.blockingReason?.kind === 'unread')
      assert.deepEqual([replica.state, replica.blockingReason?.nodes], ['waiting', [1]])

      const [unrelated] = await Promise.all(others.map(cluster => open(cluster, 'unrelated')))
      await unrelated!.replica.active()

      await open(first!, 'register', isMoved ? { directory } : {})
      await replica.active()
      await replica.sync()
      assert.equal(machine.value, 'saved')
    })

  /** Stops a cluster that has a state in the directories `own-NODEID`. Nodes 2 and 3 then lose theirs. */
  async function withOwnDirectories(settings = {}) {
    const { stateDir, start } = await newCluster(settings)
    const directoryOf = (nodeId: number) => join(stateDir, `own-${nodeId}`)
    const openOwn = (cluster: Cluster) => open(cluster, 'register', { directory: directoryOf(cluster.nodeId) })
    const nodes = await start()
    const [writer] = await Promise.all(nodes.map(openOwn))
    await writer!.replica.submit('saved')
    await Promise.all(nodes.map(cluster => cluster.close()))
    for (const nodeId of [2, 3]) rmSync(directoryOf(nodeId), { recursive: true })
    const file = join(stateDir, 'services-shop-1', 'application-directories')
    return { start, openOwn, directory: directoryOf(1), file }
  }

  type Site = Awaited<ReturnType<typeof withOwnDirectories>>

  /** Starts all nodes, and the replicas of 2 and 3. Resolves when they have decided. */
  async function startEmptyMajority({ start, openOwn }: Pick<Site, 'start' | 'openOwn'>) {
    const [first, ...others] = await start()
    const { replica } = (await Promise.all(others.map(openOwn)))[0]!
    await eventually('the election', () => replica.state === 'active' || replica.blockingReason?.kind === 'unread')
    return { first: first!, replica }
  }

  it('remembers a directory of the application across a restart', async () => {
    const site = await withOwnDirectories()
    const { first, replica } = await startEmptyMajority(site)
    assert.deepEqual([replica.state, replica.blockingReason?.nodes], ['waiting', [1]])
    const holder = await site.openOwn(first)
    // A majority has lost its directories.
    await eventually('a forced recovery', () => holder.replica.forceRecovery())
    await replica.active()
    await holder.replica.sync()
    assert.equal(holder.machine.value, 'saved')
  })

  it('waits for a voter that cannot report what it stores', async () => {
    const site = await withOwnDirectories({ stateDir: undefined })
    const { first, replica } = await startEmptyMajority(site)
    assert.deepEqual([replica.state, replica.blockingReason?.nodes], ['waiting', [1]])
    assert.match(replica.blockingReason!.text, /node 1 .*start the application.*shared_state: no.*forceRecovery/)
    const holder = await site.openOwn(first)
    await eventually('a forced recovery', () => holder.replica.forceRecovery())
    await holder.replica.sync()
    assert.equal(holder.machine.value, 'saved')
  })

  for (const remedy of ['its replica', 'a forced recovery', 'shared_state: no', 'memoryOnly']) {
    it(`starts a first state beside a node that cannot report, with ${remedy}`, async () => {
      const isNonVoter = remedy === 'shared_state: no'
      const { stateDir, start } = await newCluster({ stateDir: undefined }, isNonVoter ? 1 : undefined)
      const openOwn = (cluster: Cluster) => {
        const own = {
          directory: join(stateDir, `own-${cluster.nodeId}`),
          ...(isNonVoter && { followConfiguration: true }),
        }
        return open(cluster, 'register', remedy === 'memoryOnly' ? { memoryOnly: true } : own)
      }
      const { first, replica } = await startEmptyMajority({ start, openOwn })
      assert.equal(replica.state, isNonVoter || remedy === 'memoryOnly' ? 'active' : 'waiting')
      if (remedy === 'its replica') await openOwn(first)
      if (remedy === 'a forced recovery') assert.ok(replica.forceRecovery())
      await replica.submit('first')
    })
  }

  it('allows a new state once that directory is deleted', async () => {
    const site = await withOwnDirectories()
    rmSync(site.directory, { recursive: true })
    assert.equal((await startEmptyMajority(site)).replica.state, 'active')
  })

  const UNKNOWN: Record<string, (site: Site) => void> = {
    'cannot be listed': ({ directory }) => symlinkSync(directory, directory),
    'is on a volume that is not mounted': ({ directory, file }) => {
      const record = JSON.parse(readFileSync(file, 'utf8'))
      record.locations[0].mount = directory
      writeFileSync(file, JSON.stringify(record))
    },
  }
  for (const [condition, cause] of Object.entries(UNKNOWN)) {
    it(`counts a directory that ${condition} as unknown, until its replica finds it empty`, async () => {
      const site = await withOwnDirectories()
      rmSync(site.directory, { recursive: true })
      cause(site)
      const { first, replica } = await startEmptyMajority(site)
      assert.deepEqual([replica.state, replica.blockingReason?.nodes], ['waiting', [1]])
      rmSync(site.directory, { force: true })
      await site.openOwn(first)
      await replica.active()
      assert.notEqual(JSON.parse(readFileSync(site.file, 'utf8')).locations[0].mount, site.directory)
    })
  }

  it('counts every directory as unknown while its record is damaged, even after another replica has opened', async () => {
    const site = await withOwnDirectories()
    rmSync(site.directory, { recursive: true })
    writeFileSync(site.file, '{"vers')
    const { first, replica } = await startEmptyMajority(site)
    await open(first, 'other', { directory: `${site.directory}-other` })
    assert.equal(readFileSync(site.file, 'utf8'), '{"vers')
    assert.deepEqual([replica.state, replica.blockingReason?.nodes], ['waiting', [1]])
    await site.openOwn(first)
    await replica.active()
  })

  it('opens a directory that it cannot record only if that already has a state', async () => {
    const site = await withOwnDirectories()
    rmSync(site.file)
    const [first] = await site.start()
    mkdirSync(site.file)
    const directory = `${site.directory}-other`
    await assert.rejects(open(first!, 'other', { directory }), /cannot record .*application-directories/)
    assert.equal((await site.openOwn(first!)).machine.value, 'saved')
    rmSync(site.file, { recursive: true })
    await open(first!, 'other', { directory })
    assert.match(readFileSync(site.file, 'utf8'), /"other"/)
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
  for (const [hasRestarted, own] of [
    [false, {}],
    [true, {}],
    [true, { directory: 'own' }],
  ] as const) {
    it(`keeps two empty replicas from creating another${hasRestarted ? ', even after a restart of the node' : ''}: ${JSON.stringify(own)}`, async t => {
      const cluster = await createTestCluster()
      t.after(() => cluster.close())
      const inMemory = await Promise.all([2, 3].map(id => open(cluster.node(id), 'register', { memoryOnly: true })))
      const stored = await open(cluster.node(1), 'register', { ...own, fsync: false })
      await cluster.advanceUntil(stored.replica.submit('saved'))
      await cluster.advanceUntil(Promise.all([stored, ...inMemory].map(({ replica }) => replica.close())))
      if (hasRestarted) await cluster.restart(1)

      const [empty] = await Promise.all([2, 3].map(id => open(cluster.node(id), 'register', { fsync: false })))
      await assert.rejects(cluster.advanceUntil(empty!.replica.submit('lost')), /node 1 may store one/)
      await open(cluster.node(1), 'register', { ...own, fsync: false })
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
