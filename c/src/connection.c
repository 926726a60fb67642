#include "connection.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fencing.h"
#include "lease.h"

/* How long a call without a timeout waits before it pings the server, and then for the response. */
#define PING_AFTER_MS 2000
#define FROZEN_AFTER_MS 10000
/* How long a caller reads the socket itself. Its signals and its cancellation wait meanwhile. */
#define OWN_READING_MS 5

struct waiter {
	struct call *call;
	/* Only one request of a connection is SENDING. */
	enum { QUEUED, SENDING, SENT } phase;
	size_t sent_bytes;
	pthread_cond_t changed;
	struct waiter *next;
};

/* A call that continues after its caller has returned. */
struct abandoned {
	struct waiter waiter;
	struct call call;
};

struct connection {
	int fd;
	pthread_t reader;
	/* The reader thread waits here. It is not woken while a caller reads. */
	struct watch watch;
	struct lease lease;
	bool is_reading;
	struct partial_frame partial;
	bool is_sending;
	struct waiter *waiters;
	unsigned references;
	bool is_lost;
};

static pthread_mutex_t state = PTHREAD_MUTEX_INITIALIZER;
/* The socket that a thread is connecting, or -1. Other threads wait for `connected`, and then share the connection. */
static int connecting_fd = -1;
static pthread_cond_t connected;
/* The latest connection, while it has references. */
static struct connection *current;
static struct session *sessions;

void lock_state(void)
{
	pthread_mutex_lock(&state);
}

void unlock_state(void)
{
	pthread_mutex_unlock(&state);
}

static struct session *find_locked(uint64_t handle)
{
	struct session *session = sessions;

	while (session != NULL && (session->handle != handle || session->is_finalized))
		session = session->next;
	return session;
}

static void update_selection(struct session *session)
{
	flag_set(&session->selection, session->is_pending || session->is_finalized || session->pushed.first != NULL);
}

/* The sessions of a connection share one lease in the server, so the latest end counts. */
static void renew_locked(struct session *renewed, int64_t end_ms)
{
	if (renewed == NULL)
		return;
	renewed->lease_end_ms = end_ms;
	for (struct session *session = sessions; session != NULL; session = session->next)
		if (session->connection == renewed->connection && session->lease_end_ms > end_ms)
			end_ms = session->lease_end_ms;
	lease_set(&renewed->connection->lease, end_ms);
}

/* Moves a reply to its caller, or applies an event. Returns false without memory. */
static bool deliver(struct connection *connection, struct message *message)
{
	const struct value *event = field(message->root, "event");
	bool is_delivered = true;

	if (is_text(event, "error"))
		hint_error(field(message->root, "error"));
	lock_state();
	if (is_text(event, "sa.pending")) {
		struct session *session = find_locked(integer_of(field(message->root, "handle")));

		if (session != NULL) {
			session->is_pending = integer_of(field(message->root, "pending"));
			is_delivered = pushed_add(&session->pushed, message);
			update_selection(session);
		}
	} else if (is_text(event, "sa.lock") || is_text(event, "sa.lease")) {
		struct session *session = find_locked(integer_of(field(message->root, "handle")));

		if (is_text(event, "sa.lock"))
			fencing_record(session, message->root);
		renew_locked(session, lease_end_in(&connection->lease, message->root));
	} else if (event == NULL) {
		uint64_t id = integer_of(field(message->root, "id"));
		struct waiter *waiter = connection->waiters;

		while (waiter != NULL && waiter->call->id != id)
			waiter = waiter->next;
		if (waiter != NULL && waiter->call->reply.root == NULL) {
			waiter->call->reply = *message;
			*message = (struct message){ 0 };
			pthread_cond_signal(&waiter->changed);
		}
	}
	unlock_state();
	return is_delivered;
}

static void lose_locked(struct connection *connection)
{
	shutdown(connection->fd, SHUT_RDWR);
	connection->is_lost = true;
	for (struct waiter *waiter = connection->waiters; waiter != NULL; waiter = waiter->next)
		pthread_cond_signal(&waiter->changed);
	for (struct session *session = sessions; session != NULL; session = session->next) {
		if (session->connection == connection) {
			session->is_pending = true;
			update_selection(session);
		}
	}
}

