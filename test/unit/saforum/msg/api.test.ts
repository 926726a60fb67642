import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import * as ais from '../../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import * as msg from '../../../../src/saforum/msg/api.js'
import { msgStateOf } from '../../../../src/saforum/msg/replica.js'
import { MsgTable } from '../../../../src/saforum/msg/state.js'
import { hosted, type Programs, threePrograms } from '../../../support/coordination/fake-programs.js'
import { fakeCluster, quiesce, turn } from '../../../support/library/fake-cluster.js'
import { randomFrom } from '../../../support/testbed/faults.js'

const VERSION = { releaseCode: 'B', majorVersion: 3, minorVersion: 1 }
const MS = ais.SA_TIME_ONE_MILLISECOND
const { SA_AIS_OK: OK } = ais

const QUEUE: msg.SaMsgQueueCreationAttributesT = {
  creationFlags: 0,
  size: [100, 100, 100, 100],
  retentionTime: ais.SA_TIME_ONE_HOUR,
}

const text = (data: Uint8Array | undefined) => (data === undefined ? undefined : new TextDecoder().decode(data))
const message = (words: string, priority = 0): msg.SaMsgMessageT => ({
  type: 1,
  version: 2,
  priority,
  data: new TextEncoder().encode(words),
})

/** A program with its own initialization, on one of the nodes. */
class Program {
  readonly told: string[] = []
  readonly run: Programs['run']
  handle = 0n

  constructor({ run }: Programs) {
    this.run = run
  }

  async start(cluster: Cluster): Promise<this> {
    saUseCluster(cluster)
    const { rc, msgHandle } = await this.run(
      msg.saMsgInitialize(
        {
          saMsgQueueOpenCallback: (invocation, handle, error) =>
            this.told.push(`open ${invocation} ${handle === undefined ? 'nothing' : 'queue'} ${error}`),
          saMsgQueueGroupTrackCallback: (name, { notification }, numberOfMembers, error) => {
            const items = notification.map(({ member: { queueName }, change }) => `${queueName}${change}`)
            this.told.push(`${name} ${items.join(' ')} of ${numberOfMembers} ${error}`)
          },
          saMsgMessageDeliveredCallback: (invocation, error) => this.told.push(`delivered ${invocation} ${error}`),
          saMsgMessageReceivedCallback: () => this.told.push('received'),
          saMsgCapacityStatusCallback: (name, priority, status) => this.told.push(`${name} ${priority} is ${status}`),
        },
        VERSION,
      ),
    )
    saUseCluster(undefined)
    assert.equal(rc, OK)
    this.handle = msgHandle!
    return this
  }

  /** Returns the callbacks since the last call. */
  async hear(): Promise<readonly string[]> {
    await msg.saMsgDispatch(this.handle, ais.SA_DISPATCH_ALL)
    return this.told.splice(0)
  }

  async open(name: string, attributes: Partial<msg.SaMsgQueueCreationAttributesT> = {}, flags = 0): Promise<bigint> {
    const whole = { ...QUEUE, ...attributes }
    const { rc, queueHandle } = await this.run(
      msg.saMsgQueueOpen(this.handle, name, whole, msg.SA_MSG_QUEUE_CREATE | flags),
    )
    assert.equal(rc, OK, name)
    return queueHandle!
  }

  async reopen(name: string) {
    return (await this.run(msg.saMsgQueueOpen(this.handle, name, undefined, 0))).rc
  }

  async send(destination: string, words: string, priority = 0) {
    return (await this.run(msg.saMsgMessageSend(this.handle, destination, message(words, priority)))).rc
  }

  /** Returns the text of the next message, or an error code. */
  async get(queue: bigint, timeout = 0n) {
    const { rc, message } = await this.run(msg.saMsgMessageGet(queue, timeout))
    return text(message?.data) ?? rc
  }

  async group(name: string, policy: msg.SaMsgQueueGroupPolicyT, members: readonly string[]): Promise<void> {
    assert.equal((await this.run(msg.saMsgQueueGroupCreate(this.handle, name, policy))).rc, OK)
    for (const queue of members) {
      assert.equal((await this.run(msg.saMsgQueueGroupInsert(this.handle, name, queue))).rc, OK)
    }
  }
}

/** One program on each of three nodes. */
async function start() {
  const programs = await threePrograms(cluster => hosted(cluster, 'sa messages'))
  const on = (cluster: Cluster) => new Program(programs).start(cluster)
  const [a, b, c] = [await on(programs.a), await on(programs.b), await on(programs.c)]
  return { programs, cpg: programs.cpg, run: programs.run, on, a, b, c }
}

