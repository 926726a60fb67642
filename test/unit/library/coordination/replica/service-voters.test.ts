// Services on embedded nodes, with `quorum.shared_state` and with old files.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Cluster, startNode } from '../../../../../src/index.js'
import { serviceVoters } from '../../../../../src/library/coordination/replica/service-voters.js'
import { codeOf } from '../../../../../src/library/saforum/common/session.js'
import { fakeCluster } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../../support/library/listed-nodes.js'
import { Child } from '../../../../support/processes/child.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { freePort } from '../../../../support/processes/free-port.js'

const DEPLOYED_NODE = fileURLToPath(new URL('../../../../support/library/deployed-node.js', import.meta.url))

async function startPair(t: TestContext, quorum: Record<string, string | number>): Promise<[Cluster, Cluster]> {
  const port = await freePort()
  const nodes = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  const start = (nodeId: number) => startNode({ config: { nodeId, nodes, port, quorum, token: 5000 }, engine: 'dgram' })
  const pair = await Promise.all([start(1), start(2)])
  t.after(() => Promise.all(pair.map(cluster => cluster.close())))
  await eventually(() => pair.every(cluster => cluster.members.length === 2))
  return pair
}

describe('with "shared_state: follow", one of two nodes continues', { concurrency: true, timeout: 60_000 }, () => {
  const QUORUMS = {
    'without a provider': {},
    'with two_node': { provider: 'corosync_votequorum', two_node: 1 },
    'with YKD': { provider: 'corosync_ykd' },
  }
  for (const [title, quorum] of Object.entries(QUORUMS)) {
    it(title, async t => {
      const [one, two] = await startPair(t, { ...quorum, shared_state: 'follow' })
      await one.map('settings').set('colour', 'red')
      await one.lock('printer')
      assert.equal(await two.map('settings').get('colour'), 'red')
      await one.close()
      await eventually(() => two.members.length <= 1)
      await two.lock('printer')
      await two.map('settings').set('size', 3)
      assert.equal(await two.map('settings').get('colour'), 'red')
    })
  }

  it('unless it was paused while the other one wrote', async t => {
    const nodes = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const config = { nodes, port: await freePort(), token: 2000, quorum: { shared_state: 'follow' } }
    const optionsOf = (nodeId: number) => ({ config: { ...config, nodeId }, memoryOnly: true, handOverMs: 0 })
    const two = new Child(process.execPath, [DEPLOYED_NODE, JSON.stringify(optionsOf(2))])
    t.after(() => two.kill('SIGKILL'))
    const one = await startNode(optionsOf(1))
    t.after(() => one.close())
    await two.until(/^20$/m, 30_000)
    await one.ready({ waitMs: 30_000 })
    two.kill('SIGSTOP')
    await eventually(() => one.members.length <= 1)
    await one.map('counters').set('count', 0)
    await one.close()
    two.kill('SIGCONT')
    await two.ended
    assert.match(two.stderr, /node 1 may have continued alone/)
  })
})

describe('a member list of one', () => {
  it('is enough for maps on an embedded node', async t => {
    const stateDir = mkdtempSync(join(tmpdir(), 'member-list-'))
    const config = join(stateDir, 'corosync.conf')
    const ring = `bindnetaddr: 127.0.0.1\nmcastport: ${await freePort()}\nmember {\nmemberaddr: 127.0.0.1\n}\n`
    writeFileSync(config, `totem {\nversion: 2\nsecauth: off\nnodeid: 5\ntransport: udpu\ninterface {\n${ring}}\n}\n`)
    const cluster = await startNode({ config, stateDir })
    t.after(async () => {
      await cluster.close()
      rmSync(stateDir, { recursive: true })
    })
    await cluster.map('settings').set('colour', 'red')
    assert.equal(await cluster.map('settings').get('colour'), 'red')
  })
})

describe('a misspelt value in the file of a C daemon', () => {
  it('stops the service, is logged once, and reaches SA Forum clients as a warning', async () => {
    const { cluster } = fakeCluster(new FakeCpg(), 1)
    const map = new ListedNodesMap({})
    map.set([
      ['nodelist.node.0.nodeid', { type: 'u32', value: 1 }],
      ['quorum.shared_state', { type: 'str', value: 'folow' }],
    ])
    map.serve(cluster)
    const logged: string[] = []
    cluster.context.logger = ({ message }) => logged.push(message)
    await assert.rejects(serviceVoters(cluster, 'sa checkpoints'), { code: 'CS_ERR_INVALID_PARAM' })
    const warned = once(process, 'warning')
    assert.equal(await serviceVoters(cluster, 'sa checkpoints').catch(codeOf), 7)
    const reason = /'sa checkpoints' cannot start: quorum\.shared_state is "folow": use auto, majority or follow/
    assert.match((await warned)[0].message, reason)
    assert.equal(logged.filter(message => reason.test(message)).length, 1)
  })
})
