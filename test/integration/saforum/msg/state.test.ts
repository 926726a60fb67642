import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeWith, listOf } from '../../../../src/connection/codecs/codecs.js'
import { bytesOf } from '../../../../src/connection/codecs/snapshot-view.js'
import {
  ANY_ROOM,
  encodeMsgCommand,
  MSG_LIMITS,
  MSG_MESSAGE,
  type MsgAnswer,
  type MsgBody,
  type MsgHeader,
  type MsgPolicy,
} from '../../../../src/saforum/msg/commands.js'
import { MsgTable } from '../../../../src/saforum/msg/state.js'

const owner = (nodeId: number) => ({ nodeId, pid: 7 })
const SIZES = [100, 100, 100, 100]

class Messages {
  readonly told: string[] = []
  readonly table = new MsgTable({
    answered: ({ owner: { nodeId }, answer }) => this.told.push(`${nodeId}: ${this.words(answer!)}`),
    arrived: ({ name }) => this.told.push(`${name} got one`),
    queueChanged: ({ name, opener }) => this.told.push(`${name} ${opener === undefined ? 'closed' : 'open'}`),
    groupChanged: ({ name, members }) => this.told.push(`${name}: ${members.map(member => member.name).join(' ')}`),
    capacityChanged: ({ name }, priority) => this.told.push(`${name} ${priority} full or not`),
  })
  #number = 0

