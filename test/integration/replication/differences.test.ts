// The comparison of thrown commands, and `verify()`, on whole nodes.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { listReplicas } from '../../../src/coordination/service/application-replicas.js'
import { type ReplicaOptions, replicate, type StateMachine, witness } from '../../../src/index.js'
import { snapshotReplicas } from '../../../src/node/operations/backup-replicas.js'
import { THROWN_MAX } from '../../../src/replication/application/outcomes.js'
import { RECENT_BYTES_MAX } from '../../../src/replication/consensus/transfer/recent-entries.js'
import { MAX_BACKLOG_BYTES } from '../../../src/replication/consensus/transfer/transfer.js'
import { REPORT_INTERVAL_MS, SNAPSHOT_WAIT_MS } from '../../../src/replication/outcome-comparison.js'
import { applicationReplicas } from '../../../src/replication/registry.js'
import { applicationDiskOf } from '../../../src/replication/storage/default-folder.js'
import { ReplicaDirectory } from '../../../src/replication/storage/directory.js'
import { writeFile } from '../../../src/replication/storage/files.js'
import { createTestCluster } from '../../../src/testing.js'

const DIRECTORY = '/seats'
const DURABLE = { quorum: 'majority', directory: DIRECTORY, fsync: true } as const
const IN_MEMORY = { quorum: 'majority', memoryOnly: true } as const
const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

interface Code {
  /** Commands that throw here. Those that start with 'no' throw everywhere. */
  readonly throws?: readonly string[]
  readonly isAsync?: boolean
  readonly before?: (command: string) => void
  readonly machine?: Partial<StateMachine<unknown, string>>
}

async function siteOf(t: TestContext, nodes: number, shared: Code = {}, options: ReplicaOptions = DURABLE) {
  const lines: string[] = []
  const losses: number[] = []
  const test = await createTestCluster({ nodes, log: ({ message }, nodeId) => lines.push(`${nodeId}: ${message}`) })
  t.after(() => test.close())
  const apps = new Map<number, Awaited<ReturnType<typeof start>>>()

  async function start(nodeId: number, code: Code) {
    const { throws = [], isAsync, before, machine } = code
    const state = { list: [] as string[], restores: 0, error: undefined as Error | undefined }
    const run = (command: string): number => {
      before?.(command)
      if (command.startsWith('no') || throws.includes(command)) throw new Error(`refused ${command}`)
      return state.list.push(command)
    }
    const cluster = test.node(nodeId)
    cluster.removeAllListeners('stateLost').on('stateLost', () => losses.push(nodeId))
    const functions = {
      apply: (bytes: Uint8Array) => (isAsync ? Promise.resolve(decode(bytes)).then(run) : run(decode(bytes))),
      snapshot: () => JSON.stringify(state.list),
      restore: (bytes: Uint8Array) => {
        state.list = JSON.parse(decode(bytes))
        state.restores++
      },
      ...machine,
    }
    const onEnd = (error: Error | undefined): void => {
      state.error = error
    }
    const replica = await test.advanceUntil(replicate<unknown>(cluster, 'seats', functions, { ...options, onEnd }))
    return Object.assign(state, { replica })
  }

  const site = {
    test,
    losses,
    app: (nodeId: number) => apps.get(nodeId)!,
    async open(nodeId: number, code: Code = {}): Promise<void> {
      apps.set(nodeId, await start(nodeId, { ...shared, ...code }))
    },
    async openAll(codes: Record<number, Code> = {}, ids = test.nodes.map(({ nodeId }) => nodeId)): Promise<void> {
      for (const nodeId of ids) await site.open(nodeId, codes[nodeId])
      for (const nodeId of ids) await test.advanceUntil(site.app(nodeId).replica.active())
      await site.settle()
    },
    async reopen(nodeId: number, code: Code = {}): Promise<void> {
      await site.close(nodeId)
      await site.openAll({ [nodeId]: code }, [nodeId])
    },
    close: (nodeId: number) => test.advanceUntil(site.app(nodeId).replica.close()),
    submit: (nodeId: number, command: string) =>
      test.advanceUntil(site.app(nodeId).replica.submit(command)).catch((error: Error) => error.message),
    verify: (nodeId: number) => test.advanceUntil(site.app(nodeId).replica.verify()),
    settle: () => test.advance(10 * REPORT_INTERVAL_MS),
    entry: (nodeId: number) => applicationReplicas(test.node(nodeId)).get('seats')!,
    stopped: () => [...apps].flatMap(([nodeId, app]) => (/differs from/.test(app.error?.message ?? '') ? nodeId : [])),
    loggers: (pattern: RegExp) => [...new Set(lines.filter(line => pattern.test(line)).map(line => +line[0]!))].sort(),
    files: (nodeId: number) => applicationDiskOf(test.node(nodeId)).list(DIRECTORY),
    assertNoDifference(): void {
      assert.deepEqual([lines.filter(line => /differ/.test(line)), site.stopped(), losses], [[], [], []])
    },
  }
  return site
}

const THROWS = { throws: ['odd'] }
const VERSIONED = { machine: { supportedVersion: 1 } }
const KINDS = Object.entries({ unversioned: {}, versioned: VERSIONED })

