// Roles, prefixes and revocations, over TLS.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CALLS_GREETING } from '../../../../src/connection/call-protocol/client.js'
import { encodeCallMessage } from '../../../../src/connection/call-protocol/messages.js'
import type { CallTable } from '../../../../src/connection/call-protocol/session.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { encodeFrame } from '../../../../src/coordination/server-connection/server-frames.js'
import { ADDED_CREDENTIALS_MAX } from '../../../../src/node/access/credential-calls.js'
import { CredentialStore } from '../../../../src/node/access/credential-store.js'
import { CREDENTIAL_ROLES, createCredential } from '../../../../src/node/access/credentials.js'
import { LISTENER_CALLS } from '../../../../src/node/access/listener.js'
import { ACCESS_RULES } from '../../../../src/node/access/rules.js'
import { SA_BULK_CALLS } from '../../../../src/saforum/forwarding/bulk-calls.js'
import { SA_CALLS } from '../../../../src/saforum/server-functions/table.js'
import { ListeningCluster } from '../../../support/access/listening-cluster.js'
import { type NetworkClient, tokenHandshake } from '../../../support/access/network-client.js'

const words = (text: string): readonly string[] => text.split(/\s+/)
/** The calls that each role adds. This list is independent of the access table, and must name every call. */
const PERMITTED = {
  read: words(`more next stop lock.list election.list election.leader election.observe map.get map.has map.entries
    map.size map.page map.watch queue.info queue.deadLetters channel.open channel.subscribe service.attach service.sync
    service.heartbeat service.probe service.checkPosition
    service.holder service.entry service.retained service.list
    service.inUse node.status node.checkRestart session.list
    queue.counts queue.get`),
  write: words(`session.open session.resume session.renew session.keepAlive session.close map.clearPrefix
    lock.request lock.campaign map.mark queue.mark lock.publish
    lock.renew lock.release map.set map.swap map.delete map.clear map.increment map.transaction queue.put queue.clear
    queue.forgetDeduplicationIds queue.requeueDeadLetters queue.removeDeadLetters queue.request queue.renew
    queue.acknowledge queue.release queue.cancel channel.publish channel.clear retained.add retained.clear`),
  admin: words(`credential.add credential.list credential.revoke node.explain node.list node.add node.remove
    node.setAddress cluster.finalizeUpgrade cluster.forceRecovery backup.start backup.read session.end`),
}
const SOCKET_ONLY = [
  ...words(`service.submit service.acceptMemory lock.acquire election.campaign election.publish queue.take job.done
    job.fail job.putBack job.postpone lease lost mark renew`),
  ...Object.keys({ ...SA_CALLS, ...SA_BULK_CALLS }),
]
const ALL = Object.keys(LISTENER_CALLS)
const DENIED = { code: 'CS_ERR_ACCESS', applied: 'no' }
const NAME_ARGUMENTS = ['name', 'map', 'queue', 'channel']
const ARGUMENTS = { service: 'maps', name: 'a/x', map: 'a/x', queue: 'a/x', channel: 'a/x' }

function add(admin: NetworkClient, name: string, role: string, prefix?: string): Promise<{ token: string }> {
  return admin.call('credential.add', { name, role, prefix })
}

async function names(client: NetworkClient, call: string, list: string, args = {}): Promise<readonly string[]> {
  return (await client.call<Record<string, { name: string }[]>>(call, args))[list]!.map(({ name }) => name)
}

