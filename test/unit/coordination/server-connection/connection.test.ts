// What only the clients of a coordination server meet: its limits, and its checks of their calls.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, it } from 'node:test'
import { CallClient } from '../../../../src/connection/call-protocol/client.js'
import { CallStream } from '../../../../src/coordination/calls/streams.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { SERVER_CALLS } from '../../../../src/node/operations/server-calls.js'
import { StoreCluster } from '../../../support/coordination/store-cluster.js'

describe('a client of the coordination server that holds no replica', { timeout: 120_000 }, () => {
  const stores = new StoreCluster('remote')
  before(() => stores.start(SERVER_CALLS))
  after(() => stores.close())

  it('resumes a watch whose events the server has dropped', async t => {
    const changes = (await stores.on(1).map('dropped').watch())[Symbol.asyncIterator]()
    t.mock.method(CallStream.prototype, 'push', CallStream.prototype.overflow, { times: 1 })
    for (const key of 'ab') await stores.on(2).map('dropped').set(key, 1)
    for (const key of 'ab') {
      const { value } = await changes.next()
      assert.deepEqual([value.key, value.isResync], [key, false])
    }
  })

  it('can write a very long map key, and stays connected when a read of that key is refused as too big', async () => {
    const map = stores.on(1).map('long')
    const long = 'k'.repeat(1 << 20)
    await Promise.all([map.set('a', 1, { ephemeral: true }), map.set(long, 2), map.set('b', 3)])
    await assert.rejects(map.get(long), { code: 'CS_ERR_TOO_BIG' })
    // This result comes in two parts.
    assert.deepEqual([...(await map.entries()).values()], [1, 2, 3])
  })

  it('gets an error that names the cause for a malformed write', async t => {
    const client = new CallClient(stores.on(1).context.serverSocket!)
    t.after(() => client.close())
    await client.ready
    await assert.rejects(client.call('queue.renew', { number: 1 }), /not attached to a service/)
    await client.call('service.attach', { service: 'queues' })
    const request = { number: 1, queue: 'q', mayWait: false, pid: 1, ttlMs: 0 }
    const ends = (fields: object) => ({ ends: [{ number: 1, outcome: 'failed', ...fields }] })
    const cases: [string, object, RegExp][] = [
      ['service.attach', { service: 'locks' }, /only once/],
      ['lock.renew', { number: 1 }, /attached to another service/],
      ['lock.request', { kind: 2 }, /kind must be/],
      ['lock.release', { numbers: [1, -1] }, /numbers\[1\] must be/],
      ['queue.request', { ...request, pid: 2 ** 32 }, /pid must be/],
      ['queue.request', { ...request, ttlMs: null }, /needs the argument 'ttlMs'/],
      ['queue.request', { ...request, clock: 1 }, /'clock'/],
      ['queue.release', { ends: {} }, /ends must be an array/],
      ['queue.release', { ends: [null] }, /ends\[0\] must be an object/],
      ['queue.release', ends({ outcome: 'done' }), /ends\[0\].outcome must be/],
      ['queue.release', ends({ delayMs: 0.5 }), /ends\[0\].delayMs must be/],
      ['queue.release', ends({ error: 'e'.repeat(100_000) }), /length of ends\[0\].error/],
      ['queue.release', ends({ delay: 1 }), /'delay'/],
      ['service.checkPosition', { service: 'maps', position: '1/2' }, /position must be/],
      ['map.swap', { map: 'm', key: 'k' }, /needs the argument 'version'/],
      ['retained.add', { channel: 'c', id: '1', value: 5 }, /value must be a byte string/],
    ]
    for (const [name, args, message] of cases) await assert.rejects(client.call(name, args), message)
    assert.deepEqual(await client.call('queue.request', request), { state: 'empty' })
  })

  it('is notified after reconnecting that writes it has seen were lost', async t => {
    const client = stores.on(2)
    const sends = t.mock.method(CallClient.prototype, 'send').mock
    await client.map('seen').set('k', 1)
    const control = mapsOf(stores.cluster.node(2)).replica.driver!.algorithm.control!
    const { position } = control
    t.mock.method(control, 'lacksPosition', (asked: string) => asked === position)
    const lost = once(client, 'stateLost')
    const connection = sends.calls.find(call => call.arguments[0].call === 'map.set')!.this as CallClient
    connection.close()
    await connection.closed
    await client.map('seen').get('k')
    assert.match((await lost)[0].message, /'maps' has lost writes/)
  })

  it('owns its ephemeral entries, whichever call has written them', async () => {
    const map = stores.on(3).map('owned')
    const ephemeral = true
    await map.set('stays', 1)
    await map.set('set', 1, { ephemeral })
    await map.update('updated', () => 1, { ephemeral })
    await map.transaction({ writes: [{ key: 'transacted', value: 1, ephemeral }] })
    const changes = await stores.on(1).map('owned').watch()
    await stores.on(3).close()
    await changes[Symbol.asyncIterator]().next()
    assert.deepEqual([...(await stores.on(1).map('owned').entries()).keys()], ['stays'])
  })
})
