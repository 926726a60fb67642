// The functions of the SA Forum services and of EVS, with their parameters (spec: sa-calls 5). This table drives the
// server's dispatch (table.ts) and the C marshalling: after a change, run scripts/generate-c.mjs.

import { AMF_A01 } from './amf-a01.js'
import { SA_TYPES, type SaFields, type SaType, saArray, saNumber, saObject, saStruct } from './types.js'

export interface SaInterface {
  /** The name of the handle that the initialization returns. */
  readonly handle: string
  readonly callbacks: readonly string[]
  /** The parameters in the order of the C function. Without the outputs, that is the order in TypeScript. */
  readonly generated: Readonly<Record<string, SaFields>>
  /** Functions with buffers, whose C code is in c/src. Only the inputs are listed, in the order of TypeScript. */
  readonly custom: Readonly<Record<string, SaFields>>
  /** Further structures that c/src reads from results and callbacks. */
  readonly results: readonly SaType[]
}

const { U8, U32, U64, SIZE, TIME, POINTER, HANDLE, LOCK_ID, NAME, BYTES, BOOLEAN } = SA_TYPES
const out = (type: SaType): SaType => ({ ...type, isOutput: true })
const optional = (type: SaType): SaType => ({ ...type, isOptional: true })
const inC = (c: string, type: SaType): SaType => ({ ...type, c })

const timeout: SaType = { ...optional(TIME), scalar: 'timeout' }
/** openais ignores the timeouts of these calls, and its programs pass 0. So in C, 0 means no timeout. */
const lenientTimeout: SaType = { ...timeout, scalar: 'lenient_timeout' }
const invocation = U64
const limitValue = out({ ...SIZE, c: 'SaLimitValueT', member: 'uint64Value' })
const TRACKING = { trackFlags: U8, notificationBuffer: optional(saObject({ numberOfItems: optional(U32) })) }

function clm(): SaInterface {
  const clmHandle = HANDLE
  const clusterNode = saStruct('SaClmClusterNodeT', {
    nodeId: U32,
    nodeAddress: inC('SaClmNodeAddressT', saObject({ family: U32, value: NAME })),
    nodeName: NAME,
    member: U32,
    bootTimestamp: TIME,
    initialViewNumber: U64,
  })
  return {
    handle: 'clmHandle',
    callbacks: ['saClmClusterNodeGetCallback', 'saClmClusterTrackCallback'],
    generated: {
      saClmClusterTrackStop: { clmHandle },
      saClmClusterNodeGet: { clmHandle, nodeId: U32, timeout, clusterNode: out(clusterNode) },
      saClmClusterNodeGetAsync: { clmHandle, invocation, nodeId: U32 },
    },
    custom: { saClmClusterTrack: { clmHandle, ...TRACKING } },
    results: [saStruct('SaClmClusterNotificationT', { clusterNode, clusterChange: U32 })],
  }
}

