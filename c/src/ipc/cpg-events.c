/* Turns the events of a process group into callbacks, and reassembles large messages. */
#include <stdlib.h>
#include <string.h>

#include "cpg-state.h"
#include "system.h"

enum { EVENT_CHANGE = 4, EVENT_MESSAGE = 5, EVENT_RING = 13, EVENT_FRAGMENT = 17 };
enum { EVENT_NAME = 24 };
enum { CHANGE_MEMBERS = 160, CHANGE_JOINED = 168, CHANGE_LEFT = 176, CHANGE_ADDRESSES = 184 };
enum { MESSAGE_SIZE = 160, MESSAGE_NODE = 168, MESSAGE_PID = 176, MESSAGE_DATA = 184 };
/* A fragment begins like its message, up to the size. */
enum { FRAGMENT_SIZE = 168, FRAGMENT_NODE = 176, FRAGMENT_PID = 184, FRAGMENT_TYPE = 192, FRAGMENT_DATA = 200 };
enum { RING_NODE = 24, RING_SEQ = 32, RING_COUNT = 40, RING_MEMBERS = 44 };

struct assembly {
	struct assembly *next;
	uint64_t sender;
	/* An EVENT_MESSAGE. It grows with the fragments, so that a claimed size costs no memory. */
	struct ipc_message event;
};

/* The lengths of the lists in an EVENT_CHANGE, in their order. */
struct change {
	size_t members, left, joined;
};

bool read_name(const uint8_t *at, struct cpg_name *name)
{
	if (read_u32(at) > CPG_MAX_NAME_LENGTH)
		return false;
	*name = (struct cpg_name){ .length = read_u32(at) };
	memcpy(name->value, at + NAME_VALUE, name->length);
	return true;
}

void read_addresses(const uint8_t *at, struct cpg_address *addresses, size_t count)
{
	for (size_t i = 0; i < count; i++, at += ADDRESS_BYTES)
		addresses[i] = (struct cpg_address){ read_u32(at), read_u32(at + ADDRESS_PID), read_u32(at + ADDRESS_REASON) };
}

static bool read_change(const struct ipc_message *event, struct change *change)
{
	if (event->size < CHANGE_ADDRESSES)
		return false;
	change->members = read_u32(event->bytes + CHANGE_MEMBERS);
	change->left = read_u32(event->bytes + CHANGE_LEFT);
	change->joined = read_u32(event->bytes + CHANGE_JOINED);

	uint64_t count = (uint64_t)change->members + change->left + change->joined;
	return count <= (event->size - CHANGE_ADDRESSES) / ADDRESS_BYTES;
}

static struct assembly **find_assembly(struct cpg_state *state, uint64_t sender)
{
	struct assembly **link = &state->assemblies;

	while (*link != NULL && (*link)->sender != sender)
		link = &(*link)->next;
	return link;
}

static void drop_assembly(struct assembly **link)
{
	struct assembly *assembly = *link;

	if (assembly == NULL)
		return;
	*link = assembly->next;
	free(assembly->event.bytes);
	free(assembly);
}

void drop_assemblies(void *argument)
{
	struct cpg_state *state = argument;

	while (state->assemblies != NULL)
		drop_assembly(&state->assemblies);
}

static bool append(struct ipc_message *event, const uint8_t *data, size_t size)
{
	uint8_t *bytes = realloc(event->bytes, event->size + size);

	if (bytes == NULL)
		return false;
	memcpy(bytes + event->size, data, size);
	*event = (struct ipc_message){ bytes, event->size + size };
	return true;
}

static bool begin_assembly(struct cpg_state *state, uint64_t sender, const uint8_t *fragment)
{
	struct assembly *assembly = calloc(1, sizeof(*assembly));

	if (assembly == NULL || !append(&assembly->event, fragment, MESSAGE_DATA)) {
		free(assembly);
		return false;
	}
	write_u32(assembly->event.bytes + IPC_ID, EVENT_MESSAGE);
	write_u32(assembly->event.bytes + MESSAGE_NODE, read_u32(fragment + FRAGMENT_NODE));
	write_u32(assembly->event.bytes + MESSAGE_PID, read_u32(fragment + FRAGMENT_PID));
	drop_assembly(find_assembly(state, sender));
	assembly->sender = sender;
	assembly->next = state->assemblies;
	state->assemblies = assembly;
	return true;
}

