// The overview of the coordination services: holders and waiters.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { doubtLines, overviewLines, PROGRAMS_MAX } from '../../../../src/cli/services/lines.js'
import { overviewOf } from '../../../../src/cli/services/overview.js'
import type { Cluster } from '../../../../src/index.js'
import { serviceReplica } from '../../../../src/node/operations/services.js'
import * as sa from '../../../../src/sa.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'
import { quiesce, skipIdleTime } from '../../../support/library/fake-cluster.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const LONG = 100n * sa.SA_TIME_ONE_SECOND
const { SA_LCK_EX_LOCK_MODE: EX, SA_LCK_PR_LOCK_MODE: PR } = sa
const TIME = '\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d\\.\\d{3}Z'

/** Starts a coordination server with these services on each of three nodes. */
async function threeHosts(t: TestContext, ...services: readonly string[]) {
  const { cpg, shared, run } = await CoordinationServers.start(t)
  const begin = async (node: number) => {
    const cluster = shared.program(node)
    for (const service of services) {
      await (await serviceReplica(cluster, service))!.sync()
    }
    await cluster.close()
  }
  await run(Promise.all([1, 2, 3].map(begin)))
  /** The groups are those of the ring; the fake program has a ring of its own. */
  const list = async (program: Cluster, maxJobs?: number) => {
    const processes = services.map(service => ({ group: `corosync-ts ${service}`, nodeId: 1, pid: 1 }))
    t.mock.method(program.cpg, 'processes', async () => processes)
    const overview = await run(overviewOf(program, maxJobs))
    await run(program.close())
    return overview
  }
  return { cpg, run, program: (node: number) => shared.program(node), list }
}

