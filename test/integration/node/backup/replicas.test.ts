// The replicas of `replicate()` in backups of embedded nodes on loopback, and the clusters that are restored from them.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import {
  backupStoppedNode,
  type Cluster,
  type CommandMeta,
  type ReplicaOptions,
  type ReplicasChange,
  replicate,
  restoreBackup,
  type StartOptions,
  startNode,
} from '../../../../src/index.js'
import { applicationReplicas } from '../../../../src/replication/registry.js'
import { readBackupFile, writeBackupFile } from '../../../support/coordination/whole-backups.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const folder = newStateFolder('corosync-backup-')
const running = new Set<Cluster>()
const log: string[] = []
const until = (what: string, isTrue: () => unknown) => eventually(what, isTrue, () => log.join('\n'))
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

/** Records each command with its index, version and time, and counts the replicas that have joined and not left. */
class Journal {
  readonly supportedVersion?: number
  state = { lines: [] as { text: string; index: number; version: number; timeMs?: number | undefined }[], members: 0 }
  snapshotError: Error | undefined

  constructor(version?: number) {
    if (version !== undefined) this.supportedVersion = version
  }

  get texts(): string[] {
    return this.state.lines.map(line => line.text)
  }

  apply(command: Uint8Array, meta: CommandMeta) {
    const { index, version } = meta
    const line = { text: text(command), index, version, ...(version > 0 && { timeMs: meta.timeMs }) }
    this.state.lines.push(line)
    return line
  }

  membersChanged({ joined, left }: ReplicasChange) {
    this.state.members += joined.length - left.length
  }

  snapshot() {
    if (this.snapshotError) throw this.snapshotError
    return JSON.stringify(this.state)
  }

  restore(snapshot: Uint8Array) {
    this.state = JSON.parse(text(snapshot))
  }
}

let clusters = 0
async function hosts(ids: readonly number[] = [1, 2, 3]): Promise<StartOptions[]> {
  const [name, port] = [`cluster-${++clusters}`, await freePort()]
  const nodes = ids.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  return ids.map(nodeId => {
    const stateDir = join(folder, name, `${nodeId}`)
    mkdirSync(stateDir, { recursive: true })
    return {
      config: { nodeId, nodes, port, clusterName: 'shop', ...STEADY_RING },
      stateDir,
      engine: 'dgram',
      log: ({ level, message }) => log.push(`${nodeId} ${level}: ${message}`),
    }
  })
}

async function start(options: StartOptions): Promise<Cluster> {
  const cluster = await startNode(options)
  running.add(cluster)
  return cluster
}

async function open(cluster: Cluster, version?: number, options: ReplicaOptions = {}, name = 'seats') {
  const machine = new Journal(version)
  const app = { cluster, machine, error: undefined as Error | undefined }
  const onEnd = (error: Error | undefined) => {
    app.error = error
  }
  return Object.assign(app, { replica: await replicate(cluster, name, machine, { ...options, onEnd }) })
}
type App = Awaited<ReturnType<typeof open>>

async function startAll(nodes: readonly StartOptions[], version?: number, options?: ReplicaOptions) {
  const apps = await Promise.all(nodes.map(async node => open(await start(node), version, options)))
  await Promise.all(apps.map(({ replica }) => replica.active()))
  await Promise.all(apps.map(({ cluster }) => cluster.ready({ waitMs: WAIT_MS })))
  return apps as [App, App, App]
}

async function closeAll(): Promise<void> {
  await Promise.all([...running].map(cluster => cluster.close()))
  running.clear()
}

async function assertAllHave(apps: readonly App[], lines: Journal['state']['lines']): Promise<void> {
  for (const { replica, machine } of apps) {
    await replica.active()
    await replica.sync()
    assert.deepEqual(machine.state.lines, lines)
    assert.equal(replica.index, lines.length)
  }
}

afterEach(async () => {
  await closeAll()
  log.length = 0
})
after(() => rmSync(folder, { recursive: true }))

