/* libconfdb: marshals the calls of confdb.h (spec/confdb.md). The daemon has all state, even that of cursors. */
#include <corosync/confdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "system.h"

enum request {
	OBJECT_CREATE,
	OBJECT_DESTROY,
	OBJECT_GET,
	CURSOR_START,
	CURSOR_DESTROY,
	OBJECT_FIND,
	OBJECT_NEXT,
	KEY_NEXT,
	KEY_ADD,
	KEY_SET,
	KEY_GET,
	KEY_REPLACE,
	KEY_DELETE,
	KEY_ADJUST,
	TRACK_START,
	TRACK_STOP,
	RELOAD,
	WRITE,
};
enum event { OBJECT_CREATED, OBJECT_DESTROYED, KEY_CHANGED, RELOADING };
enum cursor { FIND_CURSOR, OBJECT_CURSOR, KEY_CURSOR };

/* Offsets behind the header of every message. */
enum { OBJECT = 0, PARENT = 8, NUMBER = 16, SIZES = 20, FIELD_BYTES = 32 };

/* The calls take no buffer sizes. Corosync 1.4 fills at most this many bytes. */
#define BUFFER_BYTES 256
/* More than the daemon accepts in a name or value, and little enough for one message. */
#define PART_BYTES_MAX 65536

struct part {
	const void *bytes;
	size_t size;
};

struct fields {
	hdb_handle_t object, parent;
	uint32_t number;
	struct part name, value, extra;
};

/* Where a call stores the fields of its response. NULL skips one. */
struct results {
	hdb_handle_t *object, *parent;
	unsigned int *count;
	confdb_value_types_t *type;
	void *name, *value;
	size_t *name_size, *value_size;
	/* For a value of any size: the caller's buffer, or NULL to allocate one. */
	void **large_value;
};

/* Moves the parts over the header to terminate each, because programs print them as strings. */
static bool decode(struct ipc_message *message, struct fields *fields)
{
	struct part *parts[] = { &fields->name, &fields->value, &fields->extra };
	const uint8_t *body = message->bytes + IPC_RESPONSE_HEADER_BYTES;
	uint64_t size = IPC_RESPONSE_HEADER_BYTES + FIELD_BYTES;

	if (message->size < size)
		return false;
	fields->object = read_u64(body + OBJECT);
	fields->parent = read_u64(body + PARENT);
	fields->number = read_u32(body + NUMBER);
	for (size_t i = 0; i < COUNT_OF(parts); i++)
		size += parts[i]->size = read_u32(body + SIZES + i * sizeof(uint32_t));
	if (size != message->size || fields->name.size >= BUFFER_BYTES || fields->extra.size >= BUFFER_BYTES)
		return false;

	const uint8_t *from = body + FIELD_BYTES;
	uint8_t *to = message->bytes;
	for (size_t i = 0; i < COUNT_OF(parts); i++) {
		parts[i]->bytes = memmove(to, from, parts[i]->size);
		to[parts[i]->size] = '\0';
		from += parts[i]->size;
		/* Callbacks read numbers in place. */
		to += (parts[i]->size / sizeof(uint64_t) + 1) * sizeof(uint64_t);
	}
	return true;
}

static cs_error_t deliver(uint64_t handle, void *state, struct ipc_message *message)
{
	const confdb_callbacks_t *on = state;
	uint32_t id = read_u32(message->bytes + IPC_ID);
	struct fields event;

	if (id > RELOADING || !decode(message, &event))
		return CS_ERR_LIBRARY;

	struct part name = event.name;
	if (id == OBJECT_CREATED && on->confdb_object_create_change_notify_fn != NULL)
		on->confdb_object_create_change_notify_fn(handle, event.parent, event.object, name.bytes, name.size);
	else if (id == OBJECT_DESTROYED && on->confdb_object_delete_change_notify_fn != NULL)
		on->confdb_object_delete_change_notify_fn(handle, event.parent, name.bytes, name.size);
	else if (id == KEY_CHANGED && on->confdb_key_change_notify_fn != NULL)
		on->confdb_key_change_notify_fn(handle, event.number, event.parent, event.object, event.extra.bytes,
						event.extra.size, name.bytes, name.size, event.value.bytes,
						event.value.size);
	else if (id == RELOADING && on->confdb_reload_notify_fn != NULL)
		on->confdb_reload_notify_fn(handle, event.number);
	return CS_OK;
}

