// One value of every command, frame and message that services encode. compatibility.test.ts compares their encodings
// with stored bytes. Add samples freely, but do not change existing ones: their bytes came from an earlier version.

import { NoQuorumError } from '../../../../src/connection/core/errors.js'
import { decodeEvsMessage, encodeEvsMessage } from '../../../../src/connection/evs/state.js'
import { decodePublished, encodePublished } from '../../../../src/coordination/channels/message.js'
import * as locks from '../../../../src/coordination/locks/state.js'
import * as maps from '../../../../src/coordination/maps/state.js'
import * as queues from '../../../../src/coordination/queues/commands.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import type { ClientFrame, ServerFrame } from '../../../../src/coordination/server-connection/server-frames.js'
import { decodeFrame, encodeFrame } from '../../../../src/coordination/server-connection/server-frames.js'
import type { OwnedMachine } from '../../../../src/coordination/state-machine/owned-machine.js'
import { type CheckpointCommand, encodeCheckpointCommand } from '../../../../src/saforum/ckpt/layout.js'
import { CheckpointTable } from '../../../../src/saforum/ckpt/state.js'
import { decodeClmAnnouncement, encodeClmAnnouncement } from '../../../../src/saforum/clm/state.js'
import * as evt from '../../../../src/saforum/evt/messages.js'
import { ChannelTable } from '../../../../src/saforum/evt/state.js'
import * as lck from '../../../../src/saforum/lck/commands.js'
import { LckTable } from '../../../../src/saforum/lck/state.js'
import { encodeMsgCommand, type MsgBody } from '../../../../src/saforum/msg/commands.js'
import { MsgTable } from '../../../../src/saforum/msg/state.js'

export const owner = { nodeId: 0x81020304, pid: 77 }
const clock = 1_700_000_000_000_000
const value = Uint8Array.of(0xca, 0xfe)
const long = 0x01020304_05060708n
const name = 'né'
const ignore = () => {}

const lock = { number: 1, kind: 1, name, isShared: true, mayWait: false, pid: 9, ttlMs: 500, clock } as const
const ticket = { owner, number: 40, pid: 9, ttlMs: 500, since: clock, renewals: 3 }
const change = { map: name, key: 'k', value, expected: 'any', isEphemeral: true, ttlMs: 500, clock } as const
const take = { number: 1, queue: name, mayWait: true, pid: 9, ttlMs: 500, clock }
const event = {
  priority: 2,
  retentionTime: long,
  publishTime: clock,
  publisherName: name,
  patterns: [value],
  data: value,
}
const lckLock = {
  number: 2,
  open: 1,
  isExclusive: true,
  isOrphanable: false,
  isQueued: true,
  mayWait: true,
  signal: long,
}

const attributes = {
  creationFlags: 1,
  checkpointSize: 900,
  retentionDuration: long,
  maxSections: 3,
  maxSectionSize: 300,
  maxSectionIdSize: 8,
}
const section = { checkpoint: clock, section: Uint8Array.of(1), clock }
const CHECKPOINT_COMMANDS: readonly CheckpointCommand[] = [
  { kind: 'open', number: 1, name, attributes, clock },
  { kind: 'close', numbers: [40], clock },
  { kind: 'keep', openings: [{ number: 1, checkpoint: clock }], clock },
  { kind: 'unlink', name: 'other' },
  { kind: 'retain', checkpoint: clock, duration: long, clock },
  { kind: 'activate', checkpoint: clock },
  { kind: 'delete', ...section },
  { kind: 'create', ...section, expirationTime: 2n ** 62n, data: value },
  { kind: 'limit', ...section, expirationTime: 2n ** 61n },
  { kind: 'overwrite', ...section, data: value },
  { kind: 'write', checkpoint: clock, pieces: [{ section: section.section, offset: 1, data: value }], clock },
  { kind: 'expire', deadlines: [40] },
]

const opened = { queue: 2, open: 1 }
const content = { type: 5, version: 6, priority: 1, senderName: name, data: value }
const MSG_COMMANDS: readonly MsgBody[] = [
  {
    kind: 'open',
    name,
    attributes: { isPersistent: false, sizes: [10, 20, 30, 40], retention: long },
    isEmptied: true,
  },
  { kind: 'setRetention', ...opened, retention: long },
  { kind: 'setThresholds', ...opened, reached: [5, 6, 7, 8], available: [1, 2, 3, 4] },
  { kind: 'unlink', name: 'other' },
  { kind: 'createGroup', name: 'g', policy: 'broadcast' },
  { kind: 'deleteGroup', name: 'other' },
  { kind: 'remove', group: 'g', queue: name },
  { kind: 'insert', group: 'g', queue: name },
  { kind: 'get', ...opened, room: 100, mayWait: false },
  { kind: 'send', destination: name, content, replyRoom: 100 },
  { kind: 'reply', senderNode: 3, slot: 40, content },
  { kind: 'cancel', ...opened },
  { kind: 'expire', request: 40 },
  { kind: 'abandon', requests: [40], connections: [41] },
  { kind: 'expireQueues', queues: [{ id: 40, renewals: 3 }] },
]

