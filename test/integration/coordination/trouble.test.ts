// Clients of the coordination services, with faults at the worst moment.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { NoQuorumError } from '../../../src/connection/core/errors.js'
import { JSON_VALUES, type ValueFormat } from '../../../src/connection/core/validation/values.js'
import { EventChannel } from '../../../src/coordination/channels/api.js'
import { encodePublished } from '../../../src/coordination/channels/message.js'
import { ChannelReplica } from '../../../src/coordination/channels/replica.js'
import { LockTable } from '../../../src/coordination/locks/state.js'
import { changeCommand, MapTable } from '../../../src/coordination/maps/state.js'
import { CpgReason } from '../../../src/engine/services/cpg/types.js'
import { serviceReplica } from '../../../src/node/operations/services.js'
import { threePrograms } from '../../support/coordination/fake-programs.js'
import { fakeCluster, quiesce, skipIdleTime } from '../../support/library/fake-cluster.js'

const locks = () => threePrograms(cluster => cluster.locks())
const maps = () => threePrograms(cluster => cluster.map('m').entries())
const queues = () => threePrograms(cluster => cluster.queue('q').info())

describe('a node with coordination services', () => {
  it('ignores a CPG group whose name matches no service', async () => {
    const { a } = await locks()
    for (const name of ['constructor', 'toString', '__proto__', 'other'])
      assert.equal(await serviceReplica(a, name), undefined)
  })
})

describe('a watch on a map', () => {
  it('ends without an error when the client closes the cluster', async () => {
    const { a, run } = await maps()
    const changes = await run(a.map('m').watch())
    await run(a.close())
    for await (const _ of changes);
  })
})

describe('a distributed lock', () => {
  it("is not granted to an aborted request, even if the abort reason is one of the library's own errors", async () => {
    const { a, b, c, cpg, run } = await locks()
    const held = await run(a.lock('x'))
    const control = new AbortController()
    const waiting = b.lock('x', { signal: control.signal })
    waiting.catch(() => {})
    await quiesce(cpg)
    // Abort with an error that another call of the client was rejected with.
    control.abort(new NoQuorumError(1, 2))
    await assert.rejects(run(waiting))
    await run(held.release())
    await quiesce(cpg)
    assert.deepEqual(
      (await run(c.locks())).map(({ holders }) => holders.map(({ nodeId }) => nodeId)),
      [],
    )
  })

  it('is lost if it was granted just as its node was partitioned', async t => {
    skipIdleTime(t)
    const { a, b, cpg, run } = await locks()
    const asked = a.lock('x')
    let got: Awaited<typeof asked> | undefined
    asked.then(
      lock => {
        got = lock
      },
      () => {},
    )
    // The request goes out, gets its place, and is delivered; the ring breaks before the program's next turn.
    for (let n = 0; n < 20 && cpg.nodes.get(1)!.queue.length === 0; n++) await new Promise(setImmediate)
    assert.ok(cpg.nodes.get(1)!.queue.length > 0)
    cpg.settle()
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    const other = await run(b.lock('x'))
    assert.equal(other.signal.aborted, false)
    assert.ok(got === undefined || got.signal.aborted, 'two programs hold the lock, and the first one is not told')
  })

  it('is awaited indefinitely if the timeout is null', async () => {
    const { a, b, cpg, run } = await locks()
    const held = await run(a.lock('x'))
    const waiting = b.lock('x', { waitMs: null } as never)
    waiting.catch(() => {})
    await quiesce(cpg)
    await pause(20)
    await run(held.release())
    await run(waiting)
  })

  it('can be acquired again as soon as the client is notified that its replica has failed', async () => {
    const { a, b, cpg, run } = await locks()
    const { holder } = LockTable.prototype
    let table: LockTable | undefined
    LockTable.prototype.holder = function (this: LockTable, ...args) {
      table = this
      return holder.apply(this, args)
    }
    await run(b.leader('any'))
    LockTable.prototype.holder = holder
    const lost = await run(b.lock('x'))
    const other = await run(a.lock('y'))
    const waiting = b.lock('y')
    const failed = assert.rejects(waiting)
    await quiesce(cpg)
    const again = new Promise<unknown>((resolve, reject) => {
      lost.signal.addEventListener('abort', () => b.lock('x').then(resolve, reject))
    })
    table!.left = () => {
      throw new Error('ends the replica')
    }
    cpg.reconfigure([[1, 2], [3]])
    await run(failed)
    await run(again)
    await run(other.release())
    assert.deepEqual(
      (await run(a.locks())).map(({ name }) => name),
      ['x'],
    )
  })

  it('is released when its holder restarts with the same process id', async () => {
    const { a, b, cpg, run } = await locks()
    const old = await run(a.lock('x'))
    cpg.crash(cpg.nodes.get(1)!)
    const again = fakeCluster(cpg, 1).cluster
    cpg.reconfigure([[1, 2, 3]])
    const next = await run(again.lock('x'))
    assert.ok(next.fence > old.fence)
    const waiting = b.lock('x')
    await quiesce(cpg)
    await run(next.release())
    await run(waiting)
  })
})

