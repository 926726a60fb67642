// Writes and locks beside a silent node, with `totem.remove_slow_nodes: auto`, on real engines in virtual time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LEASE_MARGIN_MS, LEASE_REST_MS, SLACK_MS } from '../../../../src/coordination/leases/lease.js'
import { lckStateOf } from '../../../../src/saforum/lck/replica.js'
import { describe as descriptionOf, type Host } from '../../../support/coordination/history/deployment.js'
import { Fixture, PLAIN_ENGINE } from '../../../support/coordination/history/fixture.js'
import type { Setup } from '../../../support/coordination/history/setup.js'
import { lockUserOf } from '../../../support/saforum/lock-user.js'

/** The default timeouts of five embedded nodes. */
const TOKEN_MS = 2950
const ROUND_MS = 2.2 * TOKEN_MS
const LEASE_MS = ROUND_MS + SLACK_MS
const THREE_NODES_MS = 3630
/** An idle ring holds the token for up to this long, and the timeouts count from the last token. */
const HOLD_MS = 600
const QUORUM_TIMEOUT_MS = 10_000

class FiveNodes extends Fixture {
  constructor(service: Setup['services'][number]) {
    const ring = { nodes: [1, 2, 3, 4, 5], engine: PLAIN_ENGINE, tokenMs: TOKEN_MS }
    super(service, { ...ring, kind: 'embedded', isDurable: true, removesSlowNodes: true, isRemovalAuto: true })
  }

  cut(...nodeIds: number[]): void {
    this.stage.deployment.ring.partition(nodeIds.length === 0 ? [] : [nodeIds])
  }

  /** Gives all nodes but the first the settings of the previous release. */
  mixReleases(): void {
    const { setup, deployment } = this.stage
    const description = descriptionOf({ ...setup, removesSlowNodes: false, isRemovalAuto: false }, PLAIN_ENGINE)
    for (const nodeId of setup.nodes.slice(1)) deployment.engines!.configure({ ...description, nodeId })
  }
}

describe('a silent node of a large cluster', () => {
  it('pauses the writes of the others for no longer than in a cluster of three', () => {
    const fixture = new FiveNodes('maps')
    const write = () => fixture.on(fixture.hosts[1], cluster => cluster.map('m').increment('n'))
    return fixture.play(async () => {
      // The writer borrows the token, or finds the ring idle.
      for (const [nodeId, idleMs] of [
        [1, 0],
        [1, 5000],
        [5, 0],
        [5, 5000],
      ] as const) {
        await write()
        await fixture.sleep(idleMs)
        const cutAt = fixture.stage.now
        fixture.cut(nodeId)
        await write()
        assert.ok(fixture.stage.now - cutAt < THREE_NODES_MS, `${fixture.stage.now - cutAt} ms`)
        fixture.cut()
        await fixture.sleep(5000)
      }
    })
  })

  it('keeps its lock through every silence that the timeouts would have outlasted', () => {
    const fixture = new FiveNodes('locks')
    return fixture.play(async () => {
      const { lock } = await fixture.lock(fixture.hosts[0])
      for (const ms of [5000, ROUND_MS - 200]) {
        fixture.cut(1)
        await fixture.sleep(ms)
        assert.equal(fixture.hosts[1].daemon!.ringMembers.length, 4)
        fixture.cut()
        await fixture.sleep(2 * ROUND_MS)
        assert.equal(lock.isHeld, true, `${ms} ms`)
      }
    })
  })

  it('fails its calls as soon as without the removal', () => {
    const fixture = new FiveNodes('maps')
    const write = () => fixture.on(fixture.hosts[0], cluster => cluster.map('m').set('n', 1).then(String, String))
    return fixture.play(async () => {
      await write()
      fixture.cut(1)
      await fixture.sleep(ROUND_MS + QUORUM_TIMEOUT_MS + 500)
      const calledAt = fixture.stage.now
      assert.match(await write(), /NoQuorumError/)
      assert.ok(fixture.stage.now - calledAt < 100, `${fixture.stage.now - calledAt} ms`)
    })
  })

  for (const isMixed of [false, true]) {
    const beside = isMixed ? ', beside nodes that lack it' : ''

    it(`loses its ephemeral entries when the timeouts end${beside}`, () => {
      const fixture = new FiveNodes('maps')
      // Only node 1 has the setting, and the timeouts remove node 2.
      if (isMixed) fixture.mixReleases()
      const read = () => fixture.on(fixture.hosts[0], cluster => cluster.map('m').get('n'))
      return fixture.play(async () => {
        for (const idleMs of [0, 5000]) {
          await fixture.on(fixture.hosts[1], cluster => cluster.map('m').set('n', 1, { ephemeral: true }))
          await fixture.sleep(idleMs)
          const cutAt = fixture.stage.now
          fixture.cut(2)
          while ((await read()) !== undefined) await fixture.sleep(50)
          const keptMs = fixture.stage.now - cutAt
          assert.ok(keptMs > ROUND_MS - HOLD_MS && keptMs < ROUND_MS + (isMixed ? HOLD_MS : 100), `${keptMs} ms`)
          fixture.cut()
          await fixture.sleep(5000)
        }
      })
    })

    it(`loses its place among the waiters at its removal, and asks again${beside}`, () => {
      const fixture = new FiveNodes('locks')
      if (isMixed) fixture.mixReleases()
      return fixture.play(async () => {
        const { lock } = await fixture.lock(fixture.hosts[0])
        const silent = fixture.lock(fixture.hosts[1])
        await fixture.sleep(100)
        const waiting = fixture.lock(fixture.hosts[2])
        await fixture.sleep(100)
        const cutAt = fixture.stage.now
        fixture.cut(2)
        await fixture.sleep(4000)
        await fixture.on(fixture.hosts[0], () => lock.release())
        const { grantedAt, lock: next } = await waiting
        assert.ok(grantedAt - cutAt < (isMixed ? ROUND_MS + HOLD_MS : 4100), `${grantedAt - cutAt} ms`)
        fixture.cut()
        await fixture.on(fixture.hosts[2], () => next.release())
        assert.equal((await silent).lock.isHeld, true)
      })
    })

    it(`has as long to stop before the next grant as without the removal${beside}`, () => {
      const fixture = new FiveNodes('locks')
      if (isMixed) fixture.mixReleases()
      return fixture.play(async () => {
        // The partition begins at different ages of the last heartbeat.
        for (const ageMs of [100, 3000, 3600]) {
          const { lock, lostAt } = await fixture.lock(fixture.hosts[0])
          const waiting = fixture.lock(fixture.hosts[1])
          await fixture.sleep(ageMs)
          const cutAt = fixture.stage.now
          fixture.cut(1)
          const { grantedAt, lock: next } = await waiting
          assert.equal(lock.isHeld, false)
          assert.ok(grantedAt - lostAt() >= LEASE_REST_MS + LEASE_MARGIN_MS - 50, `${grantedAt - lostAt()} ms to stop`)
          const latestMs = (isMixed ? ROUND_MS : THREE_NODES_MS) + LEASE_MS + 2 * LEASE_MARGIN_MS
          assert.ok(grantedAt - cutAt <= latestMs, `${grantedAt - cutAt} ms`)
          await fixture.on(fixture.hosts[1], () => next.release())
          fixture.cut()
          await fixture.sleep(3000)
        }
      })
    })
  }
})

