/* What all services have in common: initialization, the selection object, dispatch, and notification buffers. */
#ifndef SERVICE_H
#define SERVICE_H

#include "connection.h"

/* A window for posts lasts this long, so that only bursts are pipelined. It outlasts the delays of a busy host. */
#define WINDOW_MS 100
#define POST_BYTES_MAX (16 << 10)

struct callback {
	const char *name;
	/* Decodes the arguments, and calls the program's function. Fails the call if it cannot. */
	void (*run)(struct call *call, any_callback function);
};

struct service {
	/* The names of the four calls, and of their handle argument. */
	const char *initialize, *select, *dispatch, *finalize, *handle;
	/* In the order of the service's callback structure. */
	struct callback callbacks[CALLBACKS_MAX];
	/* No call cancels a callback, so a server with shortcuts may push them. */
	bool accepts_pushes;
	/* Optional: a flag of the dispatch call, for a server with shortcuts. */
	const char *dispatch_flag;
	/* Optional: adds arguments to the initialization. */
	void (*initializing)(struct call *call);
	/* Optional: how long the initialization waits for a server to start. */
	int (*startup_ms)(void);
	/* Optional: frees what the library has kept for a session. */
	void (*finalized)(uint64_t handle);
};

/* `callbacks` is the service's structure, or NULL. `version` is NULL for EVS only. */
SaAisErrorT service_initialize(const struct service *service, uint64_t *handle, const void *callbacks,
			       SaVersionT *version);
SaAisErrorT service_select(const struct service *service, uint64_t handle, SaSelectionObjectT *fd);
SaAisErrorT service_dispatch(const struct service *service, uint64_t handle, SaDispatchFlagsT flags);
/* Waits for one callback, and runs it. */
SaAisErrorT service_dispatch_next(const struct service *service, uint64_t handle);
SaAisErrorT service_finalize(const struct service *service, uint64_t handle);

/* A post is post_begin, add_data for its fields, and post_end, which releases the session. */
void post_begin(struct call *call, const struct session *session);
SaAisErrorT post_end(struct call *call, struct session *session);

/* An argument of the callback that a dispatch has taken. */
const struct value *argument(const struct call *call, size_t index);
uint64_t integer_argument(const struct call *call, size_t index);
/* Run the callbacks that several services have: (invocation, handle, error), and (invocation, error). */
void on_opened(struct call *call, any_callback function);
void on_completed(struct call *call, any_callback function);

/* Describes the caller's notification buffer. If `items` is NULL, the library allocates them. */
void put_capacity(struct call *call, const void *items, const SaUint32T *capacity);

/* Defines get_notifications, which fills the items of a notification buffer, or allocates them if they are NULL. */
#define DEFINE_GET_NOTIFICATIONS(buffer_type, item_type)                                                               \
	static bool get_notifications(struct call *call, const struct value *value, buffer_type *buffer)               \
	{                                                                                                              \
		const struct value *items = field(value, "notification");                                              \
		size_t count = count_of(items);                                                                        \
                                                                                                                       \
		if (value == NULL || buffer == NULL)                                                                   \
			return false;                                                                                  \
		if (buffer->notification == NULL)                                                                      \
			buffer->notification = calloc(count + 1, sizeof(item_type));                                   \
		else if (count > buffer->numberOfItems)                                                                \
			count = buffer->numberOfItems;                                                                 \
		if (!allocated(call, buffer->notification))                                                            \
			return false;                                                                                  \
		for (size_t i = 0; i < count; i++)                                                                     \
			get_##item_type(item(items, i), &buffer->notification[i]);                                     \
		buffer->numberOfItems = call->rc == SA_AIS_OK ? count : integer_of(field(value, "numberOfItems"));     \
		return true;                                                                                           \
	}

#endif
