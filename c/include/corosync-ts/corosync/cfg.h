/* Addresses, links and administration of nodes, with the interface of corosync 3. See corosync-ts-cfg(3). */
#ifndef COROSYNC_CFG_H_DEFINED
#define COROSYNC_CFG_H_DEFINED

#include <netinet/in.h>

#include "corotypes.h"

/* The symbols differ from those of the distribution's libcfg, so that a process can load both. */
#define corosync_cfg_initialize corosync_ts_cfg_initialize
#define corosync_cfg_finalize corosync_ts_cfg_finalize
#define corosync_cfg_fd_get corosync_ts_cfg_fd_get
#define corosync_cfg_dispatch corosync_ts_cfg_dispatch
#define corosync_cfg_local_get corosync_ts_cfg_local_get
#define corosync_cfg_get_node_addrs corosync_ts_cfg_get_node_addrs
#define corosync_cfg_ring_status_get corosync_ts_cfg_ring_status_get
#define corosync_cfg_node_status_get corosync_ts_cfg_node_status_get
#define corosync_cfg_reload_config corosync_ts_cfg_reload_config
#define corosync_cfg_reopen_log_files corosync_ts_cfg_reopen_log_files
#define corosync_cfg_kill_node corosync_ts_cfg_kill_node
#define corosync_cfg_try_shutdown corosync_ts_cfg_try_shutdown
#define corosync_cfg_trackstart corosync_ts_cfg_trackstart
#define corosync_cfg_trackstop corosync_ts_cfg_trackstop
#define corosync_cfg_replyto_shutdown corosync_ts_cfg_replyto_shutdown

#ifdef __cplusplus
extern "C" {
#endif

#define CFG_MAX_HOST_LEN 256
#define CFG_MAX_LINKS 8

typedef uint64_t corosync_cfg_handle_t;

typedef enum {
	/* Any tracking client can refuse. */
	COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST = 0,
	/* The daemon waits for the replies, but ignores refusals. */
	COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS = 1,
	/* No client is asked. */
	COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE = 2
} corosync_cfg_shutdown_flags_t;

typedef enum {
	COROSYNC_CFG_SHUTDOWN_FLAG_NO = 0,
	COROSYNC_CFG_SHUTDOWN_FLAG_YES = 1
} corosync_cfg_shutdown_reply_flags_t;

typedef void (*corosync_cfg_shutdown_callback_t)(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags);

typedef struct {
	corosync_cfg_shutdown_callback_t corosync_cfg_shutdown_callback;
} corosync_cfg_callbacks_t;

/* `address` holds a struct sockaddr_in or sockaddr_in6, with port 0. */
typedef struct {
	int address_length;
	char address[sizeof(struct sockaddr_in6)];
} corosync_cfg_node_address_t;

typedef enum { CFG_NODE_STATUS_V1 = 1 } corosync_cfg_node_status_version_t;

/* The addresses are numeric text. */
struct corosync_knet_link_status_v1 {
	uint8_t enabled;
	uint8_t connected;
	uint8_t dynconnected;
	unsigned int mtu;
	char src_ipaddr[CFG_MAX_HOST_LEN];
	char dst_ipaddr[CFG_MAX_HOST_LEN];
};

struct corosync_cfg_node_status_v1 {
	corosync_cfg_node_status_version_t version;
	unsigned int nodeid;
	uint8_t reachable;
	uint8_t remote;
	uint8_t external;
	uint8_t onwire_min;
	uint8_t onwire_max;
	uint8_t onwire_ver;
	/* Indexed by link number. */
	struct corosync_knet_link_status_v1 link_status[CFG_MAX_LINKS];
};

cs_error_t corosync_cfg_initialize(corosync_cfg_handle_t *handle, const corosync_cfg_callbacks_t *callbacks);
cs_error_t corosync_cfg_finalize(corosync_cfg_handle_t handle);
cs_error_t corosync_cfg_fd_get(corosync_cfg_handle_t handle, int32_t *fd);
cs_error_t corosync_cfg_dispatch(corosync_cfg_handle_t handle, cs_dispatch_flags_t flags);

cs_error_t corosync_cfg_local_get(corosync_cfg_handle_t handle, unsigned int *nodeid);
/* Node 0 is this node. `count` receives the number of addresses stored, which is at most `capacity`. */
cs_error_t corosync_cfg_get_node_addrs(corosync_cfg_handle_t handle, unsigned int nodeid, size_t capacity, int *count,
				       corosync_cfg_node_address_t *addresses);
/* The caller frees both arrays, and the `count` strings of each. */
cs_error_t corosync_cfg_ring_status_get(corosync_cfg_handle_t handle, char ***names, char ***statuses,
					unsigned int *count);
/* `status` points to a struct corosync_cfg_node_status_v1. */
cs_error_t corosync_cfg_node_status_get(corosync_cfg_handle_t handle, unsigned int nodeid,
					corosync_cfg_node_status_version_t version, void *status);

/* Reloads the configuration on all nodes, and returns the result of this one. */
cs_error_t corosync_cfg_reload_config(corosync_cfg_handle_t handle);
cs_error_t corosync_cfg_reopen_log_files(corosync_cfg_handle_t handle);
/* The daemon of that node logs the reason, of at most 255 bytes, and exits at once. */
cs_error_t corosync_cfg_kill_node(corosync_cfg_handle_t handle, unsigned int nodeid, const char *reason);

/* Stops this node's daemon. Returns CS_ERR_BUSY if a client refuses, or does not reply in time. */
cs_error_t corosync_cfg_try_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags);
/* Between these two, the shutdown callback runs for the requests of other handles. `flags` is unused. */
cs_error_t corosync_cfg_trackstart(corosync_cfg_handle_t handle, uint8_t flags);
cs_error_t corosync_cfg_trackstop(corosync_cfg_handle_t handle);
cs_error_t corosync_cfg_replyto_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_reply_flags_t reply);

#ifdef __cplusplus
}
#endif

#endif
