// Fencing tokens and job ids across restarts and restores, with wrong clocks, on simulated hosts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { LockTable } from '../../../../src/coordination/locks/state.js'
import { counterFloor } from '../../../../src/node/backup/counter-floors.js'
import { backUp, restore } from '../../../support/coordination/history/backups.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import { IGNORED, ServedMachine } from '../../../support/coordination/served-machine.js'

const MINUTE_MS = 60_000
const YEAR_MS = 365 * 24 * 60 * MINUTE_MS
const ON_DISK = { kind: 'embedded', isDurable: true } as const

class TokenFixture extends Fixture {
  highest = 0

  constructor(nodes: readonly number[]) {
    super('locks', { ...ON_DISK, nodes })
  }

  /** Each host gets a lock and a leadership, whose tokens must exceed all earlier ones. */
  async grant(hosts: readonly Host[] = this.hosts): Promise<void> {
    for (const host of hosts) {
      const [fence, term] = await this.on(host, async cluster => {
        const [lock, lead] = [await cluster.lock('a'), await cluster.elect('b')]
        await Promise.all([lock.release(), lead.resign()])
        return [lock.fence, lead.term] as const
      })
      assert.ok(this.highest < fence && fence < term, `${fence} and ${term} follow ${this.highest}`)
      this.highest = term
    }
  }

  async restart(times: number): Promise<void> {
    for (let i = 0; i < times; i++) {
      this.stopAll()
      await this.start()
      await this.grant()
    }
  }
}

describe('fencing tokens', () => {
  it('do not drift ahead of the clock across restarts', () => {
    const fixture = new TokenFixture([1])
    return fixture.play(async () => {
      await fixture.restart(20)
      const leadMs = fixture.highest / 1000 - fixture.hosts[0].clockStartMs - fixture.stage.now
      assert.ok(leadMs <= 10 * MINUTE_MS, `the lead is ${leadMs} ms`)
    })
  })

  for (const [nodes, errorMs] of [
    [[1], 0],
    [[1, 2], 0],
    [[1, 2, 3], YEAR_MS],
    [[1, 2, 3], -YEAR_MS],
  ] as const) {
    it(`keep increasing across repeated restores of a ${nodes.length}-node cluster with ${errorMs === 0 ? 'correct clocks' : errorMs > 0 ? 'one clock a year ahead' : 'one clock a year behind'}`, () => {
      const fixture = new TokenFixture(nodes)
      return fixture.play(async () => {
        await fixture.grant()
        const first = await backUp(fixture, fixture.hosts[0])
        for (const host of fixture.hosts) {
          host.clockStartMs += errorMs
          await fixture.restart(2)
          await restore(fixture, host, first)
          await fixture.grant()
          await restore(fixture, host, await backUp(fixture, host))
          await fixture.grant()
          host.clockStartMs -= errorMs
        }
        await fixture.restart(2)
        await restore(fixture, fixture.hosts[0], first)
        await fixture.grant()
      })
    })
  }

  it('keep increasing across a forced recovery on a node that has missed restarts', () => {
    const fixture = new TokenFixture([1, 2, 3])
    const [one, two, three] = fixture.hosts
    return fixture.play(async () => {
      await fixture.grant()
      await fixture.sleep(1000)
      for (let i = 0; i < 2; i++) {
        fixture.stopAll()
        await fixture.start([one, two])
        await fixture.grant([one])
      }
      fixture.stopAll()
      await fixture.stage.deployment.start(three)
      await fixture.on(three, cluster => locksOf(cluster).replica.forceQuorum())
      await fixture.grant([three])
    })
  })

  it('stay above a stored upper bound that is far ahead of the clock, across restarts and restores', () => {
    const fixture = new TokenFixture([1])
    const [host] = fixture.hosts
    host.clockStartMs += YEAR_MS
    return fixture.play(async () => {
      await fixture.grant()
      host.clockStartMs -= YEAR_MS
      await fixture.grant()
      const backup = await backUp(fixture, host)
      for (let i = 0; i < 2; i++) {
        await fixture.restart(3)
        await restore(fixture, host, backup)
        await fixture.grant()
      }
    })
  })

  it('resume after a restore above any value that 400 restarts of an older cluster (below feature level 5) can reach', () => {
    const { connected } = new ServedMachine(() => new LockTable(IGNORED))
    const floor = counterFloor('locks', connected, 2, { takenAt: 1, featureLevel: 4 })
    assert.ok(floor > (10 + 3 * 400) * MINUTE_MS * 1000)
  })
})

describe('job ids', () => {
  it('keep increasing across a restore on a node whose clock is hours behind', () => {
    const fixture = new Fixture('queues', ON_DISK)
    const [a, b] = fixture.hosts
    b.clockStartMs -= 120 * MINUTE_MS
    return fixture.play(async () => {
      await fixture.on(a, cluster => cluster.queue('q').put(1))
      const backup = await backUp(fixture, a)
      await fixture.sleep(1000)
      const lost = await fixture.on(a, cluster => cluster.queue('q').put(2))
      await restore(fixture, b, backup)
      assert.ok((await fixture.on(b, cluster => cluster.queue('q').put(3))) > lost)
    })
  })
})