describe('SA Forum message queues', () => {
  it('deliver messages in order, and confirm the delivery (MSG-1)', async () => {
    const { a, run } = await start()
    const queue = await a.open('queue')
    const opening = msg.saMsgQueueOpenAsync(a.handle, 7n, 'other', QUEUE, msg.SA_MSG_QUEUE_CREATE)
    assert.equal((await run(opening)).rc, OK)
    const { SA_MSG_QUEUE_GROUP_ROUND_ROBIN: policy } = msg
    const create = () => run(msg.saMsgQueueGroupCreate(a.handle, 'group', policy))
    assert.deepEqual([(await create()).rc, (await create()).rc], [OK, ais.SA_AIS_ERR_EXIST])
    assert.equal((await run(msg.saMsgQueueGroupInsert(a.handle, 'group', 'queue'))).rc, OK)
    for (const words of ['1', '2', '3']) assert.equal(await a.send(words === '3' ? 'group' : 'queue', words), OK)
    for (const [invocation, destination] of [[8n, 'queue'] as const, [9n, 'group'] as const]) {
      const ack = msg.SA_MSG_MESSAGE_DELIVERED_ACK
      const sending = msg.saMsgMessageSendAsync(a.handle, invocation, destination, message(`${invocation}`), ack)
      assert.equal((await run(sending)).rc, OK)
    }
    const got = [await a.get(queue, 1000n * MS), await a.get(queue), await a.get(queue), await a.get(queue)]
    assert.deepEqual(got, ['1', '2', '3', '8'])
    assert.deepEqual(await a.hear(), ['open 7 queue 1', 'delivered 8 1', 'delivered 9 1'])
    assert.equal((await run(msg.saMsgQueueGroupRemove(a.handle, 'group', 'queue'))).rc, OK)
    assert.equal((await run(msg.saMsgQueueGroupDelete(a.handle, 'group'))).rc, OK)
    assert.equal((await run(msg.saMsgQueueClose(queue))).rc, OK)
    assert.equal((await run(msg.saMsgQueueClose(queue))).rc, ais.SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await run(msg.saMsgFinalize(a.handle))).rc, OK)
  })

  it('can be open in only one client at a time (MSG-3)', async () => {
    const { a, b, run } = await start()
    const queue = await a.open('queue')
    assert.equal(await b.reopen('queue'), ais.SA_AIS_ERR_BUSY)
    await run(msg.saMsgQueueClose(queue))
    assert.equal(await b.reopen('queue'), OK)
    assert.equal(await a.reopen('queue'), ais.SA_AIS_ERR_BUSY)
    await run(msg.saMsgFinalize(b.handle))
    assert.equal(await a.reopen('queue'), OK)
  })

  it('accept a message only if it fits the capacity of its priority (MSG-4)', async () => {
    const { a } = await start()
    await a.open('short', { size: [1] })
    assert.deepEqual([await a.send('short', 'x', 1), await a.send('short', 'x')], [ais.SA_AIS_ERR_QUEUE_FULL, OK])
    await a.open('queue', { size: [100, 0, 100, 100] })
    const sixty = 'x'.repeat(60)
    assert.equal(await a.send('queue', 'x', 1), ais.SA_AIS_ERR_QUEUE_FULL)
    assert.deepEqual([await a.send('queue', sixty), await a.send('queue', sixty)], [OK, ais.SA_AIS_ERR_QUEUE_FULL])
  })

  it('deliver messages of higher priority first (MSG-5)', async () => {
    const { a, b } = await start()
    const queue = await a.open('queue')
    for (const [n, priority] of [3, 0, 2, 0].entries()) await b.send('queue', `${n}`, priority)
    assert.deepEqual([await a.get(queue), await a.get(queue), await a.get(queue), await a.get(queue)], [...'1320'])
  })

  it('show their current state on all nodes, even on a lagging one', async () => {
    const { a, c, programs, run } = await start()
    await a.open('queue')
    const sending = msg.saMsgMessageSend(a.handle, 'queue', message('x'))
    assert.equal((await programs.runWithout(3, sending)).rc, OK)
    const { queueStatus } = await run(msg.saMsgQueueStatusGet(c.handle, 'queue'))
    assert.equal(queueStatus!.saMsgQueueUsage[0]!.numberOfMessages, 1)
    const creating = msg.saMsgQueueGroupCreate(a.handle, 'group', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN)
    assert.equal((await programs.runWithout(3, creating)).rc, OK)
    assert.equal((await run(msg.saMsgQueueGroupTrack(c.handle, 'group', ais.SA_TRACK_CHANGES))).rc, OK)
  })

  it('are kept with their messages for the retention time (MSG-6)', async () => {
    const { a, b, cpg, run } = await start()
    const first = await a.open('queue')
    await b.send('queue', 'kept')
    await run(msg.saMsgQueueClose(first))
    const { queueStatus } = await run(msg.saMsgQueueStatusGet(b.handle, 'queue'))
    assert.ok(queueStatus!.closeTime > 0n && queueStatus!.retentionTime === ais.SA_TIME_ONE_HOUR)
    const { queueHandle } = await run(msg.saMsgQueueOpen(b.handle, 'queue', undefined, 0))
    assert.equal(await b.get(queueHandle!), 'kept')
    assert.equal((await run(msg.saMsgQueueRetentionTimeSet(queueHandle!, 100n * MS))).rc, OK)
    const closed = performance.now()
    await run(msg.saMsgQueueClose(queueHandle!))
    while ((await run(msg.saMsgQueueStatusGet(a.handle, 'queue'))).rc === OK) await turn(cpg)
    assert.ok(performance.now() - closed >= 100)
    assert.equal(await a.reopen('queue'), ais.SA_AIS_ERR_NOT_EXIST)
  })

  it('let a client cancel a blocking receive (MSG-7)', async () => {
    const { a, cpg, run } = await start()
    const queue = await a.open('queue')
    const waiting = msg.saMsgMessageGet(queue)
    await quiesce(cpg)
    assert.equal((await run(msg.saMsgMessageCancel(queue))).rc, OK)
    assert.equal((await run(waiting)).rc, ais.SA_AIS_ERR_INTERRUPT)
    const began = performance.now()
    assert.equal(await a.get(queue, 50n * MS), ais.SA_AIS_ERR_TIMEOUT)
    assert.ok(performance.now() - began >= 50)
    assert.equal((await run(msg.saMsgMessageCancel(queue))).rc, ais.SA_AIS_ERR_NOT_EXIST)
    const last = msg.saMsgMessageGet(queue)
    await quiesce(cpg)
    await run(msg.saMsgQueueClose(queue))
    assert.equal((await run(last)).rc, ais.SA_AIS_ERR_INTERRUPT)
    const getting = msg.saMsgMessageGet(await a.open('another'))
    await quiesce(cpg)
    const asking = msg.saMsgMessageSendReceive(a.handle, 'queue', message('?'))
    await quiesce(cpg)
    assert.equal((await run(msg.saMsgFinalize(a.handle))).rc, OK)
    assert.deepEqual([(await run(getting)).rc, (await run(asking)).rc], [16, ais.SA_AIS_ERR_TIMEOUT])
  })

  it('return TIMEOUT, meaning an unknown result, for a message or reply in flight when the client finalizes', async () => {
    const { a, b, cpg, run } = await start()
    const queue = await a.open('queue')
    msg.saMsgMessageSendReceive(b.handle, 'queue', message('?'))
    await quiesce(cpg)
    const { senderId } = await run(msg.saMsgMessageGet(queue))
    const calls = [
      msg.saMsgMessageSend(a.handle, 'queue', message('x')),
      msg.saMsgMessageReply(a.handle, message('!'), senderId!),
    ]
    await run(msg.saMsgFinalize(a.handle))
    for (const call of calls) assert.equal((await run(call)).rc, ais.SA_AIS_ERR_TIMEOUT)
    await run(msg.saMsgFinalize(b.handle))
  })

  it('cancel their own queued callbacks when they are closed', async () => {
    const { a, run } = await start()
    const closed = await a.open('closed', {}, msg.SA_MSG_QUEUE_RECEIVE_CALLBACK)
    const kept = await a.open('kept', {}, msg.SA_MSG_QUEUE_RECEIVE_CALLBACK)
    for (const name of ['closed', 'kept', 'closed']) await a.send(name, 'x')
    await run(msg.saMsgQueueClose(closed))
    assert.deepEqual(await a.hear(), ['received'])
    await a.send('kept', 'x')
    await run(msg.saMsgQueueClose(kept))
    assert.equal((await msg.saMsgSelectionObjectGet(a.handle)).selectionObject!.pending, false)
  })

  it('deliver only the specified number of bytes of a buffer, with all message fields (spec: ais 6.1)', async () => {
    const { a, b, run } = await start()
    const queue = await a.open('queue')
    const sent = { ...message('12345', 2), senderName: 'b' }
    const send = async (size: number) => (await run(msg.saMsgMessageSend(b.handle, 'queue', { ...sent, size }))).rc
    assert.deepEqual([await send(6), await send(3)], [ais.SA_AIS_ERR_INVALID_PARAM, OK])
    const { message: got } = await run(msg.saMsgMessageGet(queue, 0n))
    assert.deepEqual(got, { ...sent, size: 3, data: sent.data.subarray(0, 3) })
  })

  it('deliver a queued message even if the timeout is shorter than a round trip', async () => {
    const { a, b, cpg, run } = await start()
    const queue = await a.open('queue')
    await b.send('queue', 'x')
    const getting = msg.saMsgMessageGet(queue, MS)
    await pause(10)
    assert.equal(text((await run(getting)).message?.data), 'x')
    await quiesce(cpg)
    assert.equal(await a.get(queue), ais.SA_AIS_ERR_TIMEOUT)
  })

  it('deliver the contents that a buffer had when it was sent', async () => {
    const { a, b, cpg, run } = await start()
    const queue = await b.open('queue')
    // A Buffer has a `slice` of its own.
    const buffered = (words: string) => ({ ...message(words), data: Buffer.from(words) })
    const [first, second] = [buffered('first'), buffered('second')]
    const sending = msg.saMsgMessageSend(a.handle, 'queue', first)
    first.data.fill(0)
    assert.equal((await run(sending)).rc, OK)
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    assert.equal((await msg.saMsgMessageSendAsync(a.handle, 1n, 'queue', second, 0)).rc, OK)
    second.data.fill(0)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.deepEqual([await b.get(queue), await b.get(queue)], ['first', 'second'])
  })

  it('deliver replies to the waiting sender (MSG-8)', async () => {
    const { a, b, run } = await start()
    const queue = await b.open('queue')
    const ask = async (bufferSize?: number) => {
      const asking = msg.saMsgMessageSendReceive(a.handle, 'queue', message('how?'), ais.SA_TIME_MAX, bufferSize)
      const { senderId } = await run(msg.saMsgMessageGet(queue))
      const reply = async (words: string) => (await run(msg.saMsgMessageReply(b.handle, message(words), senderId!))).rc
      return { asking, reply }
    }
    const { asking, reply } = await ask()
    assert.equal(await reply('so'), OK)
    const { rc, receiveMessage, replySendTime } = await run(asking)
    assert.deepEqual([rc, text(receiveMessage!.data)], [OK, 'so'])
    assert.ok(replySendTime! > 0n)
    assert.equal(await reply('again'), ais.SA_AIS_ERR_NOT_EXIST)
    const small = await ask(4)
    assert.equal(await small.reply('too long'), ais.SA_AIS_ERR_NO_SPACE)
    assert.deepEqual(await run(small.asking), { rc: ais.SA_AIS_ERR_NO_SPACE, size: 8 })
    const late = msg.saMsgMessageSendReceive(a.handle, 'queue', message('?'), 20n * MS)
    assert.equal((await run(late)).rc, ais.SA_AIS_ERR_TIMEOUT)
    const { senderId } = await run(msg.saMsgMessageGet(queue))
    const { rc: tooLate } = await run(msg.saMsgMessageReply(b.handle, message('!'), senderId!))
    assert.equal(tooLate, ais.SA_AIS_ERR_NOT_EXIST)
  })

  it('lose nothing when a node restarts without its state (MSG-12)', async () => {
    const { a, b, c, cpg, run, on } = await start()
    await b.open('queue')
    for (const words of ['1', '2']) await c.send('queue', words)
    await a.open('of the dead')
    cpg.crash(cpg.nodes.get(1)!)
    cpg.reconfigure([[2, 3]])
    // The eviction of the dead node runs on real timers, for which `quiesce` does not wait.
    let rc = await b.reopen('of the dead')
    while (rc === ais.SA_AIS_ERR_BUSY) rc = await run(pause(5)).then(() => b.reopen('of the dead'))
    assert.equal(rc, OK)
    const { cluster } = fakeCluster(cpg, 1)
    cpg.reconfigure([[1, 2, 3]])
    const young = await on(cluster)
    assert.equal(await young.send('queue', '3'), OK)
    const { queueStatus } = await run(msg.saMsgQueueStatusGet(young.handle, 'queue'))
    assert.deepEqual(queueStatus!.saMsgQueueUsage[0], { queueSize: 100, queueUsed: 3, numberOfMessages: 3 })
  })

  it("keep a message queued if it is too large for the receiver's buffer (MSG-13)", async () => {
    const { a, run } = await start()
    const queue = await a.open('queue')
    await a.send('queue', '0123456789')
    assert.deepEqual(await run(msg.saMsgMessageGet(queue, 0n, 4)), { rc: ais.SA_AIS_ERR_NO_SPACE, size: 10 })
    assert.equal(await a.get(queue), '0123456789')
  })

  it('notify their client of each message that arrives while no receive call is waiting', async () => {
    const { a, b, cpg, run } = await start()
    const queue = await a.open('queue', {}, msg.SA_MSG_QUEUE_RECEIVE_CALLBACK)
    const waiting = msg.saMsgMessageGet(queue)
    await quiesce(cpg)
    for (const words of ['1', '2', '3']) await b.send('queue', words)
    await run(waiting)
    assert.deepEqual(await a.hear(), ['received', 'received'])
  })

  it('have a cost per message that does not grow with the number of open queues', async t => {
    const { a, b } = await start()
    for (let n = 0; n < 50; n++) await a.open(`${n}`)
    const looked = t.mock.method(MsgTable.prototype, 'queueById').mock
    await b.send('7', 'x')
    assert.ok(looked.callCount() < 10, `${looked.callCount()}`)
  })

  it('report when they become full, and when they have room again', async () => {
    const { a, b, run } = await start()
    const queue = await a.open('queue')
    const thresholds = { capacityReached: [50, 100, 100, 100], capacityAvailable: [10, 0, 0, 0] }
    assert.equal((await run(msg.saMsgQueueCapacityThresholdsSet(queue, thresholds))).rc, OK)
    assert.deepEqual(await run(msg.saMsgQueueCapacityThresholdsGet(queue)), { rc: OK, thresholds })
    const wrong = { ...thresholds, capacityReached: [101, 0, 0, 0] }
    const { rc } = await run(msg.saMsgQueueCapacityThresholdsSet(queue, wrong))
    assert.equal(rc, ais.SA_AIS_ERR_INVALID_PARAM)
    await a.group('group', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN, ['queue'])
    await a.send('queue', 'x'.repeat(50))
    await a.get(queue)
    const expected = [1, 3, 2, 4].map((status, n) => `${n % 2 === 0 ? 'queue' : 'group'} 0 is ${status}`)
    assert.deepEqual(await b.hear(), expected)
  })
})

