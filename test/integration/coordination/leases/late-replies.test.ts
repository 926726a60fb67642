// Grants, renewals and readings of the service time that reach a process late, and dropped events, on simulated hosts.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { Group } from '../../../../src/connection/core/group.js'
import { loadedReplicas, ServiceReplica } from '../../../../src/coordination/service/service-replica.js'
import { TimeKeeper } from '../../../../src/coordination/time/time-keeper.js'
import { LAG_MS, REPLY_MS, WallClocks } from '../../../../src/coordination/time/wall-clocks.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'

const TTL_MS = 5000

function delayMessages(t: TestContext, fixture: Fixture, delayMs: number): void {
  const { post } = Group.prototype
  t.mock.method(Group.prototype, 'post', async function (this: Group, ...args: Parameters<typeof post>) {
    await fixture.sleep(delayMs)
    return post.apply(this, args)
  })
}

describe('a lock that is granted while its client is blocked', () => {
  it('still has its full time to live when the client receives it', () => {
    const fixture = new Fixture('locks')
    const [a, b] = fixture.hosts
    return fixture.play(async () => {
      const { lock } = await fixture.lock(a)
      const waiting = fixture.lock(b, { ttlMs: TTL_MS })
      await fixture.sleep(100)
      await Promise.all([fixture.block(b, 3000), fixture.on(a, () => lock.release())])
      const { grantedAt, lostAt } = await waiting
      await fixture.sleep(2 * TTL_MS)
      assert.equal(lostAt() - grantedAt, TTL_MS)
    })
  })
})

describe("a lock that is granted while the heartbeat that confirms the client's lease is delayed", () => {
  /** The client waits until its lease is stale. Its next `times` heartbeats take `delayMs` longer. */
  async function lockLate(t: TestContext, fixture: Fixture, delayMs: number, times: number, options = {}) {
    const [a, b] = fixture.hosts
    const { lock } = await fixture.lock(a)
    const waiting = fixture.lock(b, options)
    await fixture.sleep(2200)
    const { heartbeat } = ServiceReplica.prototype
    async function delayed(this: typeof ServiceReplica.prototype) {
      await this.timers.pause(delayMs)
      await heartbeat.call(this)
    }
    t.mock.method(ServiceReplica.prototype, 'heartbeat', delayed, { times })
    await fixture.on(a, () => lock.release())
    return waiting
  }

  it('survives an outage of almost a whole lease', async t => {
    const fixture = new Fixture('locks')
    const { leaseMs } = fixture.stage.setup
    await fixture.play(async () => {
      const { lock } = await lockLate(t, fixture, leaseMs - 200, 1)
      // The next heartbeat is slow, too.
      const { ring } = fixture.stage.deployment
      ring.setFrozen(fixture.hosts[1].daemon!, true)
      await fixture.sleep(1000)
      ring.setFrozen(fixture.hosts[1].daemon!, false)
      await fixture.sleep(2 * leaseMs)
      assert.equal(lock.signal.reason, undefined)
    })
  })

  it('has its lease renewed immediately after a second outage', async t => {
    const fixture = new Fixture('locks')
    const { leaseMs } = fixture.stage.setup
    await fixture.play(async () => {
      const { lock } = await lockLate(t, fixture, leaseMs - 200, 2)
      await fixture.sleep(2 * leaseMs)
      assert.equal(lock.signal.reason, undefined)
    })
  })

  it('keeps its time to live', async t => {
    const fixture = new Fixture('locks')
    await fixture.play(async () => {
      const { grantedAt, lostAt } = await lockLate(t, fixture, 1900, 100, { ttlMs: 2000 })
      await fixture.sleep(2400)
      assert.equal(lostAt() - grantedAt, 2000)
    })
  })

  it('keeps its time to live if the client loses the service time meanwhile', async t => {
    const fixture = new Fixture('locks')
    await fixture.play(async () => {
      const locking = lockLate(t, fixture, 1900, 1, { ttlMs: TTL_MS })
      await fixture.sleep(3000)
      t.mock.method(ServiceReplica.prototype, 'now', () => undefined)
      const { grantedAt, lostAt } = await locking
      const next = await fixture.lock(fixture.hosts[0])
      assert.ok(lostAt() <= next.grantedAt, `the abort comes ${lostAt() - next.grantedAt} ms after the grant`)
      assert.ok(lostAt() - grantedAt > TTL_MS - 100, `it is held for ${lostAt() - grantedAt} ms`)
    })
  })

  it('reaches the client even if every heartbeat is slow', async t => {
    const fixture = new Fixture('locks')
    await fixture.play(async () => {
      const { lock } = await lockLate(t, fixture, 2000, 100, { waitMs: 7000 })
      assert.equal(lock.isHeld, true)
    })
  })
})

