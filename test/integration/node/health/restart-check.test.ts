// `health.checkRestart`, and its two views: `corosync-services --ready` and the status page.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { certifyServer } from '../../../../src/cli/services/certificates.js'
import { waitUntilReady } from '../../../../src/cli/services/ready.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { type Cluster, type StartOptions, startNode } from '../../../../src/index.js'
import { ClientListener, LISTENER_CALLS } from '../../../../src/node/access/listener.js'
import { probeVoters } from '../../../../src/node/health/voter-probe.js'
import type { ReplicaDriver } from '../../../../src/replication/driver.js'
import { createTestCluster } from '../../../../src/testing.js'
import { makeSecrets } from '../../../support/access/secrets.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

const PASSED = { isOk: true, reasons: [] }

/** The replicas stay in their groups, but send nothing. Returns the function that resumes them. */
function freeze(t: TestContext, node: Cluster, names = [...loadedReplicas(node).keys()]): () => void {
  const mocks = names.map(name =>
    t.mock.method(loadedReplicas(node).get(name)!.driver!.algorithm, 'take', () => undefined),
  )
  return () => {
    for (const { mock } of mocks) mock.restore()
  }
}

async function site(t: TestContext, count: number) {
  const stateDir = newStateFolder('corosync-restart-')
  const secrets = makeSecrets(join(stateDir, 'secrets'))
  const port = await freePort()
  const nodes = Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, address: `127.0.0.${i + 1}` }))
  const open: Cluster[] = []
  t.after(async () => {
    await Promise.all(open.map(node => node.close()))
    rmSync(stateDir, { recursive: true, force: true })
  })
  const start = async (nodeId: number, options: Partial<StartOptions> = {}): Promise<Cluster> => {
    const config = { nodeId, nodes, port, clusterName: 'shop', ...STEADY_RING }
    const node = await startNode({ config, engine: 'dgram', stateDir, handOverMs: 0, ...options })
    open.push(node)
    return node
  }
  const ready = (node: Cluster, waitMs: number): Promise<void> =>
    waitUntilReady({ servers: [node.listenAddress!], credentialFile: secrets.app.file }, waitMs, {
      out: () => {},
      err: line => assert.match(line, /no lock is granted/),
    })
  return { start, ready, secrets, path: (name: string) => join(stateDir, 'secrets', name) }
}

const reasonsOf = async (node: Cluster): Promise<string> => (await node.health.checkRestart()).reasons.join('; ')
const passes = (node: Cluster) => eventually('a passed check', async () => (await node.health.checkRestart()).isOk)

describe('the safe-to-restart check in an idle cluster', () => {
  async function checkWithFrozen(t: TestContext, nodes: number, frozen: readonly number[]) {
    const cluster = await createTestCluster({ nodes })
    t.after(() => cluster.close())
    const check = () => cluster.advanceUntil(cluster.node(1).health.checkRestart())
    assert.deepEqual(await check(), PASSED)
    for (const nodeId of frozen) freeze(t, cluster.node(nodeId))
    return check()
  }

  it('fails and names the frozen voter if one of three is frozen', async t => {
    assert.match((await checkWithFrozen(t, 3, [3])).reasons.join(), /maps.*: node 3 did not confirm a write/)
  })

  it('tolerates one frozen voter of five, but not two', async t => {
    assert.deepEqual(await checkWithFrozen(t, 5, [5]), PASSED)
    assert.match((await checkWithFrozen(t, 5, [4, 5])).reasons.join(), /nodes 4.*5 did not confirm/)
  })
})

describe("the coordination services' verdict on the stop of one node", () => {
  it('discounts the stopping node, and any voter that does not confirm a write', async t => {
    const cluster = await createTestCluster({ nodes: 3 })
    t.after(() => cluster.close())
    const verdicts = async (nodeId: number) => {
      const all = await cluster.advanceUntil(cluster.node(1).health.stopVerdicts(nodeId))
      return [...new Set(all.map(({ majority, reason = '' }) => `${majority} ${reason}`.trim()))]
    }
    for (const nodeId of [1, 2, 3]) assert.deepEqual(await verdicts(nodeId), ['kept'])
    freeze(t, cluster.node(3))
    const lost = ['lost 1 of 3 voters would remain, because node 3 did not confirm a write']
    assert.deepEqual([await verdicts(1), await verdicts(2), await verdicts(3)], [lost, lost, ['kept']])
  })
})

