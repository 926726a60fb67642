#include "client.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "events.h"
#include "handshake.h"
#include "requests.h"
#include "system.h"

/* How long ipc_finalize waits for the daemon, which also cleans up once it sees the closed socket. */
#define FINALIZE_MS 2000

struct ipc_client {
	const struct ipc_service *service;
	uint32_t handle;
	pid_t creator;
	const void *_Atomic context;
	_Atomic bool is_finalized;
	/* An event could not be delivered, so no later one may be. */
	_Atomic bool has_gap;

	pthread_mutex_t request_lock;
	struct requests requests;
	/* What ipc_unlock restores. */
	int cancellation;

	/* Never held while waiting, or during a callback. */
	pthread_mutex_t event_lock;
	struct events events;

	/* The table has one reference, and so does each running function. Only a holder of table_lock adds one. */
	_Atomic unsigned references;
	struct ipc_client *next;

	max_align_t state[];
};

enum next { CONTINUE, WAIT, DONE };

struct dispatch {
	struct ipc_client *client;
	cs_dispatch_flags_t flags;
	struct ipc_message event;
	bool waits;
	cs_error_t rc;
};

static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static struct ipc_client *clients;
static uint32_t last_handle;

static void lock_table(void)
{
	pthread_mutex_lock(&table_lock);
}

static void unlock_table(void)
{
	pthread_mutex_unlock(&table_lock);
}

/* The link points to NULL if there is no such client. */
static struct ipc_client **find_locked(const struct ipc_service *service, uint64_t handle)
{
	struct ipc_client **link = &clients;

	while (*link != NULL && ((*link)->handle != handle || (*link)->service != service))
		link = &(*link)->next;
	return link;
}

static struct ipc_client *acquire(const struct ipc_service *service, uint64_t handle)
{
	lock_table();
	struct ipc_client *client = *find_locked(service, handle);
	if (client != NULL)
		client->references++;
	unlock_table();
	return client;
}

static void close_sockets(struct ipc_client *client)
{
	if (client->requests.fd < 0)
		return;

	int cancellation = defer_cancellation();
	close(client->requests.fd);
	close(client->events.fd);
	client->requests.fd = client->events.fd = -1;
	pthread_setcancelstate(cancellation, NULL);
}

static void release(struct ipc_client *client)
{
	if (--client->references > 0)
		return;
	close_sockets(client);
	if (client->service->destroy != NULL)
		client->service->destroy(client->state);
	pthread_mutex_destroy(&client->request_lock);
	pthread_mutex_destroy(&client->event_lock);
	free(client->events.bytes);
	free(client);
}

/* Wakes every thread that waits for a socket. The descriptors stay open, so that their numbers are not reused. */
static void disconnect(const struct ipc_client *client)
{
	shutdown(client->requests.fd, SHUT_RDWR);
	shutdown(client->events.fd, SHUT_RDWR);
}

static uint64_t add(struct ipc_client *client)
{
	lock_table();
	do
		last_handle++;
	while (last_handle == 0 || *find_locked(client->service, last_handle) != NULL);

	uint64_t handle = client->handle = last_handle;
	client->references = 1;
	client->next = clients;
	clients = client;
	unlock_table();
	return handle;
}

cs_error_t ipc_initialize(const struct ipc_service *service, const void *state, uint64_t *handle)
{
	if (handle == NULL)
		return CS_ERR_INVALID_PARAM;

	struct ipc_client *client = calloc(1, sizeof(*client) + service->state_size);
	if (client == NULL)
		return CS_ERR_NO_MEMORY;

	int cancellation = defer_cancellation();
	cs_error_t rc = ipc_connect(service->name, &client->requests.fd, &client->events.fd);
	pthread_setcancelstate(cancellation, NULL);
	if (rc != CS_OK) {
		free(client);
		return rc;
	}
	client->service = service;
	client->creator = getpid();
	pthread_mutex_init(&client->request_lock, NULL);
	pthread_mutex_init(&client->event_lock, NULL);
	if (state != NULL)
		memcpy(client->state, state, service->state_size);
	*handle = add(client);
	return CS_OK;
}

