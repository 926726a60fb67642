import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { filtersMatch, type SaEvtEventFilterTypeT } from '../../../../src/saforum/evt/filters.js'
import {
  changeOpensCommand,
  clearEventCommand,
  expireEventsCommand,
  FRESH_EVENT,
  type OpenedChannel,
  openChannelCommand,
  publishBatchCommand,
  publishEventCommand,
  reserveIdsCommand,
  type ServiceEvent,
  unlinkChannelCommand,
} from '../../../../src/saforum/evt/messages.js'
import { DeliveryQueue } from '../../../../src/saforum/evt/queue.js'
import { ChannelTable } from '../../../../src/saforum/evt/state.js'
import { Prng } from '../../../../src/sim/prng.js'

const bytes = (text: string) => new TextEncoder().encode(text)
const textOf = (data: Uint8Array) => new TextDecoder().decode(data)
const owner = (nodeId: number) => ({ nodeId, pid: 7 })

/** A channel table that records its notifications. */
class Channels {
  readonly told: string[] = []
  readonly events: ServiceEvent[] = []
  readonly table = new ChannelTable({
    published: event => {
      this.events.push(event)
      this.told.push(`+${textOf(event.data)}`)
    },
    forgotten: event => this.told.push(`-${textOf(event.data)}`),
    closed: ({ owner: { nodeId }, number }) => this.told.push(`closed ${nodeId}:${number}`),
  })

  open(name: string, number: number, { node = 1, canCreate = true, clock = 0 } = {}): number {
    return this.table.apply(openChannelCommand(number, name, canCreate, clock), owner(node)).channel
  }

  publish(channel: number, text: string, retentionTime = 0n, node = 1): bigint {
    const content = { priority: 3, retentionTime, publishTime: 5, publisherName: 'p', patterns: [bytes('a')] }
    return this.table.apply(publishEventCommand(channel, { ...content, data: bytes(text) }), owner(node)).event
  }

  change(closed: readonly number[], lost: readonly OpenedChannel[] = [], node = 1): void {
    this.table.apply(changeOpensCommand(closed, lost), owner(node))
  }

  retained(channel: number): string {
    return [...this.table.retained(channel)].map(({ data }) => textOf(data)).join(' ')
  }
}

describe('SA Forum event channels', () => {
  it('are created only with the create flag, and persist after the last close', () => {
    const channels = new Channels()
    assert.equal(channels.open('a', 1, { canCreate: false }), 0)
    const channel = channels.open('a', 2, { clock: 70 })
    assert.equal(channel, 70)
    assert.equal(channels.open('a', 1, { node: 2, canCreate: false }), channel)
    channels.publish(channel, 'x', 9n)
    channels.change([2])
    channels.table.left([owner(2)])
    assert.deepEqual(channels.told, ['+x', 'closed 1:2', 'closed 2:1'])
    assert.equal(channels.open('a', 3, { canCreate: false }), channel)
    assert.equal(channels.retained(channel), 'x')
    assert.ok(channels.open('b', 4) > channel)
  })

  it('stay usable through open handles after an unlink, and lose their retained events', () => {
    const channels = new Channels()
    const old = channels.open('a', 1)
    channels.publish(old, 'x', 9n)
    assert.equal(channels.table.apply(unlinkChannelCommand('a'), owner(2)).isDone, true)
    assert.equal(channels.table.apply(unlinkChannelCommand('a'), owner(2)).isDone, false)
    assert.equal(channels.retained(old), '')
    const next = channels.open('a', 2)
    assert.notEqual(next, old)
    assert.ok(channels.publish(old, 'y', 9n) > 0n)
    channels.change([1])
    assert.equal(channels.publish(old, 'z'), 0n)
    assert.deepEqual(channels.told, ['+x', '-x', '+y', '-y', 'closed 1:1'])
  })

  it('can be reopened by clients that were wrongly presumed dead, even after an unlink', () => {
    const channels = new Channels()
    const channel = channels.open('a', 1)
    channels.open('a', 1, { node: 2 })
    channels.table.apply(unlinkChannelCommand('a'), owner(1))
    channels.table.left([owner(1), owner(2)])
    assert.equal(channels.publish(channel, 'x'), 0n)
    const lost = { number: 1, channel, name: 'a' }
    channels.change([], [lost])
    channels.change([], [lost], 2)
    assert.ok(channels.publish(channel, 'x') > 0n)
    assert.equal(channels.open('a', 2, { canCreate: false }), 0)
    channels.change([1])
    channels.change([1], [], 2)
    assert.equal(channels.publish(channel, 'x'), 0n)
  })
})

