// The options of `submit`, on whole nodes.

import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, it } from 'node:test'
import { abortableCommand } from '../../../src/replication/commands.js'
import { applicationReplicas } from '../../../src/replication/registry.js'
import { VersionedSite } from '../../support/replication/versioned-site.js'

const UNSENT = { name: 'AbortError', applied: 'no' }

async function assertApplied(site: VersionedSite, texts: readonly string[]): Promise<void> {
  for (const lines of await site.ledgers())
    assert.deepEqual(
      lines.map(({ text }) => text),
      texts,
    )
}

for (const quorum of ['majority', 0] as const) {
  describe(`a submit with quorum ${quorum}`, () => {
    it('is never applied if its signal aborts before it is sent, and holds up no other command', async t => {
      const site = await VersionedSite.create(t, 3, { quorum })
      await site.start([0, 0, 0])
      const { replica } = site.on(1)
      const controller = new AbortController()
      const { signal } = controller
      const calls = [
        assert.rejects(replica.submit('early', { signal: AbortSignal.abort() }), UNSENT),
        assert.rejects(replica.submit('first', { signal }), UNSENT),
        replica.submit('a'),
        assert.rejects(replica.submit('long'.repeat(100_000), { signal }), UNSENT),
        replica.submit('b'),
      ]
      controller.abort()
      assert.equal(applicationReplicas(site.test.node(1)).get('ledger')!.driver.algorithm.pending, 2)
      await site.does(Promise.all(calls))
      await assertApplied(site, ['a', 'b'])
    })

    it('is never applied if its signal aborts while the replica waits for a state', async t => {
      const site = await VersionedSite.create(t, 3, { quorum })
      const replica = await site.open(1, 0)
      const controller = new AbortController()
      const call = assert.rejects(replica.submit('early', { signal: controller.signal }), UNSENT)
      if (quorum === 'majority') await site.test.advance(2000)
      controller.abort()
      await call
      for (const nodeId of [2, 3]) await site.open(nodeId, 0)
      await site.submit(1, 'a')
      await assertApplied(site, ['a'])
    })

    it('has an unknown result if its signal aborts after it was sent', async t => {
      const site = await VersionedSite.create(t, 3, { quorum })
      await site.start([0, 0, 0])
      const controller = new AbortController()
      const { ledger, replica } = site.on(1)
      const apply = ledger.apply.bind(ledger)
      ledger.apply = (command, meta) => {
        controller.abort()
        return apply(command, meta)
      }
      await assert.rejects(site.does(replica.submit('a', { signal: controller.signal })), {
        name: 'ResultUnknownError',
        applied: 'unknown',
      })
      await assertApplied(site, ['a'])
    })

    it('leaves no listener on a signal that does not abort, and rejects any other second argument', async t => {
      const site = await VersionedSite.create(t, 1, { quorum })
      await site.start([0])
      const { replica } = site.on(1)
      const { signal } = new AbortController()
      await site.does(replica.submit('a', { signal }))
      await site.does(replica.submit('b', () => {}))
      assert.equal(getEventListeners(signal, 'abort').length, 0)
      for (const wrong of [1000, 'x', signal, { timeout: 5 }, { signal: 5 }, { placed: true }])
        await assert.rejects(replica.submit('wrong', wrong as never), TypeError)
      await assertApplied(site, ['a', 'b'])
    })
  })
}

describe('a submit that waits for a reconnection', () => {
  it('is not passed to the next driver once its signal has aborted', async t => {
    const site = await VersionedSite.create(t, 1)
    await site.start([0])
    const { driver } = applicationReplicas(site.test.node(1)).get('ledger')!
    const controller = new AbortController()
    const reconnected = site.test.sleep(1000)
    const call = abortableCommand(Buffer.from('a'), controller, act => reconnected.then(() => act(driver)))
    controller.abort()
    await assert.rejects(call, UNSENT)
    await site.does(reconnected)
    await site.submit(1, 'b')
    await assertApplied(site, ['b'])
  })
})

describe('a submit without a quorum', () => {
  it('is taken back at its signal, and is not applied when the quorum returns', async t => {
    const site = await VersionedSite.create(t, 3, { quorumTimeoutMs: 600_000 })
    await site.start([0, 0, 0])
    await site.test.partition([1])
    const controller = new AbortController()
    const call = assert.rejects(site.on(1).replica.submit('a', { signal: controller.signal }), UNSENT)
    await site.test.advance(1000)
    controller.abort()
    await call
    await site.test.heal()
    await site.submit(1, 'b')
    await assertApplied(site, ['b'])
  })
})
