import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  closeLckCommand,
  type LckLockRequest,
  lockLckCommand,
  openLckCommand,
  purgeLckCommand,
  unlockLckCommand,
} from '../../../../src/saforum/lck/commands.js'
import { LckTable } from '../../../../src/saforum/lck/state.js'

const owner = (nodeId: number) => ({ nodeId, pid: 7 })
const EX = { isExclusive: true }
const ORPHAN = { isOrphanable: true }

/** A lock table that records its notifications. Each node has one connection. */
class Locks {
  readonly told: string[] = []
  readonly table: LckTable
  #number = 0

  constructor(limit?: number) {
    const output = {
      changed: (lock: { owner: { nodeId: number }; number: number; isGranted: boolean }) => {
        const isThere = this.table.find(lock.owner as never, lock.number) !== undefined
        this.told.push(`${lock.owner.nodeId}/${lock.number} ${isThere ? 'granted' : 'gone'}`)
      },
      openChanged: () => {},
      blocked: (holder: { number: number }, waiter: { number: number; signal: bigint }) => {
        this.told.push(`${holder.number} blocks ${waiter.number} (${waiter.signal})`)
      },
    }
    this.table = new LckTable(output, limit)
  }

  /** Opens a resource, and returns its number for later commands. */
  open(node: number, name: string, options: { hasCallback?: boolean; connection?: number; isCreating?: boolean } = {}) {
    const number = ++this.#number
    const request = { number, name, connection: 1, isCreating: true, hasCallback: false, ...options }
    assert.equal(this.table.apply(openLckCommand(request), owner(node)), 'done')
    return number
  }

  lock(node: number, open: number, number: number, options: Partial<LckLockRequest> = {}) {
    const wish = { isExclusive: false, isOrphanable: false, isQueued: true, mayWait: true, signal: 0n }
    return this.table.apply(lockLckCommand({ ...wish, number, open, ...options }), owner(node))
  }

  unlock(node: number, ...numbers: number[]) {
    return this.table.apply(unlockLckCommand(numbers), owner(node))
  }

  /** Returns the notifications since the last call. */
  news(): string[] {
    return this.told.splice(0)
  }
}

/** A seeded random number generator. */
function numbersFrom(seed: number): (below: number) => number {
  let state = seed
  return below => {
    state = (state * 48_271) % 2_147_483_647
    return state % below
  }
}

describe('an SA Forum lock resource', () => {
  it('exists from its creation until the last client closes it', () => {
    const { table } = new Locks()
    const open = (isCreating: boolean, number: number) =>
      table.apply(openLckCommand({ number, name: 'r', connection: 1, isCreating, hasCallback: false }), owner(1))
    assert.equal(open(false, 1), 'absent')
    assert.equal(open(true, 1), 'done')
    assert.equal(open(false, 2), 'done')
    table.apply(closeLckCommand([1]), owner(1))
    assert.equal(open(false, 3), 'done')
    table.apply(closeLckCommand([2, 3, 3, 4]), owner(1))
    assert.equal(open(false, 4), 'absent')
  })

  it('is shared by readers, until a writer waits', () => {
    const locks = new Locks()
    const [a, b, c] = [1, 2, 3].map(node => locks.open(node, 'r')) as [number, number, number]
    assert.equal(locks.lock(1, a, 1), 'granted')
    assert.equal(locks.lock(2, b, 1, EX), 'waiting')
    assert.equal(locks.lock(3, c, 1), 'waiting')
    // An existing reader is granted the lock, because it would otherwise wait for itself.
    assert.equal(locks.lock(1, a, 2), 'granted')
    locks.news()
    locks.unlock(1, 1, 2)
    assert.deepEqual(locks.news(), ['1/1 gone', '1/2 gone', '2/1 granted'])
    locks.unlock(2, 1)
    assert.deepEqual(locks.news(), ['2/1 gone', '3/1 granted'])
    assert.equal(locks.unlock(2, 1), 'absent')
  })

  it('refuses invalid requests, and no-wait requests that would block', () => {
    const locks = new Locks()
    const [a, b] = [locks.open(1, 'r'), locks.open(2, 'r')]
    assert.equal(locks.lock(1, a, 1, EX), 'granted')
    assert.equal(locks.lock(1, a, 1, EX), 'granted')
    assert.equal(locks.lock(1, a, 2, EX), 'duplicate')
    assert.equal(locks.lock(2, b, 1, { isQueued: false }), 'not queued')
    assert.equal(locks.lock(2, b, 1, { mayWait: false }), 'busy')
    assert.equal(locks.lock(2, 99, 1), 'absent')
    assert.equal(locks.table.size, 1)
  })

  it('refuses a lock while the total number of locks is at its limit', () => {
    const locks = new Locks(2)
    const a = locks.open(1, 'r')
    assert.deepEqual(
      [1, 2, 3].map(number => locks.lock(1, a, number)),
      ['granted', 'granted', 'full'],
    )
    locks.unlock(1, 1)
    assert.equal(locks.lock(1, a, 3), 'granted')
  })
})

