/* Frames on the socket of the coordination server. Signals do not interrupt these functions, and they raise none. */
#ifndef TRANSPORT_H
#define TRANSPORT_H

#include "call.h"

struct partial_frame {
	uint8_t prefix[4];
	size_t prefix_size;
	/* From malloc. */
	uint8_t *bytes;
	size_t size;
};

/* Connects a new socket, and waits for the server's greeting. Prints a hint on failure. */
SaAisErrorT transport_open(int fd, int64_t deadline_ms);
/* Sends a request from the offset `sent`, and advances that. Returns false if the call's deadline passes first. After
 * an error it shuts the socket down, so that the reader fails all calls. */
bool transport_send(int fd, struct call *call, size_t *sent);
/* Returns 0, or a value of errno. After ETIMEDOUT, `partial` has the start of the next frame. With a deadline in the
 * past, it takes what has arrived. Call message_free in any case. */
int transport_receive(int fd, struct partial_frame *partial, struct message *message, int64_t deadline_ms);
/* Prints the message of a protocol error, which an error code cannot carry. Does nothing for NULL. */
void hint_error(const struct value *error);

#endif
