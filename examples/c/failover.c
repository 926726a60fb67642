/*
 * Stateful failover. Run this on each node: the process that holds the lock counts, and saves each number in a
 * checkpoint before it prints it. When that process or its node dies, a standby continues with the next number.
 * A process that has lost the lock, for example while its host was paused, gets an error from its next write.
 *
 *   cc -o failover failover.c -lsaCkpt -lsaLck
 */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include <corosync/saCkpt.h>
#include <corosync/saLck.h>

#define STEP_US 100000

static const SaNameT NAME = { 7, "counter" };
/* A checkpoint with one section has that section from the start. */
static const SaCkptSectionIdT SECTION = SA_CKPT_DEFAULT_SECTION_ID;
static const SaCkptCheckpointCreationAttributesT ATTRIBUTES = {
	.creationFlags = SA_CKPT_WR_ALL_REPLICAS,
	.checkpointSize = sizeof(uint64_t),
	.retentionDuration = SA_TIME_ONE_DAY,
	.maxSections = 1,
	.maxSectionSize = sizeof(uint64_t),
};

static SaAisErrorT wait_for_lock(SaLckHandleT locks)
{
	SaLckResourceHandleT resource;
	SaLckLockStatusT status;
	SaLckLockIdT lock;
	SaAisErrorT rc = saLckResourceOpen(locks, &NAME, SA_LCK_RESOURCE_CREATE, SA_TIME_END, &resource);

	if (rc != SA_AIS_OK)
		return rc;
	puts("standby");
	rc = saLckResourceLock(resource, &lock, SA_LCK_EX_LOCK_MODE, 0, 0, SA_TIME_END, &status);
	return rc == SA_AIS_OK && status != SA_LCK_LOCK_GRANTED ? SA_AIS_ERR_BUSY : rc;
}

/* Returns at the first error. */
static SaAisErrorT count(SaCkptHandleT checkpoints)
{
	SaCkptCheckpointOpenFlagsT flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE;
	SaCkptCheckpointHandleT checkpoint;
	uint64_t number = 0;
	SaCkptIOVectorElementT saved = { .sectionId = SECTION, .dataBuffer = &number, .dataSize = sizeof(number) };
	SaAisErrorT rc = saCkptCheckpointOpen(checkpoints, &NAME, &ATTRIBUTES, flags, SA_TIME_END, &checkpoint);

	if (rc == SA_AIS_OK)
		rc = saCkptCheckpointRead(checkpoint, &saved, 1, NULL);
	if (rc != SA_AIS_OK)
		return rc;
	printf("active after %" PRIu64 "\n", number);
	for (;;) {
		number++;
		rc = saCkptSectionOverwrite(checkpoint, &SECTION, &number, sizeof(number));
		if (rc != SA_AIS_OK)
			return rc;
		printf("saved %" PRIu64 "\n", number);
		usleep(STEP_US);
	}
}

int main(void)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	/* After an error, such as a partition or a restart of the server, the lock may be lost. So start over. */
	for (;;) {
		SaCkptHandleT checkpoints = SA_HANDLE_INVALID;
		SaLckHandleT locks = SA_HANDLE_INVALID;
		SaAisErrorT rc = saCkptInitialize(&checkpoints, NULL, &(SaVersionT){ 'B', 1, 1 });

		if (rc == SA_AIS_OK)
			rc = saLckInitialize(&locks, NULL, &(SaVersionT){ 'B', 3, 1 });
		if (rc == SA_AIS_OK)
			rc = wait_for_lock(locks);
		if (rc == SA_AIS_OK)
			rc = count(checkpoints);
		fprintf(stderr, "error %d; starting over\n", rc);
		saLckFinalize(locks);
		saCkptFinalize(checkpoints);
		sleep(1);
	}
}