describe('a lock holder whose renewal is committed late', () => {
  function renewLate(beforeReply = () => {}) {
    const fixture = new Fixture('locks')
    const [a, b] = fixture.hosts
    const { ring } = fixture.stage.deployment
    return fixture.play(async () => {
      const { lock, lostAt } = await fixture.lock(a, { ttlMs: TTL_MS })
      const waiting = fixture.lock(b)
      await fixture.sleep(100)
      ring.setFrozen(a.daemon!, true)
      const renewing = fixture.on(a, () => lock.renew())
      await fixture.sleep(2500)
      beforeReply()
      ring.setFrozen(a.daemon!, false)
      await renewing
      const { grantedAt } = await waiting
      assert.ok(lostAt() <= grantedAt, `the abort comes ${lostAt() - grantedAt} ms after the grant`)
      // The holder's own timer aborts the lock, even while its daemon is frozen.
      assert.match(lock.signal.reason.message, /held for longer/)
    })
  }

  it("has the lock's AbortSignal fired before the lock is granted to the next holder", () => renewLate())

  it('counts its time to live from the call if it does not know the service time', t =>
    renewLate(() => t.mock.method(ServiceReplica.prototype, 'now', () => undefined, { times: 1 })))
})

describe('a lease heartbeat that is committed late', () => {
  it('extends the lease from the time at which it was sent', () => {
    const fixture = new Fixture('locks')
    const [a] = fixture.hosts
    const { deployment, setup } = fixture.stage
    return fixture.play(async () => {
      const { lostAt, grantedAt } = await fixture.lock(a)
      // The first heartbeat follows the grant by a second. The daemon runs just long enough to commit it.
      deployment.ring.setFrozen(a.daemon!, true)
      await fixture.sleep(2900)
      deployment.ring.setFrozen(a.daemon!, false)
      await fixture.sleep(50)
      deployment.ring.setFrozen(a.daemon!, true)
      await fixture.sleep(2 * setup.leaseMs)
      assert.equal(Math.round((lostAt() - grantedAt - setup.leaseMs) / 1000), 1)
    })
  })
})

describe('a replica that has missed writes because its event queue overflowed', () => {
  it('does not form a majority with a stale replica that also lacks those writes', () => {
    const fixture = new Fixture('maps')
    const [a, b, c] = fixture.hosts
    const { deployment } = fixture.stage
    return fixture.play(async () => {
      await fixture.on(a, cluster => cluster.map('m').set('key', 'old'))
      deployment.ring.partition([[c.nodeId]])
      await fixture.sleep(10_000)
      const blocking = fixture.block(b, 1000)
      await fixture.on(a, cluster => cluster.map('m').set('key', 'new'))
      b.daemon!.overflow(b.client!.process)
      deployment.cutPower(a)
      deployment.ring.partition([])
      await blocking
      await fixture.sleep(10_000)
      await fixture.on(c, cluster => assert.rejects(cluster.map('m').get('key'), { name: 'NoQuorumError' }))
    })
  })
})

describe('a lock holder whose replica already lacks a majority', () => {
  it("has the lock's AbortSignal fired as soon as its node is partitioned", () => {
    const fixture = new Fixture('locks')
    const [a, b, c] = fixture.hosts
    const { deployment, setup } = fixture.stage
    return fixture.play(async () => {
      const { lock } = await fixture.lock(a)
      deployment.killKeeper(b)
      deployment.killKeeper(c)
      await fixture.sleep(1000)
      assert.equal(lock.signal.aborted, false)
      deployment.ring.partition([[a.nodeId]])
      await fixture.sleep(setup.tokenMs + 2 * setup.consensusMs + 100)
      assert.match(lock.signal.reason?.message, /majority$/)
    })
  })
})

describe('a clock reading that is queued for a blocked replica', () => {
  it('is not mistaken for the current time when the replica resumes', () => {
    const fixture = new Fixture('maps')
    const [a, , c] = fixture.hosts
    const { deployment } = fixture.stage
    return fixture.play(async () => {
      await fixture.on(a, cluster => cluster.map('m').set('first', 1))
      // One of these falls between the question of the new replica and the reply.
      const blocks = [REPLY_MS - 500, REPLY_MS + 1000].flatMap(ms =>
        Array.from({ length: 29 }, (_, i) => [i + 1, ms] as const),
      )
      for (const [startedMs, blockMs] of blocks) {
        deployment.killKeeper(c)
        await deployment.start(c)
        await fixture.sleep(startedMs)
        await fixture.block(c, blockMs)
        await fixture.on(c, cluster => cluster.map('m').set('key', 1, { ttlMs: TTL_MS }))
        const entry = await fixture.on(a, cluster => cluster.map('m').getEntry('key'))
        assert.ok(entry!.ttlMs! > TTL_MS - 500, `${entry!.ttlMs} ms are left after a block at ${startedMs} ms`)
      }
    })
  })
})