describe('every call of the client protocol', () => {
  it('has an access rule, or is restricted to the local socket', () => {
    assert.deepEqual([...Object.values(PERMITTED).flat(), ...SOCKET_ONLY].sort(), ALL.toSorted())
    assert.deepEqual(Object.keys(ACCESS_RULES).sort(), Object.values(PERMITTED).flat().sort())
  })

  it('reaches its handler only with the required role, never with a missing, wrong or revoked credential', async t => {
    const site = await ListeningCluster.start(t)
    const reached: string[] = []
    const table: CallTable = Object.fromEntries(
      ALL.map(name => [name, (args, call) => (args.map ? reached.push(name) : LISTENER_CALLS[name]!(args, call))]),
    )
    await site.listen({ table })
    const admin = await site.connect(site.secrets.admin)
    const permitted: string[] = []
    for (const role of CREDENTIAL_ROLES) {
      permitted.push(...PERMITTED[role])
      const client = await site.connect(await add(admin, `a-${role}`, role))
      const attempt = (name: string): Promise<unknown> =>
        permitted.includes(name)
          ? client.call(name, ARGUMENTS)
          : assert.rejects(client.call(name, ARGUMENTS), DENIED, name)
      await Promise.all(ALL.map(attempt))
      assert.deepEqual(reached.splice(0).sort(), permitted.sort())
    }
    const revoked = await add(admin, 'former', 'admin')
    const stubborn = await site.connect(revoked)
    stubborn.socket.pause()
    await site.run(admin.call('credential.revoke', { name: 'former' }))
    const requests = Buffer.concat(ALL.map((call, id) => encodeCallMessage({ id, call, args: ARGUMENTS })))
    stubborn.socket.resume().write(requests)
    await stubborn.closed
    for (const handshake of [CALLS_GREETING, tokenHandshake('wrong'), tokenHandshake(revoked.token)]) {
      await assert.rejects(site.dial(Buffer.concat([handshake, requests])).next('hello'))
      await assert.rejects(site.dial(Buffer.concat([handshake, encodeCallMessage({})])).next('hello'), {
        code: DENIED.code,
      })
    }
    assert.deepEqual(reached, [])
    assert(!site.log.some(line => line.includes('cst_')))
    assert(site.log.filter(line => line.includes('may not call')).length < 10)
  })

  it("refuses internal names, and names outside the credential's prefix, in every argument", async t => {
    const site = await ListeningCluster.start(t)
    await site.listen()
    const admin = await site.connect(site.secrets.admin)
    const limited = await site.connect(await add(admin, 'a', 'write', 'a/'))
    for (const call of [...PERMITTED.read, ...PERMITTED.write]) {
      const { scope } = ACCESS_RULES[call]!
      const valid = NAME_ARGUMENTS.includes(scope) ? { [scope]: 'a/x' } : {}
      for (const argument of NAME_ARGUMENTS) {
        await assert.rejects(
          limited.call(call, { ...valid, [argument]: 'b/x' }),
          /not start with 'a\/'|Unknown option/,
          call,
        )
        await assert.rejects(
          admin.call(call, { ...valid, [argument]: 'corosync-ts/nodes' }),
          /internal|Unknown option/,
          call,
        )
      }
    }
    await assert.rejects(limited.call('map.clear', { map: ['a/x'] }), DENIED)
    for (const service of ['amf', 'sa locks']) await assert.rejects(admin.call('service.list', { service }), DENIED)
    admin.socket.write(encodeFrame({ kind: 'backup', services: ['maps'] }))
    assert.match((await admin.closed).message, /its tag is not 64/)
  })
})

describe('a credential that is restricted to a name prefix', () => {
  it('lists only the names and credentials under its prefix, and cannot widen its rights', async t => {
    const site = await ListeningCluster.start(t)
    await site.listen()
    const node = site.cluster.node(1)
    for (const name of ['b/x', 'a/x']) {
      await Promise.all([node.lock(name), node.elect(name), node.map(name).set('k', 1), node.queue(name).put(1)])
      await (await node.channel(name)).publish(1, { retainMs: 60_000 })
    }
    const admin = await site.connect(site.secrets.admin)
    const limited = await site.connect(await add(admin, 'a', 'admin', 'a/'))
    for (const call of ['lock.list', 'election.list']) assert.deepEqual(await names(limited, call, 'locks'), ['a/x'])
    for (const service of ['locks', 'maps', 'queues', 'events']) {
      assert.deepEqual(await names(limited, 'service.list', service, { service }), ['a/x'])
      assert.deepEqual((await names(admin, 'service.list', service, { service })).toSorted(), ['a/x', 'b/x'])
    }
    for (const prefix of ['', 'a', 'b/']) await assert.rejects(add(limited, 'wider', 'read', prefix), DENIED)
    await add(limited, 'inherited', 'read')
    assert.deepEqual(await names(limited, 'credential.list', 'credentials'), ['a', 'inherited'])
    await assert.rejects(site.run(limited.call('credential.revoke', { name: 'app' })), { code: 'CS_ERR_NOT_EXIST' })
    await assert.rejects(limited.call('credential.revoke', { name: 'a' }), /cannot revoke itself/)
    await assert.rejects(add(admin, 'app', 'read'), { code: 'CS_ERR_EXIST' })
    assert.doesNotMatch(JSON.stringify(await admin.call('credential.list')), /sha256|token/)

    const credentials = Array.from(
      { length: ADDED_CREDENTIALS_MAX },
      (_, i) => createCredential({ name: `${i}`, role: 'read', prefix: '' }).credential,
    )
    await CredentialStore.of(node).change(() => ({ credentials, revoked: [] }))
    await assert.rejects(add(admin, 'more', 'read'), { code: 'CS_ERR_NO_RESOURCES' })
  })
})

