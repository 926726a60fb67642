// Backups of embedded nodes on loopback, the clusters that are restored from them, and the code of
// docs/how-to/operations.md and backup.md.

import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import type { OwnedMachine } from '../../../../src/coordination/state-machine/owned-machine.js'
import {
  type Cluster,
  type NodeDescription,
  restoreBackup,
  type StartOptions,
  startNode,
} from '../../../../src/index.js'
import { SERVICE_NAMES, serviceReplica } from '../../../../src/node/operations/services.js'
import { queueState } from '../../../support/coordination/queue-state.js'
import { readBackupFile, writeBackupFile } from '../../../support/coordination/whole-backups.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { codeBySection } from '../../../support/tools/page-code.js'

const HOUR_MS = 3_600_000
const folder = newStateFolder('corosync-backup-')
const BACKUP = join(folder, 'shop.backup')
const running = new Set<Cluster>()
const log: string[] = []
const ignore = () => {}

async function nodesOf(name: string, ids: readonly number[]): Promise<StartOptions[]> {
  const [port, nodes] = [await freePort(), ids.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))]
  mkdirSync(join(folder, name))
  return ids.map(nodeId => ({
    config: { nodeId, nodes, port, clusterName: 'shop', ...STEADY_RING },
    stateDir: join(folder, name),
    engine: 'dgram',
    log: ({ level, message }) => log.push(`${name} ${nodeId} ${level}: ${message}`),
  }))
}

async function start(options: StartOptions): Promise<Cluster> {
  const cluster = await startNode(options)
  running.add(cluster)
  return cluster
}

async function startAll(nodes: readonly StartOptions[]): Promise<Cluster[]> {
  const clusters = await Promise.all(nodes.map(start))
  await Promise.all(clusters.map(cluster => cluster.ready({ waitMs: WAIT_MS })))
  return clusters
}

async function closeAll(): Promise<void> {
  await Promise.all([...running].map(cluster => cluster.close()))
  running.clear()
}

const until = (what: string, isTrue: () => unknown) => eventually(what, isTrue, () => log.join('\n'))

const examples = new Map(['operations', 'backup'].flatMap(page => [...codeBySection(`how-to/${page}.md`, 'js')]))

/** Runs the example of a section, and returns its `cluster` afterwards. */
async function example(section: string, options: StartOptions, cluster?: Cluster): Promise<Cluster> {
  const code = examples.get(section)!.join('\n').replaceAll('/var/backups', folder)
  examples.delete(section)
  const run = new Function(
    'cluster',
    'options',
    'startNode',
    'restoreBackup',
    `return (async () => {${code}\nreturn cluster})()`,
  )
  return run(cluster, options, start, restoreBackup)
}

after(async () => {
  await closeAll()
  rmSync(folder, { recursive: true })
})

async function stateIn<Machine extends OwnedMachine<unknown>>(path: string, service: string, machine: Machine) {
  const { state } = (await readBackupFile(path)).snapshots.find(each => each.service === service)!
  new ConnectedMachine(machine, { applied: ignore, left: ignore }, ignore).restore(state)
  return machine
}

describe('a backup under load', { timeout: 280_000 }, () => {
  for (const late of ['maps', 'queues']) {
    it(`is a consistent snapshot across two services, even if the ${late} service is paused later than the other`, async t => {
      const nodes = (await nodesOf(late, [1, 2, 3])).map(options => ({ ...options, memoryOnly: late === 'maps' }))
      const [one, two, three] = (await startAll(nodes)) as [Cluster, Cluster, Cluster]
      // Delay the marker beyond the first pause.
      const { algorithm } = (await serviceReplica(one, late))!.driver!
      const submit = algorithm.submit.bind(algorithm)
      t.mock.method(algorithm, 'submit', (...args: Parameters<typeof submit>) => setTimeout(submit, 60, ...args))
      let [pairs, isWriting] = [0, true]
      const writing = (async () => {
        for (; isWriting; pairs++) {
          await two.map('orders').set(`${pairs}`, 1)
          await three.queue('jobs').put(pairs)
        }
      })()
      await until('writes', () => pairs > 2)
      const [path, acknowledged] = [join(folder, `${late}.backup`), pairs]
      await one.backup(path).finally(() => {
        isWriting = false
      })
      await writing
      const entries = (await stateIn(path, 'maps', new MapTable(ignore))).entries('orders').size
      const { jobs } = queueState(
        await stateIn(path, 'queues', new QueueTable({ given: ignore, ended: ignore })),
        'jobs',
      )
      assert.ok(jobs.length >= acknowledged)
      assert.ok([0, 1].includes(entries - jobs.length), `${entries} entries, ${jobs.length} jobs`)
      await closeAll()
    })
  }
})

describe('the survivor of two nodes whose replicas follow votequorum', { timeout: 280_000 }, () => {
  after(closeAll)

  it('can take a backup, although the unused availability manager has no majority', async () => {
    const pair = (await nodesOf('pair', [1, 2])).map(options => ({
      ...options,
      config: { ...(options.config as NodeDescription), quorum: { shared_state: 'follow' } },
    }))
    const [survivor, other] = (await startAll(pair)) as [Cluster, Cluster]
    await other.close()
    await survivor.map('orders').set('alone', 1)
    const path = join(folder, 'pair.backup')
    await survivor.backup(path)
    assert.ok((await stateIn(path, 'maps', new MapTable(ignore))).find('orders', 'alone'))
  })
})

