// Locks of holders that are busy, frozen or partitioned, on a fake ring. Each process has a virtual clock, so a test
// can block one event loop while time passes for the others.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ServerConnection } from '../../../../src/coordination/client-copy/server-connection.js'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import { createTestCluster } from '../../../../src/testing.js'
import { ClockedNodes } from '../../../support/coordination/clocked-nodes.js'

/** The default of a ring without readable timers. */
const LEASE_MS = 7200

/** Node 1 holds the lock, and node 2 waits for it. `times` gets the abort and the next grant. */
async function contended(nodes: ClockedNodes, holder: Cluster = nodes.cluster(1)) {
  const lock = await nodes.run(holder.lock('a'))
  const times: { aborted?: number; granted?: number } = {}
  lock.signal.addEventListener('abort', () => {
    times.aborted = nodes.now
  })
  nodes
    .cluster(2)
    .lock('a')
    .then(() => {
      times.granted = nodes.now
    }, assert.ifError)
  await nodes.advance(3000)
  return { lock, times }
}

describe('the holder of a lock', { timeout: 240_000 }, () => {
  it('is notified that it lost the lock before another client gets it, if its daemon is frozen', async t => {
    const nodes = await ClockedNodes.start(t)
    const { lock, times } = await contended(nodes)
    nodes.freezeDaemon(1)
    const call = assert.rejects(nodes.cluster(1).locks(), /nothing was committed for 10 s: the daemon of this node may/)
    const first = assert.rejects(nodes.cluster(1).queue('q').put(1), /the daemon of this node has not replied for 10 s/)
    const frozenAt = nodes.now
    nodes.cpg.reconfigure([[1], [2, 3]])
    await nodes.advance(11_000)
    assert.ok(times.aborted! < times.granted!, JSON.stringify(times))
    assert.ok(times.granted! <= frozenAt + LEASE_MS + 1100, JSON.stringify({ frozenAt, ...times }))
    assert.match(lock.signal.reason.message, /no majority has confirmed its lease for 7200 ms/)
    await Promise.all([call, first])
  })

  it('is notified that it lost the lock before another client gets it, even after a long event loop stall', async t => {
    const nodes = await ClockedNodes.start(t)
    const { times } = await contended(nodes)
    nodes.freezeDaemon(1)
    nodes.block(1)
    nodes.cpg.reconfigure([[1], [2, 3]])
    await nodes.advance(LEASE_MS - 1200)
    nodes.resume(1)
    await nodes.advance(LEASE_MS)
    assert.ok(times.aborted! < times.granted!, JSON.stringify(times))
  })

  it('keeps the lock while all other replicas are blocked in a membership change', async t => {
    const nodes = await ClockedNodes.start(t)
    const { times } = await contended(nodes)
    for (const nodeId of [2, 3]) nodes.block(nodeId)
    nodes.cpg.reconfigure([[1, 2, 3]])
    await nodes.advance(2 * LEASE_MS)
    for (const nodeId of [2, 3]) nodes.resume(nodeId)
    await nodes.advance(LEASE_MS)
    assert.deepEqual(times, {})
  })

  it('keeps the lock while its event loop is blocked, even if its replica falls behind and drops events', async t => {
    const nodes = await ClockedNodes.start(t, { maxQueuedBytes: 1024 })
    const { lock, times } = await contended(nodes)
    nodes.block(1)
    nodes.cpg.reconfigure([[1, 2, 3]])
    await nodes.advance(3 * LEASE_MS)
    const name = 'x'.repeat(100_000)
    for (let i = 0; i < 30; i++) await nodes.run((await nodes.run(nodes.cluster(3).lock(name))).release())
    nodes.resume(1)
    await nodes.run(lock.renew())
    await nodes.advance(2 * LEASE_MS)
    assert.deepEqual(times, {})
    assert.deepEqual(nodes.log, ["The replica 'corosync-ts locks' has fallen behind, and is catching up."])
    await nodes.run(lock.release())
    await nodes.advance(100)
    assert.deepEqual(Object.keys(times), ['granted'])
  })

  it('is notified when its coordination server is frozen, and the lock is released when the server resumes', async t => {
    const nodes = await ClockedNodes.start(t)
    const client = await nodes.client(1)
    const { times } = await contended(nodes, client)
    nodes.block(1)
    nodes.pauseSockets(true)
    const call = assert.rejects(
      client.locks(),
      /the coordination server \(corosync-services\) has not replied for 12 s/,
    )
    await nodes.advance(13_000)
    await call
    assert.deepEqual(Object.keys(times), ['aborted'])
    nodes.resume(1)
    nodes.pauseSockets(false)
    while (times.granted === undefined) await nodes.advance(1)
  })

  it('releases the lock immediately when its process exits', async t => {
    const nodes = await ClockedNodes.start(t)
    const { times } = await contended(nodes)
    const exitedAt = nodes.now
    for (const connection of [...nodes.cpg.nodes.get(1)!.connections]) connection.close()
    nodes.block(1)
    await nodes.advance(100)
    assert.equal(times.granted, exitedAt)
  })
})

