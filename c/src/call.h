/* One call of the server: call_begin, a put_... for each argument, call_run, and call_end. The first error is kept, and
 * makes the later steps do nothing. A key is NULL for an element of an array. */
#ifndef CALL_H
#define CALL_H

#include "message.h"

struct buffer {
	char *bytes;
	size_t size;
	size_t capacity;
};

struct call {
	SaAisErrorT rc;
	uint32_t id;
	/* The handle argument. That of a session selects the session's connection. */
	uint64_t handle;
	/* When the caller stops waiting, in the time of monotonic_ms; 0 for never. */
	int64_t deadline_ms;
	/* The call has no timeout, and waits for as long as the server responds to pings. */
	bool is_watched;
	/* The request is sent even if its deadline passes first. */
	bool must_be_sent;
	/* The caller does not wait for the reply. */
	bool is_posted;
	bool is_checkpoint_change;
	/* The call closes, frees or changes a handle. */
	bool is_release;
	/* The deadline has passed, and a background thread has taken over the request. */
	bool is_abandoned;
	/* The socket has accepted the whole request. */
	bool is_sent;
	/* Empty for a post. */
	struct buffer text;
	struct buffer data;
	/* A reference, which call_end releases. */
	struct connection *connection;
	struct message reply;
	/* Optional: parts of another message that replace the reply's result, and the arguments of its callback. */
	const struct value *result, *arguments;
	/* The value of `releases` at the start of the call. */
	unsigned releases;
};

void call_begin(struct call *call, const char *name);
/* Sends the request and waits for the reply. Returns true for SA_AIS_OK. */
bool call_run(struct call *call);
/* Replaces call_run and call_end for a request about the call `cause`. Does not wait for the reply. */
void call_post(struct call *call, const struct call *cause);
/* Replaces call_run if the result is known to be OK. Waits only until the request, or post, is in the socket. */
void call_send(struct call *call);
/* Changes at the start of each call. */
unsigned call_count(void);
/* Changes at the start and the end of each call with is_release. */
unsigned release_count(void);
/* False if release_count has changed since the start of this call. */
bool call_is_current(const struct call *call);
/* Returns false if the server of the call `cause` does not respond before that call's deadline. */
bool call_ping(const struct call *cause);
/* Releases the lock, handle or message in a reply that the program does not get. */
void call_undo(const struct call *late);
/* A field of the result, valid until call_end. Some errors have results, too. */
const struct value *call_result(const struct call *call, const char *key);
SaAisErrorT call_end(struct call *call);
/* call_end as a cleanup handler of a thread. */
void call_cleanup(void *call);
void call_fail(struct call *call, SaAisErrorT rc);
/* Both return false for NULL, and fail the call with INVALID_PARAM or NO_MEMORY. */
bool require(struct call *call, const void *pointer);
bool allocated(struct call *call, const void *pointer);
/* Fails the call with TOO_BIG as the server would, but before a buffer of that size is read. */
void check_limit(struct call *call, uint64_t size, uint64_t limit);

void begin_object(struct call *call, const char *key);
void end_object(struct call *call);
void begin_array(struct call *call, const char *key);
void end_array(struct call *call);
void put_true(struct call *call, const char *key);
/* A number that identifies the calling thread. */
void put_thread(struct call *call, const char *key);
void put_number(struct call *call, const char *key, int64_t number);
void put_size(struct call *call, const char *key, uint64_t size);
void put_u64(struct call *call, const char *key, uint64_t integer);
void put_i64(struct call *call, const char *key, int64_t integer);
/* Also sets the deadline, and clears is_watched. */
void put_timeout(struct call *call, const char *key, SaTimeT timeout);
/* Omits a timeout of 0, so that the call has none. */
void put_lenient_timeout(struct call *call, const char *key, SaTimeT timeout);
void put_handle(struct call *call, const char *key, uint64_t handle);
void put_pointer(struct call *call, const char *key, const void *pointer);
/* The word must need no escaping. */
void put_word(struct call *call, const char *key, const char *word);
void put_bytes(struct call *call, const char *key, const void *bytes, uint64_t size);
/* For a byte string in pieces: add_data for each, then put_data_from with the earlier value of data.size. */
void add_data(struct call *call, const void *bytes, uint64_t size);
void put_data_from(struct call *call, const char *key, size_t offset);
void put_SaNameT(struct call *call, const char *key, const SaNameT *name);

#endif
