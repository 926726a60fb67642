// A client of an embedded node, over real sockets.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, afterEach, describe, it } from 'node:test'
import { parseServerAddress, resolveServer } from '../../../src/client/addresses.js'
import { openCallClient } from '../../../src/client/connector.js'
import { type ClientOptions, type ClusterClient, type Coordinator, connect } from '../../../src/client.js'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import { sessionsOf } from '../../../src/coordination/sessions/session-list.js'
import { type Cluster, restoreBackup, type StartOptions, startNode } from '../../../src/index.js'
import { ClientListener } from '../../../src/node/access/listener.js'
import { usageOf } from '../../../src/node/operations/usage/reading.js'
import { createTestCluster } from '../../../src/testing.js'
import { makeSecrets } from '../../support/access/secrets.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'

const folder = newStateFolder('corosync-client-')
const secrets = makeSecrets(join(folder, 'secrets'))
const port = await freePort()
const address = `127.0.0.1:${port}`
const NODE: StartOptions = {
  config: { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port },
  encryption: { keyFile: secrets.ringKeyFile },
  engine: 'dgram',
  listen: { ...secrets.listen, address },
  log: () => {},
}
const nodes: Cluster[] = []
const clients: ClusterClient[] = []

async function start(options: Partial<StartOptions> = {}): Promise<Cluster> {
  nodes.push(await startNode({ ...NODE, memoryOnly: options.stateDir === undefined, ...options }))
  return nodes.at(-1)!
}

async function open(options: ClientOptions = {}): Promise<ClusterClient> {
  clients.push(await connect({ servers: address, credentialFile: secrets.app.file, log: () => {}, ...options }))
  return clients.at(-1)!
}

afterEach(async () => {
  for (const each of [...clients.splice(0), ...nodes.splice(0)]) await each.close()
})
after(() => rmSync(folder, { recursive: true }))

describe('the Coordinator interface', () => {
  async function watchBriefly(coordinator: Coordinator): Promise<AsyncIterable<unknown>[]> {
    const channel = await coordinator.channel<number>('c')
    await using events = await channel.subscribe()
    await using changes = await coordinator.map<number>('m').watch()
    await using leaders = await coordinator.followLeader('e')
    return [events, changes, leaders]
  }

  async function use(coordinator: Coordinator): Promise<void> {
    // Each loop ends only if its watch has stopped.
    for (const watch of await watchBriefly(coordinator)) for await (const _ of watch);
    await using _outlastsClose = await coordinator.map('m').watch()
    await coordinator.close()
  }

  it('is implemented by a client, an embedded node and a test node, and `await using` stops its watches', async () => {
    const node = await start()
    await use(await open())
    await use(node)
    await using cluster = await createTestCluster({ nodes: 1 })
    await cluster.advanceUntil(use(cluster.node(1)))
  })
})