describe('the safe-to-restart check of one coordination service', () => {
  it('fails during a change of the voters', async () => {
    const reason = (settledVoters: number[] | undefined, voters: number[], leaving: number[] = []) => {
      const driver = { algorithm: { control: { status: { settledVoters } } } } as unknown as ReplicaDriver<unknown>
      return probeVoters({ driver, listed: () => ({ lists: { nodes: voters, voters }, leaving }) }, false)
    }
    assert.equal(await reason([1, 2, 3], [1, 2, 3]), undefined)
    assert.match(`${await reason(undefined, [1, 2, 3])}`, /not committed/)
    assert.match(`${await reason([1, 2, 3], [1, 2, 3, 4])}`, /addition of node 4/)
    assert.equal(await reason([1], [1, 2, 3]), undefined, 'after a forced recovery')
    assert.equal(await reason([1], [1, 2]), undefined, 'after a takeover')
    assert.match(`${await reason([1, 2, 3], [1, 2])}`, /removal of node 3/)
    assert.match(`${await reason([1, 2], [1, 2], [3])}`, /removal of node 3/)
  })
})

describe('the safe-to-restart check on real nodes', { skip: unless('loopback network') }, () => {
  it('fails while a replica is frozen or a node list change is incomplete, unlike the readiness check', async t => {
    const { start, ready, secrets } = await site(t, 3)
    const [one, , three] = await Promise.all([start(1, { listen: secrets.listen }), start(2), start(3)])
    await ready(one, 60_000)
    await eventually('disks', async () => (await one.serviceStatus()).every(({ storage }) => storage === 'disk'))
    await passes(one)

    const resume = freeze(t, three, ['locks'])
    await assert.rejects(ready(one, 0), { status: 2, message: /locks: node 3 did not confirm a write/ })
    assert.deepEqual(await one.health.readiness(), PASSED)
    resume()
    await passes(one)

    await one.addNode({ nodeId: 4, address: '127.0.0.4' })
    await eventually('the addition', async () => /addition of node 4 is incomplete/.test(await reasonsOf(one)))
    assert.deepEqual(await one.health.readiness(), PASSED)
    await one.removeNode(4)
    await passes(one)

    // One service never reports that it has dropped the voter.
    const { algorithm } = loadedReplicas(one).get('queues')!.driver!
    const { voters } = algorithm
    const { status } = algorithm.control!
    t.mock.getter(algorithm.control!, 'status', () => ({ ...status, settledVoters: voters }))
    await assert.rejects(one.removeNode(3, { waitMs: 0 }), /still being removed/)
    await eventually('the removal', async () => /removal of node 3 is incomplete/.test(await reasonsOf(one)))
  })

  it('names a frozen voter when the state is in memory only', async t => {
    const { start } = await site(t, 3)
    const [one, , three] = await Promise.all([1, 2, 3].map(nodeId => start(nodeId, { memoryOnly: true })))
    await passes(one!)
    freeze(t, three!)
    assert.match(await reasonsOf(one!), /^all services: node 3 did not confirm a write/)
  })

  it("names each file that would make the node's next start fail, on the status page too", async t => {
    const { start, ready, secrets, path } = await site(t, 1)
    const [keyFile, nextKeyFile] = [secrets.ringKeyFile, path('next.key')]
    writeFileSync(nextKeyFile, randomBytes(256), { mode: 0o600 })
    const status = { address: `127.0.0.1:${await freePort()}` }
    const node = await start(1, { listen: secrets.listen, encryption: { keyFile, nextKeyFile }, status, log: () => {} })
    await passes(node)
    const read = (name: string): string => readFileSync(path(name), 'utf8')
    const expired = certifyServer(
      { key: read('ca.key'), certificate: secrets.ca },
      read('node/server.key'),
      ['a'],
      -0.5,
    )
    const cases = [
      ['node/server.crt', expired, /certificate in .*server\.crt.*: it expired at/],
      ['node/server.key', read('ca.key'), /certificate in .*server\.key/],
      ['node/credentials.json', '{', /credentials in .*credentials\.json/],
      ['node/ring.key', 'short', /ring\.key must have at least/],
      ['node/ring.key', randomBytes(256), /ring\.key has neither the ring's key nor its next key/],
      ['next.key', '', /next\.key must have at least/],
    ] as const
    for (const [name, content, reason] of cases) {
      const valid = readFileSync(path(name))
      writeFileSync(path(name), content)
      assert.match(await reasonsOf(node), reason)
      assert.deepEqual(await node.health.readiness(), PASSED)
      writeFileSync(path(name), valid)
    }
    renameSync(nextKeyFile, keyFile)
    await ready(node, 60_000)

    rmSync(path('node/server.crt'))
    await assert.rejects(ready(node, 0), { status: 2, message: /the next start of this node would fail: .*ENOENT/ })
    const usage = await (await fetch(`http://${status.address}/usage.json`)).json()
    assert.match((usage as { restartProblems: string[] }).restartProblems.join(), /server\.crt/)
  })

  it('does not pass on a coordination server that lacks the check', async t => {
    const { start, ready, secrets } = await site(t, 1)
    const node = await start(1)
    const { 'node.checkRestart': _, ...table } = LISTENER_CALLS
    await ClientListener.start(node, secrets.listen, { table })
    await assert.rejects(ready(node, 60_000), /no call 'node\.checkRestart'/)
  })
})