describe('retained SA Forum events', () => {
  it('are kept in their order until they are cleared or expire', () => {
    const channels = new Channels()
    const channel = channels.open('a', 1)
    const other = channels.open('b', 2)
    const ids = ['x', 'y', 'z'].map(text => channels.publish(channel, text, 1_000_001n))
    channels.publish(channel, 'live')
    assert.equal(channels.retained(channel), 'x y z')
    assert.equal(channels.events[0]!.ttlMs, 2)
    const clear = (where: number, id: bigint) => channels.table.apply(clearEventCommand(where, id), owner(2)).isDone
    assert.deepEqual([clear(other, ids[1]!), clear(channel, ids[1]!), clear(channel, ids[1]!)], [false, true, false])
    channels.table.apply(expireEventsCommand(channels.events), owner(2))
    assert.equal(channels.retained(channel), '')
  })

  it("have ids that identify their node, and that keep increasing even after the node's clients exit", () => {
    const channels = new Channels()
    const channel = channels.open('a', 1)
    assert.equal(channels.publish(channel, 'x'), (1n << 32n) + 1001n)
    channels.table.left([owner(1)])
    const next = new Channels()
    next.table.restore(channels.table.snapshot())
    assert.equal(next.publish(channel, 'y'), (1n << 32n) + 1002n)
    assert.equal(next.publish(channel, 'y', 0n, 2 ** 32 - 1), ((2n ** 32n - 1n) << 32n) + 1001n)
  })

  it('take the same time per operation regardless of their number', () => {
    const time = (count: number) => {
      const channels = new Channels()
      const channel = channels.open('a', 1)
      const content = { priority: 3, retentionTime: 9n, publishTime: 5, publisherName: '', patterns: [] }
      const command = publishEventCommand(channel, { ...content, data: bytes('x') })
      for (let n = 0; n < count; n++) channels.table.apply(command, owner(1))
      // Measure CPU time, because other processes share the machine.
      const began = process.cpuUsage()
      for (let n = 0; n < 2000; n++) {
        const id = channels.publish(channel, 'x', 9n)
        channels.table.apply(clearEventCommand(channel, id), owner(1))
      }
      return process.cpuUsage(began).user / 1000
    }
    time(100)
    const few = time(100)
    const many = time(30_000)
    // An implementation that scans all of them takes 300 times as long.
    assert.ok(many < 10 * few + 50, `${few} ms with 100, ${many} ms with 30 000`)
  })
})