describe('a command that throws on one of three replicas', () => {
  for (const isAsync of [false, true]) {
    it(`stops that replica, and all name the command, with ${isAsync ? 'a rejected promise' : 'a throw'}`, async t => {
      const site = await siteOf(t, 3, { isAsync })
      await site.openAll({ 3: THROWS })
      for (const command of ['a', 'no', 'odd', 'b']) await site.submit(1, command)
      await site.settle()
      assert.deepEqual(site.stopped(), [3])
      assert.match(site.app(3).error!.message, /command 3 .*restart it/)
      assert.deepEqual(site.loggers(/'seats' on node 3 differs from a majority since command 3\./), [1, 2, 3])
      assert.deepEqual(site.losses, [])
      assert.equal(await site.submit(2, 'c'), 4)
      assert.equal(site.entry(1).comparison.difference, undefined)
    })
  }

  it('loses no acknowledged write if that replica has submitted it', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 1: THROWS })
    await site.submit(1, 'a')
    assert.equal(await site.submit(1, 'odd'), 'refused odd')
    await site.settle()
    assert.deepEqual([site.stopped(), site.losses], [[1], []])
  })

  for (const [mode, options] of [
    ['a directory', DURABLE],
    ['a directory without fsync', { ...DURABLE, fsync: false }],
    ['memory', IN_MEMORY],
  ] as const) {
    it(`gets the state of the majority at its restart, in ${mode}`, async t => {
      const site = await siteOf(t, 3, {}, options)
      await site.openAll({ 1: THROWS })
      for (const command of ['a', 'odd']) await site.submit(2, command)
      await site.settle()
      assert.deepEqual(site.stopped(), [1])
      await site.reopen(1, THROWS)
      assert.deepEqual(site.app(1).list, ['a', 'odd'])
      assert.equal((await site.verify(1)).compared.length, 3)
      if (options === IN_MEMORY) return
      assert.ok((await site.files(1)).includes('kept-1-manifest'))
      assert.deepEqual(site.loggers(/previous state .* differs from that of a majority/), [1])
      // The mark is gone, so the next start needs no transfer.
      await site.reopen(1, THROWS)
      assert.deepEqual([site.app(1).list, site.stopped()], [['a', 'odd'], []])
      assert.ok(!(await site.files(1)).includes('kept-2-manifest'))
    })
  }

  it('is found after a kill that came before any report', async t => {
    const site = await siteOf(t, 3)
    let killed: Promise<void> | undefined
    const before = (command: string): void => {
      if (command === 'odd') queueMicrotask(() => (killed = site.test.kill(3)))
    }
    await site.openAll({ 3: { ...THROWS, before } })
    await site.submit(1, 'odd')
    await site.settle()
    await killed
    site.assertNoDifference()
    await site.test.restart(3)
    await site.open(3, THROWS)
    await site.settle()
    assert.deepEqual(site.stopped(), [3])
  })

  for (const closes of [false, true]) {
    it(`is found after a partition that came before any report${closes ? ', and a close' : ''}`, async t => {
      const site = await siteOf(t, 3)
      let split: Promise<void> | undefined
      const before = (command: string): void => {
        if (command === 'odd') split ??= site.test.partition([1, 2], [3])
      }
      await site.openAll({ 3: { ...THROWS, before } })
      await site.submit(1, 'odd')
      await site.settle()
      await split
      site.assertNoDifference()
      if (closes) await site.close(3)
      await site.test.heal()
      if (closes) await site.open(3, THROWS)
      await site.settle()
      assert.deepEqual(site.stopped(), [3])
    })
  }

  it('is not hidden by a close just after it', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 3: THROWS })
    await site.submit(3, 'odd')
    await site.close(3)
    await site.open(3, THROWS)
    await site.settle()
    await site.reopen(3, THROWS)
    assert.deepEqual(site.loggers(/on node 3 differs from a majority since command 1\./), [1, 2, 3])
    assert.deepEqual(site.app(3).list, ['odd'])
  })

  it('stops a replica that has no vote', async t => {
    const site = await siteOf(t, 3, {}, { ...DURABLE, followConfiguration: false })
    await site.openAll({ 3: THROWS })
    await site.test.advanceUntil(site.app(1).replica.removeVoter(3))
    await site.submit(1, 'odd')
    await site.settle()
    assert.deepEqual(site.stopped(), [3])
  })
})

describe('a killed replica that replays a command with other code than the others have applied it', () => {
  async function deployed(t: TestContext, code: Code, before: Code, after: Code) {
    const site = await siteOf(t, 3, code)
    await site.openAll({ 1: before, 2: before, 3: before })
    for (const command of ['a', 'odd', 'b']) await site.submit(2, command)
    await site.settle()
    for (const nodeId of [2, 3, 2, 3]) {
      await site.reopen(nodeId, after)
      await site.submit(2, 'c')
    }
    return site
  }

  for (const [kind, code] of KINDS) {
    for (const [change, before, after] of [
      ['a new throw', {}, THROWS],
      ['a throw less', THROWS, {}],
    ] as const) {
      it(`stops, although the others have restarted from snapshots (${kind}, ${change})`, async t => {
        const site = await deployed(t, code, before, after)
        await site.test.restart(1)
        await site.open(1, after)
        await site.settle()
        assert.deepEqual([site.stopped(), site.loggers(/node 1 differs .* since command 2\./)], [[1], [1, 2, 3]])
        await site.reopen(3, after)
        await site.reopen(1, after)
        assert.equal((await site.verify(1)).compared.length, 3)
        assert.equal(site.app(1).list.includes('odd'), after === THROWS)
        assert.deepEqual([site.stopped(), site.loggers(/without a snapshot/)], [[], []])
        assert.equal((await site.files(2)).filter(name => name.endsWith('.outcomes')).length, 1)
      })

      it(`gives its state to no empty replica (${kind}, ${change})`, async t => {
        const site = await deployed(t, code, before, after)
        await site.test.kill(1, 2, 3)
        for (const nodeId of [1, 2, 3]) await site.test.restart(nodeId)
        const files = applicationDiskOf(site.test.node(3)).filesAt(DIRECTORY)
        for (const name of await files.list()) await files.remove(name)
        await Promise.all([1, 2, 3].map(nodeId => site.open(nodeId, after)))
        await site.test.advance(10_000)
        assert.deepEqual([site.stopped(), site.loggers(/differ among nodes 1 2/)], [[], [1, 2]])
        assert.deepEqual([site.app(3).restores, site.app(3).list], [0, []])
      })
    }
  }

  it('stops beside images that are too large to be read at once', async t => {
    const site = await siteOf(t, 3)
    await site.openAll()
    await site.submit(2, 'a'.repeat(400_000))
    await site.reopen(1)
    await site.submit(2, 'odd')
    for (const nodeId of [2, 3]) await site.reopen(nodeId, THROWS)
    await site.test.restart(1)
    await site.open(1, THROWS)
    await site.settle()
    assert.deepEqual(site.stopped(), [1])
    await site.reopen(1, THROWS)
    assert.equal((await site.verify(1)).compared.length, 3)
  })

  it('does not apply its stored record to the snapshot that replaces its large image', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 1: THROWS })
    await site.submit(2, 'a'.repeat(400_000))
    const mocks = [2, 3].map(nodeId => t.mock.method(site.entry(nodeId).driver.presence, 'notify', async () => {}))
    await site.submit(2, 'odd')
    await site.close(1)
    for (const { mock } of mocks) mock.restore()
    await site.open(1)
    await site.test.advance(5000)
    assert.deepEqual(site.stopped(), [1])
    // The image is read once to verify it. The second read, which loads it, is slower than the transfer.
    const files = Object.getPrototypeOf(applicationDiskOf(site.test.node(1)).filesAt(DIRECTORY))
    const { openReader } = files
    let reads = 0
    t.mock.method(files, 'openReader', async function (this: unknown, name: string) {
      const reader = await openReader.call(this, name)
      if (/^state-\d+$/.test(name) && ++reads === 2) await site.test.sleep(500)
      return reader
    })
    await site.reopen(1)
    assert.deepEqual([site.stopped(), site.app(1).list.at(-1), site.app(1).restores], [[], 'odd', 1])
  })
})

