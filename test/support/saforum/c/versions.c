/* Checks what CKPT B.02 and EVT B.03 add. The leak detector shows that the memory is freed. */
#include <saCkpt.h>
#include <saEvt.h>

#include "check.h"

#define ALL_ACCESS 7

/* In read-only memory, so writing back another version would crash. */
static const SaVersionT b01 = { 'B', 1, 1 };
static SaUint64T handle, opened;

static void checkpoints(void)
{
	SaVersionT version = { 'B', 3, 1 };
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, 100, 0, 5, 100, 32 };
	SaCkptIOVectorElementT element = { .sectionId = SA_CKPT_GENERATED_SECTION_ID };

	OK(saCkptInitialize(&handle, NULL, (SaVersionT *)&b01));
	OK(saCkptFinalize(handle));
	FAILS(VERSION, saCkptInitialize(&handle, NULL, &version));
	OK(saCkptInitialize(&handle, NULL, &version));
	EQUAL(version.majorVersion, 2);
	EQUAL(version.minorVersion, 2);
	OK(saCkptCheckpointOpen(handle, NAME("versions"), &attributes, ALL_ACCESS, FOREVER, &opened));
	OK(saCkptSectionCreate(opened, &(SaCkptSectionCreationAttributesT){ &element.sectionId, FOREVER }, "ab", 2));
	OK(saCkptCheckpointRead(opened, &element, 1, NULL));
	FAILS(INVALID_PARAM, saCkptSectionIdFree(opened, NULL));
	FAILS(BAD_HANDLE, saCkptIOVectorElementDataFree(handle, element.dataBuffer));
	OK(saCkptIOVectorElementDataFree(opened, element.dataBuffer));
	OK(saCkptSectionIdFree(opened, element.sectionId.id));
	OK(saCkptFinalize(handle));
}

static void events(void)
{
	SaVersionT version = { 'B', 3, 0 };
	SaEvtEventPatternT patterns[] = { { 0, 0, NULL }, { 2, 2, (SaUint8T *)"ab" } };
	SaEvtEventHandleT event;
	SaLimitValueT limit;

	OK(saEvtInitialize(&handle, NULL, (SaVersionT *)&b01));
	OK(saEvtFinalize(handle));
	OK(saEvtInitialize(&handle, NULL, &version));
	EQUAL(version.majorVersion, 3);
	EQUAL(version.minorVersion, 1);
	OK(saEvtLimitGet(handle, SA_EVT_MAX_EVT_SIZE_ID, &limit));
	EQUAL(limit.uint64Value, SA_EVT_DATA_MAX_LEN);
	OK(saEvtLimitGet(handle, SA_EVT_MAX_RETENTION_DURATION_ID, &limit));
	EQUAL(limit.timeValue, SA_TIME_MAX);
	FAILS(INVALID_PARAM, saEvtLimitGet(handle, 0, &limit));
	FAILS(INVALID_PARAM, saEvtLimitGet(handle, SA_EVT_MAX_EVT_SIZE_ID, NULL));
	OK(saEvtChannelOpen(handle, NAME("versions"), ALL_ACCESS, FOREVER, &opened));
	OK(saEvtEventAllocate(opened, &event));
	FAILS(INVALID_PARAM, saEvtEventPatternFree(event, NULL));
	for (SaSizeT count = 0; count <= 2; count++) {
		SaEvtEventPatternArrayT array = { 0 };

		OK(saEvtEventAttributesSet(event, &(SaEvtEventPatternArrayT){ count, count, patterns }, 0, 0, NULL));
		OK(saEvtEventAttributesGet(event, &array, NULL, NULL, NULL, NULL, NULL));
		FAILS(BAD_HANDLE, saEvtEventPatternFree(opened, array.patterns));
		OK(saEvtEventPatternFree(event, array.patterns));
	}
	OK(saEvtFinalize(handle));
}

int main(int argc, char **argv)
{
	CASE(checkpoints);
	CASE(events);
	return 2;
}
