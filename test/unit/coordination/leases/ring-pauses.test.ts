// Which stalls count as a pause of the ring, on a virtual clock.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RingPauses } from '../../../../src/coordination/leases/ring-pauses.js'
import { VirtualClock } from '../../../../src/testing/virtual-clock.js'

const TOKEN_MS = 3000

async function watched(record: 'readable' | 'unreadable' | 'none', delays: number[] = []) {
  const clock = new VirtualClock()
  const host = { stalledMs: 0, wallMs: 0, delays, log: [] as string[] }
  const get = async (key: string) => {
    if (record === 'unreadable') throw new Error('no statistics')
    const [, , index, field] = key.split('.')
    const place = delays.length - 1 - Number(index)
    return place < 0 ? undefined : ({ type: 'flt', value: field === 'delay' ? delays[place]! : place } as const)
  }
  const now = () => clock.nowMs + host.stalledMs
  const pauses = new RingPauses({
    timers: {
      now,
      timeOfDay: () => now() + host.wallMs,
      after: (ms, act) => clock.after(ms, act),
      pause: async () => {},
    },
    cmap: { get: async () => ({ type: 'u32', value: TOKEN_MS }) },
    stats: record === 'none' ? undefined : { get },
    log: line => host.log.push(line),
  })
  const unwatch = pauses.watch()
  const count = () => new Promise<number>(resolve => pauses.refresh(() => resolve(pauses.count)))
  await count()
  return { host, clock, pauses, count, unwatch }
}

describe('the detection of pauses of the Totem ring', () => {
  it('counts an engine delay above the token timeout once, even if a short delay follows', async () => {
    const { host, count } = await watched('readable')
    host.delays.push(TOKEN_MS + 1, TOKEN_MS - 1)
    assert.equal(await count(), 1)
    host.delays.push(TOKEN_MS)
    assert.equal(await count(), 1)
    assert.match(host.log.join(), /paused for 3001 ms/)
  })

  it('counts a disk wait that blocks the ring for longer than the token timeout', async () => {
    const { pauses, count } = await watched('none')
    pauses.held(TOKEN_MS)
    pauses.held(TOKEN_MS + 1)
    assert.equal(await count(), 1)
  })

  it('ignores a busy application process, and delays from before it started', async () => {
    const { host, count } = await watched('readable', [60_000])
    host.stalledMs = 60_000
    assert.equal(await count(), 0)
  })

  it('counts any long process stall if the engine has no readable record of its delays', async () => {
    for (const record of ['unreadable', 'none'] as const) {
      const { host, count } = await watched(record)
      host.stalledMs = TOKEN_MS + 1
      assert.equal(await count(), 1)
    }
  })

  it('counts a system suspend, but not a clock that is set back', async () => {
    const { host, count } = await watched('readable')
    host.wallMs = -60_000
    assert.equal(await count(), 0)
    host.wallMs += TOKEN_MS + 1
    assert.equal(await count(), 1)
  })

  it('runs a second check for a caller that arrives while a check is running', async () => {
    const { host, count } = await watched('readable')
    const earlier = count()
    host.delays.push(60_000)
    assert.deepEqual(await Promise.all([earlier, count()]), [0, 1])
  })

  it('runs periodically while a replica is subscribed', async () => {
    const { host, clock, pauses, unwatch } = await watched('readable')
    for (const _ of ['watched', 'not watched']) {
      host.delays.push(60_000)
      clock.moveTo(clock.nowMs + TOKEN_MS)
      await nextTurn()
      assert.equal(pauses.count, 1)
      unwatch()
    }
  })
})