describe('a command that throws on a majority of the replicas', () => {
  it('is reported as lost if the submitter has stored a snapshot before any report', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 2: THROWS, 3: THROWS })
    const mocks = [2, 3].map(nodeId => t.mock.method(site.entry(nodeId).driver.presence, 'notify', async () => {}))
    await site.submit(1, 'odd')
    await site.close(1)
    site.assertNoDifference()
    for (const { mock } of mocks) mock.restore()
    await site.open(1)
    await site.test.advance(5000)
    assert.deepEqual([site.stopped(), site.losses.sort()], [[1], [1, 2, 3]])
  })

  it('stops its submitter, which has acknowledged it, and all emit stateLost', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 2: THROWS, 3: THROWS })
    assert.equal(await site.submit(1, 'odd'), 1)
    await site.settle()
    assert.deepEqual([site.stopped(), site.losses.sort()], [[1], [1, 2, 3]])
  })

  it('is reported as lost even if the submitter was killed just after its acknowledgement', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 2: THROWS, 3: THROWS })
    const killed = site.app(1).replica.submit('odd')
    await site.test.advanceUntil(killed.then(() => site.test.kill(1)))
    site.assertNoDifference()
    await site.test.restart(1)
    await site.open(1)
    await site.settle()
    assert.deepEqual([site.stopped(), site.losses.sort()], [[1], [1, 2, 3]])
  })

  it('stops the other two of five', async t => {
    const site = await siteOf(t, 5)
    await site.openAll({ 1: THROWS, 3: THROWS, 5: THROWS })
    await site.submit(1, 'odd')
    await site.settle()
    assert.deepEqual(site.stopped(), [2, 4])
    assert.equal(await site.submit(5, 'a'), 1)
    for (const nodeId of [2, 4]) await site.reopen(nodeId)
    assert.equal((await site.verify(2)).compared.length, 5)
  })
})

