/* Frames on the socket of the coordination server. Signals do not interrupt these functions, and they raise none. */
#ifndef TRANSPORT_H
#define TRANSPORT_H

#include "call.h"

/* Connects, and waits for the server's greeting. Prints a hint on failure. */
SaAisErrorT transport_open(int *fd);
bool transport_send(int fd, const struct buffer *text, const struct buffer *data);
/* Call message_free even if this returns false. */
bool transport_receive(int fd, struct message *message);
/* Prints the message of a protocol error, which an error code cannot carry. Does nothing for NULL. */
void hint_error(const struct value *error);

#endif