function ckpt(): SaInterface {
  const [ckptHandle, checkpointHandle, sectionIterationHandle] = [HANDLE, HANDLE, HANDLE]
  const sectionId = inC('SaCkptSectionIdT', BYTES)
  const attributes = saStruct('SaCkptCheckpointCreationAttributesT', {
    creationFlags: U32,
    checkpointSize: SIZE,
    retentionDuration: TIME,
    maxSections: U32,
    maxSectionSize: SIZE,
    maxSectionIdSize: SIZE,
  })
  const status = saStruct('SaCkptCheckpointDescriptorT', {
    checkpointCreationAttributes: attributes,
    numberOfSections: U32,
    memoryUsed: U32,
  })
  const opening = { checkpointCreationAttributes: optional(attributes), checkpointOpenFlags: U32 }
  const range = { sectionId, dataSize: optional(SIZE), dataOffset: optional(SIZE) }
  return {
    handle: 'ckptHandle',
    callbacks: ['saCkptCheckpointOpenCallback', 'saCkptCheckpointSynchronizeCallback'],
    generated: {
      saCkptCheckpointOpen: {
        ckptHandle,
        checkpointName: NAME,
        ...opening,
        timeout: lenientTimeout,
        checkpointHandle: out(HANDLE),
      },
      saCkptCheckpointOpenAsync: {
        ckptHandle,
        invocation,
        checkpointName: optional(NAME),
        ...opening,
        validateFirst: { ...optional(BOOLEAN), suppliedInC: 'true' },
      },
      saCkptCheckpointUnlink: { ckptHandle, checkpointName: NAME },
      saCkptCheckpointRetentionDurationSet: { checkpointHandle, retentionDuration: TIME },
      saCkptActiveReplicaSet: { checkpointHandle },
      saCkptCheckpointStatusGet: { checkpointHandle, checkpointStatus: out(status) },
      saCkptSectionDelete: { checkpointHandle, sectionId },
      saCkptSectionExpirationTimeSet: { checkpointHandle, sectionId, expirationTime: TIME },
      saCkptSectionIterationInitialize: {
        checkpointHandle,
        sectionsChosen: saNumber('SaCkptSectionsChosenT'),
        expirationTime: optional(TIME),
        sectionIterationHandle: out(HANDLE),
      },
      saCkptCheckpointSynchronize: { checkpointHandle, timeout },
      saCkptCheckpointSynchronizeAsync: { checkpointHandle, invocation },
    },
    custom: {
      saCkptCheckpointClose: { checkpointHandle },
      saCkptSectionIdFree: { checkpointHandle, id: BYTES },
      saCkptIOVectorElementDataFree: { checkpointHandle, data: BYTES },
      saCkptSectionCreate: {
        checkpointHandle,
        sectionCreationAttributes: saObject({ sectionId, expirationTime: TIME }),
        initialData: optional(BYTES),
        initialDataSize: optional(SIZE),
      },
      saCkptSectionIterationNext: { sectionIterationHandle },
      saCkptSectionIterationFinalize: { sectionIterationHandle },
      saCkptCheckpointWrite: {
        checkpointHandle,
        ioVector: saArray(saObject({ ...range, dataBuffer: optional(BYTES) })),
      },
      saCkptSectionOverwrite: { checkpointHandle, sectionId, dataBuffer: BYTES, dataSize: optional(SIZE) },
      saCkptCheckpointRead: {
        checkpointHandle,
        ioVector: saArray(saObject(range)),
        options: optional(saObject({ allowStale: optional(BOOLEAN) })),
      },
    },
    results: [
      saStruct('SaCkptSectionDescriptorT', {
        expirationTime: TIME,
        sectionSize: SIZE,
        sectionState: U32,
        lastUpdate: TIME,
      }),
    ],
  }
}

function evt(): SaInterface {
  const [evtHandle, channelHandle, eventHandle] = [HANDLE, HANDLE, HANDLE]
  const opening = { channelName: NAME, channelOpenFlags: U8 }
  const patternArray = optional(inC('SaEvtEventPatternArrayT', saArray(BYTES)))
  const filters = inC('SaEvtEventFilterArrayT', saArray(saObject({ filterType: U32, filter: optional(BYTES) })))
  return {
    handle: 'evtHandle',
    callbacks: ['saEvtChannelOpenCallback', 'saEvtEventDeliverCallback'],
    generated: {
      saEvtChannelOpen: { evtHandle, ...opening, timeout, channelHandle: out(HANDLE) },
      saEvtChannelOpenAsync: { evtHandle, invocation, ...opening },
      saEvtChannelClose: { channelHandle },
      saEvtChannelUnlink: { evtHandle, channelName: NAME },
      saEvtEventAllocate: { channelHandle, eventHandle: out(HANDLE) },
      saEvtEventAttributesSet: {
        eventHandle,
        patternArray,
        priority: U8,
        retentionTime: TIME,
        publisherName: optional(NAME),
      },
      saEvtEventSubscribe: { channelHandle, filters, subscriptionId: U32 },
      saEvtEventUnsubscribe: { channelHandle, subscriptionId: U32 },
      saEvtEventRetentionTimeClear: { channelHandle, eventId: U64 },
      saEvtLimitGet: { evtHandle, limitId: saNumber('SaEvtLimitIdT'), limitValue },
    },
    custom: {
      saEvtEventFree: { eventHandle },
      saEvtEventAttributesGet: { eventHandle },
      saEvtEventDataGet: { eventHandle, eventDataSize: optional(SIZE) },
      saEvtEventPublish: { eventHandle, eventData: optional(BYTES), eventDataSize: optional(SIZE) },
    },
    results: [],
  }
}