describe('connect() of the network client', () => {
  it('rejects a wrong token, a wrong CA, a lease above the maximum, and TCP without TLS', async () => {
    await start()
    await assert.rejects(open({ token: 'wrong' }), { code: 'CS_ERR_ACCESS', message: /unknown or revoked/ })
    const { ca } = makeSecrets(join(folder, 'other'))
    await assert.rejects(open({ ca }), { code: 'CS_ERR_SECURITY', message: /127.0.0.1:\d+: .*certificate/ })
    await assert.rejects(open({ leaseMs: 30_001 }), /leaseMs is 30001, but .* allows at most 30000/)
    await assert.rejects(open({ servers: `tcp://${address}` }), /this port requires TLS/)
    await open({ leaseMs: 30_000 })
  })

  it('verifies TLS certificates against the host name, for each of its addresses', async () => {
    const named = makeSecrets(join(folder, 'named'), ['coord'])
    await start({ listen: { ...named.listen, address } })
    const greet = async (name: string) => {
      const [server] = await resolveServer(parseServerAddress(`${name}:${port}`), async () => ['127.0.0.1'])
      const client = openCallClient(server!, { ca: named.ca, token: named.app.token })
      await client.ready.finally(() => client.close())
    }
    await greet('coord')
    await assert.rejects(greet('other'), /certificate was rejected/)
  })

  it('names TLS as the cause of the failure if only the client uses TLS', async () => {
    await start({ listen: { address, credentialsFile: join(secrets.listen.secretsDir, 'credentials.json') } })
    await assert.rejects(open(), { code: 'CS_ERR_SECURITY', message: /does not use TLS.*tcp:\/\// })
    assert.equal(await (await open({ servers: `tcp://${address}` })).map('m').increment('n'), 1)
  })

  it('waits for a server that starts late, while another server does not respond', async t => {
    const other = await freePort()
    const silent = createServer(socket => socket.on('error', () => {}).resume()).listen(other, '127.0.0.1')
    const early = createServer(socket => socket.destroy()).listen(port, '127.0.0.1')
    for (const server of [silent, early]) t.after(() => server.close())
    const opening = open({ servers: [`127.0.0.1:${other}`, address] })
    await Promise.all([once(silent, 'connection'), once(early, 'connection')])
    await once(early.close(), 'close')
    await start()
    assert.equal((await opening).server, address)
  })

  it('names the failure of each server when it times out', async () => {
    // A slow machine may need longer to try both.
    let timeoutMs = 25
    await eventually(async () => {
      timeoutMs *= 2
      const error = await open({ servers: [address, `tcp://${address}`], timeoutMs }).catch(each => each)
      assert.equal(error.name, 'WaitTimeoutError')
      return /within \d+ ms: 127.0.0.1:\d+, tcp:.*: ECONNREFUSED/.test(error.message)
    })
    const signal = AbortSignal.timeout(50)
    await assert.rejects(open({ servers: [address], timeoutMs: Infinity, signal }), { name: 'TimeoutError' })
  })
})

describe('the session of a network client', () => {
  it('is notified immediately that lock grants are paused', async () => {
    const node = await start()
    await eventually(async () => /^corosync_lock_grant_pause_seconds [1-9].*/m.test(await node.health.metrics()))
    await eventually(async () => (await node.health.readiness()).isOk)
    const client = await open()
    const paused = { name: 'WaitTimeoutError', message: /^no lock is granted .* in at most \d+ s$/ }
    await assert.rejects(client.lock('l', { waitMs: 0 }), paused)
    await assert.rejects(client.elect('l', { waitMs: 0, value: 1 }), paused)
  })

  it('is shown as a waiter on the status page while lock grants are paused', async () => {
    const node = await start()
    const client = await open()
    for (const claim of [client.lock('l'), client.elect('e', { value: 1 })]) claim.catch(() => {})
    let usage = usageOf(node)
    await eventually(() => {
      usage = usageOf(node)
      return usage.elections?.rows[0]?.waiterCount === 1 && usage.locks?.rows.length === 1
    })
    const { counts, locks } = usage
    const { name, holderCount, waiters } = locks!.rows[0]!
    assert.deepEqual([counts?.lock_waiters, name, holderCount, waiters[0]?.hasSession], [1, 'l', 0, true])
  })

  it('picks up changes to the servers and the CA in its credential file', async () => {
    const credentialFile = join(folder, 'changing.json')
    const write = (servers: unknown, ca: string): void =>
      writeFileSync(credentialFile, JSON.stringify({ token: secrets.app.token, servers, ca }))
    const node = await start()
    write(address, secrets.ca)
    const client = await open({ servers: undefined, credentialFile })
    writeFileSync(credentialFile, '{')
    await node.close()
    const { listen, ca } = makeSecrets(join(folder, 'next'))
    const { listenAddress } = await start({
      listen: { ...listen, credentialsFile: join(secrets.listen.secretsDir, 'credentials.json') },
    })
    write(listenAddress, ca)
    assert.equal(await client.map('m').increment('n'), 1)
  })

  it('is refused with an explanation while the server reports a feature level below 8', async t => {
    const node = await start()
    await node.map('m').set('n', 1)
    const level = t.mock.getter(mapsOf(node).replica, 'level', () => 7)
    const client = await open()
    const refusal = {
      code: 'CS_ERR_NOT_SUPPORTED',
      applied: 'no',
      message: /below feature level 8.*--finalize-upgrade/,
    }
    for (let attempt = 0; attempt < 2; attempt++) await assert.rejects(client.map('m').increment('n'), refusal)
    assert.equal(await client.map('m').get('n'), 1)
    level.mock.restore()
    assert.equal(await client.map('m').increment('n'), 2)
  })

  it('ends when a backup is restored, which releases its resources', async () => {
    const [backup, stateDir] = [join(folder, 'backup'), join(folder, 'restored')]
    const node = await start()
    const client = await open()
    const expired: string[] = []
    client.on('sessionExpired', ({ service }) => expired.push(service))
    const [map, queue] = [client.map('m'), client.queue('q')]
    await Promise.all([map.set('n', 1), map.set('own', 1, { ephemeral: true }), queue.put('job')])
    const job = await queue.take()
    await node.backup(backup)
    await node.close()
    mkdirSync(stateDir)
    await restoreBackup(backup, { ...NODE, stateDir })
    const restored = await start({ stateDir })
    await eventually(() => expired.length === 2)
    assert.deepEqual(sessionsOf(restored), [])
    assert.ok(job.signal.aborted)
    assert.equal(await map.get('own'), undefined)
    assert.equal(await map.increment('n'), 2)
    assert.equal((await queue.take()).value, 'job')
  })
})

describe('a channel subscription of a network client', () => {
  it('reports a gap after a reconnection, on the next event that passes its filter', async t => {
    const stateDir = join(folder, 'channels')
    mkdirSync(stateDir)
    const node = await start({ stateDir })
    const channel = await (await open()).channel<string>('c')
    await channel.publish('retained', { retainMs: Number.POSITIVE_INFINITY })
    const onGap = t.mock.fn()
    const events = await channel.subscribe({ retained: true, onGap, filter: value => value !== 'filtered' })
    const seen: string[] = []
    for await (const { value, isAfterGap } of events) {
      if (seen.push(`${value} ${isAfterGap}`) === 3) break
      if (seen.length > 1) continue
      await node.close()
      await start({ stateDir })
      await eventually(() => onGap.mock.callCount() > 0)
      for (const each of ['filtered', 'first', 'second']) await channel.publish(each)
    }
    assert.deepEqual(seen, ['retained false', 'first true', 'second false'])
  })

  it('reports a gap after a membership change of the servers', async t => {
    const cluster = await createTestCluster()
    t.after(() => cluster.close())
    await ClientListener.start(cluster.node(1), NODE.listen!)
    const client = await open()
    const channel = await client.channel('c')
    const events = (await channel.subscribe())[Symbol.asyncIterator]()
    await channel.publish('before')
    await cluster.kill(3)
    await cluster.advanceUntil(
      cluster
        .node(2)
        .channel('c')
        .then(other => other.publish('after')),
    )
    for (const isAfterGap of [false, true]) assert.equal((await events.next()).value.isAfterGap, isAfterGap)
    await client.close()
  })
})
