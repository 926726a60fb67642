// The availability management framework of the SA Forum, B.01.01, under the names of its C header saAmf.h (spec: ais
// 9.5). In: calls. Out: results, and callbacks that the client dispatches. The node's agent executes the requests.

import { U32_MAX } from '../../connection/core/validation/arguments.js'
import { ERROR_RECOVERIES, type ErrorRecovery } from '../../engine/config/amf/model.js'
import { COMPONENT_VARIABLE } from '../../failover/agent/guard/guard-messages.js'
import type { ComponentRequest } from '../../failover/agent/registration/component-frames.js'
import {
  SA_AIS_ERR_FAILED_OPERATION,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NO_SECTIONS,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_SECURITY,
  SA_AIS_OK,
  SA_TRACK_CHANGES,
  SA_TRACK_CHANGES_ONLY,
  SA_TRACK_CURRENT,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaInvocationT,
  type SaNameT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import { callingClient } from '../common/client.js'
import {
  checkSaName,
  checkTrackFlags,
  registered,
  resultOf,
  resultWith,
  roomIn,
  SaError,
  type SaNotificationRoom,
  type SaSelectionObject,
  SaService,
} from '../common/session.js'
import { ManagedSession } from './session.js'
import { currentProtectionGroup, HA_STATES } from './tracking.js'
import {
  SA_AMF_HEALTHCHECK_AMF_INVOKED,
  SA_AMF_HEALTHCHECK_COMPONENT_INVOKED,
  SA_AMF_HEALTHCHECK_KEY_MAX,
  SA_AMF_PM_ALL_ERRORS,
  SA_AMF_PM_ALL_PROCESSES,
  SA_AMF_PM_PROC,
  SA_AMF_PM_PROC_AND_DESCENDENTS,
  type SaAmfCallbacksT,
  type SaAmfHAStateT,
  type SaAmfHandleT,
  type SaAmfHealthcheckInvocationT,
  type SaAmfHealthcheckKeyT,
  type SaAmfPmErrorsT,
  type SaAmfPmStopQualifierT,
  type SaAmfProtectionGroupNotificationBufferT,
  type SaAmfRecommendedRecoveryT,
  type SaNtfIdentifierT,
} from './types.js'

export * from './types.js'

const AMF = new SaService<ManagedSession>({ releaseCode: 'B', majorVersion: 1, minorVersion: 1 })

type Answer = Promise<{ rc: SaAisErrorT }>

function check(isValid: boolean): void {
  if (!isValid) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
}

function recoveryOf(recommended: SaAmfRecommendedRecoveryT): ErrorRecovery {
  const recovery = ERROR_RECOVERIES[recommended - 1]
  if (recovery === undefined) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
  return recovery
}

function keyOf(healthcheckKey: SaAmfHealthcheckKeyT): string {
  check(typeof healthcheckKey?.key === 'string')
  const bytes = Buffer.from(healthcheckKey.key)
  const { keyLen = bytes.length } = healthcheckKey
  check(Number.isInteger(keyLen) && keyLen > 0 && keyLen <= Math.min(bytes.length, SA_AMF_HEALTHCHECK_KEY_MAX))
  return bytes.toString('utf8', 0, keyLen)
}

function checkError(error: SaAisErrorT): void {
  const isKnown = error >= SA_AIS_OK && error <= SA_AIS_ERR_NO_SECTIONS
  check(Number.isInteger(error) && (isKnown || error === SA_AIS_ERR_SECURITY))
}

function checkPmErrors(pmErrors: SaAmfPmErrorsT): void {
  check(Number.isInteger(pmErrors) && pmErrors > 0 && (pmErrors & SA_AMF_PM_ALL_ERRORS) === pmErrors)
}

function checkProcess(processId: number): void {
  check(Number.isInteger(processId) && processId > 0 && processId <= U32_MAX)
}

/** Sends a request to the agent. The caller has validated the parameters. */
async function ask(amfHandle: SaAmfHandleT, request: ComponentRequest) {
  await AMF.get(amfHandle).link.request(request)
  return {}
}

/**
 * Opens the availability management framework (AMF), version B.01.01, through the agent of this node. For new
 * applications, `managedComponent` of `corosync-ts` needs less code.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version, or `SA_AIS_ERR_TRY_AGAIN` if no agent runs on this
 *   node.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const confirm = (invocation: bigint): void => void sa.saAmfResponse(amfHandle, invocation, sa.SA_AIS_OK)
 * const callbacks: sa.SaAmfCallbacksT = {
 *   saAmfCSISetCallback: confirm,
 *   saAmfCSIRemoveCallback: confirm,
 *   saAmfComponentTerminateCallback: confirm,
 * }
 * const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
 * const { amfHandle = 0n } = await sa.saAmfInitialize(callbacks, version)
 * const { compName = '' } = await sa.saAmfComponentNameGet(amfHandle)
 * await sa.saAmfComponentRegister(amfHandle, compName)
 * await sa.saAmfDispatch(amfHandle, sa.SA_DISPATCH_BLOCKING)
 * ```
 */
export async function saAmfInitialize(
  amfCallbacks: SaAmfCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; amfHandle?: SaAmfHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await AMF.initialize(version, () => ManagedSession.open(amfCallbacks ?? {}))
  return handle === undefined ? result : { ...result, amfHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saAmfSelectionObjectGet(
  amfHandle: SaAmfHandleT,
): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
  return AMF.selectionObject(amfHandle)
}

/** Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. */
export function saAmfDispatch(amfHandle: SaAmfHandleT, dispatchFlags: SaDispatchFlagsT): Answer {
  return AMF.dispatch(amfHandle, dispatchFlags)
}

/** Closes the handle. A component that is still registered counts as failed. */
export function saAmfFinalize(amfHandle: SaAmfHandleT): Answer {
  return AMF.finalize(amfHandle)
}

/** Registers a component. `proxyCompName`: the component of this process that is its proxy. */
export function saAmfComponentRegister(amfHandle: SaAmfHandleT, compName: SaNameT, proxyCompName?: SaNameT): Answer {
  return resultOf(() => {
    const proxy = proxyOf(compName, proxyCompName)
    const { callbacks } = AMF.get(amfHandle)
    registered(callbacks.saAmfCSISetCallback)
    registered(callbacks.saAmfCSIRemoveCallback)
    registered(callbacks.saAmfComponentTerminateCallback)
    return ask(amfHandle, { ask: 'register', component: compName, ...proxy })
  })
}

/** Unregisters a component. Unless it was ordered to terminate, it counts as failed. */
export function saAmfComponentUnregister(amfHandle: SaAmfHandleT, compName: SaNameT, proxyCompName?: SaNameT): Answer {
  return resultOf(() => {
    const proxy = proxyOf(compName, proxyCompName)
    return ask(amfHandle, { ask: 'unregister', component: compName, ...proxy })
  })
}

function proxyOf(compName: SaNameT, proxyCompName: SaNameT | undefined): { readonly proxy?: SaNameT } {
  checkSaName(compName)
  if (proxyCompName === undefined || proxyCompName === null) return {}
  checkSaName(proxyCompName)
  return { proxy: proxyCompName }
}

/** Returns this process's component name, or NOT_EXIST if the availability manager did not start it. */
export function saAmfComponentNameGet(amfHandle: SaAmfHandleT): Promise<{ rc: SaAisErrorT; compName?: SaNameT }> {
  return resultOf(() => {
    const compName = (AMF.get(amfHandle).client?.environment ?? process.env)[COMPONENT_VARIABLE]
    if (compName === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return { compName }
  })
}

/** Starts passive monitoring. `descendentsTreeDepth`: the generations to watch; 0 for the process alone, -1 for all. */
export function saAmfPmStart(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  processId: number,
  descendentsTreeDepth: number,
  pmErrors: SaAmfPmErrorsT,
  recommendedRecovery: SaAmfRecommendedRecoveryT,
): Answer {
  return resultOf(() => {
    checkSaName(compName)
    checkProcess(processId)
    check(Number.isInteger(descendentsTreeDepth) && descendentsTreeDepth >= -1)
    checkPmErrors(pmErrors)
    return ask(amfHandle, {
      ask: 'watchProcess',
      component: compName,
      pid: processId,
      depth: descendentsTreeDepth,
      ends: pmErrors,
      recovery: recoveryOf(recommendedRecovery),
    })
  })
}

/** Stops passive monitoring. `processId` is ignored with SA_AMF_PM_ALL_PROCESSES. */
export function saAmfPmStop(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  stopQualifier: SaAmfPmStopQualifierT,
  processId: number,
  pmErrors: SaAmfPmErrorsT,
): Answer {
  return resultOf(() => {
    checkSaName(compName)
    check([SA_AMF_PM_PROC, SA_AMF_PM_PROC_AND_DESCENDENTS, SA_AMF_PM_ALL_PROCESSES].includes(stopQualifier))
    const isAll = stopQualifier === SA_AMF_PM_ALL_PROCESSES
    if (!isAll) checkProcess(processId)
    checkPmErrors(pmErrors)
    return ask(amfHandle, {
      ask: 'unwatchProcess',
      component: compName,
      ...(isAll ? {} : { pid: processId }),
      isWithDescendants: stopQualifier !== SA_AMF_PM_PROC,
      ends: pmErrors,
    })
  })
}

/** Starts a health check. This may be called before the component registers. */
export function saAmfHealthcheckStart(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  healthcheckKey: SaAmfHealthcheckKeyT,
  invocationType: SaAmfHealthcheckInvocationT,
  recommendedRecovery: SaAmfRecommendedRecoveryT,
): Answer {
  return resultOf(() => {
    checkSaName(compName)
    const key = keyOf(healthcheckKey)
    const isAsked = invocationType === SA_AMF_HEALTHCHECK_AMF_INVOKED
    check(isAsked || invocationType === SA_AMF_HEALTHCHECK_COMPONENT_INVOKED)
    const recovery = recoveryOf(recommendedRecovery)
    const { callbacks } = AMF.get(amfHandle)
    if (isAsked) registered(callbacks.saAmfHealthcheckCallback)
    return ask(amfHandle, { ask: 'startHealthcheck', component: compName, key, isAsked, recovery })
  })
}

/** Reports the result of a component-invoked health check. `healthcheckResult`: OK or FAILED_OPERATION. */
export function saAmfHealthcheckConfirm(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  healthcheckKey: SaAmfHealthcheckKeyT,
  healthcheckResult: SaAisErrorT,
): Answer {
  return resultOf(() => {
    checkSaName(compName)
    const key = keyOf(healthcheckKey)
    const isHealthy = healthcheckResult === SA_AIS_OK
    check(isHealthy || healthcheckResult === SA_AIS_ERR_FAILED_OPERATION)
    return ask(amfHandle, { ask: 'confirmHealthcheck', component: compName, key, isHealthy })
  })
}

/** Stops a health check, or all health checks of the component if no key is given. */
export function saAmfHealthcheckStop(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  healthcheckKey?: SaAmfHealthcheckKeyT,
): Answer {
  return resultOf(() => {
    checkSaName(compName)
    const key = healthcheckKey === undefined || healthcheckKey === null ? {} : { key: keyOf(healthcheckKey) }
    return ask(amfHandle, { ask: 'stopHealthcheck', component: compName, ...key })
  })
}

/** Returns the HA state of a component for one component service instance. */
export function saAmfHAStateGet(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  csiName: SaNameT,
): Promise<{ rc: SaAisErrorT; haState?: SaAmfHAStateT }> {
  return resultOf(async () => {
    checkSaName(compName)
    checkSaName(csiName)
    const { state } = await AMF.get(amfHandle).link.request({ ask: 'haState', component: compName, work: csiName })
    if (state === undefined || state === 'none') throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return { haState: HA_STATES[state] }
  })
}

/** Reports that the component has finished quiescing, after `saAmfCSISetCallback` with SA_AMF_HA_QUIESCING. */
export function saAmfCSIQuiescingComplete(
  amfHandle: SaAmfHandleT,
  invocation: SaInvocationT,
  error: SaAisErrorT,
): Answer {
  return resultOf(() => {
    checkError(error)
    AMF.get(amfHandle).completeQuiescing(invocation, error)
    return {}
  })
}

/**
 * Tracks the components to which a component service instance is assigned. `trackFlags`: a combination of SA_TRACK_*.
 * The current members are returned in `notificationBuffer` if it is given, and passed to the callback otherwise.
 */
export function saAmfProtectionGroupTrack(
  amfHandle: SaAmfHandleT,
  csiName: SaNameT,
  trackFlags: number,
  notificationBuffer?: SaNotificationRoom,
): Promise<{ rc: SaAisErrorT; notificationBuffer?: SaAmfProtectionGroupNotificationBufferT }> {
  return resultWith(async () => {
    checkSaName(csiName)
    checkTrackFlags(trackFlags)
    const room = roomIn(notificationBuffer)
    const session = AMF.get(amfHandle)
    const isTracking = (trackFlags & (SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY)) !== 0
    const { saAmfProtectionGroupTrackCallback: tell } = session.callbacks
    if (isTracking || room === undefined) registered(tell)
    const request = { ask: isTracking ? 'track' : 'members', work: csiName } as const
    const { members = [] } = await session.link.request(request)
    if (isTracking) session.follow(csiName, members, (trackFlags & SA_TRACK_CHANGES_ONLY) !== 0)
    if ((trackFlags & SA_TRACK_CURRENT) === 0) return { rc: SA_AIS_OK }
    const current = currentProtectionGroup(members)
    if (room === undefined) {
      session.later(() => tell?.(csiName, current, members.length, SA_AIS_OK))
      return { rc: SA_AIS_OK }
    }
    const notification = current.notification.slice(0, room)
    const rc = notification.length < current.numberOfItems ? SA_AIS_ERR_NO_SPACE : SA_AIS_OK
    return { rc, notificationBuffer: { ...current, notification } }
  })
}

/** Stops tracking the protection group of a component service instance. */
export function saAmfProtectionGroupTrackStop(amfHandle: SaAmfHandleT, csiName: SaNameT): Answer {
  return resultOf(() => {
    checkSaName(csiName)
    AMF.get(amfHandle).unfollow(csiName)
    return ask(amfHandle, { ask: 'untrack', work: csiName })
  })
}

/** Reports an error of any component. The detection time and notification id are accepted as in C, but ignored. */
export function saAmfComponentErrorReport(
  amfHandle: SaAmfHandleT,
  erroneousComponent: SaNameT,
  _errorDetectionTime: SaTimeT,
  recommendedRecovery: SaAmfRecommendedRecoveryT,
  _ntfIdentifier?: SaNtfIdentifierT,
): Answer {
  return resultOf(() => {
    checkSaName(erroneousComponent)
    const recovery = recoveryOf(recommendedRecovery)
    const reason = `process ${(callingClient() ?? process).pid} has reported an error`
    return ask(amfHandle, { ask: 'reportError', component: erroneousComponent, recovery, reason })
  })
}

/** Re-enables a component that was disabled after failures. */
export function saAmfComponentErrorClear(
  amfHandle: SaAmfHandleT,
  compName: SaNameT,
  _ntfIdentifier?: SaNtfIdentifierT,
): Answer {
  return resultOf(() => {
    checkSaName(compName)
    return ask(amfHandle, { ask: 'clearError', component: compName })
  })
}

/** Responds to a callback. `error`: OK if the component has completed the request. */
export function saAmfResponse(amfHandle: SaAmfHandleT, invocation: SaInvocationT, error: SaAisErrorT): Answer {
  return resultOf(() => {
    checkError(error)
    AMF.get(amfHandle).respond(invocation, error)
    return {}
  })
}
