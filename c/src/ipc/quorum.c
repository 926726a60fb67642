/* libquorum. The messages are in spec/services.md, section 3. */
#include <corosync/quorum.h>

#include "client.h"

enum { REQUEST_QUORATE = 0, REQUEST_TRACK_START = 1, REQUEST_TRACK_STOP = 2, EVENT_QUORUM = 3 };
enum { TRACK_FLAGS = 16, TRACK_BYTES = 24 };
enum { QUORATE = 24, QUORATE_BYTES = 32, EVENT_SEQ = 32, EVENT_COUNT = 40, EVENT_NODES = 44 };

static cs_error_t deliver(uint64_t handle, void *state, struct ipc_message *event)
{
	quorum_notification_fn_t callback = ((quorum_callbacks_t *)state)->quorum_notify_fn;

	if (read_u32(event->bytes + IPC_ID) != EVENT_QUORUM || event->size < EVENT_NODES)
		return CS_ERR_LIBRARY;

	uint32_t count = read_u32(event->bytes + EVENT_COUNT), *nodes = ipc_words(event, EVENT_NODES, count);
	if (nodes == NULL)
		return CS_ERR_LIBRARY;
	if (callback != NULL)
		callback(handle, read_u32(event->bytes + QUORATE), read_u64(event->bytes + EVENT_SEQ), count, nodes);
	return CS_OK;
}

static const struct ipc_service quorum_service = {
	.name = "quorum",
	.state_size = sizeof(quorum_callbacks_t),
	.deliver = deliver,
};

cs_error_t quorum_initialize(quorum_handle_t *handle, quorum_callbacks_t *callbacks)
{
	return ipc_initialize(&quorum_service, callbacks, handle);
}

cs_error_t quorum_finalize(quorum_handle_t handle)
{
	return ipc_finalize(&quorum_service, handle);
}

cs_error_t quorum_fd_get(quorum_handle_t handle, int *fd)
{
	return ipc_fd_get(&quorum_service, handle, fd);
}

cs_error_t quorum_dispatch(quorum_handle_t handle, cs_dispatch_flags_t flags)
{
	return ipc_dispatch(&quorum_service, handle, flags);
}

cs_error_t quorum_context_get(quorum_handle_t handle, const void **context)
{
	return ipc_context_get(&quorum_service, handle, (void **)context);
}

cs_error_t quorum_context_set(quorum_handle_t handle, const void *context)
{
	return ipc_context_set(&quorum_service, handle, context);
}

cs_error_t quorum_getquorate(quorum_handle_t handle, int *quorate)
{
	uint8_t request[IPC_REQUEST_HEADER_BYTES], response[QUORATE_BYTES];

	if (quorate == NULL)
		return CS_ERR_INVALID_PARAM;

	cs_error_t rc = ipc_call(&quorum_service, handle, IPC_REQUEST(REQUEST_QUORATE, request), response, QUORATE_BYTES);
	*quorate = rc == CS_OK && read_u32(response + QUORATE) != 0;
	return rc;
}

cs_error_t quorum_trackstart(quorum_handle_t handle, unsigned int flags)
{
	uint8_t request[TRACK_BYTES] = { 0 };

	write_u32(request + TRACK_FLAGS, flags);
	return ipc_call(&quorum_service, handle, IPC_REQUEST(REQUEST_TRACK_START, request), NULL, 0);
}

cs_error_t quorum_trackstop(quorum_handle_t handle)
{
	uint8_t request[IPC_REQUEST_HEADER_BYTES];

	return ipc_call(&quorum_service, handle, IPC_REQUEST(REQUEST_TRACK_STOP, request), NULL, 0);
}
