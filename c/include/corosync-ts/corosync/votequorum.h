/* The votes of the cluster, with the interface of corosync 1.4. See corosync-ts-votequorum(3). The daemon has no
 * requests for votequorum_qdisk_*, votequorum_setstate and votequorum_leaving, so they are absent. */
#ifndef COROSYNC_VOTEQUORUM_H_DEFINED
#define COROSYNC_VOTEQUORUM_H_DEFINED

#include "corotypes.h"

/* The symbols differ from those of the distribution's libvotequorum, so that a process can load both. */
#define votequorum_initialize corosync_ts_votequorum_initialize
#define votequorum_finalize corosync_ts_votequorum_finalize
#define votequorum_fd_get corosync_ts_votequorum_fd_get
#define votequorum_dispatch corosync_ts_votequorum_dispatch
#define votequorum_context_get corosync_ts_votequorum_context_get
#define votequorum_context_set corosync_ts_votequorum_context_set
#define votequorum_getinfo corosync_ts_votequorum_getinfo
#define votequorum_setexpected corosync_ts_votequorum_setexpected
#define votequorum_setvotes corosync_ts_votequorum_setvotes
#define votequorum_trackstart corosync_ts_votequorum_trackstart
#define votequorum_trackstop corosync_ts_votequorum_trackstop

#ifdef __cplusplus
extern "C" {
#endif

#define VOTEQUORUM_NODEID_US 0

/* The first two are never set. */
#define VOTEQUORUM_INFO_FLAG_HASSTATE 1
#define VOTEQUORUM_INFO_FLAG_DISALLOWED 2
#define VOTEQUORUM_INFO_FLAG_TWONODE 4
#define VOTEQUORUM_INFO_FLAG_QUORATE 8

/* The first and the last never occur. */
#define NODESTATE_JOINING 1
#define NODESTATE_MEMBER 2
#define NODESTATE_DEAD 3
#define NODESTATE_LEAVING 4
#define NODESTATE_DISALLOWED 5

typedef uint64_t votequorum_handle_t;

struct votequorum_info {
	unsigned int node_id;
	unsigned int node_votes;
	unsigned int node_expected_votes;
	unsigned int highest_expected;
	unsigned int total_votes;
	unsigned int quorum;
	unsigned int flags;
};

typedef struct {
	uint32_t nodeid;
	uint32_t state;
} votequorum_node_t;

/* `context` is that of votequorum_trackstart. `nodes` is valid until the callback returns. */
typedef void (*votequorum_notification_fn_t)(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
					     uint32_t node_count, votequorum_node_t nodes[]);
typedef void (*votequorum_expectedvotes_notification_fn_t)(votequorum_handle_t handle, uint64_t context,
							   uint32_t expected_votes);

typedef struct {
	votequorum_notification_fn_t votequorum_notify_fn;
	votequorum_expectedvotes_notification_fn_t votequorum_expectedvotes_notify_fn;
} votequorum_callbacks_t;

cs_error_t votequorum_initialize(votequorum_handle_t *handle, votequorum_callbacks_t *callbacks);
cs_error_t votequorum_finalize(votequorum_handle_t handle);
cs_error_t votequorum_fd_get(votequorum_handle_t handle, int *fd);
cs_error_t votequorum_dispatch(votequorum_handle_t handle, cs_dispatch_flags_t flags);
cs_error_t votequorum_context_get(votequorum_handle_t handle, void **context);
cs_error_t votequorum_context_set(votequorum_handle_t handle, void *context);

cs_error_t votequorum_getinfo(votequorum_handle_t handle, unsigned int nodeid, struct votequorum_info *info);
cs_error_t votequorum_setexpected(votequorum_handle_t handle, unsigned int expected_votes);
cs_error_t votequorum_setvotes(votequorum_handle_t handle, unsigned int nodeid, unsigned int votes);
cs_error_t votequorum_trackstart(votequorum_handle_t handle, uint64_t context, unsigned int flags);
cs_error_t votequorum_trackstop(votequorum_handle_t handle);

#ifdef __cplusplus
}
#endif

#endif
