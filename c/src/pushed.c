#include "pushed.h"

#include <stdlib.h>

#include "call.h"

struct batch {
	struct message event;
	const struct value *untaken;
	/* One for each callback that has not returned. */
	_Atomic size_t references;
	unsigned releases;
	struct batch *next;
};

bool pushed_add(struct pushed *pushed, struct message *event)
{
	const struct value *callbacks = field(event->root, "callbacks");

	if (item(callbacks, 0) == NULL)
		return true;

	struct batch *batch = malloc(sizeof(*batch));
	if (batch == NULL)
		return false;
	*batch = (struct batch){ *event, item(callbacks, 0), count_of(callbacks), release_count(), NULL };
	*event = (struct message){ 0 };
	if (pushed->first == NULL)
		pushed->first = batch;
	else
		pushed->last->next = batch;
	pushed->last = batch;
	return true;
}

struct batch *pushed_take(struct pushed *pushed, const struct value **callback)
{
	struct batch *batch = pushed->first;

	if (batch == NULL)
		return NULL;
	*callback = batch->untaken;
	batch->untaken = batch->untaken->next;
	if (batch->untaken == NULL) {
		pushed->first = batch->next;
		pushed->taken_bytes += integer_of(field(batch->event.root, "bytes"));
	}
	return batch;
}

void pushed_clear(struct pushed *pushed)
{
	const struct value *ignored;

	while (pushed->first != NULL)
		batch_release(pushed_take(pushed, &ignored));
}

unsigned batch_release_count(const struct batch *batch)
{
	return batch->releases;
}

void batch_release(void *argument)
{
	struct batch *batch = argument;

	if (--batch->references > 0)
		return;
	message_free(&batch->event);
	free(batch);
}