export interface ServiceSample {
  create(): OwnedMachine<unknown>
  /** Applied in this order, they produce the state of the stored snapshot. */
  readonly commands: Readonly<Record<string, Uint8Array>>
}

export const SERVICES: Readonly<Record<string, ServiceSample>> = {
  locks: {
    create: () => new locks.LockTable({ given: ignore, ended: ignore }),
    commands: {
      acquire: locks.acquireCommand(lock),
      wait: locks.acquireCommand({ ...lock, number: 2, isShared: false, mayWait: true }),
      release: locks.releaseCommand([40, 41], clock + 1),
      renew: locks.renewCommand(1),
      expire: locks.expireCommand([{ ...lock, ...ticket, fence: 1 }], clock + 2),
    },
  },
  maps: {
    create: () => new maps.MapTable(ignore),
    commands: {
      set: maps.changeCommand(change),
      delete: maps.changeCommand({ ...change, value: undefined, expected: 40, isEphemeral: false }),
      clear: maps.clearCommand('other'),
      expire: maps.expireEntriesCommand([{ ...change, ...ticket, version: 40, renewals: 0 }]),
    },
  },
  queues: {
    create: () => new QueueTable({ given: ignore, ended: ignore }),
    commands: {
      put: queues.putCommand(name, value, clock),
      putPending: queues.putCommand('pending', value, clock),
      take: queues.takeCommand(take),
      wait: queues.takeCommand({ ...take, number: 2 }),
      done: queues.doneCommand(40),
      return: queues.returnCommand([40, 41], clock + 2),
      renew: queues.renewJobCommand(1),
      expire: queues.expireJobsCommand([ticket], clock + 3),
      clear: queues.clearQueueCommand('other'),
    },
  },
  evt: {
    create: () => new ChannelTable({ published: ignore, forgotten: ignore, closed: ignore }),
    commands: {
      open: evt.openChannelCommand(1, name, true, clock),
      changeOpens: evt.changeOpensCommand([40], [{ number: 2, channel: 41, name: 'other' }]),
      unlink: evt.unlinkChannelCommand('other'),
      publish: evt.publishEventCommand(clock, event),
      clear: evt.clearEventCommand(clock, long),
      expire: evt.expireEventsCommand([evt.eventOf(event, clock, owner, 40)]),
    },
  },
  lck: {
    create: () => new LckTable({ changed: ignore, openChanged: ignore, blocked: ignore }),
    commands: {
      open: lck.openLckCommand({ number: 1, connection: 5, name, isCreating: true, hasCallback: false }),
      close: lck.closeLckCommand([40]),
      lock: lck.lockLckCommand(lckLock),
      unlock: lck.unlockLckCommand([41]),
      purge: lck.purgeLckCommand(1),
    },
  },
  ckpt: {
    create: () => new CheckpointTable({ began: ignore, ended: ignore }),
    commands: Object.fromEntries(CHECKPOINT_COMMANDS.map(command => [command.kind, encodeCheckpointCommand(command)])),
  },
  msg: {
    create: () =>
      new MsgTable({
        answered: ignore,
        arrived: ignore,
        queueChanged: ignore,
        groupChanged: ignore,
        capacityChanged: ignore,
      }),
    commands: Object.fromEntries(
      MSG_COMMANDS.map((body, i) => [
        body.kind,
        encodeMsgCommand({ number: i + 1, epoch: 0, connection: 5, clock, taken: [i] }, body),
      ]),
    ),
  },
}

const FRAMES: readonly (ClientFrame | ServerFrame)[] = [
  { kind: 'open', version: 1, service: name },
  { kind: 'submit', number: 40, command: value },
  { kind: 'sync', number: 40 },
  { kind: 'begin', service: name },
  { kind: 'welcome', self: owner, snapshot: value },
  { kind: 'state', snapshot: value },
  { kind: 'active', isActive: true },
  { kind: 'applied', owner, number: 40, command: value },
  { kind: 'left', owners: [owner] },
  { kind: 'synced', number: 40 },
  { kind: 'failed', number: 40, error: Object.assign(new NoQuorumError(1, 2), { message: name }) },
  { kind: 'begun', isNeeded: true },
]

export interface MessageSample {
  readonly value: unknown
  readonly bytes: Uint8Array
  decode(bytes: Uint8Array): unknown
}

function message<Value>(
  value: Value,
  encode: (value: Value) => Uint8Array,
  decode: MessageSample['decode'],
): MessageSample {
  return { value, bytes: encode(value), decode }
}

export const MESSAGES: Readonly<Record<string, MessageSample>> = {
  ...Object.fromEntries(
    FRAMES.map(frame => [`frame.${frame.kind}`, message(frame, encodeFrame, bytes => decodeFrame(bytes.subarray(4)))]),
  ),
  channel: message({ incarnation: 5, number: 40, time: clock, value }, encodePublished, decodePublished),
  evs: message({ groups: ['a', name], data: value }, encodeEvsMessage, decodeEvsMessage),
  clm: message(
    { ring: { nodeId: 3, seq: 40 }, bootTime: 5, records: [{ nodeId: 4, bootTime: 6, initialView: 7 }] },
    encodeClmAnnouncement,
    decodeClmAnnouncement,
  ),
}
