// Each test damages a state as a bug would, and checks what the invariants make of it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientFeed } from '../../../../src/coordination/client-copy/client-feed.js'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { acquireCommand, LockTable } from '../../../../src/coordination/locks/state.js'
import { decodeFrame } from '../../../../src/coordination/server-connection/server-frames.js'
import { SessionTable } from '../../../../src/coordination/sessions/state.js'
import { Invariants } from '../../../../src/coordination/state-machine/invariants.js'
import { FEATURE_LEVEL, V0_2_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { STRICT_VARIABLE } from '../../../../src/replication/strict-invariants.js'
import { lockLckCommand, openLckCommand } from '../../../../src/saforum/lck/commands.js'
import { LckTable } from '../../../../src/saforum/lck/state.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'
import { IGNORED } from '../../../support/coordination/served-machine.js'
import { fakeCluster } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

const owner = (pid: number) => ({ nodeId: 1, pid })

function markAllShared(table: LockTable): void {
  for (const lock of table.survey(LockKind.LOCK)) if (lock !== undefined) Object.assign(lock, { isShared: true })
}

function locks(level = FEATURE_LEVEL) {
  const violations: string[] = []
  const table = new LockTable(IGNORED, violation => violations.push(violation))
  table.featureLevelChanged(level)
  const request = { number: 1, kind: LockKind.LOCK, name: 'a', isShared: false, mayWait: true, ttlMs: 0, clock: 0 }
  const ask = (pid: number, more = {}) => table.apply(acquireCommand({ ...request, pid, ...more }), owner(pid)).state
  const holders = () => [...table.held()].map(({ pid }) => pid)
  return { table, violations, ask, holders }
}

describe('the invariant checks of the lock table', () => {
  it('refuse a second holder of a lock until the first holder leaves, and affect no other lock', () => {
    const { table, violations, ask, holders } = locks()
    ask(1)
    markAllShared(table)
    assert.equal(ask(2, { isShared: true }), 'waiting')
    assert.deepEqual(violations, ["the lock 'a' is exclusive, but process 2 gets it while process 1 holds it"])
    assert.equal(ask(3, { name: 'b' }), 'held')
    assert.deepEqual(holders(), [1, 3])
    table.left([owner(1)])
    assert.deepEqual(holders(), [2, 3])
  })

  it('report a violation but do not prevent it in an older cluster (feature level 5)', () => {
    const { table, violations, ask } = locks(V0_2_LEVEL)
    ask(1)
    markAllShared(table)
    assert.equal(ask(2, { isShared: true }), 'held')
    assert.equal(violations.length, 1)
    const next = locks()
    next.table.restore(table.snapshot())
    assert.deepEqual([next.holders(), next.violations], [[1, 2], violations])
    assert.equal(next.ask(3, { isShared: true }), 'waiting')
    assert.throws(() => new LockTable(IGNORED).restore(table.snapshot()), /an invariant is violated/)
  })

  it('block a grant whose fencing token cannot increase any further, and leave the request waiting', () => {
    const { table, violations, ask, holders } = locks()
    ask(1, { clock: Number.MAX_SAFE_INTEGER })
    ask(2)
    table.left([owner(1)])
    assert.match(violations.join(), /gets the fencing token 9007199254740992 after/)
    assert.deepEqual([holders(), table.state(LockKind.LOCK, 'a').waiting.length], [[], 1])
    table.left([owner(2)])
    assert.equal(table.size, 0)
  })

  it('report a waiter that has a fencing token, and a stored token that was never issued', () => {
    const { table, violations, ask } = locks()
    ask(1)
    ask(2)
    table.find(owner(2), 1)!.fence = 9
    table.left([owner(1)])
    table.restore(table.snapshot())
    assert.match(violations.join('\n'), /granted twice to one request\n.* token 9, but the last one issued is 1$/)
  })

  it('refuse a second holder of an SA Forum lock', () => {
    const violations: string[] = []
    const table = new LckTable({
      changed() {},
      openChanged() {},
      blocked() {},
      violated: text => violations.push(text),
    })
    table.featureLevelChanged(FEATURE_LEVEL)
    const lock = (pid: number, isExclusive: boolean) => {
      table.apply(
        openLckCommand({ number: 1, name: 'r', connection: 1, isCreating: true, hasCallback: false }),
        owner(pid),
      )
      const request = {
        number: 2,
        open: 1,
        isExclusive,
        isOrphanable: false,
        isQueued: true,
        mayWait: true,
        signal: 0n,
      }
      return table.apply(lockLckCommand(request), owner(pid))
    }
    assert.deepEqual([lock(1, true), lock(2, false)], ['granted', 'waiting'])
    table.resource('r')!.exclusive = undefined
    assert.equal(lock(3, false), 'busy')
    table.left([owner(3)])
    assert.deepEqual([table.counts, violations.length], [{ holders: 1, waiting: 1, orphans: 0 }, 2])
  })
})

describe('the invariant checks of the client session table', () => {
  function sessions(owning = new Set<number>()) {
    const violations: string[] = []
    const applied: Uint8Array[] = []
    const table = new SessionTable(
      { apply: command => ({ count: applied.push(command) }), left() {}, owns: ({ pid }) => owning.has(pid) },
      Object.assign(new Invariants(violation => violations.push(violation)), { level: FEATURE_LEVEL }),
    )
    const settings = { credentialId: 'c', credentialName: 'app', label: 'worker', maxLeaseMs: 9000 }
    const open = (id: number, leaseMs = 1000) => table.apply({ kind: 'open', id, leaseMs, ...settings }, 1)
    const write = (sequence: number) =>
      table.apply({ kind: 'write', id: 1, epoch: 0, sequence, acknowledged: 0, command: new Uint8Array() }, 1)
    return { table, violations, open, write }
  }

  it('refuse to apply a write twice, and keep the session', () => {
    const { table, violations, open, write } = sessions()
    open(1)
    write(1)
    Object.assign(table.state.sessions[0]!, { lastSequence: 0 })
    assert.throws(() => write(1), { code: 'CS_ERR_LIBRARY', applied: 'unknown' })
    assert.deepEqual([write(2), violations], [{ count: 2 }, ['session 1 applies write 1 after 1']])
  })

  it('refuse a new session that would inherit the resources of another, or whose lease is too long', () => {
    const { table, open } = sessions(new Set([1]))
    assert.throws(() => open(1), { applied: 'no', message: /still owns resources/ })
    assert.throws(() => open(1, 9001), { applied: 'no', message: /pause for only 9000 ms/ })
    open(1)
    assert.equal(table.size, 1)
  })

  it('report a duplicate session in a snapshot, and resources that outlive their session', () => {
    const owning = new Set<number>()
    const { table, violations, open } = sessions(owning)
    open(1)
    table.state = { ...table.state, sessions: [...table.values(), ...table.values()] }
    owning.add(1)
    table.apply({ kind: 'close', id: 1, epoch: 0 }, 1)
    assert.deepEqual(violations, ['session 1 exists twice', 'session 1 is closed, but still owns resources'])
  })
})

describe('a client with a copy of the replicated state', () => {
  it('gets a snapshot instead of a command that has violated an invariant', () => {
    const frames: Uint8Array[] = []
    const socket = {
      on() {},
      cork() {},
      uncork() {},
      writable: true,
      writableLength: 0,
      write: (frame: Uint8Array) => frames.push(frame),
    }
    const replica = {
      machine: { snapshot: () => Buffer.from('snapshot') },
      level: FEATURE_LEVEL,
      violations: { count: 0 },
      cluster: fakeCluster(new FakeCpg(), 1).cluster,
      stateTime: 0,
      now: () => undefined,
    }
    const feed = new ClientFeed({ socket, replica, self: owner(1), level: FEATURE_LEVEL, onBehind() {} } as never)
    const send = (pid: number) => {
      frames.length = 0
      feed.applied(owner(pid), 1, Buffer.from('acquire'))
      return frames.map(frame => decodeFrame(frame.subarray(4))?.kind)
    }
    replica.violations.count++
    assert.deepEqual([send(1), send(2)], [['level', 'time', 'state', 'failed'], ['applied']])
  })
})

describe('a node with a violated invariant', () => {
  it('logs and counts the violation, keeps the lock holder, and fails only in strict mode', async t => {
    const before = process.env[STRICT_VARIABLE] ?? ''
    t.after(() => Object.assign(process.env, { [STRICT_VARIABLE]: before }))
    process.env[STRICT_VARIABLE] = '0'
    const lines: string[] = []
    const cluster = await createTestCluster({
      nodes: 1,
      log: ({ level, message }) => lines.push(`${level} ${message}`),
    })
    t.after(() => cluster.close())
    const node = cluster.nodes[0]!
    const { signal } = await node.lock('a')
    const { machine, violations } = locksOf(node).replica
    markAllShared(machine)
    for (let i = 0; i < 3; i++) await assert.rejects(node.lock('a', { shared: true, waitMs: 0 }), /was not free/)
    assert.equal(signal.aborted, false)
    assert.equal(lines.filter(line => line.startsWith("error An invariant of the service 'locks'")).length, 1)
    assert.match(await node.health.metrics(), /^corosync_replica_invariant_violations_total\{name="locks"\} 3$/m)

    process.env[STRICT_VARIABLE] = '1'
    const { mock } = t.mock.method(Promise, 'reject', () => {}, { times: 1 })
    violations.report('an example')
    assert.match(String(mock.calls[0]?.arguments[0]), /is violated: an example/)
  })
})
