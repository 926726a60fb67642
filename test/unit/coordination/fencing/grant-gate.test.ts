import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GrantsPausedError } from '../../../../src/coordination/fencing/grant-gate.js'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { acquireCommand, LockTable, releaseCommand } from '../../../../src/coordination/locks/state.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'
import { lockLckCommand, openLckCommand, purgeLckCommand } from '../../../../src/saforum/lck/commands.js'
import { LckTable } from '../../../../src/saforum/lck/state.js'
import { IGNORED, ServedMachine } from '../../../support/coordination/served-machine.js'

const NOW = 1_800_000_000_000_000
const HOUR = 3_600_000_000

class Locks extends ServedMachine<LockTable> {
  #number = 0

  constructor(level = 4) {
    super(() => new LockTable(IGNORED), { level })
  }

  /** Returns the token, or 0 if the request waits. */
  acquire(name: string, clock: number, nodeId = 1): number {
    const request = { kind: LockKind.LOCK, name, isShared: false, mayWait: true, pid: 1, ttlMs: 0, clock }
    const answer = this.apply(acquireCommand({ ...request, number: ++this.#number }), nodeId)
    return answer.state === 'held' ? answer.fence : 0
  }

  /** Does the keeper's work, and returns the ceiling. */
  open(clock: number): number {
    const { epoch } = this.connected.gate!.state
    const ceiling = Math.max(this.connected.gate!.ceilingForClock(clock)!, this.connected.gate!.ceilingForTokens(0)!)
    this.gate({ kind: 'reserve', ceiling })
    this.gate({ kind: 'confirm', epoch, ceiling })
    this.gate({ kind: 'resume', epoch })
    return ceiling
  }
}

describe('fencing tokens with an upper bound reserved on disk', () => {
  it('follow the clock, and increase by one when the clock jumps back', () => {
    const locks = new Locks()
    locks.open(NOW)
    assert.deepEqual([locks.acquire('a', NOW + 5), locks.acquire('b', NOW - HOUR)], [NOW + 5, NOW + 6])
    assert.equal(locks.connected.gate!.ceilingForClock(NOW + 5), undefined)
  })

  it("stay below that bound until it is raised, even if a client's clock jumps ahead", () => {
    const locks = new Locks()
    const ceiling = locks.open(NOW)
    let notified = 0
    locks.connected.gate!.listeners.add(() => notified++)
    const first = locks.acquire('a', NOW + HOUR)
    assert.ok(first < ceiling)
    assert.equal(notified, 1)
    locks.acquire('a', NOW, 2)
    locks.apply(releaseCommand([1], NOW + HOUR))
    assert.equal(locks.table.holder(LockKind.LOCK, 'a')?.fence, first + 1)
    locks.gate({ kind: 'reserve', ceiling: NOW + 2 * HOUR })
    assert.equal(locks.acquire('b', NOW + HOUR), first + 2, 'a reserved ceiling may not be on disk')
    locks.gate({ kind: 'confirm', epoch: 0, ceiling: NOW + 2 * HOUR })
    assert.equal(locks.acquire('c', NOW + HOUR), NOW + HOUR)
  })

  it('are refused when the reserved range is used up, while lock releases still work', () => {
    const locks = new Locks()
    const ceiling = locks.open(NOW)
    locks.table.gated.recover(ceiling - 1000)
    locks.connected.restore(locks.connected.snapshot().slice())
    assert.throws(() => locks.acquire('a', NOW), { code: 'CS_ERR_TRY_AGAIN', applied: 'no', message: /used up/ })
    assert.equal(locks.apply(releaseCommand([1], NOW)).state, 'freed')
  })

  it('are set aside for each waiting lock request in an older cluster (feature level 5)', () => {
    const locks = new ServedMachine(() => new LockTable(IGNORED))
    locks.connected.gate!.level = 5
    locks.gate({ kind: 'reserve', ceiling: 4 })
    locks.gate({ kind: 'confirm', epoch: 0, ceiling: 4 })
    const request = { kind: LockKind.LOCK, name: 'a', isShared: false, mayWait: true, pid: 1, ttlMs: 0, clock: NOW }
    for (const number of [1, 2, 3]) locks.apply(acquireCommand({ ...request, number }))
    assert.throws(() => locks.apply(acquireCommand({ ...request, number: 4 })), /used up/)
    for (const number of [1, 2]) locks.apply(releaseCommand([number], NOW))
    assert.equal(locks.table.holder(LockKind.LOCK, 'a')?.fence, 3)
  })

  it('ignore a new bound that they have already exceeded by the time it is confirmed', () => {
    const locks = new Locks()
    locks.gate({ kind: 'reserve', ceiling: NOW })
    locks.acquire('a', NOW + HOUR)
    locks.gate({ kind: 'confirm', epoch: 0, ceiling: NOW })
    assert.equal(locks.connected.gate!.state.ceiling, 0)
  })

  it('continue above that bound after a power cut that lost lock grants, regardless of the clock', () => {
    const locks = new Locks()
    locks.open(NOW)
    const onDisk = locks.connected.snapshot().slice()
    const lost = locks.acquire('a', NOW + HOUR)
    locks.connected.restore(onDisk)
    locks.connected.recovered(NO_TERM)
    locks.open(NOW - HOUR)
    assert.ok(locks.acquire('a', NOW - HOUR) > lost)
  })

  it('exceed both the tokens in a backup and the current clock after that backup is restored', () => {
    const locks = new Locks()
    const ceiling = locks.open(NOW)
    locks.acquire('a', NOW)
    for (const floor of [0, NOW + HOUR]) {
      const { table } = locks.restored(floor)
      assert.deepEqual([table.size, table.gated.tokens!.highest()], [0, Math.max(ceiling, floor)])
    }
  })
})

describe('a recovery that has lost no command', () => {
  const term = { ...NO_TERM, seq: 7 }
  function recovered(before = (_: Locks): unknown => 0): Locks {
    const locks = new Locks()
    before(locks)
    locks.connected.recovered(term)
    return locks
  }
  const hasNoHolder = (locks: Locks) => locks.connected.gate!.hasNoHolder(term)

  it('shows that no client holds a lock only if it has found none, and is the last recovery', () => {
    assert.equal(hasNoHolder(recovered()), true)
    assert.equal(hasNoHolder(recovered(locks => locks.acquire('a', NOW))), false)
    assert.equal(recovered().connected.gate!.hasNoHolder({ ...term, seq: 6 }), false)
  })

  it('shows nothing once grants have resumed, or a snapshot has replaced the state', () => {
    const resumed = recovered()
    resumed.open(NOW)
    resumed.acquire('a', NOW)
    resumed.connected.gate!.recover()
    assert.equal(hasNoHolder(resumed), false)
    const replaced = recovered()
    replaced.connected.restore(resumed.connected.snapshot().slice())
    assert.equal(hasNoHolder(replaced), false)
  })
})

describe('the pause of lock grants after a crash recovery', () => {
  it('blocks old waiters and new requests until the resume command for that recovery', () => {
    const locks = new Locks()
    locks.acquire('a', NOW)
    locks.acquire('a', NOW, 2)
    locks.restartAll()
    assert.equal(locks.table.size, 0)
    locks.gate({ kind: 'resume', epoch: 0 })
    locks.connected.restore(locks.connected.snapshot().slice())
    assert.throws(() => locks.acquire('a', NOW), GrantsPausedError)
    locks.gate({ kind: 'resume', epoch: 1 })
    assert.ok(locks.acquire('a', NOW) > NOW)
  })

  it('is not triggered when a member merely leaves, or by a restart of the oldest clusters (feature level 1)', () => {
    const locks = new Locks()
    locks.leave(3)
    assert.equal(locks.acquire('a', NOW), NOW)
    const old = new Locks(1)
    old.restartAll()
    assert.equal(old.acquire('a', NOW), NOW)
    assert.deepEqual(old.connected.snapshot(), Uint8Array.of(0, 0, 0, 0, ...old.table.snapshot()))
  })

  it('also applies to SA Forum locks, whose orphan locks survive a restart but not a restore', () => {
    const locks = new ServedMachine(() => new LckTable(IGNORED))
    const open = openLckCommand({ number: 1, connection: 1, name: 'tape', isCreating: true, hasCallback: false })
    const wish = { isExclusive: true, isOrphanable: true, isQueued: true, mayWait: true, signal: 0n }
    const lock = lockLckCommand({ ...wish, number: 2, open: 1 })
    for (const nodeId of [1, 2]) locks.apply(open, nodeId)
    assert.deepEqual([locks.apply(lock, 1), locks.apply(lock, 2)], ['granted', 'waiting'])
    locks.restartAll()
    assert.equal(locks.restored(0).table.size, 0)
    locks.apply(open)
    assert.throws(() => locks.apply(lock), GrantsPausedError)
    locks.gate({ kind: 'resume', epoch: 1 })
    assert.equal(locks.apply(lock), 'orphaned')
    locks.apply(purgeLckCommand(1))
    assert.equal(locks.apply(lock), 'granted')
  })
})
