// The layout of a log entry of a coordination service: [time stamp] [quota] body. Each part starts with a u32, which is
// either a tag or the connection number of a client. Bytes to objects and back; connections.ts applies them.

import { hasHeadroom, withHeader } from '../../base/pooled-bytes.js'
import { encodeWith, listOf, VIEW } from '../../connection/codecs/codecs.js'
import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { encodeGateCommand, type GateCommand } from '../fencing/grant-gate.js'
import { QUOTA, type Quota } from '../quota/size-limit.js'
import { TIME_STAMP, type TimeStamp } from '../time/service-time.js'
import { CONTROL_COMMAND, type ControlCommand } from './control-commands.js'

/**
 * The first connection number. Connection numbers replace process ids in owner ids, and real process ids are far lower.
 */
export const FIRST_CONNECTION = 2 ** 31
const Tag = { DIRECT: 0, GATE: 1, STAMP: 2, CONTROL: 3, BATCH: 4, EPOCH_STAMP: 5, QUOTA: 6, SESSIONS: 7 } as const
const BATCH = listOf(VIEW)
/** The tag, the count, and the length of the first command. */
const BATCH_HEADER_BYTES = 12

/** A stamp, and the epoch of the service time to which its reading belongs. */
export type EpochStamp = TimeStamp & { readonly epoch: number }

type Body =
  /** A command of the replica itself: for the state machine, for the grant gate, or one of control-commands.ts. */
  | { readonly kind: 'direct' | 'gate' | 'control'; readonly command: Uint8Array }
  /** Several commands of the replica itself, or of ../sessions/commands.ts. */
  | { readonly kind: 'batch' | 'sessions'; readonly commands: readonly Uint8Array[] }
  /** `number` is the client's own number for its command. */
  | { readonly kind: 'client'; readonly connection: number; readonly number: number; readonly command: Uint8Array }
  | { readonly kind: 'disconnect'; readonly connection: number }
  | { readonly kind: 'malformed' }

interface Envelope {
  readonly stamp: EpochStamp | undefined
  readonly quota: Quota | undefined
  readonly body: Body
}

/**
 * Never throws, because the stamp of a malformed body still counts. A tag that the level lacks is read as a connection
 * number, as older replicas read it. The commands are views of `bytes`.
 */
export function decodeEnvelope(bytes: Uint8Array, level: number): Envelope {
  const fields = new FieldReader(bytes)
  let tag = fields.u32()
  let stamp: EpochStamp | undefined
  let quota: Quota | undefined
  const hasEpoch = tag === Tag.EPOCH_STAMP && hasRule(level, 'timeEpochs')
  if (hasEpoch || (tag === Tag.STAMP && hasRule(level, 'serviceTime'))) {
    stamp = { reading: fields.u53(), timeOfDay: fields.u53(), epoch: hasEpoch ? fields.u32() : 0 }
    tag = fields.u32()
  }
  if (tag === Tag.CONTROL && hasRule(level, 'controlCommands'))
    return { stamp, quota, body: { kind: 'control', command: fields.rest() } }
  if (tag === Tag.QUOTA && hasRule(level, 'replicatedQuota')) {
    quota = QUOTA.read(fields)
    tag = fields.u32()
  }
  return { stamp, quota, body: readBody(fields, tag, level) }
}

function readBody(fields: FieldReader, tag: number, level: number): Body {
  if (tag === Tag.DIRECT) return { kind: 'direct', command: fields.rest() }
  if (tag === Tag.GATE) return { kind: 'gate', command: fields.rest() }
  if (tag === Tag.BATCH && hasRule(level, 'commandBatches')) return readBatch(fields, 'batch')
  if (tag === Tag.SESSIONS && hasRule(level, 'sessions')) return readBatch(fields, 'sessions')
  const number = fields.u53()
  const command = fields.rest()
  if (!fields.isWhole) return { kind: 'malformed' }
  if (command.length === 0) return { kind: 'disconnect', connection: tag }
  return { kind: 'client', connection: tag, number, command }
}

function readBatch(fields: FieldReader, kind: 'batch' | 'sessions'): Body {
  const commands = BATCH.read(fields)
  return fields.isWhole ? { kind, commands } : { kind: 'malformed' }
}

/** A command of the replica itself. */
export function directCommand(command: Uint8Array): Uint8Array {
  return withHeader(4, command)
}

/** Commands of the replica, or of sessions. The result is a list with the result or the `BatchFailure` of each. */
export function batchCommand(commands: readonly Uint8Array[], isOfSessions = false): Uint8Array {
  const bytes = commands.reduce((sum, { length }) => sum + 4 + length, 8)
  const fields = FieldWriter.singleUse(
    commands.length === 1 && hasHeadroom(BATCH_HEADER_BYTES, commands[0]!) ? BATCH_HEADER_BYTES : bytes,
  )
  fields.u32(isOfSessions ? Tag.SESSIONS : Tag.BATCH)
  BATCH.write(fields, commands)
  return fields.finish()
}

export function connectionCommand(connection: number, number: number, command: Uint8Array): Uint8Array {
  const fields = new FieldWriter(12)
  fields.u32(connection)
  fields.u53(number)
  return fields.finishWith(command)
}

export function connectionEndCommand(connection: number): Uint8Array {
  return connectionCommand(connection, 0, new Uint8Array())
}

export function gateCommand(command: GateCommand): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Tag.GATE)
  fields.raw(encodeGateCommand(command))
  return fields.finish()
}

export function controlCommand(command: ControlCommand): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Tag.CONTROL)
  fields.raw(encodeWith(CONTROL_COMMAND, command))
  return fields.finish()
}

/** Prefixes a command or a batch with the quota that all replicas apply to it. */
export function quotaCommand(quota: Quota, command: Uint8Array): Uint8Array {
  const fields = new FieldWriter(4 + QUOTA.minBytes)
  fields.u32(Tag.QUOTA)
  QUOTA.write(fields, quota)
  return fields.finishWith(command)
}

/** Prefixes any of the commands above with a time stamp. */
export function stampedCommand({ reading, timeOfDay }: TimeStamp, command: Uint8Array, epoch = 0): Uint8Array {
  const fields = new FieldWriter((epoch === 0 ? 4 : 8) + TIME_STAMP.minBytes)
  fields.u32(epoch === 0 ? Tag.STAMP : Tag.EPOCH_STAMP)
  fields.u53(reading)
  fields.u53(timeOfDay)
  if (epoch !== 0) fields.u32(epoch)
  return fields.finishWith(command)
}
