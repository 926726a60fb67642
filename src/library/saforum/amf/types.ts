// Types and constants of the availability management framework, B.01.01, under the names of its C header saAmf.h (spec:
// ais 9.3, 9.5). What C returns through pointers is in the results of the calls. Must not know: how the service works.

import type { SaAisErrorT, SaInvocationT, SaNameT } from '../common/ais.js'

export type SaAmfHandleT = bigint
export type SaNtfIdentifierT = bigint

export const SA_AMF_PM_ZERO_EXIT = 0x1
export const SA_AMF_PM_NON_ZERO_EXIT = 0x2
export const SA_AMF_PM_ABNORMAL_END = 0x4
export const SA_AMF_PM_ALL_ERRORS = 0x7
export type SaAmfPmErrorsT = number

export const SA_AMF_PM_PROC = 1
export const SA_AMF_PM_PROC_AND_DESCENDENTS = 2
export const SA_AMF_PM_ALL_PROCESSES = 3
export type SaAmfPmStopQualifierT = 1 | 2 | 3

export const SA_AMF_HEALTHCHECK_AMF_INVOKED = 1
export const SA_AMF_HEALTHCHECK_COMPONENT_INVOKED = 2
export type SaAmfHealthcheckInvocationT = 1 | 2

export const SA_AMF_HEALTHCHECK_KEY_MAX = 32
export interface SaAmfHealthcheckKeyT {
  readonly key: string
  /** The number of significant bytes in `key`. Defaults to all. */
  readonly keyLen?: number
}

export const SA_AMF_HA_ACTIVE = 1
export const SA_AMF_HA_STANDBY = 2
export const SA_AMF_HA_QUIESCED = 3
export const SA_AMF_HA_QUIESCING = 4
export type SaAmfHAStateT = 1 | 2 | 3 | 4

export const SA_AMF_READINESS_OUT_OF_SERVICE = 1
export const SA_AMF_READINESS_IN_SERVICE = 2
export const SA_AMF_READINESS_STOPPING = 3
export type SaAmfReadinessStateT = 1 | 2 | 3

export const SA_AMF_PRESENCE_UNINSTANTIATED = 1
export const SA_AMF_PRESENCE_INSTANTIATING = 2
export const SA_AMF_PRESENCE_INSTANTIATED = 3
export const SA_AMF_PRESENCE_TERMINATING = 4
export const SA_AMF_PRESENCE_RESTARTING = 5
export const SA_AMF_PRESENCE_INSTANTIATION_FAILED = 6
export const SA_AMF_PRESENCE_TERMINATION_FAILED = 7
export type SaAmfPresenceStateT = 1 | 2 | 3 | 4 | 5 | 6 | 7

export const SA_AMF_OPERATIONAL_ENABLED = 1
export const SA_AMF_OPERATIONAL_DISABLED = 2
export type SaAmfOperationalStateT = 1 | 2

export const SA_AMF_ADMIN_UNLOCKED = 1
export const SA_AMF_ADMIN_LOCKED = 2
export const SA_AMF_ADMIN_LOCKED_INSTANTIATION = 3
export const SA_AMF_ADMIN_SHUTTING_DOWN = 4
export type SaAmfAdminStateT = 1 | 2 | 3 | 4

export const SA_AMF_ASSIGNMENT_UNASSIGNED = 1
export const SA_AMF_ASSIGNMENT_FULLY_ASSIGNED = 2
export const SA_AMF_ASSIGNMENT_PARTIALLY_ASSIGNED = 3
export type SaAmfAssignmentStateT = 1 | 2 | 3

export const SA_AMF_PROXY_STATUS_UNPROXIED = 1
export const SA_AMF_PROXY_STATUS_PROXIED = 2
export type SaAmfProxyStatusT = 1 | 2