class SaLocks extends FiveNodes {
  /** Every grant that a client has seen. */
  readonly #grants: { readonly isHeld: () => boolean }[] = []

  constructor() {
    super('locks')
  }

  /** Node 1 holds the lock, and nodes 2 and 3 wait for it, in that order. */
  async queueUp(isOrphanable = false) {
    await Promise.all(this.hosts.map(host => this.on(host, cluster => lckStateOf(cluster).replica.sync())))
    const holder = await this.#saLock(this.hosts[0], false)
    const first = this.#saLock(this.hosts[1], isOrphanable)
    await this.sleep(100)
    const second = this.#saLock(this.hosts[2], false)
    await this.sleep(100)
    return { holder, first, second }
  }

  /** Resolves with the time of the grant, or with infinity if it takes longer than any lease. */
  grantTime(request: Promise<{ readonly grantedAt: number }>): Promise<number> {
    const never = this.sleep(4 * LEASE_MS).then(() => Number.POSITIVE_INFINITY)
    return Promise.race([request.then(({ grantedAt }) => grantedAt), never])
  }

  #saLock(host: Host, isOrphanable: boolean) {
    return this.on(host, async cluster => {
      const state = lckStateOf(cluster)
      const opened = await state.open(lockUserOf(state), 'r', true, undefined)
      const lock = state.want(opened, { isExclusive: true, isOrphanable, isQueued: true, signal: 0n })
      assert.equal(await state.granted(lock, undefined), 'granted')
      assert.ok(!this.#grants.some(({ isHeld }) => isHeld()), 'two clients hold the lock')
      this.#grants.push({ isHeld: () => lock.claim!.state === 'held' })
      return { grantedAt: this.stage.now, unlock: () => this.on(host, () => state.unlock(lock)) }
    })
  }
}

describe('a waiter for an SA Forum lock on a silent node of a large cluster', () => {
  const FAULTS = {
    'loses power': (fixture: SaLocks) => {
      fixture.stage.deployment.cutPower(fixture.hosts[1])
      return undefined
    },
    freezes: (fixture: SaLocks) => {
      const { process } = fixture.hosts[1].client!
      fixture.stage.scheduler.block(process)
      fixture.cut(2)
      return () => {
        fixture.cut()
        fixture.stage.scheduler.unblock(process, true)
      }
    },
  }

  for (const [fault, begin] of Object.entries(FAULTS)) {
    for (const { when, releaseMs, isOrphanable, latestMs } of [
      { when: 'loses its place at the removal', releaseMs: 4000, isOrphanable: false, latestMs: 4100 },
      { when: 'leaves no orphan lock after the removal', releaseMs: 4000, isOrphanable: true, latestMs: 4100 },
      {
        when: 'blocks a lock that is released before the removal for at most a lease',
        releaseMs: 0,
        isOrphanable: false,
        latestMs: THREE_NODES_MS + LEASE_MS + 2 * LEASE_MARGIN_MS,
      },
    ]) {
      it(`${when}, if its node ${fault}`, () => {
        const fixture = new SaLocks()
        return fixture.play(async () => {
          const { holder, first, second } = await fixture.queueUp(isOrphanable)
          const failedAt = fixture.stage.now
          const resume = begin(fixture)
          await fixture.sleep(releaseMs)
          await holder.unlock()
          const waitedMs = (await fixture.grantTime(second)) - failedAt
          assert.ok(waitedMs < latestMs, `${waitedMs} ms`)
          if (resume === undefined) return
          // The first waiter asks again, and now waits for the second.
          resume()
          await fixture.sleep(2 * LEASE_MS)
          const releasedAt = fixture.stage.now
          await (await second).unlock()
          const delayMs = (await fixture.grantTime(first)) - releasedAt
          assert.ok(delayMs >= 0 && delayMs < 100, `${delayMs} ms`)
        })
      })
    }
  }
})