describe('a replica that returns uncompared, and needs a snapshot', () => {
  const UNSYNCED = { ...DURABLE, fsync: false }
  type Site = Awaited<ReturnType<typeof siteOf>>
  const keptOn = async (site: Site, nodeId: number) =>
    (await site.files(nodeId)).filter(name => /manifest/.test(name) && /^kept/.test(name))

  /** Node 1 acknowledges 'odd', hears no report, and misses more commands than the others keep. */
  async function leave(site: Site, absence: string): Promise<void> {
    const { presence } = site.entry(1).driver
    const { comparison } = presence
    presence.comparison = { ...comparison!, onNotice: () => {} }
    await site.test.advanceUntil(site.app(1).replica.submit('odd'))
    await site.submit(2, 'b')
    await site.settle()
    if (absence === 'partition') await site.test.partition([1])
    else await (absence === 'close' ? site.close(1) : site.test.kill(1))
    presence.comparison = comparison
    await outrun(site)
  }

  async function outrun(site: Site): Promise<void> {
    for (let i = 0; i < 10; i++) await site.submit(2, 'no'.repeat(RECENT_BYTES_MAX / 16))
    await site.submit(2, 'later')
  }

  async function comeBack(site: Site, absence: string): Promise<void> {
    if (absence === 'kill') await site.test.restart(1)
    await (absence === 'partition' ? site.test.heal() : site.open(1))
    await site.test.advance(5000)
    assert.deepEqual([site.app(1).list, site.stopped()], [site.app(2).list, []])
  }

  for (const absence of ['partition', 'close', 'kill']) {
    for (const differs of [true, false]) {
      it(`${differs ? 'reports its lost command' : 'keeps nothing if it was equal'} after a ${absence}`, async t => {
        const site = await siteOf(t, 3)
        await site.openAll(differs ? { 2: THROWS, 3: THROWS } : {})
        await leave(site, absence)
        await comeBack(site, absence)
        assert.deepEqual([site.losses, await keptOn(site, 1)], differs ? [[1], ['kept-1-manifest']] : [[], []])
      })
    }
  }

  it('reports its lost command without loading a large image', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 2: THROWS, 3: THROWS })
    await site.submit(2, 'a'.repeat(400_000))
    await leave(site, 'close')
    delayLoading(t, site)
    await comeBack(site, 'close')
    assert.deepEqual([site.app(1).restores, site.losses, await keptOn(site, 1)], [1, [1], ['kept-1-manifest']])
  })

  it('replays a large directory that has closed without its last snapshot, and finds the loss', async t => {
    const site = await siteOf(t, 3)
    let hasFailed = false
    const snapshot = () => (hasFailed ? assert.fail('no snapshot') : JSON.stringify(site.app(1)?.list ?? []))
    await site.openAll({ 1: { machine: { snapshot } }, 2: THROWS, 3: THROWS })
    await site.submit(2, 'a'.repeat(400_000))
    await site.settle()
    hasFailed = true
    await leave(site, 'close')
    delayLoading(t, site)
    await comeBack(site, 'close')
    assert.deepEqual([site.losses, await keptOn(site, 1)], [[1], ['kept-1-manifest']])
  })

  /** Node 1 is killed as soon as it has the outcome of this command, and then needs a snapshot. */
  async function killAfter(t: TestContext, site: Site, command: string): Promise<void> {
    // Unlike a killed process, a node of the test cluster still records its commit index. 0 stands for none.
    const { committed } = ReplicaDirectory.prototype
    const unrecorded = t.mock.method(ReplicaDirectory.prototype, 'committed', function (this: ReplicaDirectory) {
      committed.call(this, 0)
    })
    const kill = () => site.test.kill(1)
    await site.test.advanceUntil(site.app(1).replica.submit(command).then(kill, kill))
    unrecorded.mock.restore()
    await outrun(site)
  }

  /** The state on disk is read at the start, and again whenever it is loaded. */
  function delayLoading(t: TestContext, site: Site, ms = 2000): void {
    const files = Object.getPrototypeOf(applicationDiskOf(site.test.node(1)).filesAt(DIRECTORY))
    const { openReader } = files
    let reads = 0
    t.mock.method(files, 'openReader', async function (this: { path: string }, name: string) {
      if (this.path.endsWith(DIRECTORY) && /^state-\d+$/.test(name) && ++reads > 1) await site.test.sleep(ms)
      return openReader.call(this, name)
    })
  }

  for (const [kind, code] of [...KINDS, ['asynchronous', { isAsync: true }], ['large', {}]] as const) {
    for (const command of ['odd', 'no']) {
      const result = command === 'odd' ? 'finds the loss' : 'raises no alarm for a rejection'
      it(`replays its last command after a kill, and ${result} (${kind})`, async t => {
        const site = await siteOf(t, 3, code)
        await site.openAll({ 2: THROWS, 3: THROWS })
        if (kind === 'large') await site.submit(2, 'a'.repeat(400_000))
        await killAfter(t, site, command)
        // They compare with the records that they have stored.
        for (const nodeId of [2, 3]) await site.reopen(nodeId)
        await site.test.restart(1)
        if (kind === 'large') delayLoading(t, site)
        await comeBack(site, 'close')
        const marks = (await site.files(1)).filter(name => /^kept-.-(manifest|expendable)/.test(name))
        assert.deepEqual([site.losses, marks], command === 'odd' ? [[1], ['kept-1-manifest']] : [[], []])
      })
    }
  }

  it('gives up that replay, and keeps its files, if too many commands queue behind it', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 2: THROWS, 3: THROWS })
    await site.submit(2, 'a'.repeat(400_000))
    await killAfter(t, site, 'odd')
    await site.test.restart(1)
    delayLoading(t, site, 25_000)
    await site.open(1)
    await site.test.advance(3000)
    for (let bytes = 0; bytes < MAX_BACKLOG_BYTES + (1 << 20); bytes += 1 << 19)
      await site.submit(2, 'no'.repeat(1 << 18))
    await site.test.advance(25_000)
    assert.deepEqual(
      [site.app(1).list, site.losses, await keptOn(site, 1)],
      [site.app(2).list, [], ['kept-1-manifest']],
    )
  })

  it('keeps its files if no record of the others goes back far enough', async t => {
    const site = await siteOf(t, 3, {}, UNSYNCED)
    await site.openAll({ 2: THROWS, 3: THROWS })
    await leave(site, 'close')
    for (let left = THROWN_MAX; left > 0; left -= 2048)
      await site.test.advanceUntil(
        Promise.allSettled(Array.from({ length: 2048 }, () => site.app(2).replica.submit('no'))),
      )
    const alert = t.mock.method(site.test.node(1).context, 'alert')
    await comeBack(site, 'close')
    assert.deepEqual([site.losses, await keptOn(site, 1)], [[], ['kept-1-manifest']])
    // An application without a logger sees only alerts.
    assert.match(alert.mock.calls.map(call => call.arguments[1]).join(), /could not be verified/)
  })

  it('gets the report of a donor that needs no further answers', async t => {
    const site = await siteOf(t, 5, {}, UNSYNCED)
    await site.openAll()
    await site.submit(1, 'a')
    for (const nodeId of [1, 5]) await site.close(nodeId)
    await site.submit(2, 'b')
    for (const nodeId of [5, 1]) await site.openAll({}, [nodeId])
    assert.deepEqual([site.app(1).list, await keptOn(site, 1)], [['a', 'b'], []])
  })
})

