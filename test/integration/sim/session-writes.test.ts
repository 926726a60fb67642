// The writes of a client whose locks, connection or signal end first, in virtual time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterClient } from '../../../src/client.js'
import { SessionHistory } from '../../support/sessions/history.js'
import { Site } from '../../support/sessions/site.js'
import { SET_TRANSFERS, TRANSFERS } from '../../support/sessions/transfers.js'

const LOST = { name: 'OwnershipLostError', applied: 'no' }

interface Scene {
  readonly client: ClusterClient
  readonly network: Site['network']
  /** Cuts the client off, or only the replies to it. */
  cut(ms: number, onlyReplies?: boolean): Promise<unknown>
  sleep(ms: number): Promise<void>
}

/** The client has a lease of 20 s, and a timeout of 30 s. The entry `n` of the map `m` is 1. */
function play(script: (scene: Scene) => Promise<void>): Promise<void> {
  const focus = { nodes: [1, 2, 3], isDurable: false, isTolerable: true }
  const site = new Site(1, undefined, { ...focus, services: ['locks', 'maps', 'queues'] })
  const { deployment, scheduler } = site.stage
  return site.stage.run(async () => {
    for (const host of deployment.hosts) await deployment.start(host)
    const node = deployment.hosts[0]!.keeper!
    await deployment.runIn(node.process, () => node.cluster.lock('a', () => {}))
    await site.spawn(() => {})
    const { client, process } = site.workers[0]!
    client.removeAllListeners('sessionExpired')
    const cut = (ms: number, onlyReplies = false) =>
      site.network.cut((from, to) => to === process.host || (!onlyReplies && from === process.host), ms)
    await deployment.runIn(process, async () => {
      await client.map('m').set('n', 1)
      await script({ client, network: site.network, cut, sleep: ms => scheduler.sleep(ms) })
    })
  })
}

describe('a client that loses its lock in an outage', () => {
  for (const options of [{}, { ttlMs: 12_000 }]) {
    it(`sends none of its pending writes if the lock has ${'ttlMs' in options ? 'a TTL' : 'no TTL'}`, () =>
      play(async ({ client, cut, sleep }) => {
        const map = client.map<number>('m')
        const [lock] = [await client.lock('a', options), await client.lock('b', { shared: true })]
        cut(25_000)
        await sleep(10_000)
        assert.ok(lock.isHeld)
        const writes = [map.set('n', 2), map.update('n', () => 2), client.queue('q').put(1), lock.map('m').clear()]
        await Promise.all(writes.map(write => assert.rejects(write, LOST)))
        assert.equal(await map.increment('n'), 2)
        assert.deepEqual((await client.queue('q').info()).jobs, [])
      }))
  }

  it('does not retry a write whose lock expired before the outage was detected', () =>
    play(async ({ client, cut }) => {
      await client.lock('a', { ttlMs: 500 })
      cut(8000)
      await assert.rejects(client.map('m').set('n', 2), { name: 'ResultUnknownError', message: /lock 'a' was lost/ })
    }))

  it('still sends the writes that the application makes in reaction to the lost lock', () =>
    play(async ({ client, cut }) => {
      const [{ signal }] = [await client.lock('a'), await client.lock('b')]
      cut(25_000)
      const reaction = new Promise(resolve =>
        signal.addEventListener('abort', () => resolve(client.map('m').increment('n'))),
      )
      assert.equal(await reaction, 2)
    }))
})

it('a client on a slow link keeps its lock during data transfers that take longer than the lease', () =>
  play(async ({ client, network }) => {
    const [lock, map] = [await client.lock('a'), client.map('m', { bytes: true })]
    network.windowBytes = 500
    network.slowDown(() => true, 100, 100_000)
    await map.set('large', new Uint8Array(120_000))
    assert.ok(lock.isHeld)
    assert.equal((await map.get('large'))?.length, 120_000)
    assert.ok(lock.isHeld)
  }))

describe('a client that is disconnected from all servers', () => {
  it('sends its pending writes later if it holds no lock, but never an aborted write', () =>
    play(async ({ client, cut, sleep }) => {
      const [map, controller] = [client.map('m'), new AbortController()]
      const { signal } = controller
      cut(25_000)
      await sleep(10_000)
      const aborted = [map.set('n', 5, { signal }), map.update('n', () => 5, { signal })]
      const kept = map.increment('n')
      controller.abort()
      await Promise.all(aborted.map(write => assert.rejects(write, { name: 'AbortError', applied: 'no' })))
      assert.deepEqual([await kept, await map.get('n')], [2, 2])
    }))

  for (const keyLength of [1000, 4000]) {
    it(`gets the results of its retried transactions after it reconnects (100 keys of ${keyLength} bytes)`, () =>
      play(async ({ client, cut }) => {
        const writes = Array.from({ length: 100 }, (_, i) => ({ key: `${i}`.padEnd(keyLength), value: 1 }))
        cut(3000, true)
        const results = await Promise.all([1, 2, 3, 4].map(() => client.map('m').transaction({ writes })))
        assert.deepEqual(
          results.map(({ versions }) => versions.size),
          [100, 100, 100, 100],
        )
      }))
  }
})

describe('account transfers under a lock, with simulated faults,', () => {
  it('can be lost with the unfenced client.map(), but not with the fenced lock.map()', async () => {
    await assert.rejects(async () => {
      for (let seed = 1; seed <= 100; seed++)
        await new SessionHistory(seed, undefined, { ...TRANSFERS, transfers: 'plain' }).run()
    }, /transfer \d+ is lost/)
    for (let seed = 1; seed <= 8; seed++)
      await assert.doesNotReject(new SessionHistory(seed, undefined, TRANSFERS).run(), `seed ${seed}`)
  })

  it('are not lost when each account has its own lock', async () => {
    for (let seed = 1; seed <= 6; seed++)
      await assert.doesNotReject(new SessionHistory(seed, undefined, SET_TRANSFERS).run(), `seed ${seed}`)
  })
})
