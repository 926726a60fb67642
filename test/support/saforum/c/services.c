/* Checks the marshalling of each service: structures, buffers, callbacks and NULL. Runs on a cluster of node 1. */
#include <corosync/evs.h>
#include <saCkpt.h>
#include <saClm.h>
#include <saEvt.h>
#include <saLck.h>
#include <saMsg.h>
#include <saTmr.h>

#include "check.h"

#define INVOCATION UINT64_MAX
#define ALL_ACCESS 7

static SaUint64T handle, opened, received;
static SaSelectionObjectT fd;
static int callbacks;

/* Waits for a callback, and checks that exactly one runs. */
static void dispatch_next(SaAisErrorT (*dispatch)(SaUint64T, SaDispatchFlagsT))
{
	callbacks = 0;
	wait_readable(fd);
	OK(dispatch(handle, SA_DISPATCH_ONE));
	EQUAL(callbacks, 1);
}

static void on_done(SaInvocationT invocation, SaAisErrorT error)
{
	EQUAL(invocation, INVOCATION);
	OK(error);
	callbacks++;
}

static void on_open(SaInvocationT invocation, SaUint64T result, SaAisErrorT error)
{
	opened = result;
	on_done(invocation, error);
}

static void on_node(SaInvocationT invocation, const SaClmClusterNodeT *node, SaAisErrorT error)
{
	TEXT(node->nodeAddress.value, "10.77.0.1");
	on_done(invocation, error);
}

static void on_view(const SaClmClusterNotificationBufferT *buffer, SaUint32T members, SaAisErrorT error)
{
	EQUAL(buffer->numberOfItems, members);
	TEXT(buffer->notification[0].clusterNode.nodeName.value, "n1");
	EQUAL(buffer->notification[0].clusterNode.member, SA_TRUE);
	on_done(INVOCATION, error);
}

static void membership(void)
{
	SaClmClusterNotificationBufferT buffer = { 0 };
	SaVersionT version = { 'Z', 9, 9 };
	SaClmClusterNodeT node;

	FAILS(INVALID_PARAM, saClmInitialize(NULL, NULL, &version));
	FAILS(INVALID_PARAM, saClmInitialize(&handle, NULL, NULL));
	FAILS(VERSION, saClmInitialize(&handle, NULL, &version));
	FAILS(INVALID_PARAM, saClmClusterNodeGet(0, 1, 0, NULL));
	FAILS(TIMEOUT, saClmClusterNodeGet(0, 1, 0, &node));
	FAILS(BAD_HANDLE, saClmClusterNodeGet(0, 1, FOREVER, &node));
	OK(saClmInitialize(&handle, &(SaClmCallbacksT){ on_node, on_view }, &version));
	FAILS(INVALID_PARAM, saClmSelectionObjectGet(handle, NULL));
	FAILS(INVALID_PARAM, saClmDispatch(handle, 0));
	FAILS(BAD_HANDLE, saCkptFinalize(handle));
	OK(saClmSelectionObjectGet(handle, &fd));
	OK(saClmClusterTrack(handle, SA_TRACK_CURRENT, &buffer));
	on_view(&buffer, 1, SA_AIS_OK);
	buffer.numberOfItems = 0;
	FAILS(INVALID_PARAM, saClmClusterTrack(handle, SA_TRACK_CURRENT, &buffer));
	FAILS(BAD_HANDLE, saClmClusterTrack(0, SA_TRACK_CURRENT, &buffer));
	OK(saClmClusterTrack(handle, SA_TRACK_CHANGES, &buffer));
	OK(saClmClusterTrackStop(handle));
	free(buffer.notification);

	EQUAL(is_readable(fd), 0);
	OK(saClmDispatch(handle, SA_DISPATCH_ONE));
	OK(saClmClusterTrack(handle, SA_TRACK_CURRENT, NULL));
	for (int i = 0; i < 3; i++)
		OK(saClmClusterNodeGetAsync(handle, INVOCATION, SA_CLM_LOCAL_NODE_ID));
	dispatch_next(saClmDispatch);
	EQUAL(is_readable(fd), 1);
	OK(saClmDispatch(handle, SA_DISPATCH_ALL));
	EQUAL(callbacks, 4);
	EQUAL(is_readable(fd), 0);
	setenv("COROSYNC_CLM_ADDRESS_FORMAT", "binary", 1);
	OK(saClmClusterNodeGet(handle, 1, FOREVER, &node));
	EQUAL(node.nodeAddress.length, 4);
	EQUAL(memcmp(node.nodeAddress.value, (SaUint8T[]){ 10, 77, 0, 1 }, 4), 0);
	OK(saClmFinalize(handle));
	FAILS(BAD_HANDLE, saClmFinalize(handle));
}