describe('a replicated map', () => {
  it('stays consistent on all nodes if a client watches binary values as JSON', async () => {
    const { a, b, cpg, run } = await maps()
    await run(b.map('m').watch())
    const bytes = a.map('m', { bytes: true })
    await run(bytes.set('x', Uint8Array.of(255)))
    await run(bytes.set('y', Uint8Array.of(255)))
    await run(bytes.clear())
    await quiesce(cpg)
    assert.deepEqual([...(await run(bytes.entries())).keys()], [])
    assert.deepEqual([...(await run(b.map('m', { bytes: true }).entries())).keys()], [])
  })

  it('supports keys that begin with a byte order mark', async () => {
    const { a, run } = await maps()
    const map = a.map<number>('m')
    await run(map.set('\uFEFFid', 1))
    let calls = 0
    const updated = map.update('\uFEFFid', n => {
      if (++calls > 20) throw new Error('it never ends')
      return (n ?? 0) + 1
    })
    assert.equal(await run(updated), 2)
  })

  it('stores a value as it was at the time of the call', async () => {
    const { a, run } = await maps()
    const value = { n: 1 }
    const setting = a.map<typeof value>('m').compareAndSet('x', undefined, value)
    value.n = 2
    assert.equal(await run(setting), true)
    assert.deepEqual(await run(a.map('m').get('x')), { n: 1 })
  })

  it('refuses a promise as a value, and a key that is not a string', async () => {
    const { a, run } = await maps()
    await assert.rejects(a.map('m').delete(5 as never), /key must be text/)
    await run(a.map('m').set('x', 1))
    await run(a.map('m').update('x', async () => 2)).catch(() => {})
    assert.equal(await run(a.map('m').get('x')), 1)
  })
})

describe('a job queue', () => {
  it('redelivers a job whose consumer loop has thrown', async () => {
    const { a, b, cpg, run } = await queues()
    await run(a.queue('q').put(1))
    const working = (async () => {
      for await (const job of b.queue('q')) throw new Error(`${job.id} failed`)
    })()
    await assert.rejects(run(working))
    await quiesce(cpg)
    assert.equal((await run(a.queue('q').info())).taken.length, 0)
  })
})