describe('the holder of an SA Forum lock', () => {
  it('is notified of a waiter if both the holder and the waiter have enabled notification', () => {
    const locks = new Locks()
    const [a, b, c] = [locks.open(1, 'r', { hasCallback: true }), locks.open(2, 'r'), locks.open(3, 'r')]
    locks.lock(1, a, 10)
    locks.lock(2, b, 20)
    locks.news()
    locks.lock(3, c, 30, { ...EX, signal: 2n ** 64n - 1n })
    assert.deepEqual(locks.news(), [`10 blocks 30 (${2n ** 64n - 1n})`])
    locks.unlock(3, 30)
    locks.news()
    locks.lock(3, c, 31, EX)
    locks.lock(3, c, 32, { ...EX, signal: 1n, isQueued: false })
    assert.deepEqual(locks.news(), [])
  })

  it('can list the requests that are waiting for its lock', () => {
    const locks = new Locks()
    const [a, b] = [locks.open(1, 'r', { hasCallback: true }), locks.open(2, 'r')]
    locks.lock(1, a, 10, EX)
    locks.lock(2, b, 20, { signal: 5n })
    const blocked = (after: number) =>
      [...locks.table.blockedBy(owner(1), after)].map(([holder, waiter]) => [holder.number, waiter.number])
    assert.deepEqual(blocked(0), [[10, 20]])
    assert.deepEqual(blocked(locks.table.find(owner(2), 20)!.order), [])
  })
})

describe('a deadlock among SA Forum locks', () => {
  it('is prevented by refusing the request that would complete the cycle', () => {
    const locks = new Locks()
    const opens = [1, 2, 3].map(node => ['x', 'y', 'z'].map(name => locks.open(node, name)))
    for (const [index, node] of [1, 2, 3].entries()) locks.lock(node, opens[index]![index]!, 1, EX)
    assert.equal(locks.lock(1, opens[0]![1]!, 2), 'waiting')
    assert.equal(locks.lock(2, opens[1]![2]!, 2, EX), 'waiting')
    assert.equal(locks.lock(3, opens[2]![0]!, 2), 'deadlock')
    locks.unlock(1, 2)
    assert.equal(locks.lock(3, opens[2]![0]!, 2), 'waiting')
  })

  it('is detected when two readers both upgrade to exclusive, even with waiter callbacks', () => {
    const locks = new Locks()
    const [a, b] = [1, 2].map(node => locks.open(node, 'r', { hasCallback: true })) as [number, number]
    locks.lock(1, a, 1)
    locks.lock(2, b, 1)
    assert.equal(locks.lock(2, b, 2, EX), 'waiting')
    assert.equal(locks.lock(1, a, 2, EX), 'deadlock')
  })

  it('is reported for a client that waits for its own lock, unless it has a waiter callback', () => {
    for (const hasCallback of [false, true]) {
      const locks = new Locks()
      const [a, b] = [locks.open(1, 'r', { hasCallback }), locks.open(1, 'r', { hasCallback })]
      locks.lock(1, a, 1, EX)
      assert.equal(locks.lock(1, b, 2, EX), hasCallback ? 'waiting' : 'deadlock')
      const other = locks.open(1, 'r', { connection: 2 })
      assert.equal(locks.lock(1, other, 3, EX), 'waiting')
    }
  })
})