static void checkpoints(void)
{
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ACTIVE_REPLICA, 100, 0, 5, 100, 32 };
	SaCkptSectionIdT id = { 2, (SaUint8T *)"a" }, generated = SA_CKPT_GENERATED_SECTION_ID;
	SaCkptIOVectorElementT writes[] = { { id, "EL", 2, 1, 0 }, { { 1, id.id }, "x", 1, 0, 0 } };
	char part[3] = "";
	SaCkptIOVectorElementT reads[] = { { id, NULL, 0, 0, 0 }, { id, part, 2, 2, 0 } };
	SaCkptCheckpointDescriptorT status;
	SaCkptSectionDescriptorT sections[3];
	SaUint64T iteration, other;
	SaUint32T index;

	OK(saCkptInitialize(&handle, &(SaCkptCallbacksT){ on_open, on_done }, VERSION));
	OK(saCkptSelectionObjectGet(handle, &fd));
	FAILS(INVALID_PARAM, saCkptCheckpointOpenAsync(handle, INVOCATION, NULL, &attributes, ALL_ACCESS));
	FAILS(BAD_FLAGS, saCkptCheckpointOpenAsync(handle, INVOCATION, NAME("a"), NULL, 8));
	OK(saCkptCheckpointOpenAsync(handle, INVOCATION, NAME("\xff"), &attributes, ALL_ACCESS));
	dispatch_next(saCkptDispatch);
	FAILS(NOT_EXIST, saCkptCheckpointOpen(handle, NAME("\xfe"), NULL, 1, FOREVER, &other));
	FAILS(NAME_TOO_LONG, saCkptCheckpointUnlink(handle, &(SaNameT){ .length = 999 }));
	FAILS(INVALID_PARAM, saCkptCheckpointUnlink(handle, NULL));
	FAILS(INVALID_PARAM, saCkptSectionCreate(opened, &(SaCkptSectionCreationAttributesT){ NULL, FOREVER }, "", 0));
	OK(saCkptSectionCreate(opened, &(SaCkptSectionCreationAttributesT){ &id, FOREVER }, "hello", 5));
	OK(saCkptSectionCreate(opened, &(SaCkptSectionCreationAttributesT){ &generated, FOREVER }, NULL, 0));
	OK(saCkptSectionOverwrite(opened, &generated, "xy", 2));
	free(generated.id);
	FAILS(TOO_BIG, saCkptSectionOverwrite(opened, &id, "", UINT64_MAX));
	FAILS(NOT_EXIST, saCkptCheckpointWrite(opened, writes, 2, &index));
	EQUAL(index, 1);
	FAILS(INVALID_PARAM, saCkptCheckpointWrite(opened, NULL, 1, NULL));
	OK(saCkptCheckpointWrite(opened, writes, 1, NULL));
	OK(saCkptCheckpointRead(opened, reads, 2, NULL));
	TEXT(reads[0].dataBuffer, "hELlo");
	EQUAL(reads[0].readSize, 5);
	TEXT(part, "Ll");
	free(reads[0].dataBuffer);
	OK(saCkptCheckpointStatusGet(opened, &status));
	EQUAL(status.numberOfSections, 2);
	EQUAL(status.checkpointCreationAttributes.maxSectionIdSize, 32);

	OK(saCkptSectionIterationInitialize(opened, SA_CKPT_SECTIONS_ANY, 0, &iteration));
	for (int i = 0; i < 3; i++)
		EQUAL(saCkptSectionIterationNext(iteration, &sections[i]), i < 2 ? SA_AIS_OK : SA_AIS_ERR_NO_SECTIONS);
	TEXT(sections[0].sectionId.id, "a");
	EQUAL(sections[0].expirationTime, FOREVER);

	OK(saCkptCheckpointSynchronizeAsync(opened, INVOCATION));
	dispatch_next(saCkptDispatch);
	OK(saCkptCheckpointSynchronizeAsync(opened, INVOCATION));
	wait_readable(fd);
	OK(saCkptCheckpointClose(opened));
	EQUAL(is_readable(fd), 0);
	FAILS(BAD_HANDLE, saCkptSectionIterationFinalize(iteration));
	OK(saCkptFinalize(handle));
}

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT size)
{
	EQUAL(subscription, UINT32_MAX);
	EQUAL(size, 5);
	received = event;
	callbacks++;
}

