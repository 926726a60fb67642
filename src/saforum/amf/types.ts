// Types and constants of the availability management framework, B.01.01, under the names of its C header saAmf.h (spec:
// ais 9.3, 9.5). What C returns through pointers is in the results of the calls. Must not know: how the service works.

import type { SaAisErrorT, SaInvocationT, SaNameT } from '../common/ais.js'

/** A handle of the availability management framework (AMF), from `saAmfInitialize`. */
export type SaAmfHandleT = bigint
/** The id of a notification. It is accepted as in C, but ignored. */
export type SaNtfIdentifierT = bigint

/** Passive monitoring: an exit with code 0 is an error. */
export const SA_AMF_PM_ZERO_EXIT = 0x1
/** Passive monitoring: an exit with a code other than 0 is an error. */
export const SA_AMF_PM_NON_ZERO_EXIT = 0x2
/** Passive monitoring: termination by a signal is an error. */
export const SA_AMF_PM_ABNORMAL_END = 0x4
/** Passive monitoring: every exit is an error. */
export const SA_AMF_PM_ALL_ERRORS = 0x7
/** The exits that passive monitoring reports: a combination of flags such as `SA_AMF_PM_ZERO_EXIT`. */
export type SaAmfPmErrorsT = number

/** For `saAmfPmStop`: stop monitoring the given process. */
export const SA_AMF_PM_PROC = 1
/** For `saAmfPmStop`: stop monitoring the given process and its descendants. */
export const SA_AMF_PM_PROC_AND_DESCENDENTS = 2
/** For `saAmfPmStop`: stop monitoring all processes of the component. */
export const SA_AMF_PM_ALL_PROCESSES = 3
/** The processes that `saAmfPmStop` stops monitoring, such as `SA_AMF_PM_PROC`. */
export type SaAmfPmStopQualifierT = 1 | 2 | 3

/** The manager invokes the health check, through `saAmfHealthcheckCallback`. */
export const SA_AMF_HEALTHCHECK_AMF_INVOKED = 1
/** The component runs the health check itself, and calls `saAmfHealthcheckConfirm`. */
export const SA_AMF_HEALTHCHECK_COMPONENT_INVOKED = 2
/** Whether the manager or the component invokes a health check. */
export type SaAmfHealthcheckInvocationT = 1 | 2

/** The maximum length of a health check key, in bytes. */
export const SA_AMF_HEALTHCHECK_KEY_MAX = 32
/** Names one of the health checks that are configured for a component: `{ key: 'name' }`. */
export interface SaAmfHealthcheckKeyT {
  readonly key: string
  /** The number of significant bytes in `key`. Defaults to all. */
  readonly keyLen?: number
}

/** HA state: the component serves the work. */
export const SA_AMF_HA_ACTIVE = 1
/** HA state: the component is ready to take the work over. */
export const SA_AMF_HA_STANDBY = 2
/** HA state: the component has stopped serving the work, so that another can take it over. */
export const SA_AMF_HA_QUIESCED = 3
/** HA state: the component finishes work in progress, and accepts no new work. */
export const SA_AMF_HA_QUIESCING = 4
/** The role of a component for a component service instance (CSI): one of the HA states, such as `SA_AMF_HA_ACTIVE`. */
export type SaAmfHAStateT = 1 | 2 | 3 | 4

/** Readiness state: the entity cannot be assigned work. */
export const SA_AMF_READINESS_OUT_OF_SERVICE = 1
/** Readiness state: the entity can be assigned work. */
export const SA_AMF_READINESS_IN_SERVICE = 2
/** Readiness state: the entity finishes its work, and is assigned no more. */
export const SA_AMF_READINESS_STOPPING = 3
/** Whether a service unit or component can be assigned work. */
export type SaAmfReadinessStateT = 1 | 2 | 3

/** Presence state: not started. */
export const SA_AMF_PRESENCE_UNINSTANTIATED = 1
/** Presence state: starting. */
export const SA_AMF_PRESENCE_INSTANTIATING = 2
/** Presence state: running. */
export const SA_AMF_PRESENCE_INSTANTIATED = 3
/** Presence state: stopping. */
export const SA_AMF_PRESENCE_TERMINATING = 4
/** Presence state: restarting. */
export const SA_AMF_PRESENCE_RESTARTING = 5
/** Presence state: the start has failed. */
export const SA_AMF_PRESENCE_INSTANTIATION_FAILED = 6
/** Presence state: the stop has failed, so the entity may still be running. */
export const SA_AMF_PRESENCE_TERMINATION_FAILED = 7
/** The life cycle of a service unit or component: one of the `SA_AMF_PRESENCE_` states. */
export type SaAmfPresenceStateT = 1 | 2 | 3 | 4 | 5 | 6 | 7