describe('replicas that differ without a majority on either side', () => {
  it('all continue and report, if they are two', async t => {
    const site = await siteOf(t, 2)
    await site.openAll({ 2: THROWS })
    for (const command of ['a', 'odd', 'b']) await site.submit(1, command)
    await site.settle()
    assert.deepEqual([site.stopped(), site.loggers(/differ among nodes 1 2: .* command 2 on/)], [[], [1, 2]])
    for (const nodeId of [1, 2]) await site.close(nodeId)
    assert.deepEqual(site.loggers(/without a snapshot/), [])
    await site.openAll({ 2: THROWS })
    for (const nodeId of [1, 2]) assert.equal(site.entry(nodeId).comparison.difference?.index, 2)
  })

  it('are not decided by a witness', async t => {
    const site = await siteOf(t, 3, {}, IN_MEMORY)
    await site.test.advanceUntil(witness(site.test.node(3), 'seats'))
    await site.openAll({ 2: THROWS }, [1, 2])
    await site.submit(1, 'odd')
    await site.settle()
    assert.deepEqual([site.stopped(), site.loggers(/differ among/)], [[], [1, 2]])
    await site.reopen(2)
    assert.equal(site.entry(1).comparison.difference, undefined)
    const { compared, skipped } = await site.verify(1)
    assert.deepEqual([compared.length, skipped.map(({ nodeId }) => nodeId)], [2, [3]])
  })

  async function disputed(t: TestContext, options: ReplicaOptions, thrower: number) {
    const site = await siteOf(t, 3, {}, options)
    await site.test.advanceUntil(witness(site.test.node(3), 'seats'))
    await site.openAll({ [thrower]: THROWS }, [1, 2])
    await site.submit(2, 'odd')
    await site.settle()
    return site
  }

  /** Node 2 misses a command, so that it needs a snapshot. */
  async function fallBehind(site: Awaited<ReturnType<typeof siteOf>>, absence: string): Promise<void> {
    if (absence === 'partition') await site.test.partition([2])
    else await (absence === 'close' ? site.close(2) : site.test.kill(2))
    await site.submit(1, 'later')
    if (absence === 'kill') await site.test.restart(2)
    await (absence === 'partition' ? site.test.heal() : site.open(2))
    await site.test.advance(5000)
    assert.deepEqual(site.app(2).list, site.app(1).list)
  }

  const UNSYNCED = { ...DURABLE, fsync: false }
  for (const [absence, options] of [
    ['partition', IN_MEMORY],
    ['partition', UNSYNCED],
    ['close', UNSYNCED],
    ['kill', UNSYNCED],
  ] as const) {
    it(`report a state that is replaced after a ${absence}${options === IN_MEMORY ? ' in memory' : ''}`, async t => {
      const site = await disputed(t, options, 1)
      await fallBehind(site, absence)
      assert.deepEqual([site.losses, site.loggers(/node 2 has differed .* may be lost/)], [[2], [2]])
      await fallBehind(site, absence)
      assert.deepEqual(site.losses, [2])
      if (options === IN_MEMORY) return
      const kept = (await site.files(2)).filter(name => /^kept-.-manifest/.test(name))
      assert.deepEqual(kept, ['kept-1-manifest'])
    })
  }

  it('keep both states if one has fallen behind, and is still known to differ', async t => {
    const site = await disputed(t, IN_MEMORY, 1)
    // Node 1 keeps the report of 2, as if a pause had delayed it until the merge.
    const { presence } = site.entry(1).driver
    const { comparison } = presence
    presence.comparison = { ...comparison!, onMembers: () => {} }
    await site.test.partition([2])
    await site.submit(1, 'later')
    presence.comparison = comparison
    await site.test.heal()
    await site.test.advance(30_000)
    assert.deepEqual([site.app(1).list, site.app(2).list, site.losses], [['later'], ['odd'], []])
    assert.deepEqual(site.entry(1).comparison.difference?.nodes, [1, 2])
    await site.close(2)
    await site.openAll({}, [2])
    assert.deepEqual(site.app(2).list, ['later'])
  })

  for (const absence of ['partition', 'close', 'kill']) {
    it(`report a state that has failed verify, and is replaced after a ${absence}`, async t => {
      const site = await disputed(t, UNSYNCED, 0)
      site.app(2).list.push('random')
      await assert.rejects(site.verify(1), { code: 'CS_ERR_BAD_OPERATION' })
      await site.settle()
      assert.ok(site.entry(2).driver.algorithm.control!.isDisputed)
      for (let i = 0; i < 2; i++) await fallBehind(site, absence)
      const kept = (await site.files(2)).filter(name => /^kept-.-manifest/.test(name))
      assert.deepEqual([site.losses, kept], [[2], ['kept-1-manifest']])
      await site.verify(2)
      await site.settle()
      assert.ok([1, 2].every(nodeId => !site.entry(nodeId).driver.algorithm.control!.isDisputed))
    })
  }

  for (const thrower of [1, 2]) {
    it(`report no loss once they are repaired (node ${thrower} has thrown)`, async t => {
      const site = await disputed(t, UNSYNCED, thrower)
      await site.close(1)
      const files = applicationDiskOf(site.test.node(1)).filesAt(DIRECTORY)
      for (const name of await files.list()) await files.remove(name)
      await site.openAll({}, [1])
      await fallBehind(site, 'close')
      assert.deepEqual(site.losses, [])
    })
  }

  it('keep a majority running if each throws for another command', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 1: { throws: ['a'] }, 2: { throws: ['b'] }, 3: { throws: ['c'] } })
    await Promise.all(['a', 'b', 'c'].map(command => site.submit(2, command)))
    await site.settle()
    assert.deepEqual(site.stopped(), [1])
    assert.deepEqual(site.entry(3).comparison.difference?.nodes, [2, 3])
  })

  it('give no state to a third replica until one of them has closed', async t => {
    const site = await siteOf(t, 3, {}, IN_MEMORY)
    await site.openAll({ 1: THROWS })
    await site.close(3)
    await site.submit(2, 'odd')
    await site.open(3)
    await site.test.advance(10_000)
    assert.deepEqual([site.app(3).restores, await site.submit(2, 'a')], [0, 2])
    await site.close(1)
    await site.test.advanceUntil(site.app(3).replica.active())
    assert.deepEqual(site.app(3).list, ['odd', 'a'])
  })

  for (const absence of ['partition', 'close']) {
    it(`are decided by a replica that needs their snapshot after a ${absence}`, async t => {
      const site = await siteOf(t, 3, {}, UNSYNCED)
      await site.openAll({ 2: THROWS })
      const { mock } = t.mock.method(site.entry(1).driver.presence, 'notify', async () => {})
      await site.submit(3, 'odd')
      await (absence === 'close' ? site.close(1) : site.test.partition([1]))
      mock.restore()
      await site.submit(3, 'later')
      await site.settle()
      assert.deepEqual(site.stopped(), [])
      await (absence === 'close' ? site.open(1) : site.test.heal())
      await site.test.advance(5000)
      assert.deepEqual([site.stopped(), site.app(1).list, site.losses], [[2], ['odd', 'later'], []])
    })
  }

  it('are not decided by a replica that was outvoted', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 1: THROWS })
    await site.submit(3, 'odd')
    await site.settle()
    await site.test.kill(2)
    await site.test.restart(2)
    await site.openAll({ 2: THROWS }, [2])
    await site.open(1, THROWS)
    await site.test.advance(5000)
    assert.deepEqual(site.stopped(), [])
    assert.deepEqual(site.entry(3).comparison.difference?.nodes, [2, 3])
  })

  for (const [kind, code] of KINDS) {
    it(`are not decided by a replica that has received a snapshot (${kind})`, async t => {
      const site = await siteOf(t, 3, code, IN_MEMORY)
      await site.openAll({ 1: THROWS })
      await site.close(3)
      // Node 2 is too slow to prevent the transfer.
      const { mock } = t.mock.method(site.entry(2).driver.presence, 'notify', async () => {})
      await site.submit(2, 'odd')
      await site.openAll({}, [3])
      mock.restore()
      await site.submit(2, 'no')
      await site.test.advance(5000)
      assert.deepEqual([site.stopped(), site.loggers(/differ among .* command 1 on/)], [[], [1, 2, 3]])
      if (code !== VERSIONED) return
      // Node 3 has inherited the tally of 1.
      await site.close(1)
      await site.settle()
      assert.match(site.entry(2).comparison.difference!.text, /nodes 2 3: .* command 1 or an earlier one/)
    })
  }
})