export const SA_AMF_READINESS_STATE = 1
export const SA_AMF_HA_STATE = 2
export const SA_AMF_PRESENCE_STATE = 3
export const SA_AMF_OP_STATE = 4
export const SA_AMF_ADMIN_STATE = 5
export const SA_AMF_ASSIGNMENT_STATE = 6
export const SA_AMF_PROXY_STATUS = 7
export type SaAmfStateT = 1 | 2 | 3 | 4 | 5 | 6 | 7

export const SA_AMF_CSI_ADD_ONE = 0x1
export const SA_AMF_CSI_TARGET_ONE = 0x2
export const SA_AMF_CSI_TARGET_ALL = 0x4
export type SaAmfCSIFlagsT = number

export const SA_AMF_CSI_NEW_ASSIGN = 1
export const SA_AMF_CSI_QUIESCED = 2
export const SA_AMF_CSI_NOT_QUIESCED = 3
export const SA_AMF_CSI_STILL_ACTIVE = 4
export type SaAmfCSITransitionDescriptorT = 1 | 2 | 3 | 4

export interface SaAmfCSIActiveDescriptorT {
  readonly transitionDescriptor: SaAmfCSITransitionDescriptorT
  /** The name of the component that was active before, or still is. */
  readonly activeCompName: SaNameT
}

export interface SaAmfCSIStandbyDescriptorT {
  readonly activeCompName: SaNameT
  /** The standby rank, where 1 is the first to take over. */
  readonly standbyRank: number
}

/** A union in C: only the descriptor for the assigned HA state is set. */
export interface SaAmfCSIStateDescriptorT {
  readonly activeDescriptor?: SaAmfCSIActiveDescriptorT
  readonly standbyDescriptor?: SaAmfCSIStandbyDescriptorT
}

export interface SaAmfCSIAttributeT {
  readonly attrName: string
  readonly attrValue: string
}

export interface SaAmfCSIAttributeListT {
  /** One entry for each value, so an attribute name may occur several times. */
  readonly attr: readonly SaAmfCSIAttributeT[]
  readonly number: number
}

export interface SaAmfCSIDescriptorT {
  readonly csiFlags: SaAmfCSIFlagsT
  readonly csiName: SaNameT
  readonly csiStateDescriptor: SaAmfCSIStateDescriptorT
  /** The attributes of the assignment. Empty unless `csiFlags` is SA_AMF_CSI_ADD_ONE. */
  readonly csiAttr: SaAmfCSIAttributeListT
}

export interface SaAmfProtectionGroupMemberT {
  readonly compName: SaNameT
  readonly haState: SaAmfHAStateT
  /** The rank of a standby member, where 1 is the first to take over. */
  readonly rank: number
}

export const SA_AMF_PROTECTION_GROUP_NO_CHANGE = 1
export const SA_AMF_PROTECTION_GROUP_ADDED = 2
export const SA_AMF_PROTECTION_GROUP_REMOVED = 3
export const SA_AMF_PROTECTION_GROUP_STATE_CHANGE = 4
export type SaAmfProtectionGroupChangesT = 1 | 2 | 3 | 4

export interface SaAmfProtectionGroupNotificationT {
  readonly member: SaAmfProtectionGroupMemberT
  readonly change: SaAmfProtectionGroupChangesT
}

export interface SaAmfProtectionGroupNotificationBufferT {
  /** The total number of notifications. With NO_SPACE, `notification` has fewer. */
  readonly numberOfItems: number
  readonly notification: readonly SaAmfProtectionGroupNotificationT[]
}

export const SA_AMF_NO_RECOMMENDATION = 1
export const SA_AMF_COMPONENT_RESTART = 2
export const SA_AMF_COMPONENT_FAILOVER = 3
export const SA_AMF_NODE_SWITCHOVER = 4
export const SA_AMF_NODE_FAILOVER = 5
export const SA_AMF_NODE_FAILFAST = 6
export const SA_AMF_CLUSTER_RESET = 7
export const SA_AMF_APPLICATION_RESTART = 8
export type SaAmfRecommendedRecoveryT = 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8