describe('a publish/subscribe channel', () => {
  it('removes a subscription that has failed', async () => {
    const { a, b, c, cpg, run } = await threePrograms(cluster => cluster.channel('n'))
    await run(Promise.all([a, b, c].map(async each => (await each.channel('n')).clear())))
    // Its map of retained events cannot start, as a second replica of one process. A missing majority does the same.
    const service = new ChannelReplica(c).service
    const group = await run(service.open('other'))
    const channel = new EventChannel(service, 'other', JSON_VALUES, group)
    await assert.rejects(run(channel.subscribe({ retained: true })))
    assert.equal(group.subscribers.size, 0)
    await quiesce(cpg)
  })

  it('reports the loss of its group membership, and can be reopened', async () => {
    const { a, cpg, run } = await threePrograms(cluster => cluster.channel('n'))
    const channel = await run(a.channel('x'))
    const events = await run(channel.subscribe())
    const member = { nodeId: 1, pid: process.pid, group: 'corosync-ts channel x' }
    for (const node of cpg.alive) node.departed(member, CpgReason.PROCDOWN)
    await quiesce(cpg)
    const lost = { code: 'CS_ERR_NO_RESOURCES' }
    await assert.rejects(async () => {
      for await (const _ of events);
    }, lost)
    await assert.rejects(run(channel.subscribe()), lost)
    const next = await run(a.channel('x'))
    await run(channel.close())
    await run(next.publish(1))
    await run(a.close())
    await assert.rejects(run(next.subscribe()), { code: 'CS_ERR_BAD_HANDLE' })
  })

  it('delivers an event as it was at the time of publishing', async () => {
    const { a, cpg, run } = await threePrograms(cluster => cluster.channel('n'))
    const channel = await run(a.channel<{ n: number }>('n'))
    const events = await run(channel.subscribe())
    const value = { n: 1 }
    const publishing = channel.publish(value)
    value.n = 2
    await run(publishing)
    await quiesce(cpg)
    await events.stop()
    for await (const event of events) assert.deepEqual(event.value, { n: 1 })
  })

  it('closes a subscription with too many unread events before memory runs out', async () => {
    const { a, cpg, run } = await threePrograms(cluster => cluster.channel('n'))
    const channel = await run(a.channel('x', { bytes: true }))
    const [slow, quick] = [await run(channel.subscribe()), await run(channel.subscribe())]
    let count = 0
    const reading = (async () => {
      for await (const _ of quick) count++
    })()
    const value = new Uint8Array(8 << 20)
    for (let n = 0; n < 10; n++) await run(channel.publish(value))
    await quiesce(cpg)
    await quick.stop()
    await reading
    assert.equal(count, 10)
    await assert.rejects(async () => {
      for await (const _ of slow);
    }, /too many events were left unread/)
  })

  it('delivers any number of retained events to a client that reads them', async t => {
    const { a, cpg, run } = await threePrograms(cluster => cluster.channel('n'))
    const service = new ChannelReplica(a).service
    const channel = new EventChannel(service, 'x', JSON_VALUES as ValueFormat<number>, await run(service.open('x')))
    const table = new MapTable(() => {})
    const owner = { nodeId: 1, pid: 1 }
    const count = 70_000
    const request = { map: 'x', expected: 'any', isEphemeral: false, ttlMs: 0, clock: 0 } as const
    for (let number = 0; number < count; number++) {
      const value = encodePublished({ incarnation: 1, number, time: 0, value: JSON_VALUES.encode(number) })
      table.apply(changeCommand({ ...request, key: `1:1:1:${number}`, value }), owner)
    }
    t.mock.method(service.retained, 'read', async () => [...table.entries('x').values()])
    const events = await run(channel.subscribe({ retained: true, filter: value => value % 2 === 0 }))
    await run(channel.publish(count))
    await quiesce(cpg)
    await events.stop()
    const seen: number[] = []
    // After leaving a loop, the next one continues at the same position.
    for await (const { value } of events) if (seen.push(value) === 10) break
    for await (const { value, isRetained } of events) {
      seen.push(value)
      assert.equal(isRetained, value < count)
    }
    assert.deepEqual(
      seen,
      Array.from({ length: count / 2 + 1 }, (_, n) => 2 * n),
    )
    const filter = (value: number) => {
      if (value === 3) throw new Error('a mistake')
      return true
    }
    const failing = await run(channel.subscribe({ retained: true, filter }))
    await assert.rejects(async () => {
      for await (const { value } of failing) seen.push(value)
    }, /a mistake/)
    assert.deepEqual(seen.slice(-3), [0, 1, 2])
  })

  it('can be opened while its previous handle is closing', async () => {
    const { a, run } = await threePrograms(cluster => cluster.channel('n'))
    const first = await run(a.channel('x'))
    const closing = first.close()
    const second = await run(a.channel('x'))
    await run(closing)
    const third = await run(a.channel('x'))
    await run(second.publish(1))
    await run(third.publish(1))
  })

  it('delivers events to a subscriber even if another one cannot decode them', async () => {
    const { a, b, cpg, run } = await threePrograms(cluster => cluster.channel('n'))
    const uncaught: unknown[] = []
    const listeners = process.listeners('uncaughtException')
    process.removeAllListeners('uncaughtException')
    process.on('uncaughtException', error => uncaught.push(error))
    try {
      await run((await run(b.channel('n'))).subscribe())
      const good = await run((await run(b.channel('n', { bytes: true }))).subscribe())
      await run((await run(a.channel('n', { bytes: true }))).publish(Uint8Array.of(255)))
      await quiesce(cpg)
      await pause(5)
      await good.stop()
      let seen = 0
      for await (const _ of good) seen++
      assert.deepEqual([seen, uncaught.map(String)], [1, []])
    } finally {
      process.removeAllListeners('uncaughtException')
      for (const listener of listeners) process.on('uncaughtException', listener)
    }
  })
})
