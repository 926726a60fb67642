#include "service.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fencing.h"

#define CONNECT_RETRY_MS 50
/* A quarter of what the server pushes ahead. */
#define REPORT_BYTES (256 << 10)

static void begin_on(struct call *call, const struct session *session, const char *name)
{
	call_begin(call, name);
	put_handle(call, session->service->handle, session->handle);
	call->connection = connection_share(session->connection);
}

static SaAisErrorT call_on(const struct session *session, const char *name)
{
	struct call call;

	begin_on(&call, session, name);
	/* The program cannot repeat the finalization, which releases its locks. */
	call.must_be_sent = session->is_finalized;
	call_run(&call);
	return call_end(&call);
}

static bool is_pushed(const struct session *session)
{
	return session->is_pipelined || (session->has_shortcuts && session->service->accepts_pushes);
}

enum reading { READ_START, READ_AHEAD, READ_NOW };

/* Reports the callbacks that are taken, so that the server pushes more. */
static SaAisErrorT read_pushed(struct session *session, enum reading reading)
{
	struct call call;

	lock_state();
	uint64_t bytes = session->pushed.taken_bytes;
	bool is_due = reading != READ_AHEAD || bytes >= REPORT_BYTES;
	if (is_due)
		session->pushed.taken_bytes = 0;
	unlock_state();
	if (!is_due)
		return SA_AIS_OK;
	call_begin(&call, "sa.read");
	call.connection = connection_share(session->connection);
	put_handle(&call, "handle", session->handle);
	put_size(&call, "bytes", bytes);
	call.is_watched = reading == READ_START;
	if (reading == READ_AHEAD)
		call_send(&call);
	else
		call_run(&call);
	return call_end(&call);
}

/* Copies the program's callbacks to the session, and tells the server which ones are set. */
static void put_callbacks(struct call *call, struct session *session, const char *callbacks)
{
	const struct callback *known = session->service->callbacks;

	begin_array(call, "callbacks");
	for (size_t i = 0; callbacks != NULL && i < CALLBACKS_MAX && known[i].name != NULL; i++) {
		memcpy(&session->callbacks[i], callbacks + i * sizeof(any_callback), sizeof(any_callback));
		if (session->callbacks[i] != NULL)
			put_word(call, NULL, known[i].name);
	}
	end_array(call);
}

static void put_version(struct call *call, const SaVersionT *version)
{
	begin_object(call, "version");
	put_bytes(call, "releaseCode", &version->releaseCode, 1);
	put_number(call, "majorVersion", version->majorVersion);
	put_number(call, "minorVersion", version->minorVersion);
	end_object(call);
}

static void get_version(const struct value *value, SaVersionT *version)
{
	SaVersionT supported = { 0, integer_of(field(value, "majorVersion")), integer_of(field(value, "minorVersion")) };

	/* Some programs pass a constant. */
	if (copy_bytes(field(value, "releaseCode"), &supported.releaseCode, 1) == 1 &&
	    memcmp(version, &supported, sizeof(supported)) != 0)
		*version = supported;
}

static SaAisErrorT connect_for(const struct service *service, struct connection **connection)
{
	int startup_ms = service->startup_ms != NULL ? service->startup_ms() : 0;
	int64_t deadline_ms = startup_ms != 0 ? monotonic_ms() + startup_ms : 0;
	SaAisErrorT rc;

	while ((rc = connection_open(connection, deadline_ms)) == SA_AIS_ERR_TRY_AGAIN &&
	       monotonic_ms() + 2 * CONNECT_RETRY_MS < deadline_ms)
		poll(NULL, 0, CONNECT_RETRY_MS);
	return rc;
}

static SaAisErrorT open_session(struct session *session, const void *callbacks, SaVersionT *version)
{
	const struct service *service = session->service;
	struct call call;

	call_begin(&call, service->initialize);
	put_callbacks(&call, session, callbacks);
	if (version != NULL)
		put_version(&call, version);
	if (service->initializing != NULL)
		service->initializing(&call);
	call_fail(&call, connect_for(service, &call.connection));
	fencing_prepare(&call, service->initialize);
	if (call_run(&call)) {
		session->handle = integer_of(call_result(&call, service->handle));
		session->has_shortcuts = integer_of(call_result(&call, "hasShortcuts"));
		session->is_pipelined = integer_of(call_result(&call, "isPipelined"));
		session->pipelines_writes = integer_of(call_result(&call, "pipelinesWrites"));
		session->connection = connection_share(call.connection);
	}
	if (version != NULL)
		get_version(call_result(&call, "version"), version);
	return call_end(&call);
}

/* Finalizes a session without waiting, because the caller's deadline may have passed. */
static void discard(const struct service *service, uint64_t handle)
{
	struct session *session = session_find(service, handle);
	struct call call;

	session_end(session);
	call_begin(&call, service->finalize);
	put_handle(&call, service->handle, handle);
	call_post(&call, &(struct call){ .connection = session->connection, .deadline_ms = monotonic_ms() });
	session_release(session);
}

