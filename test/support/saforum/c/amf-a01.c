/* AMF A.01.01. Without an argument, this is a component of a pair, in the folder that FOLDER names. It logs its
 * callbacks, and holds a file lock while it is active. The other cases are clients that the manager did not start. */
#include <corosync/ais_amf.h>
#include <fcntl.h>
#include <sys/file.h>

#include "check.h"

#define IS(error, call) EQUAL(call, SA_ERR_##error)
#define A01 (&(const SaVersionT){ 'A', 1, 1 })

static SaAmfHandleT handle;
static const char *unit;
static int service_fd, notified;
static SaAmfProtectionGroupNotificationT members[2];

static void on_healthcheck(SaInvocationT invocation, const SaNameT *component, SaAmfHealthcheckT type)
{
	static int count;

	IS(INVALID_PARAM, saAmfStoppingComplete(invocation, SA_OK));
	OK(saAmfResponse(invocation, SA_OK));
	IS(INVALID_PARAM, saAmfResponse(invocation, SA_OK));
	if (count++ == 0)
		fprintf(stderr, "check %d of %s\n", type, component->value);
}

static void on_readiness(SaInvocationT invocation, const SaNameT *component, SaAmfReadinessStateT state)
{
	SaAmfPendingOperationFlagsT operations;

	fprintf(stderr, "%s readiness %d\n", unit, state);
	if (state != SA_AMF_STOPPING) {
		OK(saAmfResponse(invocation, SA_OK));
		return;
	}
	OK(saAmfPendingOperationGet(component, &operations));
	EQUAL(operations, SA_AMF_SHUTDOWN_OPERATION);
	OK(saAmfStoppingComplete(invocation, SA_OK));
}

static void on_terminate(SaInvocationT invocation, const SaNameT *component)
{
	fprintf(stderr, "%s terminate %s\n", unit, component->value);
	OK(saAmfResponse(invocation, SA_OK));
	OK(saAmfFinalize(&handle));
}

static void on_set(SaInvocationT invocation, const SaNameT *component, const SaNameT *csi, SaAmfCSIFlagsT flags,
		   SaAmfHAStateT *state, SaNameT *active, SaAmfCSITransitionDescriptorT transition)
{
	SaAmfHAStateT confirmed;

	EQUAL(flock(service_fd, *state == SA_AMF_ACTIVE ? LOCK_EX | LOCK_NB : LOCK_UN), 0);
	fprintf(stderr, "%s set %s %d flags %u after '%s' %d\n", unit, csi->value, *state, flags, active->value,
		transition);
	OK(saAmfResponse(invocation, SA_OK));
	if (*state != SA_AMF_ACTIVE)
		return;
	OK(saAmfHAStateGet(component, csi, &confirmed));
	EQUAL(confirmed, SA_AMF_ACTIVE);
}

static void on_remove(SaInvocationT invocation, const SaNameT *component, const SaNameT *csi,
		      const SaAmfCSIFlagsT *flags)
{
	fprintf(stderr, "%s remove %s from %s flags %u\n", unit, csi->value, component->value, *flags);
	OK(saAmfResponse(invocation, SA_OK));
}

static void on_track(const SaNameT *csi, SaAmfProtectionGroupNotificationT *buffer, SaUint32T items, SaUint32T count,
		     SaErrorT error)
{
	TEXT(csi->value, "work");
	EQUAL(buffer == members, 1);
	EQUAL(count, 2);
	EQUAL(error, items < count ? SA_ERR_NO_SPACE : SA_OK);
	notified += items;
}

static const SaAmfCallbacksT callbacks = { on_healthcheck, on_readiness, on_terminate, on_set, on_remove, on_track,
					   NULL, NULL, NULL, NULL };

static void component(void)
{
	SaNameT name = { 0 }, registered;

	EQUAL(chdir(getenv("FOLDER")), 0);
	EQUAL(freopen("a01.log", "a", stderr) != NULL, 1);
	setvbuf(stderr, NULL, _IOLBF, 0);
	service_fd = open("a01.log", O_RDONLY);
	unit = getenv("UNIT");
	name.length = sprintf((char *)name.value, "comp_%s", unit);
	OK(saAmfInitialize(&handle, &callbacks, A01));
	IS(BAD_OPERATION, saAmfComponentRegister(&handle, *unit == 'x' ? NAME("comp_y") : NAME("comp_x"), NULL));
	OK(saAmfComponentRegister(&handle, &name, NULL));
	IS(EXIST, saAmfComponentRegister(&handle, &name, NULL));
	OK(saAmfCompNameGet(&handle, &registered));
	TEXT(registered.value, (char *)name.value);
	OK(saAmfDispatch(&handle, SA_DISPATCH_BLOCKING));
}

