import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { HANG_MS } from '../../../src/replication/application/call-watch.js'
import type { RestoreMeta, Snapshot, SnapshotMeta } from '../../../src/replication/application/types.js'
import { type ReplicaOptions, replicate } from '../../../src/replication/replicate.js'
import { ReplicaDirectory } from '../../../src/replication/storage/directory.js'
import { createTestCluster } from '../../../src/testing/test-cluster.js'

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** The state is the list of commands. */
class List {
  items: string[] = []
  applied = 0
  snapshots = 0
  fails = false
  /** `apply` waits for it. */
  gate: Promise<void> | undefined

  apply(command: Uint8Array): unknown {
    this.applied++
    const push = () => this.items.push(text(command).slice(0, 10))
    return this.gate?.then(push) ?? push()
  }

  snapshot(_: SnapshotMeta): Snapshot {
    this.snapshots++
    if (this.fails) throw new Error('no BigInt')
    return JSON.stringify(this.items)
  }

  restore(bytes: Uint8Array, _: RestoreMeta): void {
    this.items = JSON.parse(text(bytes))
  }
}

class ChunkedList extends List {
  readonly supportedVersion = 1
  releases = false
  /** The chunks wait for it. */
  chunkGate: Promise<void> | undefined

  override async *snapshot({ release }: SnapshotMeta): AsyncGenerator<string> {
    this.snapshots++
    const items = this.releases ? [...this.items] : this.items
    if (this.releases) release()
    await this.chunkGate
    yield* items
  }

  override async restore(_: Uint8Array, { chunks }: RestoreMeta): Promise<void> {
    this.items = []
    for await (const chunk of chunks) this.items.push(text(chunk))
  }
}

async function site<Machine extends List>(t: TestContext, create: () => Machine, options: ReplicaOptions = {}) {
  const log: string[] = []
  const test = await createTestCluster({ log: ({ message }, nodeId) => log.push(`${nodeId}: ${message}`) })
  t.after(() => test.close())
  const open = async (nodeId: number, directory = 'list', machine = create()) => {
    const stored = options.quorum === 0 ? {} : ({ quorum: 'majority', directory, fsync: true } as const)
    const replica = await test.advanceUntil(replicate(test.node(nodeId), 'list', machine, { ...stored, ...options }))
    return { machine, replica, submit: (command: string) => test.advanceUntil(replica.submit(command)) }
  }
  const openAll = async () => {
    const all = [await open(1), await open(2), await open(3)] as const
    await test.advanceUntil(Promise.all(all.map(({ replica }) => replica.active().then(() => replica.sync()))))
    return all
  }
  const logged = (pattern: RegExp) => log.filter(line => pattern.test(line))
  return { test, open, openAll, logged, all: await openAll() }
}

function gate(): [Promise<void>, () => void] {
  let open = (): void => {}
  return [new Promise(resolve => (open = resolve)), () => open()]
}

