/* Frames on the socket of the coordination server. Signals do not interrupt these functions, and they raise none. */
#ifndef TRANSPORT_H
#define TRANSPORT_H

#include "call.h"

/* Connects a new socket, and waits for the server's greeting. Prints a hint on failure. */
SaAisErrorT transport_open(int fd, int64_t deadline_ms);
int64_t monotonic_ms(void);
/* Sends a request from the offset `sent`, and advances that. Returns false if the call's deadline passes first. After
 * an error it shuts the socket down, so that the reader fails all calls. */
bool transport_send(int fd, const struct call *call, size_t *sent);
/* A deadline of 0 means none. Call message_free even if this returns false. */
bool transport_receive(int fd, struct message *message, int64_t deadline_ms);
/* Prints the message of a protocol error, which an error code cannot carry. Does nothing for NULL. */
void hint_error(const struct value *error);

#endif