describe('a backup of a node with replicas', { timeout: 280_000 }, () => {
  const path = join(folder, 'live.backup')

  it('has those with a majority in this process, and names the others in its result and in the log', async () => {
    const [one, two] = await startAll(await hosts())
    await open(one.cluster, undefined, { memoryOnly: true }, 'In memory/ü')
    for (const cluster of running)
      if (cluster !== one.cluster) await open(cluster, undefined, { memoryOnly: true }, 'In memory/ü')
    await open(one.cluster, undefined, { quorum: 0 }, 'cursors')
    await open(two.cluster, undefined, {}, 'elsewhere')
    const { services, replicas, uncovered } = await one.cluster.backup(path)
    assert.equal(services.length, 9)
    assert.deepEqual(replicas, ['seats', 'In memory/ü'])
    assert.deepEqual(uncovered.map(({ name }) => name).sort(), ['cursors', 'elsewhere'])
    assert.equal(
      log.filter(line => /^1 warning: In the backup .* '(cursors|elsewhere)' is not covered/.test(line)).length,
      2,
    )
    const restored = await restoreBackup(path, (await hosts([4]))[0]!)
    assert.deepEqual(
      restored.replicas.map(({ name }) => name),
      replicas,
    )
  })

  it('fails and keeps the earlier file if a replica has no majority, or its snapshot throws', async () => {
    const [one, two, three] = await startAll(await hosts(), undefined, { quorumTimeoutMs: 2000 })
    await one.cluster.backup(path)
    const earlier = readFileSync(path)
    one.machine.snapshotError = new Error('out of memory')
    await assert.rejects(one.cluster.backup(path), /the replica 'seats' cannot be backed up: .*out of memory/)
    one.machine.snapshotError = undefined
    await one.replica.submit('still open')
    await Promise.all([two.replica.close(), three.replica.close()])
    await assert.rejects(one.cluster.backup(path), { name: 'NoQuorumError', message: /'seats' cannot be backed up/ })
    assert.deepEqual(readFileSync(path), earlier)
  })

  it('fails while its replica differs from another one, and neither has a majority', async () => {
    const [one, two, three] = await startAll(await hosts())
    await three.replica.close()
    one.machine.apply = () => assert.fail('only here')
    await two.replica.submit('A1')
    await until('the report', () => log.some(line => /^2 .*'seats'.*differ/.test(line)))
    await assert.rejects(two.cluster.backup(path), /the replica 'seats' cannot be backed up: .*differ/)
  })

  it('fails instead of waiting for a replica whose apply hangs', async () => {
    const [{ cluster, machine, replica }] = await startAll(await hosts([1]))
    let resume = () => {}
    Object.assign(machine, { apply: () => new Promise<void>(resolve => (resume = resolve)) })
    const submitted = replica.submit('slow')
    const backup = cluster.backup(path)
    backup.catch(() => {})
    await until('the hang', () => log.some(line => /applies no commands/.test(line)))
    // A backup that still waits then succeeds, which fails this test.
    await Promise.race([Promise.allSettled([backup]), once(AbortSignal.timeout(15_000), 'abort')])
    resume()
    await assert.rejects(backup, /the replica 'seats' cannot be backed up: .*apply/)
    await submitted
  })

  it('has a command that another node has acknowledged, although this replica applies it late', async () => {
    const [one, two] = await startAll(await hosts())
    const apply = one.machine.apply.bind(one.machine)
    const late = (...args: Parameters<typeof apply>) =>
      new Promise(resolve => setImmediate(() => resolve(apply(...args))))
    Object.assign(one.machine, { apply: late })
    await Promise.all(Array.from({ length: 500 }, (_, i) => two.replica.submit(`${i}`)))
    await one.cluster.backup(path)
    await closeAll()
    const nodes = await hosts([4])
    await restoreBackup(path, nodes[0]!)
    await assertAllHave(await startAll(nodes), two.machine.state.lines)
  })
})

