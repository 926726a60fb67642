import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import {
  SA_AIS_ERR_BAD_FLAGS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INTERRUPT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NAME_TOO_LONG,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_TRY_AGAIN,
  SA_AIS_ERR_VERSION,
  SA_AIS_OK,
  SA_DISPATCH_ALL,
  SA_DISPATCH_ONE,
  SA_TIME_END,
  SA_TIME_ONE_MILLISECOND,
  SA_TIME_ONE_SECOND,
} from '../../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import {
  SA_LCK_EX_LOCK_MODE,
  SA_LCK_LOCK_DEADLOCK,
  SA_LCK_LOCK_DUPLICATE_EX,
  SA_LCK_LOCK_GRANTED,
  SA_LCK_LOCK_NO_QUEUE,
  SA_LCK_LOCK_NOT_QUEUED,
  SA_LCK_LOCK_ORPHAN,
  SA_LCK_LOCK_ORPHANED,
  SA_LCK_MAX_NUM_LOCKS_ID,
  SA_LCK_PR_LOCK_MODE,
  SA_LCK_RESOURCE_CREATE,
  type SaLckCallbacksT,
  type SaLckLockModeT,
  saLckDispatch,
  saLckFinalize,
  saLckInitialize,
  saLckLimitGet,
  saLckLockPurge,
  saLckOptionCheck,
  saLckResourceClose,
  saLckResourceLock,
  saLckResourceLockAsync,
  saLckResourceOpen,
  saLckResourceOpenAsync,
  saLckResourceUnlock,
  saLckResourceUnlockAsync,
  saLckSelectionObjectGet,
} from '../../../../src/saforum/lck/api.js'
import { ClockedNodes } from '../../../support/coordination/clocked-nodes.js'
import { hosted, type Programs, threePrograms } from '../../../support/coordination/fake-programs.js'
import { fakeCluster, quiesce, settled, turn } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const PR = SA_LCK_PR_LOCK_MODE
const EX = SA_LCK_EX_LOCK_MODE
const GRANTED = SA_LCK_LOCK_GRANTED
/** Longer than any test runs. */
const LONG = 100n * SA_TIME_ONE_SECOND

const nodes = () => threePrograms(cluster => hosted(cluster, 'sa locks'))

async function initialize(cluster: Cluster, callbacks: SaLckCallbacksT = {}): Promise<bigint> {
  saUseCluster(cluster)
  const { rc, lckHandle } = await saLckInitialize(callbacks, VERSION)
  saUseCluster(undefined)
  assert.equal(rc, SA_AIS_OK)
  return lckHandle!
}

/** One program that has opened a resource. */
class Program {
  readonly handle: bigint
  readonly resource: bigint
  readonly #ring: Programs

  constructor(ring: Programs, handle: bigint, resource: bigint) {
    this.#ring = ring
    this.handle = handle
    this.resource = resource
  }

  static async start(ring: Programs, cluster: Cluster, name = 'r', callbacks?: SaLckCallbacksT): Promise<Program> {
    const handle = await initialize(cluster, callbacks)
    return new Program(ring, handle, await openOn(ring, handle, name))
  }

  /** Waits for the answer. */
  lock(mode: SaLckLockModeT, flags = 0, timeout = SA_TIME_END, resource = this.resource) {
    return this.#ring.run(saLckResourceLock(resource, mode, flags, 0n, timeout))
  }

