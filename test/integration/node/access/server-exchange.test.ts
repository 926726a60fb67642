// The lists of servers that listeners send to their clients.

import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { connect } from '../../../../src/client.js'
import { type Cluster, joinCluster, startNode } from '../../../../src/index.js'
import { ListeningCluster } from '../../../support/access/listening-cluster.js'
import { NetworkClient, tokenHandshake } from '../../../support/access/network-client.js'
import { makeSecrets } from '../../../support/access/secrets.js'
import { STEADY_RING } from '../../../support/library/loopback.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

function awaitList(site: ListeningCluster, client: NetworkClient, servers: readonly object[]): Promise<void> {
  const seen = (): string => JSON.stringify(client.servers)
  return site.run(eventually(() => seen() === JSON.stringify(servers), seen))
}

describe('the server list that clients receive', () => {
  it('contains each advertised address, and keeps a node that has stopped', async t => {
    const site = await ListeningCluster.start(t, 4)
    const listen = (nodeId: number, advertise: string) => site.listen({}, nodeId, { ...site.secrets.listen, advertise })
    await listen(1, 'one:1')
    const client = await site.run(site.connect(site.secrets.app))
    await awaitList(site, client, [{ nodeId: 1, address: 'one:1' }, { nodeId: 2 }, { nodeId: 3 }, { nodeId: 4 }])
    const port = (await listen(2, 'two')).reading.address!.split(':')[1]
    await listen(3, 'none')
    const list = [{ nodeId: 1, address: 'one:1' }, { nodeId: 2, address: `two:${port}` }, { nodeId: 4 }]
    await awaitList(site, client, list)
    await site.cluster.kill(2)
    await site.cluster.advance(10_000)
    assert.deepEqual((await site.run(site.connect(site.secrets.app))).servers, list)
    await site.cluster.restart(2)
    await listen(2, 'moved:2')
    await awaitList(site, client, list.with(1, { nodeId: 2, address: 'moved:2' }))
  })

  it('is not sent by a server without a majority', async t => {
    const site = await ListeningCluster.start(t, 3)
    await site.listen({}, 1, { ...site.secrets.listen, advertise: 'one:1' })
    const list = [{ nodeId: 1, address: 'one:1' }, { nodeId: 2 }, { nodeId: 3 }]
    await awaitList(site, await site.run(site.connect(site.secrets.admin)), list)
    await site.cluster.partition([1], [2, 3])
    await site.cluster.advance(10_000)
    const client = await site.run(site.connect(site.secrets.admin))
    assert.equal(client.servers, undefined)
    await site.cluster.heal()
    await awaitList(site, client, list)
  })

  it("is updated when nodes join, get a certificate late, or replace the client's original server", {
    skip: unless('loopback network'),
  }, async t => {
    const { folder, log } = await ListeningCluster.start(t)
    const [secrets, late] = [makeSecrets(join(folder, 'first')), makeSecrets(join(folder, 'late'), ['127.0.0.2'])]
    const port = await freePort()
    const nodes: Cluster[] = []
    t.after(() => Promise.all(nodes.map(node => node.close())))
    const optionsOf = (host: string) => ({
      encryption: { keyFile: secrets.ringKeyFile },
      engine: 'dgram' as const,
      memoryOnly: true,
      listen: { ...secrets.listen, address: `${host}:0` },
      log: ({ message }: { message: string }) => log.push(message),
    })
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port, ...STEADY_RING }
    nodes.push(await startNode({ config, ...optionsOf('127.0.0.1') }))
    const ca = secrets.ca + late.ca
    await using client = await connect({ servers: nodes[0]!.listenAddress!, token: secrets.app.token, ca })
    await client.map('m').increment('n')
    const observer = new NetworkClient(nodes[0]!.listenAddress!, ca, tokenHandshake(secrets.app.token))
    nodes.push(await joinCluster({ member: '127.0.0.1', address: '127.0.0.2', port, ...optionsOf('127.0.0.2') }))
    const [first, second] = nodes as [Cluster, Cluster]
    await eventually(() => log.some(line => line.startsWith('Clients cannot learn of this server')))
    for (const name of ['server.crt', 'server.key'])
      copyFileSync(join(late.listen.secretsDir, name), join(secrets.listen.secretsDir, name))
    await eventually(() => JSON.stringify(observer.servers).includes(second.listenAddress!))
    await second.ready()
    await second.removeNode(first.nodeId)
    await eventually(() => client.server === second.listenAddress)
    assert.equal(await client.map('m').increment('n'), 2)
    const latest = new NetworkClient(second.listenAddress!, ca, tokenHandshake(secrets.app.token))
    await eventually(() => JSON.stringify(latest.servers) === `[{"nodeId":2,"address":"${second.listenAddress}"}]`)
  })
})