describe('an SA Forum message queue that was full', () => {
  it('causes no stale notification for a new queue of the same name', async () => {
    const { a, c, cpg, run } = await start()
    const full = await a.open('queue', { size: [1, 0, 0, 0], retentionTime: 0n })
    await a.send('queue', 'x')
    await run(msg.saMsgQueueClose(full))
    await a.open('queue')
    assert.deepEqual(await c.hear(), ['queue 0 is 1'])
    cpg.reconfigure([[1, 2], [3]])
    await a.send('queue', 'y')
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.deepEqual(await c.hear(), [])
  })
})

describe('SA Forum queue groups', () => {
  it('deliver round-robin, and notify trackers (MSG-2)', async () => {
    const { a, run } = await start()
    const queues = new Map<string, bigint>()
    for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) queues.set(name, await a.open(name))
    await a.group('one', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN, ['a', 'b', 'c'])
    await a.group('two', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN, ['d', 'e', 'f'])
    const track = async (name: string, flags: number, buffer?: { numberOfItems?: number }) =>
      run(msg.saMsgQueueGroupTrack(a.handle, name, flags, buffer))
    assert.equal((await track('one', ais.SA_TRACK_CHANGES_ONLY)).rc, OK)
    assert.equal((await track('two', ais.SA_TRACK_CHANGES | ais.SA_TRACK_CURRENT)).rc, OK)
    for (const words of ['1', '2', '3']) await a.send('one', words)
    for (const name of ['a', 'b', 'c']) assert.notEqual(await a.get(queues.get(name)!), ais.SA_AIS_ERR_TIMEOUT)
    await run(msg.saMsgQueueGroupRemove(a.handle, 'one', 'a'))
    await run(msg.saMsgQueueGroupRemove(a.handle, 'two', 'd'))
    for (const words of ['4', '5']) await a.send('one', words)
    assert.deepEqual([await a.get(queues.get('b')!), await a.get(queues.get('c')!)], ['4', '5'])
    const { rc } = await run(msg.saMsgQueueGroupInsert(a.handle, 'one', 'b'))
    assert.equal(rc, ais.SA_AIS_ERR_EXIST)
    assert.deepEqual(await a.hear(), ['two d1 e1 f1 of 3 1', 'one a3 of 2 1', 'two e1 f1 d3 of 2 1'])
    const { notificationBuffer, ...short } = await track('two', ais.SA_TRACK_CURRENT, { numberOfItems: 1 })
    assert.deepEqual([short.rc, notificationBuffer!.numberOfItems], [ais.SA_AIS_ERR_NO_SPACE, 2])
    assert.equal((await run(msg.saMsgQueueGroupTrackStop(a.handle, 'one'))).rc, OK)
    assert.equal((await run(msg.saMsgQueueGroupTrackStop(a.handle, 'one'))).rc, ais.SA_AIS_ERR_NOT_EXIST)
    for (const flags of [0, 8, ais.SA_TRACK_CHANGES | ais.SA_TRACK_CHANGES_ONLY]) {
      assert.equal((await track('two', flags)).rc, ais.SA_AIS_ERR_BAD_FLAGS)
    }
  })

  it('broadcast a message to all members (MSG-9)', async () => {
    const { a, b, run } = await start()
    const queues = [await a.open('a'), await b.open('b')] as const
    await a.group('all', msg.SA_MSG_QUEUE_GROUP_BROADCAST, ['a', 'b'])
    assert.equal(await a.send('all', 'news'), OK)
    assert.deepEqual([await a.get(queues[0]), await b.get(queues[1])], ['news', 'news'])
    const { rc } = await run(msg.saMsgMessageSendReceive(a.handle, 'all', message('?')))
    assert.equal(rc, ais.SA_AIS_ERR_INVALID_PARAM)
  })

  it("deliver to the emptiest member queue on the sender's node (MSG-10)", async () => {
    const { a, b } = await start()
    const queues = [await a.open('a'), await a.open('b')] as const
    const far = await b.open('far', { size: [1000, 0, 0, 0] })
    await a.group('best', msg.SA_MSG_QUEUE_GROUP_LOCAL_BEST_QUEUE, ['far', 'a', 'b'])
    for (const words of ['1', '22', '333', '4444']) assert.equal(await a.send('best', words), OK)
    assert.deepEqual([await a.get(queues[0]), await a.get(queues[0])], ['1', '333'])
    assert.deepEqual([await a.get(queues[1]), await a.get(queues[1])], ['22', '4444'])
    assert.equal(await b.get(far), ais.SA_AIS_ERR_TIMEOUT)
  })

  it('notify clients on other nodes of membership changes (MSG-11)', async () => {
    const { a, b, cpg, run } = await start()
    const queue = await a.open('x')
    await a.open('y')
    await a.group('group', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN, [])
    await run(msg.saMsgQueueGroupTrack(b.handle, 'group', ais.SA_TRACK_CHANGES_ONLY))
    for (const name of ['x', 'y']) await run(msg.saMsgQueueGroupInsert(a.handle, 'group', name))
    await run(msg.saMsgQueueClose(queue))
    await run(msg.saMsgQueueGroupRemove(a.handle, 'group', 'x'))
    await run(msg.saMsgQueueGroupDelete(a.handle, 'group'))
    await quiesce(cpg)
    const changes = ['x2 of 1', 'y2 of 2', 'x4 of 2', 'x3 of 1', 'y3 of 0']
    assert.deepEqual(await b.hear(), [
      ...changes.map(words => `group ${words} 1`),
      `group  of 0 ${ais.SA_AIS_ERR_NOT_EXIST}`,
    ])
    assert.equal((await run(msg.saMsgQueueGroupTrackStop(b.handle, 'group'))).rc, ais.SA_AIS_ERR_NOT_EXIST)
  })

  it('report only NOT_EXIST to a tracking client when an empty group is deleted', async () => {
    const { a, run } = await start()
    await a.group('group', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN, [])
    await run(msg.saMsgQueueGroupTrack(a.handle, 'group', ais.SA_TRACK_CHANGES))
    await run(msg.saMsgQueueGroupDelete(a.handle, 'group'))
    assert.deepEqual(await a.hear(), [`group  of 0 ${ais.SA_AIS_ERR_NOT_EXIST}`])
  })
})

