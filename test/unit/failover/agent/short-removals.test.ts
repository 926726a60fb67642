// Agents with a real component on the fake ring. Their lease is longer than the test may take.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { RING_TIMER_KEYS, SLOW_NODES_KEY } from '../../../../src/connection/core/ring-change-time.js'
import { AmfAgent } from '../../../../src/failover/agent/agent.js'
import { NodeComponents } from '../../../../src/failover/agent/components/node-components.js'
import { NodeLease } from '../../../../src/failover/agent/leases/lease.js'
import { amfServiceOf } from '../../../../src/failover/agent/manager-service.js'
import { hostClock } from '../../../../src/failover/agent/processes/host-clock.js'
import { AGENT_CLOSE_MS } from '../../../../src/failover/manager/times.js'
import { EXPLAIN_SICK } from '../../../../src/runtime/observe/keys.js'
import { readModel } from '../../../support/availability/amf-models.js'
import { fakeCluster, quiesce } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../support/library/listed-nodes.js'

const NODE = `removed${process.pid}`
const MODEL = readModel(`service = s {\nnodes = ${NODE}\ncomponent = a {\nrun = /bin/sleep 1000\n}\n}`)
const SETTINGS = {
  [`${RING_TIMER_KEYS}token`]: 60_000,
  [`${RING_TIMER_KEYS}consensus`]: 60_000,
  [SLOW_NODES_KEY]: 'yes',
}

async function activeAgent(t: TestContext, settings = SETTINGS) {
  const cpg = new FakeCpg()
  const until = async (isDone: () => unknown) => {
    for (await quiesce(cpg); !isDone(); await quiesce(cpg)) await pause(5)
  }
  const clusters = [1, 2, 3].map(nodeId => fakeCluster(cpg, nodeId).cluster)
  for (const cluster of clusters) new ListedNodesMap({ 1: 'yes', 2: 'yes', 3: 'yes' }).serve(cluster, settings)
  cpg.reconfigure([[1, 2, 3]])
  for (const cluster of clusters) amfServiceOf(cluster).load(MODEL)
  const service = amfServiceOf(clusters[0]!)
  const agent = new AmfAgent(amfServiceOf(clusters[0]!), NODE, () => assert.fail())
  t.after(async () => {
    const closed = t.mock.fn()
    agent.close().then(closed)
    await until(() => closed.mock.callCount())
  })
  await until(() => [...(agent.manager.state?.parts.values() ?? [])].some(({ state }) => state === 'active'))
  return { cpg, until, service, agent, cluster: clusters[0]! }
}

async function removedAgent(t: TestContext) {
  const active = await activeAgent(t)
  active.cpg.reconfigure([[1], [2, 3]])
  await active.until(() => !active.service.isActive)
  return active
}

describe('an agent whose node is removed from the ring for being slow', { timeout: 240_000 }, () => {
  it('keeps its component running', async t => {
    // An agent that only waits for a majority would then stop at once.
    t.mock.getter(NodeLease.prototype, 'remainingMs', () => 0)
    const { cpg, until, service, agent } = await activeAgent(t)
    const endAll = t.mock.method(NodeComponents.prototype, 'endAll')
    cpg.reconfigure([[1], [2, 3]])
    await until(() => !service.isActive)
    const { mock } = t.mock.method(agent, 'submit')
    cpg.reconfigure([[1, 2, 3]])
    await until(() => service.isActive && mock.callCount() > 0)
    assert.equal(endAll.mock.callCount(), 0)
    // An agent that has stopped its components joins again, and sends no heartbeat before that.
    assert.equal(mock.calls[0]!.arguments[0].do, 'alive')
    assert.ok(agent.manager.hasJoined(service.self))
  })

  it('reports exclusion from the ring, not a failure of the other nodes, as the reason why it is blocked', async t => {
    const { cpg, until, service, cluster } = await removedAgent(t)
    const keptOut = [{ nodeId: 1, cause: 'unknown', waitMs: 4000 }]
    t.mock.method(cluster.replicaStats, 'get', async (key: string) =>
      key === EXPLAIN_SICK ? { type: 'str', value: JSON.stringify({ localNodeId: 1, sick: [], keptOut }) } : undefined,
    )
    cluster.emit('ring', { type: 'ring', ring: cluster.ring, members: [1] })
    const reason = () => service.replica.driver?.algorithm.blockingReason?.text
    await until(() => reason()?.startsWith('this node is kept out until it has answered steadily for 4'))
    keptOut.pop()
    await until(() => reason()?.endsWith('start or reconnect nodes 2 3'))
    cpg.reconfigure([[1, 2, 3]])
  })

  it('logs why its shutdown is waiting, and waits no longer than its lease', { timeout: AGENT_CLOSE_MS }, async t => {
    const begin = t.mock.method(NodeLease.prototype, 'begin')
    const { until, agent } = await removedAgent(t)
    const warn = t.mock.method(agent, 'warn')
    t.mock.method(agent, 'submit', () => new Promise(() => {}))
    const closed = t.mock.fn()
    agent.close().then(closed)
    assert.match(warn.mock.calls[0]!.arguments[0], /shutdown is delayed until this node has a majority again/)
    const lease = begin.mock.calls[0]!.this as NodeLease
    lease.begin(hostClock() - 1_000_000)
    await until(() => closed.mock.callCount())
    assert.match(
      warn.mock.calls[1]!.arguments[0],
      /all components are being stopped. Commits are blocked: .* nodes 2 3/,
    )
  })
})

describe('an agent that loses the majority', { timeout: 240_000 }, () => {
  it('stops its components before its lease expires, unless it joins another majority', async t => {
    const { cpg, until, service, agent } = await activeAgent(t, { ...SETTINGS, [SLOW_NODES_KEY]: 'no' })
    const { mock } = t.mock.method(NodeComponents.prototype, 'endAll')
    const formRing = async (...nodes: number[]): Promise<void> => {
      cpg.reconfigure([nodes])
      await until(() => service.isActive === (nodes.includes(1) && nodes.length > 1))
    }
    for (const nodes of [[1, 2], [1, 3], [1], [1, 2]]) await formRing(...nodes)
    assert.equal(mock.callCount(), 0)
    assert.ok(agent.manager.hasJoined(service.self))

    // This majority drops the agent.
    await formRing(2, 3)
    await formRing(1, 2, 3)
    await until(() => mock.callCount() > 0 && agent.manager.hasJoined(service.self))

    mock.resetCalls()
    const warn = t.mock.method(agent, 'warn')
    t.mock.getter(NodeLease.prototype, 'remainingMs', () => 4)
    await formRing(1)
    await until(() => mock.callCount() > 0)
    assert.equal(warn.mock.callCount(), 0)
  })
})
