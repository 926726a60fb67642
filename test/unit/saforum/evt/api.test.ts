// The scenarios of the event service (spec: ais 11.3), on three nodes.

import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { Cluster } from '../../../../src/index.js'
import {
  SA_AIS_ERR_ACCESS,
  SA_AIS_ERR_BAD_FLAGS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_EXIST,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NAME_TOO_LONG,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_TOO_BIG,
  SA_AIS_ERR_TRY_AGAIN,
  SA_AIS_ERR_VERSION,
  SA_AIS_OK,
  SA_DISPATCH_ALL,
  SA_DISPATCH_BLOCKING,
  SA_DISPATCH_ONE,
  SA_TIME_END,
  SA_TIME_ONE_HOUR,
  SA_TIME_ONE_MILLISECOND,
  SA_TIME_UNKNOWN,
} from '../../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import {
  SA_EVT_CHANNEL_CREATE,
  SA_EVT_CHANNEL_PUBLISHER,
  SA_EVT_CHANNEL_SUBSCRIBER,
  SA_EVT_EVENTID_LOST,
  SA_EVT_EVENTID_NONE,
  SA_EVT_EXACT_FILTER,
  SA_EVT_LOST_EVENT,
  SA_EVT_LOST_EVENT_PATTERN,
  SA_EVT_PASS_ALL_FILTER,
  SA_EVT_PREFIX_FILTER,
  type SaEvtEventFilterT,
  saEvtChannelClose,
  saEvtChannelOpen,
  saEvtChannelOpenAsync,
  saEvtChannelUnlink,
  saEvtDispatch,
  saEvtEventAllocate,
  saEvtEventAttributesGet,
  saEvtEventAttributesSet,
  saEvtEventDataGet,
  saEvtEventFree,
  saEvtEventPublish,
  saEvtEventRetentionTimeClear,
  saEvtEventSubscribe,
  saEvtEventUnsubscribe,
  saEvtFinalize,
  saEvtInitialize,
  saEvtSelectionObjectGet,
} from '../../../../src/saforum/evt/api.js'
import { evtStateOf } from '../../../../src/saforum/evt/replica.js'
import { ChannelTable } from '../../../../src/saforum/evt/state.js'
import { type Programs, threePrograms } from '../../../support/coordination/fake-programs.js'
import { fakeCluster, quiesce, runUntil } from '../../../support/library/fake-cluster.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const ALL_FLAGS = SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER | SA_EVT_CHANNEL_CREATE

const bytes = (text: string) => new TextEncoder().encode(text)
const prefix = (text: string): SaEvtEventFilterT => ({ filterType: SA_EVT_PREFIX_FILTER, filter: bytes(text) })
const exact = (text: string): SaEvtEventFilterT => ({ filterType: SA_EVT_EXACT_FILTER, filter: bytes(text) })

const programs = () => threePrograms(cluster => evtStateOf(cluster).sync())

interface Publication {
  readonly patterns?: readonly string[]
  readonly priority?: number
  readonly retention?: bigint
}

/** One initialization of the service. Its methods throw error codes, unless they return them for a test. */
class User {
  readonly handle: bigint
  /** Subscription and event, as they came. */
  readonly got: (readonly [subscription: number, event: bigint])[]
  readonly #programs: Programs

  private constructor(ring: Programs, handle: bigint, got: User['got']) {
    this.#programs = ring
    this.handle = handle
    this.got = got
  }

  static async on(ring: Programs, cluster: Cluster): Promise<User> {
    const got: [number, bigint][] = []
    saUseCluster(cluster)
    const saEvtEventDeliverCallback = (subscription: number, event: bigint) => got.push([subscription, event])
    const { rc, evtHandle } = await ring.run(saEvtInitialize({ saEvtEventDeliverCallback }, VERSION))
    assert.equal(rc, SA_AIS_OK)
    return new User(ring, evtHandle!, got)
  }

  async open(name = 'channel', flags = ALL_FLAGS): Promise<bigint> {
    const { rc, channelHandle } = await this.#programs.run(saEvtChannelOpen(this.handle, name, flags))
    assert.equal(rc, SA_AIS_OK)
    return channelHandle!
  }