describe('the SA Forum message service on a partitioned node', () => {
  it('changes nothing, and has the same queues as the others after the node rejoins', async () => {
    const { a, b, c, cpg, run } = await start()
    const [lost, kept] = [await a.open('lost'), await b.open('kept')]
    await a.send('lost', 'early')
    assert.equal(await a.get(lost), 'early')
    const waiting = msg.saMsgMessageGet(lost)
    await quiesce(cpg)
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    assert.equal(await a.send('kept', 'never'), ais.SA_AIS_ERR_TRY_AGAIN)
    assert.equal(await a.get(lost, 20n * MS), ais.SA_AIS_ERR_TIMEOUT)
    assert.equal((await run(msg.saMsgQueueStatusGet(a.handle, 'kept'))).rc, OK)
    assert.equal(await c.send('kept', 'late'), OK)
    assert.equal(await c.reopen('lost'), OK)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.equal((await run(waiting)).rc, ais.SA_AIS_ERR_BAD_HANDLE)
    assert.equal(await a.get(lost), ais.SA_AIS_ERR_BAD_HANDLE)
    assert.equal(await a.send('kept', 'again'), OK)
    assert.deepEqual([await b.get(kept), await b.get(kept), await b.get(kept)], ['late', 'again', 5])
  })
})

describe('an SA Forum message', () => {
  it('is not sent once its send call has timed out', async () => {
    const { a, b, cpg, run } = await start()
    const queue = await b.open('queue')
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    const { rc } = await run(msg.saMsgMessageSend(a.handle, 'queue', message('late'), 20n * MS))
    assert.equal(rc, ais.SA_AIS_ERR_TIMEOUT)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.equal(await b.get(queue), ais.SA_AIS_ERR_TIMEOUT)
  })
})