describe('a replica that starts while every commit takes longer than the usual wait for a clock reading', () => {
  it('gets the service time, and serves', t => {
    const fixture = new Fixture('maps')
    const [a, , c] = fixture.hosts
    const { deployment } = fixture.stage
    return fixture.play(async () => {
      await fixture.on(a, cluster => cluster.map('m').set('first', 1))
      delayMessages(t, fixture, REPLY_MS + 500)
      deployment.killKeeper(c)
      await deployment.start(c)
      let isDone = false
      const writing = fixture.on(a, async cluster => {
        for (let i = 0; i < 40 && !isDone; i++) await cluster.map('m').set('busy', i)
      })
      await fixture.stage.until(() => c.keeper!.isSettled, 'the replica gets no state')
      const written = fixture.on(c, cluster => cluster.map('m').set('key', 1))
      isDone = await Promise.race([written.then(() => true), writing.then(() => false)])
      assert.ok(isDone)
      await writing
    })
  })
})

describe('the first write of a new cluster whose commits are slow', () => {
  it('polls the wall clocks only once', t => {
    const fixture = new Fixture('maps', { isDurable: true })
    return fixture.play(async () => {
      delayMessages(t, fixture, LAG_MS + 100)
      const { poll } = WallClocks.prototype
      const pids: number[] = []
      t.mock.method(WallClocks.prototype, 'poll', function (this: WallClocks, ...args: Parameters<typeof poll>) {
        pids.push(process.pid)
        return poll.apply(this, args)
      })
      await fixture.on(fixture.hosts[0], cluster => cluster.map('m').set('first', 1))
      assert.equal(pids.filter(pid => pid === pids[0]).length, 1)
    })
  })
})

describe('a delayed timestamp that starts the replicated clock', () => {
  /** Blocks the clients as soon as one has made a stamp, and resolves with its host. */
  async function blockAtStamp(t: TestContext, { hosts, stage }: Fixture): Promise<Host> {
    let sender: Host | undefined
    const { stamp } = TimeKeeper.prototype
    t.mock.method(TimeKeeper.prototype, 'stamp', function (this: TimeKeeper, ...args: Parameters<typeof stamp>) {
      if (sender === undefined) for (const { client } of hosts) stage.scheduler.block(client!.process)
      sender ??= hosts.find(({ client }) => client!.process.pid === process.pid)
      return stamp.apply(this, args)
    })
    await stage.until(() => sender !== undefined, 'no replica makes a stamp')
    return sender!
  }

  async function assertWholeLife(fixture: Fixture, host: Host): Promise<void> {
    const calledAt = fixture.stage.now
    await fixture.on(host, cluster => cluster.map('m').set('key', 1, { ttlMs: TTL_MS }))
    await fixture.sleep(2000)
    const entry = await fixture.on(host, cluster => cluster.map('m').getEntry('key'))
    const lifeMs = (entry?.ttlMs ?? 0) + fixture.stage.now - calledAt
    assert.ok(lifeMs > TTL_MS - 500, `it lives for ${lifeMs} ms`)
  }

  it('does not shorten the TTLs of the first entries written', async t => {
    const fixture = new Fixture('maps', { isAgreedOnly: true })
    await fixture.play(async () => {
      const [a] = fixture.hosts
      const stamping = blockAtStamp(t, fixture)
      const first = fixture.on(a, cluster => cluster.map('m').set('first', 1))
      await stamping
      const blocks = fixture.hosts.map(host => fixture.block(host, host === a ? 1 : 1000))
      await fixture.sleep(900)
      await Promise.all([...blocks, first, assertWholeLife(fixture, a)])
    })
  })

  it('gives the same time to replicas that have read their disks at different times', async t => {
    const fixture = new Fixture('maps', { kind: 'embedded', isDurable: true, hasWrongClocks: false })
    const { stage, hosts } = fixture
    await fixture.play(async () => {
      await fixture.on(hosts[0], cluster => cluster.map('m').set('first', 1))
      for (const host of hosts) stage.deployment.cutPower(host)
      const stamping = blockAtStamp(t, fixture)
      for (const host of hosts) await stage.deployment.start(host)
      const sender = await stamping
      const blocks = hosts.map(host => fixture.block(host, host === sender ? 8000 : 1500))
      await fixture.sleep(7000)
      await Promise.all([...blocks, assertWholeLife(fixture, hosts.find(host => host !== sender)!)])
    })
  })
})

describe('the first lock grant after a restart of the majority', () => {
  it('waits one lease period if the third node returns with a frozen coordination server', () => {
    const fixture = new Fixture('locks', { kind: 'server', isDurable: true })
    const [a, b, c] = fixture.hosts
    const { stage } = fixture
    const { deployment } = stage
    return fixture.play(async () => {
      await fixture.lock(c)
      stage.scheduler.block(c.keeper!.process)
      deployment.ring.setFrozen(c.daemon!, true)
      for (const host of [a, b]) deployment.cutPower(host)
      for (const host of [a, b]) await deployment.start(host)
      while (!loadedReplicas(a.keeper!.cluster).get('locks')?.isActive) await fixture.sleep(10)
      const recoveredAt = stage.now
      deployment.ring.setFrozen(c.daemon!, false)
      const { grantedAt } = await fixture.lock(a)
      assert.ok(grantedAt - recoveredAt >= stage.setup.leaseMs, `granted after ${grantedAt - recoveredAt} ms`)
    })
  })
})
