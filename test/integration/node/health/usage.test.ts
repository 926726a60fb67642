// The data of the status page, and the metrics of queues, on a test cluster with a virtual clock.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { LockKind, type LockKindCode } from '../../../../src/coordination/locks/kind.js'
import {
  PAUSED_REQUEST_KEPT_MS,
  PAUSED_REQUESTS_MAX,
  PausedRequests,
} from '../../../../src/coordination/locks/paused-requests.js'
import { acquireCommand, LockTable } from '../../../../src/coordination/locks/state.js'
import { listenerSourceOf } from '../../../../src/coordination/server/listener-reading.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { startNode } from '../../../../src/index.js'
import { healthSourceOf } from '../../../../src/node/health/cluster-source.js'
import {
  LABEL_KEPT_MS,
  OWNERS_MAX,
  QUEUE_LABELS_MAX,
  QueueLabels,
  usageOf,
} from '../../../../src/node/operations/usage/reading.js'
import { EXAMINED_MAX, examine, ROWS_MAX } from '../../../../src/node/operations/usage/rows.js'
import { startConfiguration } from '../../../../src/node/startup/start.js'
import { NAME_LENGTH_MAX, withoutNames } from '../../../../src/runtime/observe/usage.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'
import { lockInSession } from '../../../support/health/sessions.js'

async function start(t: TestContext, nodes = 1) {
  const cluster = await createTestCluster({ nodes })
  t.after(() => cluster.close())
  return { cluster, node: cluster.node(1) }
}