  /** Returns the result code. */
  async subscribe(channel: bigint, id: number, ...filters: SaEvtEventFilterT[]): Promise<number> {
    return (await this.#programs.run(saEvtEventSubscribe(channel, filters, id))).rc
  }

  async publish(channel: bigint, data: string, options: Publication = {}): Promise<bigint> {
    const { rc, eventId } = await this.#programs.run(publish(channel, data, options))
    assert.equal(rc, SA_AIS_OK)
    return eventId!
  }

  /** Returns the events since the last call: '1 data'. */
  async read(): Promise<string[]> {
    await quiesce(this.#programs.cpg)
    assert.equal((await saEvtDispatch(this.handle, SA_DISPATCH_ALL)).rc, SA_AIS_OK)
    return Promise.all(this.got.splice(0).map(async ([id, event]) => `${id} ${await dataOf(event)}`))
  }
}

async function publish(channel: bigint, data: string, { patterns, priority, retention }: Publication) {
  const { eventHandle } = await saEvtEventAllocate(channel)
  const set = await saEvtEventAttributesSet(eventHandle!, patterns?.map(bytes), priority ?? 3, retention ?? 0n)
  assert.equal(set.rc, SA_AIS_OK)
  const result = await saEvtEventPublish(eventHandle!, bytes(data))
  await saEvtEventFree(eventHandle!)
  return result
}

async function dataOf(event: bigint): Promise<string> {
  const { eventDataSize } = await saEvtEventDataGet(event)
  const data = new Uint8Array(eventDataSize!)
  assert.equal((await saEvtEventDataGet(event, data)).rc, SA_AIS_OK)
  return new TextDecoder().decode(data)
}

after(() => saUseCluster(undefined))

describe('the SA Forum event service', () => {
  it('supports API version B.1 (COM-1)', async () => {
    saUseCluster((await programs()).a)
    const codes: number[] = []
    for (const [releaseCode, majorVersion, minorVersion] of [
      ['B', 1, 1],
      ['A', 1, 1],
      ['B', 2, 1],
      ['B', 1, 255],
      ['C', 255, 255],
    ] as const) {
      const { rc, version } = await saEvtInitialize({}, { releaseCode, majorVersion, minorVersion })
      codes.push(rc)
      assert.deepEqual(version, VERSION)
    }
    assert.deepEqual(codes, [SA_AIS_OK, SA_AIS_ERR_VERSION, SA_AIS_ERR_VERSION, SA_AIS_OK, SA_AIS_ERR_VERSION])
    assert.equal((await saEvtInitialize({}, undefined)).rc, SA_AIS_ERR_INVALID_PARAM)
  })

  it('starts once clients on all nodes have initialized it, even if only one opens a channel', async () => {
    const ring = await threePrograms(async () => {})
    const users = [await User.on(ring, ring.a), await User.on(ring, ring.b), await User.on(ring, ring.c)]
    assert.ok((await users[0]!.open()) > 0n)
  })

  it('ends a blocking dispatch when it is finalized, and then returns BAD_HANDLE (COM-2)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    const { eventHandle } = await saEvtEventAllocate(channel)
    const dispatching = saEvtDispatch(user.handle, SA_DISPATCH_BLOCKING)
    assert.equal((await ring.run(saEvtFinalize(user.handle))).rc, SA_AIS_OK)
    assert.equal((await dispatching).rc, SA_AIS_OK)
    assert.equal((await saEvtFinalize(user.handle)).rc, SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await saEvtSelectionObjectGet(user.handle)).rc, SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await saEvtChannelClose(channel)).rc, SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await saEvtEventPublish(eventHandle!)).rc, SA_AIS_ERR_BAD_HANDLE)
  })
})