describe('a cluster that is restored from a backup', { timeout: 280_000 }, () => {
  let source: StartOptions[]
  let lastToken = 0
  let jobIds: number[]

  before(async () => {
    source = await nodesOf('source', [1, 2, 3])
    const [one, two, three] = (await startAll(source)) as [Cluster, Cluster, Cluster]
    const orders = two.map<number>('orders')
    await orders.set('kept', 1)
    await orders.set('ephemeral', 1, { ephemeral: true })
    await orders.set('long', 1, { ttlMs: HOUR_MS })
    jobIds = [await two.queue('jobs').put('taken'), await two.queue('jobs').put('waiting')]
    await three.queue('jobs').take()
    await (await two.channel('news')).publish('rain', { retainMs: HOUR_MS })
    lastToken = (await three.lock('printer')).fence
    await example('Backup', source[0]!, await example('Restart a node', source[0]!, one))
    await orders.set('later', 1)
    await closeAll()
  })

  it('has the entries, events and jobs of the backup but none of its locks, even on different nodes', async () => {
    const nodes = await nodesOf('larger', [4, 5, 6, 7])
    const beforeMicros = Date.now() * 1000
    await example('Restore', nodes[2]!)
    const [cluster] = (await startAll(nodes)) as [Cluster]
    assert.deepEqual([...(await cluster.map('orders').entries()).keys()], ['kept', 'long'])
    const jobs = cluster.queue('jobs')
    assert.deepEqual([(await jobs.take()).id, (await jobs.take()).id], jobIds)
    assert.ok((await jobs.put('new')) > jobIds[1]!)
    for await (const { value } of await (await cluster.channel('news')).subscribe({ retained: true })) {
      assert.equal(value, 'rain')
      break
    }
    assert.deepEqual(await cluster.locks(), [])
    assert.ok((await cluster.lock('printer')).fence > lastToken)
    const path = join(folder, 'larger.backup')
    await cluster.backup(path)
    assert.ok((await readBackupFile(path)).snapshots.every(({ restoredAt }) => restoredAt > beforeMicros))
    await closeAll()
  })

  it('issues ids above those of a backup whose clock was ahead, under a higher cluster id', async () => {
    const { snapshots } = await readBackupFile(BACKUP)
    const [path, ahead] = [join(folder, 'ahead'), (Date.now() + HOUR_MS) * 1000]
    await writeBackupFile(path, async () => ({
      takenAt: 1,
      snapshots: snapshots.map(each => ({ ...each, restoredAt: ahead })),
    }))
    const nodes = await nodesOf('single', [9])
    await restoreBackup(path, nodes[0]!)
    const [cluster] = (await startAll(nodes)) as [Cluster]
    assert.ok((await cluster.lock('printer')).fence > ahead)
    assert.ok((await cluster.queue('jobs').put('new')) > ahead)
    await cluster.backup(path)
    assert.ok((await readBackupFile(path)).snapshots.every(({ restoredAt }) => restoredAt > ahead))
    await closeAll()
  })

  it('is refused by every service of a running cluster that it tries to join, and can still start later', async () => {
    const nodes = await nodesOf('running', [1, 2, 3])
    const remove = (id: number) => rmSync(join(folder, 'running', `services-shop-${id}`), { recursive: true })
    const [one, , three] = (await startAll(nodes)) as [Cluster, Cluster, Cluster]
    await one.map('orders').set('live', 1)
    await three.close()
    remove(3)
    await restoreBackup(BACKUP, nodes[2]!)
    const restored = await start(nodes[2]!)
    const isRefused = (service: string) =>
      log.some(line => line.startsWith(`running 3 error: The service '${service}'`) && line.includes('was restored'))
    await until('refusal', async () => {
      assert.deepEqual(queueState(await (await serviceReplica(one, 'queues'))!.open(), 'jobs').jobs, [])
      return SERVICE_NAMES.every(isRefused)
    })
    await assert.rejects(restored.ready({ waitMs: 0 }), /was restored from a backup/)
    await one.queue('jobs').put('live')
    assert.deepEqual([...(await one.map('orders').entries()).keys()], ['live'])
    assert.equal((await one.queue('jobs').take()).value, 'live')

    await closeAll()
    for (const id of [1, 2]) remove(id)
    const [cluster] = (await startAll(nodes)) as [Cluster]
    assert.deepEqual([...(await cluster.map('orders').entries()).keys()], ['kept', 'long'])
    assert.equal((await cluster.queue('jobs').take()).id, jobIds[0])
    await closeAll()
  })

  it('starts if every voter was restored, and refuses a node of the old cluster', async () => {
    const nodes = await nodesOf('same', [1, 2, 3])
    for (const options of nodes) await restoreBackup(BACKUP, options)
    const [one, two, three] = (await startAll(nodes)) as [Cluster, Cluster, Cluster]
    await three.close()
    const old = await start({ ...nodes[2]!, stateDir: source[2]!.stateDir! })
    await until('refusal', () => log.some(line => /^same 3 error: .*restore/.test(line)))
    await one.map('orders').set('new', 1)
    assert.deepEqual([...(await two.map('orders').entries()).keys()], ['kept', 'long', 'new'])
    await assert.rejects(old.ready({ waitMs: 0 }))

    await Promise.all([old.close(), two.close()])
    await until('ring of node 1 alone', () => one.members.length === 1)
    await example('Loss of a majority', nodes[0]!, one)
    await one.map('orders').set('alone', 1)
    assert.deepEqual([...examples.keys()], [])
    await closeAll()
  })
})