describe('the state machine of SA Forum event channels', () => {
  it('behaves identically after a restore from a snapshot', () => {
    const channels = new Channels()
    const a = channels.open('a', 1)
    channels.publish(a, 'gone', 9n)
    channels.table.apply(unlinkChannelCommand('a'), owner(1))
    const b = channels.open('a', 2)
    channels.open('a', 5, { node: 2 })
    for (const text of ['x', 'y']) channels.publish(b, text, 9n, 2)
    channels.publish(a, 'z', 9n)
    const copy = new Channels()
    copy.table.restore(channels.table.snapshot())
    assert.deepEqual(copy.told, ['+x', '+y', '+z'])
    assert.deepEqual(copy.table.snapshot(), channels.table.snapshot())
    for (const both of [channels, copy]) {
      both.told.length = 0
      both.publish(b, 'w', 9n)
      both.table.left([owner(1)])
      both.open('a', 9, { node: 3, canCreate: false })
      both.open('c', 10, { node: 3 })
    }
    assert.deepEqual(copy.told, channels.told)
    assert.deepEqual(copy.told, ['+w', '-z', 'closed 1:1', 'closed 1:2'])
    assert.deepEqual(copy.table.snapshot(), channels.table.snapshot())
  })

  it('is identical after a state transfer at any point', () => {
    const prng = new Prng(1, 'event channels')
    const channels = new Channels()
    let copy = new Channels()
    const ids: number[] = []
    for (let step = 1; step <= 3000; step++) {
      const channel = ids[prng.int(ids.length || 1)] ?? 0
      const [node, number, name] = [1 + prng.int(3), prng.int(step), `${prng.int(4)}`]
      const event = channels.events[prng.int(channels.events.length || 1)]
      const acts = [
        (on: Channels) => on.open(name, step, { node, canCreate: number % 2 === 0 }),
        (on: Channels) => on.publish(channel, `${step}`, BigInt(step % 2), node),
        (on: Channels) => on.publish(channel, `${step}`, 1n, node),
        (on: Channels) => on.change([number], [{ number, channel, name }], node),
        (on: Channels) => on.table.apply(unlinkChannelCommand(name), owner(node)).channel,
        (on: Channels) => on.table.apply(clearEventCommand(channel, event?.id ?? 0n), owner(node)).event,
        (on: Channels) => (number % 5 === 0 ? on.table.left([owner(node)]) : undefined),
      ]
      const act = acts[prng.int(acts.length)]!
      const result = act(channels)
      assert.equal(act(copy), result)
      assert.deepEqual(copy.told.splice(0), channels.told.splice(0))
      if (act === acts[0] && Number(result) > 0) ids.push(Number(result))
      if (step % 10 !== 0) continue
      copy = new Channels()
      copy.table.restore(channels.table.snapshot())
      copy.told.length = 0
      assert.deepEqual(copy.table.snapshot(), channels.table.snapshot())
    }
    assert.ok(ids.length > 100 && channels.events.length > 300)
  })

  it('reports which retained events were added and removed when it is restored from a snapshot', () => {
    const [old, current] = [new Channels(), new Channels()]
    const channel = current.open('a', 1)
    for (const text of ['x', 'y']) current.publish(channel, text, 9n)
    old.table.restore(current.table.snapshot())
    const [x] = old.table.retained(channel)
    current.publish(channel, 'missed')
    current.publish(channel, 'z', 9n)
    current.table.apply(clearEventCommand(channel, current.events[1]!.id), owner(1))
    old.told.length = 0
    old.table.restore(current.table.snapshot())
    assert.deepEqual(old.told, ['-y', '+z'])
    // The event keeps its identity, so that its running timer stays valid.
    assert.equal([...old.table.retained(channel)][0], x)
  })

  it('is unchanged by an invalid command or snapshot', () => {
    const channels = new Channels()
    const channel = channels.open('a', 1)
    channels.publish(channel, 'x', 9n)
    const before = channels.table.snapshot()
    const { priority: _, ...content } = channels.events[0]!
    const commands = [
      openChannelCommand(2, 'b', true, 0),
      changeOpensCommand([1], [{ number: 3, channel, name: 'a' }]),
      unlinkChannelCommand('a'),
      publishEventCommand(channel, channels.events[0]!),
      clearEventCommand(channel, channels.events[0]!.id),
      expireEventsCommand(channels.events),
    ]
    const wrong = commands.flatMap(command => [command.subarray(0, -1), Uint8Array.of(...command, 0)])
    wrong.push(new Uint8Array(), Uint8Array.of(99, 0, 0, 0), openChannelCommand(1, 'b', true, 0))
    wrong.push(publishEventCommand(channel, { ...content, priority: 4 }))
    for (const command of wrong) assert.throws(() => channels.table.apply(command, owner(1)), RangeError)
    for (const bad of [before.subarray(1), before.subarray(0, -1), new Uint8Array(4)]) {
      assert.throws(() => channels.table.restore(bad), RangeError)
    }
    assert.deepEqual(channels.table.snapshot(), before)
  })
})