describe('SA Forum event subscriptions', () => {
  it('get the events that match their filters (EVT-1, EVT-9)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    await user.subscribe(channel, 1, prefix('a'), exact('b'))
    await user.subscribe(channel, 2, exact('c'))
    await user.publish(channel, 'one', { patterns: ['ax', 'b', 'c'] })
    await user.publish(channel, 'two', { patterns: ['c'] })
    await user.publish(channel, 'none', { patterns: ['ax'] })
    assert.deepEqual(await user.read(), ['1 one', '2 two'])
    const all = { filterType: SA_EVT_PASS_ALL_FILTER, filter: undefined as never } as const
    assert.equal(await user.subscribe(channel, 3, all), SA_AIS_OK)
    assert.equal(await user.subscribe(channel, 4, { ...all, filterType: SA_EVT_PREFIX_FILTER }), 7)
    await user.publish(channel, 'all', { patterns: ['x'] })
    assert.deepEqual(await user.read(), ['3 all'])
  })

  it('get an event once for each open handle of the channel (EVT-2)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const [first, second] = [await user.open(), await user.open()]
    assert.equal(await user.subscribe(first, 1), SA_AIS_OK)
    assert.equal(await user.subscribe(second, 1), SA_AIS_ERR_EXIST)
    assert.equal(await user.subscribe(second, 2), SA_AIS_OK)
    assert.equal(await user.subscribe(second, 3), SA_AIS_OK)
    await user.publish(first, 'x')
    assert.deepEqual(await user.read(), ['1 x', '2 x'])
  })

  it('get events of their own channel only (EVT-3)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const [one, other] = [await user.open('one'), await user.open('other')]
    await user.subscribe(one, 1, prefix('a'))
    assert.equal(await user.subscribe(other, 1, prefix('a')), SA_AIS_OK)
    await user.subscribe(other, 2, prefix('a'))
    await user.publish(one, 'x', { patterns: ['a'] })
    assert.deepEqual(await user.read(), ['1 x'])
  })

  it('leave their queued events to other matching subscriptions when they are removed', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    await user.subscribe(channel, 1)
    await user.subscribe(channel, 2, exact('a'))
    await user.publish(channel, 'x', { patterns: ['a'] })
    await user.publish(channel, 'y', { retention: SA_TIME_ONE_HOUR })
    await quiesce(ring.cpg)
    assert.equal((await saEvtEventUnsubscribe(channel, 1)).rc, SA_AIS_OK)
    assert.equal((await saEvtEventUnsubscribe(channel, 1)).rc, SA_AIS_ERR_NOT_EXIST)
    assert.deepEqual(await user.read(), ['2 x'])
    await user.publish(channel, 'z', { patterns: ['a'] })
    await quiesce(ring.cpg)
    const { selectionObject } = await saEvtSelectionObjectGet(user.handle)
    assert.equal(selectionObject!.pending, true)
    await saEvtEventUnsubscribe(channel, 2)
    assert.equal(selectionObject!.pending, false)
    // The event has not been read yet.
    await user.subscribe(channel, 3)
    assert.deepEqual(await user.read(), ['3 y'])
  })

  it('get the same events in the same order on all nodes, highest priority first (EVT-11)', async () => {
    const ring = await programs()
    const users = [await User.on(ring, ring.a), await User.on(ring, ring.b)]
    const channels = [await users[0]!.open(), await users[1]!.open()]
    for (const [place, user] of users.entries()) await user.subscribe(channels[place]!, 1)
    const read: string[][] = [[], []]
    const ids = new Set<bigint>()
    // In parts: a queue has room for 1000.
    for (let round = 0; round < 4; round++) {
      const publications = Array.from({ length: 500 }, (_, n) =>
        publish(channels[n % 2]!, `${round} ${n % 4} ${n}`, { priority: n % 4 }),
      )
      for (const { rc, eventId } of await ring.run(Promise.all(publications))) {
        assert.equal(rc, SA_AIS_OK)
        ids.add(eventId!)
      }
      for (const [place, user] of users.entries()) read[place]!.push(...(await user.read()))
    }
    assert.equal(ids.size, 2000)
    assert.equal(read[0]!.length, 2000)
    assert.deepEqual(read[0], read[1])
    const urgency = read[0]!.slice(0, 500).map(line => line.split(' ')[2])
    assert.deepEqual(urgency, urgency.toSorted())
  })

  it('queue as many events as the setting event.delivery_queue_size allows (spec: ais 5.6)', async t => {
    const ring = await programs()
    const keys = new Map([['event.delivery_queue_size', '20']])
    t.mock.method(ring.a.cmap, 'get', async (key: string) => keys.has(key) && { type: 'str', value: keys.get(key) })
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    await user.subscribe(channel, 1, exact('a'))
    await user.subscribe(channel, 2, exact(`${SA_EVT_LOST_EVENT}\0`))
    const publishing = [3, 3, 3, 3, 3, 0].flatMap(priority =>
      Array.from({ length: 5 }, () => publish(channel, `${priority}`, { priority, patterns: ['a'] })),
    )
    await ring.run(Promise.all(publishing))
    assert.deepEqual(await user.read(), ['2 ', ...Array(5).fill('1 0'), ...Array(15).fill('1 3')])
  })

  it('drop events for a slow client, and notify it of the loss once (EVT-10)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    await user.subscribe(channel, 7)
    const many = Array.from({ length: 1100 }, () => publish(channel, 'low', {}))
    await ring.run(Promise.all(many))
    for (let n = 0; n < 5; n++) await user.publish(channel, 'high', { priority: 1 })
    await saEvtDispatch(user.handle, SA_DISPATCH_ONE)
    const [[subscription, event]] = user.got.splice(0) as [[number, bigint]]
    const { eventId, patternArray, priority, publisherName } = await saEvtEventAttributesGet(event)
    assert.deepEqual([subscription, eventId, priority, publisherName], [7, SA_EVT_EVENTID_LOST, 0, 'EVENT_SERVICE'])
    assert.deepEqual(patternArray, [SA_EVT_LOST_EVENT_PATTERN])
    const rest = await user.read()
    assert.deepEqual(rest.slice(0, 6), [...Array(5).fill('7 high'), '7 low'])
    assert.equal(rest.length, 1000)
  })
})

