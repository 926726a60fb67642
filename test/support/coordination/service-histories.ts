// Random commands for the state machines of locks, queues and the SA Forum services, and commands that make them large.

import { LockKind } from '../../../src/coordination/locks/kind.js'
import * as locks from '../../../src/coordination/locks/state.js'
import * as jobs from '../../../src/coordination/queues/commands.js'
import { FIRST_OUTCOMES } from '../../../src/coordination/queues/records.js'
import { QueueTable } from '../../../src/coordination/queues/state.js'
import type { OwnedMachine } from '../../../src/coordination/state-machine/owned-machine.js'
import type { Background } from '../../../src/coordination/state-machine/steps.js'
import { type CheckpointCommand, encodeCheckpointCommand } from '../../../src/saforum/ckpt/layout.js'
import { CheckpointTable, NEVER_EXPIRES } from '../../../src/saforum/ckpt/state.js'
import * as events from '../../../src/saforum/evt/messages.js'
import { ChannelTable } from '../../../src/saforum/evt/state.js'
import * as lck from '../../../src/saforum/lck/commands.js'
import { LckTable } from '../../../src/saforum/lck/state.js'
import { ANY_ROOM, encodeMsgCommand, type MsgBody } from '../../../src/saforum/msg/commands.js'
import { MsgTable } from '../../../src/saforum/msg/state.js'
import type { Prng } from '../../../src/sim/prng.js'

/** Yields commands of one owner, and receives their results. */
export type Commands = Generator<
  Uint8Array,
  void,
  { checkpoint?: number; channel?: number; event?: bigint; queue?: number; id?: number }
>

export interface ServiceHistories {
  create(output: never, background?: Background): OwnedMachine<unknown>
  /** An endless history of one owner. */
  random(random: Prng): Commands
  /** Adds this many items to an empty state. */
  fill(items: number): Commands
  /** Commands that affect all those items. */
  readonly bulk: readonly Uint8Array[]
}

const NAMES = ['a', 'bé', '😀']
const BYTE = Uint8Array.of(1)
const SECOND_NS = 1_000_000_000n
const LOCK = { kind: LockKind.LOCK, isShared: false, mayWait: true, pid: 1, ttlMs: 50, clock: 0 }
const TAKE = { queue: 'a', mayWait: true, pid: 1, ttlMs: 50, clock: 0 }
const ATTRIBUTES = {
  creationFlags: 1,
  checkpointSize: 0,
  retentionDuration: SECOND_NS,
  maxSections: 65_536,
  maxSectionSize: 40_000,
  maxSectionIdSize: 8,
}
const EVENT = {
  priority: 0,
  retentionTime: SECOND_NS,
  publishTime: 1,
  publisherName: 'é',
  patterns: [BYTE],
  data: BYTE,
}
const SA_OPEN = { connection: 1, isCreating: true, hasCallback: true }
const SA_LOCK = { isExclusive: false, isOrphanable: true, isQueued: true, mayWait: true, signal: 1n }
const MESSAGE = { type: 1, version: 1, priority: 0, senderName: undefined, data: BYTE }
const AREAS = { isPersistent: false, sizes: [2 ** 20, 40, 0, 0], retention: SECOND_NS }

const dataOf = (random: Prng): Uint8Array => new Uint8Array(random.int(20)).fill(random.int(256))
const maybe = <Value>(random: Prng, value: Value): Value | undefined => (random.chance(0.5) ? value : undefined)
const msgCommand = (number: number, body: MsgBody, taken: number[] = []): Uint8Array =>
  encodeMsgCommand({ number, epoch: 0, connection: 1, clock: number, taken }, body)