describe('the overview of the coordination services', { timeout: 300_000 }, () => {
  it('prints the same summary of a queue from its counts and its first jobs', async t => {
    const { list, program, run } = await threeHosts(t, 'queues')
    const queue = program(1).queue('q')
    for (let i = 0; i < 8; i++) {
      await run(queue.put(i, { maxAttempts: 1 }))
      await run((await run(queue.take())).fail('broken'))
    }
    for (let i = 0; i < 16; i++) await run(queue.put(i, i % 2 === 0 ? {} : { delayMs: 3_600_000 }))
    await run((await run(queue.take())).putBack())
    const [whole, limited] = [await list(program(2)), await list(program(2), PROGRAMS_MAX)]
    const { jobs, delayed, dead, counts } = limited.queues[0]!
    assert.deepEqual(jobs, whole.queues[0]!.jobs.slice(0, PROGRAMS_MAX))
    assert.deepEqual([delayed.length, dead.length], [PROGRAMS_MAX, PROGRAMS_MAX])
    assert.deepEqual(counts, { pending: 8, delayed: 8, taken: 0, dead: 8 })
    const [expected, actual] = [whole, limited].map(each => [...overviewLines(each, undefined)].join('\n'))
    assert.match(
      actual!,
      /8 jobs left, 0 in progress, 8 delayed .* 8 dead letters\n(.*\n){5} {2}and 3 more\nFor the full/,
    )
    assert.equal(actual!.replace(/due \S+/, ''), expected!.replace(/due \S+/, ''))
  })

  it('lists SA Forum locks, event channels and message queues', async t => {
    const { cpg, list, program, run } = await threeHosts(t, 'sa locks', 'sa events', 'sa messages')
    const ok = async <Result extends { rc: number }>(call: Promise<Result>): Promise<Result> => {
      const result = await run(call)
      assert.equal(result.rc, sa.SA_AIS_OK)
      return result
    }
    const [a, b] = [program(1), program(2)]
    const resources: bigint[] = []
    for (const cluster of [a, b]) {
      sa.saUseCluster(cluster)
      const { lckHandle } = await ok(sa.saLckInitialize({}, VERSION))
      for (const name of ['printer', 'orphan']) {
        const opening = sa.saLckResourceOpen(lckHandle!, name, sa.SA_LCK_RESOURCE_CREATE, LONG)
        resources.push((await ok(opening)).lockResourceHandle!)
      }
    }
    await ok(sa.saLckResourceLock(resources[0]!, PR, 0, 0n, LONG))
    sa.saLckResourceLock(resources[2]!, EX, 0, 0n, LONG)
    await ok(sa.saLckResourceLock(resources[3]!, EX, sa.SA_LCK_LOCK_ORPHAN, 0n, LONG))

    const { evtHandle } = await ok(sa.saEvtInitialize({}, VERSION))
    const flags = sa.SA_EVT_CHANNEL_CREATE | sa.SA_EVT_CHANNEL_PUBLISHER
    const { channelHandle } = await ok(sa.saEvtChannelOpen(evtHandle!, 'news', flags, LONG))
    const { eventHandle } = await ok(sa.saEvtEventAllocate(channelHandle!))
    await ok(sa.saEvtEventAttributesSet(eventHandle!, [], 0, LONG, 'b'))
    await ok(sa.saEvtEventPublish(eventHandle!, new Uint8Array(3)))

    const { msgHandle } = await ok(sa.saMsgInitialize({}, VERSION))
    const attributes = { creationFlags: 0, size: [10, 10, 10, 10], retentionTime: LONG }
    for (const name of ['mail', 'post']) {
      const opening = sa.saMsgQueueOpen(msgHandle!, name, attributes, sa.SA_MSG_QUEUE_CREATE, LONG)
      const { queueHandle } = await ok(opening)
      if (name === 'post') await ok(sa.saMsgQueueClose(queueHandle!))
    }
    await ok(sa.saMsgQueueGroupCreate(msgHandle!, 'all', sa.SA_MSG_QUEUE_GROUP_ROUND_ROBIN))
    await ok(sa.saMsgQueueGroupInsert(msgHandle!, 'all', 'mail'))
    await ok(sa.saMsgMessageSend(msgHandle!, 'all', { type: 1, version: 1, priority: 0, data: new Uint8Array(7) }))
    sa.saUseCluster(undefined)
    await quiesce(cpg)

    const { lockResources, eventChannels, messageQueues, messageGroups, uncertain } = await list(program(3))
    const [printer, orphan] = lockResources
    assert.deepEqual(
      [printer!.holders, printer!.waiting].map(locks => locks.map(({ nodeId, mode }) => [nodeId, mode])),
      [[[1, 'shared']], [[2, 'exclusive']]],
    )
    assert.ok(Math.abs(printer!.waiting[0]!.requestedAt.getTime() - Date.now()) < 60_000)
    assert.deepEqual([orphan!.openings, orphan!.holders.length], [2, 1])
    assert.deepEqual(eventChannels, [{ name: 'news', openings: 1, retained: 1 }])
    assert.deepEqual(
      messageQueues.map(({ name, messages, bytes, openedBy }) => [name, messages, bytes, openedBy?.nodeId]),
      [
        ['mail', 1, 7, 2],
        ['post', 0, 0, undefined],
      ],
    )
    assert.deepEqual(messageGroups, [{ name: 'all', policy: 'round robin', queues: ['mail'] }])
    assert.deepEqual(uncertain, [])

    await run(b.close())
    await quiesce(cpg)
    const later = await list(program(3))
    const asked = `requested ${TIME}`
    const wanted = [
      `lock resource printer: held by process ${process.pid} on node 1 \\(shared, ${asked}\\)`,
      'lock resource orphan: 1 exclusive orphan',
      'event channel news: opened 0 times, 1 retained event',
      `message queue mail: 1 message, closed since ${TIME}`,
      `message queue post: 0 messages, closed since ${TIME}`,
      'message group all: round robin, queues mail',
    ]
    assert.match([...overviewLines(later, undefined)].join('\n'), new RegExp(`^${wanted.join('\n')}$`))
    await run(a.close())
  })

  it('does not start an unused service just to list it', async t => {
    const { list, program } = await threeHosts(t)
    const cluster = program(1)
    const { mock } = t.mock.method(cluster.context, 'feature')
    assert.deepEqual([...overviewLines(await list(cluster), undefined)], ['there is no shared state'])
    assert.equal(mock.callCount(), 0)
  })

  it('lists a job queue that has no jobs but still remembers deduplication ids', async t => {
    const { list, program, run } = await threeHosts(t, 'queues')
    const client = program(2)
    await run(client.queue('mail').put('job', { deduplicationId: 'a' }))
    await run(client.queue('mail').clear())
    assert.deepEqual(
      [...overviewLines(await list(program(1)), undefined)],
      ['queue mail: 0 jobs left, 0 in progress, 1 remembered deduplication id'],
    )
    await run(client.close())
  })

  it('shows the local state with a notice while the node is partitioned', async t => {
    skipIdleTime(t)
    const { cpg, list, program, run } = await threeHosts(t, 'locks', 'maps')
    const a = program(2)
    await run(a.lock('printer'))
    await quiesce(cpg)
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    const overview = await list(program(1))
    const { locks, uncertain } = overview
    assert.deepEqual(
      locks.map(({ name, holders }) => [name, holders[0]?.nodeId]),
      [['printer', 2]],
    )
    const why = 'more than half of the voters must hold the state, and nodes 2 3 do not: start or reconnect nodes 2 3'
    assert.deepEqual(doubtLines(uncertain), [`locks, maps: may be out of date: ${why}`])
    const unknown = uncertain.map(service => ({ ...service, isKnown: false }))
    assert.deepEqual(doubtLines(unknown), [`locks, maps: unknown: ${why}`])
    assert.deepEqual([...overviewLines({ ...overview, locks: [] }, undefined)], [])
    await run(a.close())
  })

  it('is abbreviated by default, but is complete in structured output and for a single name', () => {
    const nothing = { elections: [], queues: [], maps: [], channels: [], checkpoints: [], uncertain: [] }
    const nothingSa = { lockResources: [], eventChannels: [], messageQueues: [], messageGroups: [] }
    const since = new Date(0)
    const programs = Array.from({ length: 10_000 }, (_, pid) => ({ nodeId: 1, pid, since }))
    const locks = programs.map((holder, n) => ({
      name: `lock ${n}`,
      holders: [{ ...holder, fence: n }],
      waiting: n === 9999 ? programs : [],
    }))
    const overview = { ...nothing, ...nothingSa, locks }
    const short = [...overviewLines(overview, undefined)]
    assert.equal(short[0], 'lock lock 9999: held by process 9999 on node 1 since 1970-01-01T00:00:00.000Z')
    assert.deepEqual(short.slice(5, 8), [
      '  process 4 on node 1 since 1970-01-01T00:00:00.000Z waits',
      '  and 9995 more',
      'lock lock 0: held by process 0 on node 1 since 1970-01-01T00:00:00.000Z',
    ])
    assert.deepEqual(short.slice(-2), [
      'lock: 9980 more',
      'For the full list, use --json or give the name of one item.',
    ])
    assert.equal(short.length, 20 + 6 + 2)
    const one = { ...overview, locks: locks.slice(-1) }
    assert.equal([...overviewLines(one, 'lock 9999')].length, 10_001)
  })
})
