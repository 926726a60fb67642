// The calls behind the C functions of AMF A.01.01 (docs/reference/c-libraries.md). In: validated arguments. Out:
// results with the codes of B.01.01, which the C library renumbers. The node's agent executes the requests.

import { COMPONENT_CAPABILITIES, type ErrorRecovery } from '../../engine/config/amf/model.js'
import {
  SA_AIS_ERR_BAD_OPERATION,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NOT_EXIST,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaVersionT,
} from '../common/ais.js'
import { checkSaName, checkTrackFlags, registered, resultOf, SaError, SaService } from '../common/session.js'
import { warn } from '../common/warnings.js'
import { type A01Callbacks, A01Session, READINESS_STATES } from './a01-session.js'
import { HA_STATES } from './tracking.js'

type Reply = Promise<{ readonly rc: SaAisErrorT }>

interface ErrorReport {
  readonly probableCause: number
  readonly recommendedRecovery: number
  readonly additionalText: Uint8Array | undefined
}

const AMF = new SaService<A01Session>({ releaseCode: 'A', majorVersion: 1, minorVersion: 1 })

/** In the order of the values in the C header, which start at 1. */
const RECOVERIES: readonly (ErrorRecovery | 'internally_recovered')[] = [
  'no_recommendation',
  'internally_recovered',
  'component_restart',
  'component_failover',
  'node_switchover',
  'node_failover',
  'node_failfast',
  'cluster_reset',
]
const OPERATION_FLAGS = { none: 0, switchover: 1, shutdown: 2 } as const
/** The last value of `SaErrorT`. */
const ERROR_MAX = 28
/** SA_AMF_OPAQUE_BUFFER_SIZE_MAX. */
const ADDITIONAL_TEXT_BYTES_MAX = 512

/** Checks the names and the handle, and runs a call. */
function run(handle: bigint, names: readonly string[], call: (session: A01Session) => Promise<unknown>): Reply {
  return resultOf(async () => {
    for (const name of names) checkSaName(name)
    return { value: await call(AMF.get(handle)) }
  })
}

function respond(invocation: bigint, error: number, isStoppingComplete: boolean): Reply {
  return resultOf(() => {
    if (error < 1 || error > ERROR_MAX) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    A01Session.respond(invocation, error, isStoppingComplete)
    return {}
  })
}

export async function saAmfA01Initialize(callbacks: A01Callbacks, version: SaVersionT): Reply {
  const { handle, ...result } = await AMF.initialize(version, () => A01Session.open(callbacks))
  return { ...result, ...(handle !== undefined && { a01Handle: handle }) }
}

export function saAmfA01SelectionObjectGet(handle: bigint): Reply {
  return AMF.selectionObject(handle)
}

export function saAmfA01Dispatch(handle: bigint, flags: SaDispatchFlagsT): Reply {
  return AMF.dispatch(handle, flags)
}

export function saAmfA01Finalize(handle: bigint): Reply {
  return AMF.finalize(handle)
}

export function saAmfA01ComponentRegister(handle: bigint, name: string, proxy: string | undefined): Reply {
  return run(handle, [name, proxy ?? name], session => {
    const { csiSet, csiRemove, componentTerminate } = session.callbacks
    for (const callback of [csiSet, csiRemove, componentTerminate]) registered(callback)
    return session.register(name, proxy)
  })
}

export function saAmfA01ComponentUnregister(handle: bigint, name: string, proxy: string | undefined): Reply {
  return run(handle, [name, proxy ?? name], session => session.unregister(name))
}

export function saAmfA01CompNameGet(handle: bigint): Reply {
  return run(handle, [], async ({ ownName }) => {
    if (ownName === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return ownName
  })
}

export function saAmfA01ReadinessStateGet(handle: bigint, name: string): Reply {
  return run(handle, [name], async session => {
    const { readiness } = await session.statusOf(await session.dnOf('safComp', name))
    return READINESS_STATES[readiness]
  })
}

export function saAmfA01ComponentCapabilityModelGet(handle: bigint, name: string): Reply {
  return run(handle, [name], async session => {
    const { capability } = await session.statusOf(await session.dnOf('safComp', name))
    return COMPONENT_CAPABILITIES.indexOf(capability) + 1
  })
}

export function saAmfA01PendingOperationGet(handle: bigint, name: string): Reply {
  return run(handle, [name], async session => {
    const { operation } = await session.statusOf(await session.dnOf('safComp', name))
    return OPERATION_FLAGS[operation]
  })
}

export function saAmfA01HAStateGet(handle: bigint, name: string, csi: string): Reply {
  return run(handle, [name, csi], async session => {
    const [component, work] = [await session.dnOf('safComp', name), await session.dnOf('safCsi', csi)]
    const { state } = await session.link.request({ ask: 'haState', component, work })
    if (state === undefined || state === 'none') throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return HA_STATES[state === 'quiescing' ? 'active' : state]
  })
}

export function saAmfA01ProtectionGroupTrackStart(handle: bigint, csi: string, flags: number, trackId: bigint): Reply {
  return run(handle, [csi], session => {
    checkTrackFlags(flags)
    registered(session.callbacks.protectionGroupTrack)
    return session.track(csi, flags, trackId)
  })
}

export function saAmfA01ProtectionGroupTrackStop(handle: bigint, csi: string): Reply {
  return run(handle, [csi], session => session.untrack(csi))
}

export function saAmfA01ErrorReport(
  handle: bigint,
  reporter: string | undefined,
  name: string,
  report: ErrorReport,
): Reply {
  return run(handle, [name, reporter ?? name], async session => {
    const { probableCause, recommendedRecovery, additionalText = new Uint8Array() } = report
    const recovery = RECOVERIES[recommendedRecovery - 1]
    if (recovery === undefined || additionalText.length > ADDITIONAL_TEXT_BYTES_MAX)
      throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    const component = await session.dnOf('safComp', name)
    const [text] = new TextDecoder().decode(additionalText).split('\0')
    const details = JSON.stringify({ reporter, probableCause, text: text || undefined })
    const reason = `process ${session.client?.pid} has reported an error: ${details}`
    if (recovery !== 'internally_recovered')
      await session.link.request({ ask: 'reportError', component, recovery, reason })
    else {
      await session.statusOf(component)
      warn(`'${component}' has recovered by itself; ${reason}`)
    }
  })
}

/** Programs call this routinely, so unlike `corosync-amf repair` it must not confirm that a component has stopped. */
export function saAmfA01ErrorCancelAll(handle: bigint, name: string): Reply {
  return run(handle, [name], async session => {
    const component = await session.dnOf('safComp', name)
    const { isEnabled, hasUnconfirmedStop } = await session.statusOf(component)
    if (hasUnconfirmedStop) throw new SaError(SA_AIS_ERR_BAD_OPERATION)
    if (isEnabled) return
    await session.link.request({ ask: 'clearError', component }).catch(error => {
      // The unit was repaired meanwhile.
      if (error.number !== SA_AIS_ERR_BAD_OPERATION) throw error
    })
  })
}

export function saAmfA01Response(invocation: bigint, error: number): Reply {
  return respond(invocation, error, false)
}

export function saAmfA01StoppingComplete(invocation: bigint, error: number): Reply {
  return respond(invocation, error, true)
}