function msg(): SaInterface {
  const [msgHandle, queueHandle] = [HANDLE, HANDLE]
  const [queueName, queueGroupName, destination] = [NAME, NAME, NAME]
  const sizes = saArray(SIZE)
  const attributes = saStruct('SaMsgQueueCreationAttributesT', { creationFlags: U32, size: sizes, retentionTime: TIME })
  const opening = { queueName, creationAttributes: optional(attributes), openFlags: U32 }
  const usage = saStruct('SaMsgQueueUsageT', { queueSize: SIZE, queueUsed: SIZE, numberOfMessages: U32 })
  const status = saStruct('SaMsgQueueStatusT', {
    creationFlags: U32,
    retentionTime: TIME,
    closeTime: TIME,
    saMsgQueueUsage: saArray(usage),
  })
  const thresholds = saStruct('SaMsgQueueThresholdsT', { capacityReached: sizes, capacityAvailable: sizes })
  const message = inC(
    'SaMsgMessageT',
    saObject({ type: U32, version: U32, size: optional(SIZE), senderName: optional(NAME), data: BYTES, priority: U8 }),
  )
  const senderId = { ...U64, pointer: 'const SaMsgSenderIdT *' }
  const member = saStruct('SaMsgQueueGroupMemberT', { queueName })
  return {
    handle: 'msgHandle',
    callbacks: [
      'saMsgQueueOpenCallback',
      'saMsgQueueGroupTrackCallback',
      'saMsgMessageDeliveredCallback',
      'saMsgMessageReceivedCallback',
      'saMsgCapacityStatusCallback',
    ],
    generated: {
      saMsgQueueOpen: { msgHandle, ...opening, timeout: lenientTimeout, queueHandle: out(HANDLE) },
      saMsgQueueOpenAsync: { msgHandle, invocation, ...opening },
      saMsgQueueClose: { queueHandle },
      saMsgQueueStatusGet: { msgHandle, queueName, queueStatus: out(status) },
      saMsgQueueRetentionTimeSet: { queueHandle, retentionTime: { ...TIME, pointer: 'SaTimeT *' } },
      saMsgQueueUnlink: { msgHandle, queueName },
      saMsgQueueGroupCreate: { msgHandle, queueGroupName, queueGroupPolicy: saNumber('SaMsgQueueGroupPolicyT') },
      saMsgQueueGroupInsert: { msgHandle, queueGroupName, queueName },
      saMsgQueueGroupRemove: { msgHandle, queueGroupName, queueName },
      saMsgQueueGroupDelete: { msgHandle, queueGroupName },
      saMsgQueueGroupTrackStop: { msgHandle, queueGroupName },
      saMsgMessageSend: { msgHandle, destination, message, timeout: lenientTimeout },
      saMsgMessageSendAsync: { msgHandle, invocation, destination, message, ackFlags: U32 },
      saMsgMessageCancel: { queueHandle },
      saMsgMessageReply: { msgHandle, replyMessage: message, senderId, timeout: lenientTimeout },
      saMsgMessageReplyAsync: { msgHandle, invocation, replyMessage: message, senderId, ackFlags: U32 },
      saMsgQueueCapacityThresholdsSet: { queueHandle, thresholds },
      saMsgQueueCapacityThresholdsGet: { queueHandle, thresholds: out(thresholds) },
      saMsgMetadataSizeGet: { msgHandle, metadataSize: out(U32) },
      saMsgLimitGet: { msgHandle, limitId: saNumber('SaMsgLimitIdT'), limitValue },
    },
    custom: {
      saMsgQueueGroupTrack: { msgHandle, queueGroupName, ...TRACKING },
      saMsgMessageGet: { queueHandle, timeout, bufferSize: optional(SIZE) },
      saMsgMessageSendReceive: { msgHandle, destination, sendMessage: message, timeout, bufferSize: optional(SIZE) },
    },
    results: [saStruct('SaMsgQueueGroupNotificationT', { member, change: U32 })],
  }
}

