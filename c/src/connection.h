/* The library's connection to the server, and the sessions on it. All threads share the connection. A reader thread
 * passes replies to the waiting callers, and keeps the selection objects up to date. This is all the shared state. */
#ifndef CONNECTION_H
#define CONNECTION_H

#include "pushed.h"
#include "transport.h"
#include "wakeup.h"

/* The length of the longest callback structure, that of AMF. */
#define CALLBACKS_MAX 7

typedef void (*any_callback)(void);

/* Lasts from the initialization of a service until it is finalized. */
struct session {
	const struct service *service;
	uint64_t handle;
	struct connection *connection;
	any_callback callbacks[CALLBACKS_MAX];
	/* The selection object. Readable while callbacks are pending, and once the session is finalized or lost. */
	struct flag selection;
	/* The server has callbacks or an error for this session, or the connection is lost. */
	_Atomic bool is_pending;
	/* The server supports section 9 of spec/sa-calls.md. */
	bool has_shortcuts;
	/* The session uses section 10. */
	bool is_pipelined;
	/* The session uses section 11. */
	bool pipelines_writes;
	struct pushed pushed;
	/* EVS may post messages until their count reaches the limit, or the time has passed. */
	uint64_t posts, posts_max;
	int64_t posts_until_ms;
	void *_Atomic context;
	_Atomic bool is_finalized;
	/* Until when its locks are valid, or 0. */
	int64_t lease_end_ms;
	/* The number of its entries in fencing.c. */
	size_t locks;
	/* The availability manager has made its component active at some time. */
	_Atomic bool was_active;
	unsigned references;
	struct session *next;
};

/* Guards the lists and reference counts. It is never held while waiting, or by another thread across a fork. */
void lock_state(void);
void unlock_state(void);

/* These three take a reference. connection_open replaces a lost connection, and waits until the deadline, if that is
 * not 0, but at most 10 s. connection_choose gives a call the connection of its handle, even a lost one. */
SaAisErrorT connection_open(struct connection **connection, int64_t deadline_ms);
void connection_choose(struct call *call);
struct connection *connection_share(struct connection *connection);
/* Asks the socket, because the reader thread may not have run yet. */
bool connection_is_closed(const struct connection *connection);
void connection_release(struct connection *connection);
/* Sets the call's reply, unless the connection is lost. Fails the call with TIMEOUT at its deadline, or if it is
 * watched and the server is frozen. The wait for the reply is a cancellation point. */
void connection_exchange(struct call *call);

/* Takes an allocated session with its descriptor and connection. It has one reference until it is finalized. */
void session_add(struct session *session);
/* Returns a reference, or NULL. */
struct session *session_find(const struct service *service, uint64_t handle);
/* Like pushed_take, and updates the selection object. */
struct batch *session_take(struct session *session, const struct value **callback);
/* Invalidates the handle, and wakes the threads that wait for callbacks. False if another thread has done so. */
bool session_end(struct session *session);
void session_release(struct session *session);
/* True if a session that is not finalized had a lock when its connection was lost, or was ever active. */
bool has_disconnected_holder(void);
/* True if a session that is not finalized may have lost pipelined writes with its connection. */
bool has_disconnected_writes(void);

#endif
