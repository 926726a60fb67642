/* Extended virtual synchrony, the open groups of corosync 1.x. Link with -levs. */
#ifndef COROSYNC_EVS_H
#define COROSYNC_EVS_H

/* Programs for corosync 1.x rely on its evs.h to include these. */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>

/* corotypes.h comes with libcpg, ours or that of C corosync. Without it, this file defines what it needs. */
#if __has_include(<corosync/corotypes.h>)
#include <corosync/corotypes.h>
#endif

#ifdef __cplusplus
extern "C" {
#endif

#ifndef COROTYPES_H_DEFINED
typedef enum {
	CS_DISPATCH_ONE = 1,
	CS_DISPATCH_ALL = 2,
	CS_DISPATCH_BLOCKING = 3,
	CS_DISPATCH_ONE_NONBLOCKING = 4
} cs_dispatch_flags_t;

typedef enum {
	CS_OK = 1,
	CS_ERR_LIBRARY = 2,
	CS_ERR_VERSION = 3,
	CS_ERR_INIT = 4,
	CS_ERR_TIMEOUT = 5,
	CS_ERR_TRY_AGAIN = 6,
	CS_ERR_INVALID_PARAM = 7,
	CS_ERR_NO_MEMORY = 8,
	CS_ERR_BAD_HANDLE = 9,
	CS_ERR_BUSY = 10,
	CS_ERR_ACCESS = 11,
	CS_ERR_NOT_EXIST = 12,
	CS_ERR_NAME_TOO_LONG = 13,
	CS_ERR_EXIST = 14,
	CS_ERR_NO_SPACE = 15,
	CS_ERR_INTERRUPT = 16,
	CS_ERR_NAME_NOT_FOUND = 17,
	CS_ERR_NO_RESOURCES = 18,
	CS_ERR_NOT_SUPPORTED = 19,
	CS_ERR_BAD_OPERATION = 20,
	CS_ERR_FAILED_OPERATION = 21,
	CS_ERR_MESSAGE_ERROR = 22,
	CS_ERR_QUEUE_FULL = 23,
	CS_ERR_QUEUE_NOT_AVAILABLE = 24,
	CS_ERR_BAD_FLAGS = 25,
	CS_ERR_TOO_BIG = 26,
	CS_ERR_NO_SECTIONS = 27,
	CS_ERR_TOO_MANY_GROUPS = 30,
	CS_ERR_SECURITY = 100
} cs_error_t;

#endif

/* The older names, which corotypes.h of corosync 3 no longer has. */
#define evs_error_t cs_error_t
#define EVS_DISPATCH_ONE CS_DISPATCH_ONE
#define EVS_DISPATCH_ALL CS_DISPATCH_ALL
#define EVS_DISPATCH_BLOCKING CS_DISPATCH_BLOCKING
#define EVS_OK CS_OK
#define EVS_ERR_LIBRARY CS_ERR_LIBRARY
#define EVS_ERR_TIMEOUT CS_ERR_TIMEOUT
#define EVS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN
#define EVS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM
#define EVS_ERR_NO_MEMORY CS_ERR_NO_MEMORY
#define EVS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE
#define EVS_ERR_ACCESS CS_ERR_ACCESS
#define EVS_ERR_NOT_EXIST CS_ERR_NOT_EXIST
#define EVS_ERR_EXIST CS_ERR_EXIST
#define EVS_ERR_NOT_SUPPORTED CS_ERR_NOT_SUPPORTED
#define EVS_ERR_TOO_MANY_GROUPS CS_ERR_TOO_MANY_GROUPS
#define EVS_ERR_SECURITY CS_ERR_SECURITY

#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))

typedef uint64_t evs_handle_t;
#ifndef HDB_H_DEFINED
#define HDB_HANDLE_DEFINED
typedef uint64_t hdb_handle_t;
#endif

/* All messages are totally ordered. With SAFE, the call returns when every node has the message. */
typedef enum {
	EVS_TYPE_UNORDERED = 0,
	EVS_TYPE_FIFO = 1,
	EVS_TYPE_AGREED = 2,
	EVS_TYPE_SAFE = 3
} evs_guarantee_t;

/* All 32 bytes count, so fill the rest with zeros. */
struct evs_group {
	char key[32];
};

struct evs_ring_id {
	unsigned int nodeid;
	unsigned long long seq;
};

typedef void (*evs_deliver_fn_t)(evs_handle_t handle, unsigned int nodeid, const void *message, size_t size);
typedef void (*evs_confchg_fn_t)(evs_handle_t handle, const unsigned int *members, size_t member_count,
				 const unsigned int *left, size_t left_count, const unsigned int *joined,
				 size_t joined_count, const struct evs_ring_id *ring_id);

typedef struct {
	evs_deliver_fn_t evs_deliver_fn;
	evs_confchg_fn_t evs_confchg_fn;
} evs_callbacks_t;

cs_error_t evs_initialize(evs_handle_t *handle, evs_callbacks_t *callbacks);
cs_error_t evs_finalize(evs_handle_t handle);
cs_error_t evs_fd_get(evs_handle_t handle, int *fd);
/* CS_DISPATCH_ONE waits for a callback. */
cs_error_t evs_dispatch(evs_handle_t handle, cs_dispatch_flags_t flags);
cs_error_t evs_context_get(evs_handle_t handle, void **context);
cs_error_t evs_context_set(evs_handle_t handle, void *context);

cs_error_t evs_join(evs_handle_t handle, const struct evs_group *groups, size_t group_count);
cs_error_t evs_leave(evs_handle_t handle, const struct evs_group *groups, size_t group_count);
cs_error_t evs_mcast_joined(evs_handle_t handle, evs_guarantee_t guarantee, const struct iovec *parts,
			    unsigned int part_count);
/* The sender need not have joined the groups. */
cs_error_t evs_mcast_groups(evs_handle_t handle, evs_guarantee_t guarantee, const struct evs_group *groups,
			    size_t group_count, const struct iovec *parts, unsigned int part_count);
/* Lists the nodes of the ring. member_count gives the capacity of `members`, and receives their number. */
cs_error_t evs_membership_get(evs_handle_t handle, unsigned int *local_nodeid, unsigned int *members,
			      size_t *member_count);

#ifdef __cplusplus
}
#endif

#endif
