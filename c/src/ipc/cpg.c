/* Handles, membership and iteration of process groups. */
#include <corosync/corodefs.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cpg-state.h"

/* Offsets in requests. */
enum { GROUP = 16, GROUP_BYTES = 152, MEMBER_PID = 152, LEAVE_BYTES = 160, JOIN_FLAGS = 160, JOIN_BYTES = 168 };
enum { ITERATION_TYPE = 152, ITERATION_BYTES = 160, STEP_ITERATION = 16, STEP_BYTES = 24 };
/* Offsets in responses. */
enum { VALUE = 24, VALUE_BYTES = 32 };
enum { ENTRY_GROUP = 24, ENTRY_NODE = 160, ENTRY_PID = 164, ENTRY_BYTES = 168 };

const struct ipc_service cpg_service = {
	.name = "cpg",
	.state_size = sizeof(struct cpg_state),
	.deliver = deliver_group_event,
	.prepare = reassemble,
	.destroy = drop_assemblies,
	/* Otherwise, the join of a new handle could overtake the end of this one, and get CS_ERR_EXIST. */
	.finalize_id = REQUEST_FINALIZE,
};

cs_error_t cpg_model_initialize(cpg_handle_t *handle, cpg_model_t model, cpg_model_data_t *data, void *context)
{
	struct cpg_state state = { 0 };

	if (model != CPG_MODEL_V1)
		return CS_ERR_INVALID_PARAM;
	if (data != NULL)
		memcpy(&state.model, data, sizeof(state.model));
	if ((state.model.flags & ~CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF) != 0)
		return CS_ERR_INVALID_PARAM;

	cs_error_t rc = ipc_initialize(&cpg_service, &state, handle);
	return rc == CS_OK ? cpg_context_set(*handle, context) : rc;
}

cs_error_t cpg_initialize(cpg_handle_t *handle, cpg_callbacks_t *callbacks)
{
	cpg_model_v1_data_t data = { .model = CPG_MODEL_V1 };

	if (callbacks != NULL) {
		data.cpg_deliver_fn = callbacks->cpg_deliver_fn;
		data.cpg_confchg_fn = callbacks->cpg_confchg_fn;
	}
	return cpg_model_initialize(handle, CPG_MODEL_V1, (cpg_model_data_t *)&data, NULL);
}

cs_error_t cpg_finalize(cpg_handle_t handle)
{
	return ipc_finalize(&cpg_service, handle);
}

cs_error_t cpg_fd_get(cpg_handle_t handle, int *fd)
{
	return ipc_fd_get(&cpg_service, handle, fd);
}

cs_error_t cpg_dispatch(cpg_handle_t handle, cs_dispatch_flags_t flags)
{
	return ipc_dispatch(&cpg_service, handle, flags);
}

cs_error_t cpg_context_get(cpg_handle_t handle, void **context)
{
	return ipc_context_get(&cpg_service, handle, context);
}

cs_error_t cpg_context_set(cpg_handle_t handle, void *context)
{
	return ipc_context_set(&cpg_service, handle, context);
}

static cs_error_t write_group(uint8_t *request, const struct cpg_name *group)
{
	if (group == NULL)
		return CS_ERR_INVALID_PARAM;
	if (group->length > CPG_MAX_NAME_LENGTH)
		return CS_ERR_NAME_TOO_LONG;
	write_u32(request + GROUP, group->length);
	memcpy(request + GROUP + NAME_VALUE, group->value, group->length);
	return CS_OK;
}

/* The daemon responds with CS_ERR_BUSY until the previous join or leave is delivered. */
static cs_error_t change_membership(struct ipc_client *client, const struct ipc_request *request)
{
	struct cpg_state *state = ipc_state(client);
	cs_error_t rc;

	write_u32(request->bytes + MEMBER_PID, (uint32_t)state->self);
	while ((rc = ipc_call_locked(client, request, NULL, 0)) == CS_ERR_BUSY)
		poll(NULL, 0, RETRY_MS);
	if (rc == CS_OK)
		state->is_joined = request->id == REQUEST_JOIN;
	return rc;
}

cs_error_t cpg_join(cpg_handle_t handle, const struct cpg_name *group)
{
	uint8_t request[JOIN_BYTES] = { 0 };
	unsigned int nodeid = 0;
	cs_error_t rc = write_group(request, group);

	if (rc == CS_OK)
		rc = cpg_local_get(handle, &nodeid);
	if (rc != CS_OK)
		return rc;

	struct ipc_client *client = ipc_lock(&cpg_service, handle);
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;

	struct cpg_state *state = ipc_state(client);
	write_u32(request + JOIN_FLAGS, state->model.flags);
	if (state->is_joined) {
		rc = CS_ERR_EXIST;
	} else {
		state->group = *group;
		state->self = member_id(nodeid, getpid());
		rc = change_membership(client, IPC_REQUEST(REQUEST_JOIN, request));
	}
	ipc_unlock(client);
	return rc;
}