export const SA_AMF_COMP_SA_AWARE = 0x0001
export const SA_AMF_COMP_PROXY = 0x0002
export const SA_AMF_COMP_PROXIED = 0x0004
export const SA_AMF_COMP_LOCAL = 0x0008
export type saAmfCompCategoryT = number

export const SA_AMF_2N_REDUNDANCY_MODEL = 1
export const SA_AMF_NPM_REDUNDANCY_MODEL = 2
export const SA_AMF_N_WAY_REDUNDANCY_MODEL = 3
/** REDUNDACY is misspelled as in the C header. */
export const SA_AMF_N_WAY_ACTIVE_REDUNDACY_MODEL = 4
export const SA_AMF_NO_REDUNDANCY_MODEL = 5
export type saAmfRedundancyModelT = 1 | 2 | 3 | 4 | 5

export const SA_AMF_COMP_X_ACTIVE_AND_Y_STANDBY = 1
export const SA_AMF_COMP_X_ACTIVE_OR_Y_STANDBY = 2
export const SA_AMF_COMP_ONE_ACTIVE_OR_Y_STANDBY = 3
export const SA_AMF_COMP_ONE_ACTIVE_OR_ONE_STANDBY = 4
export const SA_AMF_COMP_X_ACTIVE = 5
export const SA_AMF_COMP_1_ACTIVE = 6
export const SA_AMF_COMP_NON_PRE_INSTANTIABLE = 7
export type saAmfCompCapabilityModelT = 1 | 2 | 3 | 4 | 5 | 6 | 7

export const SA_AMF_NODE_NAME = 1
export const SA_AMF_SI_NAME = 2
export type SaAmfAdditionalInfoIdT = 1 | 2

// The client must respond to every callback that has an invocation with `saAmfResponse`.

export type SaAmfHealthcheckCallbackT = (
  invocation: SaInvocationT,
  compName: SaNameT,
  healthcheckKey: SaAmfHealthcheckKeyT,
) => void
export type SaAmfComponentTerminateCallbackT = (invocation: SaInvocationT, compName: SaNameT) => void
export type SaAmfCSISetCallbackT = (
  invocation: SaInvocationT,
  compName: SaNameT,
  haState: SaAmfHAStateT,
  csiDescriptor: SaAmfCSIDescriptorT,
) => void
export type SaAmfCSIRemoveCallbackT = (
  invocation: SaInvocationT,
  compName: SaNameT,
  csiName: SaNameT,
  csiFlags: SaAmfCSIFlagsT,
) => void
export type SaAmfProtectionGroupTrackCallbackT = (
  csiName: SaNameT,
  notificationBuffer: SaAmfProtectionGroupNotificationBufferT,
  numberOfMembers: number,
  error: SaAisErrorT,
) => void
export type SaAmfExternalComponentInstantiateCallbackT = (invocation: SaInvocationT, proxiedCompName: SaNameT) => void
export type SaAmfExternalComponentCleanupCallbackT = (invocation: SaInvocationT, proxiedCompName: SaNameT) => void

export interface SaAmfCallbacksT {
  readonly saAmfHealthcheckCallback?: SaAmfHealthcheckCallbackT
  readonly saAmfComponentTerminateCallback?: SaAmfComponentTerminateCallbackT
  readonly saAmfCSISetCallback?: SaAmfCSISetCallbackT
  readonly saAmfCSIRemoveCallback?: SaAmfCSIRemoveCallbackT
  readonly saAmfProtectionGroupTrackCallback?: SaAmfProtectionGroupTrackCallbackT
  readonly saAmfExternalComponentInstantiateCallback?: SaAmfExternalComponentInstantiateCallbackT
  readonly saAmfExternalComponentCleanupCallback?: SaAmfExternalComponentCleanupCallbackT
}