const SPLITS = [[[1], [2, 3]], [[2], [1, 3]], [[3], [1, 2]], [[1], [2], [3]], [[1, 2, 3]]]
const SEEDS = 4
const CHANGES = 15

describe('SA Forum message queues on a ring that partitions and merges', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    it(`neither lose nor duplicate a message (seed ${seed})`, async () => {
      const { a, b, c, cpg, run } = await start()
      const queue = await a.open('queue', { creationFlags: msg.SA_MSG_QUEUE_PERSISTENT, size: [2 ** 20, 0, 0, 0] })
      await run(msg.saMsgQueueClose(queue))
      const sent = new Map<string, ais.SaAisErrorT>()
      let isOver = false
      const sending = [a, b, c].map(async ({ handle }, program) => {
        for (let n = 0; !isOver; n++) {
          const words = `${program} ${n}`
          sent.set(words, (await msg.saMsgMessageSend(handle, 'queue', message(words))).rc)
        }
      })
      for (let change = 0; change < CHANGES; change++) {
        for (let turns = (seed * 31 + change * 17) % 23; turns > 0; turns--) await turn(cpg)
        cpg.reconfigure(SPLITS[(seed * change + change) % SPLITS.length]!)
      }
      cpg.reconfigure([[1, 2, 3]])
      isOver = true
      await run(Promise.all(sending))
      const { queueHandle } = await run(msg.saMsgQueueOpen(b.handle, 'queue', undefined, 0))
      const got: string[] = []
      for (let next = await b.get(queueHandle!); typeof next === 'string'; next = await b.get(queueHandle!)) {
        got.push(next)
      }
      const withCode = (...codes: number[]) => [...sent].flatMap(([words, rc]) => (codes.includes(rc) ? [words] : []))
      assert.ok(withCode(OK).length > 0)
      assert.deepEqual(
        withCode(OK).filter(words => !got.includes(words)),
        [],
      )
      assert.deepEqual(
        withCode(ais.SA_AIS_ERR_TRY_AGAIN).filter(words => got.includes(words)),
        [],
      )
      assert.equal(new Set(got).size, got.length)
    })
  }
})

