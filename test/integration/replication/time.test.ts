// `meta.timeMs` on whole nodes whose clocks differ.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type CommandMeta, replicate } from '../../../src/index.js'
import { applicationReplicas } from '../../../src/replication/registry.js'
import { VersionedSite } from '../../support/replication/versioned-site.js'

const HOUR_MS = 3_600_000

/** Gives the node a wall clock of its own. Returns a function that sets its error. */
function ownClock({ test }: VersionedSite, nodeId: number, errorMs = 0): (ms: number) => void {
  const { context } = test.node(nodeId)
  const { timers } = context
  context.timers = {
    now: () => timers.now(),
    timeOfDay: () => timers.timeOfDay() + errorMs,
    after: (ms, act) => timers.after(ms, act),
    pause: ms => timers.pause(ms),
  }
  return ms => {
    errorMs = ms
  }
}

async function assertTimely(site: VersionedSite, nodeId: number, errorMs = 0): Promise<void> {
  await site.test.advance(2500)
  const { timeMs } = await site.submit(nodeId, 'x')
  const offMs = timeMs! - errorMs - site.test.now()
  assert.ok(Math.abs(offMs) < 500, `the time of node ${nodeId} is off by ${offMs} ms`)
}

describe('the time of a command', () => {
  for (const errorMs of [5 * HOUR_MS, -5 * HOUR_MS]) {
    it(`ignores one clock that is off by ${errorMs} ms, and its node logs that`, async t => {
      const site = await VersionedSite.create(t)
      ownClock(site, 1, errorMs)
      await site.start([1, 1, 1])
      for (const nodeId of [1, 1, 2, 1]) await assertTimely(site, nodeId)
      const warnings = site.logs.filter(line => line.includes('The clock of this node'))
      assert.equal(warnings.length, 1)
      assert.match(warnings[0]!, errorMs > 0 ? /^1: .* 18000 s ahead of/ : /^1: .* 18000 s behind/)
    })

    it(`ignores a jump by ${errorMs} ms, even with only two nodes left`, async t => {
      const site = await VersionedSite.create(t)
      const setError = ownClock(site, 1)
      await site.start([1, 1, 1])
      await site.test.kill(3)
      setError(errorMs)
      const { timeMs } = await site.submit(1, 'at once')
      assert.ok(Math.abs(timeMs! - site.test.now()) < 500)
      for (const nodeId of [1, 2]) await assertTimely(site, nodeId)
    })
  }

  it('ignores a clock that is ahead while its replica is alone', async t => {
    const site = await VersionedSite.create(t)
    ownClock(site, 3, 5 * HOUR_MS)
    await site.start([1, 1, 1])
    for (const restarts of [false, true]) {
      await site.does(site.on(1).replica.close())
      // It then has heard only one other clock.
      if (restarts) await site.deploy([3], 1)
      await site.does(site.on(2).replica.close())
      await site.test.advance(2500)
      const [sentAt, alone] = [site.test.now(), site.on(3).replica.submit('alone')]
      await site.test.advance(100)
      await site.start([1, 1])
      assert.ok(Math.abs((await site.does(alone)).timeMs! - sentAt) < 500)
      await assertTimely(site, 1)
    }
  })

  it('ignores a clock that is ahead if its replica has heard no other', async t => {
    const site = await VersionedSite.create(t)
    ownClock(site, 3, 5 * HOUR_MS)
    await site.start([1, 1, 1])
    for (const nodeId of [1, 2]) await site.does(site.on(nodeId).replica.close())
    await site.open(3, 1)
    await site.test.advance(2500)
    const early = site.on(3).replica.submit('early')
    await site.start([1])
    assert.ok(Math.abs((await site.does(early)).timeMs! - site.test.now()) < 5000)
    await assertTimely(site, 3)
  })

  for (const [restarted, idleMs] of [
    [[1], 90_000],
    [[1, 2], 0],
    [[2, 1], 0],
  ] as const) {
    it(`ignores a clock that is behind after a restart of ${restarted}, while the third replica is away`, async t => {
      const site = await VersionedSite.create(t)
      ownClock(site, 2, -60_000)
      await site.start([1, 1, 1])
      await assertTimely(site, 1)
      await site.does(site.on(3).replica.close())
      await site.test.advance(idleMs)
      for (const nodeId of restarted) await site.does(site.on(nodeId).replica.close())
      for (const nodeId of restarted) await site.open(nodeId, 1)
      for (const nodeId of [1, 2]) await assertTimely(site, nodeId)
    })
  }

  it('ignores a clock that drifts', async t => {
    const site = await VersionedSite.create(t)
    const { context } = site.test.node(1)
    const { timers } = context
    const began = timers.now()
    const driftMs = () => (timers.now() - began) / 50
    ownClock(site, 1)
    context.timers.now = () => timers.now() + driftMs()
    context.timers.timeOfDay = () => timers.timeOfDay() + driftMs()
    await site.start([1, 1, 1])
    await site.test.advance(125_000)
    await assertTimely(site, 1)
  })

  it('follows a correction of all clocks, but never goes back, even across a restart', async t => {
    const site = await VersionedSite.create(t)
    const clocks = [1, 2, 3].map(nodeId => ownClock(site, nodeId))
    await site.start([1, 1, 1])
    for (const setError of clocks) setError(HOUR_MS)
    await assertTimely(site, 2, HOUR_MS)
    const { timeMs } = site.on(2).ledger.lines.at(-1)!
    for (const setError of clocks) setError(0)
    await site.test.advance(2500)
    assert.equal((await site.submit(1, 'after the jump')).timeMs, timeMs)
    for (const nodeId of [1, 2, 3]) await site.does(site.on(nodeId).replica.close())
    await site.start([1, 1, 1])
    assert.equal((await site.submit(3, 'after the restart')).timeMs, timeMs)
  })

  it('is undefined at version 0, and valid for the commands that are in flight at the rise', async t => {
    const site = await VersionedSite.create(t)
    await site.start([1, 1, 1], { holdVersion: 0 })
    assert.deepEqual(await site.submit(1, 'before'), { text: 'before', version: 0 })
    const { control } = applicationReplicas(site.test.node(1)).get('ledger')!.driver.algorithm
    // The first call only tries a snapshot.
    control!.finalize()
    await site.test.advance(0)
    // The command is sent directly behind the proposal, while its sender's log is still at version 0.
    control!.finalize()
    const { version, timeMs } = await site.submit(1, 'in flight')
    assert.equal(version, 1)
    assert.ok(Math.abs(timeMs! - site.test.now()) < 500)
    await site.submit(2, 'long'.repeat(100_000))
    const [first, ...others] = await site.ledgers()
    assert.equal(first!.at(-1)!.text.length, 400_000)
    assert.deepEqual(others, [first, first])
  })

  it('names supportedVersion if the state machine declares none, whose other fields can still be copied', async t => {
    const site = await VersionedSite.create(t, 1)
    const machine = {
      apply: (command: Uint8Array, meta: CommandMeta) => (command.length > 0 ? meta.timeMs : Object.keys({ ...meta })),
      snapshot: () => '',
      restore: () => {},
    }
    const replica = await site.does(replicate(site.test.node(1), 'plain', machine))
    await assert.rejects(site.does(replica.submit('time')), { name: 'TypeError', message: /add supportedVersion: 1/ })
    assert.deepEqual(await site.does(replica.submit('')), ['nodeId', 'pid', 'index', 'own', 'version'])
  })
})