/* Delivers one message, if it arrives before the deadline. Releases the lock meanwhile. */
static void read_locked(struct connection *connection, int64_t deadline_ms)
{
	struct message message;

	connection->is_reading = true;
	unlock_state();
	wait_for(connection->fd, POLLIN, deadline_ms);
	int error = transport_receive(connection->fd, &connection->partial, &message, deadline_ms);
	bool is_lost = error == 0 ? !deliver(connection, &message) : error != ETIMEDOUT;
	message_free(&message);
	lock_state();
	connection->is_reading = false;
	if (is_lost)
		lose_locked(connection);
}

static bool has_expired_locked(struct connection *connection)
{
	/* Unread input may renew the lease. */
	return lease_check_expired(&connection->lease) &&
	       poll(&(struct pollfd){ .fd = connection->fd, .events = POLLIN }, 1, 0) == 0;
}

static void *read_messages(void *argument)
{
	struct connection *connection = argument;

	lock_state();
	while (!connection->is_lost) {
		if (!watch_wait(&connection->watch, &state) || has_expired_locked(connection))
			lose_locked(connection);
		else if (!connection->is_reading && !connection->is_lost)
			read_locked(connection, monotonic_ms());
	}
	unlock_state();
	return NULL;
}

static bool awaits_reply(const struct call *call)
{
	return !call->is_posted && call->reply.root == NULL && !call->connection->is_lost;
}

/* Saves the thread switches of a quick reply. A signal handler must not run here: it would delay all other threads.
 * Inlined, its variables would cause a false report of ASan when the caller is cancelled. */
__attribute__((noinline)) static void read_reply_locked(const struct call *call)
{
	int64_t deadline_ms = monotonic_ms() + OWN_READING_MS;
	sigset_t before;

	block_signals(&before);
	watch_pause(&call->connection->watch, true);
	while (awaits_reply(call) && monotonic_ms() < deadline_ms)
		read_locked(call->connection, deadline_ms);
	watch_pause(&call->connection->watch, false);
	unlock_state();
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	lock_state();
}

static bool start_reader(struct connection *connection)
{
	if (!watch_open(&connection->watch, connection->fd))
		return false;
	lease_init(&connection->lease, &connection->watch);
	if (start_thread(&connection->reader, read_messages, connection))
		return true;
	watch_close(&connection->watch);
	return false;
}

static void close_descriptors(struct connection *connection)
{
	watch_close(&connection->watch);
	close(connection->fd);
}

/* Releases the lock while it waits for the server. */
static SaAisErrorT create_locked(struct connection **created, int64_t deadline_ms)
{
	struct connection *connection = malloc(sizeof(*connection));

	if (connection == NULL)
		return SA_AIS_ERR_NO_MEMORY;
	connecting_fd = open_socket();
	*connection = (struct connection){ .fd = connecting_fd, .references = 1 };
	if (connection->fd < 0) {
		free(connection);
		return SA_AIS_ERR_NO_RESOURCES;
	}
	unlock_state();
	SaAisErrorT rc = transport_open(connection->fd, deadline_ms);
	lock_state();
	connecting_fd = -1;
	pthread_cond_broadcast(&connected);
	if (rc == SA_AIS_OK && !start_reader(connection))
		rc = SA_AIS_ERR_NO_RESOURCES;
	if (rc == SA_AIS_OK) {
		*created = current = connection;
	} else {
		close(connection->fd);
		free(connection);
	}
	return rc;
}

static struct connection *share_locked(struct connection *connection)
{
	if (connection != NULL)
		connection->references++;
	return connection;
}

static SaAisErrorT open_locked(struct connection **connection, int64_t deadline_ms)
{
	while (connecting_fd >= 0)
		if (!wait_for_condition(&connected, &state, deadline_ms))
			return SA_AIS_ERR_TRY_AGAIN;
	if (current == NULL || current->is_lost)
		return create_locked(connection, deadline_ms);
	*connection = share_locked(current);
	return SA_AIS_OK;
}

SaAisErrorT connection_open(struct connection **connection, int64_t deadline_ms)
{
	int64_t frozen_ms = monotonic_ms() + FROZEN_AFTER_MS;
	int cancellation = defer_cancellation();

	lock_state();
	SaAisErrorT rc = open_locked(connection, deadline_ms != 0 && deadline_ms < frozen_ms ? deadline_ms : frozen_ms);
	unlock_state();
	pthread_setcancelstate(cancellation, NULL);
	return rc;
}

