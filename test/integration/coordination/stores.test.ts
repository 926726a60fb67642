// Maps, locks, queues and channels behave the same wherever their state is.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import { listService } from '../../../src/node/operations/service-listing.js'
import { createTestCluster } from '../../../src/testing.js'
import { STORE_KINDS, StoreCluster } from '../../support/coordination/store-cluster.js'
import { channelBehaviour } from './channels/behaviour.js'
import { holderBehaviour, signalBehaviour } from './holder-behaviour.js'
import { lockBehaviour } from './locks/behaviour.js'
import { lockSetBehaviour } from './locks/set-behaviour.js'
import { mapBehaviour } from './maps/behaviour.js'
import { queueBehaviour } from './queues/behaviour.js'
import { workerBehaviour } from './queues/worker-behaviour.js'

it('a call that waits for several locks fails when its node closes, and leaves no lock held', async () => {
  await using cluster = await createTestCluster()
  await cluster.node(2).lock('b')
  const failed = assert.rejects(cluster.node(1).lock(['a', 'b']), { name: 'ClosedError' })
  await cluster.advance(100)
  await cluster.advanceUntil(cluster.node(1).close())
  await cluster.advanceUntil(failed)
  await cluster.advanceUntil(cluster.node(2).lock('a', { waitMs: 3000 }))
})

const CLIENTS = {
  local: 'an embedded node',
  remote: 'a client of a coordination server',
  replicating: 'a client that keeps a copy of the state',
  tls: 'a TLS network client',
}

for (const kind of STORE_KINDS) {
  describe(`the coordination API of ${CLIENTS[kind]}`, { timeout: 600_000 }, () => {
    const stores = new StoreCluster(kind)
    before(() => stores.start())
    after(() => stores.close())

    describe('locks', () => lockBehaviour(stores))
    describe('queues', () => queueBehaviour(stores))
    describe('queue workers', () => workerBehaviour(stores))
    describe('maps', () => mapBehaviour(stores))
    describe('channels', () => channelBehaviour(stores))
    describe('abort signals', () => signalBehaviour(stores))
    if (kind !== 'replicating') {
      describe('lock holders', () => holderBehaviour(stores))
      describe('calls for several locks', () => lockSetBehaviour(stores))
    }

    if (kind === 'tls') return
    it('lists the same locks, maps and queues as another node', async () => {
      const client = stores.on(1)
      await Promise.all([client.map('listed').set('a', 1), client.queue('listed').put(1), client.lock('listed')])
      for (const service of ['locks', 'maps']) {
        assert.deepEqual(await listService(client, service), await listService(stores.cluster.node(2), service))
      }
      assert.deepEqual(await listService(client, 'queues'), await listService(stores.cluster.node(1), 'queues'))
      assert.equal(mapsOf(client).replica.machine.names.includes('listed'), kind === 'local' || kind === 'replicating')
    })
  })
}
