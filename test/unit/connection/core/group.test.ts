import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import {
  AlreadyJoinedError,
  ClosedError,
  ClusterError,
  DeliveryUnknownError,
  EngineError,
  NotJoinedError,
  SlowConsumerError,
} from '../../../../src/connection/core/errors.js'
import type { GroupEvent } from '../../../../src/connection/core/events.js'
import { Group } from '../../../../src/connection/core/group.js'
import { STRICT } from '../../../../src/connection/core/validation/ignored-input.js'
import { CPG_MAX_ATOMIC_LENGTH } from '../../../../src/engine/services/cpg/types.js'
import {
  collect,
  type FakeCluster,
  fakeCluster,
  line,
  quiesce,
  settled,
} from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

function clusters(count: number): { cpg: FakeCpg; nodes: FakeCluster[] } {
  const cpg = new FakeCpg()
  const nodes = Array.from({ length: count }, (_, i) => fakeCluster(cpg, i + 1))
  cpg.reconfigure([nodes.map(({ node }) => node.id)])
  return { cpg, nodes }
}

async function joined(cpg: FakeCpg, node: FakeCluster, name = 'g') {
  const group = await settled(cpg, node.cluster.cpg.join(name))
  return { group, ...collect(group) }
}

function pattern(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length)
  for (let i = 0; i < length; i++) bytes[i] = (i * 7 + seed + (i >> 8)) & 0xff
  return bytes
}

