import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import {
  acquireCommand,
  expireCommand,
  LockTable,
  publishCommand,
  releaseCommand,
  renewCommand,
} from '../../../../src/coordination/locks/state.js'
import { runAtOnce } from '../../../../src/coordination/state-machine/steps.js'

const owner = (nodeId: number) => ({ nodeId, pid: 7 })

/** A lock table that records its notifications. */
class Table {
  readonly told: string[] = []
  readonly table = new LockTable({
    given: ({ owner: { nodeId }, number, name }) => this.told.push(`${nodeId}/${number} gets ${name}`),
    ended: ({ owner: { nodeId }, number, name }) => this.told.push(`${nodeId}/${number} frees ${name}`),
  })

  ask(node: number, number: number, name: string, options: Partial<Parameters<typeof acquireCommand>[0]> = {}) {
    const request = { number, kind: LockKind.LOCK, name, isShared: false, mayWait: true, pid: 7, ttlMs: 0, clock: 0 }
    const answer = this.table.apply(acquireCommand({ ...request, ...options }), owner(node))
    return answer.state === 'held' ? answer.fence : answer.state
  }

  free(node: number, ...numbers: number[]) {
    return this.table.apply(releaseCommand(numbers, 0), owner(node)).state
  }

  /** The holders of the lock, followed by its waiters. */
  of(name: string): string {
    const { holders, waiting } = this.table.state(LockKind.LOCK, name)
    const names = (list: typeof holders) => list.map(({ owner: { nodeId }, number }) => `${nodeId}/${number}`).join(' ')
    return `${names(holders)} | ${names(waiting)}`
  }
}

function statesOf(table: LockTable): unknown {
  return Object.values(LockKind).map(kind => runAtOnce(table.list(kind, ticket => ({ ...ticket }))))
}

describe('a lock', () => {
  it('measures its time to live on the replicated clock right after a cluster upgrade (to feature level 6)', () => {
    const deadlineAfterSwitch = (level: number) => {
      const locks = new Table()
      locks.table.advance(5000)
      locks.table.featureLevelChanged(level)
      locks.ask(1, 1, 'a', { ttlMs: 1 })
      return locks.table.find(owner(1), 1)?.expiresAt
    }
    assert.deepEqual([5, 6].map(deadlineAfterSwitch), [0, 6000])
  })

  it('has one holder, and queues waiters in order', () => {
    const locks = new Table()
    assert.equal(locks.ask(1, 1, 'a'), 1)
    assert.equal(locks.ask(2, 1, 'a'), 'waiting')
    assert.equal(locks.ask(3, 1, 'a'), 'waiting')
    assert.equal(locks.ask(3, 2, 'a', { mayWait: false }), 'busy')
    assert.equal(locks.of('a'), '1/1 | 2/1 3/1')
    locks.free(1, 1)
    locks.free(2, 1)
    assert.deepEqual(locks.told, ['1/1 gets a', '1/1 frees a', '2/1 gets a', '2/1 frees a', '3/1 gets a'])
    locks.free(3, 1)
    assert.equal(locks.table.size, 0)
  })

  it('is granted to shared requests until an exclusive request waits', () => {
    const locks = new Table()
    const isShared = true
    locks.ask(1, 1, 'a', { isShared })
    locks.ask(2, 1, 'a', { isShared })
    locks.ask(3, 1, 'a')
    assert.equal(locks.ask(1, 2, 'a', { isShared }), 'waiting')
    assert.equal(locks.ask(2, 2, 'a', { isShared }), 'waiting')
    assert.equal(locks.of('a'), '1/1 2/1 | 3/1 1/2 2/2')
    locks.free(1, 1)
    locks.free(2, 1)
    assert.equal(locks.of('a'), '3/1 | 1/2 2/2')
    locks.free(3, 1)
    assert.equal(locks.of('a'), '1/2 2/2 | ')
  })

  it('keeps its shared or exclusive mode after a restart from a snapshot', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a', { isShared: true })
    locks.ask(1, 2, 'b')
    const restored = new Table()
    restored.table.restore(locks.table.snapshot())
    restored.ask(2, 1, 'a', { isShared: true })
    restored.ask(2, 2, 'b', { isShared: true })
    assert.equal(restored.of('a'), '1/1 2/1 | ')
    assert.equal(restored.of('b'), '1/2 | 2/2')
    assert.equal(restored.table.holder(LockKind.LOCK, 'a')?.owner.nodeId, 1)
    assert.equal(restored.table.holder(LockKind.LOCK, 'c'), undefined)
  })

  it('is independent of a leader election with the same name', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a')
    assert.equal(locks.ask(2, 1, 'a', { kind: LockKind.ELECTION }), 2)
  })

  it('lets a waiter cancel its request', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a')
    locks.ask(2, 1, 'a')
    locks.ask(3, 1, 'a', { isShared: true })
    locks.free(2, 1)
    assert.equal(locks.of('a'), '1/1 | 3/1')
  })

  it('ignores duplicate requests', () => {
    const locks = new Table()
    const fence = locks.ask(1, 1, 'a')
    assert.equal(locks.ask(1, 1, 'a'), fence)
    locks.ask(2, 1, 'a')
    assert.equal(locks.ask(2, 1, 'a'), 'waiting')
    assert.equal(locks.of('a'), '1/1 | 2/1')
  })
})

describe('fencing tokens', () => {
  it('increase with every lock grant, and follow the wall clock unless that clock goes back', () => {
    const locks = new Table()
    const fences = [
      locks.ask(1, 1, 'a', { clock: 1000 }),
      locks.ask(1, 2, 'b', { clock: 1000 }),
      locks.ask(1, 3, 'c', { clock: 5000 }),
      locks.ask(1, 4, 'd', { clock: 4000 }),
    ]
    assert.deepEqual(fences, [1000, 1001, 5000, 5001])
  })
})

