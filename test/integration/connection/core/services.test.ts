// The services of an embedded node, over real sockets on 127.0.0.x, with both engines.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, it } from 'node:test'
import {
  ClosedError,
  type Cluster,
  ConnectionError,
  ConnectionLostError,
  EngineError,
  type NodeDescription,
  startNode,
} from '../../../../src/index.js'
import { rejects, serviceChecks } from '../../../support/library/service-checks.js'
import { freePort } from '../../../support/processes/free-port.js'

async function alone(votequorum: boolean): Promise<NodeDescription> {
  return {
    nodeId: 1,
    nodes: [{ nodeId: 1, address: '127.0.0.1' }],
    port: await freePort(),
    clusterName: 'embedded',
    ...(votequorum ? { quorum: { provider: 'corosync_votequorum' } } : {}),
  }
}

const CHECKS: Record<string, string> = {
  values: 'store and return cmap values of every type',
  counting: 'increment and decrement cmap counters',
  mistakes: 'refuse invalid cmap calls with the matching error codes',
  iteration: 'iterate over the cmap keys with a given prefix',
  tracking: 'report changes of cmap keys to their trackers',
  quorum: 'report the quorum state to its trackers',
}

for (const engine of ['native', 'dgram'] as const) {
  const engineName = engine === 'dgram' ? 'portable (node:dgram)' : engine

  describe(`the services of an embedded node on the ${engineName} engine`, () => {
    let cluster: Cluster

    before(async () => {
      cluster = await startNode({ config: await alone(true), engine })
    })
    after(() => cluster?.close())

    for (const [name, check] of Object.entries(serviceChecks)) it(CHECKS[name] ?? name, () => check(cluster))

    it('report the cluster name and the local node', async () => {
      assert.deepEqual(await cluster.cmap.get('totem.cluster_name'), { type: 'str', value: 'embedded' })
      assert.equal(await cluster.cfg.localNodeId(), 1)
      // node:dgram leaves the state of links to the system.
      if (engine === 'native') assert.deepEqual(await cluster.cfg.addresses(), ['127.0.0.1'])
    })

    it('report the quorum votes', async () => {
      const info = await cluster.votequorum.info()
      assert.equal(info.quorate, true)
      assert.equal(info.totalVotes, 1)
      await rejects(cluster.votequorum.info(9), 'CS_ERR_NOT_EXIST')
    })

    it('list CPG groups and their members', async () => {
      const group = await cluster.cpg.join('listed')
      assert.deepEqual(await cluster.cpg.groups(), ['listed'])
      assert.deepEqual(await cluster.cpg.members('listed'), [group.self])
      assert.deepEqual(await cluster.cpg.processes(), [{ group: 'listed', ...group.self }])
      await group.leave()
      assert.deepEqual(await cluster.cpg.groups(), [])
    })

    it('answer concurrent calls in order', async () => {
      const { cmap } = cluster
      const calls: Promise<unknown>[] = [cmap.set('test.order', { type: 'u32', value: 0 })]
      for (let n = 0; n < 100; n++) calls.push(cmap.inc('test.order'))
      calls.push(cmap.get('test.order'))
      assert.deepEqual((await Promise.all(calls)).at(-1), { type: 'u32', value: 100 })
      await cmap.delete('test.order')
    })
  })

  describe(`an embedded node without a quorum provider, on the ${engineName} engine,`, () => {
    it('has no votequorum service, and ends its trackers when it closes', async () => {
      const cluster = await startNode({ config: await alone(false), engine })
      assert.equal(await cluster.quorum.hasProvider(), false)
      assert.equal(await cluster.quorum.isQuorate(), true)
      await assert.rejects(cluster.votequorum.info(), ConnectionError)
      const changes = await cluster.cmap.track('test.nothing')
      const next = changes[Symbol.asyncIterator]().next()
      await cluster.close()
      assert.deepEqual(await next, { done: true, value: undefined })
      await assert.rejects(cluster.cmap.get('test.nothing'), ClosedError)
    })
  })
}

describe('an embedded node that receives a shutdown request', () => {
  it('shuts down and emits the end event', async () => {
    const cluster = await startNode({ config: await alone(true), engine: 'native' })
    const changes = await cluster.cmap.track('test.nothing')
    const tracking = assert.rejects(changes[Symbol.asyncIterator]().next(), ConnectionLostError)
    const ended = once(cluster, 'end')
    await cluster.cfg.tryShutdown('immediate').catch(error => assert.ok(error instanceof ConnectionLostError))
    const [error] = await ended
    assert.ok(error === undefined || error instanceof EngineError)
    await tracking.catch(() => {})
  })
})