describe('retained SA Forum events', () => {
  it('are delivered to clients that subscribe within the retention time (EVT-4)', async () => {
    const ring = await programs()
    const [user, other] = [await User.on(ring, ring.a), await User.on(ring, ring.b)]
    const [channel, elsewhere] = [await user.open(), await other.open()]
    await user.publish(channel, 'hour', { retention: SA_TIME_ONE_HOUR })
    await user.publish(channel, 'short', { retention: 20n * SA_TIME_ONE_MILLISECOND })
    await user.publish(channel, 'now')
    await pause(30)
    for (const [who, where] of [
      [user, channel],
      [other, elsewhere],
    ] as const) {
      await who.subscribe(where, 1)
      assert.deepEqual(await who.read(), ['1 hour'])
      await who.subscribe(where, 2)
      assert.deepEqual(await who.read(), [])
    }
  })

  it('are all delivered to a client that reads them, even those that did not fit in its queue', async () => {
    const ring = await programs()
    const [user, slow] = [await User.on(ring, ring.a), await User.on(ring, ring.b)]
    const channel = await user.open()
    const elsewhere = await slow.open()
    await slow.subscribe(elsewhere, 1)
    const texts = Array.from({ length: 2500 }, (_, n) => `${n}`)
    for (const text of texts) publish(channel, text, { retention: SA_TIME_ONE_HOUR })
    await quiesce(ring.cpg)
    await user.subscribe(channel, 1)
    const expected = texts.map(text => `1 ${text}`)
    assert.deepEqual(await user.read(), expected)
    const [notice, ...late] = await slow.read()
    assert.equal(notice, '1 ')
    assert.deepEqual(late.toSorted(), expected.toSorted())
  })

  it('are removed from the state of all nodes when their retention time has passed', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    const gone: bigint[] = []
    const state = evtStateOf(ring.b)
    const open = await ring.run(state.open('channel', false))
    state.use({
      ...open!,
      published: () => {},
      forgotten: event => gone.push(event.id),
      missed: () => {},
      ended: () => {},
    })
    const id = await user.publish(channel, 'x', { retention: 1n })
    const stays = await user.publish(channel, 'y', { retention: SA_TIME_END })
    while (gone.length === 0) {
      await pause(10)
      await quiesce(ring.cpg)
    }
    assert.deepEqual(gone, [id])
    const clear = async (event: bigint) => (await ring.run(saEvtEventRetentionTimeClear(channel, event))).rc
    assert.equal(await clear(id), SA_AIS_ERR_NOT_EXIST)
    assert.equal(await clear(stays), SA_AIS_OK)
  })

  it('can be cleared (EVT-5)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    await user.subscribe(channel, 1)
    const id = await user.publish(channel, 'x', { retention: SA_TIME_ONE_HOUR })
    assert.deepEqual(await user.read(), ['1 x'])
    await saEvtEventUnsubscribe(channel, 1)
    const clear = async (event: bigint) => (await ring.run(saEvtEventRetentionTimeClear(channel, event))).rc
    assert.equal(await clear(id), SA_AIS_OK)
    await user.subscribe(channel, 1)
    assert.deepEqual(await user.read(), [])
    assert.equal(await clear(id), SA_AIS_ERR_NOT_EXIST)
    assert.equal(await clear(5n), SA_AIS_ERR_INVALID_PARAM)
  })

  it('outlive the node that published them, which reuses no event id after a restart (EVT-12)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const old = await user.publish(await user.open(), 'old', { retention: SA_TIME_ONE_HOUR })
    ring.cpg.crash(ring.cpg.nodes.get(1)!)
    const again = fakeCluster(ring.cpg, 1).cluster
    ring.cpg.reconfigure([[1, 2, 3]])
    const next = await User.on(ring, again)
    const channel = await next.open('channel', ALL_FLAGS & ~SA_EVT_CHANNEL_CREATE)
    assert.ok((await next.publish(channel, 'new')) > old)
    await next.subscribe(channel, 1)
    assert.deepEqual(await next.read(), ['1 old'])
  })
})

