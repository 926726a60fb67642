/* The C client of bench/sa-growth.ts. Its arguments name a load and its size. After each step, it prints the CPU
 * time that it has used, the elapsed time and the name of the step, and waits for a line. An AMF component has no
 * standard streams, so two more arguments name pipes. */
#include <string.h>
#include <sys/uio.h>

#include <evs.h>
#include <saAmf.h>
#include <saCkpt.h>
#include <saClm.h>
#include <saEvt.h>
#include <saLck.h>
#include <saMsg.h>
#include <saTmr.h>

#include "c-client.h"

#define VERSION (&(SaVersionT){ 'B', 1, 1 })
#define WAIT SA_TIME_ONE_MINUTE
#define HOUR (60 * SA_TIME_ONE_MINUTE)
#define SIZE_LIMIT 60000
/* Times `call` for each item `i`. */
#define EACH(name, call) STEP(name, for (long i = 0; i < size; i++) RETRY(call))
/* Times `work`, which handles all items. */
#define STEP(name, work) \
	do { \
		begin(); \
		work; \
		end(name); \
	} while (0)

static long size;
static char data[40];
static SaUint64T service, object, items[SIZE_LIMIT], lock_ids[SIZE_LIMIT];
static double began_ms, began_cpu_ms;

static double cpu_ms(void)
{
	return clock() * 1e3 / CLOCKS_PER_SEC;
}

static void begin(void)
{
	began_ms = now_ms();
	began_cpu_ms = cpu_ms();
}

static void end(const char *name)
{
	printf("%f %f %s\n", cpu_ms() - began_cpu_ms, now_ms() - began_ms, name);
	fflush(stdout);
	if (getchar() == EOF)
		exit(1);
}

/* The result is valid until the next call. */
static SaNameT *format_name(const char *format, long i)
{
	static SaNameT name;

	name.length = sprintf((char *)name.value, format, i);
	return &name;
}

static SaNameT *name_of(long i)
{
	return format_name("item%ld", i);
}

/* Dispatches until `count` more callbacks have incremented `received`. */
static void receive(SaAisErrorT (*select)(SaUint64T, SaSelectionObjectT *),
		    SaAisErrorT (*dispatch)(SaUint64T, SaDispatchFlagsT), long count)
{
	SaSelectionObjectT fd;

	RETRY(select(service, &fd));
	while (received < count) {
		if (poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, 3 * STALL_MS) == 0)
			succeeded(SA_AIS_ERR_TIMEOUT);
		RETRY(dispatch(service, SA_DISPATCH_ALL));
	}
	received -= count;
}

static SaCkptSectionIdT *section_of(long i)
{
	static SaCkptSectionIdT id;
	SaNameT *name = name_of(i);

	id = (SaCkptSectionIdT){ name->length, name->value };
	return &id;
}

static int open_checkpoint(long i, SaUint32T sections, SaUint64T *handle)
{
	SaCkptCheckpointCreationAttributesT attributes = {
		SA_CKPT_WR_ALL_REPLICAS, sections * sizeof(data), HOUR, sections, sizeof(data), 16
	};
	SaUint32T flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE;

	return saCkptCheckpointOpen(service, name_of(i), &attributes, flags, WAIT, handle);
}

static void sections(void)
{
	SaTimeT expiry = time(NULL) * SA_TIME_ONE_SECOND + HOUR;
	SaUint64T iteration;

#define ELEMENT (&(SaCkptIOVectorElementT){ *section_of(i), data, sizeof(data), 0, 0 })
	RETRY(saCkptInitialize(&service, NULL, VERSION));
	RETRY(open_checkpoint(0, size + 1, &object));
	EACH("create", saCkptSectionCreate(object, &(SaCkptSectionCreationAttributesT){ section_of(i), expiry }, data,
					   sizeof(data)));
	EACH("write", saCkptCheckpointWrite(object, ELEMENT, 1, NULL));
	EACH("read", saCkptCheckpointRead(object, ELEMENT, 1, NULL));
	RETRY(saCkptSectionIterationInitialize(object, SA_CKPT_SECTIONS_ANY, 0, &iteration));
	EACH("list", saCkptSectionIterationNext(iteration, &(SaCkptSectionDescriptorT){ 0 }));
	RETRY(saCkptSectionIterationFinalize(iteration));
	EACH("delete", saCkptSectionDelete(object, section_of(i)));
	RETRY(saCkptCheckpointUnlink(service, name_of(0)));
	RETRY(saCkptFinalize(service));
}

