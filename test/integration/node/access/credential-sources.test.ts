// Leases and revocations while the maps or the locks are stalled.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { EXECUTING_BYTES_MAX } from '../../../../src/coordination/calls/call-scheduler.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { CredentialSources } from '../../../../src/node/access/credential-sources.js'
import { ListeningCluster } from '../../../support/access/listening-cluster.js'
import { eventually } from '../../../support/processes/eventually.js'

const service = 'locks'
const DENIED = { code: 'CS_ERR_ACCESS' }
const never = () => new Promise(() => {})

async function withLockSession(t: TestContext) {
  const site = await ListeningCluster.start(t, 3)
  for (const id of [1, 2, 3]) await site.listen({}, id)
  const locks = (id: number) => locksOf(site.cluster.node(id)).replica.clients.replica!
  const maps = (id: number) => mapsOf(site.cluster.node(id)).replica
  const admin = await site.connect(site.secrets.admin)
  const client = await site.connect(site.secrets.app, 2)
  const { session } = await site.run(client.call('session.open', { service, leaseMs: 30_000 }))
  await eventually(() => [1, 2, 3].every(id => locks(id).credentials.json))
  const stallMaps = (id: number) => {
    t.mock.method(maps(id), 'sync', never)
    t.mock.method(maps(id), 'submit', never)
  }
  return { site, admin, client, session, locks, maps, stallMaps }
}

describe('while the map service, which stores the client credentials, is stalled,', { timeout: 600_000 }, () => {
  it('a client with pending writes can renew its lock session, and resume it on a restarted server', async t => {
    const { site, client, session, locks, stallMaps } = await withLockSession(t)
    await site.cluster.kill(3)
    await site.cluster.restart(3)
    for (const id of [1, 2, 3]) stallMaps(id)
    await site.listen({}, 3)
    await site.run(eventually(() => locks(3)?.state === 'active'))
    const write = { map: 'm', key: 'k', value: new Uint8Array(EXECUTING_BYTES_MAX) }
    Promise.allSettled([client.call('map.set', write), client.call('map.set', write)])
    await site.cluster.advance(5000)
    await client.call('session.renew', { service })
    await client.call('lock.release', { numbers: [] }, 1)
    await (await site.connect(site.secrets.app, 3)).call('session.resume', { service, session, epoch: 1 })
  })

  it('a client can keep its session alive over a second connection, but only with the same credential and epoch', async t => {
    const { site, admin, client, session, stallMaps } = await withLockSession(t)
    const second = await site.connect(site.secrets.app, 3)
    for (const id of [1, 2, 3]) stallMaps(id)
    const args = { service, session, epoch: 0 }
    await second.call('session.keepAlive', args)
    await assert.rejects(admin.call('session.keepAlive', args), { code: 'CS_ERR_ACCESS' })
    await assert.rejects(second.call('session.keepAlive', { ...args, epoch: 1 }), /has moved/)
    await client.call('session.close', { service })
    await assert.rejects(second.call('session.keepAlive', args), /expired/)
  })

  it('a server still applies added and revoked credentials, and ignores a late reply from the map service', async t => {
    const { site, admin, client, maps } = await withLockSession(t)
    const replies: ((table: unknown) => void)[] = []
    t.mock.method(maps(2), 'sync', () => new Promise(resolve => replies.push(resolve)))
    const added = await admin.call<{ token: string }>('credential.add', { name: 'new', role: 'write' })
    const newcomer = await site.connect(added, 2)
    await site.run(admin.call('credential.revoke', { name: 'app' }))
    assert.match((await client.closed).message, /'app' was revoked/)
    replies[0]!({ store: { find: () => undefined } })
    await newcomer.call('service.probe', { service })
    await assert.rejects(site.connect(site.secrets.app, 2), DENIED)
  })
})

describe('the copy of the credential list in the lock service', { timeout: 600_000 }, () => {
  it('is not needed by clients of the map service', async t => {
    const { site, client } = await withLockSession(t)
    t.mock.method(CredentialSources.prototype, 'readCopy', never)
    await site.cluster.advance(5000)
    await client.call('map.increment', { map: 'm', key: 'k' })
  })

  it('is updated when a partly failed revocation of a credential is retried', async t => {
    const { site, admin, locks, stallMaps } = await withLockSession(t)
    t.mock.method(CredentialSources.prototype, 'repairCopy', async () => {})
    t.mock.method(locks(1), 'relay', () => Promise.reject(new Error('broken')), { times: 1 })
    stallMaps(2)
    const revoke = () => site.run(admin.call('credential.revoke', { name: 'app' }))
    await assert.rejects(revoke(), { applied: 'unknown' })
    await assert.rejects(revoke(), { code: 'CS_ERR_NOT_EXIST' })
    await assert.rejects(site.connect(site.secrets.app, 2), DENIED)
  })

  it('is not overwritten by a server that read the original list before a credential was revoked', async t => {
    const { site, admin, locks } = await withLockSession(t)
    const slow = new CredentialSources(site.cluster.node(3))
    const { json } = locks(3).credentials
    t.mock.method(slow, 'readOriginal', () => admin.call('credential.revoke', { name: 'app' }).then(() => json))
    const repair = slow.repairCopy('differs')
    t.mock.method(CredentialSources.prototype, 'repairCopy', async () => {})
    await site.run(repair)
    assert.notEqual(locks(3).credentials.json, json)
  })

  it('is dropped by a forced recovery, and rebuilt from the map service', async t => {
    const { site, admin, locks } = await withLockSession(t)
    await site.run(admin.call('credential.revoke', { name: 'app' }))
    const { json } = locks(1).credentials
    await site.cluster.partition([1])
    await site.run(site.cluster.node(1).forceRecovery())
    assert.equal(locks(1).credentials.stamp, 0)
    await site.run((await site.connect(site.secrets.admin)).call('session.open', { service, leaseMs: 30_000 }))
    await eventually(() => locks(1).credentials.json === json)
  })
})
