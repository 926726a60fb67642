/* The SA Forum availability management framework, A.01.01 (docs/reference/c-libraries.md). Include ais_amf.h with
 * -DSA_AMF_A01, and link with -lSaAmf. One source file cannot use both this version and saAmf.h. */
#ifndef COROSYNC_AIS_AMF_A01_H
#define COROSYNC_AIS_AMF_A01_H

#include "saAis.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The library has the functions of B.01.01 under the standard names. */
#define saAmfInitialize sa_amf_a01_initialize
#define saAmfSelectionObjectGet sa_amf_a01_selection_object_get
#define saAmfDispatch sa_amf_a01_dispatch
#define saAmfFinalize sa_amf_a01_finalize
#define saAmfComponentRegister sa_amf_a01_component_register
#define saAmfComponentUnregister sa_amf_a01_component_unregister
#define saAmfCompNameGet sa_amf_a01_comp_name_get
#define saAmfReadinessStateGet sa_amf_a01_readiness_state_get
#define saAmfStoppingComplete sa_amf_a01_stopping_complete
#define saAmfHAStateGet sa_amf_a01_ha_state_get
#define saAmfProtectionGroupTrackStart sa_amf_a01_protection_group_track_start
#define saAmfProtectionGroupTrackStop sa_amf_a01_protection_group_track_stop
#define saAmfErrorReport sa_amf_a01_error_report
#define saAmfErrorCancelAll sa_amf_a01_error_cancel_all
#define saAmfComponentCapabilityModelGet sa_amf_a01_component_capability_model_get
#define saAmfPendingOperationGet sa_amf_a01_pending_operation_get
#define saAmfResponse sa_amf_a01_response

typedef SaUint64T SaAmfHandleT;

/* The first has the spelling of openais. Callbacks always name one instance, so they never set ALL_INSTANCES. */
typedef SaUint32T SaAmfCSIFlagsT;
#define SA_AMF_CSI_ADD_NEW_ISTANCE 0x1
#define SA_AMF_CSI_ADD_NEW_INSTANCE 0x1
#define SA_AMF_CSI_ALL_INSTANCES 0x2

typedef SaUint32T SaAmfPendingOperationFlagsT;
#define SA_AMF_SWITCHOVER_OPERATION 0x1
#define SA_AMF_SHUTDOWN_OPERATION 0x2

/* From 17 on, the numbers differ from those of SaAisErrorT. */
typedef enum {
	SA_OK = 1,
	SA_ERR_LIBRARY = 2,
	SA_ERR_VERSION = 3,
	SA_ERR_INIT = 4,
	SA_ERR_TIMEOUT = 5,
	SA_ERR_TRY_AGAIN = 6,
	SA_ERR_INVALID_PARAM = 7,
	SA_ERR_NO_MEMORY = 8,
	SA_ERR_BAD_HANDLE = 9,
	SA_ERR_BUSY = 10,
	SA_ERR_ACCESS = 11,
	SA_ERR_NOT_EXIST = 12,
	SA_ERR_NAME_TOO_LONG = 13,
	SA_ERR_EXIST = 14,
	SA_ERR_NO_SPACE = 15,
	SA_ERR_INTERRUPT = 16,
	SA_ERR_SYSTEM = 17,
	SA_ERR_NAME_NOT_FOUND = 18,
	SA_ERR_NO_RESOURCES = 19,
	SA_ERR_NOT_SUPPORTED = 20,
	SA_ERR_BAD_OPERATION = 21,
	SA_ERR_FAILED_OPERATION = 22,
	SA_ERR_MESSAGE_ERROR = 23,
	SA_ERR_NO_MESSAGE = 24,
	SA_ERR_QUEUE_FULL = 25,
	SA_ERR_QUEUE_NOT_AVAILABLE = 26,
	SA_ERR_BAD_CHECKPOINT = 27,
	SA_ERR_BAD_FLAGS = 28
} SaErrorT;

typedef enum {
	SA_AMF_OUT_OF_SERVICE = 1,
	SA_AMF_IN_SERVICE = 2,
	SA_AMF_STOPPING = 3
} SaAmfReadinessStateT;

typedef enum {
	SA_AMF_ACTIVE = 1,
	SA_AMF_STANDBY = 2,
	SA_AMF_QUIESCED = 3
} SaAmfHAStateT;