static SaAisErrorT initialize(const struct service *service, uint64_t *handle, const void *callbacks,
			      SaVersionT *version)
{
	struct session *session = calloc(1, sizeof(*session));

	if (session == NULL)
		return SA_AIS_ERR_NO_MEMORY;
	session->service = service;

	bool is_open = flag_open(&session->selection);
	SaAisErrorT rc = is_open ? open_session(session, callbacks, version) : SA_AIS_ERR_NO_RESOURCES;
	if (rc != SA_AIS_OK) {
		flag_close(&session->selection);
		free(session);
		return rc;
	}
	session_add(session);
	/* The events for the descriptor start only now that the reader can find the session. */
	rc = is_pushed(session) ? read_pushed(session, READ_START) : call_on(session, service->select);
	if (rc == SA_AIS_OK)
		*handle = session->handle;
	else
		discard(service, session->handle);
	return rc;
}

SaAisErrorT service_initialize(const struct service *service, uint64_t *handle, const void *callbacks,
			       SaVersionT *version)
{
	if (handle == NULL)
		return SA_AIS_ERR_INVALID_PARAM;

	int cancellation = defer_cancellation();
	SaAisErrorT rc = initialize(service, handle, callbacks, version);
	pthread_setcancelstate(cancellation, NULL);
	/* A server that exits during the call is like one that does not run. */
	return rc == SA_AIS_ERR_LIBRARY ? SA_AIS_ERR_TRY_AGAIN : rc;
}

SaAisErrorT service_select(const struct service *service, uint64_t handle, SaSelectionObjectT *fd)
{
	if (fd == NULL)
		return SA_AIS_ERR_INVALID_PARAM;

	struct session *session = session_find(service, handle);
	if (session == NULL)
		return SA_AIS_ERR_BAD_HANDLE;
	*fd = session->selection.fd;
	session_release(session);
	return SA_AIS_OK;
}

struct dispatch {
	struct session *session;
	bool waits;
	bool is_single;
	bool is_done;
	SaAisErrorT rc;
};

static void run_callback(struct dispatch *dispatch, struct call *call)
{
	struct session *session = dispatch->session;
	const struct callback *known = session->service->callbacks;
	const struct value *name = call_result(call, "callback");

	fencing_record_callback(session, call);
	for (size_t i = 0; i < CALLBACKS_MAX && !session->is_finalized; i++)
		if (session->callbacks[i] != NULL && is_text(name, known[i].name))
			known[i].run(call, session->callbacks[i]);
	dispatch->is_done = (dispatch->is_single && name != NULL) ||
			    (!dispatch->waits && !integer_of(call_result(call, "pending")));
}

static SaAisErrorT dispatch_one(struct dispatch *dispatch)
{
	struct call call;

	begin_on(&call, dispatch->session, dispatch->session->service->dispatch);
	/* The callback in a late reply would be lost. */
	call.is_watched = false;
	if (dispatch->waits)
		put_true(&call, "blocking");
	if (dispatch->session->has_shortcuts && dispatch->session->service->dispatch_flag != NULL)
		put_true(&call, dispatch->session->service->dispatch_flag);
	if (call_run(&call)) {
		pthread_cleanup_push(call_cleanup, &call);
		run_callback(dispatch, &call);
		pthread_cleanup_pop(false);
	}
	return call_end(&call);
}

static void run_pushed(const struct session *session, struct call *call, struct batch *batch)
{
	uint64_t index = integer_argument(call, 0);

	pthread_cleanup_push(batch_release, batch);
	if (index < CALLBACKS_MAX && session->callbacks[index] != NULL && !session->is_finalized)
		session->service->callbacks[index].run(call, session->callbacks[index]);
	pthread_cleanup_pop(true);
}

/* Such a callback has the form of the result of a dispatch. */
static void run_pipelined(struct dispatch *dispatch, struct call *call, struct batch *batch)
{
	call->result = call->arguments;
	call->arguments = NULL;
	call->connection = dispatch->session->connection;
	call->releases = batch_release_count(batch);
	pthread_cleanup_push(batch_release, batch);
	run_callback(dispatch, call);
	pthread_cleanup_pop(true);
}

static SaAisErrorT dispatch_pushed(struct dispatch *dispatch)
{
	struct session *session = dispatch->session;
	struct call call = { .rc = SA_AIS_OK, .handle = session->handle };

	pthread_testcancel();
	read_pushed(session, READ_AHEAD);
	/* Read first, because the push that clears this flag may arrive after the take. */
	bool is_pending = session->is_pending;
	struct batch *batch = session_take(session, &call.arguments);
	if (batch == NULL && is_pending) {
		SaAisErrorT rc = read_pushed(session, READ_NOW);

		/* An error follows the last callback. */
		if ((batch = session_take(session, &call.arguments)) == NULL)
			return rc;
	}
	if (batch != NULL && session->is_pipelined)
		run_pipelined(dispatch, &call, batch);
	else if (batch != NULL)
		run_pushed(session, &call, batch);
	dispatch->is_done = batch != NULL ? dispatch->is_single : !dispatch->waits;
	return call.rc;
}