describe('the revocation of a credential', () => {
  const localRead = { map: 'm', key: 'k', local: true }

  it('applies on every server, including one that is partitioned and restarts', async t => {
    const site = await ListeningCluster.start(t, 3)
    const { cluster, secrets } = site
    const table = { ...LISTENER_CALLS, repair: () => ({}) }
    const rules = { ...ACCESS_RULES, repair: { role: 'admin', scope: 'cluster', worksWithoutMajority: true } as const }
    for (const nodeId of [1, 2, 3]) await site.listen({ table, rules }, nodeId)
    const successor = await add(await site.connect(secrets.admin), 'successor', 'admin')
    const admin = await site.connect(successor)
    await assert.rejects((await site.connect(await add(admin, 'a', 'admin', 'a/'), 2)).call('repair'), DENIED)
    const [near, far] = [await site.connect(secrets.app, 2), await site.connect(secrets.app, 3)]
    await site.run(admin.call('credential.revoke', { name: 'admin' }))
    await cluster.partition([3])

    const revoking = admin.call('credential.revoke', { name: 'app' })
    assert.match((await near.closed).message, /'app' was revoked/)
    await site.run(revoking)
    const unconfirmed = {
      code: 'CS_ERR_TRY_AGAIN',
      message: /^not in a majority: (?!.*(credential|no quorum|applied))/,
    }
    await assert.rejects(site.run(far.call('map.get', localRead)), unconfirmed)
    await assert.rejects(site.run(site.connect(secrets.app, 3)), unconfirmed)
    const rescuer = await site.run(site.connect(successor, 3))
    await rescuer.call('repair')
    await assert.rejects(site.run(rescuer.call('map.get', localRead)), unconfirmed)

    await cluster.kill(3)
    await cluster.restart(3)
    await site.listen({}, 3)
    await assert.rejects(site.run(site.connect(secrets.admin, 3)), unconfirmed)
    await site.run(site.connect(successor, 3))
    await cluster.heal()
    await assert.rejects(site.run(site.connect(secrets.app, 3)), { code: 'CS_ERR_ACCESS' })
  })

  it('is checked with one shared read for clients that connect together with known credentials', async t => {
    const site = await ListeningCluster.start(t)
    await site.listen()
    await site.connect(site.secrets.app)
    const { mock } = t.mock.method(CredentialStore.of(site.cluster.node(1)), 'confirm')
    await site.connect(site.secrets.app)
    assert.equal(mock.callCount(), 0)
    await assert.rejects(site.connect({ token: 'unknown' }), { code: 'CS_ERR_ACCESS' })
    assert.equal(mock.callCount(), 1)
  })

  it('is assumed to be possible if the credential list is unreadable, so client calls fail', async t => {
    const site = await ListeningCluster.start(t)
    await site.listen()
    const client = await site.connect(site.secrets.app)
    await site.cluster.node(1).map('corosync-ts/credentials').set('list', 1)
    await assert.rejects(client.call('map.get', localRead), /cannot check credentials: .*invalid entry/)
  })

  it("is checked before a client's calls run, and the calls wait in order for that check", async t => {
    const site = await ListeningCluster.start(t)
    await site.listen()
    const client = await site.connect(site.secrets.app)
    const { replica } = mapsOf(site.cluster.node(1))
    const sync = replica.sync.bind(replica)
    t.mock.method(replica, 'sync', () => site.cluster.sleep(3000).then(() => sync()))
    await site.cluster.advance(2500)
    const counts = Array.from({ length: 300 }, (_, i) => ({ count: i + 1 }))
    const calls = Promise.all(counts.map(() => client.call('map.increment', { map: 'm', key: 'k' })))
    await client.call('ping')
    assert.equal(await site.cluster.node(1).map('m').get('k'), undefined)
    assert.deepEqual(await site.run(calls), counts)
  })
})
