// Deadlines across stops of all nodes while a wall clock is wrong, on simulated hosts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import { controlCommand, stampedCommand } from '../../../../src/coordination/state-machine/envelope.js'
import { ABSENT_REPORTS_MAX } from '../../../../src/coordination/time/clock-offsets.js'
import { clockOffsetOf } from '../../../../src/coordination/time/downtime.js'
import { backUp, restore } from '../../../support/coordination/history/backups.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import { IGNORED } from '../../../support/coordination/served-machine.js'

const HOUR_MS = 3_600_000
const DOWN_MS = 60_000
const SLACK_MS = 500

class DeadlineFixture extends Fixture {
  #deadline = 0

  constructor(nodes = [1, 2, 3], isDurable = true) {
    super('maps', { kind: isDurable ? 'embedded' : 'daemon', isDurable, nodes })
  }

  async set(host: Host, pauseMs = 100): Promise<void> {
    await this.on(host, cluster => cluster.map('m').set('key', 1, { ttlMs: HOUR_MS }))
    this.#deadline = this.stage.now + HOUR_MS
    await this.sleep(pauseMs)
  }

  /** Stops all hosts. The clock of `host` jumps while they are down. */
  async outage(host = this.hosts[0], jumpMs = 0): Promise<void> {
    this.stopAll()
    host.clockStartMs += jumpMs
    await this.sleep(DOWN_MS)
  }

  async assertDeadline(host: Host, lateMaxMs = SLACK_MS): Promise<void> {
    const entry = await this.on(host, cluster => cluster.map('m').getEntry('key'))
    const lateMs = this.stage.now + (entry?.ttlMs ?? 0) - this.#deadline
    assert.ok(lateMs >= -SLACK_MS && lateMs <= lateMaxMs, `the deadline has moved by ${lateMs} ms`)
  }
}

for (const errorMs of [-2 * HOUR_MS, 2 * HOUR_MS]) {
  describe(`the cluster downtime counted towards TTLs, with one clock two hours ${errorMs < 0 ? 'behind' : 'ahead'},`, () => {
    for (const [nodes, back] of [
      [
        [1, 2, 3],
        [2, 3],
      ],
      [
        [1, 2, 3],
        [1, 2],
      ],
      [
        [1, 2],
        [1, 2],
      ],
    ] as const) {
      it(`is exact if the last writer's clock is always wrong, and nodes ${back.join(' and ')} of a ${nodes.length}-node cluster restart`, () => {
        const fixture = new DeadlineFixture([...nodes])
        const [a, b] = fixture.hosts
        a.clockStartMs += errorMs
        return fixture.play(async () => {
          await fixture.set(a)
          await fixture.set(a)
          await fixture.outage()
          await fixture.start(back.map(nodeId => fixture.hosts[nodeId - 1]!))
          await fixture.assertDeadline(b)
        })
      })
    }

    it('is exact if one of three clocks jumps at boot, and the third node starts a second late', () => {
      const fixture = new DeadlineFixture()
      const [a, b, c] = fixture.hosts
      return fixture.play(async () => {
        await fixture.set(b)
        await fixture.outage(a, errorMs)
        await Promise.all([fixture.start([a, b]), fixture.sleep(1000).then(() => fixture.start([c]))])
        await fixture.assertDeadline(a)
      })
    })

    it('is never overestimated if one of two clocks jumps at boot', () => {
      const fixture = new DeadlineFixture([1, 2])
      const [a, b] = fixture.hosts
      return fixture.play(async () => {
        await fixture.set(b)
        await fixture.outage(a, errorMs)
        await fixture.start()
        await fixture.assertDeadline(a, errorMs > 0 ? SLACK_MS : 2 * DOWN_MS)
      })
    })

    it('is exact for a single voter whose clock jumps while it runs', () => {
      const fixture = new DeadlineFixture([1])
      const [a] = fixture.hosts
      return fixture.play(async () => {
        await fixture.set(a)
        for (const act of [() => fixture.set(a), () => fixture.sleep(2000)]) {
          a.clockStartMs += errorMs
          await act()
          await fixture.outage()
          await fixture.start()
          await fixture.assertDeadline(a)
        }
      })
    })

    it('is exact after a backup and restore by the node with the wrong clock', () => {
      const fixture = new DeadlineFixture()
      const [a, b] = fixture.hosts
      a.clockStartMs += errorMs
      return fixture.play(async () => {
        await fixture.set(b)
        await fixture.set(a)
        const backup = await backUp(fixture, a)
        await fixture.outage()
        await restore(fixture, a, backup)
        await fixture.assertDeadline(b)
      })
    })
  })
}

