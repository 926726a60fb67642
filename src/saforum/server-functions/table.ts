// The SA Forum and EVS calls of the server (spec: sa-calls). In: the table of functions. Out: a handler for each,
// which validates the arguments and passes them to the client's connection.

import type { CallHandler, CallTable, RunningCall } from '../../connection/call-protocol/session.js'
import { COMPONENT_VARIABLE } from '../../failover/agent/guard/guard-messages.js'
import { AGENT_VARIABLE } from '../../failover/agent/registration/component-frames.js'
import { WRITE_PIPELINING_KEY } from '../ckpt/pipeline.js'
import { CheckpointSession } from '../ckpt/session.js'
import { readPipelining } from '../common/pipelining.js'
import { findSaSession } from '../common/session.js'
import { warn } from '../common/warnings.js'
import { PIPELINING_KEY } from '../evt/limits.js'
import { EvtSession } from '../evt/session.js'
import { SaConnection, type SaReply } from './connection.js'
import { SA_INTERFACES, type SaInterface, saLifecycleOf } from './functions.js'
import { SA_TYPES, type SaFields, saArray, saChoice, saObject } from './types.js'

const { BOOLEAN, HANDLE, NAME, U8 } = SA_TYPES
const FLAG = { ...BOOLEAN, isOptional: true }
const VERSION = saObject({ releaseCode: NAME, majorVersion: U8, minorVersion: U8 })
const VARIABLE = { ...NAME, isOptional: true }
const ENVIRONMENT = { ...saObject({ [AGENT_VARIABLE]: VARIABLE, [COMPONENT_VARIABLE]: VARIABLE }), isOptional: true }

const AFTER_SENDS = ['saMsgDispatch', 'saMsgQueueStatusGet', 'saMsgFinalize']

/** `run` receives the arguments in the order of `parameters`. */
function handlerOf(
  parameters: SaFields,
  run: (connection: SaConnection, args: readonly unknown[], running: RunningCall) => Promise<SaReply>,
): CallHandler {
  const { read } = saObject(parameters)
  return (args, running) => {
    const { session } = running
    const connection = session.state('sa', () => new SaConnection(session))
    return run(connection, Object.values(read(args, 'args', connection.client) as object), running)
  }
}

/** A stopping server waits only for the connections that accept posts. */
async function mayPipeline(connection: SaConnection, key: string): Promise<boolean> {
  if (!(await readPipelining(connection.client.cluster, key))) return false
  if (!connection.streams.acceptsPosts) warn(`${key} has no effect, because the server has no native code`)
  return connection.streams.acceptsPosts
}

function initializerOf(prefix: string, { callbacks }: SaInterface): CallHandler {
  const isAmf = prefix.startsWith('saAmf')
  const parameters = {
    callbacks: { ...saArray(saChoice(callbacks)), isOptional: true },
    ...(prefix !== 'evs' && { version: VERSION }),
    ...(isAmf && { environment: ENVIRONMENT }),
    ...(prefix === 'saEvt' && { absorbBursts: FLAG }),
  }
  return handlerOf(parameters, async (connection, [names = [], version, option], { session }) => {
    // All other AMF calls need the handle that this one returns.
    if (isAmf) await session.authorize('amf')
    if (isAmf) Object.assign(connection.client.environment, option)
    const reply = await connection.initialize(prefix, names as string[], version)
    const created = findSaSession((reply.evtHandle ?? reply.ckptHandle) as bigint)
    if (created instanceof CheckpointSession && connection.allowsPipelinedWrites) {
      created.isPipelined = await mayPipeline(connection, WRITE_PIPELINING_KEY)
      reply.pipelinesWrites = created.isPipelined
    }
    if (created instanceof EvtSession && option === true) {
      created.bursts.absorbsBursts = true
      created.isPipelined = await mayPipeline(connection, PIPELINING_KEY)
      if (created.isPipelined) reply.isPipelined = true
    }
    // Node.js clients, which do not set `absorbBursts`, pass the whole result on to their caller.
    return prefix === 'evs' || option === true ? { ...reply, hasShortcuts: true } : reply
  })
}

function* callsOf(prefix: string, service: SaInterface): Generator<[string, CallHandler]> {
  const names = saLifecycleOf(prefix)
  yield [names.initialize, initializerOf(prefix, service)]
  yield [
    names.dispatch,
    handlerOf(
      { [service.handle]: HANDLE, blocking: FLAG, ...(prefix === 'saEvt' && { withEvent: FLAG }) },
      (connection, [own, blocking, withEvent]) =>
        connection[withEvent ? 'dispatchWithEvent' : 'dispatch'](names.dispatch, own as bigint, blocking === true),
    ),
  ]
  for (const step of ['select', 'finalize'] as const) {
    const name = names[step]
    yield [name, handlerOf({ [service.handle]: HANDLE }, (connection, [own]) => connection[step](name, own as bigint))]
  }
  for (const [name, parameters] of Object.entries({ ...service.generated, ...service.custom })) {
    const method = name.endsWith('Async') ? 'callAsync' : name.startsWith('evs_mcast') ? 'multicast' : 'call'
    yield [name, handlerOf(parameters, (connection, args, running) => connection[method](name, args, running))]
  }
}

function afterSends(handler: CallHandler): CallHandler {
  return (args, running) => {
    const { session } = running
    const committing = session.state('sa', () => new SaConnection(session)).sendsCommitted()
    return committing?.then(() => handler(args, running)) ?? handler(args, running)
  }
}

export const SA_CALLS: CallTable = Object.fromEntries(
  Object.entries(SA_INTERFACES)
    .flatMap(([prefix, service]) => [...callsOf(prefix, service)])
    .map(([name, handler]) => [name, AFTER_SENDS.includes(name) ? afterSends(handler) : handler]),
)
