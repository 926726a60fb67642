/* Multicasts to a process group: whole messages, fragments of large ones, and the zero-copy calls, which copy. */
#include <poll.h>
#include <stdlib.h>

#include "cpg-state.h"
#include "system.h"

/* The limit of the distribution's libcpg, whose receivers have no room for more. */
#define ATOMIC_BYTES_MAX (IPC_MESSAGE_BYTES_MAX - 1024)
/* How long a large message is retried while the ring is busy or the group changes. */
#define FRAGMENT_RETRIES_MS 1000

enum { MCAST_GUARANTEE = 24, MCAST_SIZE = 32, MCAST_BYTES = 40 };
enum { FRAGMENT_SIZE = 40, FRAGMENT_TYPE = 48, FRAGMENT_BYTES = 56 };

struct multicast {
	cpg_guarantee_t guarantee;
	const struct iovec *parts;
	size_t part_count;
	size_t size;
};

static cs_error_t send_whole(struct ipc_client *client, const struct multicast *message)
{
	uint8_t head[MCAST_BYTES] = { 0 };
	struct ipc_request request = { REQUEST_MCAST, head, sizeof(head), message->parts, message->part_count };

	write_u32(head + MCAST_GUARANTEE, message->guarantee);
	write_u32(head + MCAST_SIZE, message->size);
	return ipc_post(client, &request);
}

static cs_error_t send_fragment(struct ipc_client *client, const struct multicast *message, size_t offset,
				struct iovec data)
{
	uint8_t head[FRAGMENT_BYTES] = { 0 };
	struct ipc_request request = { REQUEST_FRAGMENT, head, sizeof(head), &data, 1 };
	bool is_last = offset + data.iov_len == message->size;
	int64_t deadline_ms = monotonic_ms() + FRAGMENT_RETRIES_MS;
	cs_error_t rc;

	write_u32(head + MCAST_GUARANTEE, message->guarantee);
	write_u32(head + MCAST_SIZE, message->size);
	write_u32(head + FRAGMENT_SIZE, data.iov_len);
	write_u32(head + FRAGMENT_TYPE, offset == 0 ? FRAGMENT_FIRST : is_last ? FRAGMENT_LAST : FRAGMENT_CONTINUED);
	while ((rc = ipc_call_locked(client, &request, NULL, 0)) == CS_ERR_TRY_AGAIN && monotonic_ms() < deadline_ms)
		poll(NULL, 0, RETRY_MS);
	return rc;
}

static cs_error_t send_fragments(struct ipc_client *client, const struct multicast *message)
{
	cs_error_t rc = ipc_is_congested(client) ? CS_ERR_TRY_AGAIN : CS_OK;
	size_t offset = 0;

	for (size_t i = 0; i < message->part_count; i++) {
		for (struct iovec rest = message->parts[i]; rest.iov_len > 0 && rc == CS_OK;) {
			size_t size = rest.iov_len < ATOMIC_BYTES_MAX ? rest.iov_len : ATOMIC_BYTES_MAX;

			rc = send_fragment(client, message, offset, (struct iovec){ rest.iov_base, size });
			rest = (struct iovec){ (char *)rest.iov_base + size, rest.iov_len - size };
			offset += size;
		}
	}
	return rc;
}

/* A change of the group interrupts the message. Receivers discard its fragments when it starts again. */
static cs_error_t send_large(struct ipc_client *client, const struct multicast *message)
{
	int64_t deadline_ms = monotonic_ms() + FRAGMENT_RETRIES_MS;
	cs_error_t rc;

	while ((rc = send_fragments(client, message)) == CS_ERR_INTERRUPT)
		if (monotonic_ms() >= deadline_ms)
			return CS_ERR_TRY_AGAIN;
	if (rc == CS_ERR_TOO_BIG)
		hint("the ring uses the protocol of 1.4 (totem.wire), which cannot fragment CPG messages");
	return rc;
}

static bool are_valid(const struct iovec *parts, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (parts == NULL || (parts[i].iov_base == NULL && parts[i].iov_len > 0))
			return false;
	return true;
}

cs_error_t cpg_mcast_joined(cpg_handle_t handle, cpg_guarantee_t guarantee, const struct iovec *parts,
			    unsigned int part_count)
{
	struct multicast message = { guarantee, parts, part_count, 0 };

	if ((unsigned)guarantee > CPG_TYPE_SAFE || !are_valid(parts, part_count))
		return CS_ERR_INVALID_PARAM;
	if (!ipc_add_sizes(parts, part_count, UINT32_MAX, &message.size))
		return CS_ERR_TOO_BIG;

	struct ipc_client *client = ipc_lock(&cpg_service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;

	/* The daemon would drop the message of a non-member without a response. */
	cs_error_t rc = CS_ERR_NOT_EXIST;
	if (((struct cpg_state *)ipc_state(client))->is_joined)
		rc = message.size <= ATOMIC_BYTES_MAX ? send_whole(client, &message) : send_large(client, &message);
	ipc_unlock(client);
	return rc;
}

cs_error_t cpg_flow_control_state_get(cpg_handle_t handle, cpg_flow_control_state_t *state)
{
	if (state == NULL)
		return CS_ERR_INVALID_PARAM;

	struct ipc_client *client = ipc_lock(&cpg_service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;
	*state = ipc_is_congested(client) ? CPG_FLOW_CONTROL_ENABLED : CPG_FLOW_CONTROL_DISABLED;

	cs_error_t rc = ipc_is_lost(client) ? CS_ERR_LIBRARY : CS_OK;
	ipc_unlock(client);
	return rc;
}

static cs_error_t check_arguments(cpg_handle_t handle, const void *pointer)
{
	return pointer == NULL ? CS_ERR_INVALID_PARAM : ipc_fd_get(&cpg_service, handle, &(int){ 0 });
}

cs_error_t cpg_max_atomic_msgsize_get(cpg_handle_t handle, uint32_t *size)
{
	cs_error_t rc = check_arguments(handle, size);

	if (rc == CS_OK)
		*size = ATOMIC_BYTES_MAX;
	return rc;
}

cs_error_t cpg_zcb_alloc(cpg_handle_t handle, size_t size, void **buffer)
{
	cs_error_t rc = check_arguments(handle, buffer);

	if (rc != CS_OK)
		return rc;
	*buffer = calloc(1, size > 0 ? size : 1);
	return *buffer != NULL ? CS_OK : CS_ERR_NO_MEMORY;
}

cs_error_t cpg_zcb_free(cpg_handle_t handle, void *buffer)
{
	cs_error_t rc = check_arguments(handle, buffer);

	if (rc == CS_OK)
		free(buffer);
	return rc;
}

cs_error_t cpg_zcb_mcast_joined(cpg_handle_t handle, cpg_guarantee_t guarantee, void *buffer, size_t size)
{
	return cpg_mcast_joined(handle, guarantee, &(struct iovec){ buffer, size }, 1);
}