static void send_finalize(struct ipc_client *client)
{
	int64_t deadline_ms = monotonic_ms() + FINALIZE_MS;
	uint8_t request[IPC_REQUEST_HEADER_BYTES];
	struct ipc_message response;

	/* macOS has no pthread_mutex_timedlock. */
	while (pthread_mutex_trylock(&client->request_lock) != 0) {
		if (monotonic_ms() >= deadline_ms)
			return;
		poll(NULL, 0, 1);
	}
	requests_exchange(&client->requests, IPC_REQUEST(client->service->finalize_id, request), &response, deadline_ms);
	free(response.bytes);
	pthread_mutex_unlock(&client->request_lock);
}

cs_error_t ipc_finalize(const struct ipc_service *service, uint64_t handle)
{
	lock_table();
	struct ipc_client **link = find_locked(service, handle), *client = *link;
	bool is_in_use = client != NULL && client->references > 1;
	if (client != NULL)
		*link = client->next;
	unlock_table();
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;

	int cancellation = defer_cancellation();
	client->is_finalized = true;
	if (service->finalize_id != 0 && client->creator == getpid())
		send_finalize(client);
	/* Closing alone leaves the connections to a process that shares them since a fork. */
	if (is_in_use)
		disconnect(client);
	release(client);
	pthread_setcancelstate(cancellation, NULL);
	return CS_OK;
}