/** Operational state: no failure prevents the use of the entity. */
export const SA_AMF_OPERATIONAL_ENABLED = 1
/** Operational state: the entity has failed, and needs a repair. */
export const SA_AMF_OPERATIONAL_DISABLED = 2
/** Whether a failure prevents the use of an entity. */
export type SaAmfOperationalStateT = 1 | 2

/** Administrative state: the entity may provide service. */
export const SA_AMF_ADMIN_UNLOCKED = 1
/** Administrative state: the entity may run, but gets no work. */
export const SA_AMF_ADMIN_LOCKED = 2
/** Administrative state: the entity may not run. */
export const SA_AMF_ADMIN_LOCKED_INSTANTIATION = 3
/** Administrative state: the entity finishes its work, and is then locked. */
export const SA_AMF_ADMIN_SHUTTING_DOWN = 4
/** The state that an administrator has set for an entity, such as `SA_AMF_ADMIN_LOCKED`. */
export type SaAmfAdminStateT = 1 | 2 | 3 | 4

/** Assignment state: the service instance is not being served. */
export const SA_AMF_ASSIGNMENT_UNASSIGNED = 1
/** Assignment state: the service instance has all its active and standby units. */
export const SA_AMF_ASSIGNMENT_FULLY_ASSIGNED = 2
/** Assignment state: the service instance lacks some active or standby units. */
export const SA_AMF_ASSIGNMENT_PARTIALLY_ASSIGNED = 3
/** Whether a service instance has the active and standby units that the model provides for. */
export type SaAmfAssignmentStateT = 1 | 2 | 3

/** Proxy status: no proxy represents the component. */
export const SA_AMF_PROXY_STATUS_UNPROXIED = 1
/** Proxy status: a proxy represents the component. */
export const SA_AMF_PROXY_STATUS_PROXIED = 2
/** Whether a proxied component currently has a proxy. */
export type SaAmfProxyStatusT = 1 | 2

/** Identifies the readiness state, as a kind of state. */
export const SA_AMF_READINESS_STATE = 1
/** Identifies the HA state, as a kind of state. */
export const SA_AMF_HA_STATE = 2
/** Identifies the presence state, as a kind of state. */
export const SA_AMF_PRESENCE_STATE = 3
/** Identifies the operational state, as a kind of state. */
export const SA_AMF_OP_STATE = 4
/** Identifies the administrative state, as a kind of state. */
export const SA_AMF_ADMIN_STATE = 5
/** Identifies the assignment state, as a kind of state. */
export const SA_AMF_ASSIGNMENT_STATE = 6
/** Identifies the proxy status, as a kind of state. */
export const SA_AMF_PROXY_STATUS = 7
/** A kind of state, as the notifications of the standard name it. For code ported from C. */
export type SaAmfStateT = 1 | 2 | 3 | 4 | 5 | 6 | 7

/** CSI flag: the callback assigns a new component service instance. */
export const SA_AMF_CSI_ADD_ONE = 0x1
/** CSI flag: the callback applies to one component service instance that is already assigned. */
export const SA_AMF_CSI_TARGET_ONE = 0x2
/** CSI flag: the callback applies to all component service instances of the component. */
export const SA_AMF_CSI_TARGET_ALL = 0x4
/** The component service instances (CSIs) to which a callback applies, such as `SA_AMF_CSI_ADD_ONE`. */
export type SaAmfCSIFlagsT = number

/** Transition: no component was active for this work before. */
export const SA_AMF_CSI_NEW_ASSIGN = 1
/** Transition: the previous active component has quiesced. */
export const SA_AMF_CSI_QUIESCED = 2
/** Transition: the previous active component has not quiesced, for example because it failed. */
export const SA_AMF_CSI_NOT_QUIESCED = 3
/** Transition: another component is active too, as the N-way active model allows. */
export const SA_AMF_CSI_STILL_ACTIVE = 4
/** The state of the previous active component, such as `SA_AMF_CSI_QUIESCED`. */
export type SaAmfCSITransitionDescriptorT = 1 | 2 | 3 | 4

/** The details of an active assignment: which component was active before, and how it ended. */
export interface SaAmfCSIActiveDescriptorT {
  readonly transitionDescriptor: SaAmfCSITransitionDescriptorT
  /** The name of the component that was active before, or still is. */
  readonly activeCompName: SaNameT
}

/** The details of a standby assignment: the active component, and the rank of this standby. */
export interface SaAmfCSIStandbyDescriptorT {
  readonly activeCompName: SaNameT
  /** The standby rank, where 1 is the first to take over. */
  readonly standbyRank: number
}

