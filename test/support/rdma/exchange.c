/* Joins a group, waits for MEMBERS processes, and sends one message of each size. Once it has those of all members, it
 * prints their number and a checksum of their order. It builds with the libcpg of 1.4, 2.4 and 3.x.
 *
 * usage: exchange GROUP MEMBERS SIZE...
 */
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

#include <corosync/cpg.h>

static size_t members, sent, delivered;
static uint32_t order;

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data, size_t length) {
	for (size_t i = 0; i < length; i++) {
		if (((uint8_t *)data)[i] != (i + length) % 251) {
			printf("byte %zu of %zu from node %u is wrong\n", i, length, node);
			exit(1);
		}
	}
	order = (order * 31 + node) * 16777619 + length;
	delivered++;
}

static void changed(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *all, size_t count,
		const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count) {
	if (count > members) members = count;
}

static int succeeded(cs_error_t result) {
	if (result == CS_OK || result == CS_ERR_TRY_AGAIN) return result == CS_OK;
	printf("error %d\n", result);
	exit(1);
}

static void dispatch(cpg_handle_t handle) {
	struct pollfd input = { .events = POLLIN };
	cpg_fd_get(handle, &input.fd);
	poll(&input, 1, 100);
	succeeded(cpg_dispatch(handle, CS_DISPATCH_ALL));
}

static void terminated(int number) {
	dprintf(1, "stalled with %zu members, %zu sent, %zu delivered\n", members, sent, delivered);
	_exit(1);
}

int main(int argc, char **argv) {
	cpg_callbacks_t callbacks = { deliver, changed };
	cpg_handle_t handle;
	struct cpg_name group = { 0 };
	size_t wanted = atoi(argv[2]);
	group.length = snprintf(group.value, sizeof group.value, "%s", argv[1]);
	signal(SIGTERM, terminated);
	while (cpg_initialize(&handle, &callbacks) != CS_OK) usleep(300000);
	while (!succeeded(cpg_join(handle, &group))) usleep(100000);
	while (members < wanted) dispatch(handle);
	for (int i = 3; i < argc; i++) {
		size_t length = atoi(argv[i]);
		uint8_t *data = malloc(length + 1);
		struct iovec message = { data, length };
		for (size_t k = 0; k < length; k++) data[k] = (k + length) % 251;
		while (!succeeded(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1))) dispatch(handle);
		sent++;
		free(data);
	}
	while (delivered < wanted * (argc - 3)) dispatch(handle);
	printf("%zu messages, order %08x\n", delivered, order);
	return cpg_finalize(handle) != CS_OK;
}