function lck(): SaInterface {
  const [lckHandle, lockResourceHandle] = [HANDLE, HANDLE]
  const opening = { lockResourceName: NAME, resourceFlags: U32 }
  const thread: SaType = { ...optional(U32), suppliedInC: 'thread' }
  const request = { lockId: out(LOCK_ID), lockMode: saNumber('SaLckLockModeT'), lockFlags: U32, waiterSignal: U64 }
  return {
    handle: 'lckHandle',
    callbacks: [
      'saLckResourceOpenCallback',
      'saLckLockGrantCallback',
      'saLckLockWaiterCallback',
      'saLckResourceUnlockCallback',
    ],
    generated: {
      saLckOptionCheck: { lckHandle, lckOptions: out(U32) },
      saLckResourceOpen: { lckHandle, ...opening, timeout: lenientTimeout, lockResourceHandle: out(HANDLE), thread },
      saLckResourceOpenAsync: { lckHandle, invocation, ...opening, thread },
      saLckResourceClose: { lockResourceHandle },
      saLckResourceLock: { lockResourceHandle, ...request, timeout, lockStatus: out(saNumber('SaLckLockStatusT')) },
      saLckResourceLockAsync: { lockResourceHandle, invocation, ...request },
      saLckResourceUnlock: { lockId: LOCK_ID, timeout: lenientTimeout },
      saLckResourceUnlockAsync: { invocation, lockId: LOCK_ID },
      saLckLockPurge: { lockResourceHandle },
      saLckLimitGet: { lckHandle, limitId: saNumber('SaLckLimitIdT'), limitValue },
    },
    custom: {},
    results: [],
  }
}

function tmr(): SaInterface {
  const [timerHandle, timerId] = [HANDLE, U64]
  const timerAttributes = saStruct('SaTmrTimerAttributesT', {
    type: U32,
    initialExpirationTime: TIME,
    timerPeriodDuration: TIME,
  })
  const callTime = out(TIME)
  return {
    handle: 'timerHandle',
    callbacks: ['saTmrTimerExpiredCallback'],
    generated: {
      saTmrTimerStart: { timerHandle, timerAttributes, timerData: optional(POINTER), timerId: out(U64), callTime },
      saTmrTimerReschedule: { timerHandle, timerId, timerAttributes, callTime },
      saTmrTimerCancel: { timerHandle, timerId, timerData: out(inC('void *', POINTER)) },
      saTmrPeriodicTimerSkip: { timerHandle, timerId },
      saTmrTimerRemainingTimeGet: { timerHandle, timerId, remainingTime: out(TIME) },
      saTmrTimerAttributesGet: { timerHandle, timerId, timerAttributes: out(timerAttributes) },
      saTmrTimeGet: { timerHandle, currentTime: out(TIME) },
      saTmrClockTickGet: { timerHandle, clockTick: out(TIME) },
    },
    custom: {},
    results: [],
  }
}

