// writer FILE INTERVAL_MS: sends one agreed message at a time to a process group, and waits for its delivery.
// Each write is a line "BEGIN END" in FILE, in milliseconds of the monotonic clock. BEGIN is stored at once, so a
// write that never ends is an incomplete line.

#include <corosync/corotypes.h>
#include <corosync/cpg.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define RETRY_US 10000

static int is_delivered;

static double now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data,
		       size_t length)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)data, (void)length;
	is_delivered = 1;
}

static int must_retry(cs_error_t result)
{
	if (result == CS_OK) return 0;
	if (result != CS_ERR_TRY_AGAIN) errx(1, "libcpg returned error %d", result);
	usleep(RETRY_US);
	return 1;
}

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = { on_message, NULL };
	struct cpg_name group = { 6, "writer" };
	struct iovec message = { "v", 1 };
	cpg_handle_t handle;

	if (argc != 3) errx(2, "usage: writer FILE INTERVAL_MS");
	if (!freopen(argv[1], "a", stdout)) err(1, "%s", argv[1]);
	setbuf(stdout, NULL);
	while (must_retry(cpg_initialize(&handle, &callbacks))) {}
	while (must_retry(cpg_join(handle, &group))) {}
	for (;;) {
		double begin_ms = now_ms();

		printf("%.3f ", begin_ms);
		while (must_retry(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1))) {}
		for (is_delivered = 0; !is_delivered;) must_retry(cpg_dispatch(handle, CS_DISPATCH_ONE));
		printf("%.3f\n", now_ms());
		double rest_ms = begin_ms + atof(argv[2]) - now_ms();
		if (rest_ms > 0) usleep(rest_ms * 1000);
	}
}