static cs_error_t add_fragment(struct cpg_state *state, struct ipc_message *event)
{
	const uint8_t *bytes = event->bytes;

	if (event->size < FRAGMENT_DATA || read_u32(bytes + FRAGMENT_SIZE) > event->size - FRAGMENT_DATA)
		return CS_ERR_LIBRARY;

	uint64_t sender = member_id(read_u32(bytes + FRAGMENT_NODE), read_u32(bytes + FRAGMENT_PID));
	uint32_t type = read_u32(bytes + FRAGMENT_TYPE);
	if (type == FRAGMENT_FIRST && !begin_assembly(state, sender, bytes))
		return CS_ERR_NO_MEMORY;

	struct assembly **link = find_assembly(state, sender);
	if (*link == NULL) {
		if (type == FRAGMENT_LAST)
			hint("this process has missed a large CPG message whose start its daemon lacks; see the daemon's log");
		return CS_OK;
	}

	struct ipc_message *whole = &(*link)->event;
	if (!append(whole, bytes + FRAGMENT_DATA, read_u32(bytes + FRAGMENT_SIZE)))
		return CS_ERR_NO_MEMORY;

	size_t size = whole->size - MESSAGE_DATA, total = read_u32(whole->bytes + MESSAGE_SIZE);
	if (type == FRAGMENT_LAST && size == total) {
		free(event->bytes);
		*event = *whole;
		whole->bytes = NULL;
	}
	/* Sizes that do not add up are the sender's fault, and must not disconnect its receivers. */
	if (type == FRAGMENT_LAST || size > total)
		drop_assembly(link);
	return CS_OK;
}

static cs_error_t forget_leavers(struct cpg_state *state, const struct ipc_message *event)
{
	struct change change;

	if (!read_change(event, &change))
		return CS_ERR_LIBRARY;
	for (size_t i = change.members; i < change.members + change.left; i++) {
		const uint8_t *address = event->bytes + CHANGE_ADDRESSES + i * ADDRESS_BYTES;
		uint64_t member = member_id(read_u32(address), read_u32(address + ADDRESS_PID));

		/* After a rejoin, the end of another message could otherwise complete one of these. */
		if (member == state->self)
			drop_assemblies(state);
		else
			drop_assembly(find_assembly(state, member));
	}
	return CS_OK;
}

cs_error_t reassemble(void *state, struct ipc_message *event)
{
	switch (read_u32(event->bytes + IPC_ID)) {
	case EVENT_FRAGMENT:
		return add_fragment(state, event);
	case EVENT_CHANGE:
		return forget_leavers(state, event);
	default:
		return CS_OK;
	}
}

static cs_error_t deliver_message(cpg_handle_t handle, cpg_deliver_fn_t callback, struct ipc_message *event)
{
	uint8_t *bytes = event->bytes;
	struct cpg_name group;

	if (event->size < MESSAGE_DATA || read_u32(bytes + MESSAGE_SIZE) > event->size - MESSAGE_DATA ||
	    !read_name(bytes + EVENT_NAME, &group))
		return CS_ERR_LIBRARY;
	if (callback != NULL)
		callback(handle, &group, read_u32(bytes + MESSAGE_NODE), read_u32(bytes + MESSAGE_PID),
			 bytes + MESSAGE_DATA, read_u32(bytes + MESSAGE_SIZE));
	return CS_OK;
}

static cs_error_t deliver_change(cpg_handle_t handle, cpg_confchg_fn_t callback, struct ipc_message *event)
{
	struct change change;
	struct cpg_name group;

	if (!read_change(event, &change) || !read_name(event->bytes + EVENT_NAME, &group))
		return CS_ERR_LIBRARY;

	/* Decoded addresses are smaller, so they can overwrite the event from its start. */
	struct cpg_address *members = (struct cpg_address *)event->bytes, *left = members + change.members;
	read_addresses(event->bytes + CHANGE_ADDRESSES, members, change.members + change.left + change.joined);
	if (callback != NULL)
		callback(handle, &group, members, change.members, left, change.left, left + change.left, change.joined);
	return CS_OK;
}

static cs_error_t deliver_ring(cpg_handle_t handle, cpg_totem_confchg_fn_t callback, struct ipc_message *event)
{
	if (event->size < RING_MEMBERS)
		return CS_ERR_LIBRARY;

	struct cpg_ring_id ring = { read_u32(event->bytes + RING_NODE), read_u64(event->bytes + RING_SEQ) };
	uint32_t count = read_u32(event->bytes + RING_COUNT), *members = ipc_words(event, RING_MEMBERS, count);
	if (members == NULL)
		return CS_ERR_LIBRARY;
	if (callback != NULL)
		callback(handle, ring, count, members);
	return CS_OK;
}

cs_error_t deliver_group_event(uint64_t handle, void *state, struct ipc_message *event)
{
	const cpg_model_v1_data_t *model = &((struct cpg_state *)state)->model;

	switch (read_u32(event->bytes + IPC_ID)) {
	case EVENT_MESSAGE:
		return deliver_message(handle, model->cpg_deliver_fn, event);
	case EVENT_CHANGE:
		return deliver_change(handle, model->cpg_confchg_fn, event);
	case EVENT_RING:
		return deliver_ring(handle, model->cpg_totem_confchg_fn, event);
	case EVENT_FRAGMENT:
		return IPC_NO_CALLBACK;
	default:
		return CS_ERR_LIBRARY;
	}
}
