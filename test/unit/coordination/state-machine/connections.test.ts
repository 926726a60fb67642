// The services at feature level 4: the size limit, a stop of all nodes, and a restore from a backup.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  changeCommand,
  clearCommand,
  type MapChangeRequest,
  MapTable,
} from '../../../../src/coordination/maps/state.js'
import {
  clearQueueCommand,
  doneCommand,
  putCommand,
  takeCommand,
} from '../../../../src/coordination/queues/commands.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { ITEM_BYTES, utf8Length } from '../../../../src/coordination/quota/size-limit.js'
import { type AmfCommand, AmfManager, amfCommand } from '../../../../src/failover/manager/manager.js'
import type { CheckpointDeadline } from '../../../../src/saforum/ckpt/content.js'
import { type CheckpointCommand, encodeCheckpointCommand } from '../../../../src/saforum/ckpt/layout.js'
import { CheckpointTable, NEVER_EXPIRES } from '../../../../src/saforum/ckpt/state.js'
import { clearEventCommand, openChannelCommand, publishEventCommand } from '../../../../src/saforum/evt/messages.js'
import { ChannelTable } from '../../../../src/saforum/evt/state.js'
import { ANY_ROOM, encodeMsgCommand, type MsgAnswer, type MsgBody } from '../../../../src/saforum/msg/commands.js'
import { MsgTable } from '../../../../src/saforum/msg/state.js'
import { amfModel } from '../../../support/availability/amf-models.js'
import { queueState } from '../../../support/coordination/queue-state.js'
import { IGNORED, ServedMachine } from '../../../support/coordination/served-machine.js'

const NOW = 1_800_000_000_000_000
const LIMIT = { limitBytes: 2 ** 13 }
const FULL = { code: 'CS_ERR_NO_RESOURCES', applied: 'no', message: /size limit of [\d.]+ MiB/ }
const SECOND_NS = 10n ** 9n
const bytes = (length: number): Uint8Array => new Uint8Array(length).fill(7)

function set(key: string, length: number | undefined, options: Partial<MapChangeRequest> = {}): Uint8Array {
  const value = length === undefined ? undefined : bytes(length)
  return changeCommand({ map: 'm', key, value, expected: 'any', isEphemeral: false, ttlMs: 0, clock: NOW, ...options })
}

describe('replicated maps', () => {
  const create = (): MapTable => new MapTable(() => {})

  it('fill up exactly to the size limit, and then can only shrink', () => {
    const maps = new ServedMachine(create, LIMIT)
    const room = LIMIT.limitBytes - ITEM_BYTES - Buffer.byteLength('mé€😀')
    assert.throws(() => maps.apply(set('é€😀', room + 1)), FULL)
    maps.apply(set('é€😀', room))
    assert.throws(() => maps.apply(set('b', 0)), FULL)
    assert.equal(maps.apply(set('b', 0, { expected: 5 })).isDone, false)
    maps.apply(set('é€😀', room))
    maps.apply(set('é€😀', 1))
    maps.apply(set('b', 100))
    maps.apply(set('b', undefined))
    maps.apply(clearCommand('m'))
    assert.equal(maps.table.stored.bytes, 0)
    assert.equal(utf8Length('aé€😀'), 10)
  })

  it('have no size limit in the oldest clusters (feature level 1), and can shrink after an upgrade', () => {
    const maps = new ServedMachine(create, { ...LIMIT, level: 1 })
    maps.apply(set('a', 20_000))
    maps.connected.featureLevelChanged(4)
    assert.throws(() => maps.apply(set('a', 20_001)), FULL)
    assert.equal(maps.apply(set('a', 19_000)).isDone, true)
  })

  it('lose only ephemeral entries in a cluster restart or a restore, and their versions keep increasing', () => {
    const maps = new ServedMachine(create)
    maps.apply(set('kept', 5000, { ttlMs: 9 }))
    maps.apply(set('ephemeral', 1, { isEphemeral: true }), 2)
    const restored = [maps.restored(0), maps.restored(2 * NOW)]
    maps.restartAll()
    for (const { table } of [maps, ...restored]) {
      const entries = Array.from(table.entries('m').values(), ({ key, value, version, ttlMs }) => [
        key,
        value,
        version,
        ttlMs,
      ])
      assert.deepEqual(entries, [['kept', bytes(5000), NOW, 9]])
    }
    const [continued, raised] = restored.map(each => each.apply(set('new', 1, { clock: 0 })).version)
    assert.deepEqual([continued! > NOW + 1, raised], [true, 2 * NOW + 1])
  })

  it('are not restored from a truncated snapshot', () => {
    const maps = new ServedMachine(create)
    maps.apply(set('a', 1))
    const snapshot = maps.connected.snapshot()
    for (let length = 0; length < snapshot.length; length++) {
      assert.throws(() => maps.connected.restore(snapshot.subarray(0, length)), RangeError)
    }
  })
})