  /** Resolves when the request has been queued. */
  async ask(mode: SaLckLockModeT, flags = 0, resource = this.resource) {
    const answer = { status: undefined as number | undefined, rc: undefined as number | undefined, lockId: 0n }
    const asked = saLckResourceLock(resource, mode, flags, 0n).then(({ rc, lockStatus, lockId }) =>
      Object.assign(answer, { rc, status: lockStatus, lockId }),
    )
    await quiesce(this.#ring.cpg)
    return { answer, asked }
  }
}

async function openOn(ring: Programs, handle: bigint, name: string): Promise<bigint> {
  const { rc, lockResourceHandle } = await ring.run(saLckResourceOpen(handle, name, SA_LCK_RESOURCE_CREATE, LONG))
  assert.equal(rc, SA_AIS_OK)
  return lockResourceHandle!
}

/** A process exits, which frees its locks without the wait for its lease. Then its node stops. */
async function kill({ cpg }: Programs, nodeId: number): Promise<void> {
  for (const connection of [...cpg.nodes.get(nodeId)!.connections]) connection.close()
  await quiesce(cpg)
  cpg.crash(cpg.nodes.get(nodeId)!)
  cpg.reconfigure([[1, 2, 3].filter(id => id !== nodeId)])
}

describe('SA Forum locks', () => {
  it('can be released by a holder from its waiter callback (LCK-1)', async () => {
    const ring = await nodes()
    const told: unknown[] = []
    const handle = await initialize(ring.a, {
      saLckLockWaiterCallback: (signal, lockId, held, requested) => {
        told.push(signal, held, requested)
        saLckResourceUnlockAsync(25n, lockId).then(({ rc }) => told.push(rc))
      },
      saLckResourceUnlockCallback: (invocation, error) => told.push(invocation, error),
    })
    assert.deepEqual(await ring.run(saLckResourceOpen(handle, 'r', 0, LONG)), { rc: SA_AIS_ERR_NOT_EXIST })
    assert.deepEqual(await saLckResourceClose(99_999n), { rc: SA_AIS_ERR_BAD_HANDLE })
    const resource = await openOn(ring, handle, 'r')
    const lock = (mode: SaLckLockModeT, flags: number) =>
      ring.run(saLckResourceLock(resource, mode, flags, 55n, SA_TIME_END))
    const first = await lock(PR, SA_LCK_LOCK_ORPHAN)
    assert.equal(first.lockStatus, GRANTED)
    assert.deepEqual(await ring.run(saLckResourceUnlock(first.lockId!, LONG)), { rc: SA_AIS_OK })
    assert.equal((await lock(PR, 0)).lockStatus, GRANTED)
    const { selectionObject } = await saLckSelectionObjectGet(handle)
    const exclusive = lock(EX, 0)
    await selectionObject!.wait()
    await saLckDispatch(handle, SA_DISPATCH_ALL)
    assert.equal((await exclusive).lockStatus, GRANTED)
    await quiesce(ring.cpg)
    await saLckDispatch(handle, SA_DISPATCH_ALL)
    assert.deepEqual(told, [55n, PR, EX, SA_AIS_OK, 25n, SA_AIS_OK])
  })

  it('notify their holder of each waiter, but only when the holder calls dispatch', async () => {
    const ring = await nodes()
    const told: unknown[] = []
    const holder = await Program.start(ring, ring.a, 'r', { saLckLockWaiterCallback: signal => told.push(signal) })
    const { lockId } = await holder.lock(EX)
    const others = [await Program.start(ring, ring.b), await Program.start(ring, ring.b)]
    const asked = others.map(({ resource }, i) => saLckResourceLock(resource, EX, 0, BigInt(i + 1), LONG))
    await quiesce(ring.cpg)
    assert.deepEqual(told, [])
    for (const wanted of [[1n], [1n, 2n], [1n, 2n]]) {
      await saLckDispatch(holder.handle, SA_DISPATCH_ONE)
      assert.deepEqual(told, wanted)
    }
    assert.equal((await ring.run(saLckResourceUnlock(lockId!, LONG))).rc, SA_AIS_OK)
    const first = await ring.run(asked[0]!)
    assert.equal(first.lockStatus, GRANTED)
    assert.equal((await ring.run(saLckFinalize(others[0]!.handle))).rc, SA_AIS_OK)
    assert.equal((await ring.run(asked[1]!)).lockStatus, GRANTED)
    // Its handle has gone, and the lock with it.
    assert.equal((await ring.run(saLckResourceUnlock(first.lockId!, LONG))).rc, SA_AIS_ERR_NOT_EXIST)
  })

  it('cause no grant or waiter callback after their resource is closed', async () => {
    const ring = await nodes()
    const told: unknown[] = []
    const one = await Program.start(ring, ring.a, 'r', {
      saLckLockGrantCallback: invocation => told.push(invocation),
      saLckLockWaiterCallback: () => told.push('waiter'),
    })
    const two = await Program.start(ring, ring.b)
    await saLckResourceLockAsync(one.resource, 1n, PR, 0, 0n)
    await saLckResourceLockAsync(await openOn(ring, one.handle, 'other'), 2n, EX, 0, 0n)
    const next = saLckResourceLock(two.resource, EX, 0, 7n)
    await quiesce(ring.cpg)
    await saLckResourceLockAsync(one.resource, 3n, EX, 0, 0n)
    await ring.run(saLckResourceClose(one.resource))
    assert.equal((await ring.run(next)).lockStatus, GRANTED)
    await saLckDispatch(one.handle, SA_DISPATCH_ALL)
    assert.deepEqual(told, [2n])
  })

  it('cannot be acquired while another client holds them, but can once that client dies (LCK-2)', async () => {
    const ring = await nodes()
    const [one, two] = [await Program.start(ring, ring.a), await Program.start(ring, ring.b)]
    assert.equal((await one.lock(EX)).lockStatus, GRANTED)
    assert.deepEqual(await two.lock(EX, SA_LCK_LOCK_NO_QUEUE), { rc: SA_AIS_OK, lockStatus: SA_LCK_LOCK_NOT_QUEUED })
    assert.deepEqual(await two.lock(EX, 0, 5n * SA_TIME_ONE_MILLISECOND), { rc: SA_AIS_ERR_TIMEOUT })
    assert.deepEqual(await two.lock(EX, 0, 0n), { rc: SA_AIS_ERR_TIMEOUT })
    const { answer, asked } = await two.ask(PR)
    assert.equal(answer.rc, undefined)
    await kill(ring, 1)
    await ring.run(asked)
    assert.equal(answer.status, GRANTED)
  })

  it('are granted to all readers when a writer dies (LCK-3)', async () => {
    const ring = await nodes()
    const [one, two, three] = [
      await Program.start(ring, ring.a),
      await Program.start(ring, ring.b),
      await Program.start(ring, ring.c),
    ]
    await one.lock(EX)
    const readers = [await two.ask(PR), await three.ask(PR)]
    await kill(ring, 1)
    await ring.run(Promise.all(readers.map(({ asked }) => asked)))
    assert.deepEqual(
      readers.map(({ answer }) => answer.status),
      [GRANTED, GRANTED],
    )
  })

  it('refuse a second exclusive request on the same resource handle, but queue it on a different handle (LCK-4)', async () => {
    const ring = await nodes()
    const program = await Program.start(ring, ring.a, 'r', { saLckLockWaiterCallback: () => {} })
    const held = await program.lock(EX)
    assert.deepEqual(await program.lock(EX), { rc: SA_AIS_OK, lockStatus: SA_LCK_LOCK_DUPLICATE_EX })
    const { answer, asked } = await program.ask(EX, 0, await openOn(ring, program.handle, 'r'))
    assert.equal(answer.rc, undefined)
    await ring.run(saLckResourceUnlock(held.lockId!))
    await ring.run(asked)
    assert.equal(answer.status, GRANTED)
  })

  it('are refused to a request that would deadlock (LCK-5)', async () => {
    const ring = await nodes()
    const [one, two] = [await Program.start(ring, ring.a, 'r1'), await Program.start(ring, ring.b, 'r2')]
    await one.lock(EX)
    await two.lock(EX)
    const waiting = await one.ask(EX, 0, await openOn(ring, one.handle, 'r2'))
    const closing = await two.lock(EX, 0, LONG, await openOn(ring, two.handle, 'r1'))
    assert.deepEqual(closing, { rc: SA_AIS_OK, lockStatus: SA_LCK_LOCK_DEADLOCK })
    await ring.run(saLckFinalize(two.handle))
    await ring.run(waiting.asked)
    assert.equal(waiting.answer.status, GRANTED)
  })

  it('outlive their client if the orphan flag is set, until they are purged (LCK-6)', async () => {
    const ring = await nodes()
    const [one, two] = [await Program.start(ring, ring.a), await Program.start(ring, ring.b)]
    for (let n = 0; n < 9; n++) assert.equal((await one.lock(PR, SA_LCK_LOCK_ORPHAN)).lockStatus, GRANTED)
    await kill(ring, 1)
    await quiesce(ring.cpg)
    assert.deepEqual(await two.lock(EX), { rc: SA_AIS_OK, lockStatus: SA_LCK_LOCK_ORPHANED })
    assert.deepEqual(await ring.run(saLckLockPurge(two.resource)), { rc: SA_AIS_OK })
    assert.equal((await two.lock(EX)).lockStatus, GRANTED)
  })

  it('are granted to a writer before readers that asked later (LCK-7)', async () => {
    const ring = await nodes()
    const [one, two, three] = [
      await Program.start(ring, ring.a),
      await Program.start(ring, ring.a),
      await Program.start(ring, ring.a),
    ]
    const held = await one.lock(PR)
    const writer = await two.ask(EX)
    const reader = await three.ask(PR)
    await ring.run(saLckResourceUnlock(held.lockId!))
    await ring.run(writer.asked)
    await quiesce(ring.cpg)
    assert.deepEqual([writer.answer.status, reader.answer.status], [GRANTED, undefined])
    await ring.run(saLckResourceUnlock(writer.answer.lockId))
    await ring.run(reader.asked)
    assert.equal(reader.answer.status, GRANTED)
  })

  it('can be unlocked only once, and not after their handle is finalized (LCK-8)', async () => {
    const ring = await nodes()
    const program = await Program.start(ring, ring.a)
    const [first, second] = [await program.lock(PR), await program.lock(PR)]
    assert.equal((await ring.run(saLckResourceUnlock(first.lockId!))).rc, SA_AIS_OK)
    assert.equal((await ring.run(saLckResourceUnlock(first.lockId!))).rc, SA_AIS_ERR_NOT_EXIST)
    assert.equal((await ring.run(saLckFinalize(program.handle))).rc, SA_AIS_OK)
    assert.equal((await ring.run(saLckResourceUnlock(second.lockId!))).rc, SA_AIS_ERR_NOT_EXIST)
    assert.equal((await program.lock(PR)).rc, SA_AIS_ERR_BAD_HANDLE)
    const other = await Program.start(ring, ring.b)
    assert.equal((await other.lock(EX, SA_LCK_LOCK_NO_QUEUE)).lockStatus, GRANTED)
  })

  it('keep their holders when a node with a lower id starts (LCK-9)', async () => {
    const ring = await nodes()
    const two = await Program.start(ring, ring.b)
    const held = await two.lock(EX)
    await kill(ring, 1)
    const again = fakeCluster(ring.cpg, 1).cluster
    ring.cpg.reconfigure([[1, 2, 3]])
    const one = await Program.start(ring, again)
    assert.equal((await one.lock(EX, SA_LCK_LOCK_NO_QUEUE)).lockStatus, SA_LCK_LOCK_NOT_QUEUED)
    assert.equal((await ring.run(saLckResourceUnlock(held.lockId!))).rc, SA_AIS_OK)
  })

  it('are lost on a partitioned node, where no new lock is granted (LCK-10)', async t => {
    const clocked = await ClockedNodes.start(t)
    const [a, b, c] = [clocked.cluster(1), clocked.cluster(2), clocked.cluster(3)]
    const ring = { cpg: clocked.cpg, a, b, c, run: clocked.run.bind(clocked) } as Programs
    await ring.run(Promise.all([a, b, c].map(cluster => hosted(cluster, 'sa locks'))))
    const [one, two] = [await Program.start(ring, ring.a), await Program.start(ring, ring.b)]
    const other = await openOn(ring, one.handle, 'other')
    const three = await Program.start(ring, ring.c)
    const lost = await one.lock(EX)
    await two.lock(EX, 0, LONG, await openOn(ring, two.handle, 'other'))
    const waiting = await one.ask(EX, 0, other)
    ring.cpg.reconfigure([[1], [2, 3]])
    const next = await three.ask(EX)
    const refused = await one.ask(EX)
    await clocked.advance(5000)
    assert.equal(next.answer.status, undefined, 'the lease has not passed')
    await clocked.advance(6000)
    assert.equal(next.answer.status, GRANTED)
    await ring.run(Promise.all([refused.asked, waiting.asked]))
    assert.deepEqual([refused.answer.rc, waiting.answer.rc], [SA_AIS_ERR_TRY_AGAIN, SA_AIS_ERR_TRY_AGAIN])
    ring.cpg.reconfigure([[1, 2, 3]])
    await quiesce(ring.cpg)
    assert.equal((await ring.run(saLckResourceUnlock(lost.lockId!))).rc, SA_AIS_ERR_NOT_EXIST)
    // The handle is as good as before.
    assert.equal((await one.lock(EX, SA_LCK_LOCK_NO_QUEUE)).lockStatus, SA_LCK_LOCK_NOT_QUEUED)
    await ring.run(saLckFinalize(three.handle))
    assert.equal((await one.lock(EX)).lockStatus, GRANTED)
  })

  it('leak nothing after a thousand requests have timed out (LCK-11)', async () => {
    const ring = await nodes()
    const [one, two] = [await Program.start(ring, ring.a), await Program.start(ring, ring.b)]
    const held = await one.lock(EX)
    const asked = Array.from({ length: 1000 }, () =>
      saLckResourceLock(two.resource, PR, 0, 0n, SA_TIME_ONE_MILLISECOND),
    )
    const results = await ring.run(Promise.all(asked))
    assert.deepEqual(new Set(results.map(({ rc }) => rc)), new Set([SA_AIS_ERR_TIMEOUT]))
    assert.deepEqual(await saLckLimitGet(two.handle, SA_LCK_MAX_NUM_LOCKS_ID), { rc: SA_AIS_OK, limitValue: 65_536 })
    await ring.run(saLckResourceUnlock(held.lockId!))
    assert.equal((await two.lock(EX, SA_LCK_LOCK_NO_QUEUE)).lockStatus, GRANTED)
  })

  it('keep their waiting requests through a short network partition', async () => {
    const ring = await nodes()
    const [one, two] = [await Program.start(ring, ring.a), await Program.start(ring, ring.b)]
    const held = await two.lock(EX)
    const { answer, asked } = await one.ask(EX)
    ring.cpg.reconfigure([[1], [2, 3]])
    await quiesce(ring.cpg)
    ring.cpg.reconfigure([[1, 2, 3]])
    await quiesce(ring.cpg)
    assert.equal(answer.rc, undefined)
    assert.equal((await ring.run(saLckResourceUnlock(held.lockId!))).rc, SA_AIS_OK)
    await ring.run(asked)
    assert.equal(answer.status, GRANTED)
  })

  it('are replicated by every client that has initialized the service', async () => {
    const cpg = new FakeCpg()
    const clusters = [1, 2, 3].map(id => fakeCluster(cpg, id).cluster)
    cpg.reconfigure([[1, 2, 3]])
    const handles: bigint[] = []
    for (const cluster of clusters) handles.push(await initialize(cluster))
    const opening = saLckResourceOpen(handles[0]!, 'r', SA_LCK_RESOURCE_CREATE, SA_TIME_ONE_SECOND)
    assert.equal((await settled(cpg, opening)).rc, SA_AIS_OK)
  })

  it('leave no cancelled request behind, however soon after a partition heals it is cancelled', async () => {
    const ring = await nodes()
    const callbacks = { saLckLockGrantCallback: () => {}, saLckResourceUnlockCallback: () => {} }
    const one = await Program.start(ring, ring.a, 'r', callbacks)
    const [two, three] = [await Program.start(ring, ring.b), await Program.start(ring, ring.c)]
    await two.lock(PR)
    for (let turns = 0; turns < 30; turns++) {
      const { lockId } = await saLckResourceLockAsync(one.resource, 1n, EX, 0, 0n)
      await quiesce(ring.cpg)
      ring.cpg.reconfigure([[1], [2, 3]])
      await quiesce(ring.cpg)
      ring.cpg.reconfigure([[1, 2, 3]])
      for (let n = 0; n < turns; n++) await turn(ring.cpg)
      await saLckResourceUnlockAsync(2n, lockId!)
      await quiesce(ring.cpg)
      // A reader would wait behind a writer, even an abandoned one.
      const { lockStatus, lockId: read } = await three.lock(PR, SA_LCK_LOCK_NO_QUEUE)
      assert.equal(lockStatus, GRANTED, `${turns} turns`)
      await ring.run(saLckResourceUnlock(read!))
    }
  })

  it('leak no state, at whatever moment nodes are partitioned', async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const ring = await nodes()
      let state = seed
      const pick = (below: number) => {
        state = (state * 48_271) % 2_147_483_647
        return state % below
      }
      const clusters = [ring.a, ring.b, ring.c]
      const programs = await Promise.all(clusters.map(cluster => Program.start(ring, cluster)))
      const resources = programs.map(({ resource }) => resource)
      const working = programs.map(async ({ handle }, index) => {
        for (let round = 0; round < 12; round++) {
          const { lockId } = await saLckResourceLock(resources[index]!, pick(2) === 0 ? PR : EX, pick(2), 0n)
          if (lockId !== undefined && pick(3) > 0) await saLckResourceUnlock(lockId)
          if (pick(3) > 0) continue
          await saLckResourceClose(resources[index]!)
          const opened = await saLckResourceOpen(handle, 'r', SA_LCK_RESOURCE_CREATE)
          resources[index] = opened.lockResourceHandle!
        }
        await saLckFinalize(handle)
      })
      let isOver = false
      const over = Promise.all(working).then(() => {
        isOver = true
      })
      while (!isOver) {
        const alone = 1 + pick(3)
        ring.cpg.reconfigure([[alone], [1, 2, 3].filter(id => id !== alone)])
        for (let n = pick(12); n > 0; n--) await turn(ring.cpg)
        ring.cpg.reconfigure([[1, 2, 3]])
        for (let n = pick(40); n > 0; n--) await turn(ring.cpg)
      }
      await over
      await quiesce(ring.cpg)
      const handle = await initialize(ring.b)
      assert.equal((await ring.run(saLckResourceOpen(handle, 'r', 0))).rc, SA_AIS_ERR_NOT_EXIST, `seed ${seed}`)
    }
  })

