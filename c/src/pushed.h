/* The callbacks that the server has pushed to a session (spec/sa-calls.md, section 9). The caller locks. */
#ifndef PUSHED_H
#define PUSHED_H

#include "message.h"

struct batch;

struct pushed {
	struct batch *first, *last;
	/* The size of the batches that are taken, and not yet reported to the server. */
	uint64_t taken_bytes;
};

/* Takes ownership of an event if it has callbacks. Returns false without memory. */
bool pushed_add(struct pushed *pushed, struct message *event);
/* Removes the first callback, which is valid until the returned batch is released. Returns NULL if there is none. */
struct batch *pushed_take(struct pushed *pushed, const struct value **callback);
void pushed_clear(struct pushed *pushed);
/* The value of release_count when the batch arrived. */
unsigned batch_release_count(const struct batch *batch);
/* Needs no lock. Usable as a cleanup handler of a thread. */
void batch_release(void *batch);

#endif