describe('deadlock detection for SA Forum locks', () => {
  it('agrees with an exhaustive search', () => {
    const names = ['x', 'y', 'z']
    const verdicts = new Map<string, number>()
    for (let seed = 1; seed <= 60; seed++) {
      const pick = numbersFrom(seed)
      const locks = new Locks()
      // Two handles for each connection and resource.
      const opens = [1, 2, 3, 4].map(node => [...names, ...names].map(name => locks.open(node, name)))
      for (let number = 1; number <= 60; number++) {
        const node = 1 + pick(4)
        if (pick(3) === 0) locks.unlock(node, 1 + pick(number))
        const [handle, isExclusive] = [pick(6), pick(2) === 0]
        const name = names[handle % 3]!
        const blockers = blockersAt(locks, name, isExclusive, Number.POSITIVE_INFINITY)
        const isCycle = blockers.has(node) || [...blockers].some(blocker => reaches(locks, names, blocker, node))
        const verdict = locks.lock(node, opens[node - 1]![handle]!, number, { isExclusive })
        verdicts.set(verdict, (verdicts.get(verdict) ?? 0) + 1)
        if (verdict === 'deadlock' || verdict === 'waiting') assert.equal(verdict === 'deadlock', isCycle)
      }
    }
    assert.ok(verdicts.get('deadlock')! > 100 && verdicts.get('waiting')! > 100)
  })
})

/** The nodes that a request waits for, if it is in that place of the order. */
function blockersAt({ table }: Locks, name: string, isExclusive: boolean, order: number): Set<number> {
  const { holders, waiting } = table.resource(name)!
  const before = [...holders, ...[...waiting].filter(other => other.order < order)]
  return new Set(before.filter(other => other.isExclusive || isExclusive).map(({ owner }) => owner.nodeId))
}

function reaches(locks: Locks, names: readonly string[], from: number, to: number, seen = new Set<number>()): boolean {
  if (seen.has(from)) return false
  seen.add(from)
  const waiting = names.flatMap(name => [...locks.table.resource(name)!.waiting])
  return waiting
    .filter(({ owner }) => owner.nodeId === from)
    .flatMap(({ open, isExclusive, order }) => [...blockersAt(locks, open.resource.name, isExclusive, order)])
    .some(next => next === to || reaches(locks, names, next, to, seen))
}

describe('an SA Forum client that crashes', () => {
  it('leaves its orphan locks held until they are purged', () => {
    const locks = new Locks()
    const [a, b] = [locks.open(1, 'r'), locks.open(1, 's')]
    locks.lock(1, a, 1, ORPHAN)
    locks.lock(1, a, 2)
    locks.lock(1, b, 3, EX)
    const [c, d] = [locks.open(2, 'r'), locks.open(2, 's')]
    assert.equal(locks.lock(2, d, 1, { ...EX, ...ORPHAN }), 'waiting')
    locks.news()
    locks.table.left([owner(1)])
    assert.deepEqual(locks.news(), ['1/1 gone', '1/2 gone', '1/3 gone', '2/1 granted'])
    assert.equal(locks.table.size, 2)
    assert.equal(locks.lock(2, c, 2, EX), 'orphaned')
    assert.equal(locks.lock(2, c, 3), 'granted')
    // It waits for a program, too.
    assert.equal(locks.lock(3, locks.open(3, 'r'), 1, EX), 'waiting')
    locks.unlock(2, 3)
    locks.news()
    assert.equal(locks.table.apply(purgeLckCommand(c), owner(2)), 'done')
    assert.deepEqual(locks.news(), ['3/1 granted'])
    locks.table.apply(closeLckCommand([c, d]), owner(2))
    assert.equal(locks.table.size, 1, 'an orderly end leaves nothing behind')
  })
})

