/* Section iterations (spec/sa-calls.md, section 6). Each call of the server is a linearizable read, so descriptors
 * are fetched in batches. A batch is used only while the program cannot know of a deletion that followed its read. */
#include "ckpt-iteration.h"

#include <stdlib.h>

#include "ckpt.h"

/* Bounds the age of a batch for a thread that never waits, or where the system does not count waits. */
#define BATCH_VALID_MS 2
/* A batch is this many times as large as the used part of the previous one. The server limits its size. */
#define GROWTH 8

/* A section id that an iteration has returned. It is valid until one of its three handles is closed. */
struct kept_id {
	struct kept_id *next;
	SaUint8T bytes[];
};

struct moment {
	int64_t ms;
	int64_t context_switches;
	unsigned calls;
};

/* Guarded by lock_state. Another thread may end it during a call, so it is looked up again afterwards. */
struct iteration {
	SaCkptSectionIterationHandleT handle;
	/* Both are 0 until a plain saCkptSectionIterationNext has returned them, which sa.sections does not. */
	SaCkptHandleT session;
	SaCkptCheckpointHandleT checkpoint;
	/* The plain calls in flight. Batches begin only after them, because sa.sections takes all remaining sections. */
	unsigned plain_calls;
	/* The server's position after the last section that the program got from a batch. */
	uint64_t position;
	struct message batch;
	/* The next section of the batch, or NULL. */
	const struct value *unused;
	uint64_t used;
	struct moment fetched;
	struct kept_id *ids;
	struct iteration *next;
};

static struct iteration *iterations;

static struct moment now(void)
{
	return (struct moment){ monotonic_ms(), context_switches(), call_count() };
}

/* For example, the thread reads from a pipe that another process has deleted the next section. It has waited for that
 * message, so the batch is fetched again. */
static bool is_fresh(const struct moment *fetched)
{
	struct moment present = now();

	return present.ms - fetched->ms < BATCH_VALID_MS && present.context_switches == fetched->context_switches &&
	       present.calls == fetched->calls;
}

/* Returns the link to the iteration, or the end of the list. */
static struct iteration **link_to(SaCkptSectionIterationHandleT handle)
{
	struct iteration **link = &iterations;

	while (*link != NULL && (*link)->handle != handle)
		link = &(*link)->next;
	return link;
}

static void remove_iteration(struct iteration **link)
{
	struct iteration *iteration = *link;

	*link = iteration->next;
	while (iteration->ids != NULL) {
		struct kept_id *kept = iteration->ids;

		iteration->ids = kept->next;
		free(kept);
	}
	message_free(&iteration->batch);
	free(iteration);
}

void end_iterations(uint64_t handle)
{
	lock_state();
	for (struct iteration **link = &iterations; *link != NULL;) {
		if (handle == (*link)->session || handle == (*link)->checkpoint || handle == (*link)->handle)
			remove_iteration(link);
		else
			link = &(*link)->next;
	}
	unlock_state();
}

static SaAisErrorT deliver(struct iteration *iteration, const struct value *value, SaCkptSectionDescriptorT *descriptor)
{
	const struct value *id = field(value, "sectionId");
	struct kept_id *kept = malloc(sizeof(*kept) + size_of(id) + 1);

	if (kept == NULL)
		return SA_AIS_ERR_NO_MEMORY;
	kept->next = iteration->ids;
	iteration->ids = kept;
	get_SaCkptSectionDescriptorT(value, descriptor);
	descriptor->sectionId = (SaCkptSectionIdT){ copy_padded(id, kept->bytes, size_of(id) + 1), kept->bytes };
	iteration->used++;
	return SA_AIS_OK;
}

static SaAisErrorT take_from_batch(struct iteration *iteration, SaCkptSectionDescriptorT *descriptor)
{
	SaAisErrorT rc = deliver(iteration, field(iteration->unused, "sectionDescriptor"), descriptor);

	if (rc == SA_AIS_OK) {
		iteration->position = integer_of(field(iteration->unused, "position"));
		iteration->unused = iteration->unused->next;
	}
	return rc;
}