describe('a replica that was outvoted', () => {
  it('sends no snapshot to a member that has just joined', async t => {
    const site = await siteOf(t, 5, {}, IN_MEMORY)
    await site.openAll({ 1: THROWS })
    await site.close(5)
    // The next reports are now delayed by their interval.
    await site.submit(1, 'no')
    await site.test.advance(REPORT_INTERVAL_MS / 10)
    await site.submit(1, 'odd')
    await site.openAll({}, [5])
    assert.deepEqual([site.stopped(), site.app(5).list], [[1], ['odd']])
  })

  it('does not let a voter continue that lacks its entries', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 3: THROWS })
    await site.submit(1, 'no')
    await site.test.advance(REPORT_INTERVAL_MS / 10)
    // Node 2 reports the outcome of 'odd', and is gone before 3 has stopped.
    const { driver } = site.entry(3)
    const { comparison } = driver.presence
    const notices: Parameters<NonNullable<typeof comparison>['onNotice']>[] = []
    driver.presence.comparison = { ...comparison!, onNotice: (...notice) => notices.push(notice) }
    await site.submit(1, 'odd')
    await site.settle()
    await site.test.advanceUntil(site.entry(2).driver.release())
    assert.equal(await site.submit(1, 'acknowledged'), 2)
    driver.presence.comparison = comparison
    for (const notice of notices) comparison!.onNotice(...notice)
    await site.settle()
    assert.deepEqual(site.stopped(), [3])

    await site.test.kill(1, 2)
    await site.test.restart(2)
    for (const nodeId of [2, 3]) await site.open(nodeId, nodeId === 3 ? THROWS : {})
    await site.test.advance(5000)
    assert.deepEqual(site.app(2).replica.blockingReason?.nodes, [1])
    await site.test.restart(1)
    await site.openAll({}, [1])
    await site.test.advanceUntil(site.app(3).replica.active())
    for (const nodeId of [1, 2, 3]) assert.deepEqual(site.app(nodeId).list, ['odd', 'acknowledged'])
  })

  it('continues alone only after a forced recovery, with its own state', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 3: THROWS })
    for (const command of ['a', 'odd']) await site.submit(1, command)
    await site.settle()
    await site.test.kill(1, 2)
    for (let start = 0; start < 2; start++) {
      await site.close(3)
      await site.open(3, THROWS)
      await site.test.advance(5000)
      assert.equal(site.app(3).replica.state, 'waiting')
    }
    assert.match(site.app(3).replica.blockingReason!.text, /^this replica differs from a majority/)
    assert.doesNotMatch(
      JSON.stringify(await site.test.advanceUntil(site.test.node(3).forceRecovery())),
      /replica:seats/,
    )
    assert.equal(site.app(3).replica.state, 'waiting')
    assert.ok(site.app(3).replica.forceRecovery())
    await site.test.advanceUntil(site.app(3).replica.active())
    assert.equal(await site.submit(3, 'b'), 2)
    await site.reopen(3, THROWS)
    assert.deepEqual(site.app(3).list, ['a', 'b'])
  })

  it('is not the source of the state beside an empty directory, while an intact one may exist', async t => {
    const site = await siteOf(t, 3)
    // As if its state folder had been replaced, node 1 omits its directory, which alone would make the others wait.
    applicationDiskOf(site.test.node(1)).stored = undefined
    await site.openAll({ 3: THROWS })
    await site.submit(1, 'odd')
    await site.settle()
    for (const nodeId of [1, 2, 3]) await site.close(nodeId)
    const files = applicationDiskOf(site.test.node(2)).filesAt(DIRECTORY)
    for (const name of await files.list()) await files.remove(name)
    for (const nodeId of [2, 3]) await site.open(nodeId, THROWS)
    await site.test.advance(10_000)
    assert.deepEqual([site.app(2).replica.state, site.app(3).replica.state], ['waiting', 'waiting'])
  })
})

