#include "requests.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "events.h"
#include "system.h"

#define LEVEL_NOTICE ((uint32_t)-16)
#define LEVEL_STOPPING 3
#define NOTICE_INTERVAL_BYTES (1 << 20)
/* How long a post waits for room. The socket holds only some hundred messages, which a burst fills even while the ring
 * is healthy. Retries wait just enough to keep their loop from taking the daemon's CPU. */
#define FIRST_WAIT_MS 100
#define RETRY_WAIT_MS 1
#define PARTS_ON_STACK 16

static cs_error_t lose(struct requests *requests)
{
	requests->is_lost = true;
	return CS_ERR_LIBRARY;
}

static bool is_ready(int fd, short events)
{
	return poll(&(struct pollfd){ .fd = fd, .events = events }, 1, 0) > 0;
}

/* Sends from the offset `sent`, and advances that. Returns CS_ERR_TRY_AGAIN at the deadline. */
static cs_error_t send_from(struct requests *requests, const struct ipc_request *request, size_t *sent,
			    int64_t deadline_ms)
{
	size_t size = request->size, count = 1 + request->part_count;

	if (requests->is_lost)
		return CS_ERR_LIBRARY;
	if (!ipc_add_sizes(request->parts, request->part_count, IPC_MESSAGE_BYTES_MAX, &size))
		return CS_ERR_TOO_BIG;

	struct iovec few[PARTS_ON_STACK], *parts = count <= PARTS_ON_STACK ? few : calloc(count, sizeof(*parts));
	if (parts == NULL)
		return *sent == 0 ? CS_ERR_NO_MEMORY : lose(requests);
	write_u64(request->bytes + IPC_ID, request->id);
	write_u64(request->bytes + IPC_SIZE, size);
	parts[0] = (struct iovec){ request->bytes, request->size };
	for (size_t i = 1; i < count; i++)
		parts[i] = request->parts[i - 1];

	int error = send_all(requests->fd, parts, count, sent, deadline_ms);
	if (parts != few)
		free(parts);
	return error == 0 ? CS_OK : error == ETIMEDOUT ? CS_ERR_TRY_AGAIN : lose(requests);
}

bool ipc_add_sizes(const struct iovec *parts, size_t count, size_t limit, size_t *size)
{
	for (size_t i = 0; i < count && *size <= limit; i++) {
		if (parts[i].iov_len > limit - *size)
			return false;
		*size += parts[i].iov_len;
	}
	return *size <= limit;
}

static bool receive_header(struct requests *requests, uint8_t *header, int64_t deadline_ms)
{
	return receive_all(requests->fd, header, IPC_RESPONSE_HEADER_BYTES, &(size_t){ 0 }, deadline_ms) == 0 &&
	       ipc_size_in(header) != 0;
}

/* Returns false for any other message. */
static bool apply_notice(struct requests *requests, const uint8_t *header)
{
	if (read_u32(header + IPC_ID) != LEVEL_NOTICE || ipc_size_in(header) != IPC_RESPONSE_HEADER_BYTES)
		return false;
	requests->is_throttled = read_u32(header + IPC_ERROR) != 0;
	requests->is_stopping = read_u32(header + IPC_ERROR) == LEVEL_STOPPING;
	return true;
}

static bool check_throttled(struct requests *requests)
{
	uint8_t header[IPC_RESPONSE_HEADER_BYTES];

	requests->unchecked_bytes = 0;
	requests->checked_ms = monotonic_ms();
	while (!requests->is_lost && is_ready(requests->fd, POLLIN))
		if (!receive_header(requests, header, 0) || !apply_notice(requests, header))
			lose(requests);
	return requests->is_throttled && !requests->is_lost;
}

static cs_error_t receive_response(struct requests *requests, struct ipc_message *response, int64_t deadline_ms)
{
	uint8_t header[IPC_RESPONSE_HEADER_BYTES];

	do {
		if (!receive_header(requests, header, deadline_ms))
			return lose(requests);
	} while (apply_notice(requests, header));

	size_t size = ipc_size_in(header), received = sizeof(header);
	uint8_t *bytes = malloc(size);
	cs_error_t rc = read_u32(header + IPC_ERROR);
	if (bytes == NULL || receive_all(requests->fd, bytes, size, &received, deadline_ms) != 0)
		rc = lose(requests);
	if (rc == CS_OK)
		*response = (struct ipc_message){ memcpy(bytes, header, sizeof(header)), size };
	else
		free(bytes);
	return rc;
}

cs_error_t requests_exchange(struct requests *requests, const struct ipc_request *request,
			     struct ipc_message *response, int64_t deadline_ms)
{
	cs_error_t rc = send_from(requests, request, &(size_t){ 0 }, deadline_ms);

	*response = (struct ipc_message){ 0 };
	if (rc == CS_ERR_TRY_AGAIN)
		return lose(requests);
	return rc == CS_OK ? receive_response(requests, response, deadline_ms) : rc;
}

cs_error_t requests_post(struct requests *requests, const struct ipc_request *request)
{
	int wait_ms = requests->is_full ? RETRY_WAIT_MS : FIRST_WAIT_MS;
	int64_t now_ms = monotonic_ms();
	bool is_check_due = now_ms != requests->checked_ms || requests->unchecked_bytes >= NOTICE_INTERVAL_BYTES;
	size_t sent = 0;

	if ((requests->is_throttled || is_check_due) && check_throttled(requests))
		return CS_ERR_TRY_AGAIN;

	cs_error_t rc = send_from(requests, request, &sent, now_ms + wait_ms);
	/* No later call may come to complete the message. */
	if (rc == CS_ERR_TRY_AGAIN && sent > 0)
		rc = send_from(requests, request, &sent, 0);
	requests->is_full = rc == CS_ERR_TRY_AGAIN;
	requests->unchecked_bytes += sent;
	if (rc != CS_OK || monotonic_ms() == requests->checked_ms)
		return rc;
	/* The daemon may have begun to stop meanwhile, and may not read this message any more. */
	check_throttled(requests);
	return requests->is_stopping || requests->is_lost ? CS_ERR_LIBRARY : CS_OK;
}

bool requests_is_congested(struct requests *requests)
{
	return check_throttled(requests) || (requests->is_full && !requests->is_lost && !is_ready(requests->fd, POLLOUT));
}