static void events(void)
{
	SaEvtEventPatternT pattern = { 3, 3, (SaUint8T *)"abc" };
	SaEvtEventFilterT filter = { SA_EVT_EXACT_FILTER, pattern };
	SaEvtEventPatternArrayT patterns = { 0 };
	SaNameT publisher = { .length = SA_MAX_NAME_LENGTH }, name;
	SaUint64T event, id, received_id, size = 2;
	SaTimeT time;
	char data[5] = "";

	for (int i = 0; i < SA_MAX_NAME_LENGTH; i++)
		publisher.value[i] = i;
	/* Valid UTF-8, including a character that the protocol uses as an escape. */
	memcpy(&publisher.value['a'], "\xc3\xa9\xf4\x8f\xbb\xbf", 6);
	OK(saEvtInitialize(&handle, &(SaEvtCallbacksT){ on_open, on_event }, VERSION));
	OK(saEvtSelectionObjectGet(handle, &fd));
	OK(saEvtChannelOpenAsync(handle, INVOCATION, NAME("channel"), ALL_ACCESS));
	dispatch_next(saEvtDispatch);
	FAILS(INVALID_PARAM, saEvtEventSubscribe(opened, &(SaEvtEventFilterArrayT){ 1, NULL }, 1));
	OK(saEvtEventSubscribe(opened, &(SaEvtEventFilterArrayT){ 1, &filter }, UINT32_MAX));
	OK(saEvtEventAllocate(opened, &event));
	OK(saEvtEventAttributesGet(event, NULL, NULL, NULL, NULL, &time, NULL));
	EQUAL(time, SA_TIME_UNKNOWN);
	OK(saEvtEventAttributesSet(event, &(SaEvtEventPatternArrayT){ 1, 1, &pattern }, 1, 0, &publisher));
	FAILS(TOO_BIG, saEvtEventPublish(event, "", SA_EVT_DATA_MAX_LEN + 1, &id));
	OK(saEvtEventPublish(event, "data", 5, &id));
	dispatch_next(saEvtDispatch);

	OK(saEvtEventAttributesGet(received, &patterns, NULL, NULL, &name, NULL, &received_id));
	EQUAL(received_id, id);
	EQUAL(memcmp(&name, &publisher, sizeof(name)), 0);
	TEXT(patterns.patterns[0].pattern, "abc");
	patterns.patterns[0].allocatedSize = 2;
	FAILS(NO_SPACE, saEvtEventAttributesGet(received, &patterns, NULL, NULL, NULL, NULL, NULL));
	free(patterns.patterns[0].pattern);
	free(patterns.patterns);
	FAILS(INVALID_PARAM, saEvtEventDataGet(received, data, NULL));
	FAILS(NO_SPACE, saEvtEventDataGet(received, data, &size));
	TEXT(data, "da");
	OK(saEvtEventDataGet(received, data, &size));
	TEXT(data, "data");
	OK(saEvtEventFree(received));
	OK(saEvtFinalize(handle));
	FAILS(BAD_HANDLE, saEvtEventFree(event));
}