describe('the filters of an SA Forum event subscription', () => {
  const [PREFIX, SUFFIX, EXACT, ALL] = [1, 2, 3, 4] as const
  const matches = (filters: readonly (readonly [SaEvtEventFilterTypeT, string])[], patterns: readonly string[]) =>
    filtersMatch(
      filters.map(([filterType, filter]) => ({ filterType, filter: bytes(filter) })),
      patterns.map(bytes),
    )

  it("must each match the event's pattern at the same list position (EVT-9)", () => {
    const filters = [
      [PREFIX, 'a'],
      [EXACT, 'b'],
    ] as const
    assert.equal(matches(filters, ['ax']), false)
    assert.equal(matches(filters, ['ax', 'b']), true)
    assert.equal(matches(filters, ['ax', 'b', 'c']), true)
  })

  it('compare all bytes including NUL, and treat a missing pattern as empty', () => {
    assert.equal(matches([], []), true)
    assert.equal(matches([], ['a']), true)
    for (const type of [PREFIX, SUFFIX, EXACT]) {
      assert.equal(matches([[type, '']], []), true)
      assert.equal(matches([[type, 'a']], []), false)
      assert.equal(matches([[type, 'a\0b']], ['a\0c']), false)
      assert.equal(matches([[type, 'a\0b']], ['a\0b']), true)
    }
    assert.equal(matches([[ALL, 'anything']], []), true)
    assert.equal(matches([[SUFFIX, 'bc']], ['abc']), true)
    assert.equal(matches([[SUFFIX, 'ab']], ['abc']), false)
    assert.equal(matches([[EXACT, 'ab']], ['abc']), false)
  })
})

describe('the queue of a slow SA Forum event subscriber', () => {
  const fill = (queue: DeliveryQueue<string>, count: number, priority: number) =>
    Array.from({ length: count }, (_, n) => queue.push(`${priority}.${n}`, priority, () => 'lost')).filter(
      item => item !== undefined,
    )
  const read = (queue: DeliveryQueue<string>, count = queue.length) => Array.from({ length: count }, () => queue.take())

  it('drops the lowest-priority events, reports the loss once, and delivers by priority (EVT-10)', () => {
    const queue = new DeliveryQueue<string>(20, 10)
    assert.equal(fill(queue, 100, 3).length, 80)
    assert.deepEqual(fill(queue, 5, 1), ['3.19', '3.18', '3.17', '3.16', '3.15'])
    const all = read(queue)
    assert.deepEqual(all.slice(0, 6), ['lost', '1.0', '1.1', '1.2', '1.3', '1.4'])
    assert.deepEqual(
      all.slice(6),
      Array.from({ length: 15 }, (_, n) => `3.${n}`),
    )
    assert.equal(queue.take(), undefined)
  })

  it('accepts events again once enough are read, and then reports the next loss', () => {
    const queue = new DeliveryQueue<string>(4, 2)
    fill(queue, 5, 2)
    read(queue, 3)
    assert.deepEqual(fill(queue, 1, 2), ['2.0'])
    read(queue, 1)
    assert.deepEqual(fill(queue, 4, 2), ['2.3'])
    assert.equal(read(queue)[0], 'lost')
  })

  it('updates or removes queued events when subscriptions change', () => {
    const queue = new DeliveryQueue<string>(4, 2)
    fill(queue, 3, 2)
    queue.review(item => (item === '2.1' ? undefined : `${item}!`))
    assert.deepEqual(read(queue), ['2.0!', '2.2!'])
  })
})

describe('SA Forum event ids that a publisher reserves in advance', () => {
  it('are assigned to no other event, and are refused in an older cluster (below feature level 5)', () => {
    const channels = new Channels()
    const channel = channels.open('a', 1)
    const apply = (command: Uint8Array) => channels.table.apply(command, owner(1))
    assert.throws(() => apply(reserveIdsCommand(2)), /feature level 5/)
    channels.table.featureLevelChanged(5)
    const first = apply(reserveIdsCommand(2)).event
    channels.publish(channel, 'x')
    const event = { channel, number: 1002, content: FRESH_EVENT }
    assert.equal(apply(publishBatchCommand([event, { ...event, channel: 99 }])).isDone, false)
    apply(publishBatchCommand([event]))
    assert.deepEqual(
      channels.events.map(({ id }) => id - first),
      [2n, 1n],
    )
  })
})