static void checkpoints(void)
{
	RETRY(saCkptInitialize(&service, NULL, VERSION));
	EACH("create", open_checkpoint(i, 1, &items[i]));
	EACH("close", saCkptCheckpointClose(items[i]));
	EACH("unlink", saCkptCheckpointUnlink(service, name_of(i)));
	RETRY(saCkptFinalize(service));
}

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT bytes)
{
	(void)subscription;
	received += bytes == sizeof(data);
	RETRY(saEvtEventFree(event));
}

static int open_channel(long i, SaUint64T *handle)
{
	SaEvtChannelOpenFlagsT flags = SA_EVT_CHANNEL_CREATE | SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER;

	return saEvtChannelOpen(service, name_of(i), flags, WAIT, handle);
}

static SaEvtEventPatternT pattern_of(long i)
{
	SaNameT *name = name_of(i);

	return (SaEvtEventPatternT){ name->length, name->length, name->value };
}

static int subscribe(SaUint64T channel, long i)
{
	SaEvtEventFilterT filter = { SA_EVT_EXACT_FILTER, pattern_of(i) };

	return saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 1, &filter }, i);
}

static SaUint64T event_for(SaUint64T channel, long subscription, SaTimeT retention)
{
	SaEvtEventPatternT pattern = pattern_of(subscription);
	SaUint64T event;

	RETRY(saEvtEventAllocate(channel, &event));
	RETRY(saEvtEventAttributesSet(event, &(SaEvtEventPatternArrayT){ 1, 1, &pattern }, SA_EVT_LOWEST_PRIORITY,
				      retention, &(SaNameT){ 5, "bench" }));
	return event;
}

static int publish_and_receive(SaUint64T event)
{
	RETRY(saEvtEventPublish(event, data, sizeof(data), &(SaEvtEventIdT){ 0 }));
	receive(saEvtSelectionObjectGet, saEvtDispatch, 1);
	return RESULT_OK;
}