describe('a downtime of the whole cluster', () => {
  it('counts towards TTLs even if it begins right after the first write', () => {
    const fixture = new DeadlineFixture()
    const [a] = fixture.hosts
    return fixture.play(async () => {
      await fixture.set(a, 0)
      await fixture.outage()
      await fixture.start()
      await fixture.assertDeadline(a)
    })
  })

  for (const [count, cause] of [
    [1, 'disagree'],
    [2, 'have gone back'],
  ] as const) {
    it(`causes a warning that the wall clocks ${cause} if ${count === 1 ? 'one of two clocks is' : 'both clocks are'} an hour behind`, t => {
      const fixture = new DeadlineFixture([1, 2])
      const [a] = fixture.hosts
      let log = ''
      t.mock.method(fixture.stage, 'tell', (line: string) => {
        log += `${line}\n`
      })
      return fixture.play(async () => {
        await fixture.set(a)
        await fixture.outage()
        for (const host of fixture.hosts.slice(0, count)) host.clockStartMs -= HOUR_MS
        await fixture.start()
        await fixture.set(a)
        assert.deepEqual([...new Set(log.match(/(?<=may be late: the wall clocks )[a-z ]+(?= \()/g))], [cause])
      })
    })
  }

  it('that was not counted towards TTLs is not added later', () => {
    const fixture = new DeadlineFixture()
    const [a, b, c] = fixture.hosts
    return fixture.play(async () => {
      await fixture.set(b)
      await fixture.outage(a, -HOUR_MS)
      await fixture.start([a, b])
      await fixture.set(b)
      await fixture.outage(a, HOUR_MS)
      await fixture.start([a, c])
      await fixture.assertDeadline(c)
    })
  })

  it('is not counted towards TTLs twice by a node that kept running', () => {
    const fixture = new DeadlineFixture()
    const [a, b, c] = fixture.hosts
    const { deployment } = fixture.stage
    return fixture.play(async () => {
      await fixture.set(b)
      await fixture.sleep(DOWN_MS)
      deployment.ring.setFrozen(c.daemon!, true)
      for (const host of [a, b]) deployment.cutPower(host)
      a.clockStartMs -= HOUR_MS
      await fixture.start([a, b])
      await fixture.set(b)
      const writing = fixture.on(c, cluster =>
        cluster
          .map('m')
          .set('other', 1)
          .catch(() => {}),
      )
      await fixture.sleep(10)
      deployment.ring.setFrozen(c.daemon!, false)
      await writing
      await fixture.sleep(10_000)
      await fixture.assertDeadline(c)
      await fixture.assertDeadline(b)
    })
  })
})

describe('a new replica whose peers do not answer its clock queries', () => {
  it('gets the replicated clock from a peer that already knows it', async () => {
    // One of these falls between the start of the time and the first reply of its sender.
    for (let startedMs = 0.5; startedMs < 6; startedMs += 0.5) {
      const fixture = new DeadlineFixture([1, 2, 3], false)
      const [a, b, c] = fixture.hosts
      await fixture.play(async () => {
        const blocking = fixture.block(b, 900)
        fixture.on(a, cluster => cluster.map('m').set('first', 1))
        await fixture.sleep(startedMs)
        fixture.block(a, 20_000)
        await blocking
        await Promise.all([fixture.set(b), fixture.sleep(1000).then(() => fixture.block(c, 3000))])
        await fixture.sleep(5000)
        await fixture.assertDeadline(c)
      })
    }
  })

  it("keeps an entry's expiry time when the only replica with a running clock returns", async () => {
    for (let startedMs = 0.5; startedMs < 6; startedMs += 0.5) {
      const fixture = new DeadlineFixture([1, 2, 3], false)
      const [a, b, c] = fixture.hosts
      await fixture.play(async () => {
        const late = [fixture.block(b, 5000), fixture.block(c, 5000)]
        fixture.on(a, cluster => cluster.map('m').set('first', 1)).catch(() => {})
        await fixture.sleep(startedMs)
        const away = fixture.block(a, 20_000)
        await Promise.all(late)
        await fixture.set(b)
        await away
        await fixture.sleep(5000)
        await fixture.assertDeadline(c)
      })
    }
  })

  it('refuses calls until a second node has reported its clock', () => {
    const fixture = new DeadlineFixture([1, 2, 3], false)
    const [a, b, c] = fixture.hosts
    const { deployment } = fixture.stage
    return fixture.play(async () => {
      await fixture.set(a)
      await fixture.sleep(DOWN_MS)
      deployment.killKeeper(c)
      c.clockStartMs += 2 * HOUR_MS
      await deployment.start(c)
      while (!loadedReplicas(c.keeper!.cluster).get('maps')?.isActive) await fixture.sleep(1)
      const blocks = [fixture.block(a, 20_000), fixture.block(b, 20_000)]
      await fixture.on(c, cluster => assert.rejects(cluster.map('m').set('other', 1), /have not reported their clocks/))
      await Promise.all(blocks)
      await fixture.assertDeadline(c)
    })
  })
})

describe("the offset of a node's clock from the replicated clock", () => {
  function machineAt(level: number): ConnectedMachine<unknown> {
    const machine = new ConnectedMachine(new MapTable(() => {}), IGNORED, () => {})
    machine.featureLevelChanged(level)
    return machine
  }
  const tell = controlCommand({ kind: 'tell', ids: [] })

  it('is not inferred from the only node that has reported its clock', () => {
    const machine = machineAt(5)
    machine.apply(stampedCommand({ reading: 0, timeOfDay: 9000 }, tell), { nodeId: 1, pid: 1 })
    assert.deepEqual([clockOffsetOf(machine, 1), clockOffsetOf(machine, 2)], [0, undefined])
  })

  it("is not inferred from the last writer of an older release, if that writer's clock is behind", () => {
    const machine = machineAt(4)
    machine.apply(stampedCommand({ reading: 9000, timeOfDay: 2000 }, tell), { nodeId: 1, pid: 1 })
    assert.equal(clockOffsetOf(machine, 2), 0)
  })

  it('is stored in snapshots, for a limited number of absent nodes, in newer clusters (feature level 5 and later)', () => {
    for (const level of [4, 5]) {
      const [machine, copy] = [machineAt(level), machineAt(level)]
      const report = stampedCommand({ reading: 10, timeOfDay: 10 }, controlCommand({ kind: 'ask', id: 3 }))
      for (let nodeId = 1; nodeId < 20; nodeId++) machine.apply(report, { nodeId, pid: 1 })
      machine.membersChanged({ members: [{ nodeId: 1, pid: 1 }], left: [], joined: [] })
      const snapshot = machine.snapshot()
      copy.restore(snapshot)
      const expected = level === 5 ? [-7, 1 + ABSENT_REPORTS_MAX] : [undefined, 0]
      assert.deepEqual([copy.offsets.of(1), copy.offsets.reports.length], expected)
      for (let length = 0; length < snapshot.length; length++)
        assert.throws(() => copy.restore(snapshot.subarray(0, length)), RangeError)
    }
  })
})
