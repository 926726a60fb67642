/* libcfg. The messages are in spec/services.md, section 6. */
#include <corosync/cfg.h>

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "client.h"

enum { REQUEST_RINGS = 0, REQUEST_KILL = 2, REQUEST_SHUTDOWN = 3, REQUEST_REPLY = 4, REQUEST_ADDRESSES = 5 };
enum { REQUEST_LOCAL = 6, REQUEST_RELOAD = 7, REQUEST_REOPEN = 8, REQUEST_STATUS = 9 };
enum { REQUEST_TRACK_START = 10, REQUEST_TRACK_STOP = 11, EVENT_SHUTDOWN = 10 };
/* The address families of Linux, on every system. */
enum { WIRE_INET = 2, WIRE_INET6 = 10 };

enum { VALUE = 16, VALUE_BYTES = 24, RESULT = 24, RESULT_BYTES = 32 };
enum { KILL_REASON_SIZE = 24, KILL_REASON = 26, KILL_BYTES = 288 };
enum { ADDRESS_FAMILY = 24, ADDRESS_COUNT = 28, ADDRESSES = 32, ADDRESS_BYTES = 16 };
enum { RING_COUNT = 24, RING_NAMES = 32, RING_STATUSES = 2080, RINGS_BYTES = 10272 };
enum { RINGS_MAX = 16, RING_NAME_BYTES = 128, RING_STATUS_BYTES = 512 };
enum { STATUS_VERSION = 24, STATUS_REQUEST_BYTES = 32 };
enum { STATUS_NODE = 28, STATUS_REACHABLE = 32, STATUS_REMOTE = 33, STATUS_EXTERNAL = 34, STATUS_ONWIRE_MIN = 35 };
enum { STATUS_ONWIRE_MAX = 36, STATUS_ONWIRE = 37, STATUS_LINKS = 40, STATUS_BYTES = 4200 };
enum { LINK_ENABLED = 0, LINK_CONNECTED = 1, LINK_DYNAMIC = 2, LINK_MTU = 4, LINK_SOURCE = 8, LINK_DESTINATION = 264 };
enum { LINK_BYTES = 520 };

static cs_error_t deliver(uint64_t handle, void *state, struct ipc_message *event)
{
	corosync_cfg_shutdown_callback_t callback = ((corosync_cfg_callbacks_t *)state)->corosync_cfg_shutdown_callback;

	if (read_u32(event->bytes + IPC_ID) != EVENT_SHUTDOWN || event->size < RESULT_BYTES)
		return CS_ERR_LIBRARY;
	if (callback != NULL)
		callback(handle, read_u32(event->bytes + RESULT));
	return CS_OK;
}

static const struct ipc_service cfg_service = {
	.name = "cfg",
	.state_size = sizeof(corosync_cfg_callbacks_t),
	.deliver = deliver,
};

static cs_error_t call(uint64_t handle, uint32_t id, uint8_t *response, size_t size)
{
	uint8_t request[IPC_REQUEST_HEADER_BYTES];

	return ipc_call(&cfg_service, handle, IPC_REQUEST(id, request), response, size);
}

static cs_error_t call_with_value(uint64_t handle, uint32_t id, uint32_t value)
{
	uint8_t request[VALUE_BYTES] = { 0 };

	write_u32(request + VALUE, value);
	return ipc_call(&cfg_service, handle, IPC_REQUEST(id, request), NULL, 0);
}

cs_error_t corosync_cfg_initialize(corosync_cfg_handle_t *handle, const corosync_cfg_callbacks_t *callbacks)
{
	return ipc_initialize(&cfg_service, callbacks, handle);
}

cs_error_t corosync_cfg_finalize(corosync_cfg_handle_t handle)
{
	return ipc_finalize(&cfg_service, handle);
}

cs_error_t corosync_cfg_fd_get(corosync_cfg_handle_t handle, int32_t *fd)
{
	return ipc_fd_get(&cfg_service, handle, fd);
}

cs_error_t corosync_cfg_dispatch(corosync_cfg_handle_t handle, cs_dispatch_flags_t flags)
{
	return ipc_dispatch(&cfg_service, handle, flags);
}

