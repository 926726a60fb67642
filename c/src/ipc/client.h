/* A client of one service on the daemon's stream socket (spec/stream-socket.md): handles, calls and dispatch.
 * It knows only the headers of messages. All functions are thread-safe, start no thread and raise no signal. A child of
 * fork inherits the idle handles; only one process may use each, and the other may finalize it. */
#ifndef IPC_CLIENT_H
#define IPC_CLIENT_H

#include <corosync/corotypes.h>
#include <stdbool.h>
#include <sys/uio.h>

#include "bytes.h"

/* Offsets in the headers. Only responses and events have an error code. */
enum { IPC_ID = 0, IPC_SIZE = 8, IPC_ERROR = 16, IPC_REQUEST_HEADER_BYTES = 16, IPC_RESPONSE_HEADER_BYTES = 24 };

#define IPC_MESSAGE_BYTES_MAX (1 << 20)
/* What `deliver` returns for an event that the interface has no callback for. */
#define IPC_NO_CALLBACK CS_ERR_TRY_AGAIN

/* A response or an event, with its header. Check `size` before reading beyond that. */
struct ipc_message {
	/* From malloc. */
	uint8_t *bytes;
	size_t size;
};

struct ipc_request {
	uint32_t id;
	/* Starts with room for the header, which is filled in when the request is sent. */
	uint8_t *bytes;
	size_t size;
	/* Optional data that follows. */
	const struct iovec *parts;
	size_t part_count;
};

/* For an array: ipc_call(&service, handle, IPC_REQUEST(JOIN, request), NULL, 0). */
#define IPC_REQUEST(number, array) (&(struct ipc_request){ .id = number, .bytes = array, .size = sizeof(array) })

struct ipc_service {
	const char *name;
	/* The size of the library's own state for each handle, such as its callbacks. */
	size_t state_size;
	/* Runs the callback for an event, with no lock held. An error disconnects the handle, so that no
	 * event is skipped; return CS_ERR_LIBRARY for a malformed one. */
	cs_error_t (*deliver)(uint64_t handle, void *state, struct ipc_message *event);
	/* Optional. Runs before `deliver`, in order even if several threads dispatch. May replace the event. */
	cs_error_t (*prepare)(void *state, struct ipc_message *event);
	/* Optional. Frees what the state refers to, once the handle is finalized and no thread uses it. */
	void (*destroy)(void *state);
	/* Unless 0, a request that ipc_finalize sends in the process that created the handle. */
	uint32_t finalize_id;
};

/* Connects, and copies `state` unless it is NULL. Handles are below 2^32. These six check their arguments. */
cs_error_t ipc_initialize(const struct ipc_service *service, const void *state, uint64_t *handle);
/* May be called from a callback, or while other threads wait in calls or in ipc_dispatch. */
cs_error_t ipc_finalize(const struct ipc_service *service, uint64_t handle);
cs_error_t ipc_dispatch(const struct ipc_service *service, uint64_t handle, cs_dispatch_flags_t flags);
cs_error_t ipc_fd_get(const struct ipc_service *service, uint64_t handle, int *fd);
cs_error_t ipc_context_get(const struct ipc_service *service, uint64_t handle, void **context);
cs_error_t ipc_context_set(const struct ipc_service *service, uint64_t handle, const void *context);

/* Returns the error code of the response. With CS_OK, copies its first `size` bytes, including the header; a shorter
 * response is CS_ERR_LIBRARY. */
cs_error_t ipc_call(const struct ipc_service *service, uint64_t handle, const struct ipc_request *request,
		    uint8_t *response, size_t size);

/* For several requests in a row, responses of variable size, or state that changes. */
struct ipc_client;

/* Waits for the calls of other threads, and defers cancellation until ipc_unlock. Returns NULL for a bad handle. */
struct ipc_client *ipc_lock(const struct ipc_service *service, uint64_t handle);
void ipc_unlock(struct ipc_client *client);
void *ipc_state(struct ipc_client *client);
/* Returns the error code of the response. With CS_OK, the caller frees response->bytes; otherwise that is NULL. */
cs_error_t ipc_exchange(struct ipc_client *client, const struct ipc_request *request, struct ipc_message *response);
cs_error_t ipc_call_locked(struct ipc_client *client, const struct ipc_request *request, uint8_t *response,
			   size_t size);
/* Sends a request that has no response. With CS_ERR_TRY_AGAIN, nothing was sent. */
cs_error_t ipc_post(struct ipc_client *client, const struct ipc_request *request);
/* True while ipc_post is expected to return CS_ERR_TRY_AGAIN. */
bool ipc_is_congested(struct ipc_client *client);
bool ipc_is_lost(struct ipc_client *client);

/* Adds the sizes of the parts to `size`. Returns false if the sum exceeds the limit. */
bool ipc_add_sizes(const struct iovec *parts, size_t count, size_t limit, size_t *size);
/* Converts an aligned array of u32 in an event to this host's byte order. Returns NULL if the event is too short. */
uint32_t *ipc_words(struct ipc_message *event, size_t offset, uint64_t count);

#endif
