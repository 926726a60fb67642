/* The event service: callbacks, and the functions with buffers. */
#include <pthread.h>
#include <stdlib.h>

#include "evt.h"
#include "evt-publish.h"

/* The dispatch whose callback runs in this thread. A copy, because a C++ exception would skip end_delivery. */
static _Thread_local struct call delivery;

/* The attributes and data that came with the running callback, if they belong to this handle and it is still valid. */
static const struct value *delivered_event(SaEvtEventHandleT handle)
{
	bool is_known = integer_argument(&delivery, 1) == handle && call_is_current(&delivery);

	return is_known ? call_result(&delivery, "event") : NULL;
}

/* Like call_run, but without the server if the event is known. */
static bool run_on_event(struct call *call)
{
	call->result = delivered_event(call->handle);
	return call->result != NULL ? call->rc == SA_AIS_OK : call_run(call);
}

void put_SaEvtEventPatternArrayT(struct call *call, const char *key, const SaEvtEventPatternArrayT *array)
{
	if (array->patternsNumber > 0)
		require(call, array->patterns);
	check_limit(call, array->patternsNumber, EVT_MAX_PATTERNS);
	begin_array(call, key);
	for (SaSizeT i = 0; i < array->patternsNumber && call->rc == SA_AIS_OK; i++) {
		check_limit(call, array->patterns[i].patternSize, EVT_MAX_PATTERN_BYTES);
		put_bytes(call, NULL, array->patterns[i].pattern, array->patterns[i].patternSize);
	}
	end_array(call);
}

void put_SaEvtEventFilterArrayT(struct call *call, const char *key, const SaEvtEventFilterArrayT *array)
{
	if (!require(call, array) || (array->filtersNumber > 0 && !require(call, array->filters)))
		return;
	check_limit(call, array->filtersNumber, EVT_MAX_PATTERNS);
	begin_array(call, key);
	for (SaSizeT i = 0; i < array->filtersNumber && call->rc == SA_AIS_OK; i++) {
		const SaEvtEventFilterT *filter = &array->filters[i];

		begin_object(call, NULL);
		put_number(call, "filterType", filter->filterType);
		if (filter->filterType != SA_EVT_PASS_ALL_FILTER) {
			check_limit(call, filter->filter.patternSize, EVT_MAX_PATTERN_BYTES);
			put_bytes(call, "filter", filter->filter.pattern, filter->filter.patternSize);
		}
		end_object(call);
	}
	end_array(call);
}

/* An allocated array ends with a NULL pattern. Even an empty pattern has a buffer. */
static void free_patterns(SaEvtEventPatternT *patterns)
{
	for (size_t i = 0; patterns[i].pattern != NULL; i++)
		free(patterns[i].pattern);
	free(patterns);
}

static void allocate_patterns(struct call *call, const struct value *values, SaEvtEventPatternArrayT *array)
{
	size_t count = count_of(values);
	SaEvtEventPatternT *patterns = calloc(count + 1, sizeof(*patterns));

	if (!allocated(call, patterns))
		return;
	for (size_t i = 0; i < count && call->rc == SA_AIS_OK; i++) {
		const struct value *value = item(values, i);

		patterns[i] = (SaEvtEventPatternT){ size_of(value), size_of(value), duplicate_bytes(value) };
		allocated(call, patterns[i].pattern);
	}
	if (call->rc == SA_AIS_OK)
		*array = (SaEvtEventPatternArrayT){ count, count, patterns };
	else
		free_patterns(patterns);
}

/* Copies what fits, and reports the full number and sizes. */
static void copy_patterns(struct call *call, const struct value *values, SaEvtEventPatternArrayT *array)
{
	array->patternsNumber = count_of(values);
	if (array->patternsNumber > array->allocatedNumber)
		call_fail(call, SA_AIS_ERR_NO_SPACE);
	for (size_t i = 0; i < array->patternsNumber && i < array->allocatedNumber; i++) {
		SaEvtEventPatternT *pattern = &array->patterns[i];

		pattern->patternSize = size_of(item(values, i));
		if (copy_bytes(item(values, i), pattern->pattern, pattern->allocatedSize) < pattern->patternSize)
			call_fail(call, SA_AIS_ERR_NO_SPACE);
	}
}

