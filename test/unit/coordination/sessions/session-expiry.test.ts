import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'
import { LEASE_MARGIN_MS } from '../../../../src/coordination/leases/lease.js'
import type { SessionCommand } from '../../../../src/coordination/sessions/commands.js'
import { SessionExpiry } from '../../../../src/coordination/sessions/session-expiry.js'
import { SessionTable } from '../../../../src/coordination/sessions/state.js'
import type { ReplicaState } from '../../../../src/replication/machine/types.js'
import { VirtualClock } from '../../../../src/testing/virtual-clock.js'

function setUp() {
  const table = new SessionTable({ apply: () => ({}), left: () => {} })
  const replica = {
    state: 'active' as ReplicaState,
    logProgress: { length: 0, committed: 0 },
    submitForSessions: async (command: SessionCommand) => table.apply(command, 1),
  }
  const clock = new VirtualClock()
  const timers = { ...SYSTEM_TIMERS, now: () => clock.nowMs, after: clock.after.bind(clock) }
  const expiry = new SessionExpiry(table, replica, timers)
  table.onLeaseStarted = session => expiry.leaseStarted(session)
  const identity = { credentialId: '', credentialName: '', label: '' }
  const open = (id: number, leaseMs: number) =>
    table.apply({ kind: 'open', id, ...identity, leaseMs, maxLeaseMs: leaseMs }, 1)
  const pass = async (ms: number) => {
    for (const end = clock.nowMs + ms; clock.nowMs < end; ) {
      clock.moveTo(Math.min(end, clock.nextDueMs))
      await new Promise(setImmediate)
    }
  }
  const expectExpiry = async (leaseMs: number) => {
    const { size } = table
    await pass(leaseMs + LEASE_MARGIN_MS)
    assert.equal(table.size, size)
    await pass(1000)
    assert.equal(table.size, size - 1)
  }
  return { table, replica, open, pass, expectExpiry }
}

describe('the expiry of client sessions', () => {
  it('scans all sessions about once per lease period, and counts from the last renewal', async t => {
    const { table, open, pass, expectExpiry } = setUp()
    const scans = t.mock.method(table, 'values').mock
    open(1, 20_000)
    for (let i = 0; i < 10; i++) {
      await pass(6000)
      table.apply({ kind: 'renew', sessions: [{ id: 1, epoch: 0, acknowledged: 0 }] }, 1)
    }
    assert.equal(scans.callCount(), 4)
    await expectExpiry(20_000)
  })

  for (const state of ['active', 'readonly'] as const) {
    it(`ends a short lease on time if it began after a long one, while the replica was ${state === 'readonly' ? 'read-only' : state}`, async () => {
      const { replica, open, pass, expectExpiry } = setUp()
      open(1, 60_000)
      await pass(3000)
      replica.state = state
      open(2, 2000)
      if (state !== 'active') await pass(10_000)
      replica.state = 'active'
      await expectExpiry(2000)
    })
  }

  it('does not count the time during which the replicated log is stalled', async () => {
    const { replica, open, pass, expectExpiry } = setUp()
    open(1, 2000)
    replica.logProgress.length = 5
    await pass(20_000)
    replica.logProgress.committed = 5
    await expectExpiry(1500)
  })

  it('continues even if the replicated log always has a backlog', async () => {
    const { table, replica, open, pass } = setUp()
    open(1, 2000)
    for (let committed = 0; committed < 16; committed++) {
      replica.logProgress = { committed, length: committed + 2 }
      await pass(500)
    }
    assert.equal(table.size, 0)
  })

  it('retries a failed expiry command at the next tick', async t => {
    const { table, replica, open, pass } = setUp()
    const submit = t.mock.method(replica, 'submitForSessions', () => Promise.reject(new Error('no quorum'))).mock
    open(1, 2000)
    await pass(10_000)
    assert.equal(table.size, 1)
    submit.restore()
    await pass(500)
    assert.equal(table.size, 0)
  })
})