void connection_choose(struct call *call)
{
	lock_state();
	struct session *session = find_locked(call->handle);
	call->connection = share_locked(session != NULL ? session->connection : current);
	unlock_state();
	/* Without a connection, the handle is invalid. The server still decides which error takes precedence. */
	if (call->connection == NULL && connection_open(&call->connection, call->deadline_ms) != SA_AIS_OK)
		call_fail(call, SA_AIS_ERR_BAD_HANDLE);
}

struct connection *connection_share(struct connection *connection)
{
	lock_state();
	share_locked(connection);
	unlock_state();
	return connection;
}

bool connection_is_closed(const struct connection *connection)
{
	int cancellation = defer_cancellation();
	bool is_closed = is_hung_up(connection->fd);

	pthread_setcancelstate(cancellation, NULL);
	return is_closed;
}

void connection_release(struct connection *connection)
{
	lock_state();
	bool is_last = --connection->references == 0;
	if (is_last && current == connection)
		current = NULL;
	unlock_state();
	if (!is_last)
		return;

	int cancellation = defer_cancellation();
	shutdown(connection->fd, SHUT_RDWR);
	pthread_join(connection->reader, NULL);
	close_descriptors(connection);
	free(connection->partial.bytes);
	free(connection);
	pthread_setcancelstate(cancellation, NULL);
}

static void add_locked(struct waiter *waiter)
{
	init_condition(&waiter->changed);
	waiter->next = waiter->call->connection->waiters;
	waiter->call->connection->waiters = waiter;
}

/* Like the next function, returns false once the deadline has passed. */
static bool send_locked(struct waiter *waiter)
{
	struct connection *connection = waiter->call->connection;

	while (waiter->phase == QUEUED && connection->is_sending)
		if (!wait_for_condition(&waiter->changed, &state, waiter->call->deadline_ms))
			return false;
	waiter->phase = SENDING;
	connection->is_sending = true;
	unlock_state();
	bool is_sent = transport_send(connection->fd, waiter->call, &waiter->sent_bytes);
	lock_state();
	if (!is_sent)
		return false;
	waiter->phase = SENT;
	connection->is_sending = false;
	for (struct waiter *other = connection->waiters; other != NULL; other = other->next)
		if (other->phase == QUEUED)
			pthread_cond_signal(&other->changed);
	return true;
}

static bool exchange_locked(struct waiter *waiter)
{
	const struct call *call = waiter->call;
	int cancellation = defer_cancellation();
	bool is_in_time = waiter->phase == SENT || send_locked(waiter);

	if (is_in_time && awaits_reply(call) && !call->connection->is_reading)
		read_reply_locked(call);
	pthread_setcancelstate(cancellation, NULL);
	if (is_in_time && !call->is_posted)
		pthread_testcancel();
	while (is_in_time && awaits_reply(call))
		is_in_time = wait_for_condition(&waiter->changed, &state, call->deadline_ms);
	return is_in_time;
}

static void remove_and_unlock(void *argument)
{
	struct waiter *waiter = argument, **link = &waiter->call->connection->waiters;

	while (*link != waiter)
		link = &(*link)->next;
	*link = waiter->next;
	unlock_state();
	pthread_cond_destroy(&waiter->changed);
}

static void *finish_abandoned(void *argument)
{
	struct abandoned *abandoned = argument;

	lock_state();
	exchange_locked(&abandoned->waiter);
	remove_and_unlock(&abandoned->waiter);
	call_undo(&abandoned->call);
	call_end(&abandoned->call);
	free(abandoned);
	return NULL;
}

/* Moves a request to a new thread, because a partial frame must be completed and a late grant must be released. The
 * socket's buffer limits the number of such threads. */
static bool abandon_locked(const struct waiter *waiter)
{
	struct abandoned *abandoned = malloc(sizeof(*abandoned));
	struct call *call = waiter->call;
	pthread_t thread;

	if (abandoned == NULL || !start_thread(&thread, finish_abandoned, abandoned)) {
		free(abandoned);
		return false;
	}
	pthread_detach(thread);
	*abandoned = (struct abandoned){
		.waiter = { .call = &abandoned->call, .phase = waiter->phase, .sent_bytes = waiter->sent_bytes },
		.call = *call,
	};
	abandoned->call.deadline_ms = 0;
	share_locked(call->connection);
	add_locked(&abandoned->waiter);
	call->text = call->data = (struct buffer){ 0 };
	call->reply = (struct message){ 0 };
	call->is_abandoned = true;
	return true;
}

