/* Sends its input to a process group, and prints the group's messages. All members print them in the same order.
 *
 *   cc -o chat chat.c $(pkg-config --cflags --libs corosync-ts-cpg)
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <corosync/cpg.h>

#define RETRY_MS 10

static int has_left;

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t nodeid, uint32_t pid, void *text,
		       size_t size)
{
	(void)handle, (void)group;
	printf("node %u, pid %u: %.*s", nodeid, pid, (int)size, (char *)text);
	fflush(stdout);
}

static void check(cs_error_t rc)
{
	if (rc != CS_OK) {
		fprintf(stderr, "chat: %s\n", cs_strerror(rc));
		exit(1);
	}
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	unsigned nodeid;

	(void)group, (void)members, (void)joined, (void)joined_count;
	check(cpg_local_get(handle, &nodeid));
	for (size_t i = 0; i < left_count; i++)
		has_left |= left[i].nodeid == nodeid && left[i].pid == (uint32_t)getpid();
	printf("members: %zu\n", member_count);
	fflush(stdout);
}

/* Returns true if the call must be repeated, because the ring is busy. */
static int must_retry(cpg_handle_t handle, cs_error_t rc)
{
	if (rc != CS_ERR_TRY_AGAIN) {
		check(rc);
		return 0;
	}
	check(cpg_dispatch(handle, CS_DISPATCH_ALL));
	poll(NULL, 0, RETRY_MS);
	return 1;
}

int main(void)
{
	struct pollfd inputs[] = { { STDIN_FILENO, POLLIN, 0 }, { -1, POLLIN, 0 } };
	struct cpg_name group = { 4, "chat" };
	cpg_handle_t handle;
	char text[4096];

	check(cpg_initialize(&handle, &(cpg_callbacks_t){ on_message, on_change }));
	check(cpg_fd_get(handle, &inputs[1].fd));
	while (must_retry(handle, cpg_join(handle, &group)))
		continue;

	while (poll(inputs, 2, -1) > 0) {
		check(cpg_dispatch(handle, CS_DISPATCH_ALL));
		if (inputs[0].revents == 0)
			continue;

		ssize_t size = read(STDIN_FILENO, text, sizeof(text));
		if (size <= 0)
			break;
		while (must_retry(handle, cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){ text, size }, 1)))
			continue;
	}

	/* The leave is delivered after this process's last message. */
	while (must_retry(handle, cpg_leave(handle, &group)))
		continue;
	while (!has_left)
		check(cpg_dispatch(handle, CS_DISPATCH_ONE));
	check(cpg_finalize(handle));
	return 0;
}
