/* The C client of bench/c-libraries.ts. Its argument names a load. For each number on its input, it runs that load for
 * as many milliseconds, and prints the operations per second. With -DOPENAIS_080, it builds against openais. */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include <saAis.h>

#include <evs.h>
#include <saCkpt.h>
#include <saEvt.h>
#ifdef OPENAIS_080
#include <cpg.h>
#else
#include <corosync/cpg.h>
#define CPG_DISPATCH_ALL CS_DISPATCH_ALL
#endif

#include "c-client.h"

/* The client dispatches after this many sends, and waits while more than WINDOW messages have not come back. */
#define BURST 50
#define WINDOW 400
#define NAME (&(SaNameT){ 5, "bench" })
#define VERSION (&(SaVersionT){ 'B', 1, 1 })

static char data[1000];
static struct iovec part = { data, sizeof(data) };
static SaUint64T service, object;
static uint64_t group;
static int fd;

/* These two take no arguments, because those of the callbacks differ between the releases. */
static void count(void)
{
	received++;
}

static void ignore(void)
{
}

static void open_evs(void)
{
	RETRY(evs_initialize(&group, &(evs_callbacks_t){ (evs_deliver_fn_t)count, (evs_confchg_fn_t)ignore }));
	RETRY(evs_join(group, &(struct evs_group){ "bench" }, 1));
	RETRY(evs_fd_get(group, &fd));
}

static int send_evs(void)
{
	return evs_mcast_joined(group, EVS_TYPE_AGREED, &part, 1);
}

static int dispatch_evs(void)
{
	return evs_dispatch(group, EVS_DISPATCH_ALL);
}

static void open_cpg(void)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = (cpg_deliver_fn_t)count };
	struct cpg_name name = { 0 };

	/* The client with the other libcpg must not receive these messages. */
	name.length = sprintf(name.value, "bench %d", getpid());
	RETRY(cpg_initialize(&group, &callbacks));
	RETRY(cpg_join(group, &name));
	RETRY(cpg_fd_get(group, &fd));
}

static int send_cpg(void)
{
	return cpg_mcast_joined(group, CPG_TYPE_AGREED, &part, 1);
}

static int dispatch_cpg(void)
{
	return cpg_dispatch(group, CPG_DISPATCH_ALL);
}

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT size)
{
	(void)subscription;
	received += size == sizeof(data);
	RETRY(saEvtEventDataGet(event, data, &(SaSizeT){ sizeof(data) }));
	RETRY(saEvtEventFree(event));
}

static void open_events(void)
{
	SaEvtChannelOpenFlagsT flags = SA_EVT_CHANNEL_CREATE | SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER;
	SaEvtEventFilterT filter = { SA_EVT_EXACT_FILTER, { 1, 1, (SaUint8T *)"a" } };
	SaEvtEventPatternArrayT patterns = { .patterns = &filter.filter, .patternsNumber = 1 };
	SaUint64T channel, selection;
	SaNameT name = { 0 };

	/* Other clients must not receive these events. */
	name.length = sprintf((char *)name.value, "bench %d", getpid());
	RETRY(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	RETRY(saEvtChannelOpen(service, &name, flags, SA_TIME_ONE_MINUTE, &channel));
	RETRY(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ .filters = &filter, .filtersNumber = 1 }, 1));
	RETRY(saEvtEventAllocate(channel, &object));
	RETRY(saEvtEventAttributesSet(object, &patterns, SA_EVT_LOWEST_PRIORITY, 0, NAME));
	RETRY(saEvtSelectionObjectGet(service, &selection));
	fd = selection;
}

static int publish(void)
{
	return saEvtEventPublish(object, data, sizeof(data), &(SaEvtEventIdT){ 0 });
}

static int dispatch_events(void)
{
	return saEvtDispatch(service, SA_DISPATCH_ALL);
}

static SaCkptIOVectorElementT element = { { 1, (SaUint8T *)"a" }, data, sizeof(data), 0, 0 };

static void open_in_mode(SaNameT *name, SaCkptCheckpointCreationFlagsT mode)
{
	SaCkptCheckpointCreationAttributesT attributes = { mode, 2000, 0, 2, sizeof(data), 8 };
	SaCkptCheckpointOpenFlagsT flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_WRITE;
	SaCkptSectionCreationAttributesT section = { &element.sectionId, SA_TIME_END };

	RETRY(saCkptInitialize(&service, NULL, VERSION));
	RETRY(saCkptCheckpointOpen(service, name, &attributes, flags, SA_TIME_ONE_MINUTE, &object));
	RETRY(saCkptSectionCreate(object, &section, data, sizeof(data)));
}

static void open_checkpoint(void)
{
	open_in_mode(NAME, SA_CKPT_WR_ALL_REPLICAS);
}

static void open_asynchronous(void)
{
	open_in_mode(&(SaNameT){ 5, "async" }, SA_CKPT_WR_ACTIVE_REPLICA);
}

static int synchronize(void)
{
	return saCkptCheckpointSynchronize(object, SA_TIME_ONE_MINUTE);
}

static int write_checkpoint(void)
{
	return saCkptCheckpointWrite(object, &element, 1, &(SaUint32T){ 0 });
}

static const struct load {
	const char *name;
	void (*open)(void);
	int (*send)(void);
	int (*dispatch)(void);
	/* Ends a round, so that only committed operations count. */
	int (*flush)(void);
} LOADS[] = {
	{ "evs", open_evs, send_evs, dispatch_evs, NULL },
	{ "cpg", open_cpg, send_cpg, dispatch_cpg, NULL },
	{ "events", open_events, publish, dispatch_events, NULL },
	{ "checkpoint", open_checkpoint, write_checkpoint, NULL, NULL },
	{ "asynchronous", open_asynchronous, write_checkpoint, NULL, synchronize },
	{ 0 },
};

static void receive(const struct load *load, long window)
{
	while (load->dispatch != NULL && succeeded(load->dispatch()) && sent - received > window)
		if (poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, STALL_MS) == 0)
			succeeded(SA_AIS_ERR_TIMEOUT);
}

int main(int argc, char **argv)
{
	const struct load *load = LOADS;

	while (load->name != NULL && (argc != 2 || strcmp(argv[1], load->name) != 0))
		load++;
	if (load->name == NULL)
		return 2;
	load->open();
	fputs("ready\n", stderr);
	for (int ms; scanf("%d", &ms) == 1; sent = received = 0) {
		double start = now_ms();

		while (now_ms() < start + ms) {
			for (int i = 0; i < BURST && succeeded(load->send()); i++)
				sent++;
			receive(load, WINDOW);
		}
		receive(load, 0);
		if (load->flush != NULL)
			RETRY(load->flush());
		printf("%.0f\n", sent * 1e3 / (now_ms() - start));
		fflush(stdout);
	}
	return 0;
}
