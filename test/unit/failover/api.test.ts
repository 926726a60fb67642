// The client API of the availability manager, on a node of the fake ring.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { ServiceReplica } from '../../../src/coordination/service/service-replica.js'
import { ComponentProbes } from '../../../src/failover/agent/components/component-probes.js'
import { amfServiceOf } from '../../../src/failover/agent/manager-service.js'
import { V0_5_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { amfModel } from '../../support/availability/amf-models.js'
import { fakeCluster, runUntil, settled, turn } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'

const MODEL = amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] })

function oneNode() {
  const cpg = new FakeCpg()
  const { cluster } = fakeCluster(cpg, 1, { configured: [1] })
  cpg.reconfigure([[1]])
  return { cluster, ask: <Value>(promise: Promise<Value>) => settled(cpg, promise) }
}

describe('the API of the availability manager', { timeout: 240_000 }, () => {
  it('addresses entities by their shortest unambiguous name', async () => {
    const { cluster, ask } = oneNode()
    const availability = await ask(cluster.availability({ model: MODEL }))
    assert.equal(await ask(availability.lock('u1')), true)
    assert.equal(await ask(availability.lock('safSu=u1')), false)
    const { state } = await ask(amfServiceOf(cluster).sync())
    assert.deepEqual([...state!.admin], [['safSu=u1,safSg=g,safApp=a', 'locked']])
    assert.equal(await ask(availability.unlock('u1,g')), true)
  })

  it('picks the service if a service and its component have the same name', async () => {
    const { cluster, ask } = oneNode()
    const model = 'service = pg {\nnodes = n1 n2\ncomponent = pg {\nrun = /bin/true\n}\n}\n'
    const availability = await ask(cluster.availability({ model }))
    assert.match((await ask(availability.explain('pg')))[0]!, /^Instance pg has no active unit/)
    assert.match((await ask(availability.explain('pg,pg-n1')))[0]!, /^Component pg of pg-n1 /)
  })

  it('provides an overview and explanations', async () => {
    const { cluster, ask } = oneNode()
    const availability = await ask(cluster.availability({ model: MODEL }))
    const { applications, nodes } = await ask(availability.state())
    assert.deepEqual([nodes.length, applications[0]!.instances[0]!.assignment], [2, 'unassigned'])
    assert.match((await ask(availability.explain('u1')))[0]!, /^Unit u1 does not work: node n1 has no agent/)
    await assert.rejects(ask(availability.explain('u3')), { code: 'CS_ERR_NOT_EXIST' })
  })

  it('lists the valid targets when it rejects a command', async () => {
    const { cluster, ask } = oneNode()
    const before = await ask(cluster.availability())
    await assert.rejects(ask(before.lock('u1')), /no model has been loaded into the cluster/)
    const availability = await ask(cluster.availability({ model: MODEL }))
    await assert.rejects(ask(availability.lock('u3')), /there is no 'u3' for lock, which applies to .* u1 or u2 or w$/)
    await assert.rejects(ask(availability.swap('g')), /there is no 'g' for swap, which applies to w$/)
    await assert.rejects(
      ask(availability.restart('c')),
      /'c' is ambiguous: specify safAmfCluster=c or safComp=c,safSu=u1/,
    )
    await assert.rejects(ask(availability.unlockInstantiation('u1')), { code: 'CS_ERR_BAD_OPERATION' })
  })

  it('reads the model from a file or a string, and reports the location of errors', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-amf-'))
    const file = join(folder, 'amf.conf')
    const { cluster, ask } = oneNode()
    try {
      writeFileSync(file, '\ufeffsafAmfCluster = c {\r\n\tsafAmfNode = n1 {\r\n\tsaAmfNodeX = 1\r\n}\r\n}')
      await assert.rejects(cluster.availability({ model: file }), { message: /amf\.conf:3: unknown key: 'saAmfNodeX'/ })
      await assert.rejects(cluster.availability({ model: pathToFileURL(`${file}x`) }), /cannot be read: ENOENT/)
    } finally {
      rmSync(folder, { recursive: true })
    }
    await assert.rejects(cluster.availability({ model: 'safAmfCluster = c {' }), /the model:1: .* has no closing brace/)
    const availability = await ask(cluster.availability({ model: 'safAmfCluster = c {\nsafAmfNode = n1 {\n}\n}' }))
    assert.equal(await ask(availability.lock('n1')), true)
  })
  it('can act as the agent only of a node that the model lists', async () => {
    const { cluster, ask } = oneNode()
    const model = amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n2'], work: ['w'] })
    await assert.rejects(ask(cluster.availability({ node: 'n3', model: MODEL })), /no node 'n3' .* has n1 or n2/)
    assert.ok(await ask(cluster.availability({ model })))
    // The first model stays.
    await assert.rejects(ask(cluster.availability({ node: 'n1', model: MODEL })), /no node 'n1' .* has n2/)
    await ask(cluster.close())
  })

  it("does not report a node as settled (done starting up) before the node's agent has joined", async t => {
    const { cluster, ask } = oneNode()
    t.after(() => ask(cluster.close()))
    let finishProbe = () => {}
    const probing = new Promise(resolve => {
      finishProbe = () => resolve([])
    })
    t.mock.method(ComponentProbes.prototype, 'probe', () => probing)
    const model = 'safAmfCluster = c {\nsafAmfNode = n1 {\n}\n}'
    const availability = await ask(cluster.availability({ node: 'n1', model }))
    const isEarly = await ask(availability.settled('n1', { signal: AbortSignal.timeout(200) }))
    finishProbe()
    assert.deepEqual([isEarly, await ask(availability.settled('n1'))], [false, true])
    assert.ok((await ask(amfServiceOf(cluster).sync())).state!.nodes.get('safAmfNode=n1')!.owner)
  })

  it('refuses a changed model without a choice of fencing, and the key for that choice during an upgrade', async t => {
    const { cluster, ask } = oneNode()
    const model = (program: string) => ({
      services: [{ name: 's', nodes: ['n1'], components: [{ name: 'c', run: [program] }] }],
    })
    const availability = await ask(cluster.availability({ model: model('/a') }))
    assert.equal(await ask(availability.replaceModel(model('/a'))), false)
    for (const call of ['replaceModel', 'previewModel'] as const)
      await assert.rejects(ask<unknown>(availability[call](model('/b'))), /n1 has no fencing.*fencing: 'none'/)
    const level = t.mock.getter(ServiceReplica.prototype, 'level', () => V0_5_LEVEL)
    const log = t.mock.method(cluster.context, 'log', () => {})
    const declared = { ...model('/b'), fencing: 'none' } as const
    await assert.rejects(ask(availability.previewModel(model('/b'))), /n1 has no fencing/)
    assert.ok((await ask(availability.previewModel(declared))).isChanged)
    // The node has had an agent of 0.5.0, so this is an upgrade.
    amfServiceOf(cluster).manager.state!.nodes.get('safAmfNode=n1')!.lastNodeId = 1
    await assert.rejects(ask(availability.replaceModel(declared)), /with fencing = none is not available until/)
    assert.equal(await ask(availability.replaceModel(model('/b'))), true)
    assert.match(`${log.mock.calls.map(call => call.arguments)}`, /warning,.*n1 has no fencing.*upgrade/)
    level.mock.restore()
    assert.equal(await ask(availability.replaceModel(declared)), true)
  })

  it('replaces the model, and reports whether it changed', async () => {
    const { cluster, ask } = oneNode()
    const availability = await ask(cluster.availability({ model: MODEL }))
    assert.equal(await ask(availability.replaceModel(MODEL)), false)
    const other = amfModel({ group: 'saAmfSGRedundancyModel=nplusm', units: ['n1', 'n2'], work: ['w', 'v'] })
    assert.equal(await ask(availability.replaceModel(other)), true)
    assert.ok((await ask(amfServiceOf(cluster).sync())).catalog!.instances.has('safSi=v,safApp=a'))
  })

  it('makes a second agent of a node wait until the first has left', async () => {
    const cpg = new FakeCpg()
    const clusters = [1, 2].map(id => fakeCluster(cpg, id, { configured: [1, 2] }).cluster)
    cpg.reconfigure([[1, 2]])
    const lines: string[] = []
    for (const cluster of clusters) cluster.context.logger = ({ message }) => lines.push(message)
    const opening = clusters.map(cluster => cluster.availability({ node: 'n1', model: MODEL }))
    const agents = await settled(cpg, Promise.all(opening))
    const owner = () =>
      settled(cpg, amfServiceOf(clusters[0]!).sync()).then(({ state }) => state!.nodes.get('safAmfNode=n1')!.owner)
    await runUntil(cpg, () =>
      lines.some(line => /waiting to join, because process \d+ on node \d is the agent of/.test(line)),
    )
    const first = (await owner())!.nodeId
    await settled(cpg, agents[first - 1]!.close())
    while ((await owner())?.nodeId !== 3 - first) await turn(cpg)
    await settled(cpg, Promise.all(clusters.map(cluster => cluster.close())))
  })
})