static SaAisErrorT fetch_one(SaCkptSectionIterationHandleT handle, SaCkptSectionDescriptorT *descriptor)
{
	struct call call;

	call_begin(&call, "saCkptSectionIterationNext");
	put_handle(&call, "sectionIterationHandle", handle);
	call_run(&call);
	lock_state();

	struct iteration **link = link_to(handle), *iteration = *link;
	if (iteration == NULL) {
		call_fail(&call, SA_AIS_ERR_BAD_HANDLE);
	} else {
		iteration->plain_calls--;
		if (call.rc == SA_AIS_OK) {
			iteration->session = integer_of(call_result(&call, "ckptHandle"));
			iteration->checkpoint = integer_of(call_result(&call, "checkpointHandle"));
			call_fail(&call, deliver(iteration, call_result(&call, "sectionDescriptor"), descriptor));
		} else if (iteration->ids == NULL && iteration->plain_calls == 0) {
			remove_iteration(link);
		}
	}
	unlock_state();
	return call_end(&call);
}

/* Returns the first section of a new batch. Returns 0 if another thread has advanced the iteration meanwhile. */
static SaAisErrorT fetch_batch(SaCkptSectionIterationHandleT handle, uint64_t position, uint64_t limit,
			       SaCkptSectionDescriptorT *descriptor)
{
	struct call call;
	bool is_overtaken = false;

	call_begin(&call, "sa.sections");
	/* Like the plain call, it waits for a frozen server. */
	call.is_watched = false;
	put_handle(&call, "sectionIterationHandle", handle);
	put_size(&call, "position", position);
	put_size(&call, "limit", limit);
	call_run(&call);
	lock_state();

	struct iteration *iteration = *link_to(handle);
	const struct value *first = item(call_result(&call, "sections"), 0);
	if (iteration == NULL || first == NULL) {
		call_fail(&call, iteration == NULL ? SA_AIS_ERR_BAD_HANDLE : SA_AIS_ERR_LIBRARY);
	} else if (iteration->position != position) {
		is_overtaken = true;
	} else {
		message_free(&iteration->batch);
		iteration->batch = call.reply;
		call.reply = (struct message){ 0 };
		iteration->unused = first;
		iteration->used = 0;
		iteration->fetched = now();
		call_fail(&call, take_from_batch(iteration, descriptor));
	}
	unlock_state();

	SaAisErrorT rc = call_end(&call);
	return is_overtaken ? 0 : rc;
}

/* Returns 0 if it must be repeated. */
static SaAisErrorT try_next(SaCkptSectionIterationHandleT handle, SaCkptSectionDescriptorT *descriptor)
{
	SaAisErrorT rc = SA_AIS_ERR_NO_MEMORY;

	lock_state();

	struct iteration **link = link_to(handle);
	if (*link == NULL && (*link = calloc(1, sizeof(**link))) != NULL)
		(*link)->handle = handle;

	struct iteration *iteration = *link;
	if (iteration == NULL) {
		unlock_state();
	} else if (iteration->ids == NULL || iteration->plain_calls > 0) {
		iteration->plain_calls++;
		unlock_state();
		rc = fetch_one(handle, descriptor);
	} else if (iteration->unused != NULL && is_fresh(&iteration->fetched)) {
		rc = take_from_batch(iteration, descriptor);
		unlock_state();
	} else {
		uint64_t position = iteration->position, limit = GROWTH * iteration->used;

		unlock_state();
		rc = fetch_batch(handle, position, limit, descriptor);
	}
	return rc;
}

SaAisErrorT saCkptSectionIterationNext(SaCkptSectionIterationHandleT sectionIterationHandle,
				       SaCkptSectionDescriptorT *sectionDescriptor)
{
	SaAisErrorT rc = sectionDescriptor == NULL ? SA_AIS_ERR_INVALID_PARAM : 0;

	while (rc == 0)
		rc = try_next(sectionIterationHandle, sectionDescriptor);
	return rc;
}