describe('replicated job queues', () => {
  const create = (): QueueTable => new QueueTable(IGNORED)
  const take = takeCommand({ number: 1, queue: 'q', mayWait: true, pid: 1, ttlMs: 0, clock: NOW })

  it('count a job against the size limit until it is done', () => {
    const queues = new ServedMachine(create, LIMIT)
    const put = putCommand('q', bytes(5000), NOW)
    queues.apply(put)
    queues.apply(take)
    assert.throws(() => queues.apply(put), FULL)
    queues.apply(doneCommand(1))
    queues.apply(put)
    queues.apply(clearQueueCommand('q'))
    assert.equal(queues.table.stored.bytes, 0)
  })

  it('requeue jobs in progress after a cluster restart or a restore, and their job ids keep increasing', () => {
    const queues = new ServedMachine(create)
    for (let i = 0; i < 2; i++) queues.apply(putCommand('q', bytes(1), NOW))
    for (const nodeId of [3, 2, 1]) queues.apply(take, nodeId)
    const [restored, behind] = [queues.restored(2 * NOW), queues.restored(0)]
    queues.restartAll()
    for (const { table } of [queues, restored]) {
      const { jobs, taken, waiting } = queueState(table, 'q')
      assert.deepEqual(
        [jobs.map(({ id, grants }) => [id - NOW, grants]), taken, waiting],
        [
          [
            [0, 1],
            [1, 1],
          ],
          [],
          [],
        ],
      )
    }
    assert.deepEqual(restored.apply(putCommand('q', bytes(1), 0)), { state: 'added', id: 2 * NOW + 1 })
    assert.deepEqual(behind.apply(putCommand('q', bytes(1), 0)), { state: 'added', id: NOW + 2 })
  })
})

describe('SA Forum checkpoints', () => {
  const attributes = {
    creationFlags: 1,
    checkpointSize: 2 ** 20,
    retentionDuration: SECOND_NS,
    maxSections: 9,
    maxSectionSize: 2 ** 20,
    maxSectionIdSize: 9,
  }
  const section = bytes(1)

  function setUp() {
    const deadlines = new Map<number, CheckpointDeadline>()
    const output = { began: (each: CheckpointDeadline) => deadlines.set(each.number, each), ended: () => {} }
    const served = new ServedMachine(() => new CheckpointTable(output), LIMIT)
    const run = (command: CheckpointCommand) => served.apply(encodeCheckpointCommand(command))
    const open = (name: string, number: number) =>
      run({ kind: 'open', number, name, attributes, clock: NOW }).checkpoint!
    return { served, run, open, deadlines }
  }

  it('refuse every command that would exceed the size limit', () => {
    const { served, run, open } = setUp()
    const target = { checkpoint: open('c', 1), section, clock: NOW }
    const create = { ...target, kind: 'create', expirationTime: NEVER_EXPIRES } as const
    assert.throws(() => run({ ...create, data: bytes(9000) }), FULL)
    run({ ...create, data: bytes(7800) })
    assert.throws(() => open('d', 2), FULL)
    assert.throws(() => run({ ...target, kind: 'overwrite', data: bytes(8000) }), FULL)
    const write = (offset: number) => run({ ...target, kind: 'write', pieces: [{ section, offset, data: bytes(50) }] })
    assert.throws(() => write(8000), FULL)
    assert.deepEqual([write(7800), run({ ...target, kind: 'overwrite', data: bytes(1) })], [{}, {}])
    run({ kind: 'unlink', name: 'c' })
    served.leave(1)
    assert.equal(served.table.stored.bytes, 0)
  })

  it('keep the start times of their running retention and expiry timers across a cluster restart', () => {
    const { served, run, open, deadlines } = setUp()
    const checkpoint = open('open', 1)
    const expirationTime = BigInt(NOW + 7_000_000) * 1000n
    served.advance(NOW + 1000)
    run({ kind: 'create', checkpoint, section, expirationTime, data: bytes(3), clock: NOW + 1000 })
    open('closed', 2)
    served.advance(NOW + 2000)
    run({ kind: 'close', numbers: [2], clock: NOW + 2000 })
    const restored = served.restored(0)
    served.restartAll()
    for (const { table } of [served, restored]) {
      assert.deepEqual(
        Array.from(deadlines.values(), each => table.starts.since.get(each.number)),
        [NOW + 1000, NOW + 2000, undefined],
      )
      assert.deepEqual(
        [...table.named()],
        [
          { name: 'open', sections: 1, openings: 0 },
          { name: 'closed', sections: 0, openings: 0 },
        ],
      )
    }
  })
})

describe('SA Forum events', () => {
  it('count against the size limit while retained, and survive a restart and a restore', () => {
    const events = new ServedMachine(() => new ChannelTable(IGNORED), LIMIT)
    const { channel } = events.apply(openChannelCommand(1, 'news', true, NOW))
    const content = { priority: 0, publishTime: NOW, publisherName: 'a', patterns: [bytes(9)], data: bytes(5000) }
    const publish = (retentionTime: bigint) => events.apply(publishEventCommand(channel, { ...content, retentionTime }))
    const { event } = publish(SECOND_NS)
    assert.throws(() => publish(SECOND_NS), FULL)
    assert.equal(publish(0n).isDone, true)
    events.apply(clearEventCommand(channel, event))
    publish(SECOND_NS)
    const restored = events.restored(0)
    events.restartAll()
    for (const { table } of [events, restored])
      assert.deepEqual([...table.named()], [{ name: 'news', openings: 0, retained: 1 }])
  })
})

