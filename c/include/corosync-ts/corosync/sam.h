/* Restarts a process that crashes or hangs, with the interface of corosync 1.4 and later. See corosync-ts-sam(3). */
#ifndef COROSYNC_SAM_H_DEFINED
#define COROSYNC_SAM_H_DEFINED

#include <stddef.h>

#include "corotypes.h"

/* The symbols differ from those of the distribution's libsam, so that a process can load both. */
#define sam_initialize corosync_ts_sam_initialize
#define sam_finalize corosync_ts_sam_finalize
#define sam_register corosync_ts_sam_register
#define sam_start corosync_ts_sam_start
#define sam_stop corosync_ts_sam_stop
#define sam_hc_send corosync_ts_sam_hc_send
#define sam_hc_callback_register corosync_ts_sam_hc_callback_register
#define sam_warn_signal_set corosync_ts_sam_warn_signal_set
#define sam_mark_failed corosync_ts_sam_mark_failed
#define sam_data_store corosync_ts_sam_data_store
#define sam_data_getsize corosync_ts_sam_data_getsize
#define sam_data_restore corosync_ts_sam_data_restore

#ifdef __cplusplus
extern "C" {
#endif

/* QUIT or RESTART, optionally with the flags QUORUM and CMAP. Only these flags need a daemon. */
typedef enum {
	SAM_RECOVERY_POLICY_QUIT = 0x01,
	SAM_RECOVERY_POLICY_RESTART = 0x02,
	SAM_RECOVERY_POLICY_QUORUM = 0x08,
	SAM_RECOVERY_POLICY_QUORUM_QUIT = 0x09,
	SAM_RECOVERY_POLICY_QUORUM_RESTART = 0x0a,
	SAM_RECOVERY_POLICY_CMAP = 0x10,
	SAM_RECOVERY_POLICY_CONFDB = SAM_RECOVERY_POLICY_CMAP
} sam_recovery_policy_t;

/* Returns 0 if the process is healthy. It runs in a thread of the library, four times per interval. */
typedef int (*sam_hc_callback_t)(void);

/* With an interval of 0, no heartbeats are expected. */
cs_error_t sam_initialize(int interval_ms, sam_recovery_policy_t policy);
cs_error_t sam_finalize(void);
/* Forks, and returns in each new child. The calling process becomes the supervisor. The first instance is 1. */
cs_error_t sam_register(unsigned int *instance);
/* Between these two, an exit or a missing heartbeat is a failure. */
cs_error_t sam_start(void);
cs_error_t sam_stop(void);
cs_error_t sam_hc_send(void);
cs_error_t sam_hc_callback_register(sam_hc_callback_t callback);
cs_error_t sam_warn_signal_set(int signal_number);
/* Has this process killed, and not restarted. Needs SAM_RECOVERY_POLICY_CMAP. */
cs_error_t sam_mark_failed(void);

/* Up to 16 MiB that survive restarts. NULL deletes them. */
cs_error_t sam_data_store(const void *data, size_t size);
cs_error_t sam_data_getsize(size_t *size);
cs_error_t sam_data_restore(void *data, size_t size);

#ifdef __cplusplus
}
#endif

#endif