describe('a clean close', () => {
  for (const closes of ['replica', 'cluster', 'cluster without a handover']) {
    it(`of the ${closes} leaves no command to replay`, async t => {
      const { test, all, openAll, logged } = await site(t, () => new List())
      for (const command of 'abc') await all[0].submit(command)
      await test.advanceUntil(Promise.all(all.map(({ replica }) => replica.sync())))
      if (closes.endsWith('handover')) for (const node of test.nodes) node.context.departure.handOverMs = 0
      const closing = closes === 'replica' ? all.map(({ replica }) => replica) : test.nodes
      await test.advanceUntil(Promise.all(closing.map(each => each.close())))
      for (const nodeId of [1, 2, 3]) await test.restart(nodeId)
      for (const { machine } of await openAll()) assert.deepEqual([machine.items, machine.applied], [[...'abc'], 0])
      assert.deepEqual(logged(/without a snapshot/), [])
    })
  }

  it('of all replicas under load leaves no acknowledged command to replay', async t => {
    const { test, all, openAll } = await site(t, () => new ChunkedList())
    const submitted = all.flatMap(({ replica }) => [...'abcdef'].map(command => replica.submit(command)))
    await test.advanceUntil(Promise.allSettled([...submitted, ...all.map(({ replica }) => replica.close())]))
    for (const { machine } of await openAll()) assert.deepEqual([machine.items.length, machine.applied], [18, 0])
  })

  it('applies and stores no command that follows its snapshot', async t => {
    const { test, all, open } = await site(t, () => Object.assign(new ChunkedList(), { releases: true }))
    await all[2].submit('a')
    const [chunks, pass] = gate()
    all[2].machine.chunkGate = chunks
    const { snapshots } = all[2].machine
    const closed = all[2].replica.close()
    while (all[2].machine.snapshots === snapshots) await test.advance(1)
    await all[0].submit('b')
    pass()
    await test.advanceUntil(closed)
    assert.deepEqual(all[2].machine.items, ['a'])
    await test.partition([3])
    const { machine } = await open(3)
    await test.advance(1000)
    assert.deepEqual([machine.items, machine.applied], [['a'], 0])
  })

  it('takes no snapshot of a state that has not changed', async t => {
    const { test, all, openAll } = await site(t, () => new List())
    await all[0].submit('a')
    await test.advanceUntil(Promise.all(all.map(({ replica }) => replica.close())))
    const [{ machine, replica }] = await openAll()
    machine.snapshots = 0
    await test.advanceUntil(replica.close())
    assert.equal(machine.snapshots, 0)
  })

  for (const [fault, reason] of [
    ['snapshot throws', /no BigInt/],
    ['apply hangs', /its apply\(\) has not finished within handOverMs/],
  ] as const) {
    it(`keeps the log, and says so, if ${fault}`, async t => {
      const { test, all, open, logged } = await site(t, () => new List())
      await all[2].submit('a')
      Object.assign(all[2].machine, fault === 'apply hangs' ? { gate: gate()[0] } : { fails: true })
      await all[0].submit('b')
      await test.advanceUntil(all[2].replica.close(), { limitMs: 9000 })
      assert.match(logged(/^3: The replica 'list' has closed without a snapshot/).join(), reason)
      const { machine, replica } = await open(3)
      await test.advanceUntil(replica.sync())
      assert.deepEqual([machine.items, machine.applied], [['a', 'b'], 2])
    })
  }
})