describe('SA Forum message clients that connect and disconnect during partitions', () => {
  it('leak no queue, request or reply', async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const { programs, cpg, run, on } = await start()
      const random = randomFrom(seed)
      const below = (limit: number) => Math.floor(random() * limit)
      const startAll = async () => {
        const { a, b, c } = programs
        return [(await on(a)).handle, (await on(b)).handle, (await on(c)).handle]
      }
      const endAll = (handles: readonly bigint[]) => run(Promise.all(handles.map(msg.saMsgFinalize)))
      /** After a command of each node, which says what its programs have got. */
      const stateSize = async () => {
        const handles = await startAll()
        await run(Promise.all(handles.map(handle => msg.saMsgQueueGroupDelete(handle, 'none'))))
        await endAll(handles)
        await quiesce(cpg)
        return msgStateOf(programs.a).table.snapshot().length
      }
      const empty = await stateSize()
      const handles = await startAll()
      const queues: bigint[] = []
      const calls: Promise<unknown>[] = []
      for (let step = 0; step < 150; step++) {
        const [choice, name, timeout] = [random(), `${below(3)}`, [30n * MS, ais.SA_TIME_MAX][below(2)]!]
        const [handle, queue] = [handles[below(3)]!, queues[below(queues.length)]]
        if (choice < 0.15) {
          const attributes = { ...QUEUE, retentionTime: 0n }
          const opening = msg.saMsgQueueOpen(handle, name, attributes, msg.SA_MSG_QUEUE_CREATE, timeout)
          calls.push(opening.then(({ queueHandle }) => queueHandle && queues.push(queueHandle)))
        } else if (choice < 0.3) calls.push(msg.saMsgMessageSendReceive(handle, name, message('?'), timeout))
        else if (choice < 0.5 && queue !== undefined) calls.push(msg.saMsgMessageGet(queue, timeout))
        else if (choice < 0.6 && queue !== undefined) calls.push(msg.saMsgQueueClose(queue))
        else if (choice < 0.65) cpg.reconfigure(SPLITS[below(SPLITS.length)]!)
        else for (let turns = below(10); turns > 0; turns--) await turn(cpg)
      }
      cpg.reconfigure([[1, 2, 3]])
      await quiesce(cpg)
      await endAll(handles)
      await run(Promise.all(calls))
      assert.equal(await stateSize(), empty, `seed ${seed}`)
    }
  })
})

