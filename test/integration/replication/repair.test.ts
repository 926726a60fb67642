// The exports of docs/how-to/repair.md, on real nodes.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { backupCommand } from '../../../src/cli/services-backup.js'
import { connect } from '../../../src/client.js'
import { CoordinationServer } from '../../../src/coordination/server/server.js'
import { type Cluster, replicate, restoreBackup, type StartOptions, startNode } from '../../../src/index.js'
import { serviceReadings } from '../../../src/node/health/replicas.js'
import { SERVER_CALLS } from '../../../src/node/operations/server-calls.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { DirectoryFiles } from '../../../src/replication/storage/files.js'
import { peerCredentials } from '../../support/coordination/peer-credentials.js'
import { fakeCluster } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { alterDelivery, changeValue } from '../../support/replication/altered-delivery.js'
import { copyStateFiles } from '../../support/replication/copy-files.js'
import { Diary } from '../../support/replication/diary.js'
import { exampleOf } from '../../support/tools/page-examples.js'

const PAGE = 'docs/how-to/repair.md'
const QUIET = { out: () => {}, err: () => {} }

async function siteOf(t: TestContext, ids: readonly number[]) {
  const folder = newStateFolder('corosync-repair-')
  const port = await freePort()
  const running: Cluster[] = []
  const lines: string[] = []
  t.after(() => Promise.all(running.map(node => node.close())).finally(() => rmSync(folder, { recursive: true })))
  const nodes = ids.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  async function start(nodeId: number, more: Partial<StartOptions> = {}): Promise<Cluster> {
    const node = await startNode({
      config: { nodeId, nodes, port, clusterName: 'shop', token: 10_000 },
      engine: 'dgram',
      handOverMs: 0,
      memoryOnly: more.stateDir === undefined,
      log: ({ message }) => lines.push(`${nodeId}: ${message}`),
      ...more,
    })
    running.push(node)
    return node
  }
  const backup = join(folder, 'odd.backup')
  async function restoredValue(): Promise<unknown> {
    const config = { nodeId: 1, nodes: nodes.slice(0, 1), port: await freePort() }
    const options = { config, stateDir: join(folder, 'restored') }
    mkdirSync(options.stateDir)
    await restoreBackup(backup, options)
    return (await start(1, options)).map('m').get('key')
  }
  return { folder, backup, lines, start, restoredValue }
}

/** Serves the replicas of a node as a coordination server does, to a client of a fake daemon. */
async function clientOfServer(t: TestContext, node: Cluster, folder: string): Promise<Cluster> {
  const path = join(folder, 'server')
  const server = new CoordinationServer({
    path,
    mode: 0o600,
    replicaOf: service => keepReplica(node, service),
    status: async () => ({ services: [], replicas: await serviceReadings(node) }),
    calls: { cluster: node, table: SERVER_CALLS },
    ...peerCredentials(),
    log: () => {},
  })
  await server.listen()
  t.after(() => server.close())
  const cpg = new FakeCpg()
  const { cluster: client } = fakeCluster(cpg, node.nodeId)
  client.context.serverSocket = path
  cpg.reconfigure([[node.nodeId]])
  return client
}

const hasDiverged = async (node: Cluster) => /replica_diverged\{name="maps"\} 1/.test(await node.health.metrics())

describe('a memory-only service whose replicas have diverged', { timeout: 120_000 }, () => {
  it('stays stopped, reports the cause, and lets its diverged state be exported until a restart', async t => {
    const { folder, backup, lines, start, restoredValue } = await siteOf(t, [1, 2, 3])
    const socket = join(folder, 'socket')
    const [one, , odd] = await Promise.all([start(1), start(2), start(3, { listen: { socket } })])
    await Promise.all([one.ready(), odd.ready()])
    await assert.rejects(odd.backup(backup, { diverged: true }), /no diverged state/)
    const restore = alterDelivery(t, 3, changeValue)
    await one.map('m').set('key', 'agreed')
    await eventually('the halt', () => lines.some(line => /^3: The service 'maps' has stopped.*--diverged/.test(line)))
    restore()

    await assert.rejects(odd.map('m').get('key'), /committed history differs/)
    await assert.rejects(odd.map('m').set('key', 1), /committed history differs/)
    await assert.rejects(odd.backup(backup), /committed history differs/)
    const client = await connect({ servers: [socket], timeoutMs: 3000, log: () => {} })
    await assert.rejects(client.map('m').get('key'), /committed history differs/).finally(() => client.close())
    const local = await clientOfServer(t, odd, folder)
    await assert.rejects(local.map('m').get('key'), /committed history differs/)
    assert.deepEqual((await local.backup(backup, { diverged: true })).services, ['maps'])
    assert.ok(await hasDiverged(odd))
    assert.match((await odd.health.readiness()).reasons.join(), /committed history differs/)
    assert.match(lines.join('\n'), /^1: .*on node 3 and on this node have diverged/m)

    await backupCommand('backup', [backup, '--diverged'], '', QUIET, { servers: [socket] })
    assert.equal(await restoredValue(), 'unique')
    await odd.close()
    assert.equal(await (await start(3)).map('m').get('key'), 'agreed')
  })

  it('lets its diverged state be exported, directly or through a server, while no majority agrees', async t => {
    const { folder, backup, start } = await siteOf(t, [1, 2])
    const [one, two] = await Promise.all([start(1), start(2)])
    await Promise.all([one.ready(), two.ready()])
    await one.map('m').set('gone', 'a deleted value')
    await one.map('m').delete('gone')
    await eventually('the deletion', async () => !(await two.map('m').has('gone')))
    alterDelivery(t, 2, changeValue)
    await one.map('m').set('key', 'agreed')
    await eventually('the conflict', () => hasDiverged(two))
    for (const cluster of [two, await clientOfServer(t, two, folder)]) {
      assert.deepEqual((await cluster.backup(backup, { diverged: true })).services, ['maps'])
      assert.ok(readFileSync(backup).includes('unique'))
      assert.ok(!readFileSync(backup).includes('a deleted value'))
    }
  })
})

