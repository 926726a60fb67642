// Locks, maps and queues with wall clocks from 1970 to 2200, on simulated hosts. As on a node without a state
// directory, each daemon takes its first ring sequence number from its clock.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { backUp, restore } from '../../../support/coordination/history/backups.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import type { Focus } from '../../../support/coordination/history/setup.js'

const RIGHT_YEAR = 2026
const WRONG_YEARS = [1970, 2040, 2200]
const TTL_MS = 5000

class ClockFixture extends Fixture {
  #token = 0
  #jobId = 0
  #writes = 0

  constructor(focus: Focus = {}) {
    super('locks', { kind: 'embedded', isDurable: true, services: ['locks', 'maps', 'queues'], ...focus })
  }

  setClocks(year: number, hosts: readonly Host[] = this.hosts): void {
    for (const host of hosts) {
      host.clockStartMs = Date.UTC(year, 0) - this.stage.now
      host.ringSequence = (Date.UTC(year, 0) / 1000) * 4
    }
  }

  async restartAll(year: number, hosts: readonly Host[] = this.hosts): Promise<void> {
    this.stopAll()
    this.setClocks(year, hosts)
    await this.sleep(1000)
    await this.start()
  }

  async assertHigherToken(host: Host): Promise<void> {
    const { lock } = await this.lock(host)
    assert.ok(Number.isSafeInteger(lock.fence) && lock.fence > this.#token, `token ${lock.fence} after ${this.#token}`)
    this.#token = lock.fence
    await this.on(host, () => lock.release())
  }

  /** Each host sees all earlier writes, gets higher tokens and job ids, and sets an entry that expires on time. */
  async assertServices(hosts: readonly Host[] = this.hosts): Promise<void> {
    for (const host of hosts) {
      await this.assertHigherToken(host)
      await this.on(host, async cluster => {
        const map = cluster.map('m')
        assert.equal((await map.get('writes')) ?? 0, this.#writes)
        await map.set('writes', ++this.#writes)
        await map.set(`brief ${host.nodeId}`, 1, { ttlMs: TTL_MS })
        const id = await cluster.queue('q').put('job')
        assert.ok(Number.isSafeInteger(id) && id > this.#jobId, `job ${id} after ${this.#jobId}`)
        this.#jobId = id
        await (await cluster.queue('q').take()).done()
      })
    }
    for (const isLeft of [true, false]) {
      await this.sleep(TTL_MS * 0.6)
      for (const { nodeId } of hosts)
        assert.equal(await this.on(hosts[0]!, cluster => cluster.map('m').has(`brief ${nodeId}`)), isLeft)
    }
  }
}

for (const year of WRONG_YEARS) {
  describe(`the coordination services with a wall clock wrongly set to the year ${year}`, () => {
    for (const kind of ['embedded', 'server'] as const) {
      it(`work if all nodes have that clock, and after it is corrected, ${kind === 'embedded' ? 'on embedded nodes' : 'on coordination servers'}`, () => {
        const fixture = new ClockFixture({ kind, isAgreedOnly: kind === 'server' })
        fixture.setClocks(year)
        return fixture.play(async () => {
          await fixture.assertServices()
          for (const next of [year, RIGHT_YEAR]) {
            await fixture.restartAll(next)
            await fixture.assertServices()
          }
        })
      })
    }

    for (const isDurable of [true, false]) {
      it(`work if one node joins with that clock, and after it has left (state ${isDurable ? 'on disk' : 'in memory'})`, () => {
        const fixture = new ClockFixture({ isDurable })
        const [wrong, ...others] = fixture.hosts
        return fixture.play(async () => {
          await fixture.assertServices()
          fixture.stage.deployment.cutPower(wrong)
          fixture.setClocks(year, [wrong])
          await fixture.start([wrong])
          await fixture.assertServices()
          // A later era would rank like a forced recovery.
          const eras = await fixture.on(wrong, async cluster =>
            [...loadedReplicas(cluster).values()].map(({ driver }) => driver?.status.era),
          )
          assert.deepEqual(eras, [0, 0, 0])
          fixture.stage.deployment.cutPower(wrong)
          await fixture.sleep(30_000)
          await fixture.assertServices(others)
          if (!isDurable) return
          await fixture.restartAll(RIGHT_YEAR)
          await fixture.assertServices()
        })
      })
    }

    for (const nodes of [[1], [1, 2, 3]]) {
      it(`work if a ${nodes.length}-node cluster always boots with that clock, and it is corrected at run time`, () => {
        const fixture = new ClockFixture({ nodes })
        return fixture.play(async () => {
          await fixture.assertServices()
          for (let boots = 0; boots < 2; boots++) {
            await fixture.restartAll(year)
            await fixture.assertServices()
            fixture.setClocks(RIGHT_YEAR)
            await fixture.assertServices()
          }
        })
      })
    }
  })
}

describe('fencing tokens that were issued while the clock was set to the year 2200', () => {
  for (const [takenIn, restoredIn] of [
    [1970, RIGHT_YEAR],
    [RIGHT_YEAR, 2200],
    [2200, 1970],
  ] as const) {
    it(`keep increasing if a backup is taken with the clock in ${takenIn} and restored with the clock in ${restoredIn}`, () => {
      const fixture = new ClockFixture({ services: ['locks'] })
      const [host] = fixture.hosts
      fixture.setClocks(2200)
      return fixture.play(async () => {
        await fixture.assertHigherToken(host)
        fixture.setClocks(takenIn)
        await fixture.sleep(5000)
        await fixture.assertHigherToken(host)
        const backup = await backUp(fixture, host)
        await fixture.assertHigherToken(host)
        fixture.setClocks(restoredIn)
        await restore(fixture, host, backup)
        await fixture.assertHigherToken(host)
      })
    })
  }
})