static const struct ipc_service service = {
	.name = "confdb",
	.state_size = sizeof(confdb_callbacks_t),
	.deliver = deliver,
};

/* Replaces `fields` with those of the response, whose bytes the caller frees. */
static cs_error_t exchange(confdb_handle_t handle, enum request id, struct fields *fields, struct ipc_message *response)
{
	uint8_t bytes[IPC_REQUEST_HEADER_BYTES + FIELD_BYTES] = { 0 }, *body = bytes + IPC_REQUEST_HEADER_BYTES;
	const struct part parts[] = { fields->name, fields->value, fields->extra };
	struct iovec data[COUNT_OF(parts)];
	struct ipc_request request = { id, bytes, sizeof(bytes), data, COUNT_OF(data) };

	write_u64(body + OBJECT, fields->object);
	write_u32(body + NUMBER, fields->number);
	for (size_t i = 0; i < COUNT_OF(parts); i++) {
		if (parts[i].bytes == NULL && parts[i].size > 0)
			return CS_ERR_INVALID_PARAM;
		if (parts[i].size > PART_BYTES_MAX)
			return CS_ERR_TOO_BIG;
		write_u32(body + SIZES + i * sizeof(uint32_t), parts[i].size);
		data[i] = (struct iovec){ (void *)parts[i].bytes, parts[i].size };
	}

	struct ipc_client *client = ipc_lock(&service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;

	cs_error_t result = ipc_exchange(client, &request, response);
	ipc_unlock(client);
	return result == CS_OK && !decode(response, fields) ? CS_ERR_LIBRARY : result;
}

static cs_error_t store(const struct fields *from, struct results to)
{
	if (to.object != NULL)
		*to.object = from->object;
	if (to.parent != NULL)
		*to.parent = from->parent;
	if (to.count != NULL)
		*to.count = from->number;
	if (to.type != NULL)
		*to.type = from->number;
	if (to.name != NULL)
		memcpy(to.name, from->name.bytes, from->name.size + 1);
	if (to.name_size != NULL)
		*to.name_size = from->name.size;
	if (to.value != NULL && from->value.size > BUFFER_BYTES)
		return CS_ERR_TOO_BIG;
	if (to.large_value != NULL) {
		if (*to.large_value == NULL && (*to.large_value = calloc(from->value.size + 1, 1)) == NULL)
			return CS_ERR_NO_MEMORY;
		to.value = *to.large_value;
	}
	if (to.value != NULL)
		memcpy(to.value, from->value.bytes, from->value.size);
	if (to.value_size != NULL)
		*to.value_size = from->value.size;
	return CS_OK;
}

static cs_error_t query(confdb_handle_t handle, enum request id, struct fields fields, struct results results)
{
	struct ipc_message response = { 0 };
	cs_error_t result = exchange(handle, id, &fields, &response);

	if (result == CS_OK)
		result = store(&fields, results);
	free(response.bytes);
	return result;
}

static cs_error_t call(confdb_handle_t handle, enum request id, struct fields fields)
{
	return query(handle, id, fields, (struct results){ 0 });
}

/* The response has the result in its number, and an explanation in its value. */
static cs_error_t call_with_text(confdb_handle_t handle, enum request id, char *text, size_t size)
{
	struct fields fields = { .object = OBJECT_PARENT_HANDLE };
	struct ipc_message response = { 0 };
	cs_error_t result = exchange(handle, id, &fields, &response);
	bool has_text = result == CS_OK && fields.value.size > 0;

	if (result == CS_OK)
		result = fields.number;
	if (text != NULL && has_text)
		snprintf(text, size, "%s", (const char *)fields.value.bytes);
	else if (text != NULL)
		snprintf(text, size, "%s", result == CS_OK ? "" : cs_strerror(result));
	free(response.bytes);
	return result;
}

/* NULL gives a part that `exchange` refuses. */
static struct part string(const char *text)
{
	return (struct part){ text, text == NULL ? 1 : strlen(text) };
}

#define ON(...) ((struct fields){ .object = __VA_ARGS__ })
#define INTO(...) ((struct results){ __VA_ARGS__ })

cs_error_t confdb_initialize(confdb_handle_t *handle, confdb_callbacks_t *callbacks)
{
	return ipc_initialize(&service, callbacks != NULL ? callbacks : &(confdb_callbacks_t){ 0 }, handle);
}

cs_error_t confdb_finalize(confdb_handle_t handle)
{
	return ipc_finalize(&service, handle);
}

cs_error_t confdb_fd_get(confdb_handle_t handle, int *fd)
{
	return ipc_fd_get(&service, handle, fd);
}

cs_error_t confdb_dispatch(confdb_handle_t handle, cs_dispatch_flags_t flags)
{
	return ipc_dispatch(&service, handle, flags);
}

cs_error_t confdb_context_get(confdb_handle_t handle, const void **context)
{
	return ipc_context_get(&service, handle, (void **)context);
}

cs_error_t confdb_context_set(confdb_handle_t handle, const void *context)
{
	return ipc_context_set(&service, handle, context);
}

cs_error_t confdb_track_changes(confdb_handle_t handle, hdb_handle_t object, unsigned int depth)
{
	return call(handle, TRACK_START, ON(object, .number = depth));
}

cs_error_t confdb_stop_track_changes(confdb_handle_t handle)
{
	return call(handle, TRACK_STOP, ON(OBJECT_PARENT_HANDLE));
}

cs_error_t confdb_reload(confdb_handle_t handle, int flush, char *text, size_t text_size)
{
	(void)flush;
	return call_with_text(handle, RELOAD, text, text_size);
}

cs_error_t confdb_write(confdb_handle_t handle, char *text, size_t text_size)
{
	return call_with_text(handle, WRITE, text, text_size);
}

cs_error_t confdb_object_create(confdb_handle_t handle, hdb_handle_t parent, const void *name, size_t name_size,
				hdb_handle_t *object)
{
	return query(handle, OBJECT_CREATE, ON(parent, .name = { name, name_size }), INTO(.object = object));
}

cs_error_t confdb_object_destroy(confdb_handle_t handle, hdb_handle_t object)
{
	return call(handle, OBJECT_DESTROY, ON(object));
}

cs_error_t confdb_object_parent_get(confdb_handle_t handle, hdb_handle_t object, hdb_handle_t *parent)
{
	return query(handle, OBJECT_GET, ON(object), INTO(.parent = parent));
}

cs_error_t confdb_object_name_get(confdb_handle_t handle, hdb_handle_t object, char *name, size_t *name_size)
{
	return query(handle, OBJECT_GET, ON(object), INTO(.name = name, .name_size = name_size));
}

cs_error_t confdb_object_find_start(confdb_handle_t handle, hdb_handle_t parent)
{
	return call(handle, CURSOR_START, ON(parent, .number = FIND_CURSOR));
}

cs_error_t confdb_object_find(confdb_handle_t handle, hdb_handle_t parent, const void *name, size_t name_size,
			      hdb_handle_t *object)
{
	return query(handle, OBJECT_FIND, ON(parent, .name = { name, name_size }), INTO(.object = object));
}

cs_error_t confdb_object_find_destroy(confdb_handle_t handle, hdb_handle_t parent)
{
	return call(handle, CURSOR_DESTROY, ON(parent, .number = FIND_CURSOR));
}

cs_error_t confdb_object_iter_start(confdb_handle_t handle, hdb_handle_t parent)
{
	return call(handle, CURSOR_START, ON(parent, .number = OBJECT_CURSOR));
}

cs_error_t confdb_object_iter(confdb_handle_t handle, hdb_handle_t parent, hdb_handle_t *object, void *name,
			      size_t *name_size)
{
	return query(handle, OBJECT_NEXT, ON(parent), INTO(.object = object, .name = name, .name_size = name_size));
}

cs_error_t confdb_object_iter_destroy(confdb_handle_t handle, hdb_handle_t parent)
{
	return call(handle, CURSOR_DESTROY, ON(parent, .number = OBJECT_CURSOR));
}

cs_error_t confdb_key_create(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
			     const void *value, size_t value_size)
{
	return call(handle, KEY_ADD,
		    ON(object, .name = { name, name_size }, .value = { value, value_size },
		       .number = CONFDB_VALUETYPE_ANY));
}

cs_error_t confdb_key_create_typed(confdb_handle_t handle, hdb_handle_t object, const char *name, const void *value,
				   size_t value_size, confdb_value_types_t type)
{
	return call(handle, KEY_SET, ON(object, .name = string(name), .value = { value, value_size }, .number = type));
}

cs_error_t confdb_key_replace(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
			      const void *old, size_t old_size, const void *value, size_t value_size)
{
	return call(handle, KEY_REPLACE,
		    ON(object, .name = { name, name_size }, .value = { value, value_size },
		       .extra = { old, old == NULL ? 0 : old_size }, .number = old != NULL));
}

cs_error_t confdb_key_delete(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
			     const void *old, size_t old_size)
{
	return call(handle, KEY_DELETE,
		    ON(object, .name = { name, name_size }, .extra = { old, old == NULL ? 0 : old_size },
		       .number = old != NULL));
}

cs_error_t confdb_key_increment(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
				unsigned int *count)
{
	return query(handle, KEY_ADJUST, ON(object, .name = { name, name_size }, .number = 1), INTO(.count = count));
}

cs_error_t confdb_key_decrement(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
				unsigned int *count)
{
	return query(handle, KEY_ADJUST, ON(object, .name = { name, name_size }, .number = -1), INTO(.count = count));
}

cs_error_t confdb_key_get(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size, void *value,
			  size_t *value_size)
{
	return query(handle, KEY_GET, ON(object, .name = { name, name_size }),
		     INTO(.value = value, .value_size = value_size));
}

cs_error_t confdb_key_get_typed(confdb_handle_t handle, hdb_handle_t object, const char *name, void *value,
				size_t *value_size, confdb_value_types_t *type)
{
	return query(handle, KEY_GET, ON(object, .name = string(name)),
		     INTO(.value = value, .value_size = value_size, .type = type));
}

cs_error_t confdb_key_iter_start(confdb_handle_t handle, hdb_handle_t object)
{
	return call(handle, CURSOR_START, ON(object, .number = KEY_CURSOR));
}

cs_error_t confdb_key_iter(confdb_handle_t handle, hdb_handle_t object, void *name, size_t *name_size, void *value,
			   size_t *value_size)
{
	return query(handle, KEY_NEXT, ON(object),
		     INTO(.name = name, .name_size = name_size, .value = value, .value_size = value_size));
}

cs_error_t confdb_key_iter_typed(confdb_handle_t handle, hdb_handle_t object, char *name, void *value,
				 size_t *value_size, confdb_value_types_t *type)
{
	return query(handle, KEY_NEXT, ON(object),
		     INTO(.name = name, .value = value, .value_size = value_size, .type = type));
}

cs_error_t confdb_key_get_typed2(confdb_handle_t handle, hdb_handle_t object, const char *name, void **value,
				 size_t *value_size, confdb_value_types_t *type)
{
	return query(handle, KEY_GET, ON(object, .name = string(name)),
		     INTO(.large_value = value, .value_size = value_size, .type = type));
}

cs_error_t confdb_key_iter_typed2(confdb_handle_t handle, hdb_handle_t object, char *name, void **value,
				  size_t *value_size, confdb_value_types_t *type)
{
	return query(handle, KEY_NEXT, ON(object),
		     INTO(.name = name, .large_value = value, .value_size = value_size, .type = type));
}
