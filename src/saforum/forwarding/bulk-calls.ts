// The server's end of the SA Forum calls that have no function (spec: sa-calls 6 to 11). Most combine the plain calls:
// with a round trip for each callback, a subscriber would fall behind a publisher and lose events.

import { type CallMessage, decodeCallMessage } from '../../connection/call-protocol/messages.js'
import type { CallHandler, CallSession, CallTable } from '../../connection/call-protocol/session.js'
import type { ActiveRole } from '../../coordination/fencing/role-marks.js'
import { CHECKPOINTS } from '../ckpt/session.js'
import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_TRY_AGAIN, SA_AIS_OK } from '../common/ais.js'
import { checkSaName, resultOf, resultWith } from '../common/session.js'
import { type EventContent, FRESH_EVENT } from '../evt/messages.js'
import { EVT_CHANNELS, EVT_EVENTS } from '../evt/session.js'
import { MSG_RECEIPTS } from '../msg/session.js'
import { SaConnection, type SaReply } from '../server-functions/connection.js'
import { rematchEvent } from '../server-functions/pipelined-events.js'
import { SA_TYPES, type SaFields, saArray, saChoice, saObject } from '../server-functions/types.js'
import { SA_PARAMETERS } from './arguments.js'
import { listSections } from './iteration.js'
import { AnnouncedRoles } from './roles.js'

/** The services that have replicated state. */
export const FORWARDED_SERVICES = ['saCkpt', 'saEvt', 'saLck', 'saMsg'] as const
/** Enough for the default backlog of a subscriber. */
export const TAKE_CALLBACKS_MAX = 1024
const TAKE_BYTES_MAX = 4 << 20
/** A client with at most this many unanswered `sa.start` calls is slowed down, but never refused. */
export const START_WINDOW = 256
/** Enough for one element for each section of the largest checkpoint. */
const VECTOR_TEXT_BYTES_MAX = 10 << 20

export interface TakenEvent {
  readonly channelHandle: bigint
  readonly id: bigint | undefined
  readonly content: EventContent
}

export interface TakenCallback {
  readonly callback: string
  readonly args: unknown[]
  readonly event?: TakenEvent
  readonly checkpointId?: number | undefined
}

const { HANDLE, U32, U64, SIZE, BYTES, BOOLEAN, NAME } = SA_TYPES
const { eventHandle: _, ...ATTRIBUTES } = Object.fromEntries(SA_PARAMETERS.get('saEvtEventAttributesSet')!.inputs!)

const ROLE = saObject({ work: NAME, holder: NAME, origin: NAME, number: SIZE, peers: saArray(NAME) })

function announcedRolesOf(session: CallSession): AnnouncedRoles {
  return session.state('announced roles', () => new AnnouncedRoles(session))
}

function handlerOf(
  fields: SaFields,
  run: (connection: SaConnection, args: CallMessage, session: CallSession) => Promise<SaReply>,
): CallHandler {
  const { read } = saObject(fields)
  return (args, { session }) => {
    const connection = session.state('sa', () => new SaConnection(session))
    return run(connection, read(args, 'args', connection.client) as CallMessage, session)
  }
}

function callNamed(connection: SaConnection, name: string, args: unknown): Promise<SaReply> {
  return connection.call(name, Object.values(SA_PARAMETERS.get(name)!.read(args, 'args', connection.client) as object))
}

async function take(connection: SaConnection, { service, handle, limit, blocking }: CallMessage): Promise<SaReply> {
  const callbacks: TakenCallback[] = []
  let bytes = 0
  let reply: SaReply & Partial<TakenCallback>
  do {
    reply = await connection.dispatch(`${service}Dispatch`, handle as bigint, blocking === true)
    const { callback, args = [] } = reply
    if (callback === 'saEvtEventDeliverCallback') {
      const event = takeEvent(args[1] as bigint)
      if (event === undefined) continue
      bytes += event.content.patterns.reduce((sum, { length }) => sum + length, event.content.data.length)
      callbacks.push({ callback, args, event })
    } else if (callback === 'saCkptCheckpointOpenCallback') {
      callbacks.push({ callback, args, checkpointId: CHECKPOINTS.find(args[1] as bigint)?.id })
    } else if (callback !== undefined) callbacks.push({ callback, args })
  } while (
    reply.rc === SA_AIS_OK &&
    reply.pending &&
    callbacks.length < Math.min(limit as number, TAKE_CALLBACKS_MAX) &&
    bytes < TAKE_BYTES_MAX
  )
  return { rc: reply.rc, callbacks, pending: reply.pending }
}

/** Frees the handle. Returns undefined if a concurrent call has closed the channel. */
function takeEvent(handle: bigint): TakenEvent | undefined {
  const event = EVT_EVENTS.find(handle)
  if (event === undefined) return undefined
  event.channel.freeEvent(handle)
  const { priority, retentionTime, publishTime, publisherName, patterns, data } = event.content
  const content = { priority, retentionTime, publishTime, publisherName, patterns, data }
  return { channelHandle: event.channel.handle, id: event.id, content }
}