describe('commands that throw on all replicas', () => {
  for (const [kind, code] of KINDS) {
    it(`cause no difference through restarts, kills and partitions (${kind})`, async t => {
      const site = await siteOf(t, 3, code)
      const load = async (nodeId: number): Promise<void> => {
        const commands = Array.from({ length: 300 }, (_, i) => (i % 3 === 0 ? 'a' : 'no'))
        await site.test.advanceUntil(Promise.allSettled(commands.map(each => site.app(nodeId).replica.submit(each))))
      }
      await site.openAll()
      for (const nodeId of [1, 2, 3]) {
        const other = (nodeId % 3) + 1
        await load(nodeId)
        await site.close(nodeId)
        await load(other)
        await site.openAll({}, [nodeId])
        await load(nodeId)
        await site.test.restart(nodeId)
        await load(other)
        await site.openAll({}, [nodeId])
        await site.test.partition([nodeId])
        await load(other)
        await site.test.heal()
      }
      for (const nodeId of [1, 2, 3]) await site.close(nodeId)
      await site.openAll()
      assert.equal((await site.verify(1)).index, 4500)
      assert.deepEqual(site.loggers(/without a snapshot/), [])
      for (const nodeId of [1, 2, 3]) assert.doesNotMatch((await site.files(nodeId)).join(), /kept/)
      site.assertNoDifference()
    })
  }

  it('do not prevent the snapshot of a replica that closes without a quorum', async t => {
    const site = await siteOf(t, 3)
    await site.openAll()
    for (const command of ['odd', 'no', 'no']) await site.submit(3, command)
    await site.test.kill(1, 2)
    await site.close(3)
    await site.open(3, THROWS)
    await site.settle()
    assert.deepEqual([site.app(3).list, site.loggers(/without a snapshot/)], [['odd'], []])
  })

  it('cause no difference if the record beside a snapshot is damaged', async t => {
    const site = await siteOf(t, 3, VERSIONED)
    await site.openAll()
    for (const command of ['a', 'no']) await site.submit(1, command)
    await site.close(3)
    const name = (await site.files(3)).find(each => each.endsWith('.outcomes'))!
    await writeFile(applicationDiskOf(site.test.node(3)).filesAt(DIRECTORY), name, [new Uint8Array(40)])
    await site.openAll({}, [3])
    assert.equal((await site.verify(3)).compared.length, 3)
    site.assertNoDifference()
  })

  it('cause no difference with a replica whose history a forced recovery has replaced', async t => {
    const site = await siteOf(t, 3)
    await site.openAll()
    await site.submit(1, 'a')
    await site.test.partition([1, 2], [3])
    for (const command of ['no', 'b']) await site.submit(1, command)
    assert.ok(site.app(3).replica.forceRecovery())
    for (const command of ['c', 'no']) await site.submit(3, command)
    await site.test.heal()
    await site.settle()
    assert.deepEqual(site.app(1).list, ['a', 'c'])
    site.assertNoDifference()
  })

  it('cost few and small reports, and do not hide a difference among them', async t => {
    const site = await siteOf(t, 3, {}, IN_MEMORY)
    await site.openAll({ 2: THROWS })
    const notify = t.mock.method(site.entry(1).driver.presence, 'notify')
    await site.submit(1, 'a')
    await site.settle()
    assert.equal(notify.mock.callCount(), 0)
    const began = site.test.now()
    const batches = Math.ceil(THROWN_MAX / 2000) + 1
    for (let batch = 0; batch < batches; batch++) {
      await site.test.advanceUntil(
        Promise.allSettled(Array.from({ length: 2000 }, () => site.app(1).replica.submit('no'))),
      )
      await site.test.advance(REPORT_INTERVAL_MS / 5)
    }
    await site.settle()
    const sizes = notify.mock.calls.map(call => call.arguments[0].length)
    assert.ok(sizes.length <= (site.test.now() - began) / REPORT_INTERVAL_MS, `${sizes.length} reports`)
    assert.ok(sizes.reduce((a, b) => a + b) < 1.1 * 2000 * batches)
    site.assertNoDifference()
    await site.submit(1, 'odd')
    await site.settle()
    assert.deepEqual(site.loggers(new RegExp(`node 2 differs .* command ${2000 * batches + 2}\\.`)), [1, 2, 3])
  })

  it('delay a transfer only briefly if the other replicas send no reports', async t => {
    const site = await siteOf(t, 3, {}, IN_MEMORY)
    await site.openAll()
    await site.submit(1, 'no')
    const transferMs = async (): Promise<number> => {
      await site.close(3)
      const began = site.test.now()
      await site.open(3)
      await site.test.advanceUntil(site.app(3).replica.active())
      return site.test.now() - began
    }
    assert.ok((await transferMs()) < SNAPSHOT_WAIT_MS / 2)
    t.mock.method(site.entry(2).driver.presence, 'notify', async () => {})
    await site.submit(1, 'a')
    assert.ok((await transferMs()) < 2 * SNAPSHOT_WAIT_MS)
    site.assertNoDifference()
  })
})

describe('a report that is lost', () => {
  it('is repeated', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 3: THROWS })
    t.mock.method(site.entry(3).driver.presence, 'notify', async () => {}, { times: 1 })
    await site.submit(1, 'odd')
    await site.test.advance(3000)
    assert.deepEqual(site.stopped(), [3])
  })
})

