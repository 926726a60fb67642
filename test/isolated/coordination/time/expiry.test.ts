import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { STEP_ITEMS } from '../../../../src/coordination/state-machine/steps.js'
import { ExpiryWatch } from '../../../../src/coordination/time/expiry.js'
import { eventually } from '../../../support/processes/eventually.js'

/** Advances the mocked clock, and lists the expired items: '20 at 21'. */
function watch(t: TestContext) {
  let now = 0
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(performance, 'now', () => now)
  const seen: string[] = []
  const overdue = new ExpiryWatch<{ ttlMs: number; renewals: number }>(items => {
    for (const item of items) {
      seen.push(`${item.ttlMs} at ${now}`)
      overdue.delete(item)
    }
  })
  const pass = (ms: number) => {
    for (const end = now + ms; now < end; t.mock.timers.tick(1)) now++
    return seen.splice(0)
  }
  return { overdue, pass }
}

describe('an item with a TTL', () => {
  it('expires after its TTL, in one batch with items that are due soon', t => {
    const { overdue, pass } = watch(t)
    for (const ttlMs of [3000, 20, 30, 150]) overdue.add({ ttlMs, renewals: 0 }, 0)
    assert.deepEqual(pass(10_000), ['20 at 20', '30 at 70', '150 at 150', '3000 at 3000'])
  })

  it('expires after an extra delay on a server that lets other servers try to expire it first', t => {
    const { overdue, pass } = watch(t)
    overdue.add({ ttlMs: 20, renewals: 0 }, 200)
    overdue.add({ ttlMs: 100, renewals: 0 }, 0)
    assert.deepEqual(pass(1000), ['100 at 100', '20 at 220'])
  })

  it('has its TTL restarted at the first expiry check after a renewal', t => {
    const { overdue, pass } = watch(t)
    const item = { ttlMs: 5000, renewals: 0 }
    overdue.add(item, 0)
    assert.deepEqual(pass(2500), [])
    item.renewals++
    assert.deepEqual(pass(10_000), ['5000 at 8000'])
  })

  it('is reported as expired in bounded batches, each after the previous batch was handled', async () => {
    const batches: number[] = []
    let isHandling = false
    const overdue = new ExpiryWatch(async items => {
      batches.push(isHandling ? Number.NaN : items.length)
      isHandling = true
      await pause(5)
      for (const item of items) overdue.delete(item)
      isHandling = false
    })
    for (let n = 0; n < 3 * STEP_ITEMS; n++) overdue.add({ ttlMs: 1, renewals: 0 }, -1)
    await eventually(() => batches.length === 3)
    assert.deepEqual(batches, [STEP_ITEMS, STEP_ITEMS, STEP_ITEMS])
  })

  it('is reported as expired repeatedly until it is removed', t => {
    const { overdue, pass } = watch(t)
    const item = { ttlMs: 20, renewals: 0 }
    overdue.add(item, 0)
    t.mock.method(overdue, 'delete', () => {})
    assert.deepEqual(pass(6000), ['20 at 20', '20 at 5020'])
    overdue.clear()
    assert.deepEqual(pass(6000), [])
  })
})