describe('SA Forum message queues', () => {
  function setUp() {
    const served = new ServedMachine(() => new MsgTable(IGNORED), LIMIT)
    let number = 0
    const run = (body: MsgBody): MsgAnswer =>
      served.apply(
        encodeMsgCommand({ number: ++number, epoch: 0, connection: 1, clock: NOW + number, taken: [] }, body),
      )
    const attributes = { isPersistent: false, sizes: [9000, 0, 0, 0], retention: SECOND_NS }
    const [a, b] = ['a', 'b'].map(name => run({ kind: 'open', name, attributes, isEmptied: false }).queue)
    const content = { type: 0, version: 0, priority: 0, senderName: undefined, data: bytes(5000) }
    const send = (destination: string) => run({ kind: 'send', destination, content, replyRoom: undefined }).state
    return { served, run, send, a: a!, b: b! }
  }

  it('count each copy of a message against the size limit', () => {
    const { served, run, send, a } = setUp()
    run({ kind: 'createGroup', name: 'all', policy: 'broadcast' })
    for (const queue of ['a', 'b']) run({ kind: 'insert', group: 'all', queue })
    assert.throws(() => send('all'), FULL)
    send('a')
    assert.throws(() => send('b'), FULL)
    run({ kind: 'get', queue: a, open: 1, room: ANY_ROOM, mayWait: false })
    assert.equal(send('b'), 'done')
    for (const name of ['a', 'b']) run({ kind: 'unlink', name })
    served.leave(1)
    assert.equal(served.table.stored.bytes, 0)
  })

  it('are closed by a restart or a restore, which requeues unacknowledged messages', () => {
    const { served, run, send, a, b } = setUp()
    send('a')
    run({ kind: 'get', queue: a, open: 1, room: ANY_ROOM, mayWait: false })
    served.advance(NOW + 5)
    run({ kind: 'abandon', requests: [2], connections: [] })
    const restored = served.restored(0)
    served.restartAll()
    for (const { table } of [served, restored]) {
      assert.deepEqual(
        Array.from(table.queues, ({ opener, areas }) => [opener, areas[0]!.used]),
        [
          [undefined, 5000],
          [undefined, 0],
        ],
      )
      assert.deepEqual([...table.starts.since.entries()], [[b, NOW + 5]])
    }
  })
})

describe('the availability manager after a stop of all nodes', () => {
  it('restarts components, waits for the startup timeout, and keeps administrative locks', () => {
    const amf = new ServedMachine(() => new AmfManager())
    const run = (command: AmfCommand, nodeId = 1): void => assert.ok(amf.apply(amfCommand(command), nodeId).isDone)
    /** Carries out all orders, and returns them. */
    const obey = (): readonly string[] => {
      const done: string[] = []
      for (;;) {
        const [order] = [...amf.table.state!.nodes.values()].flatMap(({ owner }) =>
          owner ? amf.table.ordersOf(owner) : [],
        )
        if (order === undefined) return done
        done.push(`${/safSu=(\w+)/.exec(order.component)![1]} ${order.kind === 'assign' ? order.to : order.kind}`)
        run({ do: 'answer', number: order.number, isDone: true })
      }
    }
    run({ do: 'load', model: amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }) })
    for (const nodeId of [1, 2]) run({ do: 'join', node: `n${nodeId}` }, nodeId)
    run({ do: 'administer', operation: 'lock', name: 'safAmfNode=n1' })
    const second = obey().filter(line => line.endsWith('active'))
    assert.equal(second.length, 1)
    assert.ok([...amf.restored(0).table.state!.nodes.values()].every(({ owner }) => owner === undefined))
    amf.restartAll()
    run({ do: 'join', node: 'n2' }, 2)
    assert.deepEqual(obey(), [second[0]!.replace('active', 'instantiate')])
    run({ do: 'time', number: amf.table.state!.timers.get('startup')!.number })
    assert.deepEqual(obey(), second)
    assert.deepEqual([...amf.table.state!.admin], [['safAmfNode=n1', 'locked']])
  })

  it('accepts the first model that is loaded, so that an edited model file takes effect', () => {
    const amf = new ServedMachine(() => new AmfManager())
    const modelOf = (work: string) => amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1'], work: [work] })
    const load = (work: string) => amf.apply(amfCommand({ do: 'load', model: modelOf(work) }), 1).isDone
    assert.deepEqual([load('old'), load('edited')], [true, false])
    amf.restartAll()
    assert.deepEqual([load('edited'), load('old')], [true, false])
    assert.equal(amf.table.state!.model.applications[0]!.instances[0]!.name, 'edited')
  })
})
