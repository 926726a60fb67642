/* libvotequorum. The messages, in spec/services.md, section 4, number flags and states as corosync 3 does. */
#include <corosync/votequorum.h>

#include "client.h"

enum { REQUEST_INFO = 0, REQUEST_EXPECTED = 1, REQUEST_VOTES = 2, REQUEST_TRACK_START = 3, REQUEST_TRACK_STOP = 4 };
enum { EVENT_QUORUM = 3, EVENT_EXPECTED = 4, EVENT_NODE_LIST = 5 };
enum { WIRE_TWO_NODE = 1, WIRE_QUORATE = 2 };
enum { WIRE_MEMBER = 1 };

enum { VALUE = 16, VOTES_NODE = 20, VALUE_BYTES = 24, TRACK_CONTEXT = 16, TRACK_FLAGS = 24, TRACK_BYTES = 32 };
enum { INFO_NODE = 24, INFO_VOTES = 32, INFO_EXPECTED = 36, INFO_HIGHEST = 40, INFO_TOTAL = 44, INFO_QUORUM = 48 };
enum { INFO_FLAGS = 52, INFO_BYTES = 56 };
enum { QUORUM_QUORATE = 24, QUORUM_CONTEXT = 32, QUORUM_COUNT = 40, QUORUM_NODES = 48 };
enum { EXPECTED_CONTEXT = 24, EXPECTED_VOTES = 32, EXPECTED_BYTES = 40 };

static cs_error_t deliver_quorum(uint64_t handle, votequorum_notification_fn_t callback, struct ipc_message *event)
{
	const uint8_t *bytes = event->bytes;

	if (event->size < QUORUM_NODES)
		return CS_ERR_LIBRARY;

	uint32_t count = read_u32(bytes + QUORUM_COUNT);
	votequorum_node_t *nodes = (votequorum_node_t *)ipc_words(event, QUORUM_NODES, 2 * (uint64_t)count);
	if (nodes == NULL)
		return CS_ERR_LIBRARY;
	/* A quorum device comes last, and has no state. */
	if (count > 0 && nodes[count - 1].nodeid == 0)
		count--;
	for (uint32_t i = 0; i < count; i++)
		nodes[i].state += NODESTATE_MEMBER - WIRE_MEMBER;
	if (callback != NULL)
		callback(handle, read_u64(bytes + QUORUM_CONTEXT), read_u32(bytes + QUORUM_QUORATE), count, nodes);
	return CS_OK;
}

static cs_error_t deliver_expected(uint64_t handle, votequorum_expectedvotes_notification_fn_t callback,
				   const struct ipc_message *event)
{
	if (event->size < EXPECTED_BYTES)
		return CS_ERR_LIBRARY;
	if (callback != NULL)
		callback(handle, read_u64(event->bytes + EXPECTED_CONTEXT), read_u32(event->bytes + EXPECTED_VOTES));
	return CS_OK;
}

static cs_error_t deliver(uint64_t handle, void *state, struct ipc_message *event)
{
	const votequorum_callbacks_t *callbacks = state;

	switch (read_u32(event->bytes + IPC_ID)) {
	case EVENT_QUORUM:
		return deliver_quorum(handle, callbacks->votequorum_notify_fn, event);
	case EVENT_EXPECTED:
		return deliver_expected(handle, callbacks->votequorum_expectedvotes_notify_fn, event);
	case EVENT_NODE_LIST:
		return IPC_NO_CALLBACK;
	default:
		return CS_ERR_LIBRARY;
	}
}

static const struct ipc_service votequorum_service = {
	.name = "votequorum",
	.state_size = sizeof(votequorum_callbacks_t),
	.deliver = deliver,
};

cs_error_t votequorum_initialize(votequorum_handle_t *handle, votequorum_callbacks_t *callbacks)
{
	return ipc_initialize(&votequorum_service, callbacks, handle);
}

cs_error_t votequorum_finalize(votequorum_handle_t handle)
{
	return ipc_finalize(&votequorum_service, handle);
}

cs_error_t votequorum_fd_get(votequorum_handle_t handle, int *fd)
{
	return ipc_fd_get(&votequorum_service, handle, fd);
}

cs_error_t votequorum_dispatch(votequorum_handle_t handle, cs_dispatch_flags_t flags)
{
	return ipc_dispatch(&votequorum_service, handle, flags);
}

cs_error_t votequorum_context_get(votequorum_handle_t handle, void **context)
{
	return ipc_context_get(&votequorum_service, handle, context);
}

cs_error_t votequorum_context_set(votequorum_handle_t handle, void *context)
{
	return ipc_context_set(&votequorum_service, handle, context);
}

cs_error_t votequorum_getinfo(votequorum_handle_t handle, unsigned int nodeid, struct votequorum_info *info)
{
	uint8_t request[VALUE_BYTES] = { 0 }, response[INFO_BYTES];

	if (info == NULL)
		return CS_ERR_INVALID_PARAM;
	write_u32(request + VALUE, nodeid);

	cs_error_t rc = ipc_call(&votequorum_service, handle, IPC_REQUEST(REQUEST_INFO, request), response, INFO_BYTES);
	if (rc != CS_OK)
		return rc;

	uint32_t flags = read_u32(response + INFO_FLAGS);
	*info = (struct votequorum_info){
		.node_id = read_u32(response + INFO_NODE),
		.node_votes = read_u32(response + INFO_VOTES),
		.node_expected_votes = read_u32(response + INFO_EXPECTED),
		.highest_expected = read_u32(response + INFO_HIGHEST),
		.total_votes = read_u32(response + INFO_TOTAL),
		.quorum = read_u32(response + INFO_QUORUM),
		.flags = (flags & WIRE_TWO_NODE ? VOTEQUORUM_INFO_FLAG_TWONODE : 0) |
			 (flags & WIRE_QUORATE ? VOTEQUORUM_INFO_FLAG_QUORATE : 0),
	};
	return CS_OK;
}

cs_error_t votequorum_setexpected(votequorum_handle_t handle, unsigned int expected_votes)
{
	uint8_t request[VALUE_BYTES] = { 0 };

	write_u32(request + VALUE, expected_votes);
	return ipc_call(&votequorum_service, handle, IPC_REQUEST(REQUEST_EXPECTED, request), NULL, 0);
}

cs_error_t votequorum_setvotes(votequorum_handle_t handle, unsigned int nodeid, unsigned int votes)
{
	uint8_t request[VALUE_BYTES] = { 0 };
	struct votequorum_info info;
	/* In this request, the daemon would take VOTEQUORUM_NODEID_US for the quorum device. */
	cs_error_t rc = votequorum_getinfo(handle, nodeid, &info);

	if (rc != CS_OK)
		return rc;
	write_u32(request + VALUE, votes);
	write_u32(request + VOTES_NODE, info.node_id);
	return ipc_call(&votequorum_service, handle, IPC_REQUEST(REQUEST_VOTES, request), NULL, 0);
}

cs_error_t votequorum_trackstart(votequorum_handle_t handle, uint64_t context, unsigned int flags)
{
	uint8_t request[TRACK_BYTES] = { 0 };

	write_u64(request + TRACK_CONTEXT, context);
	write_u32(request + TRACK_FLAGS, flags);
	return ipc_call(&votequorum_service, handle, IPC_REQUEST(REQUEST_TRACK_START, request), NULL, 0);
}

cs_error_t votequorum_trackstop(votequorum_handle_t handle)
{
	uint8_t request[IPC_REQUEST_HEADER_BYTES];

	return ipc_call(&votequorum_service, handle, IPC_REQUEST(REQUEST_TRACK_STOP, request), NULL, 0);
}
