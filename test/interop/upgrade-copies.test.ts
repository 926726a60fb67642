// Clients that keep a copy of the state, as the components of an embedded node do, with a server of the other release.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { NODE_VARIABLE } from '../../src/failover/agent/guard/guard-messages.js'
import type { Cluster } from '../../src/index.js'
import { FEATURE_LEVEL } from '../../src/replication/consensus/feature-rules.js'
import { newStateFolder } from '../support/library/loopback.js'
import { Nodes } from '../support/releases/nodes.js'
import { moduleIn, PREVIOUS_RELEASE, previousBuild, RELEASES, THIS_BUILD } from '../support/releases/release.js'

const previous = previousBuild(PREVIOUS_RELEASE)
const { level } = RELEASES[PREVIOUS_RELEASE]
const REFUSED = { code: 'CS_ERR_NOT_SUPPORTED', applied: 'no' }
const MODEL = { services: [{ name: 'web', nodes: ['n1'], components: [{ name: 'server', run: ['/bin/true'] }] }] }

const moduleOf = (build: string, path: string) => import(pathToFileURL(moduleIn(build, path)).href)

async function start(t: TestContext, serverBuild: string, clientBuild: string, heldLevel: number) {
  const folder = newStateFolder('corosync-copies-')
  const path = join(folder, 'shared.sock')
  const library = await moduleOf(serverBuild, 'index')
  const nodes = await Nodes.create({ build: serverBuild, library, sa: await moduleOf(serverBuild, 'sa') }, folder)
  const config = { ...nodes.options(1, [1]).config, quorum: { max_feature_level: heldLevel } }
  const node = await nodes.start(1, [1], { config })
  const { CoordinationServer } = await moduleOf(serverBuild, 'coordination/server/server')
  const { keepReplica } = await moduleOf(serverBuild, 'node/operations/services')
  const replicaOf = (service: string) => keepReplica(node, service)
  const server = new CoordinationServer({ path, mode: 0o600, replicaOf, log: assert.fail })
  await server.listen()
  process.env[NODE_VARIABLE] = `1 ${path}`
  const { clusterOfComponent } = await moduleOf(clientBuild, 'node/component/component-cluster')
  const client: Cluster = await clusterOfComponent()
  delete process.env[NODE_VARIABLE]
  t.after(async () => {
    for (const each of [client, server, node]) await each.close()
    rmSync(folder, { recursive: true })
  })
  return { node, client }
}

/** Uses the services before and after `change`, and keeps a lock, a job and a watch in between. */
async function useAcross({ node, client }: { node: Cluster; client: Cluster }, change: () => Promise<unknown>) {
  const own = await node.availability({ model: MODEL })
  const copy = await client.availability()
  const [map, queue] = [client.map<number>('m'), client.queue<string>('q')]
  await using watch = await map.watch()
  const lock = await client.lock('l')
  await queue.put('first')
  const job = await queue.take()
  assert.deepEqual([await map.increment('n'), await copy.lock('web')], [1, true])

  await change()

  assert.deepEqual([await node.map('m').increment('n'), await map.increment('n'), await map.get('n')], [2, 3, 3])
  const values: unknown[] = []
  for await (const { value } of watch) if (values.push(value) === 3) break
  assert.deepEqual(values, [1, 2, 3])
  await job.postpone()
  const again = await queue.take()
  assert.deepEqual([again.value, again.attempts], ['first', 1])
  await again.done()
  await lock.renew()
  await lock.release()
  assert.ok((await client.lock('l')).fence > lock.fence)
  assert.deepEqual([await copy.lock('web'), await copy.unlock('web'), await own.lock('web')], [false, true, true])
  assert.equal(await copy.unlock('web'), true)
}

describe('a client that keeps a copy of the state', { timeout: 120_000 }, () => {
  it(`of ${PREVIOUS_RELEASE} keeps working while its server switches to the next feature level`, async t => {
    const site = await start(t, THIS_BUILD, previous, level)
    const levels = async () => new Set((await site.node.upgradeStatus()).map(each => each.featureLevel))
    await useAcross(site, async () => {
      assert.deepEqual(await levels(), new Set([level]))
      await site.node.finalizeUpgrade()
      assert.deepEqual(await levels(), new Set([FEATURE_LEVEL]))
    })
  })

  it(`of ${PREVIOUS_RELEASE} sees the clear of a prefix, although it does not know that command`, async t => {
    const { node, client } = await start(t, THIS_BUILD, previous, level)
    const [map, copy] = [node.map('m'), client.map('m')]
    for (const key of ['a/1', 'a/2', 'b']) await copy.set(key, 1)
    await using watch = await copy.watch()
    await assert.rejects(map.clear({ prefix: 'a/' }), { ...REFUSED, message: /needs feature level/ })
    assert.equal((await copy.entries()).size, 3)
    await node.finalizeUpgrade()
    await map.clear({ prefix: 'a/' })
    assert.deepEqual([...(await copy.entries()).keys()], ['b'])
    await copy.set('c', 1)
    const seen: string[] = []
    for await (const { key, isResync } of watch) if (seen.push(`${key} ${isResync}`) === 3) break
    assert.deepEqual(seen, ['a/1 false', 'a/2 false', 'c false'])
  })

  it(`of this release cannot clear a prefix through a server of ${PREVIOUS_RELEASE}`, async t => {
    const { node, client } = await start(t, previous, THIS_BUILD, level)
    for (const key of ['a/1', 'b']) await client.map('m').set(key, 1)
    await assert.rejects(client.map('m').clear({ prefix: 'a/' }), REFUSED)
    assert.deepEqual([(await node.map('m').entries()).size, await client.map('m').size()], [2, 2])
  })

  it(`of this release works with a server of ${PREVIOUS_RELEASE}`, async t =>
    useAcross(await start(t, previous, THIS_BUILD, level), async () => {}))

  it(`of this release refuses a server of ${PREVIOUS_RELEASE} until its upgrade is finalized`, async t => {
    const { node, client } = await start(t, previous, THIS_BUILD, level - 1)
    await assert.rejects(client.map('m').set('k', 1), { code: 'CS_ERR_NOT_SUPPORTED', message: /--finalize-upgrade/ })
    await node.finalizeUpgrade()
    assert.equal(await client.map('m').increment('k'), 1)
  })
})