it('replicated state that a forced recovery has replaced can still be exported from a running node', {
  timeout: 120_000,
}, async t => {
  const { folder, backup, start, restoredValue } = await siteOf(t, [1, 2, 3])
  const durable = (nodeId: number) => start(nodeId, { stateDir: folder })
  const [one, two, three] = await Promise.all([durable(1), durable(2), durable(3)])
  await Promise.all([one, two, three].map(node => node.ready()))
  await one.map('m').set('key', 'early')
  await one.close()
  await two.map('m').set('key', 'late')
  await Promise.all([two.close(), three.close()])
  // The recovery is requested while the node is still opening its directories.
  let resume = () => {}
  const resumed = new Promise<void>(resolve => {
    resume = resolve
  })
  const { lock } = DirectoryFiles.prototype
  t.mock.method(DirectoryFiles.prototype, 'lock', async function (this: DirectoryFiles) {
    if (this.path.endsWith('maps')) await resumed
    return lock.call(this)
  })
  const recovery = (await durable(1)).forceRecovery()
  setImmediate(resume)
  assert.ok((await recovery).includes('maps'))
  assert.equal(await (await durable(2)).map('m').get('key'), 'early')

  const args = exampleOf(PAGE, 'export-kept')
    .trim()
    .split(' ')
    .slice(3)
    .map(arg => arg.replace('STATE_DIR', folder))
  await eventually('the kept files', () => existsSync(`${args[1]}-manifest`))
  await backupCommand('backup', [backup, ...args], '', QUIET)
  assert.equal(await restoredValue(), 'late')
  await assert.rejects(
    backupCommand('backup', [backup, args[0]!, `${args[1]}0`], '', QUIET),
    /kept-10: manifest is missing/,
  )
})

describe('a replica created with replicate()', { timeout: 120_000 }, () => {
  it('leaves a diverged state in its state machine for the application to read', async t => {
    const { start } = await siteOf(t, [1, 2, 3])
    const errors: (Error | undefined)[] = []
    const diaries = [new Diary(), new Diary(), new Diary()]
    const replicas = await Promise.all(
      diaries.map(async (diary, i) =>
        replicate(await start(i + 1), 'diary', diary, { memoryOnly: true, onEnd: error => errors.push(error) }),
      ),
    )
    await Promise.all(replicas.map(replica => replica.active()))
    let isMissed = false
    alterDelivery(t, 3, bytes => {
      if (isMissed || !bytes.includes('missed')) return true
      isMissed = true
      return false
    })
    await Promise.all(['missed ', 'seen'].map(text => replicas[0]!.submit(text)))
    await eventually('the halt', () => errors.length > 0)
    assert.match(errors[0]!.message, /committed history differs.*your own state machine/)
    assert.equal(diaries[2]!.text, 'seen')
  })

  it("can be read from disk by the manual's repair example, even after it halted or its log was replaced", async t => {
    const { folder, start } = await siteOf(t, [1, 2, 3])
    const nodes = await Promise.all([1, 2, 3].map(nodeId => start(nodeId)))
    const open = async (nodeId: number, name = `${nodeId}`) => {
      const options = { quorum: 'majority', directory: join(folder, name), fsync: true } as const
      return replicate(nodes[nodeId - 1]!, 'diary', new Diary(), options)
    }
    const entry = new URL('../../../src/index.js', import.meta.url)
    const code = exampleOf(PAGE, 'read-replica').replace('corosync-ts', entry.href)
    const { readReplica } = await import(`data:text/javascript,${encodeURIComponent(code)}`)
    const read = async (nodeId: number, prefix?: string) => {
      const diary = new Diary()
      const directory = join(folder, `${nodeId}`)
      await readReplica(diary, { name: 'diary', directory, nodeId, port: await freePort(), prefix })
      return diary.text
    }
    const first = await Promise.all([open(1), open(2), open(3)])
    await first[0].submit('a')
    await Promise.all(first.map(replica => replica.sync()))
    await Promise.all(first.map(replica => replica.close()))
    copyStateFiles(join(folder, '2'), join(folder, 'old'))
    const writers = await Promise.all([open(2), open(3)])
    await writers[1].submit('b')
    await Promise.all(writers.map(replica => replica.close()))

    // A new ring gives the next term a higher number.
    await nodes[2]!.close()
    nodes[2] = await start(3)
    const [one, old] = await Promise.all([open(1), open(2, 'old')])
    await one.submit('c')
    await assert.rejects(
      open(3).then(replica => replica.active()),
      /committed history differs/,
    )
    await nodes[2].close()
    assert.equal(await read(3), 'ab')

    await old.close()
    await eventually('the recovery', () => one.state === 'readonly' && one.forceRecovery())
    await one.active()
    await open(2)
    await eventually('the kept files', () => existsSync(join(folder, '2/kept-1-manifest')))
    assert.equal(await read(2, 'kept-1-'), 'ab')
  })
})