describe('an SA Forum event channel', () => {
  it('serves only clients that already had it open after it is unlinked (EVT-6)', async () => {
    const ring = await programs()
    const [user, other] = [await User.on(ring, ring.a), await User.on(ring, ring.b)]
    const old = await user.open()
    await user.subscribe(old, 1)
    const unlink = async () => (await ring.run(saEvtChannelUnlink(user.handle, 'channel'))).rc
    assert.deepEqual([await unlink(), await unlink()], [SA_AIS_OK, SA_AIS_ERR_NOT_EXIST])
    const missing = await ring.run(saEvtChannelOpen(other.handle, 'channel', SA_EVT_CHANNEL_PUBLISHER))
    assert.equal(missing.rc, SA_AIS_ERR_NOT_EXIST)
    const next = await other.open()
    await other.subscribe(next, 2)
    await user.publish(old, 'old')
    await other.publish(next, 'new')
    assert.deepEqual([await user.read(), await other.read()], [['1 old'], ['2 new']])
    // They are two channels, whatever their names.
    assert.equal(await user.subscribe(await user.open(), 1), SA_AIS_OK)
  })

  it('can be opened asynchronously if the client has a callback', async () => {
    const ring = await programs()
    saUseCluster(ring.a)
    const seen: unknown[] = []
    const saEvtChannelOpenCallback = (...result: unknown[]) => seen.push(result)
    const { evtHandle } = await saEvtInitialize({ saEvtChannelOpenCallback }, VERSION)
    assert.equal((await saEvtChannelOpenAsync(evtHandle!, 5n, 'a', SA_EVT_CHANNEL_PUBLISHER)).rc, SA_AIS_OK)
    assert.equal((await saEvtChannelOpenAsync(evtHandle!, 6n, 'a', ALL_FLAGS)).rc, SA_AIS_OK)
    await quiesce(ring.cpg)
    await saEvtDispatch(evtHandle!, SA_DISPATCH_ALL)
    const [[, channel]] = seen.splice(1) as [[bigint, bigint]]
    assert.deepEqual(seen, [[5n, undefined, SA_AIS_ERR_NOT_EXIST]])
    assert.equal((await ring.run(saEvtEventSubscribe(channel, [], 1))).rc, SA_AIS_ERR_INIT)
    assert.equal((await ring.run(saEvtChannelClose(channel))).rc, SA_AIS_OK)
    const silent = await saEvtInitialize(undefined, VERSION)
    assert.equal((await saEvtChannelOpenAsync(silent.evtHandle!, 5n, 'a', ALL_FLAGS)).rc, SA_AIS_ERR_INIT)
  })

  it('rejects invalid calls', async () => {
    const ring = await programs()
    const { handle } = await User.on(ring, ring.a)
    const open = async (name: string, flags: number, timeout?: bigint) =>
      (await saEvtChannelOpen(handle, name, flags, timeout)).rc
    assert.equal(await open('a', 8), SA_AIS_ERR_BAD_FLAGS)
    assert.equal(await open('', ALL_FLAGS), SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open(null as never, ALL_FLAGS), SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open('é'.repeat(129), ALL_FLAGS), SA_AIS_ERR_NAME_TOO_LONG)
    assert.equal(await open('a', ALL_FLAGS, 0n), SA_AIS_ERR_TIMEOUT)
    assert.equal(await open('a', ALL_FLAGS, -1n), SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saEvtChannelOpen(0n, 'a', ALL_FLAGS)).rc, SA_AIS_ERR_BAD_HANDLE)
  })

  it('leaks no open handle after a timed-out open call, or after a finalize during a partition', async t => {
    const { mock } = t.mock.method(ChannelTable.prototype, 'apply')
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const opens = () => {
      const tables = new Set(mock.calls.map(call => call.this as ChannelTable))
      return [...tables].map(table => [1, 2].filter(n => table.hasOpen({ nodeId: 1, pid: process.pid }, n)))
    }
    // The ring does not work meanwhile.
    assert.equal((await saEvtChannelOpen(user.handle, 'a', ALL_FLAGS, 1n)).rc, SA_AIS_ERR_TIMEOUT)
    await quiesce(ring.cpg)
    assert.deepEqual(opens(), [[], [], []])
    await user.open()
    assert.deepEqual(opens(), [[2], [2], [2]])
    // No side has a majority, so the node is not declared gone.
    ring.cpg.reconfigure([[1], [2], [3]])
    await quiesce(ring.cpg)
    assert.equal((await ring.run(saEvtFinalize(user.handle))).rc, SA_AIS_OK)
    ring.cpg.reconfigure([[1, 2, 3]])
    await ring.run(evtStateOf(ring.b).sync())
    await quiesce(ring.cpg)
    assert.deepEqual(opens(), [[], [], []])
  })

  it('takes the same time to close regardless of how many channels are open', async t => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const opening = Array.from({ length: 50 }, (_, n) => saEvtChannelOpen(user.handle, `${n}`, ALL_FLAGS))
    const [first] = await ring.run(Promise.all(opening))
    const { mock } = t.mock.method(ChannelTable.prototype, 'hasOpen')
    assert.equal((await ring.run(saEvtChannelClose(first!.channelHandle!))).rc, SA_AIS_OK)
    assert.ok(mock.callCount() < 5, `${mock.callCount()} channels were looked at`)
  })

  it('fails to publish or subscribe, but can be closed, after the connection to its node is lost', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    const { eventHandle } = await saEvtEventAllocate(channel)
    const dispatching = saEvtDispatch(user.handle, SA_DISPATCH_BLOCKING)
    await ring.run(ring.a.close())
    assert.equal((await dispatching).rc, SA_AIS_ERR_LIBRARY)
    assert.equal((await ring.run(saEvtEventPublish(eventHandle!))).rc, SA_AIS_ERR_LIBRARY)
    assert.equal(await user.subscribe(channel, 1), SA_AIS_ERR_LIBRARY)
    assert.equal((await ring.run(saEvtChannelClose(channel))).rc, SA_AIS_OK)
    assert.equal((await ring.run(saEvtFinalize(user.handle))).rc, SA_AIS_OK)
  })
})

