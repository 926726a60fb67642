/* Finds the daemon's stream socket, and opens the connections of a handle (spec/stream-socket.md, 1 and 3). */
#ifndef IPC_HANDSHAKE_H
#define IPC_HANDSHAKE_H

#include "client.h"

/* On failure, prints a hint and leaves nothing open. */
cs_error_t ipc_connect(const char *service, int *request_fd, int *event_fd);

#endif
