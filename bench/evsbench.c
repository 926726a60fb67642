/* The client of bench/evsbench.ts. Its argument is the size of a message. For each number on its input, it sends for
 * as many milliseconds, and prints the megabytes per second. Like evsbench, it dispatches after each send. Unlike it,
 * it waits until all messages have come back, so that a queue adds nothing to the rate. */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>

#include <corosync/corotypes.h>
#include <corosync/evs.h>

#include "c-client.h"

static struct iovec part;

static void on_message(evs_handle_t handle, unsigned int nodeid, const void *message, size_t size)
{
	(void)handle;
	(void)nodeid;
	if (size != part.iov_len || *(const long *)message != received++)
		succeeded(CS_ERR_MESSAGE_ERROR);
}

static void ignore(void)
{
}

int main(int argc, char **argv)
{
	static const struct evs_group groups[] = { { "key1" }, { "key2" }, { "key3" } };
	evs_handle_t handle;
	int fd;

	if (argc != 2 || atol(argv[1]) < (long)sizeof(sent))
		return 2;
	part = (struct iovec){ calloc(1, atol(argv[1])), atol(argv[1]) };
	RETRY(evs_initialize(&handle, &(evs_callbacks_t){ on_message, (evs_confchg_fn_t)ignore }));
	RETRY(evs_join(handle, groups, 3));
	RETRY(evs_fd_get(handle, &fd));
	fputs("ready\n", stderr);
	for (int ms; scanf("%d", &ms) == 1; sent = received = 0) {
		double start = now_ms();

		while (now_ms() < start + ms) {
			*(long *)part.iov_base = sent;
			sent += succeeded(evs_mcast_joined(handle, EVS_TYPE_AGREED, &part, 1));
			succeeded(evs_dispatch(handle, CS_DISPATCH_ALL));
		}
		while (received < sent) {
			int is_ready = poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, STALL_MS);

			succeeded(is_ready ? evs_dispatch(handle, CS_DISPATCH_ALL) : CS_ERR_TIMEOUT);
		}
		printf("%.1f\n", sent * part.iov_len / 1e3 / (now_ms() - start));
		fflush(stdout);
	}
	return 0;
}