static void on_delivery(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT size)
{
	SaEvtEventPriorityT priority;
	char data[5] = "";

	OK(saEvtEventAttributesGet(event, NULL, &priority, NULL, NULL, NULL, NULL));
	EQUAL(priority, subscription);
	FAILS(INVALID_PARAM, saEvtEventDataGet(event, data, NULL));
	FAILS(NO_SPACE, saEvtEventDataGet(event, NULL, &size));
	FAILS(NO_SPACE, saEvtEventDataGet(event, data, &(SaSizeT){ 2 }));
	TEXT(data, "da");
	OK(saEvtEventDataGet(event, data, &size));
	TEXT(data, "data");
	OK(++callbacks == 1 ? saEvtEventFree(event) : saEvtChannelClose(opened));
	FAILS(BAD_HANDLE, saEvtEventDataGet(event, data, &size));
	FAILS(BAD_HANDLE, saEvtEventFree(event));
}

/* A callback reads its event without the server. The second one cancels the third. */
static void deliveries(void)
{
	SaEvtEventFilterT all = { .filterType = SA_EVT_PASS_ALL_FILTER };
	SaUint64T event, id;

	OK(saEvtInitialize(&handle, &(SaEvtCallbacksT){ NULL, on_delivery }, VERSION));
	OK(saEvtChannelOpen(handle, NAME("deliveries"), ALL_ACCESS, FOREVER, &opened));
	OK(saEvtEventSubscribe(opened, &(SaEvtEventFilterArrayT){ 1, &all }, SA_EVT_LOWEST_PRIORITY));
	OK(saEvtEventAllocate(opened, &event));
	for (int i = 0; i < 3; i++)
		OK(saEvtEventPublish(event, "data", 5, &id));
	/* This waits for pipelined events. */
	OK(saEvtChannelUnlink(handle, NAME("deliveries")));
	OK(saEvtDispatch(handle, SA_DISPATCH_ALL));
	EQUAL(callbacks, 2);
	OK(saEvtFinalize(handle));
}

static void on_group(const SaNameT *name, const SaMsgQueueGroupNotificationBufferT *buffer, SaUint32T members,
		     SaAisErrorT error)
{
	TEXT(name->value, "group");
	TEXT(buffer->notification[members - 1].member.queueName.value, "q\xff");
	EQUAL(buffer->queueGroupPolicy, SA_MSG_QUEUE_GROUP_BROADCAST);
	on_done(INVOCATION, error);
}

static void *echo(void *unused)
{
	SaMsgMessageT message = { 0 };
	SaMsgSenderIdT sender;

	OK(saMsgMessageGet(opened, &message, NULL, &sender, FOREVER));
	FAILS(INVALID_PARAM, saMsgMessageReply(handle, &message, NULL, FOREVER));
	OK(saMsgMessageReply(handle, &message, &sender, FOREVER));
	OK(saMsgMessageDataFree(handle, message.data));
	return unused;
}

