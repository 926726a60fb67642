/* Checks the order and the ids of events with event.pipelining. */
#include <signal.h>
#include <sys/wait.h>

#include <saEvt.h>

#include "check.h"

static SaUint64T handle, channel, event, selection;
static int sent, received;
/* The id of each event, or 0 if another process has published it. */
static SaEvtEventIdT ids[4000], last_id;

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT delivered, SaSizeT size)
{
	static int data[8000];
	SaEvtEventIdT id;

	EQUAL(subscription, 1);
	OK(saEvtEventDataGet(delivered, data, &size));
	OK(saEvtEventAttributesGet(delivered, NULL, NULL, NULL, NULL, NULL, &id));
	EQUAL(id > last_id && (ids[received] == 0 || ids[received] == id), 1);
	EQUAL(data[0], received++);
	last_id = id;
	OK(saEvtEventFree(delivered));
}

static void open_channel(void)
{
	OK(saEvtInitialize(&handle, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	OK(saEvtSelectionObjectGet(handle, &selection));
	OK(saEvtChannelOpen(handle, NAME("pipelining"), 7, FOREVER, &channel));
	OK(saEvtEventAllocate(channel, &event));
	OK(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 0 }, 1));
}

static void publish(int count, size_t size)
{
	static int data[8000];

	for (; count > 0; count--, sent++) {
		data[0] = sent;
		OK(saEvtEventPublish(event, data, size, &ids[sent]));
	}
}

static void receive_all(void)
{
	while (received < sent) {
		wait_readable(selection);
		OK(saEvtDispatch(handle, SA_DISPATCH_ALL));
	}
}

static void calls(void)
{
	open_channel();
	publish(700, 1000);
	/* A batch skips as many ids as it has events. */
	EQUAL(ids[699] - ids[0] > 699, 1);
	publish(1, 30000);
	publish(20, 4);
	OK(saEvtEventAttributesSet(event, NULL, SA_EVT_LOWEST_PRIORITY, FOREVER, NULL));
	publish(1, 4);
	OK(saEvtDispatch(handle, SA_DISPATCH_ALL));
	EQUAL(received, sent);
	OK(saEvtEventRetentionTimeClear(channel, last_id));
	OK(saEvtEventAttributesSet(event, NULL, SA_EVT_LOWEST_PRIORITY, 0, NULL));
	publish(20, 4);
	OK(saEvtEventFree(event));
	FAILS(BAD_HANDLE, saEvtEventPublish(event, "", 1, ids));
	OK(saEvtEventUnsubscribe(channel, 1));
	/* The events that were sent ahead do not belong to a new subscription. */
	OK(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 0 }, 1));
	OK(saEvtDispatch(handle, SA_DISPATCH_ALL));
	EQUAL(received, sent - 20);
	OK(saEvtFinalize(handle));
}

/* Each publisher is killed, or finalizes, right after its last event. */
static void exits(void)
{
	int status;

	open_channel();
	for (int count = 50; count < 500; count += 81) {
		if (fork() == 0) {
			open_channel();
			publish(count, 1000);
			if (count % 2)
				OK(saEvtFinalize(handle));
			raise(SIGKILL);
		}
		wait(&status);
		EQUAL(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL, 1);
		sent += count;
		receive_all();
	}
	OK(saEvtFinalize(handle));
}

int main(int argc, char **argv)
{
	CASE(calls);
	CASE(exits);
	return 2;
}