  do(node: number, body: MsgBody, header: Partial<MsgHeader> = {}): MsgAnswer {
    const whole = { number: ++this.#number, epoch: 0, connection: 1, clock: 5, taken: [], ...header }
    return this.table.apply(encodeMsgCommand(whole, body), owner(node))
  }

  /** Opens a queue, and gives what a command about it needs. */
  open(node: number, name: string, options: { sizes?: number[]; retention?: bigint; isPersistent?: boolean } = {}) {
    const attributes = { isPersistent: false, sizes: SIZES, retention: 10n ** 9n, ...options }
    const { state, queue } = this.do(node, { kind: 'open', name, attributes, isEmptied: false })
    assert.equal(state, 'done')
    return { queue, open: this.#number }
  }

  close(node: number, { open }: { open: number }): void {
    this.do(node, { kind: 'abandon', requests: [open], connections: [] })
  }

  send(node: number, destination: string, value: number, { priority = 0, size = 1, replyRoom = -1 } = {}) {
    const data = new Uint8Array(size).fill(value)
    const content = { type: 1, version: 2, priority, senderName: undefined, data }
    const room = replyRoom < 0 ? undefined : replyRoom
    return this.do(node, { kind: 'send', destination, content, replyRoom: room }).state
  }

  get(node: number, opened: { queue: number; open: number }, { room = ANY_ROOM, mayWait = false } = {}): string {
    return this.words(this.do(node, { kind: 'get', ...opened, room, mayWait }))
  }

  words({ state, message, size }: MsgAnswer): string {
    return message === undefined ? (size > 0 ? `${state} ${size}` : state) : `${message.data[0]}`
  }

  /** Makes a group of queues that the nodes open. */
  group(policy: MsgPolicy, members: Readonly<Record<string, number>>) {
    this.do(9, { kind: 'createGroup', name: 'group', policy })
    return Object.entries(members).map(([queue, node]) => {
      const opened = this.open(node, queue)
      this.do(9, { kind: 'insert', group: 'group', queue })
      return opened
    })
  }

  /** The content of each queue, by name. */
  get content(): string {
    const bytes = (queue: string) =>
      this.table
        .queue(queue)!
        .areas.flatMap(({ messages }) =>
          decodeWith(listOf(MSG_MESSAGE), bytesOf(messages.openSnapshot())).map(({ data }) => data[0]),
        )
    return [...this.table.queues].map(({ name }) => `${name}:${bytes(name).join()}`).join(' ')
  }
}

describe('an SA Forum message queue', () => {
  it('delivers messages by priority, and in order within a priority', () => {
    const messages = new Messages()
    const q = messages.open(1, 'q')
    for (const [value, priority] of [3, 0, 2, 0].entries()) messages.send(2, 'q', value, { priority })
    assert.deepEqual(
      [1, 2, 3, 4, 5].map(() => messages.get(1, q)),
      ['1', '3', '2', '0', 'expired'],
    )
  })

  it('hands a message directly to a waiting client even if it would not fit in the queue', () => {
    const messages = new Messages()
    const q = messages.open(1, 'q', { sizes: [10, 0, 0, 0] })
    assert.equal(messages.get(1, q, { mayWait: true }), 'waiting')
    assert.equal(messages.get(1, q, { mayWait: true, room: 4 }), 'waiting')
    assert.equal(messages.send(2, 'q', 7, { size: 20 }), 'done')
    assert.equal(messages.send(2, 'q', 8, { size: 20 }), 'full')
    assert.equal(messages.send(2, 'q', 9, { size: 10 }), 'done')
    assert.equal(messages.send(2, 'q', 9, { priority: 1, size: 0 }), 'full')
    assert.deepEqual(messages.told.slice(1), ['1: 7', '1: no space 10', 'q 0 full or not'])
    assert.equal(messages.get(1, q), '9')
  })

  it('limits the number of empty messages', () => {
    const messages = new Messages()
    messages.open(1, 'q', { sizes: [2, 0, 0, 0] })
    assert.deepEqual(
      [1, 2, 3].map(value => messages.send(1, 'q', value, { size: 0 })),
      ['done', 'done', 'full'],
    )
  })

  it('requeues messages in their original position if the client dies before receiving them', () => {
    const messages = new Messages()
    const q = messages.open(1, 'q')
    for (const value of [1, 2, 3, 4]) messages.send(2, 'q', value)
    const epoch = messages.table.epochOf(owner(1))
    messages.do(1, { kind: 'get', ...q, room: 9, mayWait: false }, { number: 100 })
    messages.get(1, q)
    messages.get(1, q)
    messages.do(1, { kind: 'abandon', requests: [], connections: [] }, { taken: [100] })
    messages.table.left([owner(1)])
    assert.equal(messages.content, 'q:2,3,4')
    assert.equal(messages.do(1, { kind: 'unlink', name: 'q' }, { epoch }).state, 'outdated')
    assert.equal(messages.get(1, q), 'lost')
  })

  it('notifies its client of requeued messages', () => {
    const messages = new Messages()
    const q = messages.open(1, 'q')
    for (const value of [1, 2, 3]) messages.send(2, 'q', value)
    const get: MsgBody = { kind: 'get', ...q, room: 9, mayWait: true }
    for (const number of [100, 101, 102]) messages.do(1, get, { number })
    assert.equal(messages.get(1, q, { mayWait: true }), 'waiting')
    messages.told.length = 0
    messages.do(1, { kind: 'abandon', requests: [100, 101, 102], connections: [] })
    assert.deepEqual(messages.told, ['1: 1', 'q got one', 'q got one'])
    assert.equal(messages.content, 'q:2,3')
  })

  it('deduplicates a repeated request until its sender has confirmed the reply', () => {
    const messages = new Messages()
    messages.open(1, 'q')
    const content = { type: 0, version: 0, priority: 0, senderName: 'me', data: Uint8Array.of(1) }
    const send: MsgBody = { kind: 'send', destination: 'q', content, replyRoom: undefined }
    for (const taken of [[], [], [50], []]) messages.do(2, send, { number: 50, taken })
    assert.equal(messages.content, 'q:1,1')
  })

  it('is kept for its retention time after it is closed', () => {
    const messages = new Messages()
    const { table } = messages
    messages.close(1, messages.open(1, 'none', { retention: 0n }))
    messages.close(1, messages.open(1, 'kept', { isPersistent: true, retention: 0n }))
    messages.close(1, messages.open(1, 'short'))
    assert.equal(messages.content, 'kept: short:')
    const late = { id: table.queue('short')!.id, renewals: 1 }
    messages.close(1, messages.open(2, 'short'))
    const again = messages.open(2, 'kept', { isPersistent: true })
    assert.equal(messages.do(2, { kind: 'setRetention', ...again, retention: 1n }).state, 'not possible')
    const expire = (queue: typeof late) => messages.do(3, { kind: 'expireQueues', queues: [queue] })
    expire(late)
    assert.notEqual(table.queue('short'), undefined)
    messages.table.left([owner(2)])
    expire({ ...late, renewals: table.queue('short')!.renewals })
    assert.equal(messages.content, 'kept:')
  })

  it('stays usable after an unlink, which frees its name for another queue', () => {
    const messages = new Messages()
    const old = messages.open(1, 'q')
    messages.send(1, 'q', 1)
    messages.do(2, { kind: 'unlink', name: 'q' })
    assert.equal(messages.do(2, { kind: 'unlink', name: 'q' }).state, 'absent')
    const young = messages.open(1, 'q')
    messages.send(1, 'q', 2)
    assert.deepEqual([messages.get(1, old), messages.get(1, young)], ['1', '2'])
    messages.close(1, old)
    assert.equal(messages.get(1, old), 'lost')
    assert.equal(messages.content, 'q:')
  })

  it('enforces its size and count limits', () => {
    const messages = new Messages()
    const attributes = { isPersistent: false, sizes: SIZES, retention: 0n }
    const open = (name: string, sizes = SIZES) =>
      messages.do(1, { kind: 'open', name, attributes: { ...attributes, sizes }, isEmptied: false }).state
    assert.equal(open('q', [MSG_LIMITS.area + 1, 0, 0, 0]), 'too big')
    for (let n = 0; n < MSG_LIMITS.queues; n++) assert.equal(open(`${n}`), 'done')
    assert.equal(open('one more'), 'no resources')
    assert.equal(messages.send(1, '1', 1, { size: MSG_LIMITS.message + 1 }), 'too big')
    for (let n = 0; n <= MSG_LIMITS.groups; n++) {
      const { state } = messages.do(1, { kind: 'createGroup', name: `group ${n}`, policy: 'broadcast' })
      assert.equal(state, n < MSG_LIMITS.groups ? 'done' : 'no resources')
    }
    for (let n = 0; n <= MSG_LIMITS.members; n++) {
      const { state } = messages.do(1, { kind: 'insert', group: 'group 0', queue: `${n}` })
      assert.equal(state, n < MSG_LIMITS.members ? 'done' : 'no resources')
    }
  })

  it('is as fast with 100 000 messages as with 100', () => {
    const time = (count: number): number => {
      const messages = new Messages()
      const q = messages.open(1, 'q', { sizes: [MSG_LIMITS.area, 0, 0, 0] })
      for (let n = 0; n < count; n++) messages.send(2, 'q', 1)
      let number = 10 ** 6
      const began = process.cpuUsage()
      for (let n = 0; n < 5000; n++) {
        messages.send(2, 'q', 1)
        messages.do(1, { kind: 'get', ...q, room: 9, mayWait: false }, { number: ++number, taken: [number - 1] })
      }
      return process.cpuUsage(began).user / 1000
    }
    time(100)
    const [few, many] = [time(100), time(100_000)]
    assert.ok(many < 5 * few + 50, `${many} ms instead of ${few} ms`)
  })
})

describe('a group of SA Forum message queues', () => {
  it('sends round-robin, even after a member is removed or full', () => {
    const messages = new Messages()
    messages.group('round robin', { a: 1, b: 1, c: 1 })
    for (const value of [1, 2, 3, 4]) messages.send(1, 'group', value)
    messages.do(1, { kind: 'remove', group: 'group', queue: 'b' })
    messages.send(1, 'group', 5)
    assert.equal(messages.content, 'a:1,4 b:2 c:3,5')
    messages.send(1, 'a', 6, { size: 98 })
    for (const value of [7, 8]) messages.send(1, 'group', value, { size: 10 })
    assert.equal(messages.content, 'a:1,4,6 b:2 c:3,5,7,8')
    assert.equal(messages.send(1, 'group', 9, { size: 99 }), 'full')
  })

  it('prefers members that are open on the node of the sender', () => {
    const messages = new Messages()
    messages.group('local round robin', { a: 1, b: 2, c: 1 })
    for (const value of [1, 2, 3]) messages.send(1, 'group', value)
    messages.send(2, 'group', 4)
    for (const value of [5, 6]) messages.send(3, 'group', value)
    assert.equal(messages.content, 'a:1,3,5 b:4,6 c:2')
  })

  it('refuses a message if it has no members', () => {
    const messages = new Messages()
    messages.group('broadcast', {})
    assert.equal(messages.send(1, 'group', 1), 'unavailable')
    assert.equal(messages.do(1, { kind: 'remove', group: 'group', queue: 'none' }).state, 'absent')
  })

  it('is full when all its member queues are full', () => {
    const messages = new Messages()
    const [a] = messages.group('round robin', { a: 1, b: 1 })
    const thresholds: MsgBody = { kind: 'setThresholds', ...a!, reached: [50, 0, 0, 0], available: [10, 0, 0, 0] }
    assert.equal(messages.do(1, thresholds).state, 'done')
    assert.equal(messages.do(1, { ...thresholds, available: [51, 0, 0, 0] }).state, 'invalid')
    messages.told.length = 0
    messages.send(1, 'a', 1, { size: 50 })
    messages.send(1, 'b', 1, { size: 100 })
    messages.get(1, a!)
    const full = messages.told.filter(words => words.includes(' 0 full'))
    assert.deepEqual(
      full.map(words => words.split(' ')[0]),
      ['a', 'b', 'group', 'a', 'group'],
    )
  })
})

describe('a snapshot of the SA Forum message service', () => {
  const busy = () => {
    const messages = new Messages()
    const [a, b] = messages.group('local round robin', { a: 1, b: 2, c: 1, d: 3 })
    for (const value of [1, 2, 3, 4, 5]) messages.send(1, 'group', value, { priority: value % 2 })
    messages.send(2, 'a', 6, { replyRoom: 3 })
    messages.get(1, a!)
    messages.get(2, b!, { mayWait: true })
    messages.get(2, b!, { mayWait: true, room: 1 })
    messages.do(3, { kind: 'unlink', name: 'd' })
    messages.table.left([owner(4)])
    return { messages, a: a!, b: b! }
  }

  it('restores a state that gives the same results for later commands', () => {
    const { messages, a, b } = busy()
    const { messages: copy } = busy()
    const snapshot = copy.table.snapshot()
    copy.table.restore(snapshot)
    assert.deepEqual(copy.table.snapshot(), snapshot)
    const later = [messages, copy].map(each => {
      each.told.length = 0
      const results: string[] = [7, 8, 9, 10, 11].map(value => each.send(2, 'group', value, { size: value - 6 }))
      results.push(each.get(1, a), each.get(1, a), each.get(2, b))
      each.table.left([owner(1)])
      each.send(1, 'group', 12)
      return { results, told: each.told, content: each.content, snapshot: each.table.snapshot() }
    })
    assert.deepEqual(later[0], later[1])
  })

  it('is refused if it is damaged or has another format version', () => {
    const { messages } = busy()
    const snapshot = messages.table.snapshot().slice()
    assert.throws(() => messages.table.restore(Uint8Array.from([2, ...snapshot.subarray(1)])), /version 2, not 1/)
    assert.throws(() => messages.table.restore(snapshot.subarray(0, -1)), RangeError)
    const content = { type: 0, version: 0, priority: 4, senderName: undefined, data: new Uint8Array() }
    const header = { number: 999, epoch: 0, connection: 0, clock: 99, taken: [1, 2, 3] }
    const wrong = encodeMsgCommand(header, { kind: 'send', destination: 'a', content, replyRoom: undefined })
    const unlink = encodeMsgCommand(header, { kind: 'unlink', name: 'a' })
    for (const bytes of [wrong, unlink.subarray(0, -1), new Uint8Array(), new Uint8Array(64).fill(255)]) {
      assert.throws(() => messages.table.apply(bytes, owner(1)), RangeError)
    }
    assert.deepEqual(messages.table.snapshot(), snapshot)
  })
})