static void time_out_locked(struct waiter *waiter)
{
	if ((waiter->phase == QUEUED && !waiter->call->must_be_sent) || abandon_locked(waiter)) {
		call_fail(waiter->call, SA_AIS_ERR_TIMEOUT);
		return;
	}
	/* Without a thread, returning late is better than leaking a lock. */
	waiter->call->deadline_ms = 0;
	exchange_locked(waiter);
}

/* Distinguishes a slow call from a frozen server. A ping cannot overtake a request that is still being sent. */
static bool is_responsive_locked(struct waiter *waiter)
{
	struct call *call = waiter->call;
	int cancellation = defer_cancellation();
	bool is_responsive;

	call->deadline_ms = monotonic_ms() + FROZEN_AFTER_MS;
	if (waiter->phase == SENT) {
		unlock_state();
		is_responsive = call_ping(call);
		lock_state();
	} else {
		is_responsive = send_locked(waiter);
	}
	pthread_setcancelstate(cancellation, NULL);
	return is_responsive || call->reply.root != NULL;
}

static bool exchange_watched_locked(struct waiter *waiter)
{
	do {
		waiter->call->deadline_ms = monotonic_ms() + PING_AFTER_MS;
		if (exchange_locked(waiter))
			return true;
	} while (is_responsive_locked(waiter));
	return false;
}

void connection_exchange(struct call *call)
{
	struct waiter waiter = { .call = call };

	lock_state();
	add_locked(&waiter);
	pthread_cleanup_push(remove_and_unlock, &waiter);
	if (!(call->is_watched ? exchange_watched_locked(&waiter) : exchange_locked(&waiter)))
		time_out_locked(&waiter);
	pthread_cleanup_pop(true);
}

void session_add(struct session *session)
{
	lock_state();
	session->references = 1;
	session->next = sessions;
	sessions = session;
	unlock_state();
}

struct session *session_find(const struct service *service, uint64_t handle)
{
	lock_state();
	struct session *session = find_locked(handle);
	if (session != NULL && session->service == service)
		session->references++;
	else
		session = NULL;
	unlock_state();
	return session;
}

struct batch *session_take(struct session *session, const struct value **callback)
{
	int cancellation = defer_cancellation();

	lock_state();
	struct batch *batch = pushed_take(&session->pushed, callback);
	update_selection(session);
	unlock_state();
	pthread_setcancelstate(cancellation, NULL);
	return batch;
}

bool session_end(struct session *session)
{
	lock_state();
	bool is_first = !session->is_finalized;
	if (is_first) {
		session->is_finalized = true;
		session->references--;
		fencing_forget(session);
		renew_locked(session, 0);
		update_selection(session);
	}
	unlock_state();
	return is_first;
}

bool has_disconnected_holder(void)
{
	bool is_found = false;

	lock_state();
	for (struct session *session = sessions; session != NULL && !is_found; session = session->next)
		is_found = (session->locks > 0 || session->was_active) && !session->is_finalized &&
			   connection_is_closed(session->connection);
	unlock_state();
	return is_found;
}

bool has_disconnected_writes(void)
{
	bool is_found = false;

	lock_state();
	for (struct session *session = sessions; session != NULL && !is_found; session = session->next)
		is_found = session->pipelines_writes && !session->is_finalized && session->connection->is_lost;
	unlock_state();
	return is_found;
}

void session_release(struct session *session)
{
	struct session **link = &sessions;

	lock_state();
	bool is_last = --session->references == 0;
	if (is_last) {
		while (*link != session)
			link = &(*link)->next;
		*link = session->next;
	}
	unlock_state();
	if (!is_last)
		return;

	int cancellation = defer_cancellation();
	flag_close(&session->selection);
	pushed_clear(&session->pushed);
	connection_release(session->connection);
	free(session);
	pthread_setcancelstate(cancellation, NULL);
}

/* Handles belong to the parent, and a child that kept the socket open would keep a dead parent's locks. The extra
 * reference keeps the memory valid, in case the child returns from a callback. */
static void after_fork_in_child(void)
{
	for (struct session *session = sessions; session != NULL; session = session->next) {
		flag_close(&session->selection);
		session->is_finalized = true;
		session->references++;
	}
	if (current != NULL)
		close_descriptors(current);
	current = NULL;
	if (connecting_fd >= 0)
		close(connecting_fd);
	connecting_fd = -1;
	init_condition(&connected);
	unlock_state();
}

__attribute__((constructor)) static void set_up(void)
{
	init_condition(&connected);
	pthread_atfork(lock_state, unlock_state, after_fork_in_child);
}
