// corosync-ts/testing as applications use it: faults, the clock, mistakes in calls, and what it leaves behind.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as realPause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import * as sa from 'corosync-ts/sa'
import { createTestCluster, type TestCluster, type TestClusterOptions } from 'corosync-ts/testing'
import { Child } from '../../support/processes/child.js'
import { exampleOf } from '../../support/tools/page-examples.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

async function start(t: TestContext, options?: TestClusterOptions): Promise<TestCluster> {
  const cluster = await createTestCluster(options)
  t.after(() => cluster.close())
  return cluster
}

const ringsOf = (cluster: TestCluster): string[] => cluster.nodes.map(node => node.members.join(''))

describe('a simulated cluster from createTestCluster', () => {
  it('can be partitioned into the given groups of nodes plus the rest, and healed again', async t => {
    const cluster = await start(t)
    await cluster.partition([1], [2])
    assert.deepEqual(ringsOf(cluster), ['1', '2', '3'])
    await cluster.partition([2, 3])
    assert.deepEqual(ringsOf(cluster), ['1', '23', '23'])
    await cluster.node(3).map('m').set('key', 'written by the majority')
    await assert.rejects(cluster.advanceUntil(cluster.node(1).map('m').set('key', 'lost')), { name: 'NoQuorumError' })
    await cluster.heal()
    assert.deepEqual(ringsOf(cluster), ['123', '123', '123'])
    assert.equal(await cluster.node(1).map('m').get('key', { local: true }), 'written by the majority')
  })

  it('completes partition(), kill() or restart() only after the cluster has settled', async t => {
    const lines: string[] = []
    const cluster = await start(t, { log: ({ message }, nodeId) => lines.push(`${nodeId}: ${message}`) })
    const first = await cluster.node(1).lock('a')
    await cluster.partition([1])
    assert.equal(first.signal.aborted, true)
    const killed = cluster.node(2)
    const second = await killed.lock('a', { waitMs: 0 })
    await killed.map('m').set('key', 1)
    await cluster.heal()

    const ends: unknown[] = []
    killed.on('end', error => ends.push(error?.message))
    await cluster.kill(2)
    assert.deepEqual([ends, second.signal.aborted], [['node 2 was killed by the test'], true])
    await assert.rejects(killed.map('m').get('key'), /node 2 was killed by the test/)
    assert.throws(() => cluster.node(2), /node 2 is not running; restart\(2\) starts it again/)
    assert.ok((await cluster.node(3).lock('a', { waitMs: 0 })).fence > second.fence)

    for (const nodeId of [2, 3]) await (await cluster.restart(nodeId)).ready({ waitMs: 0 })
    assert.equal(await cluster.node(3).map('m').get('key'), 1)
    await cluster.node(1).lock('a', { waitMs: 0 })
    assert.ok(lines.some(line => /^3: A new membership/.test(line)))
  })

  it('frees the lock of a node that stops cleanly, without waiting for its lease', async t => {
    const cluster = await start(t)
    await cluster.node(1).lock('a')
    const before = cluster.now()
    await cluster.node(1).close()
    assert.deepEqual(ringsOf(cluster), ['23', '23'])
    await cluster.node(2).lock('a', { waitMs: 0 })
    assert.ok(cluster.now() - before < 1000)
  })

  it('starts an SA Forum service on all nodes when one node uses it', async t => {
    const cluster = await start(t)
    sa.saUseCluster(cluster.node(1))
    t.after(() => sa.saUseCluster(undefined))
    const { lckHandle } = await sa.saLckInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
    assert.equal((await sa.saLckResourceOpen(lckHandle!, 'r', sa.SA_LCK_RESOURCE_CREATE)).rc, sa.SA_AIS_OK)
    const statuses = await (await cluster.restart(2)).serviceStatus()
    assert.equal(statuses.find(({ service }) => service === 'sa locks')?.isReady, true)
  })

  it('can kill a node while another node is closing', async t => {
    const cluster = await start(t, { nodes: 3 })
    await Promise.all([cluster.node(2).close(), cluster.kill(1)])
    assert.deepEqual(cluster.nodes, [cluster.node(3)])
  })

  it('keeps its data but releases all locks when all nodes are killed', async t => {
    const cluster = await start(t, { nodes: 2 })
    await cluster.node(1).map('m').set('key', 1)
    const { fence } = await cluster.node(1).lock('a')
    await cluster.kill(1, 2)
    assert.deepEqual(cluster.nodes, [])
    await Promise.all([cluster.restart(1), cluster.restart(2)])
    assert.equal(await cluster.node(2).map('m').get('key'), 1)
    assert.ok((await cluster.node(2).lock('a')).fence > fence)
  })
})

