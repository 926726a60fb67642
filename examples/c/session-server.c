/* A session server that fails over without losing state (docs/how-to/stateful-failover.md). A session is a running
 * total, in a section of a checkpoint. A request on port 7000 is `SESSION STEP AMOUNT`, and its reply `STEP TOTAL`. */
#include <err.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <corosync/saAmf.h>
#include <corosync/saCkpt.h>

#define MUST(call) for (SaAisErrorT rc; (rc = (call)) != SA_AIS_OK; sleep(1)) \
	if (rc != SA_AIS_ERR_TRY_AGAIN) errx(1, "%s: error %d", #call, rc)

struct session { long long step, total; };
static SaAmfHandleT amf;
static SaCkptCheckpointHandleT checkpoint;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* Held for each step, so that a handover waits for it. */
static int is_active;

/* Applies only the session's next step, so a step that the client repeats counts once. */
static SaAisErrorT apply(char *name, long long step, long long amount, struct session *session)
{
	SaCkptIOVectorElementT stored = { { strlen(name), (SaUint8T *)name }, session, sizeof(*session), 0, 0 };
	SaCkptSectionCreationAttributesT section = { &stored.sectionId, SA_TIME_END };
	SaAisErrorT rc = saCkptCheckpointRead(checkpoint, &stored, 1, NULL);
	if (rc == SA_AIS_ERR_NOT_EXIST)
		rc = saCkptSectionCreate(checkpoint, &section, session, sizeof(*session));
	if (rc != SA_AIS_OK || step != session->step + 1)
		return rc;
	/* The step and the total change in one atomic write, which a majority has committed when it returns. */
	*session = (struct session){ step, session->total + amount };
	return saCkptSectionOverwrite(checkpoint, &stored.sectionId, session, sizeof(*session));
}

static void *serve(void *client)
{
	char line[80], name[33];
	long long step, amount;
	while (fgets(line, sizeof(line), client) && sscanf(line, "%32s %9lld %9lld", name, &step, &amount) == 3) {
		struct session session = { 0, 0 };
		pthread_mutex_lock(&mutex);
		SaAisErrorT rc = is_active ? apply(name, step, amount, &session) : SA_AIS_ERR_TRY_AGAIN;
		pthread_mutex_unlock(&mutex);
		/* After an error, the step may or may not be committed. The client gets no reply, and repeats it. */
		if (rc != SA_AIS_OK || dprintf(fileno(client), "%lld %lld\n", session.step, session.total) < 0)
			break;
	}
	fclose(client);
	return NULL;
}

static void *accept_clients(void *unused)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(7000) };
	int listener = socket(AF_INET, SOCK_STREAM, 0);
	pthread_t thread;
	setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
	setsockopt(listener, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ .tv_sec = 60 }, sizeof(struct timeval));
	if (bind(listener, (struct sockaddr *)&address, sizeof(address)) != 0 || listen(listener, 128) != 0)
		err(1, "cannot listen");
	for (FILE *client; (client = fdopen(accept(listener, NULL, NULL), "r")) != NULL;)
		pthread_create(&thread, NULL, serve, client) == 0 ? pthread_detach(thread) : fclose(client);
	err(1, "cannot accept");
}

static void on_role(SaInvocationT call, const SaNameT *name, SaAmfHAStateT role, SaAmfCSIDescriptorT *work)
{
	pthread_mutex_lock(&mutex);
	is_active = role == SA_AMF_HA_ACTIVE;
	pthread_mutex_unlock(&mutex);
	saAmfResponse(amf, call, SA_AIS_OK);
	if (role == SA_AMF_HA_QUIESCING)
		saAmfCSIQuiescingComplete(amf, call, SA_AIS_OK);
}
static void on_ping(SaInvocationT id, const SaNameT *n, SaAmfHealthcheckKeyT *k) { saAmfResponse(amf, id, SA_AIS_OK); }
static void on_remove(SaInvocationT id, const SaNameT *n, const SaNameT *w, SaAmfCSIFlagsT f) { on_role(id, n, 0, 0); }
static void on_terminate(SaInvocationT id, const SaNameT *n) { on_role(id, n, 0, 0); _exit(0); }

int main(void)
{
	SaAmfCallbacksT callbacks = { on_ping, on_terminate, on_role, on_remove, NULL, NULL, NULL };
	SaCkptCheckpointCreationAttributesT limits = { SA_CKPT_WR_ALL_REPLICAS, 1 << 20, SA_TIME_END, 65536, 16, 32 };
	SaCkptCheckpointOpenFlagsT flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE;
	SaCkptHandleT ckpt;
	SaNameT name;
	signal(SIGPIPE, SIG_IGN);
	MUST(saAmfInitialize(&amf, &callbacks, &(SaVersionT){ 'B', 1, 1 }));
	MUST(saCkptInitialize(&ckpt, NULL, &(SaVersionT){ 'B', 1, 1 }));
	MUST(saCkptCheckpointOpen(ckpt, &(SaNameT){ 8, "sessions" }, &limits, flags, SA_TIME_END, &checkpoint));
	MUST(saAmfComponentNameGet(amf, &name));
	MUST(saAmfComponentRegister(amf, &name, NULL));
	MUST(saAmfHealthcheckStart(amf, &name, &(SaAmfHealthcheckKeyT){ "default", 7 }, SA_AMF_HEALTHCHECK_AMF_INVOKED,
				   SA_AMF_NO_RECOMMENDATION));
	if (pthread_create(&(pthread_t){ 0 }, NULL, accept_clients, NULL) != 0)
		errx(1, "cannot start a thread");
	MUST(saAmfDispatch(amf, SA_DISPATCH_BLOCKING));
}
