/*
 * Sends COUNT messages of SIZE bytes to its own group and reads the events that are there after each; with `later`,
 * reads nothing before it has sent all, and then all.
 * Usage: keep-up SIZE COUNT [later]. Writes how many it has sent, and how many it has got until then.
 */
#include <corosync/cpg.h>
#include <stdio.h>
#include <stdlib.h>

static long got;

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data,
		    size_t length)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)data, (void)length;
	got++;
}

static void changed(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members, size_t count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined,
		    size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)count, (void)left, (void)left_count, (void)joined;
	(void)joined_count;
}

int main(int argc, char **argv)
{
	size_t size = argc > 1 ? strtoul(argv[1], NULL, 10) : 300000;
	long count = argc > 2 ? atol(argv[2]) : 1000;
	int later = argc > 3;
	cpg_callbacks_t callbacks = { deliver, changed };
	struct cpg_name group = { 4, "keep" };
	struct iovec data = { calloc(1, size), size };
	cpg_handle_t handle;
	if (data.iov_base == NULL || cpg_initialize(&handle, &callbacks) != CS_OK || cpg_join(handle, &group) != CS_OK)
		return 1;
	for (long i = 0; i < count; i++) {
		cs_error_t rc;
		while ((rc = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &data, 1)) == CS_ERR_TRY_AGAIN)
			;
		if (rc == CS_OK && !later)
			rc = cpg_dispatch(handle, CS_DISPATCH_ALL);
		if (rc != CS_OK && rc != CS_ERR_TRY_AGAIN) {
			fprintf(stderr, "result %d after %ld messages\n", rc, i);
			return 1;
		}
	}
	while (later && got < count) {
		cs_error_t rc = cpg_dispatch(handle, CS_DISPATCH_ONE);
		if (rc != CS_OK) {
			fprintf(stderr, "result %d after %ld events\n", rc, got);
			return 1;
		}
	}
	printf("%ld %ld\n", count, got);
	return cpg_finalize(handle) == CS_OK ? 0 : 1;
}