describe('a snapshot() that throws', () => {
  it('on the donor is replaced by that of the next holder', async t => {
    const { test, all, open, logged } = await site(t, () => new List())
    await all[0].submit('a')
    await test.advanceUntil(all[2].replica.close())
    all[0].machine.fails = true
    const { machine, replica } = await open(3, 'empty')
    await test.advanceUntil(replica.active(), { limitMs: 3000 })
    assert.deepEqual([machine.items, all[0].replica.state], [['a'], 'active'])
    assert.equal(logged(/^1: The replica 'list' .*no BigInt/).length, 1)
  })

  for (const options of [{}, { quorum: 0 }]) {
    it(`on all holders closes none, and is tried again with backoff, with ${JSON.stringify(options)}`, async t => {
      const { test, all, open, logged } = await site(t, () => new List(), options)
      await test.advanceUntil(all[2].replica.close())
      for (const { machine } of all) Object.assign(machine, { fails: true, snapshots: 0 })
      const { machine, replica } = await open(3, 'empty')
      await test.advance(120_000)
      await all[0].submit('a')
      assert.deepEqual(
        [all[0].replica.state, all[1].replica.state, replica.state],
        ['active', 'active', options.quorum === 0 ? 'waiting' : 'electing'],
      )
      assert.ok(all[0].machine.snapshots > 2 && all[0].machine.snapshots < 10, `${all[0].machine.snapshots} calls`)
      assert.deepEqual(logged(/does not respond/), [])
      all[0].machine.fails = false
      await test.advanceUntil(replica.active(), { limitMs: 35_000 })
      assert.deepEqual(machine.items, ['a'])
    })
  }

  it('at a compaction leaves the nodes ready, and is tried again', async t => {
    const { test, all, logged } = await site(t, () => new List())
    for (const { machine } of all) machine.fails = true
    while (logged(/no BigInt/).length < 3) await all[0].submit('x'.repeat(1 << 20))
    await all[0].submit('a')
    await test.advanceUntil(test.node(1).ready(), { limitMs: 100 })
    for (const { machine } of all) machine.fails = false
    await test.advance(3000)
    assert.equal(logged(/can take snapshots again/).length, 3)
  })

  it('at the old version delays the rise, and no command', async t => {
    const { test, all, open } = await site(t, () => new List())
    const upgraded = []
    for (const [i, { replica }] of all.entries()) {
      await test.advanceUntil(replica.close())
      upgraded.push(await open(i + 1, 'list', Object.assign(new List(), { supportedVersion: 1, fails: true })))
      await test.advanceUntil(upgraded[i]!.replica.sync())
    }
    await test.advance(5000)
    await upgraded[0]!.submit('a')
    await assert.rejects(test.advanceUntil(upgraded[0]!.replica.finalizeUpgrade()), /no BigInt/)
    for (const { machine } of upgraded) machine.fails = false
    await test.advance(31_000)
    assert.equal(upgraded[0]!.replica.version, 1)
  })

  for (const [kind, options] of Object.entries({
    'by itself': {},
    'in memory': { directory: undefined, fsync: undefined, memoryOnly: true },
    'by a finalize': { holdVersion: 1 },
  })) {
    it(`at the new version prevents the rise ${kind}`, async t => {
      let [supportedVersion, failsAt] = [1, 2]
      const snapshot = ({ version }: SnapshotMeta): string => {
        if (version === failsAt) throw new Error('no BigInt')
        return '[]'
      }
      const create = () => Object.assign(new List(), { supportedVersion, snapshot })
      const { test, all, open, logged } = await site(t, create, options as ReplicaOptions)
      supportedVersion = 2
      const upgraded = []
      for (const [i, { replica }] of all.entries()) {
        await test.advanceUntil(replica.close())
        upgraded.push(await open(i + 1))
        await test.advanceUntil(upgraded[i]!.replica.sync())
      }
      await test.advance(5000)
      const { replica, submit } = upgraded[0]!
      const message = /^cannot finalize .* snapshot\(\) has failed at version 2: no BigInt/
      await assert.rejects(test.advanceUntil(replica.finalizeUpgrade()), { code: 'CS_ERR_TRY_AGAIN', message })
      assert.match(JSON.stringify(await test.advanceUntil(test.node(1).upgradeStatus())), /at version 2: no BigInt/)
      await submit('a')
      assert.deepEqual([replica.version, logged(/can neither send/)], [1, []])
      failsAt = -1
      await test.advance(31_000)
      assert.equal(replica.version, 'holdVersion' in options ? 1 : 2)
      await test.advanceUntil(replica.finalizeUpgrade())
      assert.equal(replica.version, 2)
    })
  }

  it('on one replica does not prevent a finalize on another', async t => {
    let supportedVersion = 1
    const { test, all, open } = await site(t, () => Object.assign(new List(), { supportedVersion }), { holdVersion: 1 })
    supportedVersion = 2
    const upgraded = []
    for (const [i, { replica }] of all.entries()) {
      await test.advanceUntil(replica.close())
      upgraded.push(await open(i + 1))
      await test.advanceUntil(upgraded[i]!.replica.sync())
    }
    upgraded[0]!.machine.fails = true
    await assert.rejects(test.advanceUntil(upgraded[0]!.replica.finalizeUpgrade()), /no BigInt/)
    await test.advanceUntil(upgraded[1]!.replica.finalizeUpgrade())
    await upgraded[0]!.submit('a')
    assert.deepEqual([upgraded[0]!.replica.version, upgraded[0]!.machine.items], [2, ['a']])
  })

  it('or never ends at the new version delays commands only once', async t => {
    let supportedVersion = 1
    function snapshot(this: List, { version }: SnapshotMeta) {
      return version === 2 && this.items.length > 0 ? new Promise<string>(() => {}) : JSON.stringify(this.items)
    }
    const { test, all, open, logged } = await site(t, () => Object.assign(new List(), { supportedVersion, snapshot }))
    await all[0].submit('a')
    supportedVersion = 2
    const upgraded = []
    for (const [i, { replica }] of all.entries()) {
      await test.advanceUntil(replica.close())
      upgraded.push(await open(i + 1))
      await test.advanceUntil(upgraded[i]!.replica.active())
    }
    await test.advance(12_000)
    assert.ok(logged(/keeps version 1 until its trial of snapshot\(\) at version 2 ends/).length > 0)
    for (let i = 0; i < 20; i++) {
      for (const { replica } of upgraded) await test.advanceUntil(replica.submit('b'), { limitMs: 1000 })
      await test.advance(9000)
    }
    assert.equal(upgraded[0]!.replica.version, 1)
  })

  it('on a receiver delays only its vote', async t => {
    const { test, all, open } = await site(t, () => new List())
    await test.advanceUntil(all[2].replica.close())
    const { machine, replica } = await open(3, 'empty', Object.assign(new List(), { fails: true }))
    await test.advance(5000)
    await all[0].submit('a')
    assert.match(replica.diskError?.message ?? '', /no BigInt/)
    machine.fails = false
    await test.advance(5000)
    await test.kill(1)
    await all[1].submit('b')
    assert.deepEqual([replica.diskError, all[1].machine.items], [undefined, ['a', 'b']])
  })
})