describe('the virtual clock of a test cluster', () => {
  it('ignores real time, and expires locks, timeouts and map entries when it is advanced', async t => {
    const cluster = await start(t)
    const [began, ring] = [cluster.now(), cluster.node(1).ring]
    const lock = await cluster.node(1).lock('a', { ttlMs: 2 })
    const map = cluster.node(2).map('m')
    await map.set('key', 1, { ttlMs: 2 })
    await realPause(20)
    assert.deepEqual([cluster.now(), lock.signal.aborted, await map.get('key')], [began, false, 1])
    await cluster.advance(1)
    assert.deepEqual([lock.signal.aborted, await map.get('key')], [false, 1])
    await cluster.advance(1)
    assert.deepEqual([lock.signal.aborted, await map.get('key')], [true, undefined])

    const held = await cluster.node(1).lock('b')
    const waiting = cluster.node(2).lock('b', { waitMs: 20_000 })
    await assert.rejects(cluster.advanceUntil(waiting), { name: 'WaitTimeoutError', message: /within 20000 ms/ })
    assert.deepEqual([cluster.now() - began, held.signal.aborted, cluster.node(1).ring], [20_002, false, ring])
  })

  it('need not advance for a write to commit, whichever node holds the Totem token', async t => {
    const cluster = await start(t)
    for (const idleMs of [0, 100, 1000, 3000]) {
      for (const node of cluster.nodes) {
        await node.map('m').set('key', 1)
        const began = cluster.now()
        await cluster.advanceUntil(cluster.sleep(idleMs + 1).then(() => node.map('m').set('key', 2)))
        assert.equal(cluster.now() - began, idleMs + 1)
      }
    }
  })

  it('advances even if the application is never idle, or calls advance() inside advanceUntil()', async t => {
    const cluster = await start(t, { nodes: 1 })
    const until = cluster.now() + 2000
    const load = async (): Promise<number> => {
      while (cluster.now() < until) await cluster.node(1).map('m').set('key', 1)
      const stopped = cluster.now()
      await cluster.advance(500)
      return cluster.now() - stopped
    }
    assert.equal(await cluster.advanceUntil(load()), 500)
  })

  it('is not bypassed by real timers in the coordination and replication code', () => {
    const real = /performance\.now|Date\.now|(?<![\w.])set(Timeout|Interval)\b|startTimer\(|(?<!#)\bclock\(\)/
    // Timers for real disks, backups and the coordination server keep real time.
    const withIo = /storage|backup-|server|served-clients|moved-folder|primary-file/
    const files = ['coordination', 'replication'].flatMap(folder =>
      readdirSync(`${ROOT}src/${folder}`, { recursive: true, encoding: 'utf8' }).map(name => `src/${folder}/${name}`),
    )
    const checked = files.filter(file => file.endsWith('.ts') && !withIo.test(file))
    assert.ok(checked.includes('src/coordination/locks/api.ts'))
    const bypassing = checked.filter(file => real.test(readFileSync(ROOT + file, 'utf8')))
    assert.deepEqual(bypassing, [], 'use cluster.context.timers')
  })
})

describe('misuse of a test cluster', () => {
  it('is reported for invalid options', async () => {
    const create = (options: unknown): Promise<unknown> => createTestCluster(options as TestClusterOptions)
    await assert.rejects(create(3), /must be an object, not 3/)
    await assert.rejects(create({ nodes: 17 }), /nodes must be a whole number from 1 to 16, not 17/)
    await assert.rejects(create({ node: 3 }), { name: 'TypeError', message: /'node'.*'nodes'/ })
  })

  it('is reported for invalid call arguments, and changes nothing', async t => {
    const cluster = await start(t)
    const began = cluster.now()
    const mistakes: [Promise<unknown>, RegExp][] = [
      [cluster.partition(), /needs two sides/],
      [cluster.partition([1, 2, 3]), /needs two sides/],
      [cluster.partition([1], [1, 2]), /node 1 is listed twice/],
      [cluster.partition([]), /must not be empty/],
      [cluster.partition(1 as never), /must be an array of node ids, not 1/],
      [cluster.partition([0]), /from 1 to 3, not 0/],
      [cluster.kill(1, 4), /from 1 to 3, not 4/],
      [cluster.restart(cluster.node(1) as never), /from 1 to 3, not an object \(Cluster\)/],
      [cluster.advance(-1), /ms must be a whole number/],
      [cluster.advanceUntil((() => {}) as never), /must be a promise, not a function/],
      [cluster.node(1).lock('a', { ttl: 5 } as never), /'ttl'.*'ttlMs'/],
    ]
    await Promise.all(mistakes.map(([call, message]) => assert.rejects(call, message)))
    assert.deepEqual([ringsOf(cluster), cluster.now()], [['123', '123', '123'], began])

    const never = new Promise(() => {})
    await assert.rejects(cluster.advanceUntil(never, { limitMs: 50 }), /still pending after 50 ms/)
    t.mock.timers.enable({ apis: ['setImmediate'] })
    await assert.rejects(cluster.advance(1), /needs the real setImmediate/)
    t.mock.timers.reset()
    const interrupted = assert.rejects(cluster.advanceUntil(never), { name: 'ClosedError' })
    await cluster.close()
    await interrupted
    await assert.rejects(cluster.heal(), { name: 'ClosedError', message: /the test cluster/ })
  })
})

describe('an application test that uses a test cluster', () => {
  it("runs the manual's example without permission to write, start threads or load native code", async () => {
    const permission = process.allowedNodeEnvironmentFlags.has('--permission') ? '' : 'experimental-'
    const program = `${exampleOf('docs/how-to/test-applications.md', 'first-test')}
      import { createHook } from 'node:async_hooks'
      import { createRequire } from 'node:module'
      createHook({ init: (_, type) => /^(UDP|TCP|GETADDRINFO)/.test(type) && process.exit(3) }).enable()
      const loaded = createRequire(process.cwd() + '/').cache
      process.on('exit', () => Object.keys(loaded).some(name => name.includes('koffi')) && process.exit(4))`
    const flags = [`--${permission}permission`, '--allow-fs-read=*', '--input-type=module']
    const child = new Child(process.execPath, [...flags, '--eval', program], { cwd: ROOT })
    assert.equal((await child.ended).code, 0, child.stdout + child.stderr)
    assert.match(child.stdout, /pass 1/)
    assert.doesNotMatch(child.stderr, /still open/)
  })

  it('can await a timeout as the manual shows', async t => {
    const cluster = await createTestCluster({ nodes: 3 })
    t.after(() => cluster.close())
    const source = `export default async (assert, cluster, order) => {
      ${exampleOf('docs/how-to/test-applications.md', 'timeout')}}`
    await (await import(`data:text/javascript,${encodeURIComponent(source)}`)).default(assert, cluster, {})
  })

  it('runs where require cannot load ES modules, as in Jest', async () => {
    const program = `require('corosync-ts/testing').createTestCluster({ nodes: 1 }).then(async cluster => {
      const error = await cluster.node(1).queue('q').take({ waitMs: 0 }).catch(error => error)
      console.log(error.name, error instanceof require('corosync-ts').WaitTimeoutError ? 'shared' : 'copied')
      await cluster.close()
    })
    for (const path in require('./package.json').exports) require('corosync-ts' + path.slice(1))`
    const child = new Child(process.execPath, ['--no-experimental-require-module', '--eval', program], { cwd: ROOT })
    assert.equal((await child.ended).code, 0, child.stderr)
    assert.equal(child.stdout, 'WaitTimeoutError shared\n')
  })

  it('exits with a hint if it waits without advancing the clock', async () => {
    const program = `require('corosync-ts/testing').createTestCluster({ nodes: 1 })
      .then(cluster => cluster.node(1).queue('q').take({ waitMs: 100 }))`
    const child = new Child(process.execPath, ['--eval', program], { cwd: ROOT })
    assert.equal((await child.ended).code, 0, child.stderr)
    assert.match(child.stderr, /pass it to advanceUntil/)
  })
})
