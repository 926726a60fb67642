// Reports when a ring is usable by clients: when the local daemon has MEMBERS members, and when a message that is
// multicast then has come back. Two lines, each a time of the monotonic clock in milliseconds.
// usage: formed MEMBERS

#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* Between attempts while the daemon starts: it costs little, and is little beside what is measured. */
#define RETRY_NS 2000000

static uint32_t members;
static int delivered;

static void retry(void)
{
	struct timespec wait = { .tv_nsec = RETRY_NS };

	nanosleep(&wait, NULL);
}

static void say(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	printf("%.3f\n", now.tv_sec * 1e3 + now.tv_nsec / 1e6);
	fflush(stdout);
}

static void notified(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *list)
{
	(void)handle, (void)quorate, (void)ring, (void)list;
	members = count;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data, size_t size)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)data, (void)size;
	delivered = 1;
}

int main(int argc, char **argv)
{
	quorum_callbacks_t changes = { .quorum_notify_fn = notified };
	cpg_callbacks_t messages = { .cpg_deliver_fn = deliver };
	struct cpg_name group = { .length = 6, .value = "formed" };
	struct iovec text = { .iov_base = "x", .iov_len = 1 };
	uint32_t wanted = argc > 1 ? atoi(argv[1]) : 1;
	quorum_handle_t quorum;
	cpg_handle_t cpg;
	uint32_t type;

	while (quorum_initialize(&quorum, &changes, &type) != CS_OK) retry();
	while (quorum_trackstart(quorum, CS_TRACK_CURRENT | CS_TRACK_CHANGES) != CS_OK) retry();
	while (members < wanted) if (quorum_dispatch(quorum, CS_DISPATCH_ONE) != CS_OK) return 1;
	say();

	while (cpg_initialize(&cpg, &messages) != CS_OK) retry();
	while (cpg_join(cpg, &group) != CS_OK) retry();
	while (cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &text, 1) != CS_OK) retry();
	while (!delivered) if (cpg_dispatch(cpg, CS_DISPATCH_ONE) != CS_OK) return 1;
	say();
	return 0;
}
