// Agents with a real component on the fake ring. Their lease is longer than the test may take.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { AmfAgent } from '../../../../../src/library/availability/agent/agent.js'
import { amfServiceOf } from '../../../../../src/library/availability/agent/manager-service.js'
import { RING_TIMER_KEYS, SLOW_NODES_KEY } from '../../../../../src/library/core/ring-change-time.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { fakeCluster, quiesce } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../../support/library/listed-nodes.js'

const NODE = `removed${process.pid}`
const MODEL = readModel(`service = s {\nnodes = ${NODE}\ncomponent = a {\nrun = /bin/sleep 1000\n}\n}`)
const SETTINGS = {
  [`${RING_TIMER_KEYS}token`]: 60_000,
  [`${RING_TIMER_KEYS}consensus`]: 60_000,
  [SLOW_NODES_KEY]: 'yes',
}

describe('an agent whose node is removed as slow', { timeout: 100_000 }, () => {
  it('keeps its component running', async t => {
    const cpg = new FakeCpg()
    const until = async (isDone: () => unknown) => {
      for (await quiesce(cpg); !isDone(); await quiesce(cpg)) await pause(5)
    }
    const clusters = [1, 2, 3].map(nodeId => fakeCluster(cpg, nodeId).cluster)
    for (const cluster of clusters) new ListedNodesMap({ 1: 'yes', 2: 'yes', 3: 'yes' }).serve(cluster, SETTINGS)
    cpg.reconfigure([[1, 2, 3]])
    for (const cluster of clusters) amfServiceOf(cluster).load(MODEL)
    const service = amfServiceOf(clusters[0]!)
    const agent = new AmfAgent(clusters[0]!, NODE, () => assert.fail())
    t.after(async () => {
      const closed = t.mock.fn()
      agent.close().then(closed)
      await until(() => closed.mock.callCount())
    })
    await until(() => [...(agent.manager.state?.parts.values() ?? [])].some(({ state }) => state === 'active'))
    cpg.reconfigure([[1], [2, 3]])
    await until(() => !service.isActive)
    const { mock } = t.mock.method(agent, 'submit')
    cpg.reconfigure([[1, 2, 3]])
    await until(() => service.isActive && mock.callCount() > 0)
    // An agent that has stopped its components joins again, and sends no heartbeat before that.
    assert.equal(mock.calls[0]!.arguments[0].do, 'alive')
    assert.ok(agent.manager.hasJoined(service.self))
  })
})