/** Has no `await`, so that the publication precedes the connection's next call. */
async function publish(
  connection: SaConnection,
  { channelHandle, eventData, ...attributes }: CallMessage,
): Promise<SaReply> {
  const channel = EVT_CHANNELS.find(channelHandle as bigint)
  if (channel === undefined) return { rc: SA_AIS_ERR_BAD_HANDLE }
  const event = { channel, id: undefined, content: FRESH_EVENT }
  const handle = channel.addEvent(event)
  const setting = connection.call('saEvtEventAttributesSet', [handle, ...Object.values(attributes)])
  const wasRefused = event.content === FRESH_EVENT
  const reply = wasRefused ? setting : connection.call('saEvtEventPublish', [handle, eventData])
  channel.freeEvent(handle)
  return reply
}

async function pipeline({ streams: { events } }: SaConnection, args: CallMessage): Promise<SaReply> {
  if (events === undefined) return { rc: SA_AIS_ERR_BAD_HANDLE }
  const { eventHandle, eventData, eventId, reserve } = args as {
    eventHandle: bigint
    eventData: Uint8Array
    eventId?: bigint
    reserve?: number
  }
  return resultWith(() => events.publish(eventHandle, eventData, eventId, reserve))
}

async function start(connection: SaConnection, { call, args }: CallMessage): Promise<SaReply> {
  const { operations } = connection.client
  if (operations.size >= 4 * START_WINDOW) return { rc: SA_AIS_ERR_TRY_AGAIN }
  const reply = await callNamed(connection, call as string, args)
  if (operations.size > START_WINDOW) await [...operations].at(-START_WINDOW)?.catch(() => {})
  return reply
}

function receiptHandlerOf(isReceived: boolean): CallHandler {
  return handlerOf({ receipt: HANDLE }, (_, { receipt }) =>
    resultOf(async () => {
      await MSG_RECEIPTS.get(receipt as bigint).session.settleReceipt(receipt as bigint, isReceived)
      return {}
    }),
  )
}

export const SA_BULK_CALLS: CallTable = {
  'sa.identify': handlerOf({ process: SA_TYPES.NAME }, ({ client }, { process }) =>
    resultOf(() => {
      checkSaName(process as string)
      client.processName ??= process as string
      return {}
    }),
  ),
  'sa.allowPipelinedWrites': handlerOf({}, async connection => {
    connection.allowsPipelinedWrites = true
    return { rc: SA_AIS_OK }
  }),
  'sa.roles': handlerOf({ roles: saArray(ROLE) }, async ({ client }, { roles }, session) => {
    client.announcedRoles = announcedRolesOf(session)
    announcedRolesOf(session).announce(roles as ActiveRole[])
    return { rc: SA_AIS_OK }
  }),
  'sa.rolesConfirmed': handlerOf({ isActive: { ...BOOLEAN, isOptional: true } }, async (_, { isActive }, session) => {
    announcedRolesOf(session).answered(isActive as boolean | undefined)
    return { rc: SA_AIS_OK }
  }),
  'sa.confirm': receiptHandlerOf(true),
  'sa.requeue': receiptHandlerOf(false),
  'sa.reopen': handlerOf({ ckptHandle: HANDLE, checkpointId: SIZE, checkpointOpenFlags: U32 }, (connection, args) =>
    connection.call('sa.reopen', Object.values(args)),
  ),
  'sa.take': handlerOf(
    { service: saChoice(FORWARDED_SERVICES), handle: HANDLE, limit: U32, blocking: { ...BOOLEAN, isOptional: true } },
    take,
  ),
  'sa.read': handlerOf({ handle: HANDLE, bytes: SIZE }, (connection, { handle, bytes }) =>
    connection.streams.read(handle as bigint, bytes as number),
  ),
  'sa.rematch': handlerOf({ eventHandle: HANDLE }, (_, { eventHandle }) => rematchEvent(eventHandle as bigint)),
  'sa.pipeline': handlerOf(
    {
      eventHandle: HANDLE,
      eventData: BYTES,
      eventId: { ...U64, isOptional: true },
      reserve: { ...U32, isOptional: true },
    },
    pipeline,
  ),
  'sa.publish': handlerOf({ channelHandle: HANDLE, eventData: BYTES, ...ATTRIBUTES }, publish),
  'sa.sections': handlerOf({ sectionIterationHandle: HANDLE, position: U32, limit: U32 }, (_, args) =>
    listSections(args.sectionIterationHandle as bigint, args.position as number, args.limit as number),
  ),
  'sa.start': handlerOf(
    { call: saChoice([...SA_PARAMETERS.keys()].filter(name => name.endsWith('Async'))), args: { read: args => args } },
    start,
  ),
  'sa.vector': handlerOf(
    { call: saChoice(['saCkptCheckpointRead', 'saCkptCheckpointWrite']), frame: BYTES },
    (connection, { call, frame }) =>
      callNamed(connection, call as string, decodeCallMessage(frame as Uint8Array, VECTOR_TEXT_BYTES_MAX)),
  ),
}
