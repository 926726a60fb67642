/* link-load MEMBERS: a libcpg client for slow links, where joining a group or draining a backlog takes many seconds.
 * It joins once, prints "ready" when the group has MEMBERS members, and takes one-letter commands on standard input:
 *
 *   f  from now on, send messages of 8 KiB as fast as they are accepted
 *   p  send one message of 64 B; prints "latency MS" when it is delivered here
 *   c  print "count MS BYTES": the monotonic clock, and the bytes of the floods that were delivered so far
 *
 * It prints "left" when a member leaves. An incomplete group neither floods nor counts: a smaller ring is faster.
 */
#include <corosync/cpg.h>
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* The daemon's backlog outlasts RETRY_MS by far. A shorter pause would let 16 senders saturate the processors. */
enum { LARGE = 8192, SMALL = 64, RETRY_MS = 5, PINGS_MAX = 10000 };

static cpg_handle_t handle;
static unsigned int own_node;
static size_t members, bytes, pings_requested, pings_sent, pings_delivered;
static double requested_ms[PINGS_MAX];
static int is_complete, is_flooding;

static double now_ms(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return t.tv_sec * 1e3 + t.tv_nsec / 1e6; }

static void on_deliver(cpg_handle_t h, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message, size_t length) {
	(void)h; (void)group; (void)pid; (void)message;
	if (length == LARGE && is_complete) bytes += length;
	if (length == SMALL && node == own_node) printf("latency %f\n", now_ms() - requested_ms[pings_delivered++]);
}

static void on_change(cpg_handle_t h, const struct cpg_name *group, const struct cpg_address *all, size_t all_count,
		      const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count) {
	(void)h; (void)group; (void)all; (void)left; (void)joined; (void)joined_count;
	is_complete = all_count == members;
	if (left_count > 0) puts("left");
	if (is_complete) puts("ready");
}

/* False if the call has to be repeated. Exits on any other error. */
static int accepted(const char *call, cs_error_t result) {
	if (result != CS_OK && result != CS_ERR_TRY_AGAIN) errx(1, "%s: error %d", call, result);
	return result == CS_OK;
}

static int multicast(size_t length) {
	static char body[LARGE];
	struct iovec message = { body, length };
	return accepted("cpg_mcast_joined", cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1));
}

static void read_command(void) {
	char command;
	if (read(STDIN_FILENO, &command, 1) != 1) exit(0);
	if (command == 'f') is_flooding = 1;
	else if (command == 'c') printf("count %f %zu\n", now_ms(), bytes);
	else if (command != 'p') errx(2, "unknown command '%c'", command);
	else if (pings_requested == PINGS_MAX) errx(2, "more than %d small messages", PINGS_MAX);
	else requested_ms[pings_requested++] = now_ms();
}

int main(int argc, char **argv) {
	cpg_callbacks_t callbacks = { on_deliver, on_change };
	struct cpg_name group = { strlen("link-load"), "link-load" };
	struct pollfd inputs[] = { { .fd = STDIN_FILENO, .events = POLLIN }, { .events = POLLIN } };
	if (argc != 2) errx(2, "usage: link-load MEMBERS");
	members = atoi(argv[1]);
	setlinebuf(stdout);
	while (!accepted("cpg_initialize", cpg_initialize(&handle, &callbacks))) usleep(RETRY_MS * 1000);
	while (!accepted("cpg_local_get", cpg_local_get(handle, &own_node))) usleep(RETRY_MS * 1000);
	while (!accepted("cpg_join", cpg_join(handle, &group))) usleep(RETRY_MS * 1000);
	cpg_fd_get(handle, &inputs[1].fd);
	for (;;) {
		while (pings_sent < pings_requested && multicast(SMALL)) pings_sent++;
		int timeout_ms = is_flooding || pings_sent < pings_requested ? RETRY_MS : -1;
		if (is_flooding && is_complete && multicast(LARGE)) timeout_ms = 0;
		if (poll(inputs, 2, timeout_ms) < 0) err(1, "poll");
		if (inputs[1].revents) accepted("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ALL));
		if (inputs[0].revents) read_command();
	}
}