describe('a CPG group handle', () => {
  it('rejects the join if its connection ends between the response and the first event', async () => {
    const reason = new Error('the daemon closed the connection')
    const member = { join: async () => CsError.OK, next: () => ({ type: 'end', reason }), close: () => {} }
    const group = new Group({ open: () => member } as never, 'g', {}, STRICT, () => {})
    const stuck = new Promise(resolve => setImmediate(resolve))
    await assert.rejects(Promise.race([group.start(), stuck]), reason)
  })

  it('first emits one membership and one ring event, even when other groups are joined concurrently', async () => {
    const { cpg, nodes } = clusters(2)
    const joins = ['a', 'b', 'c'].map(name => nodes[0]!.cluster.cpg.join(name))
    const groups = await settled(cpg, Promise.all(joins))
    const all = groups.map(collect)
    await quiesce(cpg)
    for (const { events } of all) assert.deepEqual(events.map(line), ['members [1] +1:join', 'ring [1,2]'])
  })

  it('delivers joins, messages, leaves and ring changes in a single order', async () => {
    const { cpg, nodes } = clusters(3)
    const a = await joined(cpg, nodes[0]!)
    const b = await joined(cpg, nodes[1]!)
    await settled(cpg, a.group.send('one'))
    await settled(cpg, b.group.send(new TextEncoder().encode('two')))
    cpg.reconfigure([[1, 2]])
    await settled(cpg, b.group.leave())
    await quiesce(cpg)
    assert.deepEqual(a.events.map(line), [
      'members [1] +1:join',
      'ring [1,2,3]',
      'members [1,2] +2:join',
      'message 1 one',
      'message 2 two',
      'ring [1,2]',
      'members [1] -2:leave',
    ])
    assert.deepEqual(b.events.map(line), [
      'members [1,2] +2:join',
      'ring [1,2,3]',
      'message 1 one',
      'message 2 two',
      'ring [1,2]',
      'members [1] -2:leave',
    ])
    assert.equal(await b.end, undefined)
  })

  it('knows its members when join resolves', async () => {
    const { cpg, nodes } = clusters(2)
    await joined(cpg, nodes[0]!)
    const group = await settled(cpg, nodes[1]!.cluster.cpg.join('g'))
    const first = await group[Symbol.asyncIterator]().next()
    assert.equal(first.done, false)
    assert.deepEqual(
      group.members.map(m => m.nodeId),
      [1, 2],
    )
    assert.deepEqual(group.self, { nodeId: 2, pid: process.pid })
  })

  it('reports the sides of a partition and their merge', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await joined(cpg, nodes[0]!)
    await joined(cpg, nodes[1]!)
    cpg.reconfigure([[1], [2]])
    cpg.reconfigure([[1, 2]])
    await quiesce(cpg)
    assert.deepEqual(a.events.map(line).slice(3), [
      'members [1] -2:nodedown',
      'ring [1]',
      'members [1,2] +2:nodeup',
      'ring [1,2]',
    ])
  })

  it('gives a callback the same events as an iterator', async () => {
    const { cpg, nodes } = clusters(1)
    const events: GroupEvent[] = []
    const ends: (Error | undefined)[] = []
    const group = await settled(
      cpg,
      nodes[0]!.cluster.cpg.join('g', { onEvent: event => events.push(event), onEnd: error => ends.push(error) }),
    )
    for (let i = 0; i < 2000; i++) void group.send(`m${i}`)
    await quiesce(cpg)
    assert.equal(events.length, 2002)
    assert.equal(line(events[2001]!), 'message 1 m1999')
    await assert.rejects(async () => {
      for await (const _ of group) assert.fail('no events here')
    }, ClusterError)
    await settled(cpg, group.leave())
    await quiesce(cpg)
    assert.equal(line(events.at(-1)!), 'members [] -1:leave')
    assert.deepEqual(ends, [undefined])
  })

  it('can join a group only once per process, and again after leaving it', async () => {
    const { cpg, nodes } = clusters(1)
    const { cluster } = nodes[0]!
    const group = await settled(cpg, cluster.cpg.join('g'))
    await assert.rejects(cluster.cpg.join('g'), (error: unknown) => {
      assert.ok(error instanceof AlreadyJoinedError)
      assert.equal(error.code, 'CS_ERR_EXIST')
      assert.equal(error.number, 14)
      return true
    })
    await settled(cpg, cluster.cpg.join('h'))
    await settled(cpg, group.leave())
    const again = await settled(cpg, cluster.cpg.join('g'))
    await settled(cpg, again.send('x'))
  })

  it('accepts names of at most 128 bytes', async () => {
    const { cpg, nodes } = clusters(1)
    const { cluster } = nodes[0]!
    await settled(cpg, cluster.cpg.join('n'.repeat(128)))
    await assert.rejects(cluster.cpg.join('n'.repeat(129)), { code: 'CS_ERR_NAME_TOO_LONG' })
  })

  it('refuses to send after leave and after close, with a stable error code', async () => {
    const { cpg, nodes } = clusters(2)
    const left = await joined(cpg, nodes[0]!)
    await settled(cpg, left.group.leave())
    await assert.rejects(left.group.send('x'), (error: unknown) => {
      assert.ok(error instanceof NotJoinedError)
      assert.equal(error.code, 'CS_ERR_NOT_EXIST')
      return true
    })
    const closed = await joined(cpg, nodes[1]!)
    await nodes[1]!.cluster.close()
    await assert.rejects(closed.group.send('x'), (error: unknown) => {
      assert.ok(error instanceof ClosedError)
      assert.equal(error.code, 'CS_ERR_BAD_HANDLE')
      return true
    })
    await assert.rejects(nodes[1]!.cluster.cpg.join('g'), ClosedError)
    assert.equal(await closed.end, undefined)
    await nodes[1]!.cluster.close()
  })

  it('lets a second iteration continue where the first one stopped', async () => {
    const { cpg, nodes } = clusters(1)
    const group = await settled(cpg, nodes[0]!.cluster.cpg.join('g'))
    for (const text of ['a', 'b', 'c']) await settled(cpg, group.send(text))
    const seen: string[] = []
    for await (const event of group) {
      seen.push(line(event))
      if (event.type === 'message') break
    }
    for await (const event of group) {
      seen.push(line(event))
      if (line(event) === 'message 1 c') break
    }
    assert.deepEqual(seen.slice(2), ['message 1 a', 'message 1 b', 'message 1 c'])
  })

  it('delivers the events that arrived before the engine died, and then the error', async () => {
    const { cpg, nodes } = clusters(1)
    const group = await settled(cpg, nodes[0]!.cluster.cpg.join('g'))
    await settled(cpg, group.send('last words'))
    await quiesce(cpg)
    const ends: (Error | undefined)[] = []
    nodes[0]!.cluster.on('end', error => ends.push(error))
    nodes[0]!.listener.ended(new EngineError('the thread died'))
    await assert.rejects(group.send('too late'), EngineError)
    const { events, end } = collect(group)
    assert.match((await end)?.message ?? '', /the thread died/)
    assert.equal(line(events.at(-1)!), 'message 1 last words')
    assert.equal(ends.length, 1)
    await assert.rejects(nodes[0]!.cluster.cpg.join('g'), EngineError)
  })
})