for (const version of [undefined, 2]) {
  describe(`a replica at version ${version ?? 0} that is restored from a backup`, { timeout: 280_000 }, () => {
    const path = join(folder, `version-${version}.backup`)
    let source: StartOptions[]
    let lines: Journal['state']['lines']

    before(async () => {
      source = await hosts()
      const [one, two] = await startAll(source, version)
      for (const seat of ['A1', 'A2']) await two.replica.submit(seat)
      await one.cluster.backup(path)
      lines = structuredClone(two.machine.state.lines)
      await two.replica.submit('after the backup')
      await closeAll()
    })

    for (const order of [
      [0, 1, 2],
      [1, 0, 2],
      [2, 1, 0],
    ]) {
      it(`waits for all of three empty hosts, and continues its index, if the restored one starts as number ${order.indexOf(0) + 1}`, async () => {
        const nodes = await hosts([4, 5, 6])
        await restoreBackup(path, nodes[0]!)
        const started = await Promise.all(nodes.map(start))
        const apps: App[] = []
        for (const at of order.slice(0, 2)) apps.push(await open(started[at]!, version))
        await until('a lasting wait', () =>
          apps.every(({ replica }) => {
            assert.notEqual(replica.state, 'active')
            return ['voters', 'unread'].includes(replica.blockingReason?.kind ?? '')
          }),
        )
        apps.push(await open(started[order[2]!]!, version))
        await assertAllHave(apps, lines)
        const next = await apps[1]!.replica.submit('B1')
        assert.deepEqual([next.index, next.version], [3, version ?? 0])
        assert.ok((next.timeMs ?? 0) >= (lines[1]!.timeMs ?? 0))
        assert.equal(apps[1]!.machine.state.members, 3)
        assert.deepEqual(
          log.filter(line => / error: /.test(line)),
          [],
        )
        await closeAll()
        await assertAllHave(await startAll(nodes, version), [...lines, next])
      })
    }

    it('starts if every host was restored, and refuses a directory of the old cluster', async () => {
      const nodes = await hosts()
      for (const node of nodes) await restoreBackup(path, node)
      await assert.rejects(restoreBackup(path, nodes[0]!), /it is not empty/)
      const [one, two, three] = await startAll(nodes, version)
      await Promise.all([two.replica.close(), three.replica.close()])
      const directory = join(source[2]!.stateDir!, 'services-shop-3/replica-seats')
      await closeAll()
      const own = join(nodes[2]!.stateDir!, 'services-shop-3/replica-seats')
      rmSync(own, { recursive: true })
      cpSync(directory, own, { recursive: true })
      const started = await Promise.all(nodes.map(start))
      const old = await open(started[2]!, version)
      const apps = [await open(started[0]!, version), await open(started[1]!, version)]
      await until('the refusal', () => old.error)
      assert.match(old.error!.message, /restore/)
      await assertAllHave(apps, one.machine.state.lines)
    })

    it('is not overwritten by the running replicas of the old cluster', async () => {
      const [one, , three] = await startAll(source, version)
      const { replicas } = await restoreBackup(path, (await hosts())[2]!)
      await three.replica.close()
      const own = join(source[2]!.stateDir!, 'services-shop-3/replica-seats')
      renameSync(own, `${own}.old`)
      renameSync(replicas[0]!.directory, own)
      const restored = await open(three.cluster, version)
      await until('the refusal', () => restored.error)
      assert.match(restored.error!.message, /restored from a backup/)
      await one.replica.submit('live')
      assert.deepEqual(one.machine.texts, ['A1', 'A2', 'after the backup', 'live'])
    })

    it('is named by a call with another directory, and starts after its folder has moved there', async () => {
      const nodes = await hosts([4])
      const { replicas } = await restoreBackup(path, nodes[0]!)
      const [cluster, directory] = [await start(nodes[0]!), join(nodes[0]!.stateDir!, 'own')]
      for (const options of [{ directory }, { memoryOnly: true }])
        await assert.rejects(open(cluster, version, options), error => `${error}`.includes(replicas[0]!.directory))
      rmSync(directory, { recursive: true, force: true })
      renameSync(replicas[0]!.directory, directory)
      await assertAllHave([await open(cluster, version, { directory })], lines)
    })

    if (version === undefined) return

    it('stops a program that supports only an earlier version, and starts with the right one', async () => {
      const nodes = await hosts([4])
      await restoreBackup(path, nodes[0]!)
      const cluster = await start(nodes[0]!)
      await assert.rejects(
        open(cluster, 1).then(({ replica }) => replica.active()),
        /has version 2.* supportedVersion 1/,
      )
      await assertAllHave([await open(cluster, 2)], lines)
    })

    it('is refused whole if its entry is malformed, or has the level of a later release', async () => {
      const { takenAt, snapshots } = await readBackupFile(path)
      const [node] = await hosts([4])
      const changes = [
        [{ featureLevel: 2 }, /newer release: the replica 'seats'/],
        [{ state: new Uint8Array(3) }, /a state of 'seats' that this release cannot read/],
      ] as const
      for (const [change, error] of changes) {
        const changed = snapshots.map(each => (each.service === 'replica seats' ? { ...each, ...change } : each))
        await writeBackupFile(`${path}.changed`, async () => ({ takenAt, snapshots: changed }))
        await assert.rejects(restoreBackup(`${path}.changed`, node!), error)
        assert.deepEqual(readdirSync(node!.stateDir!), [])
      }
    })
  })
}