describe('a donor', () => {
  const never = new Promise<never>(() => {})
  const hangingChunks = (releases: boolean) =>
    async function* ({ release }: SnapshotMeta) {
      if (releases) release()
      yield 'a'
      await never
    }
  for (const [fault, hang] of Object.entries({
    'snapshot() hangs': { snapshot: () => never },
    'snapshot() hangs between chunks': { snapshot: hangingChunks(false) },
    'snapshot() hangs after release()': { snapshot: hangingChunks(true) },
    'apply() hangs': { gate: never },
  })) {
    it(`whose ${fault} is replaced by the next holder, and delays only the first receiver`, async t => {
      const { test, all, open } = await site(t, () => new ChunkedList())
      Object.assign(all[0].machine, hang)
      await all[1].submit('a')
      let { replica } = all[2]
      for (const limitMs of [HANG_MS + 4000, 3000]) {
        await test.advanceUntil(replica.close())
        const receiver = await open(3, `empty-${limitMs}`)
        replica = receiver.replica
        await test.advanceUntil(replica.active(), { limitMs })
        assert.deepEqual(receiver.machine.items, ['a'])
      }
      await test.advanceUntil(replica.submit('b'), { limitMs: 1000 })
    })
  }

  const SLOW_MS = 4 * HANG_MS
  for (const [others, attempts] of [
    ['is closed', 1],
    ['is as slow', 2],
    ['hangs', 2],
  ] as const) {
    it(`whose snapshot() is slow completes its transfer if the other holder ${others}`, async t => {
      const { test, all, open } = await site(t, () => new List())
      await all[0].submit('a')
      await test.advanceUntil(all[2].replica.close())
      if (others === 'is closed') await test.advanceUntil(all[1].replica.close())
      const slow = () =>
        test
          .node(1)
          .context.timers.pause(SLOW_MS)
          .then(() => '["a"]')
      all[0].machine.snapshot = slow
      all[1].machine.snapshot = others === 'hangs' ? () => never : slow
      const { machine, replica } = await open(3, 'empty')
      if (others === 'is closed') await open(2, 'empty')
      const [restored, done] = gate()
      machine.restore = (bytes, meta) => {
        List.prototype.restore.call(machine, bytes, meta)
        done()
      }
      // With two empty directories nothing can be committed, so `active()` does not resolve.
      const transferred = others === 'is closed' ? restored : replica.active()
      await test.advanceUntil(transferred, { limitMs: attempts * SLOW_MS + (attempts - 1) * 30_000 + 5000 })
      assert.deepEqual(machine.items, ['a'])
    })
  }
})

