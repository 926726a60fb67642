// Embedded nodes whose folder cannot be used, or is not read.

import assert from 'node:assert/strict'
import { renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type Cluster, ReplicaFilesError, startNode } from '../../../../src/index.js'
import { newStateFolder } from '../../../support/library/loopback.js'
import { freePort } from '../../../support/processes/free-port.js'
import { until } from '../../../support/testbed/testbed.js'

async function nodeWithState(t: TestContext) {
  const stateDir = newStateFolder('corosync-storage-')
  t.after(() => rmSync(stateDir, { recursive: true }))
  const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
  const config = { nodeId: 1, clusterName: 'shop', nodes, port: await freePort() }
  const run = async (use: (cluster: Cluster) => Promise<unknown>, memoryOnly = false) => {
    const cluster = await startNode({ config, stateDir, memoryOnly, engine: 'dgram', log: () => {} })
    return use(cluster).finally(() => cluster.close())
  }
  await run(cluster => cluster.map('orders').set('first', 'paid'))
  return { run, folder: join(stateDir, 'services-shop-1'), aside: join(stateDir, 'aside') }
}

const read = (cluster: Cluster) => cluster.map('orders').get('first')

describe('an embedded node with stored state', () => {
  it('fails with the cause while its state directory is unusable, and still has its state afterwards', async t => {
    const { run, folder, aside } = await nodeWithState(t)
    for (const path of [folder, join(folder, 'maps')]) {
      renameSync(path, aside)
      for (const obstruct of [() => writeFileSync(path, ''), () => symlinkSync(`${aside}/unmounted/volume`, path)]) {
        obstruct()
        await assert.rejects(run(read), error => error instanceof ReplicaFilesError && error.message.includes(path))
        rmSync(path)
      }
      renameSync(aside, path)
    }
    assert.equal(await run(read), 'paid')
  })

  it('starts, and refuses writes, if its unusable state directory is the default one and holds no state', async t => {
    const { folder } = await nodeWithState(t)
    const stateDir = dirname(folder)
    const config = join(stateDir, 'corosync.conf')
    const totem = `version: 2\ncluster_name: new\ntransport: udpu\ninterface {\nmcastport: ${await freePort()}\n}`
    const node = 'node {\nnodeid: 1\nring0_addr: 127.0.0.1\n}'
    writeFileSync(config, `totem {\n${totem}\n}\nnodelist {\n${node}\n}\nsystem {\nstate_dir: ${stateDir}\n}\n`)
    writeFileSync(join(stateDir, 'services-new-1'), '')
    const lines: string[] = []
    const cluster = await startNode({ config, engine: 'dgram', log: ({ message }) => lines.push(message) })
    try {
      await cluster.ready({ waitMs: 60_000 })
      assert.deepEqual((await cluster.health.readiness()).reasons, [])
      await assert.rejects(cluster.map('orders').set('first', 'open'), /cannot use its directory: .*services-new-1/)
      assert.equal(
        lines.filter(line => /cannot store shared state on disk: .*services-new-1\/.* cannot be used/.test(line))
          .length,
        1,
      )
      assert.match((await cluster.serviceStatus())[0]!.memoryOnlyReason!, /services-new-1/)
    } finally {
      await cluster.close()
    }
  })

  it('does not start from an empty state when it is restarted with memoryOnly', async t => {
    const { run } = await nodeWithState(t)
    const isBlocked = async (cluster: Cluster) =>
      (await cluster.serviceStatus()).every(({ notReadyReason }) => notReadyReason?.includes('has not been read'))
    await run(cluster => until('the reason', 60_000, async () => (await isBlocked(cluster)) || undefined), true)
    assert.equal(await run(read), 'paid')
  })
})