cs_error_t corosync_cfg_local_get(corosync_cfg_handle_t handle, unsigned int *nodeid)
{
	uint8_t response[RESULT_BYTES];

	if (nodeid == NULL)
		return CS_ERR_INVALID_PARAM;

	cs_error_t rc = call(handle, REQUEST_LOCAL, response, sizeof(response));
	if (rc == CS_OK)
		*nodeid = read_u32(response + RESULT);
	return rc;
}

static void read_address(corosync_cfg_node_address_t *address, uint32_t family, const uint8_t *bytes)
{
	struct sockaddr_in v4 = { .sin_family = AF_INET };
	struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };

#ifdef SIN6_LEN
	v4.sin_len = sizeof(v4);
	v6.sin6_len = sizeof(v6);
#endif
	memcpy(&v4.sin_addr, bytes, sizeof(v4.sin_addr));
	memcpy(&v6.sin6_addr, bytes, sizeof(v6.sin6_addr));
	*address = (corosync_cfg_node_address_t){ .address_length = family == WIRE_INET ? sizeof(v4) : sizeof(v6) };
	memcpy(address->address, family == WIRE_INET ? (void *)&v4 : (void *)&v6, address->address_length);
}

static cs_error_t read_addresses(const struct ipc_message *response, size_t capacity, int *count,
				 corosync_cfg_node_address_t *addresses)
{
	if (response->size < ADDRESSES)
		return CS_ERR_LIBRARY;

	uint32_t family = read_u32(response->bytes + ADDRESS_FAMILY), total = read_u32(response->bytes + ADDRESS_COUNT);
	if ((family != WIRE_INET && family != WIRE_INET6) || total > (response->size - ADDRESSES) / ADDRESS_BYTES)
		return CS_ERR_LIBRARY;
	*count = total < capacity ? total : capacity;
	for (int i = 0; i < *count; i++)
		read_address(&addresses[i], family, response->bytes + ADDRESSES + i * ADDRESS_BYTES);
	return CS_OK;
}

