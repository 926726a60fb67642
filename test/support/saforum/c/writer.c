/* The program of ../../availability/writing-component.ts for checkpoints in C, with AMF B.01.01 or A.01.01. It goes on
 * after the loss of its server, and then serves the request `reopen`. */
#include <corosync/ais_amf.h>
#include <saCkpt.h>

#include "check.h"

/* The same in both versions. */
#define ACTIVE 1
#define STANDBY 2
#define BURST 200
#define JOURNAL_BYTES 4096
#define RETRY_US 10000

static SaAmfHandleT amf;
static SaCkptHandleT ckpt;
static SaCkptCheckpointHandleT state, journal;
static const char *own_name;
static int role, journal_length;

static SaAisErrorT open_one(const char *suffix, SaCkptCheckpointCreationFlagsT flags, SaCkptCheckpointHandleT *handle)
{
	SaCkptCheckpointCreationAttributesT attributes = { flags, JOURNAL_BYTES, FOREVER, 1, JOURNAL_BYTES, 1 };
	SaNameT name;

	name.length = sprintf((char *)name.value, "%s-%s", own_name, suffix);
	return saCkptCheckpointOpen(ckpt, &name, &attributes, 7, FOREVER, handle);
}

static void open_checkpoints(void)
{
	while (saCkptInitialize(&ckpt, NULL, VERSION) != SA_AIS_OK)
		usleep(RETRY_US);
	while (open_one("state", SA_CKPT_WR_ALL_REPLICAS, &state) != SA_AIS_OK)
		usleep(RETRY_US);
	while (open_one("journal", SA_CKPT_WR_ACTIVE_REPLICA, &journal) != SA_AIS_OK)
		usleep(RETRY_US);
}

/* The text ends at the first byte that was not written. */
static char *read_text(SaCkptCheckpointHandleT checkpoint, char text[JOURNAL_BYTES])
{
	SaCkptIOVectorElementT element = { { 0 }, text, JOURNAL_BYTES - 1, 0, 0 };

	memset(text, 0, JOURNAL_BYTES);
	OK(saCkptCheckpointRead(checkpoint, &element, 1, NULL));
	return text;
}

static void change_role(int next)
{
	char text[JOURNAL_BYTES];

	for (int i = 0; role == ACTIVE && next != role && i < BURST; i++) {
		SaCkptIOVectorElementT entry = { { 0 }, "x", 1, journal_length++, 0 };

		OK(saCkptCheckpointWrite(journal, &entry, 1, NULL));
	}
	if (next == ACTIVE) {
		journal_length = role == 0 ? 0 : strlen(read_text(journal, text));
		fprintf(stderr, "role active %d\n", journal_length);
	} else {
		fprintf(stderr, "role %s\n", next == STANDBY ? "standby" : "quiesced");
	}
	role = next;
}

#pragma GCC diagnostic ignored "-Wunused-parameter"
#ifdef SA_AMF_A01
#define HANDLE &amf
#define AMF_VERSION (&(SaVersionT){ 'A', 1, 1 })
#define RESPOND(invocation) saAmfResponse(invocation, SA_OK)

static void on_health(SaInvocationT id, const SaNameT *name, SaAmfHealthcheckT type) { RESPOND(id); }
static void on_readiness(SaInvocationT id, const SaNameT *name, SaAmfReadinessStateT readiness) { RESPOND(id); }
static void on_terminate(SaInvocationT id, const SaNameT *name) { _exit(0); }
static void on_remove(SaInvocationT id, const SaNameT *n, const SaNameT *csi, const SaAmfCSIFlagsT *f) { RESPOND(id); }
static void on_set(SaInvocationT id, const SaNameT *name, const SaNameT *csi, SaAmfCSIFlagsT flags,
		   SaAmfHAStateT *next, SaNameT *active, SaAmfCSITransitionDescriptorT transition)
{
	change_role(*next);
	RESPOND(id);
}
static const SaAmfCallbacksT callbacks = { on_health, on_readiness, on_terminate, on_set, on_remove,
					   NULL, NULL, NULL, NULL, NULL };
#else
#define HANDLE amf
#define AMF_VERSION VERSION
#define RESPOND(invocation) saAmfResponse(amf, invocation, SA_AIS_OK)

static void on_terminate(SaInvocationT id, const SaNameT *name) { _exit(0); }
static void on_remove(SaInvocationT id, const SaNameT *n, const SaNameT *csi, SaAmfCSIFlagsT f) { RESPOND(id); }
static void on_set(SaInvocationT id, const SaNameT *name, SaAmfHAStateT next, SaAmfCSIDescriptorT *csi)
{
	change_role(next);
	RESPOND(id);
}
static const SaAmfCallbacksT callbacks = { NULL, on_terminate, on_set, on_remove, NULL, NULL, NULL };
#endif

static void *dispatch(void *unused)
{
	saAmfDispatch(HANDLE, SA_DISPATCH_BLOCKING);
	return NULL;
}

static void serve(const char *request)
{
	char text[JOURNAL_BYTES];

	if (sscanf(request, "write %80s", text) == 1) {
		SaAisErrorT rc;

		fprintf(stderr, "writing %s\n", text);
		rc = saCkptSectionOverwrite(state, &(SaCkptSectionIdT){ 0 }, text, strlen(text));
		if (rc == SA_AIS_OK || rc == SA_AIS_ERR_ACCESS)
			fprintf(stderr, "reply %s\n", rc == SA_AIS_OK ? "ok" : "refused");
		else
			fprintf(stderr, "reply error-%d\n", rc);
	} else if (strcmp(request, "reopen\n") == 0) {
		saCkptFinalize(ckpt);
		open_checkpoints();
		fprintf(stderr, "reply ok\n");
	} else {
		fprintf(stderr, "reply %s\n", read_text(state, text));
	}
}

int main(int argc, char **argv)
{
	char host[64], path[512], request[100];
	FILE *requests;
	SaNameT name;

	EQUAL(argc, 3);
	own_name = argv[2];
	EQUAL(gethostname(host, sizeof(host)), 0);
	snprintf(path, sizeof(path), "%s/%s-%s.log", argv[1], own_name, host);
	EQUAL(freopen(path, "a", stderr) != NULL, 1);
	setvbuf(stderr, NULL, _IOLBF, 0);
	snprintf(path, sizeof(path), "%s/%s-%s.requests", argv[1], own_name, host);
	requests = fopen(path, "w+");
	open_checkpoints();
	OK(saAmfInitialize(&amf, &callbacks, AMF_VERSION));
	name.length = sprintf((char *)name.value, "%s", getenv("SA_AMF_COMPONENT_NAME"));
	OK(saAmfComponentRegister(HANDLE, &name, NULL));
	EQUAL(pthread_create(&(pthread_t){ 0 }, NULL, dispatch, NULL), 0);
	for (;; clearerr(requests), usleep(RETRY_US))
		while (fgets(request, sizeof(request), requests) != NULL)
			serve(request);
}