static void messages(void)
{
	SaMsgQueueCreationAttributesT attributes = { 0, { 10, 20, 30, 40 }, 0 };
	SaMsgQueueGroupNotificationBufferT buffer = { 0 };
	SaNameT *queue = NAME("q\xff"), sender_name;
	char data[5];
	SaMsgMessageT sent = { 7, 8, 5, NAME("me"), "ping", 2 }, got = { 0, 0, 1, &sender_name, data, 0 };
	SaMsgQueueStatusT status;
	SaMsgSenderIdT sender;
	pthread_t thread;

	OK(saMsgInitialize(&handle, &(SaMsgCallbacksT){ NULL, on_group, on_done, NULL }, VERSION));
	OK(saMsgSelectionObjectGet(handle, &fd));
	FAILS(INIT, saMsgQueueOpenAsync(handle, INVOCATION, queue, &attributes, SA_MSG_QUEUE_CREATE));
	OK(saMsgQueueOpen(handle, queue, &attributes, SA_MSG_QUEUE_CREATE, FOREVER, &opened));
	OK(saMsgQueueGroupCreate(handle, NAME("group"), SA_MSG_QUEUE_GROUP_BROADCAST));
	OK(saMsgQueueGroupTrack(handle, NAME("group"), SA_TRACK_CHANGES, &buffer));
	OK(saMsgQueueGroupInsert(handle, NAME("group"), queue));
	dispatch_next(saMsgDispatch);
	OK(saMsgQueueGroupTrack(handle, NAME("group"), SA_TRACK_CURRENT, &buffer));
	on_group(NAME("group"), &buffer, buffer.numberOfItems, SA_AIS_OK);
	OK(saMsgQueueGroupNotificationFree(handle, buffer.notification));

	OK(saMsgMessageSendAsync(handle, INVOCATION, queue, &sent, SA_MSG_MESSAGE_DELIVERED_ACK));
	dispatch_next(saMsgDispatch);
	OK(saMsgQueueStatusGet(handle, queue, &status));
	EQUAL(status.saMsgQueueUsage[2].queueSize, 30);
	EQUAL(status.saMsgQueueUsage[2].queueUsed, 5);
	FAILS(INVALID_PARAM, saMsgMessageGet(opened, NULL, NULL, &sender, 0));
	FAILS(NO_SPACE, saMsgMessageGet(opened, &got, NULL, &sender, 0));
	OK(saMsgMessageGet(opened, &got, NULL, &sender, 0));
	TEXT(data, "ping");
	TEXT(sender_name.value, "me");
	EQUAL(got.type * 100 + got.version * 10 + got.priority, 782);

	sent.data = "echo";
	pthread_create(&thread, NULL, echo, NULL);
	OK(saMsgMessageSendReceive(handle, queue, &sent, &got, NULL, FOREVER));
	TEXT(data, "echo");
	pthread_join(thread, NULL);
	OK(saMsgFinalize(handle));
}

static void on_grant(SaInvocationT invocation, SaLckLockStatusT status, SaAisErrorT error)
{
	EQUAL(status, SA_LCK_LOCK_GRANTED);
	on_done(invocation, error);
}

static void on_waiter(SaLckWaiterSignalT signal, SaLckLockIdT lock, SaLckLockModeT held, SaLckLockModeT requested)
{
	EQUAL(held, SA_LCK_PR_LOCK_MODE);
	EQUAL(requested, SA_LCK_EX_LOCK_MODE);
	on_done(signal, saLckResourceUnlock(lock, FOREVER));
}

static void locks(void)
{
	SaLckLockStatusT status;
	SaLimitValueT limit;
	SaLckLockIdT lock;

	OK(saLckInitialize(&handle, &(SaLckCallbacksT){ on_open, on_grant, on_waiter, on_done }, VERSION));
	OK(saLckSelectionObjectGet(handle, &fd));
	OK(saLckLimitGet(handle, SA_LCK_MAX_NUM_LOCKS_ID, &limit));
	EQUAL(limit.uint64Value, 65536);
	OK(saLckResourceOpenAsync(handle, INVOCATION, NAME("locks"), SA_LCK_RESOURCE_CREATE));
	dispatch_next(saLckDispatch);
	FAILS(INVALID_PARAM, saLckResourceLock(opened, &lock, SA_LCK_PR_LOCK_MODE, 0, 0, FOREVER, NULL));
	OK(saLckResourceLock(opened, &lock, SA_LCK_PR_LOCK_MODE, 0, 0, FOREVER, &status));
	OK(saLckResourceLockAsync(opened, INVOCATION, &lock, SA_LCK_EX_LOCK_MODE, 0, INVOCATION));
	dispatch_next(saLckDispatch);
	dispatch_next(saLckDispatch);
	OK(saLckResourceUnlockAsync(INVOCATION, lock));
	dispatch_next(saLckDispatch);
	OK(saLckFinalize(handle));
	FAILS(NOT_EXIST, saLckResourceUnlock(lock, FOREVER));
}

