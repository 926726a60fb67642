/* A component of the availability manager. It appends its callbacks and its errors to the file in its argument. */
#include <corosync/ais_amf.h>

#include "check.h"

static SaAmfHandleT handle;

static void on_healthcheck(SaInvocationT invocation, const SaNameT *component, SaAmfHealthcheckKeyT *key)
{
	OK(saAmfResponse(handle, invocation, SA_AIS_OK));
	fprintf(stderr, "healthcheck %.*s of %s\n", key->keyLen, key->key, component->value);
}

static void on_terminate(SaInvocationT invocation, const SaNameT *component)
{
	fprintf(stderr, "terminate %s\n", component->value);
	OK(saAmfResponse(handle, invocation, SA_AIS_OK));
	OK(saAmfFinalize(handle));
}

static void on_set(SaInvocationT invocation, const SaNameT *component, SaAmfHAStateT state, SaAmfCSIDescriptorT *csi)
{
	SaAmfHAStateT confirmed;

	OK(saAmfResponse(handle, invocation, SA_AIS_OK));
	if (state != SA_AMF_HA_ACTIVE)
		return;
	OK(saAmfHAStateGet(handle, component, &csi->csiName, &confirmed));
	EQUAL(confirmed, state);
	EQUAL(csi->csiStateDescriptor.activeDescriptor.transitionDescriptor, SA_AMF_CSI_NEW_ASSIGN);
	EQUAL(csi->csiAttr.number, 1);
	fprintf(stderr, "active with %s=%s\n", csi->csiAttr.attr[0].attrName, csi->csiAttr.attr[0].attrValue);
	OK(saAmfProtectionGroupTrack(handle, &csi->csiName, SA_TRACK_CURRENT | SA_TRACK_CHANGES, NULL));
}

static void on_remove(SaInvocationT invocation, const SaNameT *component, const SaNameT *csi, SaAmfCSIFlagsT flags)
{
	fprintf(stderr, "remove %s from %s with %u\n", csi->value, component->value, flags);
	OK(saAmfResponse(handle, invocation, SA_AIS_OK));
}

static void on_track(const SaNameT *csi, SaAmfProtectionGroupNotificationBufferT *buffer, SaUint32T members,
		     SaAisErrorT error)
{
	OK(error);
	if (members > 0)
		fprintf(stderr, "member %s of %s\n", buffer->notification[0].member.compName.value, csi->value);
}

int main(int argc, char **argv)
{
	SaAmfCallbacksT callbacks = { on_healthcheck, on_terminate, on_set, on_remove, on_track, NULL, NULL };
	SaNameT name;

	EQUAL(freopen(argv[argc - 1], "a", stderr) != NULL, 1);
	setvbuf(stderr, NULL, _IOLBF, 0);
	OK(saAmfInitialize(&handle, &callbacks, VERSION));
	OK(saAmfComponentNameGet(handle, &name));
	FAILS(INVALID_PARAM, saAmfHealthcheckStop(handle, &name, &(SaAmfHealthcheckKeyT){ "", 99 }));
	OK(saAmfComponentRegister(handle, &name, NULL));
	OK(saAmfHealthcheckStart(handle, &name, &(SaAmfHealthcheckKeyT){ "pulse", 5 }, SA_AMF_HEALTHCHECK_AMF_INVOKED,
				 SA_AMF_COMPONENT_RESTART));
	OK(saAmfDispatch(handle, SA_DISPATCH_BLOCKING));
	return 0;
}