/** The details of an assignment. A union in C: only the descriptor for the assigned HA state is set. */
export interface SaAmfCSIStateDescriptorT {
  readonly activeDescriptor?: SaAmfCSIActiveDescriptorT
  readonly standbyDescriptor?: SaAmfCSIStandbyDescriptorT
}

/** One value of a configured attribute of a component service instance. */
export interface SaAmfCSIAttributeT {
  readonly attrName: string
  readonly attrValue: string
}

/** The configured attributes of a component service instance. */
export interface SaAmfCSIAttributeListT {
  /** One entry for each value, so an attribute name may occur several times. */
  readonly attr: readonly SaAmfCSIAttributeT[]
  readonly number: number
}

/** The component service instance (CSI), or unit of work, that `saAmfCSISetCallback` assigns. */
export interface SaAmfCSIDescriptorT {
  readonly csiFlags: SaAmfCSIFlagsT
  readonly csiName: SaNameT
  readonly csiStateDescriptor: SaAmfCSIStateDescriptorT
  /** The attributes of the assignment. Empty unless `csiFlags` is SA_AMF_CSI_ADD_ONE. */
  readonly csiAttr: SaAmfCSIAttributeListT
}

/** A member of a protection group: a component to which that component service instance is assigned. */
export interface SaAmfProtectionGroupMemberT {
  readonly compName: SaNameT
  readonly haState: SaAmfHAStateT
  /** The rank of a standby member, where 1 is the first to take over. */
  readonly rank: number
}

/** The member of the protection group is unchanged. */
export const SA_AMF_PROTECTION_GROUP_NO_CHANGE = 1
/** The component has joined the protection group. */
export const SA_AMF_PROTECTION_GROUP_ADDED = 2
/** The component has left the protection group. */
export const SA_AMF_PROTECTION_GROUP_REMOVED = 3
/** The HA state or rank of the member has changed. */
export const SA_AMF_PROTECTION_GROUP_STATE_CHANGE = 4
/** How a member of a protection group has changed. */
export type SaAmfProtectionGroupChangesT = 1 | 2 | 3 | 4

/** A member of a protection group, and how it has changed. */
export interface SaAmfProtectionGroupNotificationT {
  readonly member: SaAmfProtectionGroupMemberT
  readonly change: SaAmfProtectionGroupChangesT
}

/** The members of a protection group that `saAmfProtectionGroupTrack` reports. */
export interface SaAmfProtectionGroupNotificationBufferT {
  /** The total number of notifications. With NO_SPACE, `notification` has fewer. */
  readonly numberOfItems: number
  readonly notification: readonly SaAmfProtectionGroupNotificationT[]
}

/** Recommended recovery: none, so the configured one applies. */
export const SA_AMF_NO_RECOMMENDATION = 1
/** Recommended recovery: restart the component. */
export const SA_AMF_COMPONENT_RESTART = 2
/** Recommended recovery: fail the component's work over to another service unit. */
export const SA_AMF_COMPONENT_FAILOVER = 3
/** Recommended recovery: fail the component over, and move the node's other work in an orderly way. */
export const SA_AMF_NODE_SWITCHOVER = 4
/** Recommended recovery: fail all work of the node over. */
export const SA_AMF_NODE_FAILOVER = 5
/** Recommended recovery: the standard's immediate reboot of the node. */
export const SA_AMF_NODE_FAILFAST = 6
/** Recommended recovery: the standard's reset of the whole cluster. */
export const SA_AMF_CLUSTER_RESET = 7
/** Recommended recovery: restart the whole application. */
export const SA_AMF_APPLICATION_RESTART = 8
/** The recovery that a component recommends for an error, such as `SA_AMF_COMPONENT_RESTART`. */
export type SaAmfRecommendedRecoveryT = 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8

/** Component category: it uses this API itself. */
export const SA_AMF_COMP_SA_AWARE = 0x0001
/** Component category: it represents other components. */
export const SA_AMF_COMP_PROXY = 0x0002
/** Component category: a proxy represents it. */
export const SA_AMF_COMP_PROXIED = 0x0004
/** Component category: it runs on a node of the cluster. */
export const SA_AMF_COMP_LOCAL = 0x0008
/** The category of a component: a combination of flags such as `SA_AMF_COMP_SA_AWARE`. */
export type saAmfCompCategoryT = number

/** Redundancy model: one service unit is active for all work, and one is its standby. */
export const SA_AMF_2N_REDUNDANCY_MODEL = 1
/** Redundancy model: N service units are active, and M are standbys. */
export const SA_AMF_NPM_REDUNDANCY_MODEL = 2
/** Redundancy model: a service unit can be active for some work, and a standby for other work. */
export const SA_AMF_N_WAY_REDUNDANCY_MODEL = 3
/** Redundancy model: several service units are active for the same work. Misspelled as in the C header. */
export const SA_AMF_N_WAY_ACTIVE_REDUNDACY_MODEL = 4
/** Redundancy model: each service instance has one active service unit, and no standby. */
export const SA_AMF_NO_REDUNDANCY_MODEL = 5
/** How a service group assigns work to its service units, such as `SA_AMF_2N_REDUNDANCY_MODEL`. */
export type saAmfRedundancyModelT = 1 | 2 | 3 | 4 | 5

