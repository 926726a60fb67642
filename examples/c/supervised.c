/* Stops sending heartbeats, so that the Simple Availability Manager restarts it. It needs no daemon.
 *
 *   cc -o supervised supervised.c $(pkg-config --cflags --libs corosync-ts-sam)
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <corosync/sam.h>

#define HEARTBEAT_TIMEOUT_MS 1000

static void check(cs_error_t rc)
{
	if (rc == CS_OK)
		return;
	fprintf(stderr, "error %d\n", rc);
	exit(1);
}

int main(void)
{
	unsigned int instance;

	check(sam_initialize(HEARTBEAT_TIMEOUT_MS, SAM_RECOVERY_POLICY_RESTART));
	/* Returns in a new child process, at first and after each failure. */
	check(sam_register(&instance));
	printf("instance %u %s\n", instance, instance == 1 ? "hangs" : "has replaced it");
	fflush(stdout);
	if (instance == 1) {
		check(sam_start());
		pause();
	}
	check(sam_finalize());
	return 0;
}