describe('sending to a CPG group', () => {
  it('waits while the ring is busy, and keeps the order', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await joined(cpg, nodes[0]!)
    const b = await joined(cpg, nodes[1]!)
    nodes[0]!.node.queueLimit = 0
    let accepted = 0
    const sends = Array.from({ length: 100 }, (_, i) => a.group.send(`m${i}`).then(() => accepted++))
    await quiesce(cpg)
    assert.equal(accepted, 0)
    nodes[0]!.node.queueLimit = 3
    await settled(cpg, Promise.all(sends))
    await quiesce(cpg)
    const messages = b.events.filter(event => event.type === 'message').map(line)
    assert.deepEqual(
      messages,
      sends.map((_, i) => `message 1 m${i}`),
    )
  })

  it('delivers messages of every size intact', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await joined(cpg, nodes[0]!)
    const b = await joined(cpg, nodes[1]!)
    const sizes = [0, 1, 300_000, CPG_MAX_ATOMIC_LENGTH, CPG_MAX_ATOMIC_LENGTH + 1, 5_000_000, 7]
    for (const [i, size] of sizes.entries()) void a.group.send(pattern(size, i))
    await quiesce(cpg)
    const messages = b.events.flatMap(event => (event.type === 'message' ? [event.data] : []))
    assert.equal(messages.length, sizes.length)
    for (const [i, size] of sizes.entries()) {
      assert.equal(Buffer.compare(messages[i]!, pattern(size, i)), 0, `message of ${size} bytes`)
    }
  })

  it('restarts a large message when the membership changes between its fragments', async () => {
    const { cpg, nodes } = clusters(3)
    const a = await joined(cpg, nodes[0]!)
    const b = await joined(cpg, nodes[1]!)
    nodes[0]!.node.queueLimit = 1
    const big = pattern(3 * CPG_MAX_ATOMIC_LENGTH, 1)
    const sent = a.group.send(big)
    const after = a.group.send('after')
    for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
    const c = nodes[2]!.cluster.cpg.join('g')
    await settled(cpg, Promise.all([sent, after, c]))
    await quiesce(cpg)
    const messages = b.events.flatMap(event => (event.type === 'message' ? [event.data] : []))
    assert.equal(messages.length, 2)
    assert.equal(Buffer.compare(messages[0]!, big), 0)
    assert.equal(new TextDecoder().decode(messages[1]), 'after')
  })

  it('notifies a member that joins between the fragments of a message that it missed the message', async () => {
    const { cpg, nodes } = clusters(2)
    const [first, second] = nodes as [FakeCluster, FakeCluster]
    const a = await joined(cpg, first)
    const accepted = async (node: FakeCluster['node'], items: number) => {
      while (node.queue.length < items) await new Promise(resolve => setImmediate(resolve))
    }
    void a.group.send(pattern(2 * CPG_MAX_ATOMIC_LENGTH, 1))
    void a.group.send('next')
    await accepted(first.node, 3)
    cpg.number(first.node)
    const seen: string[] = []
    const joining = second.cluster.cpg.join('g', {
      onEvent: event => seen.push(line(event)),
      onMissed: ({ nodeId }) => seen.push(`missed one of ${nodeId}`),
    })
    await accepted(second.node, 1)
    cpg.number(second.node)
    await settled(cpg, joining)
    await quiesce(cpg)
    assert.deepEqual(seen, ['members [1,2] +2:join', 'ring [1,2]', 'missed one of 1', 'message 1 next'])
    assert.equal(a.events.filter(event => event.type === 'message').length, 2)
  })

  it('fails when a client has too many sends outstanding', async () => {
    const { cpg, nodes } = clusters(1)
    const a = await joined(cpg, nodes[0]!)
    nodes[0]!.node.queueLimit = 0
    const bytes = new Uint8Array(1 << 20)
    const results = await Promise.race([
      Promise.allSettled(Array.from({ length: 300 }, () => a.group.send(bytes).then(() => assert.fail()))),
      new Promise<PromiseSettledResult<never>[]>(resolve => setTimeout(resolve, 50, [])),
    ])
    assert.deepEqual(results, [])
    await assert.rejects(a.group.send(bytes), { code: 'CS_ERR_QUEUE_FULL' })
    await nodes[0]!.cluster.close()
  })
})