describe('an SA Forum event', () => {
  it('has no data to read if the client allocated it itself (EVT-7)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const { eventHandle } = await saEvtEventAllocate(await user.open())
    const get = async (data?: Uint8Array, size?: number) => (await saEvtEventDataGet(eventHandle!, data, size)).rc
    const buffer = new Uint8Array(9)
    assert.deepEqual(
      [
        await get(undefined, 0),
        await get(buffer, 0),
        await get(undefined, 9),
        await get(buffer, 9),
        await get(buffer, 1),
      ],
      [SA_AIS_ERR_NO_SPACE, SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_NO_SPACE, SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_BAD_HANDLE],
    )
    const attributes = await saEvtEventAttributesGet(eventHandle!)
    assert.deepEqual(attributes, {
      rc: SA_AIS_OK,
      patternArray: [],
      priority: 3,
      retentionTime: 0n,
      publisherName: '',
      publishTime: SA_TIME_UNKNOWN,
      eventId: SA_EVT_EVENTID_NONE,
    })
    assert.equal((await saEvtEventFree(eventHandle!)).rc, SA_AIS_OK)
    assert.equal((await saEvtEventFree(eventHandle!)).rc, SA_AIS_ERR_BAD_HANDLE)
  })

  it('handles null arguments as the C API does', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const { eventHandle } = await saEvtEventAllocate(await user.open())
    const event = eventHandle!
    const none = null as never
    assert.equal((await saEvtEventAttributesSet(event, [bytes('a')], 1, 0n, 'me')).rc, SA_AIS_OK)
    assert.equal((await saEvtEventAttributesSet(event, none, 2, 0n, none)).rc, SA_AIS_OK)
    const { patternArray, priority, publisherName } = await saEvtEventAttributesGet(event)
    assert.deepEqual([patternArray, priority, publisherName], [[bytes('a')], 2, 'me'])
    assert.equal((await saEvtEventAttributesGet(event, none)).rc, SA_AIS_OK)
    assert.equal((await saEvtEventDataGet(event, none, 0)).rc, SA_AIS_ERR_NO_SPACE)
    assert.equal((await saEvtEventDataGet(event, [] as never, 1)).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saEvtEventDataGet(event, new Uint8Array(1), -1)).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await ring.run(saEvtEventPublish(event, none))).rc, SA_AIS_OK)
    assert.equal((await saEvtInitialize({}, none)).rc, SA_AIS_ERR_INVALID_PARAM)
    const callbacks = { saEvtChannelOpenCallback: none, saEvtEventDeliverCallback: none }
    const { evtHandle } = await saEvtInitialize(callbacks, VERSION)
    assert.equal((await saEvtChannelOpenAsync(evtHandle!, 1n, 'a', ALL_FLAGS)).rc, SA_AIS_ERR_INIT)
    const { channelHandle } = await ring.run(saEvtChannelOpen(evtHandle!, 'a', ALL_FLAGS))
    assert.equal(await user.subscribe(channelHandle!, 1), SA_AIS_ERR_INIT)
  })

  it("copies its patterns to the client's buffers, and reports buffers that are too small (spec: ais 5.2)", async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const { eventHandle } = await saEvtEventAllocate(await user.open())
    const patterns = ['one', 'three'].map(pattern => Buffer.from(pattern))
    await saEvtEventAttributesSet(eventHandle!, patterns, 1, 0n)
    // The caller owns these buffers, and may overwrite them.
    for (const pattern of patterns) pattern.fill(0)
    const get = async (...sizes: number[]) => {
      const room = sizes.map(size => new Uint8Array(size))
      const { rc, patternArray, priority } = await saEvtEventAttributesGet(eventHandle!, room)
      assert.deepEqual([patternArray, priority], [[bytes('one'), bytes('three')], 1])
      return [rc, ...room.map(pattern => new TextDecoder().decode(pattern))]
    }
    assert.deepEqual(await get(3, 6), [SA_AIS_OK, 'one', 'three\0'])
    assert.deepEqual(await get(3, 4), [SA_AIS_ERR_NO_SPACE, 'one', 'thre'])
    assert.deepEqual(await get(3), [SA_AIS_ERR_NO_SPACE, 'one'])
    assert.equal((await saEvtEventAttributesGet(eventHandle!, [1] as never)).rc, SA_AIS_ERR_INVALID_PARAM)
  })

  it('has size limits, and can be published only on a channel opened for publishing (EVT-8)', async () => {
    const ring = await programs()
    const user = await User.on(ring, ring.a)
    const channel = await user.open()
    const reader = await user.open('channel', SA_EVT_CHANNEL_SUBSCRIBER)
    const [own, others] = [await saEvtEventAllocate(channel), await saEvtEventAllocate(reader)]
    const send = async (event: bigint, size: number) =>
      (await ring.run(saEvtEventPublish(event, new Uint8Array(size)))).rc
    assert.equal(await send(own.eventHandle!, 65_537), SA_AIS_ERR_TOO_BIG)
    assert.equal(await send(own.eventHandle!, 65_536), SA_AIS_OK)
    assert.equal(await send(others.eventHandle!, 1), SA_AIS_ERR_ACCESS)
    const set = async (event: bigint, priority: number, patterns: readonly Uint8Array[] = []) =>
      (await saEvtEventAttributesSet(event, patterns, priority, 0n, 'me')).rc
    assert.equal(await set(own.eventHandle!, 4), SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await set(own.eventHandle!, 3, [new Uint8Array(1025)]), SA_AIS_ERR_TOO_BIG)
    assert.equal(await set(own.eventHandle!, 3, Array(65).fill(bytes('a'))), SA_AIS_ERR_TOO_BIG)
    assert.equal(await set(own.eventHandle!, 2, [bytes('a')]), SA_AIS_OK)
    await user.subscribe(reader, 1)
    assert.equal(await user.subscribe(await user.open('channel', SA_EVT_CHANNEL_PUBLISHER), 2), SA_AIS_ERR_ACCESS)
    const { eventId } = await ring.run(saEvtEventPublish(own.eventHandle!, bytes('data')))
    await saEvtDispatch(user.handle, SA_DISPATCH_ALL)
    const event = user.got[0]![1]
    assert.equal(await set(event, 3), SA_AIS_ERR_ACCESS)
    const { publishTime, ...attributes } = await saEvtEventAttributesGet(event)
    assert.deepEqual(attributes, {
      rc: SA_AIS_OK,
      patternArray: [bytes('a')],
      priority: 2,
      retentionTime: 0n,
      publisherName: 'me',
      eventId,
    })
    assert.ok(Math.abs(Number(publishTime! / SA_TIME_ONE_MILLISECOND) - Date.now()) < 60_000)
    const part = async (size: number) => (await ring.run(saEvtEventPublish(own.eventHandle!, bytes('data'), size))).rc
    assert.deepEqual([await part(5), await part(3)], [SA_AIS_ERR_INVALID_PARAM, SA_AIS_OK])
    assert.deepEqual((await user.read()).at(-1), '1 dat')
    const short = new Uint8Array(2)
    assert.deepEqual(await saEvtEventDataGet(event, short), { rc: SA_AIS_ERR_NO_SPACE, eventDataSize: 4 })
    assert.deepEqual(short, bytes('da'))
  })
})

