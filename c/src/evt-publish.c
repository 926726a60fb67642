/* saEvtEventPublish, which may be pipelined (spec/sa-calls.md, section 10). */
#include "evt-publish.h"

#include <pthread.h>

#include "evt.h"

#define WINDOW_MAX 256

/* The ids that this process may give to events without waiting. Guarded by lock_state. */
static struct window {
	SaEvtEventIdT next_id;
	unsigned left, used;
	int64_t until_ms;
	/* The event that may be posted while no handle changes, and its session. */
	uint64_t event, session;
	unsigned releases;
} window;

/* How to publish one event. With neither an id nor a reservation, the call waits for the commit. */
struct plan {
	SaEvtEventIdT id;
	unsigned reserve;
	/* Set if the event can be posted. */
	uint64_t session;
};

static struct plan plan_for(SaEvtEventHandleT event, SaSizeT size)
{
	struct plan plan = { 0 };

	lock_state();
	if (monotonic_ms() >= window.until_ms) {
		window = (struct window){ 0 };
	} else if (window.left == 0) {
		plan.reserve = window.used == 0 ? 2 : window.used < WINDOW_MAX / 2 ? 2 * window.used : WINDOW_MAX;
		window = (struct window){ 0 };
	} else {
		plan.id = window.next_id++;
		window.left--;
		window.used++;
		if (window.event == event && window.releases == release_count() && size <= POST_BYTES_MAX)
			plan.session = window.session;
	}
	unlock_state();
	return plan;
}

static void update_window(const struct call *call, const struct plan *plan)
{
	uint64_t session = call->rc == SA_AIS_OK ? integer_of(call_result(call, "session")) : 0;
	bool is_pipelined = session != 0 && integer_of(call_result(call, "isPipelined"));
	int64_t until_ms = session != 0 ? monotonic_ms() + WINDOW_MS : 0;

	lock_state();
	if (is_pipelined && plan->reserve > 0) {
		window.next_id = integer_of(call_result(call, "eventId")) + 1;
		window.left = plan->reserve - 1;
		window.used = 1;
		window.until_ms = until_ms;
	}
	if (is_pipelined) {
		window.event = call->handle;
		window.session = session;
		window.releases = call->releases;
	} else if (plan->id != 0 || window.left == 0) {
		/* Otherwise, another thread has just opened the window. */
		window = (struct window){ .until_ms = until_ms };
	}
	unlock_state();
}

static SaAisErrorT post(uint64_t handle, SaEvtEventHandleT event, SaEvtEventIdT id, const void *data, SaSizeT size)
{
	struct session *session = session_find(&evt_service, handle);
	uint64_t fields[] = { to_le64(event), to_le64(id) };
	struct call call;

	if (session == NULL)
		return SA_AIS_ERR_BAD_HANDLE;
	post_begin(&call, session);
	add_data(&call, fields, sizeof(fields));
	add_data(&call, data, size);
	return post_end(&call, session);
}

SaAisErrorT post_free(uint64_t session, uint64_t event)
{
	lock_state();
	if (window.event == event)
		window.session = 0;
	unlock_state();
	return post(session, event, SA_EVT_EVENTID_NONE, NULL, 0);
}

SaAisErrorT saEvtEventPublish(SaEvtEventHandleT eventHandle, const void *eventData, SaSizeT eventDataSize,
			      SaEvtEventIdT *eventId)
{
	if (eventId == NULL)
		return SA_AIS_ERR_INVALID_PARAM;

	struct plan plan = plan_for(eventHandle, eventDataSize);
	SaSizeT size = eventData != NULL ? eventDataSize : 0;
	struct call call;

	if (plan.session != 0) {
		*eventId = plan.id;
		return post(plan.session, eventHandle, plan.id, eventData, size);
	}
	call_begin(&call, plan.id != 0 || plan.reserve > 0 ? "sa.pipeline" : __func__);
	put_handle(&call, "eventHandle", eventHandle);
	check_limit(&call, eventDataSize, SA_EVT_DATA_MAX_LEN);
	put_bytes(&call, "eventData", eventData, size);
	if (plan.id != 0)
		put_u64(&call, "eventId", plan.id);
	if (plan.reserve > 0)
		put_number(&call, "reserve", plan.reserve);
	if (call_run(&call))
		*eventId = integer_of(call_result(&call, "eventId"));
	update_window(&call, &plan);
	return call_end(&call);
}

/* The ids belong to the parent. */
static void after_fork_in_child(void)
{
	window = (struct window){ 0 };
}

__attribute__((constructor)) static void watch_forks(void)
{
	pthread_atfork(NULL, NULL, after_fork_in_child);
}