typedef enum {
	SA_AMF_CSI_NEW_ASSIGN = 1,
	SA_AMF_CSI_QUIESCED = 2,
	SA_AMF_CSI_NOT_QUIESCED = 3,
	SA_AMF_CSI_STILL_ACTIVE = 4
} SaAmfCSITransitionDescriptorT;

typedef enum {
	SA_AMF_PROTECTION_GROUP_NO_CHANGE = 1,
	SA_AMF_PROTECTION_GROUP_ADDED = 2,
	SA_AMF_PROTECTION_GROUP_REMOVED = 3,
	SA_AMF_PROTECTION_GROUP_STATE_CHANGE = 4
} SaAmfProtectionGroupChangesT;

typedef enum {
	SA_AMF_HEARTBEAT = 1,
	SA_AMF_HEALTHCHECK_LEVEL1 = 2,
	SA_AMF_HEALTHCHECK_LEVEL2 = 3,
	SA_AMF_HEALTHCHECK_LEVEL3 = 4
} SaAmfHealthcheckT;

typedef enum {
	SA_AMF_RESET = 1,
	SA_AMF_REBOOT = 2,
	SA_AMF_POWER_ON = 3,
	SA_AMF_POWER_OFF = 4
} SaAmfExternalComponentActionT;

typedef enum {
	SA_AMF_COMPONENT_CAPABILITY_X_ACTIVE_AND_Y_STANDBY = 1,
	SA_AMF_COMPONENT_CAPABILITY_X_ACTIVE_OR_Y_STANDBY = 2,
	SA_AMF_COMPONENT_CAPABILITY_1_ACTIVE_OR_Y_STANDBY = 3,
	SA_AMF_COMPONENT_CAPABILITY_1_ACTIVE_OR_1_STANDBY = 4,
	SA_AMF_COMPONENT_CAPABILITY_X_ACTIVE = 5,
	SA_AMF_COMPONENT_CAPABILITY_1_ACTIVE = 6,
	SA_AMF_COMPONENT_CAPABILITY_NO_ACTIVE = 7
} SaAmfComponentCapabilityModelT;

typedef enum {
	SA_AMF_NO_RECOMMENDATION = 1,
	SA_AMF_INTERNALLY_RECOVERED = 2,
	SA_AMF_COMPONENT_RESTART = 3,
	SA_AMF_COMPONENT_FAILOVER = 4,
	SA_AMF_NODE_SWITCHOVER = 5,
	SA_AMF_NODE_FAILOVER = 6,
	SA_AMF_NODE_FAILFAST = 7,
	SA_AMF_CLUSTER_RESET = 8
} SaAmfRecommendedRecoveryT;

typedef enum {
	SA_AMF_COMMUNICATION_ALARM_TYPE = 1,
	SA_AMF_QUALITY_OF_SERVICE_ALARM_TYPE = 2,
	SA_AMF_PROCESSING_ERROR_ALARM_TYPE = 3,
	SA_AMF_EQUIPMENT_ALARM_TYPE = 4,
	SA_AMF_ENVIRONMENTAL_ALARM_TYPE = 5
} SaAmfErrorReportTypeT;

typedef enum {
	SA_AMF_CLEARED = 1,
	SA_AMF_NO_IMPACT = 2,
	SA_AMF_INDETERMINATE = 3,
	SA_AMF_CRITICAL = 4,
	SA_AMF_MAJOR = 5,
	SA_AMF_WEDGED_COMPONENT_FAILURE = 6,
	SA_AMF_COMPONENT_TERMINATED_FAILURE = 7,
	SA_AMF_NODE_FAILURE = 8,
	SA_AMF_MINOR = 9,
	SA_AMF_WARNING = 10
} SaAmfErrorImpactAndSeverityT;

