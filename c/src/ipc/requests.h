/* The request connection: requests, responses and flow control (spec/stream-socket.md, 4 and 5). After an error
 * that leaves the stream out of step, it is lost for good. Not thread-safe. */
#ifndef IPC_REQUESTS_H
#define IPC_REQUESTS_H

#include "client.h"

struct requests {
	int fd;
	bool is_lost;
	/* The daemon has reported that too many events are unread. */
	bool is_throttled;
	/* The socket had no room for the last post. */
	bool is_full;
	/* What was posted since the last check for level notices. */
	size_t unchecked_bytes;
	/* When notices were last looked for. */
	int64_t checked_ms;
	bool is_stopping;
};

/* See ipc_exchange, ipc_post and ipc_is_congested. At a deadline other than 0, the connection is lost. */
cs_error_t requests_exchange(struct requests *requests, const struct ipc_request *request,
			     struct ipc_message *response, int64_t deadline_ms);
cs_error_t requests_post(struct requests *requests, const struct ipc_request *request);
bool requests_is_congested(struct requests *requests);

#endif
