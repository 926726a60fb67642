/* The availability management framework: callbacks, and the functions with buffers. */
#include <stdlib.h>
#include <string.h>

#include "amf.h"
#include "amf-environment.h"

void put_SaAmfHealthcheckKeyT(struct call *call, const char *key, const SaAmfHealthcheckKeyT *healthcheck)
{
	if (!require(call, healthcheck))
		return;
	if (healthcheck->keyLen > sizeof(healthcheck->key))
		call_fail(call, SA_AIS_ERR_INVALID_PARAM);
	begin_object(call, key);
	put_bytes(call, "key", healthcheck->key, healthcheck->keyLen);
	end_object(call);
}

DEFINE_GET_NOTIFICATIONS(SaAmfProtectionGroupNotificationBufferT, SaAmfProtectionGroupNotificationT)

SaAisErrorT saAmfProtectionGroupTrack(SaAmfHandleT amfHandle, const SaNameT *csiName, SaUint8T trackFlags,
				      SaAmfProtectionGroupNotificationBufferT *buffer)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "amfHandle", amfHandle);
	put_SaNameT(&call, "csiName", csiName);
	put_number(&call, "trackFlags", trackFlags);
	if (buffer != NULL && (trackFlags & SA_TRACK_CURRENT))
		put_capacity(&call, buffer->notification, &buffer->numberOfItems);
	call_run(&call);
	get_notifications(&call, call_result(&call, "notificationBuffer"), buffer);
	return call_end(&call);
}

static void on_healthcheck(struct call *call, any_callback function)
{
	SaAmfHealthcheckKeyT key;
	SaNameT component;

	get_SaNameT(argument(call, 1), &component);
	key.keyLen = copy_padded(field(argument(call, 2), "key"), key.key, sizeof(key.key));
	((SaAmfHealthcheckCallbackT)function)(integer_argument(call, 0), &component, &key);
}

/* The callbacks that terminate, instantiate and clean up a component have the same type. */
static void on_lifecycle(struct call *call, any_callback function)
{
	SaNameT component;

	get_SaNameT(argument(call, 1), &component);
	((SaAmfComponentTerminateCallbackT)function)(integer_argument(call, 0), &component);
}

static SaAmfCSIAttributeListT allocate_attributes(struct call *call, const struct value *values)
{
	SaAmfCSIAttributeListT list = { calloc(count_of(values) + 1, sizeof(SaAmfCSIAttributeT)), 0 };

	if (!allocated(call, list.attr))
		return list;
	for (const struct value *value = item(values, 0); value != NULL; value = value->next) {
		SaAmfCSIAttributeT *attribute = &list.attr[list.number++];

		allocated(call, attribute->attrName = duplicate_bytes(field(value, "attrName")));
		allocated(call, attribute->attrValue = duplicate_bytes(field(value, "attrValue")));
	}
	return list;
}

static void free_attributes(SaAmfCSIAttributeListT list)
{
	for (size_t i = 0; i < list.number; i++) {
		free(list.attr[i].attrName);
		free(list.attr[i].attrValue);
	}
	free(list.attr);
}

static void get_state(const struct value *value, SaAmfCSIStateDescriptorT *state)
{
	const struct value *standby = field(value, "standbyDescriptor");

	if (standby != NULL)
		get_SaAmfCSIStandbyDescriptorT(standby, &state->standbyDescriptor);
	else
		get_SaAmfCSIActiveDescriptorT(field(value, "activeDescriptor"), &state->activeDescriptor);
}

static void on_set(struct call *call, any_callback function)
{
	const struct value *value = argument(call, 3);
	SaAmfCSIAttributeListT attributes = allocate_attributes(call, field(field(value, "csiAttr"), "attr"));
	SaAmfCSIDescriptorT descriptor = { .csiFlags = integer_of(field(value, "csiFlags")), .csiAttr = attributes };
	SaNameT component;

	get_SaNameT(argument(call, 1), &component);
	get_SaNameT(field(value, "csiName"), &descriptor.csiName);
	get_state(field(value, "csiStateDescriptor"), &descriptor.csiStateDescriptor);
	if (call->rc == SA_AIS_OK)
		((SaAmfCSISetCallbackT)function)(integer_argument(call, 0), &component, integer_argument(call, 2),
						 &descriptor);
	free_attributes(attributes);
}

static void on_remove(struct call *call, any_callback function)
{
	SaNameT component, csi;

	get_SaNameT(argument(call, 1), &component);
	get_SaNameT(argument(call, 2), &csi);
	((SaAmfCSIRemoveCallbackT)function)(integer_argument(call, 0), &component, &csi, integer_argument(call, 3));
}

static void on_track(struct call *call, any_callback function)
{
	SaAmfProtectionGroupNotificationBufferT buffer = { 0 };
	SaNameT csi;

	get_SaNameT(argument(call, 0), &csi);
	if (get_notifications(call, argument(call, 1), &buffer))
		((SaAmfProtectionGroupTrackCallbackT)function)(&csi, &buffer, integer_argument(call, 2),
							       integer_argument(call, 3));
	free(buffer.notification);
}

const struct service amf_service = {
	AMF_NAMES,
	.callbacks = { { "saAmfHealthcheckCallback", on_healthcheck },
		       { "saAmfComponentTerminateCallback", on_lifecycle },
		       { "saAmfCSISetCallback", on_set },
		       { "saAmfCSIRemoveCallback", on_remove },
		       { "saAmfProtectionGroupTrackCallback", on_track },
		       { "saAmfExternalComponentInstantiateCallback", on_lifecycle },
		       { "saAmfExternalComponentCleanupCallback", on_lifecycle } },
	.initializing = put_amf_environment,
	.startup_ms = amf_startup_ms,
};
