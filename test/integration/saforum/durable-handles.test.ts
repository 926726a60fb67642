// What outlasts a restart or a busy process in the SA Forum services: retention times, locks and open handles.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { ckptStateOf } from '../../../src/saforum/ckpt/replica.js'
import { evtStateOf } from '../../../src/saforum/evt/replica.js'
import { lckStateOf } from '../../../src/saforum/lck/replica.js'
import { msgStateOf } from '../../../src/saforum/msg/replica.js'
import { createTestCluster } from '../../../src/testing.js'
import { ClockedNodes } from '../../support/coordination/clocked-nodes.js'
import { lockUserOf } from '../../support/saforum/lock-user.js'

const NS_PER_MS = 1_000_000n
const HOUR_MS = 3_600_000
const SIZES = { creationFlags: 1, checkpointSize: 9, maxSections: 2, maxSectionSize: 9, maxSectionIdSize: 9 }
const BYTE = new Uint8Array([1])
const ALL = ['checkpoint', 'section', 'event', 'queue']

const replicasOf = (node: Cluster) => [ckptStateOf(node).replica, evtStateOf(node).replica, msgStateOf(node).replica]
const syncAll = (nodes: readonly Cluster[]) => Promise.all(nodes.flatMap(replicasOf).map(replica => replica.sync()))

/** Opens a checkpoint and a message queue with that retention time. Returns what closes them. */
async function open(node: Cluster, ms: number): Promise<() => Promise<unknown>> {
  const [checkpoints, messages, retention] = [ckptStateOf(node), msgStateOf(node), BigInt(ms) * NS_PER_MS]
  const { opening, answer } = checkpoints.open('checkpoint', { ...SIZES, retentionDuration: retention })
  await answer
  const attributes = { isPersistent: false, sizes: [9, 9, 9, 9], retention }
  const { number } = await messages.ask(messages.connect(), {
    kind: 'open',
    name: 'queue',
    attributes,
    isEmptied: false,
  })
  return () => Promise.all([checkpoints.close([opening]), messages.closeQueue(number)])
}

/** Creates one item of each kind that expires after that time. */
async function retain(node: Cluster, ms: number): Promise<void> {
  const [checkpoints, events, ns] = [ckptStateOf(node), evtStateOf(node), BigInt(ms) * NS_PER_MS]
  await (await open(node, ms))()
  const { checkpoint } = await checkpoints.open('lasting', { ...SIZES, retentionDuration: 1000n * ns }).answer
  const expirationTime = BigInt(node.context.timers.timeOfDay()) * NS_PER_MS + ns
  await checkpoints.change({ kind: 'create', checkpoint: checkpoint!, section: BYTE, data: BYTE, expirationTime })
  const content = { priority: 0, publisherName: '', patterns: [], data: BYTE, publishTime: Date.now() * 1000 }
  await events.publish((await events.open('news', true))!.channel, { ...content, retentionTime: ns })
}

async function present(node: Cluster): Promise<readonly string[]> {
  await syncAll([node])
  const checkpoints = [...ckptStateOf(node).replica.machine.named()]
  return [
    ...(checkpoints.some(({ name }) => name === 'checkpoint') ? ['checkpoint'] : []),
    ...(checkpoints.some(({ sections }) => sections > 0) ? ['section'] : []),
    ...([...evtStateOf(node).replica.machine.named()].some(({ retained }) => retained > 0) ? ['event'] : []),
    ...Array.from(msgStateOf(node).table.queues, ({ name }) => name),
  ]
}