/* The spellings, and the two names for 13, are those of openais. */
typedef enum {
	SA_AMF_APPLICATION_SUBSYSTEM_FAILURE = 1,
	SA_AMF_BANDWIDTH_REDUCED = 2,
	SA_AMF_CALL_ESTABLISHMENT_ERROR = 3,
	SA_AMF_COMMUNICATION_PROTOCOL_ERROR = 4,
	SA_AMF_COMMUNICATION_SUBSYSTEM_FAILURE = 5,
	SA_AMF_CONFIGURATION_ERROR = 6,
	SA_AMF_CONGESTION = 7,
	SA_AMF_CORRUPT_DATA = 8,
	SA_AMF_CPU_CYCLES_LIMIT_EXCEEDED = 9,
	SA_AMF_EQUIPMENT_MALFUNCTION = 10,
	SA_AMF_FILE_ERROR = 11,
	SA_AMF_IO_DEVICE_ERROR = 12,
	SA_AMF_LAN_ERROR = 13,
	SA_AMF_OUT_OF_MEMORY = 13,
	SA_AMF_PERFORMANCE_DEGRADED = 14,
	SA_AMF_PROCESSOR_PROBLEM = 15,
	SA_AMF_RECEIVE_FAILURE = 16,
	SA_AMF_REMOTE_NODE_TRNASMISSION_ERROR = 17,
	SA_AMF_RESOURCE_AT_OR_NEARING_CAPACITY = 18,
	SA_AMF_RESPONSE_TIME_EXCESSIVE = 19,
	SA_AMF_RETRANSMISSION_RATE_EXCESSIVE = 20,
	SA_AMF_SOFTWARE_ERROR = 21,
	SA_AMF_SOFTWARE_PROGRAM_ABNORMALLY_TERMINATED = 22,
	SA_AMF_SOFTWARE_PROGRAM_ERROR = 23,
	SA_AMF_STORAGE_CAPACITY_PROBLEM = 24,
	SA_AMF_TIMING_PROBLEM = 25,
	SA_AMF_UNDERLYING_REOUSRCE_UNAVAILABLE = 26,
	SA_AMF_INTERNAL_ERROR = 27,
	SA_AMF_NO_SERVICE_ERROR = 28,
	SA_AMF_SOFTWARE_LIBRARY_ERROR = 29,
	SA_AMF_NOT_RESPONDING = 30
} SaAmfProbableCauseT;

typedef struct {
	SaAmfErrorReportTypeT errorReportType;
	SaAmfProbableCauseT probableCause;
	SaAmfErrorImpactAndSeverityT errorImpactAndSeverity;
	SaAmfRecommendedRecoveryT recommendedRecovery;
} SaAmfErrorDescriptorT;

#define SA_AMF_OPAQUE_BUFFER_SIZE_MAX 512

typedef struct {
	char *buffer;
	SaSizeT size;
} SaAmfErrorBufferT;

/* Each may be NULL. The text appears in the manager's events. */
typedef struct {
	SaAmfErrorBufferT *specificProblem, *additionalText, *additionalInformation;
} SaAmfAdditionalDataT;

typedef struct {
	SaNameT compName;
	SaAmfReadinessStateT readinessState;
	SaAmfHAStateT haState;
} SaAmfProtectionGroupMemberT;

typedef struct {
	SaAmfProtectionGroupMemberT member;
	SaAmfProtectionGroupChangesT change;
} SaAmfProtectionGroupNotificationT;

/* Call saAmfResponse for each callback that has an invocation, or saAmfStoppingComplete after SA_AMF_STOPPING. */
typedef void (*SaAmfHealthcheckCallbackT)(SaInvocationT invocation, const SaNameT *component, SaAmfHealthcheckT type);
typedef void (*SaAmfReadinessStateSetCallbackT)(SaInvocationT invocation, const SaNameT *component,
						SaAmfReadinessStateT state);
typedef void (*SaAmfComponentTerminateCallbackT)(SaInvocationT invocation, const SaNameT *component);
typedef void (*SaAmfCSISetCallbackT)(SaInvocationT invocation, const SaNameT *component, const SaNameT *csi,
				     SaAmfCSIFlagsT flags, SaAmfHAStateT *state, SaNameT *activeComponent,
				     SaAmfCSITransitionDescriptorT transition);
typedef void (*SaAmfCSIRemoveCallbackT)(SaInvocationT invocation, const SaNameT *component, const SaNameT *csi,
					const SaAmfCSIFlagsT *flags);
/* `buffer` is that of saAmfProtectionGroupTrackStart. If it is too small, `error` is SA_ERR_NO_SPACE. */
typedef void (*SaAmfProtectionGroupTrackCallbackT)(const SaNameT *csi, SaAmfProtectionGroupNotificationT *buffer,
						   SaUint32T items, SaUint32T members, SaErrorT error);
