/* The EVS interface of corosync 1.x. Its error codes have the numbers of the SA Forum's. */

#include <corosync/evs.h>

#include "service.h"

/* CS_DISPATCH_ONE_NONBLOCKING, which corotypes.h of corosync 1.x lacks. */
#define DISPATCH_ONE_NONBLOCKING 4
#define POST_GROUPS_MAX 50
#define JOINED_GROUPS UINT32_MAX

struct multicast {
	evs_handle_t handle;
	evs_guarantee_t guarantee;
	const struct iovec *parts;
	unsigned int part_count;
	bool has_groups;
	const struct evs_group *groups;
	size_t group_count;
};

static size_t copy_nodes(const struct value *values, unsigned int *nodes, size_t capacity)
{
	size_t count = 0;

	for (const struct value *value = item(values, 0); value != NULL && count < capacity; value = value->next)
		nodes[count++] = integer_of(value);
	return count;
}

static void on_message(struct call *call, any_callback function)
{
	/* Programs cast the message to a structure, and the bytes in the frame are not aligned. */
	void *message = duplicate_bytes(argument(call, 2));

	if (allocated(call, message))
		((evs_deliver_fn_t)function)(call->handle, integer_argument(call, 1), message,
					     size_of(argument(call, 2)));
	free(message);
}

static void on_configuration(struct call *call, any_callback function)
{
	const struct value *ring = argument(call, 4);
	struct evs_ring_id ring_id = { integer_of(field(ring, "nodeid")), integer_of(field(ring, "seq")) };
	size_t members = count_of(argument(call, 1)), left = count_of(argument(call, 2));
	size_t joined = count_of(argument(call, 3));
	unsigned int *nodes = calloc(members + left + joined + 1, sizeof(*nodes));

	if (!allocated(call, nodes))
		return;
	copy_nodes(argument(call, 1), nodes, members);
	copy_nodes(argument(call, 2), nodes + members, left);
	copy_nodes(argument(call, 3), nodes + members + left, joined);
	((evs_confchg_fn_t)function)(call->handle, nodes, members, nodes + members, left, nodes + members + left,
				     joined, &ring_id);
	free(nodes);
}

static const struct service service = {
	.initialize = "evs_initialize",
	.select = "evs_fd_get",
	.dispatch = "evs_dispatch",
	.finalize = "evs_finalize",
	.handle = "handle",
	.accepts_pushes = true,
	.callbacks = { { "evs_deliver_fn", on_message }, { "evs_confchg_fn", on_configuration } },
};

cs_error_t evs_initialize(evs_handle_t *handle, evs_callbacks_t *callbacks)
{
	return (cs_error_t)service_initialize(&service, handle, callbacks, NULL);
}

cs_error_t evs_finalize(evs_handle_t handle)
{
	return (cs_error_t)service_finalize(&service, handle);
}

cs_error_t evs_fd_get(evs_handle_t handle, int *fd)
{
	SaSelectionObjectT selection;
	cs_error_t rc = fd == NULL ? CS_ERR_INVALID_PARAM : (cs_error_t)service_select(&service, handle, &selection);

	if (rc == CS_OK)
		*fd = selection;
	return rc;
}

cs_error_t evs_context_get(evs_handle_t handle, void **context)
{
	if (context == NULL)
		return CS_ERR_INVALID_PARAM;

	struct session *session = session_find(&service, handle);
	if (session == NULL)
		return CS_ERR_BAD_HANDLE;
	*context = session->context;
	session_release(session);
	return CS_OK;
}

cs_error_t evs_context_set(evs_handle_t handle, void *context)
{
	struct session *session = session_find(&service, handle);

	if (session == NULL)
		return CS_ERR_BAD_HANDLE;
	session->context = context;
	session_release(session);
	return CS_OK;
}

cs_error_t evs_dispatch(evs_handle_t handle, cs_dispatch_flags_t flags)
{
	if (flags == CS_DISPATCH_ONE)
		return (cs_error_t)service_dispatch_next(&service, handle);
	if ((int)flags == DISPATCH_ONE_NONBLOCKING)
		flags = CS_DISPATCH_ONE;
	return (cs_error_t)service_dispatch(&service, handle, (SaDispatchFlagsT)flags);
}

static void put_groups(struct call *call, const struct evs_group *groups, size_t count)
{
	begin_array(call, "groups");
	for (size_t i = 0; i < count && call->rc == SA_AIS_OK && require(call, groups); i++)
		put_bytes(call, NULL, groups[i].key, sizeof(groups[i].key));
	end_array(call);
}

