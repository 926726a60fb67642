/* Splits the event connection into messages. Programs poll that socket, so it must stay readable while a whole event is
 * buffered here: reading ahead always leaves the last byte in the socket. Not thread-safe. */
#ifndef IPC_EVENTS_H
#define IPC_EVENTS_H

#include "client.h"

struct events {
	int fd;
	/* From malloc. The bytes from `start` to `end` are read, but not taken. */
	uint8_t *bytes;
	size_t start, end, capacity;
};

/* Does not wait: returns CS_ERR_TRY_AGAIN until a whole event has arrived. */
cs_error_t events_take(struct events *events, struct ipc_message *event);

/* The size in the header of a response or event, or 0 if it is out of range. */
size_t ipc_size_in(const uint8_t *header);

#endif