static void on_timer(SaTmrTimerIdT timer, const void *data, SaUint64T count)
{
	void *returned;

	EQUAL(data == &callbacks && count > 0, 1);
	OK(saTmrTimerCancel(handle, timer, &returned));
	EQUAL(returned == data, 1);
	on_done(INVOCATION, saTmrFinalize(handle));
}

static void timers(void)
{
	SaTmrTimerAttributesT attributes = { SA_TIME_DURATION, 1, SA_TIME_ONE_MILLISECOND }, stored;
	SaTmrTimerIdT timer;
	SaTimeT time;

	OK(saTmrInitialize(&handle, &(SaTmrCallbacksT){ on_timer }, &(SaVersionT){ 'A', 1, 1 }));
	FAILS(INVALID_PARAM, saTmrTimerStart(handle, NULL, NULL, &timer, &time));
	OK(saTmrTimerStart(handle, &attributes, &callbacks, &timer, &time));
	OK(saTmrTimerAttributesGet(handle, timer, &stored));
	EQUAL(stored.timerPeriodDuration, SA_TIME_ONE_MILLISECOND);
	OK(saTmrDispatch(handle, SA_DISPATCH_BLOCKING));
	EQUAL(callbacks, 1);
}

static void on_message(evs_handle_t own, unsigned int node, const void *message, size_t size)
{
	void *expected;

	OK(evs_context_get(own, &expected));
	TEXT(message, expected);
	EQUAL(size, 5);
	EQUAL(node, 1);
	callbacks++;
}

static void on_ring(evs_handle_t own, const unsigned int *members, size_t member_count, const unsigned int *left,
		    size_t left_count, const unsigned int *joined, size_t joined_count, const struct evs_ring_id *ring)
{
	EQUAL(own == handle && left != NULL && joined != NULL, 1);
	EQUAL(member_count + left_count + joined_count, 1);
	EQUAL(members[0], ring->nodeid);
	callbacks++;
}

static void groups(void)
{
	struct iovec parts[] = { { "ab", 2 }, { "cd", 3 } };
	struct evs_group joined = { "a\xff" }, other = { "a\xfe" };
	unsigned int local, members[2];
	size_t count = 2;

	OK(evs_initialize(&handle, &(evs_callbacks_t){ on_message, on_ring }));
	OK(evs_context_set(handle, "abcd"));
	OK(evs_membership_get(handle, &local, members, &count));
	EQUAL(count == 1 && members[0] == local, 1);
	FAILS(INVALID_PARAM, evs_join(handle, NULL, 1));
	OK(evs_join(handle, &joined, 1));
	FAILS(NOT_EXIST, evs_leave(handle, &other, 1));
	OK(evs_mcast_groups(handle, EVS_TYPE_AGREED, &other, 1, parts, 1));
	OK(evs_mcast_joined(handle, EVS_TYPE_AGREED, parts, 2));
	for (int i = 1; i <= 2; i++) {
		OK(evs_dispatch(handle, CS_DISPATCH_ONE));
		EQUAL(callbacks, i);
	}
	OK(evs_finalize(handle));
}

int main(int argc, char **argv)
{
	CASE(membership);
	CASE(checkpoints);
	CASE(events);
	CASE(deliveries);
	CASE(messages);
	CASE(locks);
	CASE(timers);
	CASE(groups);
	return 2;
}