describe('the SA Forum message service', () => {
  it('rejects invalid calls', async () => {
    const { a, run } = await start()
    const open = async (attributes: typeof QUEUE | undefined, flags: number, timeout?: bigint) =>
      (await run(msg.saMsgQueueOpen(a.handle, 'queue', attributes, flags, timeout))).rc
    assert.equal(await open(QUEUE, 8), ais.SA_AIS_ERR_BAD_FLAGS)
    assert.equal(await open({ ...QUEUE, creationFlags: 2 }, 1), ais.SA_AIS_ERR_BAD_FLAGS)
    assert.equal(await open(QUEUE, 0), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open(undefined, undefined as never), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open(undefined, 1), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open(undefined, 0), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await open(QUEUE, 1, 0n), ais.SA_AIS_ERR_TIMEOUT)
    assert.equal(await a.send('nobody', 'x'), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await a.send('nobody', 'x', 4), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await run(msg.saMsgMessageReply(a.handle, message('x'), 0n))).rc, ais.SA_AIS_ERR_INVALID_PARAM)
    // Arguments are validated before handles.
    const { rc: late } = await msg.saMsgMessageSendAsync(99_999n, 1n, 'nobody', message('x', 4), 0)
    assert.equal(late, ais.SA_AIS_ERR_INVALID_PARAM)
    const { rc: lost } = await msg.saMsgMessageReplyAsync(99_999n, 1n, message('x'), 0n, 0)
    assert.equal(lost, ais.SA_AIS_ERR_INVALID_PARAM)
    await run(msg.saMsgFinalize(a.handle))
    assert.equal((await msg.saMsgMetadataSizeGet(a.handle)).rc, ais.SA_AIS_ERR_BAD_HANDLE)
  })

  it('accepts null for omitted arguments, as in C', async () => {
    const { a, b, programs, run } = await start()
    const nothing = null as never
    const queue = await a.open('queue')
    assert.equal((await run(msg.saMsgQueueOpen(b.handle, 'queue', nothing, 0))).rc, ais.SA_AIS_ERR_BUSY)
    await run(msg.saMsgMessageSend(b.handle, 'queue', { ...message('x'), senderName: nothing }))
    assert.deepEqual((await run(msg.saMsgMessageGet(queue))).message, { ...message('x'), size: 1 })
    await a.group('group', msg.SA_MSG_QUEUE_GROUP_ROUND_ROBIN, ['queue'])
    assert.equal((await run(msg.saMsgQueueGroupTrack(a.handle, 'group', ais.SA_TRACK_CURRENT, nothing))).rc, OK)
    assert.deepEqual(await a.hear(), ['group queue1 of 1 1'])
    saUseCluster(programs.a)
    const callbacks = { saMsgQueueOpenCallback: nothing, saMsgMessageDeliveredCallback: nothing }
    const { msgHandle } = await run(msg.saMsgInitialize(callbacks, VERSION))
    saUseCluster(undefined)
    const codes = await Promise.all([
      msg.saMsgQueueOpenAsync(msgHandle!, 1n, 'queue', undefined, 0),
      msg.saMsgMessageSendAsync(msgHandle!, 1n, 'queue', message('x'), msg.SA_MSG_MESSAGE_DELIVERED_ACK),
    ])
    assert.deepEqual(codes, [{ rc: ais.SA_AIS_ERR_INIT }, { rc: ais.SA_AIS_ERR_INIT }])
  })

  it('reports its limits', async () => {
    const { a } = await start()
    for (const policy of [0, 5, 1n, '1']) {
      const { rc } = await msg.saMsgQueueGroupCreate(a.handle, 'group', policy as never)
      assert.equal(rc, ais.SA_AIS_ERR_INVALID_PARAM)
    }
    const limit = await msg.saMsgLimitGet(a.handle, msg.SA_MSG_MAX_MESSAGE_SIZE_ID)
    assert.deepEqual(limit, { rc: OK, limitValue: 65536 })
    assert.equal((await msg.saMsgLimitGet(a.handle, 8 as never)).rc, ais.SA_AIS_ERR_INVALID_PARAM)
    assert.deepEqual(await msg.saMsgMetadataSizeGet(a.handle), { rc: OK, metadataSize: 16 })
  })
})
