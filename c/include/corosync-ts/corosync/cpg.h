/* Closed process groups: totally ordered messages and membership changes. See corosync-ts-cpg(3). */
#ifndef COROSYNC_CPG_H_DEFINED
#define COROSYNC_CPG_H_DEFINED

#include <netinet/in.h>
#include <sys/uio.h>

#include "corotypes.h"

/* The symbols differ from those of the distribution's libcpg, so that a process can load both. */
#define cpg_initialize corosync_ts_cpg_initialize
#define cpg_model_initialize corosync_ts_cpg_model_initialize
#define cpg_finalize corosync_ts_cpg_finalize
#define cpg_fd_get corosync_ts_cpg_fd_get
#define cpg_dispatch corosync_ts_cpg_dispatch
#define cpg_context_get corosync_ts_cpg_context_get
#define cpg_context_set corosync_ts_cpg_context_set
#define cpg_join corosync_ts_cpg_join
#define cpg_leave corosync_ts_cpg_leave
#define cpg_local_get corosync_ts_cpg_local_get
#define cpg_membership_get corosync_ts_cpg_membership_get
#define cpg_mcast_joined corosync_ts_cpg_mcast_joined
#define cpg_flow_control_state_get corosync_ts_cpg_flow_control_state_get
#define cpg_max_atomic_msgsize_get corosync_ts_cpg_max_atomic_msgsize_get
#define cpg_zcb_alloc corosync_ts_cpg_zcb_alloc
#define cpg_zcb_free corosync_ts_cpg_zcb_free
#define cpg_zcb_mcast_joined corosync_ts_cpg_zcb_mcast_joined
#define cpg_iteration_initialize corosync_ts_cpg_iteration_initialize
#define cpg_iteration_next corosync_ts_cpg_iteration_next
#define cpg_iteration_finalize corosync_ts_cpg_iteration_finalize

#ifdef __cplusplus
extern "C" {
#endif

#define CPG_MAX_NAME_LENGTH 128
#define CPG_MEMBERS_MAX 128

typedef uint64_t cpg_handle_t;
typedef uint64_t cpg_iteration_handle_t;

/* As in C corosync, all four mean agreed order. */
typedef enum { CPG_TYPE_UNORDERED = 0, CPG_TYPE_FIFO = 1, CPG_TYPE_AGREED = 2, CPG_TYPE_SAFE = 3 } cpg_guarantee_t;
typedef enum { CPG_FLOW_CONTROL_DISABLED = 0, CPG_FLOW_CONTROL_ENABLED = 1 } cpg_flow_control_state_t;
typedef enum { CPG_ITERATION_NAME_ONLY = 1, CPG_ITERATION_ONE_GROUP = 2, CPG_ITERATION_ALL = 3 } cpg_iteration_type_t;
typedef enum { CPG_MODEL_V1 = 1 } cpg_model_t;

typedef enum {
	CPG_REASON_UNDEFINED = 0,
	CPG_REASON_JOIN = 1,
	CPG_REASON_LEAVE = 2,
	CPG_REASON_NODEDOWN = 3,
	CPG_REASON_NODEUP = 4,
	CPG_REASON_PROCDOWN = 5
} cpg_reason_t;

/* Any bytes; a terminator that `length` counts is part of the name. */
struct cpg_name {
	uint32_t length;
	char value[CPG_MAX_NAME_LENGTH];
};

struct cpg_address {
	uint32_t nodeid;
	uint32_t pid;
	/* A cpg_reason_t, in the lists of those that left or joined. */
	uint32_t reason;
};

struct cpg_ring_id {
	uint32_t nodeid;
	uint64_t seq;
};

struct cpg_iteration_description_t {
	struct cpg_name group;
	uint32_t nodeid;
	uint32_t pid;
};

/* The arguments of a callback are valid until it returns. Any callback may be NULL. */
typedef void (*cpg_deliver_fn_t)(cpg_handle_t handle, const struct cpg_name *group, uint32_t nodeid, uint32_t pid,
				 void *message, size_t size);
typedef void (*cpg_confchg_fn_t)(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
				 size_t member_count, const struct cpg_address *left, size_t left_count,
				 const struct cpg_address *joined, size_t joined_count);
typedef void (*cpg_totem_confchg_fn_t)(cpg_handle_t handle, struct cpg_ring_id ring_id, uint32_t node_count,
				       const uint32_t *nodes);

typedef struct {
	cpg_deliver_fn_t cpg_deliver_fn;
	cpg_confchg_fn_t cpg_confchg_fn;
} cpg_callbacks_t;

typedef struct {
	cpg_model_t model;
} cpg_model_data_t;

/* A flag: also report the current ring after the join. */
#define CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF 1

typedef struct {
	cpg_model_t model;
	cpg_deliver_fn_t cpg_deliver_fn;
	cpg_confchg_fn_t cpg_confchg_fn;
	cpg_totem_confchg_fn_t cpg_totem_confchg_fn;
	unsigned int flags;
} cpg_model_v1_data_t;

cs_error_t cpg_initialize(cpg_handle_t *handle, cpg_callbacks_t *callbacks);
/* `data` points to a cpg_model_v1_data_t. */
cs_error_t cpg_model_initialize(cpg_handle_t *handle, cpg_model_t model, cpg_model_data_t *data, void *context);
cs_error_t cpg_finalize(cpg_handle_t handle);
cs_error_t cpg_fd_get(cpg_handle_t handle, int *fd);
cs_error_t cpg_dispatch(cpg_handle_t handle, cs_dispatch_flags_t flags);
cs_error_t cpg_context_get(cpg_handle_t handle, void **context);
cs_error_t cpg_context_set(cpg_handle_t handle, void *context);

/* A handle is a member of at most one group. */
cs_error_t cpg_join(cpg_handle_t handle, const struct cpg_name *group);
cs_error_t cpg_leave(cpg_handle_t handle, const struct cpg_name *group);
cs_error_t cpg_local_get(cpg_handle_t handle, unsigned int *nodeid);
/* `count` gives the capacity of `members`, and receives their number. */
cs_error_t cpg_membership_get(cpg_handle_t handle, struct cpg_name *group, struct cpg_address *members, int *count);

/* After CS_ERR_TRY_AGAIN, dispatch and repeat the call. */
cs_error_t cpg_mcast_joined(cpg_handle_t handle, cpg_guarantee_t guarantee, const struct iovec *parts,
			    unsigned int part_count);
cs_error_t cpg_flow_control_state_get(cpg_handle_t handle, cpg_flow_control_state_t *state);
/* Larger messages are sent in fragments. */
cs_error_t cpg_max_atomic_msgsize_get(cpg_handle_t handle, uint32_t *size);
cs_error_t cpg_zcb_alloc(cpg_handle_t handle, size_t size, void **buffer);
cs_error_t cpg_zcb_free(cpg_handle_t handle, void *buffer);
cs_error_t cpg_zcb_mcast_joined(cpg_handle_t handle, cpg_guarantee_t guarantee, void *buffer, size_t size);

/* `group` is NULL, except with CPG_ITERATION_ONE_GROUP. */
cs_error_t cpg_iteration_initialize(cpg_handle_t handle, cpg_iteration_type_t type, const struct cpg_name *group,
				    cpg_iteration_handle_t *iteration);
/* Returns CS_ERR_NO_SECTIONS at the end. */
cs_error_t cpg_iteration_next(cpg_iteration_handle_t iteration, struct cpg_iteration_description_t *entry);
cs_error_t cpg_iteration_finalize(cpg_iteration_handle_t iteration);

#ifdef __cplusplus
}
#endif

#endif