describe('the state machine of SA Forum locks', () => {
  it('rejects an invalid command', () => {
    const { table } = new Locks()
    const command = openLckCommand({ number: 1, name: 'r', connection: 1, isCreating: true, hasCallback: false })
    const before = table.snapshot()
    for (const wrong of [new Uint8Array(), Uint8Array.of(9, 0, 0, 0), command.subarray(1), command.subarray(0, -1)]) {
      assert.throws(() => table.apply(wrong, owner(1)), RangeError)
    }
    for (const wrong of [new Uint8Array(), before.subarray(0, -1), Uint8Array.of(2, ...before.subarray(1))]) {
      assert.throws(() => table.restore(wrong), RangeError)
    }
    assert.deepEqual(table.snapshot(), before)
  })

  it('behaves identically after a restore from a snapshot, for any commands', () => {
    for (let seed = 1; seed <= 40; seed++) {
      const pick = numbersFrom(seed)
      const [one, two] = [new Locks(), new Locks()]
      for (let step = 0; step < 200; step++) {
        const node = 1 + pick(4)
        const [open, number, flags] = [pick(6), pick(12), pick(64)]
        const command = [
          () =>
            openLckCommand({
              number: open,
              name: `${pick(3)}`,
              connection: open % 2,
              isCreating: true,
              hasCallback: node > 2,
            }),
          () => closeLckCommand([open, pick(6)]),
          () => unlockLckCommand([number, pick(12)]),
          () => purgeLckCommand(open),
        ][pick(12)]?.()
        const wish = {
          isExclusive: (flags & 3) === 0,
          isOrphanable: (flags & 12) === 0,
          isQueued: (flags & 48) !== 0,
          mayWait: true,
          signal: BigInt(flags),
        }
        const bytes = command ?? lockLckCommand({ number, open, ...wish })
        if (pick(40) === 0) for (const { table } of [one, two]) table.left([owner(node), owner(1 + (node % 4))])
        assert.equal(one.table.apply(bytes, owner(node)), two.table.apply(bytes, owner(node)))
        assert.deepEqual(one.news(), two.news())
        assert.equal(one.table.size, two.table.size)
        if (pick(5) === 0) two.table.restore(one.table.snapshot())
      }
    }
  })

  it('does not slow down a client with many resources as the number of other waiters grows', () => {
    const microseconds = (waiting: number) => {
      const locks = new Locks(2 * waiting)
      locks.lock(1, locks.open(1, 'hot'), 0, EX)
      for (let n = 1; n <= waiting; n++) locks.lock(2, locks.open(2, 'hot', { connection: n }), n, EX)
      const own = Array.from({ length: 50 }, (_, n) => locks.open(3, `${n}`))
      locks.lock(3, own[0]!, 0)
      const hot = locks.open(3, 'hot')
      const begin = process.cpuUsage()
      for (let n = 1; n <= 200; n++) {
        assert.equal(locks.lock(3, hot, n, EX), 'waiting')
        locks.unlock(3, n)
      }
      return process.cpuUsage(begin).user / 200
    }
    microseconds(100)
    const [few, many] = [microseconds(100), microseconds(10_000)]
    assert.ok(many < 10 * few + 100, `${many} and ${few} microseconds`)
  })

  it('takes the same time per operation regardless of the number of locks', () => {
    const microseconds = (count: number) => {
      const locks = new Locks(2 * count + 1)
      const begin = process.cpuUsage()
      locks.lock(1, locks.open(1, 'hot'), 0, EX)
      for (let n = 1; n <= count; n++) {
        locks.lock(2, locks.open(2, `${n}`, { connection: n }), count + n, EX)
        // Half of them write.
        locks.lock(2, locks.open(2, 'hot', { connection: n }), n, { isExclusive: n % 2 === 0 })
      }
      locks.unlock(1, 0)
      for (let n = 1; n <= count; n++) locks.unlock(2, n)
      assert.equal(locks.table.size, count)
      return process.cpuUsage(begin).user / count
    }
    microseconds(1000)
    const few = microseconds(2000)
    const many = microseconds(20_000)
    // The larger heap costs something. If the cost grew with their number, it would be tenfold.
    assert.ok(many < 6 * few, `${many} and ${few} microseconds`)
  })
})