describe('lock owners that leave the cluster', () => {
  it('release their locks immediately, and are not granted the locks that they were waiting for', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a')
    locks.ask(2, 1, 'a')
    locks.ask(3, 1, 'a')
    locks.ask(2, 2, 'b')
    locks.told.length = 0
    locks.table.left([owner(1), owner(2)])
    assert.deepEqual(locks.told, ['1/1 frees a', '2/1 frees a', '2/2 frees b', '3/1 gets a'])
    assert.equal(locks.table.size, 1)
  })
})

describe('the time to live of a lock', () => {
  it('releases the lock when it expires, unless it was renewed', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a', { ttlMs: 5 })
    const expire = expireCommand([locks.table.find(owner(1), 1)!], 0)
    locks.table.apply(renewCommand(1), owner(1))
    locks.table.apply(expire, owner(2))
    assert.equal(locks.of('a'), '1/1 | ')
    locks.table.apply(expireCommand([locks.table.find(owner(1), 1)!], 0), owner(2))
    assert.equal(locks.of('a'), ' | ')
    assert.equal(locks.table.apply(renewCommand(1), owner(1)).state, 'gone')
  })

  it('does not run while the request waits', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a')
    locks.ask(2, 1, 'a', { ttlMs: 5 })
    locks.table.apply(expireCommand([locks.table.find(owner(2), 1)!], 0), owner(1))
    assert.equal(locks.table.apply(renewCommand(1), owner(2)).state, 'gone')
    assert.equal(locks.of('a'), '1/1 | 2/1')
  })
})

describe('a snapshot of the lock state machine', () => {
  it('contains the complete state', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a', { isShared: true, ttlMs: 5000, clock: 99 })
    locks.ask(2, 1, 'a', { pid: 99 })
    locks.ask(2, 2, 'a', { kind: LockKind.ELECTION })
    locks.table.apply(renewCommand(1), owner(1))
    const copy = new Table()
    copy.ask(5, 5, 'z')
    copy.table.restore(locks.table.snapshot())
    assert.deepEqual(statesOf(copy.table), statesOf(locks.table))
    assert.deepEqual(copy.table.snapshot(), locks.table.snapshot())
    copy.told.length = 0
    copy.free(1, 1)
    assert.deepEqual(copy.told, ['1/1 frees a', '2/1 gets a'])
    assert.ok(Number(copy.ask(1, 9, 'b')) > Number(locks.table.find(owner(1), 1)!.fence))
  })

  it('yields the same fencing tokens as the original when an owner leaves', () => {
    const locks = new Table()
    locks.ask(2, 1, 'y')
    locks.ask(1, 1, 'x')
    locks.ask(1, 2, 'y')
    locks.free(2, 1)
    locks.ask(3, 1, 'x')
    locks.ask(3, 2, 'y')
    const copy = new Table()
    copy.table.restore(locks.table.snapshot())
    for (const { table } of [locks, copy]) table.left([owner(1)])
    assert.deepEqual(statesOf(copy.table), statesOf(locks.table))
  })

  it('is rejected without effect if it is truncated or has an unsupported format version', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a')
    const snapshot = locks.table.snapshot()
    assert.throws(() => locks.table.restore(Uint8Array.from([2, ...snapshot.subarray(1)])), /version 2, not 1/)
    assert.throws(() => locks.table.restore(snapshot.subarray(0, -1)), /malformed data: truncated/)
    assert.equal(locks.of('a'), '1/1 | ')
  })
})

describe('commands of the lock state machine', () => {
  it('are rejected without effect if they are malformed', () => {
    const locks = new Table()
    locks.ask(1, 1, 'a')
    const before = locks.table.snapshot()
    const command = releaseCommand([1], 9)
    for (const bytes of [command.subarray(0, -1), Uint8Array.from([...command, 0]), Uint8Array.of(9, 0, 0, 0)]) {
      assert.throws(() => locks.table.apply(bytes, owner(1)), RangeError)
    }
    assert.deepEqual(locks.table.snapshot(), before)
  })
})

describe('the value that an election leader publishes', () => {
  const request = { number: 1, kind: LockKind.ELECTION, name: 'e', isShared: false, mayWait: true, pid: 7, ttlMs: 0 }
  const campaign = (value?: Uint8Array, clock = 0) => acquireCommand({ ...request, clock }, value)
  const value = Uint8Array.of(49)
  function tableAt(level: number): LockTable {
    const { table } = new Table()
    table.featureLevelChanged(level)
    return table
  }

  it('is refused in an older cluster (below feature level 5)', () => {
    const table = tableAt(4)
    assert.throws(() => table.apply(campaign(value), owner(1)), RangeError)
    assert.ok(table.gated.isRequest(campaign(value)))
    assert.deepEqual(table.gated.tokens!.clamp(campaign(value, 9), 5), campaign(value, 5))
  })

  it('is included in snapshots, which have the older format again once no ticket has a value', () => {
    const [table, copy, older] = [tableAt(5), tableAt(5), tableAt(4)]
    for (const node of [1, 2, 3]) {
      table.apply(campaign(node === 2 ? undefined : value), owner(node))
      older.apply(campaign(), owner(node))
    }
    assert.equal(table.apply(publishCommand(1, value), owner(2)).state, 'gone')
    table.apply(publishCommand(1, Uint8Array.of(50, 51)), owner(1))
    copy.restore(table.snapshot())
    assert.deepEqual(statesOf(copy), statesOf(table))
    for (const each of [copy, older]) each.left([owner(1), owner(3)])
    assert.deepEqual(copy.snapshot(), older.snapshot())
  })
})
