/* The daemon's configuration as a tree of objects, with the interface of corosync 1.4. See corosync-ts-confdb(3). */
#ifndef COROSYNC_CONFDB_H_DEFINED
#define COROSYNC_CONFDB_H_DEFINED

#include <stddef.h>

#include "corotypes.h"
#include "hdb.h"

/* The symbols differ from those of any other libconfdb, so that a process can load both. */
#define confdb_initialize corosync_ts_confdb_initialize
#define confdb_finalize corosync_ts_confdb_finalize
#define confdb_fd_get corosync_ts_confdb_fd_get
#define confdb_dispatch corosync_ts_confdb_dispatch
#define confdb_context_get corosync_ts_confdb_context_get
#define confdb_context_set corosync_ts_confdb_context_set
#define confdb_track_changes corosync_ts_confdb_track_changes
#define confdb_stop_track_changes corosync_ts_confdb_stop_track_changes
#define confdb_reload corosync_ts_confdb_reload
#define confdb_write corosync_ts_confdb_write
#define confdb_object_create corosync_ts_confdb_object_create
#define confdb_object_destroy corosync_ts_confdb_object_destroy
#define confdb_object_parent_get corosync_ts_confdb_object_parent_get
#define confdb_object_name_get corosync_ts_confdb_object_name_get
#define confdb_object_find_start corosync_ts_confdb_object_find_start
#define confdb_object_find corosync_ts_confdb_object_find
#define confdb_object_find_destroy corosync_ts_confdb_object_find_destroy
#define confdb_object_iter_start corosync_ts_confdb_object_iter_start
#define confdb_object_iter corosync_ts_confdb_object_iter
#define confdb_object_iter_destroy corosync_ts_confdb_object_iter_destroy
#define confdb_key_create corosync_ts_confdb_key_create
#define confdb_key_create_typed corosync_ts_confdb_key_create_typed
#define confdb_key_replace corosync_ts_confdb_key_replace
#define confdb_key_delete corosync_ts_confdb_key_delete
#define confdb_key_increment corosync_ts_confdb_key_increment
#define confdb_key_decrement corosync_ts_confdb_key_decrement
#define confdb_key_get corosync_ts_confdb_key_get
#define confdb_key_get_typed corosync_ts_confdb_key_get_typed
#define confdb_key_iter_start corosync_ts_confdb_key_iter_start
#define confdb_key_iter corosync_ts_confdb_key_iter
#define confdb_key_iter_typed corosync_ts_confdb_key_iter_typed
#define confdb_key_get_typed2 corosync_ts_confdb_key_get_typed2
#define confdb_key_iter_typed2 corosync_ts_confdb_key_iter_typed2