/* The manual of 1.4 says that the name is ignored. */
cs_error_t cpg_leave(cpg_handle_t handle, const struct cpg_name *group)
{
	struct ipc_client *client = ipc_lock(&cpg_service, handle);
	uint8_t request[LEAVE_BYTES] = { 0 };

	(void)group;
	if (client == NULL)
		return CS_ERR_BAD_HANDLE;
	write_group(request, &((struct cpg_state *)ipc_state(client))->group);

	cs_error_t rc = change_membership(client, IPC_REQUEST(REQUEST_LEAVE, request));
	ipc_unlock(client);
	return rc;
}

cs_error_t cpg_local_get(cpg_handle_t handle, unsigned int *nodeid)
{
	uint8_t request[IPC_REQUEST_HEADER_BYTES], response[VALUE_BYTES];

	if (nodeid == NULL)
		return CS_ERR_INVALID_PARAM;

	cs_error_t rc = ipc_call(&cpg_service, handle, IPC_REQUEST(REQUEST_LOCAL_GET, request), response, VALUE_BYTES);
	if (rc == CS_OK)
		*nodeid = read_u32(response + VALUE);
	return rc;
}

cs_error_t cpg_membership_get(cpg_handle_t handle, struct cpg_name *group, struct cpg_address *members, int *count)
{
	uint8_t request[GROUP_BYTES] = { 0 }, response[VALUE_BYTES + PROCESSOR_COUNT_MAX * ADDRESS_BYTES];
	cs_error_t rc = members == NULL || count == NULL ? CS_ERR_INVALID_PARAM : write_group(request, group);

	if (rc == CS_OK)
		rc = ipc_call(&cpg_service, handle, IPC_REQUEST(REQUEST_MEMBERSHIP, request), response, sizeof(response));
	if (rc != CS_OK)
		return rc;

	/* C corosync ignores the capacity, so programs often pass none. */
	uint32_t found = read_u32(response + VALUE), capacity = *count > 0 ? *count : CPG_MEMBERS_MAX;
	if (found > PROCESSOR_COUNT_MAX)
		return CS_ERR_LIBRARY;
	read_addresses(response + VALUE_BYTES, members, found < capacity ? found : capacity);
	*count = found;
	return found <= capacity ? CS_OK : CS_ERR_NO_SPACE;
}

/* An iteration handle has the client's handle in its upper half, and the daemon's number in the lower. */
cs_error_t cpg_iteration_initialize(cpg_handle_t handle, cpg_iteration_type_t type, const struct cpg_name *group,
				    cpg_iteration_handle_t *iteration)
{
	uint8_t request[ITERATION_BYTES] = { 0 }, response[VALUE_BYTES];

	if (iteration == NULL || (group != NULL) != (type == CPG_ITERATION_ONE_GROUP))
		return CS_ERR_INVALID_PARAM;
	write_u32(request + ITERATION_TYPE, type);

	cs_error_t rc = group != NULL ? write_group(request, group) : CS_OK;
	if (rc == CS_OK)
		rc = ipc_call(&cpg_service, handle, IPC_REQUEST(REQUEST_ITERATION_INITIALIZE, request), response,
			      sizeof(response));
	if (rc == CS_OK)
		*iteration = handle << 32 | read_u32(response + VALUE);
	return rc;
}

static cs_error_t call_iteration(cpg_iteration_handle_t iteration, uint32_t id, uint8_t *response, size_t size)
{
	struct ipc_client *client = ipc_lock(&cpg_service, iteration >> 32);
	uint8_t request[STEP_BYTES] = { 0 };

	if (client == NULL)
		return CS_ERR_BAD_HANDLE;
	write_u32(request + STEP_ITERATION, (uint32_t)iteration);

	cs_error_t rc = ipc_call_locked(client, IPC_REQUEST(id, request), response, size);
	/* That is the daemon's code for an unknown iteration. */
	if (rc == CS_ERR_LIBRARY && !ipc_is_lost(client))
		rc = CS_ERR_BAD_HANDLE;
	ipc_unlock(client);
	return rc;
}

cs_error_t cpg_iteration_next(cpg_iteration_handle_t iteration, struct cpg_iteration_description_t *entry)
{
	uint8_t response[ENTRY_BYTES];

	if (entry == NULL)
		return CS_ERR_INVALID_PARAM;

	cs_error_t rc = call_iteration(iteration, REQUEST_ITERATION_NEXT, response, sizeof(response));
	if (rc != CS_OK)
		return rc;
	entry->nodeid = read_u32(response + ENTRY_NODE);
	entry->pid = read_u32(response + ENTRY_PID);
	return read_name(response + ENTRY_GROUP, &entry->group) ? CS_OK : CS_ERR_LIBRARY;
}

cs_error_t cpg_iteration_finalize(cpg_iteration_handle_t iteration)
{
	return call_iteration(iteration, REQUEST_ITERATION_FINALIZE, NULL, 0);
}
