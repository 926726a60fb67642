#include "events.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define READ_AHEAD_BYTES (128 << 10)

size_t ipc_size_in(const uint8_t *header)
{
	size_t size = read_u32(header + IPC_SIZE);

	return size >= IPC_RESPONSE_HEADER_BYTES && size <= IPC_MESSAGE_BYTES_MAX ? size : 0;
}

/* Without FIONREAD, nothing is read ahead. */
static size_t bytes_to_read(int fd, size_t missing)
{
	int available = 0;

#ifdef FIONREAD
	if (missing > 1)
		ioctl(fd, FIONREAD, &available);
#else
	(void)fd;
#endif
	return (size_t)available > missing ? (size_t)available - 1 : missing;
}

static bool make_room(struct events *events, size_t capacity)
{
	if (events->start > 0) {
		events->end -= events->start;
		memmove(events->bytes, events->bytes + events->start, events->end);
		events->start = 0;
	}
	if (events->capacity >= capacity)
		return true;

	uint8_t *bytes = realloc(events->bytes, capacity);
	if (bytes == NULL)
		return false;
	events->bytes = bytes;
	events->capacity = capacity;
	return true;
}

static cs_error_t read_at_least(struct events *events, size_t size)
{
	while (events->end - events->start < size) {
		if (!make_room(events, size > READ_AHEAD_BYTES ? size : READ_AHEAD_BYTES))
			return CS_ERR_NO_MEMORY;

		size_t wanted = bytes_to_read(events->fd, size - events->end), room = events->capacity - events->end;
		ssize_t received = recv(events->fd, events->bytes + events->end, wanted < room ? wanted : room, 0);
		if (received > 0)
			events->end += received;
		else if (received == 0 || errno != EINTR)
			return received < 0 && errno == EAGAIN ? CS_ERR_TRY_AGAIN : CS_ERR_LIBRARY;
	}
	return CS_OK;
}

cs_error_t events_take(struct events *events, struct ipc_message *event)
{
	cs_error_t rc = read_at_least(events, IPC_RESPONSE_HEADER_BYTES);

	if (rc != CS_OK)
		return rc;

	size_t size = ipc_size_in(events->bytes + events->start);
	rc = size != 0 ? read_at_least(events, size) : CS_ERR_LIBRARY;
	if (rc != CS_OK)
		return rc;
	/* The copy is aligned, and stays valid if the callback or another thread dispatches. */
	*event = (struct ipc_message){ malloc(size), size };
	if (event->bytes == NULL)
		return CS_ERR_NO_MEMORY;
	memcpy(event->bytes, events->bytes + events->start, size);
	events->start += size;
	return CS_OK;
}