cs_error_t ipc_fd_get(const struct ipc_service *service, uint64_t handle, int *fd)
{
	if (fd == NULL)
		return CS_ERR_INVALID_PARAM;

	struct ipc_client *client = acquire(service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;
	*fd = client->events.fd;
	release(client);
	return CS_OK;
}

cs_error_t ipc_context_get(const struct ipc_service *service, uint64_t handle, void **context)
{
	if (context == NULL)
		return CS_ERR_INVALID_PARAM;

	struct ipc_client *client = acquire(service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;
	*context = (void *)client->context;
	release(client);
	return CS_OK;
}

cs_error_t ipc_context_set(const struct ipc_service *service, uint64_t handle, const void *context)
{
	struct ipc_client *client = acquire(service, handle);

	if (client == NULL)
		return CS_ERR_BAD_HANDLE;
	client->context = context;
	release(client);
	return CS_OK;
}

struct ipc_client *ipc_lock(const struct ipc_service *service, uint64_t handle)
{
	struct ipc_client *client = acquire(service, handle);

	if (client == NULL)
		return NULL;
	pthread_mutex_lock(&client->request_lock);
	client->cancellation = defer_cancellation();
	if (!client->is_finalized)
		return client;
	ipc_unlock(client);
	return NULL;
}

void ipc_unlock(struct ipc_client *client)
{
	int cancellation = client->cancellation;

	if (client->requests.is_lost)
		disconnect(client);
	pthread_mutex_unlock(&client->request_lock);
	release(client);
	pthread_setcancelstate(cancellation, NULL);
}

void *ipc_state(struct ipc_client *client)
{
	return client->state;
}

bool ipc_is_lost(struct ipc_client *client)
{
	return client->requests.is_lost;
}

bool ipc_is_congested(struct ipc_client *client)
{
	return requests_is_congested(&client->requests);
}

cs_error_t ipc_post(struct ipc_client *client, const struct ipc_request *request)
{
	return requests_post(&client->requests, request);
}

cs_error_t ipc_exchange(struct ipc_client *client, const struct ipc_request *request, struct ipc_message *response)
{
	return requests_exchange(&client->requests, request, response, 0);
}

cs_error_t ipc_call_locked(struct ipc_client *client, const struct ipc_request *request, uint8_t *response, size_t size)
{
	struct ipc_message message;
	cs_error_t rc = ipc_exchange(client, request, &message);

	if (rc == CS_OK && message.size < size) {
		client->requests.is_lost = true;
		rc = CS_ERR_LIBRARY;
	}
	if (rc == CS_OK && size > 0)
		memcpy(response, message.bytes, size);
	free(message.bytes);
	return rc;
}

cs_error_t ipc_call(const struct ipc_service *service, uint64_t handle, const struct ipc_request *request,
		    uint8_t *response, size_t size)
{
	struct ipc_client *client = ipc_lock(service, handle);

	if (client == NULL)
		return CS_ERR_BAD_HANDLE;

	cs_error_t rc = ipc_call_locked(client, request, response, size);
	ipc_unlock(client);
	return rc;
}

static cs_error_t stop_on_error(struct ipc_client *client, cs_error_t rc)
{
	if (rc != CS_OK && rc != CS_ERR_TRY_AGAIN) {
		client->has_gap = true;
		disconnect(client);
	}
	return rc;
}

static cs_error_t take_event(struct ipc_client *client, struct ipc_message *event)
{
	int cancellation = defer_cancellation();

	pthread_mutex_lock(&client->event_lock);
	cs_error_t rc = client->has_gap ? CS_ERR_LIBRARY : events_take(&client->events, event);
	if (rc == CS_OK && client->service->prepare != NULL)
		rc = client->service->prepare(client->state, event);
	stop_on_error(client, rc);
	pthread_mutex_unlock(&client->event_lock);
	pthread_setcancelstate(cancellation, NULL);
	return rc;
}

/* Delivers at most one event. With DONE, the dispatch has its result. */
static enum next step(struct dispatch *dispatch)
{
	struct ipc_client *client = dispatch->client;
	bool repeats = dispatch->flags == CS_DISPATCH_ALL || dispatch->flags == CS_DISPATCH_BLOCKING;
	cs_error_t rc = client->is_finalized ? CS_OK : take_event(client, &dispatch->event);

	dispatch->rc = CS_OK;
	if (client->is_finalized)
		return DONE;
	if (rc == CS_ERR_TRY_AGAIN && dispatch->flags != CS_DISPATCH_ONE_NONBLOCKING)
		return dispatch->waits ? WAIT : DONE;
	dispatch->rc = rc;
	if (rc != CS_OK)
		return DONE;
	dispatch->rc = stop_on_error(client, client->service->deliver(client->handle, client->state, &dispatch->event));
	free(dispatch->event.bytes);
	dispatch->event.bytes = NULL;
	/* CS_DISPATCH_ONE looks further for a callback, but must not block a program that has polled. */
	dispatch->waits = dispatch->flags == CS_DISPATCH_BLOCKING;
	return dispatch->rc == IPC_NO_CALLBACK || (dispatch->rc == CS_OK && repeats) ? CONTINUE : DONE;
}

static void end_dispatch(void *argument)
{
	struct dispatch *dispatch = argument;

	free(dispatch->event.bytes);
	release(dispatch->client);
}

cs_error_t ipc_dispatch(const struct ipc_service *service, uint64_t handle, cs_dispatch_flags_t flags)
{
	if (flags < CS_DISPATCH_ONE || flags > CS_DISPATCH_ONE_NONBLOCKING)
		return CS_ERR_INVALID_PARAM;

	struct dispatch dispatch = { .client = acquire(service, handle), .flags = flags };
	if (dispatch.client == NULL)
		return CS_ERR_BAD_HANDLE;
	dispatch.waits = flags == CS_DISPATCH_ONE || flags == CS_DISPATCH_BLOCKING;
	pthread_cleanup_push(end_dispatch, &dispatch);
	/* A cancellation in a deeper frame would cause a false report of ASan. */
	for (enum next next; (next = step(&dispatch)) != DONE; pthread_testcancel())
		if (next == WAIT)
			poll(&(struct pollfd){ .fd = dispatch.client->events.fd, .events = POLLIN }, 1, -1);
	pthread_cleanup_pop(true);
	return dispatch.rc;
}

uint32_t *ipc_words(struct ipc_message *event, size_t offset, uint64_t count)
{
	if (offset + count * sizeof(uint32_t) > event->size)
		return NULL;

	uint32_t *words = (uint32_t *)(event->bytes + offset);
	for (size_t i = 0; i < count; i++)
		words[i] = read_u32((uint8_t *)&words[i]);
	return words;
}

/* A handle that is in use stays with the parent, whose threads may hold its locks. Its memory is kept, in case the
 * child returns from a callback. */
static void after_fork_in_child(void)
{
	for (struct ipc_client **link = &clients, *client; (client = *link) != NULL;) {
		if (client->references == 1) {
			link = &client->next;
			continue;
		}
		*link = client->next;
		client->is_finalized = true;
		close_sockets(client);
	}
	unlock_table();
}

__attribute__((constructor)) static void set_up(void)
{
	pthread_atfork(lock_table, unlock_table, after_fork_in_child);
}