describe('the SA Forum event service on a partitioned node', () => {
  it('makes no changes, and has its channels and retained events again after the node rejoins', async () => {
    const ring = await programs()
    const [user, other] = [await User.on(ring, ring.a), await User.on(ring, ring.b)]
    const [channel, elsewhere] = [await user.open(), await other.open()]
    const nameless = await user.open('nameless')
    await user.subscribe(channel, 1)
    await user.subscribe(nameless, 2)
    await ring.run(saEvtChannelUnlink(user.handle, 'nameless'))
    ring.cpg.reconfigure([[1], [2, 3]])
    await quiesce(ring.cpg)
    const refused = await ring.run(
      Promise.all([
        publish(channel, 'x', {}),
        saEvtChannelOpen(user.handle, 'channel', ALL_FLAGS),
        saEvtChannelUnlink(user.handle, 'channel'),
        saEvtEventSubscribe(channel, [], 5),
      ]),
    )
    for (const { rc } of refused) assert.equal(rc, SA_AIS_ERR_TRY_AGAIN)
    const closed = await User.on(ring, ring.a)
    assert.equal((await ring.run(saEvtFinalize(closed.handle))).rc, SA_AIS_OK)
    await other.publish(elsewhere, 'live')
    await other.publish(elsewhere, 'retained', { retention: SA_TIME_ONE_HOUR })
    ring.cpg.reconfigure([[1, 2, 3]])
    await ring.run(evtStateOf(ring.a).sync())
    assert.deepEqual(await user.read(), ['1 ', '2 ', '1 retained'])
    await user.publish(channel, 'after')
    await user.publish(nameless, 'private')
    assert.deepEqual(await user.read(), ['1 after', '2 private'])
  })

  it('gives its subscribers one loss notice, and only if events are lost', async () => {
    const ring = await programs()
    const [user, other] = [await User.on(ring, ring.a), await User.on(ring, ring.b)]
    const [channel, idle, elsewhere] = [await user.open(), await user.open('idle'), await other.open()]
    await user.subscribe(channel, 1, exact('p'))
    const partitioned = async (meanwhile: () => Promise<unknown>) => {
      ring.cpg.reconfigure([[1], [2, 3]])
      await quiesce(ring.cpg)
      await meanwhile()
      ring.cpg.reconfigure([[1, 2, 3]])
      await runUntil(ring.cpg, () => evtStateOf(ring.a).isAvailable() === true)
      await ring.run(evtStateOf(ring.a).sync())
    }
    await partitioned(() => other.open('new'))
    await partitioned(() => other.publish(elsewhere, 'kept', { patterns: ['p'], retention: SA_TIME_END }))
    assert.deepEqual(await user.read(), ['1 kept'])
    for (const data of ['a', 'b']) await partitioned(() => other.publish(elsewhere, data, { patterns: ['p'] }))
    await user.subscribe(idle, 2)
    await saEvtDispatch(user.handle, SA_DISPATCH_ALL)
    const ids = user.got.map(async ([id, event]) => [id, (await saEvtEventAttributesGet(event)).eventId])
    assert.deepEqual(await Promise.all(ids), [[1, SA_EVT_EVENTID_LOST]])
  })
})