#ifdef __cplusplus
extern "C" {
#endif

typedef uint64_t confdb_handle_t;

/* The root object. */
#define OBJECT_PARENT_HANDLE 0xffffffff00000000ULL

typedef enum {
	CONFDB_VALUETYPE_INT16 = 0,
	CONFDB_VALUETYPE_UINT16 = 1,
	CONFDB_VALUETYPE_INT32 = 2,
	CONFDB_VALUETYPE_UINT32 = 3,
	CONFDB_VALUETYPE_INT64 = 4,
	CONFDB_VALUETYPE_UINT64 = 5,
	CONFDB_VALUETYPE_FLOAT = 6,
	CONFDB_VALUETYPE_DOUBLE = 7,
	CONFDB_VALUETYPE_STRING = 8,
	CONFDB_VALUETYPE_ANY = 9
} confdb_value_types_t;

typedef enum { CONFDB_TRACK_DEPTH_ONE, CONFDB_TRACK_DEPTH_RECURSIVE } confdb_track_depth_t;
typedef enum { OBJECT_KEY_CREATED, OBJECT_KEY_REPLACED, OBJECT_KEY_DELETED } confdb_change_type_t;
typedef enum { CONFDB_RELOAD_NOTIFY_START, CONFDB_RELOAD_NOTIFY_END, CONFDB_RELOAD_NOTIFY_FAILED } confdb_reload_type_t;

/* Names and values are valid until the callback returns. The handles are those that corosync 1.4.10 passes. */
typedef void (*confdb_object_create_notify_fn_t)(confdb_handle_t handle, hdb_handle_t object, hdb_handle_t parent,
						 const void *name, size_t name_size);
typedef void (*confdb_object_delete_notify_fn_t)(confdb_handle_t handle, hdb_handle_t parent, const void *name,
						 size_t name_size);
typedef void (*confdb_key_change_notify_fn_t)(confdb_handle_t handle, confdb_change_type_t change, hdb_handle_t object,
					      hdb_handle_t parent_of_tracked, const void *object_name,
					      size_t object_name_size, const void *name, size_t name_size,
					      const void *value, size_t value_size);
typedef void (*confdb_reload_notify_fn_t)(confdb_handle_t handle, confdb_reload_type_t phase);

typedef struct {
	confdb_object_create_notify_fn_t confdb_object_create_change_notify_fn;
	confdb_object_delete_notify_fn_t confdb_object_delete_change_notify_fn;
	confdb_key_change_notify_fn_t confdb_key_change_notify_fn;
	confdb_reload_notify_fn_t confdb_reload_notify_fn;
} confdb_callbacks_t;

/* Buffers for names and values need 256 bytes. CS_ERR_ACCESS means missing or read-only, or ends an iteration. */
cs_error_t confdb_initialize(confdb_handle_t *handle, confdb_callbacks_t *callbacks);
cs_error_t confdb_finalize(confdb_handle_t handle);
cs_error_t confdb_fd_get(confdb_handle_t handle, int *fd);
cs_error_t confdb_dispatch(confdb_handle_t handle, cs_dispatch_flags_t flags);
cs_error_t confdb_context_get(confdb_handle_t handle, const void **context);
cs_error_t confdb_context_set(confdb_handle_t handle, const void *context);

cs_error_t confdb_track_changes(confdb_handle_t handle, hdb_handle_t object, unsigned int depth);
cs_error_t confdb_stop_track_changes(confdb_handle_t handle);
cs_error_t confdb_reload(confdb_handle_t handle, int flush, char *text, size_t text_size);
/* Stores nothing, as in corosync 1.4 with a configuration file. */
cs_error_t confdb_write(confdb_handle_t handle, char *text, size_t text_size);

cs_error_t confdb_object_create(confdb_handle_t handle, hdb_handle_t parent, const void *name, size_t name_size,
				hdb_handle_t *object);
cs_error_t confdb_object_destroy(confdb_handle_t handle, hdb_handle_t object);
cs_error_t confdb_object_parent_get(confdb_handle_t handle, hdb_handle_t object, hdb_handle_t *parent);
cs_error_t confdb_object_name_get(confdb_handle_t handle, hdb_handle_t object, char *name, size_t *name_size);
cs_error_t confdb_object_find_start(confdb_handle_t handle, hdb_handle_t parent);
cs_error_t confdb_object_find(confdb_handle_t handle, hdb_handle_t parent, const void *name, size_t name_size,
			      hdb_handle_t *object);
cs_error_t confdb_object_find_destroy(confdb_handle_t handle, hdb_handle_t parent);
cs_error_t confdb_object_iter_start(confdb_handle_t handle, hdb_handle_t parent);
cs_error_t confdb_object_iter(confdb_handle_t handle, hdb_handle_t parent, hdb_handle_t *object, void *name,
			      size_t *name_size);
cs_error_t confdb_object_iter_destroy(confdb_handle_t handle, hdb_handle_t parent);

/* If the name exists, the first call adds a duplicate, and the second overwrites the key. */
cs_error_t confdb_key_create(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
			     const void *value, size_t value_size);
cs_error_t confdb_key_create_typed(confdb_handle_t handle, hdb_handle_t object, const char *name, const void *value,
				   size_t value_size, confdb_value_types_t type);
/* The old value selects among duplicates, and may be NULL. */
cs_error_t confdb_key_replace(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
			      const void *old, size_t old_size, const void *value, size_t value_size);
cs_error_t confdb_key_delete(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
			     const void *old, size_t old_size);
cs_error_t confdb_key_increment(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
				unsigned int *count);
cs_error_t confdb_key_decrement(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size,
				unsigned int *count);
cs_error_t confdb_key_get(confdb_handle_t handle, hdb_handle_t object, const void *name, size_t name_size, void *value,
			  size_t *value_size);
cs_error_t confdb_key_get_typed(confdb_handle_t handle, hdb_handle_t object, const char *name, void *value,
				size_t *value_size, confdb_value_types_t *type);
cs_error_t confdb_key_iter_start(confdb_handle_t handle, hdb_handle_t object);
cs_error_t confdb_key_iter(confdb_handle_t handle, hdb_handle_t object, void *name, size_t *name_size, void *value,
			   size_t *value_size);
cs_error_t confdb_key_iter_typed(confdb_handle_t handle, hdb_handle_t object, char *name, void *value,
				 size_t *value_size, confdb_value_types_t *type);
/* For values of any size. If *value is NULL, these allocate a buffer, which the caller frees. */
cs_error_t confdb_key_get_typed2(confdb_handle_t handle, hdb_handle_t object, const char *name, void **value,
				 size_t *value_size, confdb_value_types_t *type);
cs_error_t confdb_key_iter_typed2(confdb_handle_t handle, hdb_handle_t object, char *name, void **value,
				  size_t *value_size, confdb_value_types_t *type);

#ifdef __cplusplus
}
#endif

#endif
