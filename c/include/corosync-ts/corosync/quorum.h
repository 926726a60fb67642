/* Whether this node has quorum, with the interface of corosync 1.4. See corosync-ts-quorum(3). */
#ifndef COROSYNC_QUORUM_H_DEFINED
#define COROSYNC_QUORUM_H_DEFINED

#include "corotypes.h"

/* The symbols differ from those of the distribution's libquorum, so that a process can load both. */
#define quorum_initialize corosync_ts_quorum_initialize
#define quorum_finalize corosync_ts_quorum_finalize
#define quorum_fd_get corosync_ts_quorum_fd_get
#define quorum_dispatch corosync_ts_quorum_dispatch
#define quorum_context_get corosync_ts_quorum_context_get
#define quorum_context_set corosync_ts_quorum_context_set
#define quorum_getquorate corosync_ts_quorum_getquorate
#define quorum_trackstart corosync_ts_quorum_trackstart
#define quorum_trackstop corosync_ts_quorum_trackstop

#ifdef __cplusplus
extern "C" {
#endif

typedef uint64_t quorum_handle_t;

typedef struct {
	uint32_t nodeid;
	uint32_t state;
} quorum_node_t;

/* `nodes` is valid until the callback returns. */
typedef void (*quorum_notification_fn_t)(quorum_handle_t handle, uint32_t quorate, uint64_t ring_seq,
					 uint32_t node_count, uint32_t *nodes);

typedef struct {
	quorum_notification_fn_t quorum_notify_fn;
} quorum_callbacks_t;

cs_error_t quorum_initialize(quorum_handle_t *handle, quorum_callbacks_t *callbacks);
cs_error_t quorum_finalize(quorum_handle_t handle);
cs_error_t quorum_fd_get(quorum_handle_t handle, int *fd);
cs_error_t quorum_dispatch(quorum_handle_t handle, cs_dispatch_flags_t flags);
cs_error_t quorum_context_get(quorum_handle_t handle, const void **context);
cs_error_t quorum_context_set(quorum_handle_t handle, const void *context);

/* A cluster without a quorum provider is always quorate. */
cs_error_t quorum_getquorate(quorum_handle_t handle, int *quorate);
/* Takes CS_TRACK_CURRENT, CS_TRACK_CHANGES or CS_TRACK_CHANGES_ONLY. */
cs_error_t quorum_trackstart(quorum_handle_t handle, unsigned int flags);
cs_error_t quorum_trackstop(quorum_handle_t handle);

#ifdef __cplusplus
}
#endif

#endif