describe('verify', () => {
  it('compares all replicas at one index while commands continue', async t => {
    const site = await siteOf(t, 3, { isAsync: true })
    await site.openAll()
    const write = async (nodeId: number): Promise<void> => {
      for (let i = 0; i < 100; i++) await site.app(nodeId).replica.submit('a')
    }
    const check = async (nodeId: number): Promise<number[]> => {
      const indexes: number[] = []
      for (let i = 0; i < 10; i++) {
        const { index, compared, skipped } = await site.app(nodeId).replica.verify()
        assert.deepEqual([compared.map(member => member.nodeId), skipped], [[1, 2, 3], []])
        indexes.push(index)
      }
      return indexes
    }
    const [indexes] = await site.test.advanceUntil(Promise.all([check(1), check(3), write(2), write(3)]))
    assert.ok(indexes.some(index => index > 0 && index < 200))
    assert.equal((await site.verify(2)).index, 200)
  })

  it('names the groups of nodes whose states differ, and stops none', async t => {
    const site = await siteOf(t, 3)
    await site.openAll()
    await site.submit(1, 'a')
    site.app(2).list.push('random')
    await assert.rejects(site.verify(3), { code: 'CS_ERR_BAD_OPERATION', message: /command 1: nodes 1 3; node 2\./ })
    assert.equal(await site.submit(2, 'b'), 3)
  })

  async function suspected(t: TestContext, nodes = 3) {
    const site = await siteOf(t, nodes)
    await site.openAll()
    await site.submit(1, 'a')
    site.app(1).list.push('wrong')
    await assert.rejects(site.verify(1), { code: 'CS_ERR_BAD_OPERATION' })
    return Object.assign(site, {
      showing: () => site.test.nodes.filter(node => listReplicas(node)[0]?.difference).map(({ nodeId }) => nodeId),
      backUp: (nodeId: number) => site.test.advanceUntil(snapshotReplicas(site.test.node(nodeId))),
      async empty(nodeId: number): Promise<void> {
        await site.close(nodeId)
        const files = applicationDiskOf(site.test.node(nodeId)).filesAt(DIRECTORY)
        for (const name of await files.list()) await files.remove(name)
        await site.openAll({}, [nodeId])
      },
    })
  }

  it('keeps a minority from passing its state on, even after its restart', async t => {
    const site = await suspected(t)
    await site.reopen(1)
    assert.deepEqual(site.loggers(/differ among nodes 1 2 3: verify.* majority against node 1\./), [1, 2, 3])
    await site.empty(3)
    assert.deepEqual([site.app(1).list, site.app(3).list, site.showing()], [['a', 'wrong'], ['a'], [1, 2, 3]])
    await assert.rejects(site.backUp(1), /verify\(\) has found that it differs from a majority/)
    assert.equal((await site.backUp(2)).snapshots.length, 1)
    await site.empty(1)
    assert.deepEqual(site.showing(), [1, 2, 3])
    await site.verify(2)
    await site.settle()
    assert.deepEqual([site.showing(), site.stopped(), (await site.backUp(1)).snapshots.length], [[], [], 1])
  })

  it('shows a difference until it has compared all those nodes', async t => {
    const site = await suspected(t, 5)
    await site.close(1)
    await site.verify(2)
    await site.settle()
    assert.deepEqual(site.showing(), [2, 3, 4, 5])
    await site.openAll({}, [1])
    await assert.rejects(site.backUp(1), /differs from a majority/)
  })

  it('does not withhold the last state', async t => {
    const site = await suspected(t)
    for (const nodeId of [2, 3]) await site.close(nodeId)
    await site.settle()
    assert.ok(site.app(1).replica.forceRecovery())
    await site.empty(2)
    assert.deepEqual(site.app(2).list, ['a', 'wrong'])
  })

  it('compares the digests instead of the snapshots, and names one that fails', async t => {
    const site = await siteOf(t, 2)
    let isBroken = false
    const digest = async (): Promise<string> => (isBroken ? Promise.reject(new Error('broken')) : 'same')
    await site.openAll({ 1: { machine: { digest: () => 'same' } }, 2: { machine: { digest } } })
    site.app(2).list.push('another order')
    assert.equal((await site.verify(1)).compared.length, 2)
    isBroken = true
    for (const nodeId of [1, 2]) await assert.rejects(site.verify(nodeId), /node 2 has failed: broken/)
    assert.equal(await site.submit(1, 'a'), 1)
  })

  it('lets commands continue if a digest never settles', async t => {
    const site = await siteOf(t, 3, { machine: { digest: () => new Promise(() => {}) } })
    await site.openAll()
    await assert.rejects(site.verify(1), /digest\(\) has not finished within 10 s/)
    assert.equal(await site.submit(2, 'a'), 1)
  })

  it('includes a replica that is still receiving the state', async t => {
    const site = await siteOf(t, 3, {}, IN_MEMORY)
    await site.openAll()
    await site.close(3)
    await site.open(3)
    assert.equal((await site.verify(1)).compared.length, 3)
  })

  it('skips a replica that does not reply, and rejects if no other one does', async t => {
    const site = await siteOf(t, 3)
    await site.openAll()
    t.mock.method(site.entry(3).driver.presence, 'notify', async () => {})
    assert.deepEqual((await site.verify(1)).skipped, [{ nodeId: 3, pid: process.pid }])
    t.mock.method(site.entry(2).driver.presence, 'notify', async () => {})
    await assert.rejects(site.verify(1), { code: 'CS_ERR_TRY_AGAIN', message: /no reply from nodes 2 3/ })
  })

  it('rejects when its signal aborts, without a quorum, and when the replica closes', async t => {
    const site = await siteOf(t, 3)
    await site.openAll({ 2: { machine: { digest: () => new Promise(() => {}) } } })
    const { replica } = site.app(1)
    await assert.rejects(replica.verify({ signal: AbortSignal.abort(new Error('enough')) }), /enough/)
    const closed = assert.rejects(replica.verify(), { name: 'ClosedError' })
    await site.settle()
    await site.close(1)
    await closed
    await site.test.partition([3])
    await assert.rejects(site.verify(3), { name: 'NoQuorumError' })
  })

  it('asks for no digest once its signal has aborted', async t => {
    const digest = t.mock.fn(() => 'same')
    const site = await siteOf(t, 3, { machine: { digest } })
    await site.openAll()
    const controller = new AbortController()
    const aborted = assert.rejects(site.app(1).replica.verify({ signal: controller.signal }), /enough/)
    controller.abort(new Error('enough'))
    await site.settle()
    await aborted
    assert.equal(digest.mock.callCount(), 0)
  })

  it('needs a majority as quorum', async t => {
    const site = await siteOf(t, 1, {}, { quorum: 0 })
    await site.openAll()
    await assert.rejects(site.verify(1), { code: 'CS_ERR_NOT_SUPPORTED', message: /quorum 'majority'/ })
  })
})