typedef void (*SaAmfExternalComponentControlCallbackT)(SaInvocationT invocation, const SaNameT *proxied,
						       SaAmfExternalComponentActionT action);
/* These three are never called. */
typedef void (*SaAmfExternalComponentRestartCallbackT)(SaInvocationT invocation, const SaNameT *proxied);
typedef void (*SaAmfPendingOperationConfirmCallbackT)(SaInvocationT invocation, const SaNameT *component,
						      SaAmfPendingOperationFlagsT flags);
typedef void (*SaAmfPendingOperationExpiredCallbackT)(const SaNameT *component, SaAmfPendingOperationFlagsT flags);

typedef struct {
	SaAmfHealthcheckCallbackT saAmfHealthcheckCallback;
	SaAmfReadinessStateSetCallbackT saAmfReadinessStateSetCallback;
	SaAmfComponentTerminateCallbackT saAmfComponentTerminateCallback;
	SaAmfCSISetCallbackT saAmfCSISetCallback;
	SaAmfCSIRemoveCallbackT saAmfCSIRemoveCallback;
	SaAmfProtectionGroupTrackCallbackT saAmfProtectionGroupTrackCallback;
	SaAmfExternalComponentRestartCallbackT saAmfExternalComponentRestartCallback;
	SaAmfExternalComponentControlCallbackT saAmfExternalComponentControlCallback;
	SaAmfPendingOperationConfirmCallbackT saAmfPendingOperationConfirmCallback;
	SaAmfPendingOperationExpiredCallbackT saAmfPendingOperationExpiredCallback;
} SaAmfCallbacksT;

/* `callbacks` may be NULL. */
SaErrorT saAmfInitialize(SaAmfHandleT *handle, const SaAmfCallbacksT *callbacks, const SaVersionT *version);
SaErrorT saAmfSelectionObjectGet(const SaAmfHandleT *handle, SaSelectionObjectT *fd);
SaErrorT saAmfDispatch(const SaAmfHandleT *handle, SaDispatchFlagsT flags);
SaErrorT saAmfFinalize(const SaAmfHandleT *handle);

SaErrorT saAmfCompNameGet(const SaAmfHandleT *handle, SaNameT *component);
/* `proxy` is NULL unless this process is the component's proxy. */
SaErrorT saAmfComponentRegister(const SaAmfHandleT *handle, const SaNameT *component, const SaNameT *proxy);
SaErrorT saAmfComponentUnregister(const SaAmfHandleT *handle, const SaNameT *component, const SaNameT *proxy);
SaErrorT saAmfResponse(SaInvocationT invocation, SaErrorT error);
SaErrorT saAmfStoppingComplete(SaInvocationT invocation, SaErrorT error);

/* The library writes to `buffer` before each callback, so keep it until the tracking stops. */
SaErrorT saAmfProtectionGroupTrackStart(const SaAmfHandleT *handle, const SaNameT *csi, SaUint8T flags,
					const SaAmfProtectionGroupNotificationT *buffer, SaUint32T capacity);
SaErrorT saAmfProtectionGroupTrackStop(const SaAmfHandleT *handle, const SaNameT *csi);

/* The remaining functions also work without saAmfInitialize. */
SaErrorT saAmfReadinessStateGet(const SaNameT *component, SaAmfReadinessStateT *state);
SaErrorT saAmfHAStateGet(const SaNameT *component, const SaNameT *csi, SaAmfHAStateT *state);
SaErrorT saAmfComponentCapabilityModelGet(const SaNameT *component, SaAmfComponentCapabilityModelT *model);
SaErrorT saAmfPendingOperationGet(const SaNameT *component, SaAmfPendingOperationFlagsT *flags);
/* `reporter` and `data` may be NULL. */
SaErrorT saAmfErrorReport(const SaNameT *reporter, const SaNameT *component, SaTimeT detectionTime,
			  const SaAmfErrorDescriptorT *descriptor, const SaAmfAdditionalDataT *data);
SaErrorT saAmfErrorCancelAll(const SaNameT *component);

#ifdef __cplusplus
}
#endif

#endif
