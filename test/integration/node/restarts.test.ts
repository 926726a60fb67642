// Deploys and restarts of embedded nodes on the loopback: handover, readiness, directories and lost state.

import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect } from '../../../src/client.js'
import { nodeDirectoryPath } from '../../../src/coordination/storage/service-directories.js'
import {
  ClosedError,
  type Cluster,
  type NodeDescription,
  replicate,
  type StartOptions,
  startNode,
  WaitTimeoutError,
} from '../../../src/index.js'
import { ReplicaDirectory } from '../../../src/replication/storage/directory.js'
import { newStateFolder, STEADY_RING } from '../../support/library/loopback.js'
import { Child } from '../../support/processes/child.js'
import { eventually, WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'

const DEPLOYED_NODE = fileURLToPath(new URL('../../support/library/deployed-node.js', import.meta.url))
const WAIT = { waitMs: WAIT_MS }
/** Warnings that only report a delay, or a stop before the nodes have recorded their clock offsets. */
const OF_BUSY_HOST = /is slow: I\/O has been pending|no second wall clock/

/** Nodes that close when the test ends. `nonVoters` are the last ones. */
async function site(t: TestContext, count: number, nonVoters = 0, fields: Partial<NodeDescription> = {}) {
  const port = await freePort()
  const stateDir = newStateFolder('corosync-restarts-')
  const nodes = Array.from({ length: count }, (_, i) => ({
    nodeId: i + 1,
    address: `127.0.0.${i + 1}`,
    sharedState: i < count - nonVoters,
  }))
  const started: Cluster[] = []
  const warnings: string[] = []
  t.after(async () => {
    for (const cluster of started) cluster.context.departure.handOverMs = 0
    await Promise.all(started.map(cluster => cluster.close()))
    rmSync(stateDir, { recursive: true })
  })
  const optionsOf = (nodeId: number): StartOptions => ({
    engine: 'dgram',
    config: { nodeId, nodes, port, clusterName: 'shop', ...STEADY_RING, ...fields },
  })
  const start = async (nodeId: number, more: Partial<StartOptions> = {}): Promise<Cluster> => {
    const cluster = await startNode({
      ...optionsOf(nodeId),
      log: ({ level, subsystem, message }) => {
        if (OF_BUSY_HOST.test(message)) return
        if (subsystem === 'CPG' && (level === 'warning' || level === 'error')) warnings.push(`${nodeId}: ${message}`)
      },
      ...more,
    })
    started.push(cluster)
    return cluster
  }
  const startAll = async (more: Partial<StartOptions> = {}): Promise<Cluster[]> => {
    const clusters = await Promise.all(nodes.map(({ nodeId }) => start(nodeId, more)))
    await Promise.all(clusters.map(cluster => cluster.ready(WAIT)))
    return clusters
  }
  return { stateDir, warnings, optionsOf, start, startAll }
}

async function storageOf(cluster: Cluster): Promise<readonly string[]> {
  return [...new Set((await cluster.serviceStatus()).map(({ storage }) => storage))]
}

describe('memory-only embedded nodes', { timeout: 280_000 }, () => {
  it('keep map entries and jobs through a rolling deploy without pauses', async t => {
    const { start, startAll, warnings } = await site(t, 3)
    const options = { memoryOnly: true, handOverMs: WAIT_MS }
    const nodes = await startAll(options)
    await nodes[1]!.map('carts').set('bob', ['nails'])
    await nodes[2]!.queue('mails').put('welcome')
    for (const i of [0, 2, 1]) {
      nodes[i]!.context.departure.absentMs = WAIT_MS
      await nodes[i]!.close()
      nodes[i] = await start(i + 1, options)
    }
    assert.deepEqual(await nodes[1]!.map('carts').get('bob'), ['nails'])
    assert.equal((await nodes[0]!.queue('mails').take()).value, 'welcome')
    await nodes[0]!.ready(WAIT)
    assert.deepEqual(await storageOf(nodes[0]!), ['memory only'])
    assert.deepEqual(warnings, [])
  })

  it('serve a new queue with one of three nodes down, and report that no other node may stop yet', async t => {
    const { startAll } = await site(t, 3)
    const [one, two] = await startAll({ memoryOnly: true })
    await two!.close()
    await one!.queue('repairs').put(1)
    await assert.rejects(one!.ready({ waitMs: 0 }), (error: Error) => {
      assert.ok(error instanceof WaitTimeoutError)
      assert.match(error.message, /all services: node 2 must hold the state before another node may stop/)
      return true
    })
    const stop = new AbortController()
    const waiting = one!.ready({ signal: stop.signal })
    stop.abort(new Error('enough'))
    await assert.rejects(waiting, /enough/)
  })

  it('fail calls and release locks as soon as close() is called', async t => {
    const { startAll } = await site(t, 2)
    const nodes = await startAll({ memoryOnly: true })
    const [one] = nodes as [Cluster]
    const lock = await one.lock('printer')
    const machine = { apply: () => 1, snapshot: () => '', restore: () => {} }
    const replicas = await Promise.all(nodes.map(node => replicate(node, 'own', machine, { quorum: 'majority' })))
    await replicas[0]!.submit('a')
    const closing = nodes.map(cluster => cluster.close())
    assert.equal(lock.signal.aborted, true)
    const calls = [one.map('m').set('a', 1), one.lock('b'), one.cpg.join('g'), one.quorum.isQuorate(), one.ready()]
    await Promise.all([...calls, replicas[0]!.submit('b')].map(call => assert.rejects(call, ClosedError)))
    await Promise.all(closing)
  })

  it('hand over their state at SIGTERM while the application is still writing', async t => {
    const { optionsOf, start } = await site(t, 2)
    const child = new Child(process.execPath, [
      DEPLOYED_NODE,
      JSON.stringify({ ...optionsOf(1), memoryOnly: true, handOverMs: WAIT_MS }),
    ])
    t.after(() => child.stop())
    const first = await start(2, { memoryOnly: true })
    await child.until(/^20$/m, WAIT.waitMs)
    await first.close()
    const second = await start(2, { memoryOnly: true })
    // The child waits only one second for an absent node.
    await eventually(() => second.members.length === 2)
    child.kill('SIGTERM')
    assert.equal((await child.ended).signal, 'SIGTERM', child.stderr)
    await start(1, { memoryOnly: true })
    const acknowledged = Number(child.stdout.trim().split('\n').at(-1))
    assert.ok((await second.map<number>('counters').get('count'))! >= acknowledged)
  })
})

describe('embedded nodes with a state directory', { timeout: 280_000 }, () => {
  it('continue with a majority after all have stopped', async t => {
    const { start, startAll, stateDir, warnings } = await site(t, 4, 1)
    const nodes = await startAll({ stateDir })
    await eventually(async () => (await storageOf(nodes[0]!)).join() === 'disk')
    await nodes[3]!.map('carts').set('bob', 2)
    const { fence } = await nodes[0]!.lock('printer')
    await Promise.all(nodes.map(cluster => cluster.close()))
    const folders = readdirSync(stateDir).filter(name => name.startsWith('services-'))
    assert.deepEqual(folders.sort(), ['services-shop-1', 'services-shop-2', 'services-shop-3'])
    assert.equal(statSync(join(stateDir, 'services-shop-1')).mode & 0o777, 0o700)
    const [two] = await Promise.all([2, 3, 4].map(nodeId => start(nodeId, { stateDir })))
    assert.equal(await two!.map('carts').get('bob'), 2)
    // The first grant would wait for a lock holder on the missing node.
    await start(1, { stateDir })
    assert.ok((await two!.lock('printer')).fence > fence)
    assert.deepEqual(warnings, [])
  })

  it('refuse calls with an error that names the disk if it hangs at startup, and serve them once it works', async t => {
    const { start, stateDir, warnings } = await site(t, 1)
    await (await start(1, { stateDir })).close()
    const { open } = ReplicaDirectory
    let hangs = true
    t.mock.method(ReplicaDirectory, 'open', async (...[files, options]: Parameters<typeof open>) => {
      options.onOpeningStalled?.(new Error('the disk hangs'))
      await eventually(() => !hangs)
      return open(files, options)
    })
    const node = await start(1, { stateDir })
    const message = /maps cannot be used yet: the disk hangs/
    await assert.rejects(node.map('carts').set('bob', 1), { name: 'ReplicaFilesError', applied: 'no', message })
    await assert.rejects(node.ready({ waitMs: 0 }), message)
    assert.match(warnings.join(), message)
    assert.match(await node.health.metrics(), /disk_error\{name="maps"\} 1/)
    hangs = false
    await node.ready(WAIT)
    assert.equal(await node.map('carts').get('bob'), undefined)
  })

  it('keep their files inside that directory for any cluster name', () => {
    assert.equal(nodeDirectoryPath('/s', '../a b', 7), '/s/services-..%2fa%20b-7')
    assert.match(nodeDirectoryPath('/s', 'ä'.repeat(100), 7), /^\/s\/services-[0-9a-f]{64}-7$/)
  })

  it('refuse invalid options', async t => {
    const { start } = await site(t, 1)
    await assert.rejects(start(1, { handOverMs: -1 }), /handOverMs must be a whole number/)
    await assert.rejects(start(1, { memoryOnly: 'yes' as never }), /memoryOnly must be true or false/)
  })
})

describe('embedded nodes that have not asked for memory', { timeout: 280_000 }, () => {
  const refusal = (message: RegExp) => ({ code: 'CS_ERR_FAILED_OPERATION', applied: 'no', message })

  it('refuse every call that stores data, without a directory', async t => {
    const { startAll } = await site(t, 1)
    const [node] = (await startAll()) as [Cluster]
    const [map, channel] = [node.map<number>('orders'), await node.channel('news')]
    const calls = [
      () => map.set('a', 1),
      () => map.set('a', 1, { ttlMs: 60_000 }),
      () => map.increment('a'),
      () => map.update('a', () => 1),
      () => map.compareAndSet('a', undefined, 1),
      () =>
        map.transaction({
          writes: [
            { key: 'e', value: 1, ephemeral: true },
            { key: 'a', value: 1 },
          ],
        }),
      () => node.lock('l', lock => lock.map('orders').set('a', 1)),
      () => node.queue('mails').put(1),
      () => node.queue('mails').put(1, { delayMs: 10, deduplicationId: 'a' }),
      () => channel.publish(1, { retainMs: 60_000 }),
    ]
    for (const call of calls)
      await assert.rejects(call(), /no state directory on node 1; pass stateDir.*memoryOnly: true/)
    await assert.rejects(map.set('a', 1), refusal(/the maps are in memory only/))
    assert.deepEqual([await map.get('a'), await map.get('e')], [undefined, undefined])
  })

  it('need no directory for locks, elections, ephemeral entries and events that are not retained', async t => {
    const { startAll, warnings } = await site(t, 2)
    const [node] = (await startAll()) as [Cluster]
    const map = node.map<number>('workers')
    await node.lock('printer', () => map.set('a', 1, { ephemeral: true }))
    await node.elect('scheduler')
    await Promise.all([map.update('a', count => count! + 1), map.update('a', count => count! + 1)])
    await (await node.channel('news')).publish(1)
    assert.equal(await map.get('a'), 3)
    await node.ready(WAIT)
    assert.deepEqual([warnings, await storageOf(node)], [[], ['memory only']])
  })

  it('name the voter without a directory, and are not ready until its data is deleted or finished', async t => {
    const { start, stateDir } = await site(t, 2)
    const [node, user] = await Promise.all([start(1, { stateDir }), start(2, { memoryOnly: true })])
    await node.ready(WAIT)
    await user.map('carts').set('bob', 4)
    await user.queue('mails').put(1)
    await assert.rejects(node.map('carts').set('bob', 5), refusal(/no state directory on node 2;/))
    assert.equal(await node.map('carts').get('bob'), 4)
    const job = await node.queue('mails').take()
    await assert.rejects(node.ready({ waitMs: 0 }), /maps, queues: this node refuses writes.* on node 2;/)
    assert.match((await node.health.readiness()).reasons.join(), /refuses writes/)
    await user.ready(WAIT)
    await Promise.all([node.map('carts').delete('bob'), job.done()])
    await node.ready(WAIT)
  })

  it('keep the data and accept writes when the last voter has got a directory', async t => {
    const { start, startAll, stateDir } = await site(t, 3)
    const nodes = await startAll({ stateDir: '', handOverMs: WAIT_MS })
    await nodes[0]!.map('carts').set('bob', 4)
    assert.ok(!readdirSync('.').includes('ringid_1'), 'an empty stateDir is not the working directory')
    for (const i of [0, 1, 2]) {
      nodes[i]!.context.departure.absentMs = WAIT_MS
      await nodes[i]!.close()
      nodes[i] = await start(i + 1, { stateDir, handOverMs: WAIT_MS })
      if (i === 1) await assert.rejects(nodes[0]!.map('carts').set('ada', 1), refusal(/directory on node 3;/))
    }
    await Promise.all(nodes.map(node => node.ready(WAIT)))
    await nodes[0]!.map('carts').set('ada', 1)
    assert.deepEqual([await nodes[2]!.map('carts').get('bob'), await storageOf(nodes[2]!)], [4, ['disk']])
  })

  it('let the writes of a first start wait for the disks, in their order', async t => {
    const { start, stateDir } = await site(t, 3)
    const write = async (nodeId: number) => {
      const node = await start(nodeId, { stateDir })
      const [map, key] = [node.map('carts'), `${nodeId}`]
      const [, existed, , value] = await Promise.all([map.set(key, 1), map.delete(key), map.set(key, 2), map.get(key)])
      const status = await node.serviceStatus()
      assert.deepEqual([existed, value, status.find(({ service }) => service === 'maps')!.storage], [true, 2, 'disk'])
    }
    await Promise.all([1, 2, 3].map(write))
  })

  it('name a voter that runs no replica, and the remedies for a daemon', async t => {
    const { start, optionsOf, stateDir } = await site(t, 3)
    const config = optionsOf(3).config as NodeDescription
    const nodes = config.nodes.map(node => ({ ...node, sharedState: node.nodeId !== 3 }))
    const [node] = await Promise.all([
      start(1, { stateDir }),
      start(2, { stateDir }),
      start(3, { config: { ...config, nodes } }),
    ])
    await node.lock('printer')
    await assert.rejects(node.queue('mails').put(1), refusal(/no replica on node 3; .*serve.*shared_state: no/))
  })

  it("refuse a network client's write at once, and keep its session", async t => {
    const { start, stateDir } = await site(t, 1)
    const socket = join(stateDir, 'socket')
    await (await start(1, { listen: { socket } })).ready(WAIT)
    const client = await connect({ servers: [socket] })
    try {
      await client.map('workers').set('a', 1, { ephemeral: true })
      await assert.rejects(client.map('carts').set('bob', 1), refusal(/no state directory on node 1;/))
      assert.equal(await client.map('workers').get('a'), 1)
    } finally {
      await client.close()
    }
  })

  it('do not acknowledge a waiting write that a forced recovery commits in memory', async t => {
    const { start, stateDir } = await site(t, 2, 1)
    const [voter, other] = await Promise.all([start(1, { stateDir }), start(2)])
    await voter.ready(WAIT)
    await other.map('carts').set('bob', 4)
    await voter.close()
    await eventually(() => other.members.length === 1)
    const outcome = other
      .map('carts')
      .set('bob', 5)
      .catch(error => error)
    await other.forceRecovery()
    assert.match((await outcome)?.message, /the write may be lost|the write was refused|not applied/)
    await assert.rejects(other.map('carts').set('bob', 6), refusal(/no state directory on node 2;/))
  })

  it('say that a voter has lost its stateDir, before they suggest a forced recovery', async t => {
    const { start, startAll, stateDir } = await site(t, 3)
    const nodes = await startAll({ stateDir, handOverMs: 0 })
    await nodes[0]!.map('carts').set('bob', 4)
    const says = (node: Cluster, reason: RegExp) =>
      eventually(async () => reason.test((await node.health.readiness()).reasons.join()))
    await nodes[2]!.close()
    nodes[2] = await start(3, { handOverMs: 0 })
    await says(nodes[2], /has no state directory; restart it with one/)
    await Promise.all(nodes.map(node => node.close()))
    const [node] = await Promise.all([start(1, { stateDir }), start(2), start(3)])
    await says(node, /restart them with that directory; otherwise, to accept the loss/)
  })

  it('store data through a non-voter without a directory', async t => {
    const { start, stateDir } = await site(t, 2, 1)
    const [voter, other] = await Promise.all([start(1, { stateDir }), start(2)])
    await voter.ready(WAIT)
    await other.map('carts').set('bob', 4)
    assert.equal(await voter.map('carts').get('bob'), 4)
  })
})

describe('embedded nodes that are restarted one by one with empty state directories', { timeout: 280_000 }, () => {
  /** Starts nodes with a new directory each time. `open` opens a durable counter. */
  async function emptyNodes(t: TestContext, count: number) {
    const { start, stateDir } = await site(t, count)
    return async (nodeId: number) => {
      const folder = mkdtempSync(join(stateDir, 'disk-'))
      const cluster = await start(nodeId, { stateDir: folder, handOverMs: WAIT.waitMs })
      let sum = 0
      const machine = {
        apply: () => ++sum,
        snapshot: () => Uint8Array.of(sum),
        restore: (bytes: Uint8Array) => {
          sum = bytes[0]!
        },
      }
      const options = { quorum: 'majority', directory: join(folder, 'own'), fsync: true } as const
      return { cluster, open: () => replicate(cluster, 'own', machine, options) }
    }
  }

  for (const count of [2, 3]) {
    it(`keep the state of all services and of a durable replica, with ${count} voters`, async t => {
      const startEmpty = await emptyNodes(t, count)
      const startOpen = async (nodeId: number) => {
        const { cluster, open } = await startEmpty(nodeId)
        cluster.context.departure.absentMs = WAIT.waitMs
        return { cluster, replica: await open() }
      }
      const nodes = await Promise.all(Array.from({ length: count }, (_, i) => startOpen(i + 1)))
      await Promise.all(nodes.map(({ cluster }) => cluster.ready(WAIT)))
      await nodes[0]!.cluster.map('carts').set('bob', ['nails'])
      await nodes[0]!.replica.submit('add')
      for (let i = 0; i < count; i++) {
        await nodes[i]!.cluster.close()
        nodes[i] = await startOpen(i + 1)
      }
      await nodes[0]!.cluster.ready(WAIT)
      assert.deepEqual(await nodes[0]!.cluster.map('carts').get('bob'), ['nails'])
      assert.equal(await nodes[0]!.replica.submit('add'), 2)
    })
  }

  it('wait for a voter that is back in the ring, but opens its replica late', async t => {
    const startEmpty = await emptyNodes(t, 3)
    const nodes = await Promise.all([1, 2, 3].map(startEmpty))
    const replicas = await Promise.all(nodes.map(({ open }) => open()))
    await Promise.all(nodes.map(({ cluster }) => cluster.ready(WAIT)))
    await replicas[0]!.submit('add')
    await nodes[0]!.cluster.close()
    const first = await startEmpty(1)
    await first.cluster.ready(WAIT)
    const closing = nodes[1]!.cluster.close()
    // Twice the time for which node 2 waits for a voter that is not in the ring.
    await Promise.race([closing, pause(2 * first.cluster.context.departure.absentMs)])
    const late = await first.open()
    await closing
    await (await startEmpty(2)).open()
    assert.equal(await late.submit('add'), 2)
  })
})

describe('with "shared_state: follow", the survivor of two nodes', {
  concurrency: true,
  timeout: 280_000,
}, () => {
  const QUORUMS = {
    'continues alone without a quorum provider': {},
    'continues alone with the two_node option of votequorum': { provider: 'corosync_votequorum', two_node: 1 },
    'continues alone with the YKD quorum provider': { provider: 'corosync_ykd' },
  }
  for (const [title, quorum] of Object.entries(QUORUMS)) {
    it(title, async t => {
      const { start } = await site(t, 2, 0, { quorum: { ...quorum, shared_state: 'follow' } })
      const [one, two] = await Promise.all([start(1, { memoryOnly: true }), start(2, { memoryOnly: true })])
      await eventually(() => one.members.length === 2 && two.members.length === 2)
      await Promise.all([one.ready(WAIT), two.ready(WAIT)])
      await one.map('settings').set('colour', 'red')
      await one.lock('printer')
      assert.equal(await two.map('settings').get('colour'), 'red')
      await one.close()
      await eventually(() => two.members.length <= 1)
      await two.lock('printer')
      await two.map('settings').set('size', 3)
      assert.equal(await two.map('settings').get('colour'), 'red')
    })
  }

  it('refuses to continue alone if it was paused while the other node wrote', async t => {
    const { optionsOf, start } = await site(t, 2, 0, { quorum: { shared_state: 'follow' } })
    const more = { memoryOnly: true, handOverMs: 0 }
    const two = new Child(process.execPath, [
      DEPLOYED_NODE,
      JSON.stringify({ ...optionsOf(2), ...more, engine: 'native' }),
    ])
    t.after(() => two.kill('SIGKILL'))
    const one = await start(1, more)
    await two.until(/^20$/m)
    await one.ready(WAIT)
    two.kill('SIGSTOP')
    await eventually(() => one.members.length <= 1)
    await one.map('counters').set('count', 0)
    await one.close()
    two.kill('SIGCONT')
    await two.ended
    assert.match(two.stderr, /node 1 may have continued alone/)
  })
})