describe('the backup of a killed node', { timeout: 280_000 }, () => {
  it('warns of a replica that differs from a majority', async () => {
    const source = await hosts([1])
    const [{ cluster }] = await startAll(source)
    applicationReplicas(cluster).get('seats')!.driver.algorithm.control!.stopAsOutvoted(new Error('outvoted'))
    await closeAll()
    const { warning } = await backupStoppedNode(join(folder, 'outvoted.backup'), { stateDir: source[0]!.stateDir! })
    assert.match(warning, /the replica 'seats' differs from a majority/)
  })

  it('has the commands after the last snapshot of a replica, each with its version and time', async () => {
    const source = await hosts([1])
    const [first] = await startAll(source, 2, { holdVersion: 1 })
    await first.replica.submit('held')
    await first.replica.finalizeUpgrade()
    await until('the new version', () => first.replica.version === 2)
    await first.replica.submit('x'.repeat(300_000))
    await first.replica.submit('last')
    const [path, stateDir] = [join(folder, 'killed.backup'), join(folder, 'killed')]
    cpSync(source[0]!.stateDir!, stateDir, { recursive: true, filter: name => !/lock/.test(name.split('/').at(-1)!) })
    await closeAll()
    const directory = join(stateDir, 'services-shop-1/replica-seats')
    mkdirSync(`${directory}-late`)
    const { replicas, uncovered } = await backupStoppedNode(path, { stateDir })
    assert.deepEqual([replicas, uncovered.map(({ name }) => name)], [['seats'], ['seats-late']])
    for (const name of readdirSync(directory).filter(name => /^(manifest|state|log)/.test(name)))
      renameSync(join(directory, name), join(directory, `kept-1-${name}`))
    await backupStoppedNode(`${path}.kept`, { stateDir: join(directory, 'kept-1') })
    assert.deepEqual((await readBackupFile(`${path}.kept`)).snapshots, (await readBackupFile(path)).snapshots.slice(-1))
    const nodes = await hosts([4, 5, 6])
    await restoreBackup(path, nodes[1]!)
    const apps = await startAll(nodes, 2)
    await assertAllHave(apps, first.machine.state.lines)
    assert.deepEqual(
      apps.map(({ machine, replica }) => [machine.state.members, replica.version]),
      Array(3).fill([3, 2]),
    )
    assert.deepEqual(
      log.filter(line => / error: /.test(line)),
      [],
    )
  })
})
