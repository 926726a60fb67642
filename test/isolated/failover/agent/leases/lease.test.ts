// The lease of a node whose heartbeats are not committed, on a mock clock.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { guardOf } from '../../../../../src/failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { NodeLease } from '../../../../../src/failover/agent/leases/lease.js'
import { LeaseExpiries } from '../../../../../src/failover/agent/leases/lease-expiries.js'
import { leaseTimesOf } from '../../../../../src/failover/agent/leases/lease-times.js'
import { hostClock } from '../../../../../src/failover/agent/processes/host-clock.js'
import { type AmfCommand, AmfManager, amfCommand } from '../../../../../src/failover/manager/manager.js'
import { V0_1_LEVEL, V0_2_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'

/** A lease of 13.6 s, with a heartbeat every second. */
const TIMES = leaseTimesOf(10_000, 0)
const never = (): Promise<never> => new Promise(() => {})

function stalledLease(t: TestContext) {
  // The guard has the real clock, on which these deadlines are a day away.
  const clock = { seconds: Math.round(hostClock() / 1000) + 86_400 }
  const uptime = t.mock.method(SYSTEM_HOST, 'uptimeMs', () => clock.seconds * 1000)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const events: string[] = []
  const owner = {
    times: () => TIMES,
    renew: never,
    mayRenewInMemory: (): boolean => true,
    renewInMemory: async (): Promise<void> => {},
    stalled: () => events.push('stalled'),
    expired: () => events.push('expired'),
  }
  const lease = new NodeLease(SYSTEM_HOST, 'test', owner)
  t.after(() => {
    lease.end()
    uptime.mock.restore()
    t.mock.timers.reset()
  })
  lease.begin(SYSTEM_HOST.uptimeMs())
  const run = async (seconds: number): Promise<string> => {
    for (let i = 0; i < seconds; i++) {
      clock.seconds++
      t.mock.timers.tick(1000)
      await turn()
    }
    return events.join()
  }
  return { clock, owner, run }
}

describe('a node lease whose heartbeats are blocked by stalled disks', () => {
  it('lasts while it is renewed in memory, each time by the most recently committed lease duration', async t => {
    const { owner, run } = stalledLease(t)
    assert.equal(await run(40), 'stalled')
    owner.times = () => leaseTimesOf(20_000, 0)
    assert.equal(await run(20), 'stalled')
    owner.renewInMemory = never
    assert.equal(await run(14), 'stalled,expired')
  })

  it('gives a unit the earlier deadline as soon as a heartbeat with a shorter wait is in flight', async t => {
    const guardUntil = t.mock.method(guardOf(SYSTEM_HOST), 'guardUntil')
    const headStartMs = () => {
      const { node, units } = guardUntil.mock.calls.at(-1)!.arguments[3]!
      return node - units.web!
    }
    const { owner, run } = stalledLease(t)
    owner.times = () => ({ ...TIMES, unitWaits: { web: TIMES.endsWithinMs - 5000 } })
    await run(1)
    assert.equal(headStartMs(), 4000, 'it counts from this heartbeat, and that of the node from the last')
    owner.times = () => TIMES
    await run(20)
    assert.equal(headStartMs(), 5000, 'renewals in memory keep the shorter wait')
  })

  it('expires if other nodes do not honour in-memory renewals', async t => {
    const { owner, run } = stalledLease(t)
    owner.mayRenewInMemory = () => false
    assert.equal(await run(14), 'expired')
  })

  it('stays expired after a suspend of the host', async t => {
    const { clock, run } = stalledLease(t)
    clock.seconds += 60
    assert.equal(await run(14), 'expired')
  })
})

describe('the expiry timer of a node lease that can be renewed in memory', () => {
  function joined(level: number) {
    const owner = { nodeId: 7, pid: 1 }
    const manager = new AmfManager()
    manager.featureLevelChanged(level)
    const submit = async (command: AmfCommand) => manager.apply(amfCommand(command), owner)
    submit({ do: 'load', model: readModel('service = s {\nnodes = n1\ncomponent = a {\nrun = /a\n}\n}') })
    submit({ do: 'join', node: 'n1', endsWithinMs: 900, renewsInMemory: true })
    submit({ do: 'time', number: manager.timers.find(({ ms }) => ms === 900)!.number })
    return { manager, submit, hasLease: () => manager.hasJoined(owner) }
  }

  it('ends the lease only after a poll of the replicas has found no renewal', t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { manager, submit, hasLease } = joined(V0_2_LEVEL)
    const waits = [900, undefined, 0]
    new LeaseExpiries(SYSTEM_HOST, submit).review(AmfManager.contextOf(manager)!, {
      poll: (holder, ms, answer) => {
        assert.deepEqual([holder, ms], [7, 900])
        const waitMs = waits.shift()
        if (waitMs !== undefined) answer(waitMs)
      },
    })
    for (const expected of [true, true, false]) {
      t.mock.timers.tick(900)
      assert.equal(hasLease(), expected)
    }
  })

  it('ends the lease without polling the replicas in an older cluster (below feature level 5)', () => {
    assert.equal(joined(V0_1_LEVEL).hasLease(), false)
  })
})