export const SERVICE_HISTORIES: Readonly<Record<string, ServiceHistories>> = {
  locks: {
    create: output => new locks.LockTable(output),
    *random(random): Commands {
      for (let clock = 0; ; clock++) {
        const kind = random.pick(Object.values(LockKind))
        yield locks.acquireCommand({
          ...LOCK,
          kind,
          number: random.int(30),
          name: random.pick(NAMES),
          isShared: random.chance(0.7),
          clock,
        })
        yield locks.renewCommand(random.int(30))
        yield locks.releaseCommand([random.int(30), random.int(30)], clock)
      }
    },
    *fill(items): Commands {
      for (let number = 0; number < items; number++)
        yield locks.acquireCommand({ ...LOCK, number, name: `${number % 2 && number}` })
    },
    bulk: [],
  },
  queues: {
    create: (output, background) => new QueueTable(output, background),
    *random(random): Commands {
      for (let clock = 0; ; clock++) {
        const queue = random.pick(NAMES)
        const value = random.chance(0.005) ? new Uint8Array(150_000).fill(clock) : dataOf(random)
        const retry = maybe(random, {
          maxAttempts: maybe(random, 2),
          backoffMs: maybe(random, 0),
          maxBackoffMs: maybe(random, 20),
        })
        const deduplication = maybe(random, { id: `é${random.int(6)}`, windowMs: random.int(3) * 20 })
        const { id = 0 } = yield random.chance(0.2)
          ? jobs.putCommand(queue, value, clock)
          : jobs.addJobCommand({ clock, queue, delayMs: random.int(3) * 15, retry, deduplication, value })
        const number = random.int(3)
        for (const each of [number, random.int(3)])
          yield jobs.takeCommand({ ...TAKE, number: each, queue, mayWait: random.chance(0.5), clock })
        const end = {
          number,
          outcome: random.pick(FIRST_OUTCOMES),
          error: maybe(random, 'ü'),
          delayMs: maybe(random, random.int(40)),
        }
        yield random.chance(0.3) ? jobs.doneCommand(number) : jobs.endDeliveriesCommand([end], clock)
        const dead = { clock, queue, ids: maybe(random, [id, id, Math.max(0, id - random.int(20))]) }
        yield random.pick([
          jobs.renewJobCommand(random.int(3)),
          jobs.returnCommand([random.int(3)], clock),
          random.chance(0.3) ? jobs.clearQueueCommand(queue) : jobs.wakeQueuesCommand(NAMES, clock),
          jobs.deadLettersCommand(random.chance(0.5) ? 'requeueDead' : 'removeDead', dead),
        ])
      }
    },
    /** A third each of dead letters, jobs in a backoff, and delayed jobs. */
    *fill(items): Commands {
      for (let n = 0; n < items; n++) {
        const delayMs = 1 + ((n * 7919) % 500)
        const deduplication = { id: `é${n}`, windowMs: n % 5 === 0 ? delayMs : 100 }
        yield jobs.addJobCommand({
          clock: 0,
          queue: 'a',
          delayMs: n % 3 === 2 ? delayMs : 0,
          retry: undefined,
          deduplication,
          value: BYTE,
        })
        if (n % 3 === 2) continue
        yield jobs.takeCommand({ ...TAKE, number: 1 })
        yield jobs.endDeliveriesCommand(
          [{ number: 1, outcome: n % 3 === 0 ? 'rejected' : 'failed', error: 'e', delayMs }],
          0,
        )
      }
    },
    bulk: [
      jobs.takeCommand({ ...TAKE, number: 1 }),
      jobs.deadLettersCommand('requeueDead', { clock: 0, queue: 'a', ids: undefined }),
      jobs.clearQueueCommand('a'),
      jobs.wakeQueuesCommand(['a'], 0),
    ],
  },
  'sa checkpoints': {
    create: (output, background) => new CheckpointTable(output, background),
    *random(random): Commands {
      for (let number = 1; ; number++) {
        const name = random.pick(NAMES)
        const attributes = { ...ATTRIBUTES, creationFlags: name === 'a' ? 10 : 1 }
        const { checkpoint = 0 } = yield encodeCheckpointCommand({ kind: 'open', number, name, attributes, clock: 0 })
        for (let clock = 0; clock < 12; clock++) {
          const section = new Uint8Array(random.int(3))
          const target = {
            checkpoint,
            section,
            clock,
            data: dataOf(random),
            expirationTime: maybe(random, SECOND_NS) ?? NEVER_EXPIRES,
          }
          yield encodeCheckpointCommand(
            random.pick<CheckpointCommand>([
              { ...target, kind: 'create' },
              { ...target, kind: 'write', pieces: [{ ...target, offset: random.pick([0, 5, 16_380]) }] },
              { ...target, kind: random.pick(['overwrite', 'limit', 'delete', 'activate'] as const) },
              random.chance(0.2)
                ? { ...target, kind: 'retain', duration: BigInt(random.int(2)) }
                : { kind: 'expire', deadlines: [checkpoint + random.int(20)] },
            ]),
          )
        }
        if (random.chance(0.3)) yield encodeCheckpointCommand({ kind: 'unlink', name })
        yield encodeCheckpointCommand({ kind: 'close', numbers: [number], clock: 1 })
      }
    },
    *fill(items): Commands {
      for (let number = 0; number * ATTRIBUTES.maxSections < items; number++) {
        const { checkpoint = 0 } = yield encodeCheckpointCommand({
          kind: 'open',
          number,
          name: `${number}`,
          attributes: ATTRIBUTES,
          clock: 0,
        })
        const create = encodeCheckpointCommand({
          kind: 'create',
          checkpoint,
          section: new Uint8Array(),
          expirationTime: SECOND_NS,
          data: BYTE,
          clock: 0,
        })
        for (let n = 0; n < Math.min(items, ATTRIBUTES.maxSections); n++) yield create
      }
    },
    bulk: [
      encodeCheckpointCommand({ kind: 'unlink', name: '0' }),
      encodeCheckpointCommand({ kind: 'close', numbers: [0], clock: 0 }),
    ],
  },
  'sa events': {
    create: (output, background) => new ChannelTable(output, background),
    *random(random): Commands {
      for (let number = 1; ; number++) {
        const name = random.pick(NAMES)
        const { channel = 0 } = yield events.openChannelCommand(number, name, true, 0)
        for (let n = 0; n < 5; n++) {
          const { event } = yield events.publishEventCommand(channel, {
            ...EVENT,
            data: dataOf(random),
            retentionTime: BigInt(random.int(4)),
          })
          if (event && random.chance(0.4)) yield events.clearEventCommand(channel, event - BigInt(random.int(9)))
          if (random.chance(0.05)) yield events.unlinkChannelCommand(name)
        }
        yield events.changeOpensCommand([number], [])
      }
    },
    *fill(items): Commands {
      const { channel = 0 } = yield events.openChannelCommand(0, 'a', true, 0)
      for (let n = 0; n < items; n++) yield events.publishEventCommand(channel, EVENT)
    },
    bulk: [events.unlinkChannelCommand('a')],
  },
  'sa locks': {
    create: output => new LckTable(output),
    *random(random): Commands {
      for (;;) {
        const open = random.int(4)
        yield lck.openLckCommand({ ...SA_OPEN, number: open, name: random.pick(NAMES) })
        yield lck.lockLckCommand({ ...SA_LOCK, number: random.int(8), open, isExclusive: random.chance(0.3) })
        yield random.pick([
          lck.unlockLckCommand([random.int(8)]),
          lck.closeLckCommand([random.int(4)]),
          lck.purgeLckCommand(open),
        ])
      }
    },
    *fill(items): Commands {
      for (let number = 0; number < items; number++) {
        yield lck.openLckCommand({ ...SA_OPEN, number, name: `${number % 2 && number}` })
        yield lck.lockLckCommand({ ...SA_LOCK, number, open: number })
      }
    },
    bulk: [],
  },
  'sa messages': {
    create: output => new MsgTable(output),
    *random(random): Commands {
      for (let number = 100; ; ) {
        const name = random.pick(NAMES)
        const open = ++number
        const { queue = 0 } = yield msgCommand(open, {
          kind: 'open',
          name,
          attributes: AREAS,
          isEmptied: random.chance(0.2),
        })
        for (let n = 0; n < 10; n++) {
          const content = { ...MESSAGE, priority: random.int(2), senderName: maybe(random, 'é'), data: dataOf(random) }
          const body = random.pick<MsgBody>([
            { kind: 'send', destination: random.pick([...NAMES, 'group']), content, replyRoom: maybe(random, 9) },
            { kind: 'get', queue, open, room: maybe(random, 9) ?? ANY_ROOM, mayWait: true },
            random.chance(0.5)
              ? { kind: 'createGroup', name: 'group', policy: 'broadcast' }
              : { kind: 'insert', group: 'group', queue: name },
          ])
          yield msgCommand(++number, body, [number - 3])
        }
        if (random.chance(0.1)) yield msgCommand(0, { kind: 'unlink', name })
        yield msgCommand(0, { kind: 'abandon', requests: [], connections: [1] })
      }
    },
    *fill(items): Commands {
      yield msgCommand(1, { kind: 'open', name: 'a', attributes: AREAS, isEmptied: false })
      for (let n = 0; n < items; n++)
        yield msgCommand(0, { kind: 'send', destination: 'a', content: MESSAGE, replyRoom: undefined })
    },
    bulk: [
      msgCommand(0, { kind: 'abandon', requests: [1], connections: [] }),
      msgCommand(2, { kind: 'open', name: 'a', attributes: AREAS, isEmptied: true }),
    ],
  },
}