static cs_error_t change_groups(const char *name, evs_handle_t handle, const struct evs_group *groups, size_t count)
{
	struct call call;

	call_begin(&call, name);
	put_handle(&call, "handle", handle);
	put_groups(&call, groups, count);
	call_run(&call);
	return (cs_error_t)call_end(&call);
}

cs_error_t evs_join(evs_handle_t handle, const struct evs_group *groups, size_t group_count)
{
	return change_groups(__func__, handle, groups, group_count);
}

cs_error_t evs_leave(evs_handle_t handle, const struct evs_group *groups, size_t group_count)
{
	return change_groups(__func__, handle, groups, group_count);
}

static void add_parts(struct call *call, const struct multicast *message)
{
	for (unsigned int i = 0; i < message->part_count && require(call, message->parts); i++)
		add_data(call, message->parts[i].iov_base, message->parts[i].iov_len);
}

/* True if the server cannot refuse the message, and its sender need not wait for other nodes. */
static bool is_postable(const struct multicast *message)
{
	size_t room = POST_BYTES_MAX;

	for (unsigned int i = 0; i < message->part_count; room -= message->parts[i++].iov_len)
		if (message->parts == NULL || message->parts[i].iov_len > room)
			return false;
	return (unsigned)message->guarantee <= EVS_TYPE_AGREED && message->group_count <= POST_GROUPS_MAX;
}

/* Releases the session. */
static cs_error_t post(struct session *session, const struct multicast *message)
{
	struct call call;

	post_begin(&call, session);
	add_data(&call, &(uint32_t){ to_le32(message->has_groups ? message->group_count : JOINED_GROUPS) }, 4);
	add_data(&call, message->groups, message->group_count * sizeof(struct evs_group));
	add_parts(&call, message);
	return (cs_error_t)post_end(&call, session);
}

/* Waits until the daemon has this message, and therefore the `posts` before it. The reply has the next window. */
static cs_error_t send_acknowledged(const struct multicast *message, uint64_t posts)
{
	struct call call;

	call_begin(&call, message->has_groups ? "evs_mcast_groups" : "evs_mcast_joined");
	if (message->has_groups)
		put_groups(&call, message->groups, message->group_count);
	put_handle(&call, "handle", message->handle);
	put_number(&call, "guarantee", message->guarantee);

	size_t offset = call.data.size;
	add_parts(&call, message);
	put_data_from(&call, "msg", offset);
	call_run(&call);

	struct session *session = session_find(&service, message->handle);
	if (session != NULL) {
		lock_state();
		session->posts_max = posts + integer_of(call_result(&call, "window"));
		session->posts_until_ms = monotonic_ms() + WINDOW_MS;
		unlock_state();
		session_release(session);
	}
	return (cs_error_t)call_end(&call);
}

static cs_error_t multicast(const struct multicast *message)
{
	struct session *session = session_find(&service, message->handle);

	if (session == NULL)
		return send_acknowledged(message, 0);
	lock_state();
	uint64_t posts = session->posts;
	bool is_posted = posts < session->posts_max && monotonic_ms() < session->posts_until_ms && is_postable(message);
	session->posts += is_posted;
	unlock_state();
	if (is_posted)
		return post(session, message);
	session_release(session);
	return send_acknowledged(message, posts);
}

cs_error_t evs_mcast_joined(evs_handle_t handle, evs_guarantee_t guarantee, const struct iovec *parts,
			    unsigned int part_count)
{
	return multicast(&(struct multicast){ handle, guarantee, parts, part_count, false, NULL, 0 });
}

cs_error_t evs_mcast_groups(evs_handle_t handle, evs_guarantee_t guarantee, const struct evs_group *groups,
			    size_t group_count, const struct iovec *parts, unsigned int part_count)
{
	return multicast(&(struct multicast){ handle, guarantee, parts, part_count, true, groups, group_count });
}

cs_error_t evs_membership_get(evs_handle_t handle, unsigned int *local_nodeid, unsigned int *members,
			      size_t *member_count)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "handle", handle);
	require(&call, member_count);
	if (call_run(&call)) {
		const struct value *nodes = call_result(&call, "memberList");

		if (local_nodeid != NULL)
			*local_nodeid = integer_of(call_result(&call, "localNodeid"));
		*member_count = members != NULL ? copy_nodes(nodes, members, *member_count) : count_of(nodes);
	}
	return (cs_error_t)call_end(&call);
}
