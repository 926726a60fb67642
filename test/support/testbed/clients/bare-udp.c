/* bare-udp: what a network carries without a protocol, which is the limit for the figures of a ring.
 *
 *   bare-udp sink                   acknowledges each burst that it receives
 *   bare-udp flood SECONDS ADDR...  sends bursts of full datagrams to each sink; prints the MB/s that one sink receives
 *
 * `sink` prints "ready", and runs until it is killed. Nothing is retransmitted, so a loss is an error.
 */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/udp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* A burst is the most that one system call can send. A few bursts in flight keep a link busy, and fit its queue. */
enum { PORT = 5999, DATAGRAM = 1472, BURST = 44 * DATAGRAM, IN_FLIGHT = 4, TIMEOUT_MS = 5000 };

static char buffer[65536];
static int fd;

static double now_s(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return t.tv_sec + t.tv_nsec / 1e9; }


static struct sockaddr_in address(const char *text) {
	struct sockaddr_in result = { .sin_family = AF_INET, .sin_port = htons(PORT) };
	if (inet_pton(AF_INET, text, &result.sin_addr) != 1) errx(2, "'%s' is not an IPv4 address", text);
	return result;
}

static void set_option(int level, int name, int value) {
	if (setsockopt(fd, level, name, &value, sizeof value) != 0) err(1, "socket option %d", name);
}

static void transmit(struct sockaddr_in to, size_t bytes) {
	if (sendto(fd, buffer, bytes, 0, (void *)&to, sizeof to) < 0) err(1, "sendto");
}

static void receive(int timeout_ms) {
	struct pollfd readable = { .fd = fd, .events = POLLIN };
	if (poll(&readable, 1, timeout_ms) != 1) errx(1, "no reply within %d ms", timeout_ms);
	if (recv(fd, buffer, sizeof buffer, 0) < 0) err(1, "recv");
}

static void sink(void) {
	set_option(SOL_UDP, UDP_GRO, 1);
	puts("ready");
	for (long bytes = 0;;) {
		struct sockaddr_in from;
		socklen_t size = sizeof from;
		ssize_t length = recvfrom(fd, buffer, sizeof buffer, 0, (void *)&from, &size);
		if (length < 0) err(1, "recvfrom");
		for (bytes += length; bytes >= BURST; bytes -= BURST) transmit(from, 1);
	}
}

static void flood(double seconds, int sinks, char **addresses) {
	long bursts = 0, acknowledged = 0;
	set_option(SOL_UDP, UDP_SEGMENT, DATAGRAM);
	double start = now_s();
	while (now_s() - start < seconds) {
		for (int i = 0; i < sinks; i++) transmit(address(addresses[i]), BURST);
		for (bursts++; acknowledged < (bursts - IN_FLIGHT) * sinks; acknowledged++) receive(TIMEOUT_MS);
	}
	for (; acknowledged < bursts * sinks; acknowledged++) receive(TIMEOUT_MS);
	printf("%f\n", bursts * (BURST / 1e6) / (now_s() - start));
}

int main(int argc, char **argv) {
	struct sockaddr_in any = address("0.0.0.0");
	setlinebuf(stdout);
	fd = socket(AF_INET, SOCK_DGRAM, 0);
	set_option(SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20);
	if (bind(fd, (void *)&any, sizeof any) != 0) err(1, "bind");
	if (argc == 2 && !strcmp(argv[1], "sink")) sink();
	else if (argc > 3 && !strcmp(argv[1], "flood")) flood(atof(argv[2]), argc - 3, argv + 3);
	else errx(2, "usage: sink | flood SECONDS ADDR...");
	return 0;
}