/** Capability: several active and several standby assignments at the same time. */
export const SA_AMF_COMP_X_ACTIVE_AND_Y_STANDBY = 1
/** Capability: either several active or several standby assignments. */
export const SA_AMF_COMP_X_ACTIVE_OR_Y_STANDBY = 2
/** Capability: either one active or several standby assignments. */
export const SA_AMF_COMP_ONE_ACTIVE_OR_Y_STANDBY = 3
/** Capability: either one active or one standby assignment. */
export const SA_AMF_COMP_ONE_ACTIVE_OR_ONE_STANDBY = 4
/** Capability: several active assignments, and no standby assignment. */
export const SA_AMF_COMP_X_ACTIVE = 5
/** Capability: one active assignment, and no standby assignment. */
export const SA_AMF_COMP_1_ACTIVE = 6
/** Capability: the component serves as soon as it runs, so it is started only to become active. */
export const SA_AMF_COMP_NON_PRE_INSTANTIABLE = 7
/** The assignments that a component can have at the same time, such as `SA_AMF_COMP_1_ACTIVE`. */
export type saAmfCompCapabilityModelT = 1 | 2 | 3 | 4 | 5 | 6 | 7

/** Identifies a node name in a notification of the standard. */
export const SA_AMF_NODE_NAME = 1
/** Identifies the name of a service instance in a notification of the standard. */
export const SA_AMF_SI_NAME = 2
/** The kind of additional information in a notification of the standard. For code ported from C. */
export type SaAmfAdditionalInfoIdT = 1 | 2

/** Asks the component to check its health. Report the result with `saAmfResponse`. */
export type SaAmfHealthcheckCallbackT = (
  invocation: SaInvocationT,
  compName: SaNameT,
  healthcheckKey: SaAmfHealthcheckKeyT,
) => void
/** Asks the component to stop. Call `saAmfResponse`, and then exit. */
export type SaAmfComponentTerminateCallbackT = (invocation: SaInvocationT, compName: SaNameT) => void
/** Assigns work to the component, or changes its HA state. Confirm with `saAmfResponse`. */
export type SaAmfCSISetCallbackT = (
  invocation: SaInvocationT,
  compName: SaNameT,
  haState: SaAmfHAStateT,
  csiDescriptor: SaAmfCSIDescriptorT,
) => void
/** Removes work from the component. Confirm with `saAmfResponse`. */
export type SaAmfCSIRemoveCallbackT = (
  invocation: SaInvocationT,
  compName: SaNameT,
  csiName: SaNameT,
  csiFlags: SaAmfCSIFlagsT,
) => void
/** Reports the members of a protection group, after `saAmfProtectionGroupTrack`. */
export type SaAmfProtectionGroupTrackCallbackT = (
  csiName: SaNameT,
  notificationBuffer: SaAmfProtectionGroupNotificationBufferT,
  numberOfMembers: number,
  error: SaAisErrorT,
) => void
/** Asks a proxy to start a component that it represents. Confirm with `saAmfResponse`. */
export type SaAmfExternalComponentInstantiateCallbackT = (invocation: SaInvocationT, proxiedCompName: SaNameT) => void
/** Asks a proxy to clean up a component that it represents. Confirm with `saAmfResponse`. */
export type SaAmfExternalComponentCleanupCallbackT = (invocation: SaInvocationT, proxiedCompName: SaNameT) => void

/**
 * The callbacks for `saAmfInitialize`. To register a component, pass at least those that set and remove assignments,
 * and the one that terminates it.
 */
export interface SaAmfCallbacksT {
  readonly saAmfHealthcheckCallback?: SaAmfHealthcheckCallbackT
  readonly saAmfComponentTerminateCallback?: SaAmfComponentTerminateCallbackT
  readonly saAmfCSISetCallback?: SaAmfCSISetCallbackT
  readonly saAmfCSIRemoveCallback?: SaAmfCSIRemoveCallbackT
  readonly saAmfProtectionGroupTrackCallback?: SaAmfProtectionGroupTrackCallbackT
  readonly saAmfExternalComponentInstantiateCallback?: SaAmfExternalComponentInstantiateCallbackT
  readonly saAmfExternalComponentCleanupCallback?: SaAmfExternalComponentCleanupCallbackT
}