describe('the retention times of SA Forum objects', { timeout: 215_000 }, () => {
  it('are neither extended by a rolling restart, nor shortened by a wrong clock', async t => {
    const cluster = await createTestCluster({ nodes: 3 })
    t.after(() => cluster.close())
    await syncAll(cluster.nodes)
    t.mock.method(Date, 'now', () => cluster.now() - HOUR_MS)
    const end = cluster.now() + 15_000
    await retain(cluster.node(1), 15_000)
    await (await cluster.node(1).channel('news')).publish('kept', { retainMs: 15_000 })
    await cluster.advance(4000)
    for (const id of [1, 2, 3]) await cluster.advanceUntil(syncAll([await cluster.restart(id)]))
    const channel = await cluster.node(3).channel('news')
    const firstEvent = async () => {
      const events = await channel.subscribe({ retained: true })
      await channel.publish('new')
      return (await events[Symbol.asyncIterator]().next()).value?.value
    }
    await cluster.advance(end - 500 - cluster.now())
    assert.deepEqual([await present(cluster.node(3)), await firstEvent()], [ALL, 'kept'])
    await cluster.advance(1500)
    assert.deepEqual([await present(cluster.node(3)), await firstEvent()], [[], 'new'])
  })

  it('count from the exit of the process that had them open, not from the last replicated command', async t => {
    const cluster = await createTestCluster({ nodes: 3 })
    t.after(() => cluster.close())
    await syncAll(cluster.nodes)
    await open(cluster.node(1), 6000)
    await cluster.advance(7000)
    const goneAt = cluster.now()
    await cluster.advanceUntil(syncAll([await cluster.restart(1)]))
    const backAt = cluster.now()
    await cluster.advance(goneAt + 5500 - backAt)
    assert.deepEqual(await present(cluster.node(2)), ['checkpoint', 'queue'])
    await cluster.advance(backAt + 7500 - cluster.now())
    assert.deepEqual(await present(cluster.node(2)), [])
  })

  it('are enforced at the first call of a process, even if no expiry timer has fired yet', async t => {
    const cluster = await createTestCluster({ nodes: 2 })
    t.after(() => cluster.close())
    await syncAll(cluster.nodes)
    await (await open(cluster.node(1), 100))()
    for (const replica of cluster.nodes.flatMap(replicasOf)) t.mock.method(replica, 'submitIfOpen', async () => {})
    await cluster.advance(101)
    const [checkpoints, messages] = [ckptStateOf(cluster.node(2)), msgStateOf(cluster.node(2))]
    assert.equal((await checkpoints.open('checkpoint', undefined).answer).refusal, 'missing')
    const request = { kind: 'open', name: 'queue', attributes: undefined, isEmptied: false } as const
    assert.equal((await messages.ask(messages.connect(), request)).state, 'absent')
  })
})

describe('a process whose event loop is blocked during a membership change', { timeout: 215_000 }, () => {
  it('keeps its SA Forum locks and open handles', async t => {
    const nodes = await ClockedNodes.start(t)
    const all = [1, 2, 3].map(id => nodes.cluster(id))
    const [busy, other] = [nodes.cluster(1), nodes.cluster(2)]
    await nodes.run(Promise.all([syncAll(all), ...all.map(node => lckStateOf(node).replica.sync())]))
    await nodes.run(open(busy, 0))
    await nodes.run(evtStateOf(busy).open('news', true))
    const locks = lckStateOf(busy)
    const resource = await nodes.run(locks.open(lockUserOf(locks), 'r', true, undefined))
    const lock = locks.want(resource, { isExclusive: true, isOrphanable: false, isQueued: true, signal: 0n })
    assert.equal(await nodes.run(locks.granted(lock, undefined)), 'granted')
    const seen = async () => [
      ...(await present(other)),
      [...evtStateOf(other).replica.machine.named()][0]?.openings,
      (await lckStateOf(other).replica.sync()).resource('r')?.holders.size,
    ]
    nodes.block(1)
    nodes.cpg.reconfigure([[1, 2, 3]])
    await nodes.advance(20_000)
    assert.deepEqual(await nodes.run(seen()), ['checkpoint', 'queue', 1, 1])
    nodes.resume(1)
    await nodes.advance(10_000)
    assert.deepEqual(await nodes.run(seen()), ['checkpoint', 'queue', 1, 1])
    assert.equal(lock.claim?.state, 'held')
  })
})