cs_error_t corosync_cfg_get_node_addrs(corosync_cfg_handle_t handle, unsigned int nodeid, size_t capacity, int *count,
				       corosync_cfg_node_address_t *addresses)
{
	uint8_t request[VALUE_BYTES] = { 0 };
	struct ipc_message response;

	if (count == NULL || (addresses == NULL && capacity > 0))
		return CS_ERR_INVALID_PARAM;
	*count = 0;
	write_u32(request + VALUE, nodeid);

	struct ipc_client *client = ipc_lock(&cfg_service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;

	cs_error_t rc = ipc_exchange(client, IPC_REQUEST(REQUEST_ADDRESSES, request), &response);
	ipc_unlock(client);
	if (rc == CS_OK)
		rc = read_addresses(&response, capacity, count, addresses);
	free(response.bytes);
	return rc;
}

static void free_strings(char **strings)
{
	for (size_t i = 0; strings != NULL && strings[i] != NULL; i++)
		free(strings[i]);
	free(strings);
}

/* Copies fields of `size` bytes into an array that ends with NULL. Returns NULL without memory. */
static char **copy_strings(const uint8_t *fields, size_t size, size_t count)
{
	char **strings = calloc(count + 1, sizeof(*strings));

	for (size_t i = 0; strings != NULL && i < count; i++) {
		strings[i] = strndup((const char *)fields + i * size, size);
		if (strings[i] == NULL) {
			free_strings(strings);
			return NULL;
		}
	}
	return strings;
}

cs_error_t corosync_cfg_ring_status_get(corosync_cfg_handle_t handle, char ***names, char ***statuses,
					unsigned int *count)
{
	uint8_t response[RINGS_BYTES];

	if (names == NULL || statuses == NULL || count == NULL)
		return CS_ERR_INVALID_PARAM;
	*names = *statuses = NULL;
	*count = 0;

	cs_error_t rc = call(handle, REQUEST_RINGS, response, sizeof(response));
	if (rc != CS_OK)
		return rc;

	uint32_t rings = read_u32(response + RING_COUNT);
	if (rings > RINGS_MAX)
		return CS_ERR_LIBRARY;
	*names = copy_strings(response + RING_NAMES, RING_NAME_BYTES, rings);
	*statuses = *names != NULL ? copy_strings(response + RING_STATUSES, RING_STATUS_BYTES, rings) : NULL;
	if (*statuses == NULL) {
		free_strings(*names);
		*names = NULL;
		return CS_ERR_NO_MEMORY;
	}
	*count = rings;
	return CS_OK;
}

static void read_link(struct corosync_knet_link_status_v1 *link, const uint8_t *bytes)
{
	*link = (struct corosync_knet_link_status_v1){
		.enabled = bytes[LINK_ENABLED],
		.connected = bytes[LINK_CONNECTED],
		.dynconnected = bytes[LINK_DYNAMIC],
		.mtu = read_u32(bytes + LINK_MTU),
	};
	memcpy(link->src_ipaddr, bytes + LINK_SOURCE, CFG_MAX_HOST_LEN - 1);
	memcpy(link->dst_ipaddr, bytes + LINK_DESTINATION, CFG_MAX_HOST_LEN - 1);
}

cs_error_t corosync_cfg_node_status_get(corosync_cfg_handle_t handle, unsigned int nodeid,
					corosync_cfg_node_status_version_t version, void *status)
{
	uint8_t request[STATUS_REQUEST_BYTES] = { 0 }, response[STATUS_BYTES];
	struct corosync_cfg_node_status_v1 *node = status;

	if (node == NULL || version != CFG_NODE_STATUS_V1)
		return CS_ERR_INVALID_PARAM;
	write_u32(request + VALUE, nodeid);
	write_u32(request + STATUS_VERSION, version);

	cs_error_t rc = ipc_call(&cfg_service, handle, IPC_REQUEST(REQUEST_STATUS, request), response, STATUS_BYTES);
	if (rc != CS_OK)
		return rc;
	*node = (struct corosync_cfg_node_status_v1){
		.version = version,
		.nodeid = read_u32(response + STATUS_NODE),
		.reachable = response[STATUS_REACHABLE],
		.remote = response[STATUS_REMOTE],
		.external = response[STATUS_EXTERNAL],
		.onwire_min = response[STATUS_ONWIRE_MIN],
		.onwire_max = response[STATUS_ONWIRE_MAX],
		.onwire_ver = response[STATUS_ONWIRE],
	};
	for (size_t i = 0; i < CFG_MAX_LINKS; i++)
		read_link(&node->link_status[i], response + STATUS_LINKS + i * LINK_BYTES);
	return CS_OK;
}

cs_error_t corosync_cfg_reload_config(corosync_cfg_handle_t handle)
{
	return call(handle, REQUEST_RELOAD, NULL, 0);
}

cs_error_t corosync_cfg_reopen_log_files(corosync_cfg_handle_t handle)
{
	return call(handle, REQUEST_REOPEN, NULL, 0);
}

cs_error_t corosync_cfg_kill_node(corosync_cfg_handle_t handle, unsigned int nodeid, const char *reason)
{
	uint8_t request[KILL_BYTES] = { 0 };

	if (reason == NULL)
		return CS_ERR_INVALID_PARAM;

	size_t size = strlen(reason) + 1;
	if (size > CS_MAX_NAME_LENGTH)
		return CS_ERR_NAME_TOO_LONG;
	write_u32(request + VALUE, nodeid);
	/* The size is a u16, so the reason overwrites the upper half. */
	write_u32(request + KILL_REASON_SIZE, size);
	memcpy(request + KILL_REASON, reason, size);
	return ipc_call(&cfg_service, handle, IPC_REQUEST(REQUEST_KILL, request), NULL, 0);
}

cs_error_t corosync_cfg_try_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
	return call_with_value(handle, REQUEST_SHUTDOWN, flags);
}

cs_error_t corosync_cfg_trackstart(corosync_cfg_handle_t handle, uint8_t flags)
{
	return call_with_value(handle, REQUEST_TRACK_START, flags);
}

cs_error_t corosync_cfg_trackstop(corosync_cfg_handle_t handle)
{
	return call(handle, REQUEST_TRACK_STOP, NULL, 0);
}

cs_error_t corosync_cfg_replyto_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_reply_flags_t reply)
{
	cs_error_t rc = call_with_value(handle, REQUEST_REPLY, reply);

	/* The vote has already ended. Programs expect CS_OK then, as from the libcfg of C corosync. */
	return rc == CS_ERR_ACCESS ? CS_OK : rc;
}