describe('an observer of an election', { timeout: 240_000 }, () => {
  it('sees no leader while its node is partitioned or frozen', async t => {
    const nodes = await ClockedNodes.start(t)
    await nodes.run(nodes.cluster(1).elect('e'))
    const leaders = (await nodes.run(nodes.cluster(3).followLeader('e')))[Symbol.asyncIterator]()
    const next = async () => (await nodes.run(leaders.next())).value.leader?.nodeId
    assert.equal(await next(), 1)
    nodes.cpg.reconfigure([[1, 2], [3]])
    assert.equal(await next(), undefined)
    nodes.cpg.reconfigure([[1, 2, 3]])
    assert.equal(await next(), 1)
    nodes.freezeDaemon(3)
    nodes.cpg.reconfigure([[1, 2], [3]])
    await nodes.advance(LEASE_MS)
    assert.equal(await next(), undefined)
  })
})

describe('a client of the coordination server that stops reading', { timeout: 240_000 }, () => {
  it('stays connected, and gets a snapshot when it reads again', async t => {
    const nodes = await ClockedNodes.start(t)
    const machine = new MapTable(() => {})
    let snapshots = 0
    const events = { welcomed() {}, changed() {}, replaced: () => snapshots++, ended: () => {} }
    const options = { cluster: await nodes.client(1), path: nodes.socketPath, service: 'maps', machine, ...events }
    const connection = await nodes.run(ServerConnection.open(options))
    assert.ok(connection instanceof ServerConnection)
    nodes.pauseSockets(true)
    const map = nodes.cluster(1).map('m', { bytes: true })
    for (let i = 0; i < 80; i++) await nodes.run(map.set('k', new Uint8Array(1 << 14).fill(i)))
    nodes.pauseSockets(false)
    await nodes.run(connection.sync())
    assert.deepEqual([snapshots, machine.find('m', 'k')!.value[0]], [2, 79])
  })
})

describe('lock.isHeld, read after a stall and before any timer has run,', () => {
  for (const [what, nodes, stallMs, pauseMs, isHeld] of [
    ['a busy event loop', 3, 60_000, 0, true],
    ['a freeze within the lease', 3, 3000, 3000, true],
    ['a freeze of the only node', 1, 60_000, 60_000, true],
    ['a freeze beyond the lease', 3, 60_000, 60_000, false],
  ] as const) {
    it(`is ${isHeld} after ${what}`, async t => {
      const cluster = await createTestCluster({ nodes })
      t.after(() => cluster.close())
      const lock = await cluster.node(1).lock('a')
      const { context } = cluster.node(1)
      const resumedAt = context.timers.now() + stallMs
      const clock = t.mock.method(context.timers, 'now', () => resumedAt)
      context.nodePauses = { pauseWithin: () => pauseMs }
      const seen = [lock.isHeld, lock.signal.aborted]
      clock.mock.restore()
      assert.deepEqual(seen, [isHeld, !isHeld])
      if (!isHeld) assert.ok((await cluster.node(1).lock('a')).isHeld)
    })
  }
})