describe('a snapshot in chunks', () => {
  for (const releases of [false, true]) {
    it(`is of one index, and commands ${releases ? 'continue after release()' : 'wait for it'}`, async t => {
      const { test, all, open } = await site(t, () => Object.assign(new ChunkedList(), { releases }))
      await all[0].submit('a')
      await test.advanceUntil(all[2].replica.close())
      const [chunks, pass] = gate()
      all[0].machine.chunkGate = chunks
      const { machine, replica } = await open(3, 'empty')
      await test.advance(500)
      await all[1].submit('b')
      await test.advance(500)
      assert.deepEqual(all[0].machine.items, releases ? ['a', 'b'] : ['a'])
      pass()
      await test.advanceUntil(replica.active().then(() => replica.sync()))
      assert.deepEqual([machine.items, machine.applied, replica.index], [['a', 'b'], 1, 2])
    })
  }

  it('of a large state is loaded in steps, with the commands after it', async t => {
    const { test, all, openAll } = await site(t, () => new ChunkedList())
    await all[0].submit('a')
    await test.advanceUntil(Promise.all(all.map(({ replica }) => replica.sync())))
    for (const { machine } of all) machine.items.push('x'.repeat(1 << 20))
    await test.advanceUntil(Promise.all(all.map(({ replica }) => replica.close())))
    await (await openAll())[0].submit('b')
    await test.kill(1, 2, 3)
    for (const nodeId of [1, 2, 3]) await test.restart(nodeId)
    for (const { machine } of await openAll()) {
      assert.deepEqual([machine.items.map(item => item.length), machine.applied], [[1, 1 << 20, 1], 1])
    }
  })
})

describe('a compaction', () => {
  it('leaves the directory of a replica that is too old for it unchanged', async t => {
    const { test, all, open } = await site(t, () => Object.assign(new List(), { supportedVersion: 2 }))
    await all[0].submit('a')
    await test.advanceUntil(all[0].replica.close())
    await test.partition([1])
    const { takeFound } = ReplicaDirectory.prototype
    const compacting = t.mock.method(ReplicaDirectory.prototype, 'takeFound', function (this: ReplicaDirectory) {
      queueMicrotask(() => this.compact())
      return takeFound.call(this)
    })
    const opening = open(1, 'list', Object.assign(new List(), { supportedVersion: 1 }))
    await assert.rejects(
      opening.then(({ replica }) => test.advanceUntil(replica.active())),
      /the state has version 2/,
    )
    compacting.mock.restore()
    await test.advance(1000)
    const { machine } = await open(1)
    await test.advance(1000)
    assert.deepEqual(machine.items, ['a'])
  })
})

describe('an apply that hangs', () => {
  it('fails readiness, and is logged, until it returns', async t => {
    const { test, all, logged } = await site(t, () => new List())
    const [applied, pass] = gate()
    all[2].machine.gate = applied
    await all[0].submit('a')
    await test.advance(HANG_MS + 100)
    assert.equal(logged(/^3: The replica 'list' applies no commands: its apply\(\)/).length, 1)
    await assert.rejects(test.advanceUntil(test.node(3).ready({ waitMs: 100 })), /apply\(\) has been pending/)
    pass()
    await test.advanceUntil(test.node(3).ready(), { limitMs: 1000 })
  })
})

describe('a snapshot that hangs before the replica opens', () => {
  it('is logged, and the replica opens when it returns', async t => {
    const { test, all, logged } = await site(t, () => new List())
    await test.advanceUntil(all[2].replica.close())
    const [taken, pass] = gate()
    const machine = Object.assign(new List(), { snapshot: () => taken.then(() => '[]') })
    const opening = replicate(test.node(3), 'list', machine, { directory: 'list' })
    await test.advance(HANG_MS + 100)
    assert.equal(logged(/^3: The replica 'list' applies no commands: its snapshot\(\)/).length, 1)
    pass()
    await test.advanceUntil(opening.then(replica => replica.active()))
  })
})