describe('sending to a CPG group with the option "safe"', () => {
  /** A group whose events are not consumed, with controls that report its messages as safe or as possibly missing. */
  async function careful() {
    const { cpg, nodes } = clusters(1)
    const [{ cluster, node, listener }] = nodes as [FakeCluster]
    const group = await settled(cpg, cluster.cpg.join('g'))
    node.connections[0]!.hasSafeSend = true
    const answer = async (messages: number, ...unknown: number[]) => {
      node.connections[0]!.listener.sendsAnswered!(messages, unknown)
      await quiesce(cpg)
    }
    return { cpg, cluster, listener, group, answer }
  }

  it('resolves when every node has the message, even if no events are read', async () => {
    const { cpg, group, answer } = await careful()
    const done: string[] = []
    const sends = ['a', 'b', 'c'].map(text => group.send(text, { safe: true }).then(() => done.push(text)))
    await settled(cpg, group.send('agreed', { safe: false }))
    await quiesce(cpg)
    assert.deepEqual(done, [])
    await answer(2)
    assert.deepEqual(done, ['a', 'b'])
    await answer(1)
    await Promise.all(sends)
  })

  it('rejects with an error that lists the nodes that may lack the message', async () => {
    const { cpg, group, answer } = await careful()
    const sends = [group.send('a', { safe: true }), group.send('b', { safe: true })]
    const rejected = Promise.all([
      assert.rejects(sends[0]!, (error: unknown) => {
        assert.ok(error instanceof DeliveryUnknownError)
        assert.deepEqual([error.code, error.nodes], ['CS_ERR_INTERRUPT', [2, 3]])
        assert.match(error.message, /delivered on this node, but may not have reached nodes 2 3$/)
        return true
      }),
      assert.rejects(sends[1]!, /may not have reached node 3$/),
    ])
    await quiesce(cpg)
    await answer(1, 2, 3)
    await answer(1, 3)
    await rejected
  })

  it('settles before a later leave() completes', async () => {
    const { cpg, group, answer } = await careful()
    const order: string[] = []
    const sending = group.send('a', { safe: true }).then(() => order.push('answered'))
    const leaving = group.leave().then(() => order.push('left'))
    await assert.rejects(group.send('b', { safe: true }), ClusterError)
    await quiesce(cpg)
    assert.deepEqual(order, [])
    await answer(1)
    await settled(cpg, Promise.all([sending, leaving]))
    assert.deepEqual(order, ['answered', 'left'])
  })

  it('rejects when the client closes its node, and when the node exits', async () => {
    const closed = await careful()
    const first = assert.rejects(closed.group.send('a', { safe: true }), ClosedError)
    await quiesce(closed.cpg)
    await closed.cluster.close()
    await first
    const ended = await careful()
    const second = assert.rejects(ended.group.send('a', { safe: true }), EngineError)
    const leaving = assert.rejects(ended.group.leave(), EngineError)
    await quiesce(ended.cpg)
    ended.listener.ended(new EngineError('the thread died'))
    await Promise.all([second, leaving])
  })

  it('accepts no other options', async () => {
    const { group } = await careful()
    await assert.rejects(group.send('a', { safe: 1 as unknown as boolean }), /safe must be true or false, not 1/)
  })
})

describe('a CPG client that does not read its events', () => {
  it('gets them all later, as long as they fit in the buffer', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await joined(cpg, nodes[0]!)
    const group = await settled(cpg, nodes[1]!.cluster.cpg.join('g'))
    const bytes = pattern(100_000, 3)
    for (let i = 0; i < 100; i++) await settled(cpg, a.group.send(bytes))
    const { events } = collect(group)
    // Each refill takes turns in which the ring itself is idle.
    for (let turn = 0; turn < 100 && events.length < 102; turn++) await quiesce(cpg)
    assert.equal(events.filter(e => e.type === 'message' && Buffer.compare(e.data, bytes) === 0).length, 100)
  })

  it('loses its membership when the buffer overflows, and is notified after the last event', async () => {
    const cpg = new FakeCpg()
    const fast = fakeCluster(cpg, 1)
    const slow = fakeCluster(cpg, 2, { maxQueuedBytes: 2_000_000 })
    cpg.reconfigure([[1, 2]])
    const a = await joined(cpg, fast)
    const group = await settled(cpg, slow.cluster.cpg.join('g'))
    const bytes = pattern(100_000, 3)
    for (let i = 0; i < 40; i++) await settled(cpg, a.group.send(bytes))
    assert.ok(a.events.some(event => line(event) === 'members [1] -2:procdown'))
    await assert.rejects(group.send('x'), SlowConsumerError)
    const { events, end } = collect(group)
    const error = await settled(cpg, end)
    assert.ok(error instanceof SlowConsumerError)
    assert.equal(error.code, 'CS_ERR_NO_RESOURCES')
    const received = events.filter(e => e.type === 'message').length
    assert.ok(received >= 8 && received < 40, `${received} messages before the end`)
    assert.equal(slow.node.connections.length, 0)
  })
})