describe("the usage report of a node's coordination services", () => {
  it('contains no keys, values or error texts, and names locks, maps and queues only on request', async t => {
    const { node } = await start(t)
    await node.lock('private lock')
    await lockInSession(node, 'private label', 'private credential', 'private lock')
    await node.elect('private election', { value: 'secret URL' })
    await node.map('private map').set('secret key', 'secret value')
    await node.queue('private queue').put('secret job', { maxAttempts: 1 })
    await (await node.queue('private queue').take()).fail(new Error('secret error'))
    assert.doesNotMatch(JSON.stringify(usageOf(node)), /secret/)
    assert.match(
      JSON.stringify(usageOf(node)),
      /private label.*private lock.*private queue.*private map.*private credential/,
    )
    const metrics = await node.health.metrics()
    assert.match(metrics, /^corosync_client_sessions\{name="locks"\} 1$/m)
    assert.doesNotMatch(metrics + JSON.stringify(withoutNames(usageOf(node))), /private/)
    assert.match(metrics, /^corosync_shared_dead_letters 1$.*^corosync_shared_map_entries 1$/ms)
  })

  it('counts a delayed job as pending once it is due, and reports 0 for a drained queue', async t => {
    const { cluster, node } = await start(t)
    healthSourceOf(node).showsNames = true
    const queue = node.queue('a"\n')
    const jobs = async () =>
      (await node.health.metrics()).match(/(?<=^corosync_queue_jobs\{queue="a\\"\\n",\S+ )\d+/gm)?.join()
    await queue.put(1, { delayMs: 500 })
    assert.equal(await jobs(), '0,1,0')
    await cluster.advance(600)
    assert.equal(await jobs(), '1,0,0')
    const job = await queue.take()
    assert.equal(await jobs(), '0,0,1')
    await job.done()
    assert.equal(await jobs(), '0,0,0')
  })

  it('includes the age of the oldest waiting job, and has no control characters or duplicate metric series', async t => {
    const { cluster, node } = await start(t)
    for (const name of ['a\x1b\r', 'a\\x1b\\x0d']) await node.queue(name).put(1)
    await cluster.advance(5500)
    assert.match(await node.health.metrics(), /^corosync_oldest_job_age_seconds 5\./m)
    healthSourceOf(node).showsNames = true
    assert.deepEqual((await node.health.metrics()).match(/(?<=^corosync_queue_oldest_job_age_seconds)[^.]+/gm), [
      '{queue="a\\\\x1b\\\\x0d"} 5',
    ])
  })

  it('counts a worker once, whatever its concurrency', async t => {
    const { cluster, node } = await start(t, 2)
    const queue = node.queue('q')
    queue.work(() => cluster.sleep(100), { concurrency: 4 })
    await queue.put(1)
    await cluster.advance(200)
    assert.equal(usageOf(node).queues?.rows[0]?.waiting, 1)
    cluster
      .node(2)
      .queue('q')
      .work(() => {})
    await cluster.advance(100)
    assert.equal(usageOf(node).queues?.rows[0]?.waiting, 2)
  })

  it('names the node to which a client with a session is connected', async t => {
    const { cluster, node } = await start(t, 2)
    await node.lock('l')
    await lockInSession(cluster.node(2), 'label', 'credential', 'l')
    await cluster.advance(100)
    const { holders, waiters } = withoutNames(usageOf(node)).locks!.rows[0]!
    const owners = [...holders, ...waiters].map(({ nodeId, hasSession }) => `${nodeId} ${hasSession}`)
    assert.deepEqual(owners, ['1 false', '2 true'])
  })

  it('includes the lock waiters of other nodes while lock grants are paused', async t => {
    const { cluster, node } = await start(t, 2)
    // The pause lasts for the lease of this session.
    await (await node.lock('earlier')).release()
    await lockInSession(node, 'label', 'credential', 'earlier')
    await cluster.advance(100)
    for (const id of [1, 2]) loadedReplicas(cluster.node(id)).get('locks')!.clients.replica!.gate!.recover()
    const seen = () => {
      const { counts, locks } = usageOf(node)
      return [counts?.lock_waiters, ...locks!.rows.map(row => `${row.holderCount} holds, ${row.waiterCount} wait`)]
    }
    const lock = cluster.node(2).lock('l')
    const timeout = assert.rejects(cluster.node(2).lock('l', { waitMs: 5000 }))
    await cluster.advance(4500)
    assert.deepEqual(seen(), [2, '0 holds, 2 wait'])
    await cluster.advanceUntil(timeout)
    await cluster.advance(PAUSED_REQUEST_KEPT_MS + 100)
    assert.deepEqual(seen(), [1, '0 holds, 1 wait'])
    await cluster.advanceUntil(lock)
    await cluster.advance(100)
    assert.deepEqual(seen(), [0, '1 holds, 0 wait'])
  })

  it('limits the waiters listed while lock grants are paused, and keeps the time of their first attempt', () => {
    const paused = new PausedRequests({ now: () => 0 })
    const request = { owner: { nodeId: 1, pid: 1 }, kind: LockKind.LOCK, name: 'l', pid: 1 }
    for (const since of [1, 2])
      for (let number = 0; number <= PAUSED_REQUESTS_MAX; number++) paused.add({ ...request, number, since })
    const list = paused.list(LockKind.LOCK)
    assert.deepEqual([list.length, list.at(-1)?.since], [PAUSED_REQUESTS_MAX, 1])
  })

  it('includes the metrics of the listener for network clients, even while resource names are hidden', async t => {
    const { node } = await start(t)
    listenerSourceOf(node).read = () => ({
      socket: undefined,
      address: '127.0.0.1:5410',
      connections: { socket: 0, network: 2, unauthenticated: 0 },
      refusals: { handshake: 0, credential: 3, unconfirmed: 0, limit: 0, call: 0 },
      certificateExpiresAt: 4000,
    })
    assert.match(await node.health.metrics(), /kind="network"\} 2$.*reason="credential"\} 3$.*expiry_seconds 4$/ms)
    assert.match((await node.health.readiness()).reasons.join(), /certificate expired at 1970/)
    assert.match(await node.health.metrics(), /^corosync_ready 0$/m)
  })

  it('is marked as stale without a majority', async t => {
    const { cluster, node } = await start(t, 3)
    await node.map('m').set('k', 1)
    await cluster.partition([1])
    assert.equal(usageOf(node).maps?.rows[0]?.entries, 1)
    assert.match(await node.health.metrics(), /^corosync_replica_stale\{name="maps"\} 1$/m)
    await cluster.heal()
    assert.match(await node.health.metrics(), /^corosync_replica_stale\{name="maps"\} 0$/m)
  })

  it('limits the number of rows, holders and labels, and the length of names', async t => {
    const { node } = await start(t)
    const long = `${'x'.repeat(NAME_LENGTH_MAX - 1)}😀`
    for (let i = 0; i <= OWNERS_MAX; i++) await node.lock(long, { shared: true })
    const names = [long, ...Array.from({ length: QUEUE_LABELS_MAX + 1 }, (_, i) => `q${i}`), 'q100']
    await Promise.all(names.map(name => node.queue(name).put(1)))
    const { locks, queues, queueSeries } = usageOf(node)
    const { name, holders, holderCount } = locks!.rows[0]!
    assert.deepEqual([name, holders.length, holderCount], [long.replace('😀', '…'), OWNERS_MAX, OWNERS_MAX + 1])
    assert.deepEqual([queues?.rows.length, queues?.rows[0]?.name], [ROWS_MAX, 'q100'])
    assert.deepEqual([queueSeries?.rows.length, queueSeries?.unlabelled], [QUEUE_LABELS_MAX, 2])
  })

  it('finds contended locks and elections even if there are too many locks to scan them all', () => {
    const [table, restored] = [0, 1].map(() => new LockTable({ given() {}, ended() {} })) as [LockTable, LockTable]
    let number = 0
    const acquire = (name: string, pid: number, kind: LockKindCode = LockKind.LOCK) =>
      table.apply(
        acquireCommand({ number: ++number, kind, name, isShared: false, mayWait: true, pid, ttlMs: 0, clock: 1 }),
        { nodeId: 1, pid },
      )
    for (let i = 0; i < EXAMINED_MAX; i++) acquire(`l${i}`, 1)
    assert.equal(examine(table.survey(LockKind.LOCK)).isPartial, false)
    for (const pid of [1, 2]) acquire('busy', pid)
    acquire('leader', 2, LockKind.ELECTION)
    restored.restore(table.snapshot())
    for (const each of [table, restored]) {
      const first = () => [LockKind.LOCK, LockKind.ELECTION].map(kind => examine(each.survey(kind)).items[0]?.name)
      assert.equal(examine(each.survey(LockKind.LOCK)).items.length, EXAMINED_MAX)
      assert.deepEqual(first(), ['busy', 'leader'])
      each.left([{ nodeId: 1, pid: 2 }])
      assert.deepEqual(first(), ['l0', undefined])
    }
  })

  it('reuses the metric label of a queue only after an hour', () => {
    const labels = new QueueLabels()
    const names = Array.from({ length: QUEUE_LABELS_MAX }, (_, i) => `q${i}`)
    const exists = (name: string) => name === 'q7'
    labels.update(0, exists, names)
    assert.deepEqual(labels.update(LABEL_KEPT_MS - 1, exists, ['new']), names)
    assert.deepEqual(labels.update(LABEL_KEPT_MS, exists, ['new']), ['q7', 'new'])
  })
})

it('an invalid status option of startNode is rejected with the cause', async () => {
  const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }] }
  const cases: [unknown, RegExp][] = [
    [true, /status must be/],
    [{ tokenfile: 't' }, /Did you mean 'tokenFile'/],
    [{ tokenFile: 't' }, /status.tokenFile needs status.address/],
    [{ showNames: 'no' }, /status.showNames must be/],
    [{ address: '' }, /status.address must be/],
    [{ address: '9644' }, /use an IP address and a port/],
  ]
  for (const [status, error] of cases) await assert.rejects(startNode({ config, status: status as never }), error)
  await assert.rejects(startNode({ config: 'file', status: { address: '127.0.0.1:9644' } }), /set system.status_listen/)
})

it('the option status.keyFile is not mistaken for the encryption key of the ring', async () => {
  const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }] }
  const tls = { certFile: '/status.crt', keyFile: '/status.key' }
  const log = ({ message }: { message: string }) => assert.doesNotMatch(message, /keyFile/)
  const { statusListen } = await startConfiguration({ config, log, status: { address: '127.0.0.1:9644', ...tls } }, log)
  assert.deepEqual(statusListen?.tls, tls)
})