SaAisErrorT saEvtEventAttributesGet(SaEvtEventHandleT eventHandle, SaEvtEventPatternArrayT *patternArray,
				    SaEvtEventPriorityT *priority, SaTimeT *retentionTime, SaNameT *publisherName,
				    SaTimeT *publishTime, SaEvtEventIdT *eventId)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "eventHandle", eventHandle);
	if (!run_on_event(&call))
		return call_end(&call);
	if (priority != NULL)
		*priority = integer_of(call_result(&call, "priority"));
	if (retentionTime != NULL)
		*retentionTime = integer_of(call_result(&call, "retentionTime"));
	if (publisherName != NULL)
		get_SaNameT(call_result(&call, "publisherName"), publisherName);
	if (publishTime != NULL)
		*publishTime = integer_of(call_result(&call, "publishTime"));
	if (eventId != NULL)
		*eventId = integer_of(call_result(&call, "eventId"));
	if (patternArray != NULL && patternArray->patterns == NULL)
		allocate_patterns(&call, call_result(&call, "patternArray"), patternArray);
	else if (patternArray != NULL)
		copy_patterns(&call, call_result(&call, "patternArray"), patternArray);
	return call_end(&call);
}

SaAisErrorT saEvtEventPatternFree(SaEvtEventHandleT eventHandle, SaEvtEventPatternT *patterns)
{
	if (patterns == NULL)
		return SA_AIS_ERR_INVALID_PARAM;
	/* Any other error, such as that of a server that has exited, must not cause a leak. */
	if (saEvtEventAttributesGet(eventHandle, NULL, NULL, NULL, NULL, NULL, NULL) == SA_AIS_ERR_BAD_HANDLE)
		return SA_AIS_ERR_BAD_HANDLE;
	free_patterns(patterns);
	return SA_AIS_OK;
}

SaAisErrorT saEvtEventDataGet(SaEvtEventHandleT eventHandle, void *eventData, SaSizeT *eventDataSize)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "eventHandle", eventHandle);
	if (require(&call, eventDataSize) && eventData != NULL)
		put_size(&call, "eventDataSize", *eventDataSize);
	if (run_on_event(&call) || call.rc == SA_AIS_ERR_NO_SPACE) {
		if (eventData == NULL || *eventDataSize < integer_of(call_result(&call, "eventDataSize")))
			call_fail(&call, SA_AIS_ERR_NO_SPACE);
		if (eventData != NULL)
			copy_bytes(call_result(&call, "eventData"), eventData, *eventDataSize);
		*eventDataSize = integer_of(call_result(&call, "eventDataSize"));
	}
	return call_end(&call);
}

static bool is_pushed(const struct call *dispatch)
{
	return dispatch->reply.root == NULL;
}

SaAisErrorT saEvtEventFree(SaEvtEventHandleT eventHandle)
{
	bool is_known = delivered_event(eventHandle) != NULL;
	struct call call;

	if (is_known && is_pushed(&delivery)) {
		delivery.result = NULL;
		return post_free(delivery.handle, eventHandle);
	}
	call_begin(&call, __func__);
	put_handle(&call, "eventHandle", eventHandle);
	if (is_known) {
		call.connection = connection_share(delivery.connection);
		call_send(&call);
	} else {
		call_run(&call);
	}
	return call_end(&call);
}

static void end_delivery(void *unused)
{
	(void)unused;
	delivery = (struct call){ 0 };
}

static void after_fork_in_child(void)
{
	end_delivery(NULL);
}

__attribute__((constructor)) static void watch_forks(void)
{
	pthread_atfork(NULL, NULL, after_fork_in_child);
}

/* Returns false if the program has cancelled the event since it was pushed. */
static bool rematch(struct call *dispatch, SaEvtSubscriptionIdT *subscription)
{
	struct call call;

	call_begin(&call, "sa.rematch");
	put_handle(&call, "eventHandle", integer_argument(dispatch, 1));
	call.connection = connection_share(dispatch->connection);
	call.is_watched = false;
	dispatch->releases = call.releases;
	if (call_run(&call) && call_result(&call, "subscriptionId") != NULL)
		*subscription = integer_of(call_result(&call, "subscriptionId"));
	if (call.rc != SA_AIS_ERR_BAD_HANDLE)
		call_fail(dispatch, call.rc);
	return call_end(&call) == SA_AIS_OK;
}

static void deliver(struct call *call, SaEvtEventDeliverCallbackT function, SaEvtSubscriptionIdT subscription)
{
	delivery = *call;
	pthread_cleanup_push(end_delivery, NULL);
	function(subscription, integer_argument(call, 1), integer_argument(call, 2));
	pthread_cleanup_pop(true);
}

static void on_event(struct call *call, any_callback function)
{
	SaEvtSubscriptionIdT subscription = integer_argument(call, 0);

	if (!is_pushed(call) || call_is_current(call) || rematch(call, &subscription))
		deliver(call, (SaEvtEventDeliverCallbackT)function, subscription);
}

/* The library cannot tell when the program waits on the selection object. */
static void put_options(struct call *call)
{
	put_true(call, "absorbBursts");
}

const struct service evt_service = {
	EVT_NAMES,
	.dispatch_flag = "withEvent",
	.initializing = put_options,
	.callbacks = { { "saEvtChannelOpenCallback", on_opened }, { "saEvtEventDeliverCallback", on_event } },
};
