#include "fencing.h"

#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "service.h"

/* With all 65 536 locks of a cluster, a bucket has 64. */
#define BUCKETS 1024
/* The same in AMF B.01.01 and A.01.01. */
#define HA_ACTIVE 1

/* A session's locks of one resource and mode that were granted, and are neither released nor regained. */
struct lock {
	struct lock *next;
	struct session *session;
	bool is_exclusive;
	size_t held;
	bool has_lost;
	SaNameT resource;
};

typedef bool (*loss_query)(void);

struct library {
	const char *name;
	const char *query;
};

static struct lock *buckets[BUCKETS];
#ifdef __APPLE__
/* macOS knows a loaded library by its install name. */
#define LIBRARY(name) "@rpath/lib" name ".3.dylib"
#else
#define LIBRARY(name) "lib" name ".so.3"
#endif
/* In libais, either query covers all of its sessions. */
static const struct library LIBRARIES[] = { { LIBRARY("SaLck"), "saLck_has_lost_locks" },
					    { LIBRARY("SaAmf"), "saAmf_has_lost_role" },
					    { LIBRARY("ais"), "saLck_has_lost_locks" } };
static _Atomic loss_query queries[COUNT_OF(LIBRARIES)];

static struct lock **bucket_of(const SaNameT *resource)
{
	uint32_t hash = 0;

	for (size_t i = 0; i < resource->length; i++)
		hash = hash * 31 + resource->value[i];
	return &buckets[hash % BUCKETS];
}

static void drop(struct lock **link)
{
	struct lock *lock = *link;

	*link = lock->next;
	lock->session->locks--;
	free(lock);
}

static bool has_resource(const struct lock *lock, const SaNameT *resource)
{
	return lock->resource.length == resource->length &&
	       memcmp(lock->resource.value, resource->value, resource->length) == 0;
}

static struct lock **find(const struct lock *wanted)
{
	struct lock **link = bucket_of(&wanted->resource);

	while (*link != NULL && ((*link)->session != wanted->session || (*link)->is_exclusive != wanted->is_exclusive ||
				 !has_resource(*link, &wanted->resource)))
		link = &(*link)->next;
	return link;
}

static void add(const struct lock *granted)
{
	struct lock **link = bucket_of(&granted->resource);

	while (*link != NULL) {
		struct lock *lock = *link;
		bool is_regained = has_resource(lock, &granted->resource) &&
				   lock->is_exclusive <= granted->is_exclusive;

		if (is_regained)
			lock->has_lost = false;
		if (is_regained && (lock->held == 0 || lock->session->connection != granted->session->connection))
			drop(link);
		else
			link = &lock->next;
	}
	link = find(granted);
	if (*link == NULL) {
		/* Without memory, the lock counts until its session is finalized. */
		granted->session->locks++;
		*link = malloc(sizeof(**link));
		if (*link == NULL)
			return;
		**link = *granted;
	}
	(*link)->held++;
}

static void end(const struct lock *ended, bool is_lost)
{
	struct lock **link = find(ended), *lock = *link;

	if (lock == NULL || lock->held == 0)
		return;
	lock->has_lost |= is_lost;
	if (--lock->held == 0 && !lock->has_lost)
		drop(link);
}

void fencing_record(struct session *session, const struct value *event)
{
	const struct value *change = field(event, "change");
	struct lock lock = { .session = session, .is_exclusive = integer_of(field(event, "exclusive")) != 0 };

	if (session == NULL)
		return;
	get_SaNameT(field(event, "resource"), &lock.resource);
	if (is_text(change, "granted"))
		add(&lock);
	else
		end(&lock, is_text(change, "lost"));
}

void fencing_forget(struct session *session)
{
	for (size_t i = 0; i < BUCKETS && session->locks > 0; i++)
		for (struct lock **link = &buckets[i]; *link != NULL;)
			if ((*link)->session == session)
				drop(link);
			else
				link = &(*link)->next;
}

void fencing_record_callback(struct session *session, struct call *call)
{
	const struct value *name = call_result(call, "callback");

	if ((is_text(name, "saAmfCSISetCallback") && integer_argument(call, 2) == HA_ACTIVE) ||
	    (is_text(name, "csiSet") && integer_argument(call, 4) == HA_ACTIVE))
		session->was_active = true;
}

/* A library that is loaded later cannot have lost anything with an earlier server. */
static void find_libraries(void)
{
	for (size_t i = 0; i < COUNT_OF(LIBRARIES); i++) {
		void *library = queries[i] == NULL ? dlopen(LIBRARIES[i].name, RTLD_LAZY | RTLD_NOLOAD) : NULL;

		if (library != NULL)
			queries[i] = (loss_query)dlsym(library, LIBRARIES[i].query);
	}
	dlerror();
}

/* Does not wait for the reply, which is an error if the server is older. */
static void announce(struct call *notice, struct call *initialization)
{
	notice->connection = connection_share(initialization->connection);
	notice->is_posted = true;
	call_fail(notice, initialization->rc);
	call_run(notice);
	if (call_end(notice) == SA_AIS_ERR_TIMEOUT)
		call_fail(initialization, SA_AIS_ERR_TIMEOUT);
}

void fencing_prepare(struct call *call, const char *name)
{
	struct stat namespace = { 0 };
	struct call allow, identify;
	char process[48];

	if (call->rc != SA_AIS_OK)
		return;
	if (strcmp(name, "saCkptInitialize") == 0) {
		find_libraries();
		call_begin(&allow, "sa.allowPipelinedWrites");
		announce(&allow, call);
	} else if (strcmp(name, "saLckInitialize") != 0 && strncmp(name, "saAmf", strlen("saAmf")) != 0) {
		return;
	}
	/* A server in another container cannot see that the connections of these libraries belong to one process. */
	stat("/proc/self/ns/pid", &namespace);
	snprintf(process, sizeof(process), "%ju:%d", (uintmax_t)namespace.st_ino, getpid());
	call_begin(&identify, "sa.identify");
	put_word(&identify, "process", process);
	announce(&identify, call);
}

bool is_checkpoint_change(const char *name)
{
	static const char *const VERBS[] = { "Write", "Overwrite", "Create", "Delete", "Unlink", "Set" };

	if (strncmp(name, "saCkpt", strlen("saCkpt")) != 0)
		return false;
	for (size_t i = 0; i < COUNT_OF(VERBS); i++)
		if (strstr(name, VERBS[i]) != NULL)
			return true;
	return false;
}

bool is_fenced(void)
{
	for (size_t i = 0; i < COUNT_OF(queries); i++)
		if (queries[i] != NULL && queries[i]())
			return true;
	return false;
}

bool saLck_has_lost_locks(void)
{
	return has_disconnected_holder();
}

bool saAmf_has_lost_role(void)
{
	return has_disconnected_holder();
}
