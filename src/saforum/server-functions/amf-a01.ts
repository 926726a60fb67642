// The calls of AMF A.01.01, with their parameters (spec: sa-calls 5). Only c/src/amf-a01.c uses them.

import type { A01Callback } from '../amf/a01-session.js'
import { SA_TYPES, saObject } from './types.js'

const { U8, U32, U64, HANDLE, NAME, BYTES } = SA_TYPES
const [a01Handle, compName, csiName] = [HANDLE, NAME, NAME]
const optionalName = { ...NAME, isOptional: true }
const response = { invocation: HANDLE, error: U32 }

export const AMF_A01 = {
  handle: 'a01Handle',
  callbacks: [
    'healthcheck',
    'readinessStateSet',
    'componentTerminate',
    'csiSet',
    'csiRemove',
    'protectionGroupTrack',
    'externalComponentControl',
  ] satisfies A01Callback[],
  generated: {},
  custom: {
    saAmfA01ComponentRegister: { a01Handle, compName, proxyCompName: optionalName },
    saAmfA01ComponentUnregister: { a01Handle, compName, proxyCompName: optionalName },
    saAmfA01CompNameGet: { a01Handle },
    saAmfA01ReadinessStateGet: { a01Handle, compName },
    saAmfA01ComponentCapabilityModelGet: { a01Handle, compName },
    saAmfA01PendingOperationGet: { a01Handle, compName },
    saAmfA01HAStateGet: { a01Handle, compName, csiName },
    saAmfA01ProtectionGroupTrackStart: { a01Handle, csiName, trackFlags: U8, trackId: U64 },
    saAmfA01ProtectionGroupTrackStop: { a01Handle, csiName },
    saAmfA01ErrorReport: {
      a01Handle,
      reportingComponent: optionalName,
      compName,
      report: saObject({
        probableCause: U32,
        recommendedRecovery: U32,
        additionalText: { ...BYTES, isOptional: true },
      }),
    },
    saAmfA01ErrorCancelAll: { a01Handle, compName },
    saAmfA01Response: response,
    saAmfA01StoppingComplete: response,
  },
  results: [],
}
