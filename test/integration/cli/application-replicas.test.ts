// The tools, the status page and `removeNode` with the replicas of an application, on real embedded nodes.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { explain } from '../../../src/cli/explain.js'
import { servicesTool } from '../../../src/cli/services.js'
import { type Cluster, type ReplicaOptions, replicate } from '../../../src/index.js'
import { ClientListener } from '../../../src/node/access/listener.js'
import { makeSecrets } from '../../support/access/secrets.js'
import { addressed, changingCluster, KEY } from '../../support/library/changing-cluster.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { runTool } from '../../support/tools/run-tool.js'

const machine = () => ({ apply() {}, snapshot: () => '', restore() {} })

async function start(t: TestContext, ...ids: number[]) {
  const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
  const nodes = await site.found(...ids)
  const secrets = makeSecrets(join(site.volume('admin'), 'secrets'))
  await ClientListener.start(nodes[0], secrets.listen)
  const target = ['--credential-file', secrets.admin.file, '--server', nodes[0].listenAddress!]
  return {
    site,
    nodes,
    services: (...args: string[]) => runTool(servicesTool, [...args, ...target]),
    health: (...args: string[]) => runTool(explain, ['health', ...args, ...target]),
  }
}

async function open(nodes: readonly Cluster[], name: string, options?: ReplicaOptions) {
  const replicas = await Promise.all(nodes.map(node => replicate(node, name, machine(), options)))
  await replicas[0]!.submit('A1')
  await Promise.all(nodes.map(node => node.ready({ waitMs: 60_000 })))
  return replicas
}

describe("an application's replicas on real nodes", { skip: unless('loopback network'), timeout: 180_000 }, () => {
  it('count for the tools in the process of the server, and are named elsewhere', async t => {
    const { nodes, services, health } = await start(t, 1, 2, 3)
    const seats = await open(nodes, 'seats')
    await open(nodes.slice(1), 'rooms')
    const note = /the replica 'rooms' is not covered, because .* nodes 2 3/
    const ready = await services('--ready')
    assert.deepEqual([ready.exit, ready.stdout], ['0', 'ready\n'])
    assert.match(ready.stderr, note)
    const [stop, recovery] = [await health('--without', '2'), await services('--force-recovery')]
    assert.deepEqual([stop.exit, recovery.exit], ['3', '0'])
    assert.match(stop.stdout, note)
    assert.match(recovery.stderr, note)

    await seats[2]!.close()
    assert.match((await services('--ready', '--timeout', '0')).stderr, /replica:seats: node 3 must store/)
    assert.equal((await health('--without', '2')).exit, '2')
  })

  it('are healthy after a restart, although no built-in service is in use', async t => {
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY } })
    for (const run of ['first', 'second']) {
      const node = await site.start(1, addressed(1))
      await open([node], 'seats')
      assert.match((await node.health.explain('health')).text, /^OK: .*replica:seats is ready/, run)
      await node.close()
    }
  })

  it('are listed for the status page, with their problems', async t => {
    const address = `127.0.0.1:${await freePort()}`
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, status: { address } })
    const node = await site.start(1, addressed(1))
    await open([node], 'seats')
    const membersChanged = () => assert.fail('no rooms')
    const rooms = await replicate(node, 'rooms', { ...machine(), membersChanged })
    await eventually('the failure', () => rooms.state === 'closed')
    const { replicas } = (await (await fetch(`http://${address}/usage.json`)).json()) as { replicas: object[] }
    assert.match(JSON.stringify(replicas[0]), /"name":"rooms","isReady":false,"problem":"it has stopped: /)
    assert.doesNotMatch(JSON.stringify(replicas), /no rooms/)
    assert.deepEqual(replicas[1], { name: 'seats', isReady: true, isDurable: true, index: 1, lag: 0, voters: [1] })
  })

  it('refuse the removal of a node that they need, and lose the voter in another', async t => {
    const { site, nodes, services } = await start(t, 1, 2, 3)
    const [one] = nodes
    const seats = await open(nodes, 'seats')
    await open(nodes.slice(1), 'rooms')
    await seats[2]!.close()
    await assert.rejects(one.removeNode(2), { applied: 'no', message: /'seats' has no majority without node 2/ })
    const removal = await services('node', 'remove', '3')
    assert.equal(removal.exit, '0')
    assert.match(removal.stderr, /the replica 'rooms' is not covered/)
    assert.deepEqual(seats[0]!.voters, [1, 2])
    assert.ok(site.lines.some(line => /^1: In the removal of node 3, the replica 'rooms' is not covered/.test(line)))
  })

  it('lose the vote of a running node that has none in the services, when it is removed', async t => {
    const { site, nodes } = await start(t, 1, 2, 3)
    const [seats] = await open(nodes, 'seats')
    const four = await site.join(4, { sharedState: false })
    await open([four], 'seats')
    assert.deepEqual(seats!.voters, [1, 2, 3, 4])
    await nodes[0].removeNode(4, { waitMs: 30_000 })
    assert.deepEqual(seats!.voters, [1, 2, 3])
  })

  it('do not hold up a removal while they disagree on following the node list', async t => {
    const { nodes } = await start(t, 1, 2, 3)
    const [one, two, three] = nodes
    const fixed = { followConfiguration: false }
    const [[seats]] = await Promise.all([open([one], 'seats'), open([two, three], 'seats', fixed)])
    await one.removeNode(3, { waitMs: 30_000 })
    assert.deepEqual(seats!.voters, [1, 2, 3])
  })
})
