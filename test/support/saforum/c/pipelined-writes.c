/* Checks checkpoint.pipelining with a connection for each library. */
#include "check.h"

#include <signal.h>
#include <sys/wait.h>

#include <saCkpt.h>
#include <saLck.h>

#define WRITES 300

enum release { UNLOCK, UNLOCK_ASYNC, CLOSE, FINALIZE, KILL, RELEASES };

static SaUint64T checkpoints, checkpoint, locks, resource, lock;

static void open_checkpoint(void)
{
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ACTIVE_REPLICA, WRITES, FOREVER, 1, WRITES, 1 };

	OK(saCkptInitialize(&checkpoints, NULL, VERSION));
	OK(saCkptCheckpointOpen(checkpoints, NAME("pipelined"), &attributes, 7, FOREVER, &checkpoint));
}

static void on_unlocked(SaInvocationT invocation, SaAisErrorT rc)
{
	(void)invocation;
	OK(rc);
}

static void acquire(void)
{
	SaLckLockStatusT status;

	OK(saLckInitialize(&locks, &(SaLckCallbacksT){ .saLckResourceUnlockCallback = on_unlocked }, VERSION));
	OK(saLckResourceOpen(locks, NAME("pipelined"), SA_LCK_RESOURCE_CREATE, FOREVER, &resource));
	OK(saLckResourceLock(resource, &lock, SA_LCK_EX_LOCK_MODE, 0, 0, FOREVER, &status));
	EQUAL(status, SA_LCK_LOCK_GRANTED);
}

static SaAisErrorT write_byte(int offset, char byte)
{
	return saCkptCheckpointWrite(checkpoint, &(SaCkptIOVectorElementT){ { 0 }, &byte, 1, offset, 0 }, 1, NULL);
}

static void hold(enum release release, int granted_fd)
{
	open_checkpoint();
	acquire();
	EQUAL(write(granted_fd, "", 1), 1);
	FAILS(INVALID_PARAM, write_byte(WRITES, 0));
	for (int i = 0; i < WRITES; i++)
		OK(write_byte(i, 'a' + release));
	if (release == UNLOCK)
		OK(saLckResourceUnlock(lock, FOREVER));
	else if (release == UNLOCK_ASYNC)
		OK(saLckResourceUnlockAsync(0, lock));
	else if (release == CLOSE)
		OK(saLckResourceClose(resource));
	else if (release == FINALIZE)
		OK(saLckFinalize(locks));
	else
		raise(SIGKILL);
	pause();
}

static void hand_over(enum release release)
{
	char bytes[WRITES] = { 0 };
	int granted[2];

	EQUAL(pipe(granted), 0);
	open_checkpoint();

	pid_t holder = fork();
	if (holder == 0)
		hold(release, granted[1]);
	wait_readable(granted[0]);
	acquire();
	OK(saCkptCheckpointRead(checkpoint, &(SaCkptIOVectorElementT){ { 0 }, bytes, WRITES, 0, 0 }, 1, NULL));
	kill(holder, SIGKILL);
	wait(NULL);
	/* On a stalled machine, an exit may lose the last writes, but leaves no gap. */
	for (int i = 0; i < WRITES; i++)
		if (release != KILL || memchr(bytes + i, 'a' + release, WRITES - i) != NULL)
			EQUAL(bytes[i], 'a' + release);
	OK(saLckFinalize(locks));
	OK(saCkptFinalize(checkpoints));
}

static void releases(void)
{
	for (enum release release = UNLOCK; release < RELEASES; release++)
		hand_over(release);
}

/* The test replaces the server before it writes a line. */
static void restart(void)
{
	SaCkptHandleT next;

	open_checkpoint();
	OK(write_byte(0, 0));
	puts("connected");
	fflush(stdout);
	getchar();
	OK(saCkptInitialize(&next, NULL, VERSION));
	FAILS(LIBRARY, saCkptCheckpointUnlink(next, NAME("pipelined")));
	FAILS(LIBRARY, saCkptFinalize(checkpoints));
	OK(saCkptFinalize(next));
}

int main(int argc, char **argv)
{
	CASE(releases);
	CASE(restart);
	return 2;
}