function amf(): SaInterface {
  const [amfHandle, compName, csiName] = [HANDLE, NAME, NAME]
  const healthcheckKey = inC('SaAmfHealthcheckKeyT', saObject({ key: NAME, keyLen: optional(U32) }))
  const recommendedRecovery = saNumber('SaAmfRecommendedRecoveryT')
  const error = saNumber('SaAisErrorT')
  const ntfIdentifier = optional(U64)
  const member = saStruct('SaAmfProtectionGroupMemberT', { compName, haState: U32, rank: U32 })
  return {
    handle: 'amfHandle',
    callbacks: [
      'saAmfHealthcheckCallback',
      'saAmfComponentTerminateCallback',
      'saAmfCSISetCallback',
      'saAmfCSIRemoveCallback',
      'saAmfProtectionGroupTrackCallback',
      'saAmfExternalComponentInstantiateCallback',
      'saAmfExternalComponentCleanupCallback',
    ],
    generated: {
      saAmfComponentRegister: { amfHandle, compName, proxyCompName: optional(NAME) },
      saAmfComponentUnregister: { amfHandle, compName, proxyCompName: optional(NAME) },
      saAmfComponentNameGet: { amfHandle, compName: out(NAME) },
      saAmfPmStart: {
        amfHandle,
        compName,
        processId: SIZE,
        descendentsTreeDepth: saNumber('SaInt32T'),
        pmErrors: U32,
        recommendedRecovery,
      },
      saAmfPmStop: {
        amfHandle,
        compName,
        stopQualifier: saNumber('SaAmfPmStopQualifierT'),
        processId: inC('SaInt64T', SIZE),
        pmErrors: U32,
      },
      saAmfHealthcheckStart: {
        amfHandle,
        compName,
        healthcheckKey,
        invocationType: saNumber('SaAmfHealthcheckInvocationT'),
        recommendedRecovery,
      },
      saAmfHealthcheckConfirm: { amfHandle, compName, healthcheckKey, healthcheckResult: error },
      saAmfHealthcheckStop: { amfHandle, compName, healthcheckKey: optional(healthcheckKey) },
      saAmfHAStateGet: { amfHandle, compName, csiName, haState: out(saNumber('SaAmfHAStateT')) },
      saAmfCSIQuiescingComplete: { amfHandle, invocation, error },
      saAmfProtectionGroupTrackStop: { amfHandle, csiName },
      saAmfComponentErrorReport: {
        amfHandle,
        erroneousComponent: NAME,
        errorDetectionTime: TIME,
        recommendedRecovery,
        ntfIdentifier,
      },
      saAmfComponentErrorClear: { amfHandle, compName, ntfIdentifier },
      saAmfResponse: { amfHandle, invocation, error },
    },
    custom: { saAmfProtectionGroupTrack: { amfHandle, csiName, ...TRACKING } },
    results: [
      saStruct('SaAmfProtectionGroupNotificationT', { member, change: U32 }),
      saStruct('SaAmfCSIActiveDescriptorT', { transitionDescriptor: U32, activeCompName: NAME }),
      saStruct('SaAmfCSIStandbyDescriptorT', { activeCompName: NAME, standbyRank: U32 }),
    ],
  }
}

function evs(): SaInterface {
  const [handle, groups] = [HANDLE, saArray(BYTES)]
  return {
    handle: 'handle',
    callbacks: ['evs_deliver_fn', 'evs_confchg_fn'],
    generated: {},
    custom: {
      evs_join: { handle, groups },
      evs_leave: { handle, groups },
      evs_mcast_joined: { handle, guarantee: U32, msg: BYTES },
      evs_mcast_groups: { handle, guarantee: U32, groups, msg: BYTES },
      evs_membership_get: { handle },
    },
    results: [],
  }
}

/** The interfaces, by the prefix of their functions. */
export const SA_INTERFACES: Readonly<Record<string, SaInterface>> = {
  saClm: clm(),
  saCkpt: ckpt(),
  saEvt: evt(),
  saMsg: msg(),
  saLck: lck(),
  saTmr: tmr(),
  saAmf: amf(),
  saAmfA01: AMF_A01,
  evs: evs(),
}

/** The names of the four functions that every interface has. */
export function saLifecycleOf(prefix: string): Record<'initialize' | 'select' | 'dispatch' | 'finalize', string> {
  if (prefix === 'evs')
    return { initialize: 'evs_initialize', select: 'evs_fd_get', dispatch: 'evs_dispatch', finalize: 'evs_finalize' }
  return {
    initialize: `${prefix}Initialize`,
    select: `${prefix}SelectionObjectGet`,
    dispatch: `${prefix}Dispatch`,
    finalize: `${prefix}Finalize`,
  }
}