  it('can be requested and released asynchronously', async () => {
    const ring = await nodes()
    const told: unknown[][] = []
    let resource = 0n
    const handle = await initialize(ring.a, {
      saLckResourceOpenCallback: (invocation, opened, error) => {
        resource = opened ?? 0n
        told.push(['open', invocation, error])
      },
      saLckLockGrantCallback: (...result) => told.push(['lock', ...result]),
      saLckResourceUnlockCallback: (...result) => told.push(['unlock', ...result]),
    })
    const news = async () => {
      await quiesce(ring.cpg)
      await saLckDispatch(handle, SA_DISPATCH_ALL)
      return told.splice(0)
    }
    assert.deepEqual(await saLckResourceOpenAsync(handle, 1n, 'r', 0), { rc: SA_AIS_OK })
    assert.deepEqual(await news(), [['open', 1n, SA_AIS_ERR_NOT_EXIST]])
    await saLckResourceOpenAsync(handle, 2n, 'r', SA_LCK_RESOURCE_CREATE)
    assert.deepEqual(await news(), [['open', 2n, SA_AIS_OK]])
    const other = await Program.start(ring, ring.b)
    const held = await other.lock(PR)
    const waiting = await saLckResourceLockAsync(resource, 3n, EX, 0, 0n)
    assert.deepEqual(await news(), [])
    await saLckResourceUnlockAsync(4n, waiting.lockId!)
    const given = await news()
    assert.deepEqual(given, [
      ['lock', 3n, undefined, SA_AIS_ERR_INTERRUPT],
      ['unlock', 4n, SA_AIS_OK],
    ])
    await saLckResourceLockAsync(resource, 5n, EX, SA_LCK_LOCK_NO_QUEUE, 0n)
    assert.deepEqual(await news(), [['lock', 5n, SA_LCK_LOCK_NOT_QUEUED, SA_AIS_OK]])
    await saLckResourceLockAsync(resource, 6n, EX, 0, 0n)
    await ring.run(saLckResourceUnlock(held.lockId!))
    assert.deepEqual(await news(), [['lock', 6n, GRANTED, SA_AIS_OK]])
  })

