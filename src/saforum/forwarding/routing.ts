// The public functions of the services with replicated state. A session runs on the coordination server if that
// accepts its initialization, and in this process otherwise. Every other call goes to where its handle belongs.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { SaCkptIOVectorElementT } from '../ckpt/types.js'
import {
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  type SaDispatchFlagsT,
  type SaVersionT,
} from '../common/ais.js'
import { acquireCluster, chosenCluster, currentCluster, endingWith } from '../common/cluster.js'
import { explainSplitProtection } from '../common/split-errors.js'
import type { SaReply } from '../server-functions/connection.js'
import { namedArguments, SA_PARAMETERS } from './arguments.js'
import { FORWARDED_SERVICES } from './bulk-calls.js'
import { callLocally, initializeLocally, LOCAL_API, type SaFunction, type StatefulApi } from './local.js'
import { HANDLE_FIELD, RemoteSaSession } from './session.js'

async function initialize(service: string, args: readonly unknown[]): Promise<SaReply> {
  const chosen = chosenCluster()
  if (chosen !== undefined && chosen.context.serverSocket === undefined) return initializeLocally(service, chosen, args)
  const callbacks = (args[0] ?? {}) as CallMessage
  const { releaseCode, majorVersion } = (args[1] ?? {}) as Partial<SaVersionT>
  // This process also reports all failures, such as a wrong version or a missing daemon.
  const acquired = await acquireCluster().catch(() => undefined)
  if (acquired === undefined) return initializeLocally(service, chosen, args)
  const { cluster, release } = acquired
  const version = { releaseCode, majorVersion, minorVersion: 0 }
  const session = new RemoteSaSession({ service, cluster, chosen, callbacks, version })
  const reply = await session.initialize()
  if (reply === undefined) return initializeLocally(service, chosen, args).finally(release)
  endingWith(cluster, session.queue).onFinalize(release)
  return reply
}

/** The functions of a session that have no entry in the table of calls. */
async function callOnSession(session: RemoteSaSession, name: string, args: readonly unknown[]): Promise<SaReply> {
  if (name.endsWith('Finalize')) return session.finalize()
  if (name.endsWith('SelectionObjectGet')) return { rc: SA_AIS_OK, selectionObject: session.queue.selectionObject }
  // The local function checks all other arguments before it refuses the handle.
  const checked = await callLocally(name, args)
  if (checked.rc !== SA_AIS_ERR_BAD_HANDLE) return checked
  return { rc: name.endsWith('Dispatch') ? await session.queue.dispatch(args[1] as SaDispatchFlagsT) : SA_AIS_OK }
}

async function forward(
  session: RemoteSaSession,
  name: string,
  field: string,
  args: readonly unknown[],
): Promise<SaReply> {
  if (name === 'saEvtEventAllocate') {
    const eventHandle = session.channels.get(args[0] as bigint)?.addEvent()
    return eventHandle === undefined ? { rc: SA_AIS_ERR_BAD_HANDLE } : { rc: SA_AIS_OK, eventHandle }
  }
  if (name === 'saCkptSectionIterationNext')
    return session.iterations.get(args[0] as bigint)?.next() ?? { rc: SA_AIS_ERR_BAD_HANDLE }
  let fields: CallMessage
  try {
    fields = namedArguments(name, args)
  } catch {
    // This function reports invalid arguments by callback, as it does for a missing name.
    if (name === 'saCkptCheckpointOpenAsync')
      return forward(session, name, field, [args[0], args[1], undefined, undefined, 0])
    return refusalOf(name, args)
  }
  // The server only has to check the handle.
  if (name === 'saCkptIOVectorElementDataFree') fields = { ...fields, data: new Uint8Array() }
  if (name !== 'saCkptCheckpointRead') return session.call(name, field, fields)
  const elements = args[1] as readonly SaCkptIOVectorElementT[]
  if (elements.some(({ dataBuffer }) => dataBuffer && !(dataBuffer instanceof Uint8Array))) return refusalOf(name, args)
  return fillVector(elements, await session.call(name, field, fields))
}

/** The result for arguments that cannot be sent: the local function's, which checks them before the handle. */
async function refusalOf(name: string, args: readonly unknown[]): Promise<SaReply> {
  const reply = await callLocally(name, args)
  return reply.rc === SA_AIS_ERR_BAD_HANDLE || reply.rc === SA_AIS_ERR_NOT_EXIST
    ? { rc: SA_AIS_ERR_INVALID_PARAM }
    : reply
}

function fillVector(elements: readonly SaCkptIOVectorElementT[], reply: SaReply): SaReply {
  if (reply.rc !== SA_AIS_OK) return reply
  const ioVector = (reply.ioVector as Required<SaCkptIOVectorElementT>[]).map(({ dataBuffer, readSize }, index) => {
    const own = elements[index]?.dataBuffer
    own?.set(dataBuffer.subarray(0, own.length))
    return { ...elements[index], dataBuffer, readSize }
  })
  return { ...reply, ioVector }
}

function routed(service: string, name: string): SaFunction {
  if (name === `${service}Initialize`) return (...args) => initialize(service, args)
  const parameters = [...(SA_PARAMETERS.get(name)?.inputs?.keys() ?? [])]
  const position = Math.max(
    0,
    parameters.findIndex(each => HANDLE_FIELD.test(each)),
  )
  const field = parameters[position]
  return (...args) => {
    const session = RemoteSaSession.of(service, args[position])
    if (session !== undefined && field !== undefined) return forward(session, name, field, args)
    return session !== undefined && session.handle === args[0]
      ? callOnSession(session, name, args)
      : callLocally(name, args)
  }
}

/** Adds the reason to the failures of a lone node, wherever the session runs. It does not delay the result. */
function explained(name: string, call: SaFunction): SaFunction {
  const explain = ({ rc }: SaReply): void => {
    // `codeOf` or the remote session explains INVALID_PARAM.
    const cluster = rc === SA_AIS_OK || rc === SA_AIS_ERR_INVALID_PARAM ? undefined : currentCluster()
    if (cluster !== undefined) explainSplitProtection(cluster, name, rc)
  }
  return (...args) => {
    const reply = call(...args)
    // The caller gets a rejection.
    reply.then(explain, () => {})
    return reply
  }
}

export const ROUTED_API = Object.fromEntries(
  Object.entries(LOCAL_API).map(([name, value]) => {
    const service = FORWARDED_SERVICES.find(prefix => name.startsWith(prefix))
    return [name, service === undefined ? value : explained(name, routed(service, name))]
  }),
) as StatefulApi