static void retained(void)
{
	RETRY(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	RETRY(open_channel(0, &object));
	SaUint64T event = event_for(object, 0, HOUR);
	EACH("publish", saEvtEventPublish(event, data, sizeof(data), &items[i]));
	STEP("receive", RETRY(subscribe(object, 0)); receive(saEvtSelectionObjectGet, saEvtDispatch, size));
	EACH("clear", saEvtEventRetentionTimeClear(object, items[i]));
	RETRY(saEvtChannelUnlink(service, name_of(0)));
	RETRY(saEvtFinalize(service));
}

static void channels(void)
{
	RETRY(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	EACH("create", open_channel(i, &items[i]));
	EACH("subscribe", subscribe(items[i], 0));
	SaUint64T event = event_for(items[0], 0, 0);
	EACH("publish and receive", publish_and_receive(event));
	EACH("unlink", saEvtChannelUnlink(service, name_of(i)));
	STEP("finalize", RETRY(saEvtFinalize(service)));
}

static void subscriptions(void)
{
	RETRY(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	RETRY(open_channel(0, &object));
	EACH("subscribe", subscribe(object, i));
	SaUint64T event = event_for(object, size - 1, 0);
	EACH("publish and receive", publish_and_receive(event));
	EACH("unsubscribe", saEvtEventUnsubscribe(object, i));
	RETRY(saEvtChannelUnlink(service, name_of(0)));
	RETRY(saEvtFinalize(service));
}

static int lock(SaUint64T resource, SaLckLockIdT *id)
{
	SaLckLockStatusT status;

	RETRY(saLckResourceLock(resource, id, SA_LCK_EX_LOCK_MODE, 0, 0, WAIT, &status));
	return status == SA_LCK_LOCK_GRANTED ? RESULT_OK : SA_AIS_ERR_FAILED_OPERATION;
}

static void locks(void)
{
	RETRY(saLckInitialize(&service, NULL, VERSION));
	EACH("open", saLckResourceOpen(service, name_of(i), SA_LCK_RESOURCE_CREATE, WAIT, &items[i]));
	EACH("lock", lock(items[i], &lock_ids[i]));
	EACH("unlock", saLckResourceUnlock(lock_ids[i], WAIT));
	STEP("finalize", RETRY(saLckFinalize(service)));
}

static void on_grant(SaInvocationT invocation, SaLckLockStatusT status, SaAisErrorT error)
{
	(void)invocation;
	received += succeeded(error) && status == SA_LCK_LOCK_GRANTED;
}

static void waiters(void)
{
	SaUint64T holder, held, id;

	RETRY(saLckInitialize(&holder, NULL, VERSION));
	RETRY(saLckResourceOpen(holder, name_of(0), SA_LCK_RESOURCE_CREATE, WAIT, &held));
	RETRY(lock(held, &id));
	RETRY(saLckInitialize(&service, &(SaLckCallbacksT){ .saLckLockGrantCallback = on_grant }, VERSION));
	RETRY(saLckResourceOpen(service, name_of(0), 0, WAIT, &object));
	EACH("request", saLckResourceLockAsync(object, i, &lock_ids[i], SA_LCK_PR_LOCK_MODE, 0, 0));
	STEP("grant", RETRY(saLckFinalize(holder)); receive(saLckSelectionObjectGet, saLckDispatch, size));
	EACH("unlock", saLckResourceUnlock(lock_ids[i], WAIT));
	RETRY(saLckFinalize(service));
}

static int open_queue(long i, SaUint64T *handle)
{
	SaMsgQueueCreationAttributesT attributes = { 0, { 1 << 20, 1 << 20, 1 << 20, 1 << 20 }, HOUR };

	return saMsgQueueOpen(service, name_of(i), &attributes, SA_MSG_QUEUE_CREATE, WAIT, handle);
}

#define MESSAGE (&(SaMsgMessageT){ .size = sizeof(data), .data = data, .priority = i % 4 })

static void messages(void)
{
	RETRY(saMsgInitialize(&service, NULL, VERSION));
	RETRY(open_queue(0, &object));
	EACH("send", saMsgMessageSend(service, name_of(0), MESSAGE, WAIT));
	EACH("status", saMsgQueueStatusGet(service, name_of(0), &(SaMsgQueueStatusT){ 0 }));
	EACH("get", saMsgMessageGet(object, MESSAGE, &(SaTimeT){ 0 }, &(SaMsgSenderIdT){ 0 }, WAIT));
	RETRY(saMsgQueueUnlink(service, name_of(0)));
	RETRY(saMsgFinalize(service));
}

static void queues(void)
{
	RETRY(saMsgInitialize(&service, NULL, VERSION));
	EACH("create", open_queue(i, &items[i]));
	EACH("send", saMsgMessageSend(service, name_of(i), MESSAGE, WAIT));
	EACH("close", saMsgQueueClose(items[i]));
	EACH("unlink", saMsgQueueUnlink(service, name_of(i)));
	RETRY(saMsgFinalize(service));
}

static void on_timer(SaTmrTimerIdT id, const void *timer_data, SaUint64T count)
{
	(void)id, (void)timer_data, (void)count;
	received++;
}

static void timers(void)
{
#define AFTER(duration) (&(SaTmrTimerAttributesT){ SA_TIME_DURATION, duration, 0 })
	RETRY(saTmrInitialize(&service, &(SaTmrCallbacksT){ on_timer }, &(SaVersionT){ 'A', 1, 1 }));
	EACH("start", saTmrTimerStart(service, AFTER(HOUR), NULL, &items[i], &(SaTimeT){ 0 }));
	begin();
	for (long i = 0; i < size; i++)
		RETRY(saTmrTimerReschedule(service, items[i], AFTER(SA_TIME_ONE_MILLISECOND), &(SaTimeT){ 0 }));
	receive(saTmrSelectionObjectGet, saTmrDispatch, size);
	end("reschedule and expire");
	EACH("cancel", saTmrTimerCancel(service, items[i], &(void *){ NULL }));
	RETRY(saTmrFinalize(service));
}

static void on_members(const SaClmClusterNotificationBufferT *buffer, SaUint32T members, SaAisErrorT error)
{
	(void)buffer, (void)members, (void)error;
}

static void trackers(void)
{
	EACH("initialize", saClmInitialize(&items[i], &(SaClmCallbacksT){ NULL, on_members }, VERSION));
	EACH("track", saClmClusterTrack(items[i], SA_TRACK_CURRENT | SA_TRACK_CHANGES, NULL));
	EACH("dispatch", saClmDispatch(items[i], SA_DISPATCH_ALL));
	EACH("get a node", saClmClusterNodeGet(items[i], SA_CLM_LOCAL_NODE_ID, WAIT, &(SaClmClusterNodeT){ 0 }));
	EACH("finalize", saClmFinalize(items[i]));
}

/* It takes no arguments, because it needs none. */
static void on_message(void)
{
	received++;
}

static struct evs_group *group_of(long i)
{
	static struct evs_group group;

	group = (struct evs_group){ 0 };
	sprintf(group.key, "item%ld", i);
	return &group;
}

static int send_and_receive(evs_handle_t handle, long i)
{
	RETRY(evs_mcast_groups(handle, EVS_TYPE_AGREED, group_of(i), 1, &(struct iovec){ data, sizeof(data) }, 1));
	while (received <= i)
		RETRY(evs_dispatch(handle, CS_DISPATCH_ONE));
	return RESULT_OK;
}

static void groups(void)
{
	evs_handle_t handle;

	RETRY(evs_initialize(&handle, &(evs_callbacks_t){ (evs_deliver_fn_t)on_message, NULL }));
	EACH("join", evs_join(handle, group_of(i), 1));
	EACH("send and receive", send_and_receive(handle, i));
	EACH("leave", evs_leave(handle, group_of(i), 1));
	RETRY(evs_finalize(handle));
}

static SaNameT component, last_assigned;

static void on_assignment(SaInvocationT invocation, const SaNameT *name, SaAmfHAStateT state, SaAmfCSIDescriptorT *csi)
{
	(void)name;
	last_assigned = csi->csiName;
	RETRY(saAmfResponse(service, invocation, SA_AIS_OK));
	received += state == SA_AMF_HA_ACTIVE;
}

static void on_protection_group(const SaNameT *csi, SaAmfProtectionGroupNotificationBufferT *buffer, SaUint32T members,
				SaAisErrorT error)
{
	(void)csi, (void)buffer;
	received += succeeded(error) && members > 0;
}

static void on_terminate(SaInvocationT invocation, const SaNameT *name)
{
	(void)invocation, (void)name;
	exit(0);
}

static void on_remove(SaInvocationT invocation, const SaNameT *name, const SaNameT *csi, SaAmfCSIFlagsT flags)
{
	(void)name, (void)csi, (void)flags;
	RETRY(saAmfResponse(service, invocation, SA_AIS_OK));
}

static void register_component(long assignments)
{
	SaAmfCallbacksT callbacks = { NULL, on_terminate, on_assignment, on_remove, on_protection_group, NULL, NULL };

	RETRY(saAmfInitialize(&service, &callbacks, VERSION));
	RETRY(saAmfComponentNameGet(service, &component));
	RETRY(saAmfComponentRegister(service, &component, NULL));
	receive(saAmfSelectionObjectGet, saAmfDispatch, assignments);
}

static void instances(void)
{
#define CSI format_name("safCsi=work,safSi=item%ld,safApp=app", i)
	begin();
	register_component(size);
	/* The manager applies the responses later, in order. */
	RETRY(saAmfProtectionGroupTrack(service, &last_assigned, SA_TRACK_CURRENT | SA_TRACK_CHANGES, NULL));
	receive(saAmfSelectionObjectGet, saAmfDispatch, 1);
	end("assign");
	EACH("get the HA state", saAmfHAStateGet(service, &component, CSI, &(SaAmfHAStateT){ 0 }));
	EACH("track", saAmfProtectionGroupTrack(service, CSI, SA_TRACK_CHANGES, NULL));
}

/* The first component. The others start once it has registered, and it is assigned once they all have. */
static void components(void)
{
	STEP("start and register", register_component(1));
}

static void other_component(void)
{
	register_component(0);
	saAmfDispatch(service, SA_DISPATCH_BLOCKING);
}

#define LOAD(run) { #run, run }
static const struct load {
	const char *name;
	void (*run)(void);
} LOADS[] = { LOAD(sections), LOAD(checkpoints), LOAD(retained), LOAD(channels), LOAD(subscriptions),
	      LOAD(locks), LOAD(waiters), LOAD(messages), LOAD(queues), LOAD(timers),
	      LOAD(trackers), LOAD(groups), LOAD(instances), LOAD(components), { 0 } };

int main(int argc, char **argv)
{
	const struct load *load = LOADS;

	if (argc == 1) {
		other_component();
		return 0;
	}
	while (load->name != NULL && strcmp(argv[1], load->name) != 0)
		load++;
	size = argc > 2 ? atol(argv[2]) : 0;
	if (load->name == NULL || size < 1 || size > SIZE_LIMIT)
		return 2;
	if (argc == 5 && !(freopen(argv[3], "r", stdin) && freopen(argv[4], "w", stdout)))
		return 2;
	end("ready");
	load->run();
	end("done");
	return 0;
}
