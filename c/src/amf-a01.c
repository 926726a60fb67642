/* The availability management framework, A.01.01. The header renames these functions. */
#include <corosync/ais_amf_a01.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "amf-environment.h"
#include "service.h"

/* The program's buffer for the notifications of one saAmfProtectionGroupTrackStart. */
struct track {
	struct track *next;
	uint64_t id, handle;
	SaNameT csi;
	SaAmfProtectionGroupNotificationT *buffer;
	SaUint32T capacity;
	/* It gets only one notification, with the current members. */
	bool is_single;
};

static const struct service service;
/* Guarded by lock_state. */
static struct track *tracks;

static SaErrorT error_of(SaAisErrorT rc)
{
	if (rc <= SA_AIS_ERR_INTERRUPT)
		return (SaErrorT)rc;
	/* The list of A.01.01 has SA_ERR_SYSTEM before these. */
	if (rc <= SA_AIS_ERR_MESSAGE_ERROR)
		return rc + 1;
	if (rc == SA_AIS_ERR_BAD_FLAGS)
		return SA_ERR_BAD_FLAGS;
	return rc == SA_AIS_ERR_SECURITY ? SA_ERR_ACCESS : SA_ERR_LIBRARY;
}

static void begin(struct call *call, const char *name, const SaAmfHandleT *handle)
{
	call_begin(call, name);
	if (require(call, handle))
		put_handle(call, service.handle, *handle);
}

static SaErrorT finish(struct call *call)
{
	call_run(call);
	return error_of(call_end(call));
}

SaErrorT saAmfInitialize(SaAmfHandleT *handle, const SaAmfCallbacksT *callbacks, const SaVersionT *version)
{
	const SaAmfCallbacksT given = callbacks != NULL ? *callbacks : (SaAmfCallbacksT){ 0 };
	const any_callback used[CALLBACKS_MAX] = {
		(any_callback)given.saAmfHealthcheckCallback,
		(any_callback)given.saAmfReadinessStateSetCallback,
		(any_callback)given.saAmfComponentTerminateCallback,
		(any_callback)given.saAmfCSISetCallback,
		(any_callback)given.saAmfCSIRemoveCallback,
		(any_callback)given.saAmfProtectionGroupTrackCallback,
		(any_callback)given.saAmfExternalComponentControlCallback,
	};

	if (version == NULL)
		return SA_ERR_INVALID_PARAM;

	SaVersionT negotiated = *version;
	return error_of(service_initialize(&service, handle, used, &negotiated));
}

SaErrorT saAmfSelectionObjectGet(const SaAmfHandleT *handle, SaSelectionObjectT *fd)
{
	return handle == NULL ? SA_ERR_INVALID_PARAM : error_of(service_select(&service, *handle, fd));
}

SaErrorT saAmfDispatch(const SaAmfHandleT *handle, SaDispatchFlagsT flags)
{
	return handle == NULL ? SA_ERR_INVALID_PARAM : error_of(service_dispatch(&service, *handle, flags));
}

SaErrorT saAmfFinalize(const SaAmfHandleT *handle)
{
	return handle == NULL ? SA_ERR_INVALID_PARAM : error_of(service_finalize(&service, *handle));
}

static SaErrorT register_with(const char *name, const SaAmfHandleT *handle, const SaNameT *component,
			      const SaNameT *proxy)
{
	struct call call;

	begin(&call, name, handle);
	put_SaNameT(&call, "compName", component);
	if (proxy != NULL)
		put_SaNameT(&call, "proxyCompName", proxy);
	return finish(&call);
}

SaErrorT saAmfComponentRegister(const SaAmfHandleT *handle, const SaNameT *component, const SaNameT *proxy)
{
	return register_with("saAmfA01ComponentRegister", handle, component, proxy);
}

SaErrorT saAmfComponentUnregister(const SaAmfHandleT *handle, const SaNameT *component, const SaNameT *proxy)
{
	return register_with("saAmfA01ComponentUnregister", handle, component, proxy);
}

SaErrorT saAmfCompNameGet(const SaAmfHandleT *handle, SaNameT *component)
{
	struct call call;

	begin(&call, "saAmfA01CompNameGet", handle);
	require(&call, component);
	if (call_run(&call))
		get_SaNameT(call_result(&call, "value"), component);
	return error_of(call_end(&call));
}

static SaErrorT respond(const char *name, SaInvocationT invocation, SaErrorT error)
{
	struct call call;

	call_begin(&call, name);
	put_u64(&call, "invocation", invocation);
	put_number(&call, "error", error);

	/* The program passes no handle, so this error means that no server runs. */
	SaErrorT result = finish(&call);
	return result == SA_ERR_BAD_HANDLE ? SA_ERR_LIBRARY : result;
}

SaErrorT saAmfResponse(SaInvocationT invocation, SaErrorT error)
{
	return respond("saAmfA01Response", invocation, error);
}

