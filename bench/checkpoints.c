/* The C writer of bench/checkpoints.ts. For each number on its input, it writes that often, and prints the rate. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <corosync/saCkpt.h>

static void check(SaAisErrorT rc)
{
	if (rc == SA_AIS_OK)
		return;
	fprintf(stderr, "SA Forum error %d\n", rc);
	exit(1);
}

static double seconds(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec + now.tv_nsec / 1e9;
}

int main(void)
{
	static char data[1024];
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, 1024, SA_TIME_END, 1, 1024, 0 };
	SaCkptIOVectorElementT element = { .dataBuffer = data, .dataSize = sizeof(data) };
	SaCkptCheckpointOpenFlagsT flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_WRITE;
	SaUint64T service, checkpoint;
	int writes;

	check(saCkptInitialize(&service, NULL, &(SaVersionT){ 'B', 1, 1 }));
	check(saCkptCheckpointOpen(service, &(SaNameT){ 5, "bench" }, &attributes, flags, SA_TIME_END, &checkpoint));
	while (scanf("%d", &writes) == 1) {
		double start = seconds();

		for (int i = 0; i < writes; i++)
			check(saCkptCheckpointWrite(checkpoint, &element, 1, NULL));
		printf("%f\n", writes / (seconds() - start));
		fflush(stdout);
	}
	return 0;
}