  it("stop a client's wait for a lock when that client closes the lock resource", async () => {
    const ring = await nodes()
    const [one, two] = [await Program.start(ring, ring.a), await Program.start(ring, ring.b)]
    await one.lock(EX)
    const { answer, asked } = await two.ask(EX)
    assert.equal((await ring.run(saLckResourceClose(two.resource))).rc, SA_AIS_OK)
    await ring.run(asked)
    assert.equal(answer.rc, SA_AIS_ERR_INTERRUPT)
    assert.equal((await saLckResourceClose(two.resource)).rc, SA_AIS_ERR_BAD_HANDLE)
  })

  it('reject invalid calls', async () => {
    const ring = await nodes()
    assert.equal((await saLckInitialize({}, undefined)).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.deepEqual(await saLckInitialize({}, { ...VERSION, releaseCode: 'A' }), {
      rc: SA_AIS_ERR_VERSION,
      version: { releaseCode: 'B', majorVersion: 3, minorVersion: 1 },
    })
    const { handle, resource } = await Program.start(ring, ring.a)
    assert.deepEqual(await saLckOptionCheck(handle), { rc: SA_AIS_OK, lckOptions: 3 })
    // Programs ported from C pass null for a missing callback.
    const silent = await Program.start(ring, ring.a, 'r', { saLckLockGrantCallback: null as never })
    assert.equal((await saLckResourceLockAsync(silent.resource, 1n, PR, 0, 0n)).rc, SA_AIS_ERR_INIT)
    const codes = await Promise.all([
      saLckLimitGet(handle, 2 as never),
      saLckResourceOpen(handle, '', 0, LONG),
      saLckResourceOpen(handle, 'x'.repeat(257), 0, LONG),
      saLckResourceOpen(handle, 'x', 2, LONG),
      saLckResourceOpen(handle, 'x', 1, 0n),
      saLckResourceOpen(handle, 'x', 1, -1n),
      saLckResourceOpen(99_999n, 'x', 1, LONG),
      saLckResourceOpenAsync(handle, 1n, 'x', 1),
      saLckResourceLock(resource, 3 as never, 0, 0n, LONG),
      saLckResourceLock(resource, PR, 4, 0n, LONG),
      saLckResourceLock(resource, PR, 0, 2n ** 64n, LONG),
      saLckResourceLock(resource, PR, 0, 0n, -1n),
      saLckResourceLockAsync(resource, 1n, PR, 0, 0n),
      saLckResourceUnlock(99_999n, LONG),
      saLckLockPurge(99_999n),
    ])
    assert.deepEqual(
      codes.map(({ rc }) => rc),
      [
        SA_AIS_ERR_INVALID_PARAM,
        SA_AIS_ERR_INVALID_PARAM,
        SA_AIS_ERR_NAME_TOO_LONG,
        SA_AIS_ERR_BAD_FLAGS,
        SA_AIS_ERR_TIMEOUT,
        SA_AIS_ERR_INVALID_PARAM,
        SA_AIS_ERR_BAD_HANDLE,
        SA_AIS_ERR_INIT,
        SA_AIS_ERR_INVALID_PARAM,
        SA_AIS_ERR_BAD_FLAGS,
        SA_AIS_ERR_INVALID_PARAM,
        SA_AIS_ERR_INVALID_PARAM,
        SA_AIS_ERR_INIT,
        SA_AIS_ERR_NOT_EXIST,
        SA_AIS_ERR_BAD_HANDLE,
      ],
    )
  })
})