static bool wait_until_readable(int fd)
{
	struct pollfd polled = { .fd = fd, .events = POLLIN };

	while (poll(&polled, 1, -1) < 0)
		if (errno != EINTR)
			return false;
	return (polled.revents & POLLIN) != 0;
}

static SaAisErrorT dispatch_until_done(struct dispatch *dispatch)
{
	const struct session *session = dispatch->session;
	SaAisErrorT (*step)(struct dispatch *) = is_pushed(session) ? dispatch_pushed : dispatch_one;
	SaAisErrorT rc = SA_AIS_OK;

	while (rc == SA_AIS_OK && !dispatch->is_done && !session->is_finalized)
		rc = !dispatch->waits || wait_until_readable(session->selection.fd) ? step(dispatch) : SA_AIS_ERR_LIBRARY;
	return session->is_finalized ? SA_AIS_OK : rc;
}

static void release_session(void *session)
{
	session_release(session);
}

static SaAisErrorT run_dispatch(struct dispatch *dispatch)
{
	if (dispatch->session == NULL)
		return SA_AIS_ERR_BAD_HANDLE;
	pthread_cleanup_push(release_session, dispatch->session);
	dispatch->rc = dispatch_until_done(dispatch);
	pthread_cleanup_pop(true);
	return dispatch->rc;
}

SaAisErrorT service_dispatch(const struct service *service, uint64_t handle, SaDispatchFlagsT flags)
{
	if (flags != SA_DISPATCH_ONE && flags != SA_DISPATCH_ALL && flags != SA_DISPATCH_BLOCKING)
		return SA_AIS_ERR_INVALID_PARAM;
	return run_dispatch(&(struct dispatch){ .session = session_find(service, handle),
						.waits = flags == SA_DISPATCH_BLOCKING,
						.is_single = flags == SA_DISPATCH_ONE });
}

SaAisErrorT service_dispatch_next(const struct service *service, uint64_t handle)
{
	struct dispatch dispatch = { .session = session_find(service, handle), .waits = true, .is_single = true };

	return run_dispatch(&dispatch);
}

SaAisErrorT service_finalize(const struct service *service, uint64_t handle)
{
	struct session *session = session_find(service, handle);

	if (session == NULL)
		return SA_AIS_ERR_BAD_HANDLE;

	int cancellation = defer_cancellation();
	SaAisErrorT rc = session_end(session) ? call_on(session, service->finalize) : SA_AIS_ERR_BAD_HANDLE;
	/* The server has already closed the sessions of a lost connection, but pipelined calls may be lost. */
	if (rc == SA_AIS_ERR_LIBRARY && !session->is_pipelined && !session->pipelines_writes)
		rc = SA_AIS_OK;
	if (service->finalized != NULL)
		service->finalized(handle);
	session_release(session);
	pthread_setcancelstate(cancellation, NULL);
	return rc;
}

void post_begin(struct call *call, const struct session *session)
{
	*call = (struct call){ .rc = SA_AIS_OK, .is_watched = true, .connection = connection_share(session->connection) };
	add_data(call, &(uint64_t){ to_le64(session->handle) }, 8);
}

SaAisErrorT post_end(struct call *call, struct session *session)
{
	call_send(call);
	/* Another thread's finalization may have overtaken the post. */
	if (session->is_finalized)
		call_fail(call, SA_AIS_ERR_BAD_HANDLE);
	session_release(session);
	return call_end(call);
}

const struct value *argument(const struct call *call, size_t index)
{
	return item(call->arguments != NULL ? call->arguments : call_result(call, "args"), index);
}

uint64_t integer_argument(const struct call *call, size_t index)
{
	return integer_of(argument(call, index));
}

void put_capacity(struct call *call, const void *items, const SaUint32T *capacity)
{
	begin_object(call, "notificationBuffer");
	if (items != NULL)
		put_number(call, "numberOfItems", *capacity);
	end_object(call);
}

void on_opened(struct call *call, any_callback function)
{
	typedef void (*opened)(SaInvocationT, SaUint64T, SaAisErrorT);

	((opened)function)(integer_argument(call, 0), integer_argument(call, 1), integer_argument(call, 2));
}

void on_completed(struct call *call, any_callback function)
{
	typedef void (*completed)(SaInvocationT, SaAisErrorT);

	((completed)function)(integer_argument(call, 0), integer_argument(call, 1));
}