SaErrorT saAmfStoppingComplete(SaInvocationT invocation, SaErrorT error)
{
	return respond("saAmfA01StoppingComplete", invocation, error);
}

static void begin_query(struct call *call, const char *name, const SaNameT *component)
{
	call_begin(call, name);
	put_SaNameT(call, "compName", component);
}

/* Runs a call without a handle in a temporary session. `value` is NULL, or a result of an enumerated type. */
static SaErrorT finish_query(struct call *call, void *value)
{
	int cancellation = defer_cancellation();
	uint64_t handle = SA_HANDLE_INVALID;

	if (call->rc == SA_AIS_OK)
		call->rc = service_initialize(&service, &handle, NULL, &(SaVersionT){ 'A', 1, 1 });
	put_handle(call, service.handle, handle);
	if (call_run(call) && value != NULL)
		memcpy(value, &(SaUint32T){ integer_of(call_result(call, "value")) }, sizeof(SaUint32T));

	SaErrorT result = error_of(call_end(call));
	service_finalize(&service, handle);
	pthread_setcancelstate(cancellation, NULL);
	return result;
}

_Static_assert(sizeof(SaAmfHAStateT) == sizeof(SaUint32T), "enumerations must have 32 bits");

static SaErrorT query(const char *name, const SaNameT *component, void *value)
{
	struct call call;

	begin_query(&call, name, component);
	require(&call, value);
	return finish_query(&call, value);
}

SaErrorT saAmfReadinessStateGet(const SaNameT *component, SaAmfReadinessStateT *state)
{
	return query("saAmfA01ReadinessStateGet", component, state);
}

SaErrorT saAmfComponentCapabilityModelGet(const SaNameT *component, SaAmfComponentCapabilityModelT *model)
{
	return query("saAmfA01ComponentCapabilityModelGet", component, model);
}

SaErrorT saAmfPendingOperationGet(const SaNameT *component, SaAmfPendingOperationFlagsT *flags)
{
	return query("saAmfA01PendingOperationGet", component, flags);
}

SaErrorT saAmfHAStateGet(const SaNameT *component, const SaNameT *csi, SaAmfHAStateT *state)
{
	struct call call;

	begin_query(&call, "saAmfA01HAStateGet", component);
	put_SaNameT(&call, "csiName", csi);
	require(&call, state);
	return finish_query(&call, state);
}

SaErrorT saAmfErrorReport(const SaNameT *reporter, const SaNameT *component, SaTimeT detectionTime,
			  const SaAmfErrorDescriptorT *descriptor, const SaAmfAdditionalDataT *data)
{
	const SaAmfErrorBufferT *text = data != NULL ? data->additionalText : NULL;
	struct call call;

	(void)detectionTime;
	if (descriptor == NULL || (text != NULL && text->size > SA_AMF_OPAQUE_BUFFER_SIZE_MAX))
		return SA_ERR_INVALID_PARAM;
	begin_query(&call, "saAmfA01ErrorReport", component);
	if (reporter != NULL)
		put_SaNameT(&call, "reportingComponent", reporter);
	begin_object(&call, "report");
	put_number(&call, "probableCause", descriptor->probableCause);
	put_number(&call, "recommendedRecovery", descriptor->recommendedRecovery);
	if (text != NULL)
		put_bytes(&call, "additionalText", text->buffer, text->size);
	end_object(&call);
	return finish_query(&call, NULL);
}

SaErrorT saAmfErrorCancelAll(const SaNameT *component)
{
	struct call call;

	begin_query(&call, "saAmfA01ErrorCancelAll", component);
	return finish_query(&call, NULL);
}

static void drop_tracks(bool (*matches)(const struct track *track, const struct track *key), const struct track *key)
{
	lock_state();
	for (struct track **link = &tracks, *track; (track = *link) != NULL;) {
		if (matches(track, key)) {
			*link = track->next;
			free(track);
		} else {
			link = &track->next;
		}
	}
	unlock_state();
}

static bool has_id(const struct track *track, const struct track *key)
{
	return track->id == key->id;
}

static bool has_handle(const struct track *track, const struct track *key)
{
	return track->handle == key->handle;
}

/* A stop replaces all earlier requests for the group, and a start those that track its changes. */
static bool is_replaced(const struct track *track, const struct track *key)
{
	return has_handle(track, key) && track->id < key->id && (key->buffer == NULL || !track->is_single) &&
	       track->csi.length == key->csi.length && memcmp(track->csi.value, key->csi.value, key->csi.length) == 0;
}

static void forget_tracks(uint64_t handle)
{
	drop_tracks(has_handle, &(struct track){ .handle = handle });
}

