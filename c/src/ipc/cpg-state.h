/* What the files of libcpg share. The messages are in spec/services.md, section 2. */
#ifndef IPC_CPG_STATE_H
#define IPC_CPG_STATE_H

#include <corosync/cpg.h>

#include "client.h"

enum {
	REQUEST_JOIN = 0,
	REQUEST_LEAVE = 1,
	REQUEST_MCAST = 2,
	REQUEST_MEMBERSHIP = 3,
	REQUEST_LOCAL_GET = 4,
	REQUEST_ITERATION_INITIALIZE = 5,
	REQUEST_ITERATION_NEXT = 6,
	REQUEST_ITERATION_FINALIZE = 7,
	REQUEST_FINALIZE = 8,
	REQUEST_FRAGMENT = 12,
};
enum { FRAGMENT_FIRST = 1, FRAGMENT_CONTINUED = 2, FRAGMENT_LAST = 3 };
enum { NAME_VALUE = 8, ADDRESS_PID = 8, ADDRESS_REASON = 16, ADDRESS_BYTES = 24 };

/* The pause before the library repeats a request. */
#define RETRY_MS 1

struct cpg_state {
	cpg_model_v1_data_t model;
	/* These two are guarded by ipc_lock. */
	struct cpg_name group;
	bool is_joined;
	/* The member_id under which the handle joins. */
	_Atomic uint64_t self;
	/* Messages of which fragments are missing. Only reassemble uses them. */
	struct assembly *assemblies;
};

extern const struct ipc_service cpg_service;

static inline uint64_t member_id(uint32_t nodeid, uint32_t pid)
{
	return (uint64_t)nodeid << 32 | pid;
}

/* Returns false if the name is too long. */
bool read_name(const uint8_t *at, struct cpg_name *name);
void read_addresses(const uint8_t *at, struct cpg_address *addresses, size_t count);

/* The hooks of cpg_service. */
cs_error_t reassemble(void *state, struct ipc_message *event);
cs_error_t deliver_group_event(uint64_t handle, void *state, struct ipc_message *event);
void drop_assemblies(void *state);

#endif
