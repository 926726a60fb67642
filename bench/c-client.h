/* What the C clients of the benchmarks share: the counters of a round, error handling and the clock. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define STALL_MS 20000
#define RETRY(call) while (!succeeded(call)) poll(NULL, 0, 10)

/* The libraries of Corosync and of the SA Forum use the same numbers. */
enum { RESULT_OK = 1, RESULT_TRY_AGAIN = 6 };

static long sent, received;

static int succeeded(int rc)
{
	if (rc == RESULT_OK || rc == RESULT_TRY_AGAIN)
		return rc == RESULT_OK;
	fprintf(stderr, "error %d after %ld sent and %ld received\n", rc, sent, received);
	exit(1);
}

static double now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}