/* Needs x active, and y standby. */
static void queries(void)
{
	SaAmfComponentCapabilityModelT model;
	SaAmfPendingOperationFlagsT operations;
	SaAmfReadinessStateT readiness;
	SaAmfHAStateT state;

	OK(saAmfComponentCapabilityModelGet(NAME("comp_x"), &model));
	EQUAL(model, SA_AMF_COMPONENT_CAPABILITY_X_ACTIVE_OR_Y_STANDBY);
	OK(saAmfPendingOperationGet(NAME("comp_x"), &operations));
	EQUAL(operations, 0);
	OK(saAmfReadinessStateGet(NAME("safComp=comp_y,safSu=y,safSg=group,safApp=app"), &readiness));
	EQUAL(readiness, SA_AMF_IN_SERVICE);
	OK(saAmfHAStateGet(NAME("comp_x"), NAME("work"), &state));
	EQUAL(state, SA_AMF_ACTIVE);
	OK(saAmfErrorCancelAll(NAME("comp_x")));

	IS(NOT_EXIST, saAmfHAStateGet(NAME("comp_x"), NAME("other"), &state));
	IS(NOT_EXIST, saAmfReadinessStateGet(NAME("other"), &readiness));
	IS(INVALID_PARAM, saAmfReadinessStateGet(NAME("comp_x"), NULL));
	IS(INVALID_PARAM, saAmfReadinessStateGet(NULL, &readiness));
	IS(NAME_TOO_LONG, saAmfErrorCancelAll(&(SaNameT){ .length = SA_MAX_NAME_LENGTH + 1 }));
	IS(INVALID_PARAM, saAmfErrorReport(NULL, NAME("comp_x"), 0, &(SaAmfErrorDescriptorT){ 0 }, NULL));
	IS(INVALID_PARAM, saAmfResponse(1, SA_OK));
}

static void sessions(void)
{
	SaSelectionObjectT fd;
	SaNameT name;

	IS(VERSION, saAmfInitialize(&handle, &callbacks, VERSION));
	OK(saAmfInitialize(&handle, NULL, A01));
	IS(INIT, saAmfComponentRegister(&handle, NAME("comp_x"), NULL));
	IS(INIT, saAmfProtectionGroupTrackStart(&handle, NAME("work"), SA_TRACK_CURRENT, members, 2));
	OK(saAmfFinalize(&handle));
	IS(BAD_HANDLE, saAmfCompNameGet(&handle, &name));
	IS(INVALID_PARAM, saAmfDispatch(NULL, SA_DISPATCH_ALL));

	OK(saAmfInitialize(&handle, &callbacks, A01));
	OK(saAmfSelectionObjectGet(&handle, &fd));
	IS(NOT_EXIST, saAmfCompNameGet(&handle, &name));
	IS(INVALID_PARAM, saAmfComponentRegister(&handle, NAME("other"), NULL));
	IS(BAD_OPERATION, saAmfComponentRegister(&handle, NAME("comp_x"), NULL));
	IS(NOT_EXIST, saAmfComponentUnregister(&handle, NAME("comp_x"), NULL));
	IS(BAD_FLAGS, saAmfProtectionGroupTrackStart(&handle, NAME("work"), 0, members, 2));
	IS(INVALID_PARAM, saAmfProtectionGroupTrackStart(&handle, NAME("work"), SA_TRACK_CURRENT, NULL, 2));
	IS(NOT_EXIST, saAmfProtectionGroupTrackStop(&handle, NAME("work")));

	OK(saAmfProtectionGroupTrackStart(&handle, NAME("work"), SA_TRACK_CURRENT, members, 1));
	wait_readable(fd);
	OK(saAmfDispatch(&handle, SA_DISPATCH_ONE));
	EQUAL(notified, 1);
	EQUAL(members[1].change, 0);
	OK(saAmfProtectionGroupTrackStart(&handle, NAME("work"), SA_TRACK_CURRENT | SA_TRACK_CHANGES, members, 2));
	OK(saAmfDispatch(&handle, SA_DISPATCH_ALL));
	EQUAL(notified, 3);
	for (int i = 0; i < 2; i++) {
		TEXT(members[i].member.compName.value,
		     members[i].member.haState == SA_AMF_ACTIVE ? "comp_x" : "comp_y");
		EQUAL(members[i].member.readinessState, SA_AMF_IN_SERVICE);
		EQUAL(members[i].change, SA_AMF_PROTECTION_GROUP_NO_CHANGE);
	}

	/* A notification that was queued before the stop must not use the buffer. */
	OK(saAmfProtectionGroupTrackStart(&handle, NAME("work"), SA_TRACK_CURRENT | SA_TRACK_CHANGES, members, 2));
	OK(saAmfProtectionGroupTrackStop(&handle, NAME("work")));
	OK(saAmfDispatch(&handle, SA_DISPATCH_ALL));
	EQUAL(notified, 3);
	OK(saAmfFinalize(&handle));
}

static void report(void)
{
	SaAmfErrorDescriptorT error = { SA_AMF_EQUIPMENT_ALARM_TYPE, SA_AMF_FILE_ERROR, SA_AMF_MAJOR,
					SA_AMF_COMPONENT_FAILOVER };
	SaAmfAdditionalDataT data = { .additionalText = &(SaAmfErrorBufferT){ "disk full", 10 } };

	OK(saAmfErrorReport(NAME("comp_y"), NAME("comp_x"), 0, &error, &data));
}

int main(int argc, char **argv)
{
	CASE(queries);
	CASE(sessions);
	CASE(report);
	component();
	return 0;
}