SaErrorT saAmfProtectionGroupTrackStart(const SaAmfHandleT *handle, const SaNameT *csi, SaUint8T flags,
					const SaAmfProtectionGroupNotificationT *buffer, SaUint32T capacity)
{
	static atomic_uint last_id;
	struct call call;

	if (handle == NULL || csi == NULL || buffer == NULL || capacity == 0)
		return SA_ERR_INVALID_PARAM;

	struct track key = { NULL, ++last_id, *handle, *csi, (void *)buffer, capacity, flags == SA_TRACK_CURRENT };
	struct track *track = malloc(sizeof(*track));
	if (track == NULL)
		return SA_ERR_NO_MEMORY;
	/* Another thread may dispatch the first notification before the call returns. */
	lock_state();
	*track = key;
	track->next = tracks;
	tracks = track;
	unlock_state();
	begin(&call, "saAmfA01ProtectionGroupTrackStart", handle);
	put_SaNameT(&call, "csiName", csi);
	put_number(&call, "trackFlags", flags);
	put_u64(&call, "trackId", key.id);

	SaErrorT result = finish(&call);
	if (result != SA_OK || !key.is_single)
		drop_tracks(result == SA_OK ? is_replaced : has_id, &key);
	return result;
}

SaErrorT saAmfProtectionGroupTrackStop(const SaAmfHandleT *handle, const SaNameT *csi)
{
	struct call call;

	begin(&call, "saAmfA01ProtectionGroupTrackStop", handle);
	put_SaNameT(&call, "csiName", csi);
	if (call.rc == SA_AIS_OK)
		drop_tracks(is_replaced, &(struct track){ .id = UINT64_MAX, .handle = *handle, .csi = *csi });
	return finish(&call);
}

static void on_track(struct call *call, any_callback function)
{
	const struct value *value = item(argument(call, 1), 0);
	struct track track = { .id = integer_argument(call, 0) };
	SaUint32T count = 0;

	lock_state();
	for (const struct track *each = tracks; each != NULL; each = each->next)
		if (has_id(each, &track))
			track = *each;
	/* Filled under the lock, because another thread may stop the tracking and free the buffer. */
	for (; value != NULL && count < track.capacity; value = value->next) {
		SaAmfProtectionGroupNotificationT *notification = &track.buffer[count++];

		get_SaNameT(field(value, "compName"), &notification->member.compName);
		notification->member.readinessState = integer_of(field(value, "readinessState"));
		notification->member.haState = integer_of(field(value, "haState"));
		notification->change = integer_of(field(value, "change"));
	}
	unlock_state();
	if (track.is_single)
		drop_tracks(has_id, &track);
	if (track.buffer != NULL)
		((SaAmfProtectionGroupTrackCallbackT)function)(&track.csi, track.buffer, count,
							       integer_argument(call, 2),
							       value == NULL ? SA_OK : SA_ERR_NO_SPACE);
}

static SaNameT *name_argument(const struct call *call, size_t index, SaNameT *name)
{
	get_SaNameT(argument(call, index), name);
	return name;
}

#define NAME_ARGUMENT(index) name_argument(call, index, &(SaNameT){ 0 })
/* Calls a callback of this type with the invocation, the component, and any further arguments. */
#define INVOKE(type, ...) ((type)function)(integer_argument(call, 0), NAME_ARGUMENT(1), ##__VA_ARGS__)

static void on_healthcheck(struct call *call, any_callback function)
{
	INVOKE(SaAmfHealthcheckCallbackT, integer_argument(call, 2));
}

static void on_readiness(struct call *call, any_callback function)
{
	INVOKE(SaAmfReadinessStateSetCallbackT, integer_argument(call, 2));
}

static void on_terminate(struct call *call, any_callback function)
{
	INVOKE(SaAmfComponentTerminateCallbackT);
}

static void on_set(struct call *call, any_callback function)
{
	SaAmfHAStateT state = integer_argument(call, 4);

	INVOKE(SaAmfCSISetCallbackT, NAME_ARGUMENT(2), integer_argument(call, 3), &state, NAME_ARGUMENT(5),
	       integer_argument(call, 6));
}

static void on_remove(struct call *call, any_callback function)
{
	INVOKE(SaAmfCSIRemoveCallbackT, NAME_ARGUMENT(2), &(SaAmfCSIFlagsT){ 0 });
}

static void on_control(struct call *call, any_callback function)
{
	INVOKE(SaAmfExternalComponentControlCallbackT, integer_argument(call, 2));
}

static const struct service service = {
	.initialize = "saAmfA01Initialize",
	.select = "saAmfA01SelectionObjectGet",
	.dispatch = "saAmfA01Dispatch",
	.finalize = "saAmfA01Finalize",
	.handle = "a01Handle",
	.callbacks = { { "healthcheck", on_healthcheck },
		       { "readinessStateSet", on_readiness },
		       { "componentTerminate", on_terminate },
		       { "csiSet", on_set },
		       { "csiRemove", on_remove },
		       { "protectionGroupTrack", on_track },
		       { "externalComponentControl", on_control } },
	.initializing = put_amf_environment,
	.startup_ms = amf_startup_ms,
	.finalized = forget_tracks,
};
