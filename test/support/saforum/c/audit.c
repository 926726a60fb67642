/* Linked into the unmodified failover example with --wrap. It reports a change by another process between two accepted
 * writes, which the example would overwrite unseen. It also counts faster, so that more faults hit a write. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include <corosync/saCkpt.h>

#define STEP_MS 10

SaAisErrorT __real_saCkptSectionOverwrite(SaCkptCheckpointHandleT, const SaCkptSectionIdT *, const void *, SaSizeT);

SaAisErrorT __wrap_saCkptSectionOverwrite(SaCkptCheckpointHandleT handle, const SaCkptSectionIdT *id,
					  const uint64_t *next, SaSizeT size)
{
	uint64_t stored = 0;
	SaCkptIOVectorElementT element = { .sectionId = *id, .dataBuffer = &stored, .dataSize = sizeof(stored) };
	/* Every fourth write has no read, so that it can be the first call after a pause. */
	int is_read = *next % 4 != 0 && saCkptCheckpointRead(handle, &element, 1, NULL) == SA_AIS_OK;
	SaAisErrorT rc = __real_saCkptSectionOverwrite(handle, id, next, size);

	if (is_read && rc == SA_AIS_OK && stored != *next - 1)
		printf("foreign %" PRIu64 " before %" PRIu64 "\n", stored, *next);
	return rc;
}

int __wrap_usleep(void)
{
	return poll(NULL, 0, STEP_MS);
}
