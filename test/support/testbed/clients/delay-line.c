/* delay-line MS TAP TAP: a long cable between two TAP devices, for kernels without netem. Each Ethernet frame from one
 * device is written to the other after MS milliseconds, in order. Prints "ready", and runs until it is killed.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

/* The line holds 50 ms of full frames at 1 Gbit/s. Further frames wait in the queues of the devices. */
enum { FRAMES = 4096, SECOND_NS = 1000000000, LAST_WAIT_NS = 150000 };

static struct frame { int64_t due_ns; int to; ssize_t length; char bytes[ETH_FRAME_LEN]; } line[FRAMES];

static int64_t now_ns(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return (int64_t)t.tv_sec * SECOND_NS + t.tv_nsec; }

static struct pollfd attach(const char *name) {
	struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI };
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
	if (fd < 0 || ioctl(fd, TUNSETIFF, &request) != 0) err(1, "TAP device %s", name);
	return (struct pollfd){ .fd = fd, .events = POLLIN };
}

int main(int argc, char **argv) {
	if (argc != 4) errx(2, "usage: delay-line MS TAP TAP");
	int64_t delay_ns = atof(argv[1]) * 1e6;
	struct pollfd ends[] = { attach(argv[2]), attach(argv[3]) };
	/* By default, the kernel may prolong each wait by 50 us. */
	prctl(PR_SET_TIMERSLACK, 1L);
	setlinebuf(stdout);
	puts("ready");
	for (size_t head = 0, tail = 0;;) {
		for (int end = 0; end < 2; end++)
			for (; tail - head < FRAMES; tail++) {
				struct frame *frame = &line[tail % FRAMES];
				frame->length = read(ends[end].fd, frame->bytes, sizeof frame->bytes);
				if (frame->length <= 0) break;
				frame->due_ns = now_ns() + delay_ns;
				frame->to = ends[1 - end].fd;
			}
		int64_t wait_ns = 0;
		for (; head < tail && (wait_ns = line[head % FRAMES].due_ns - now_ns()) <= 0; head++) {
			struct frame *frame = &line[head % FRAMES];
			if (write(frame->to, frame->bytes, frame->length) < 0) warn("a frame is lost");
		}
		/* A processor wakes late from a long sleep, so a short one follows it. */
		if (wait_ns > 2 * LAST_WAIT_NS) wait_ns -= LAST_WAIT_NS;
		struct timespec timeout = { wait_ns / SECOND_NS, wait_ns % SECOND_NS };
		ppoll(ends, tail - head < FRAMES ? 2 : 0, head < tail ? &timeout : NULL, NULL);
	}
}
