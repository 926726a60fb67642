/* Section iterations, whose descriptors the library fetches in batches. */
#include <saCkpt.h>
#include <stdatomic.h>
#include <sys/wait.h>

#include "check.h"

#define SECTIONS 1500
#define THREADS 4

static SaCkptHandleT handle;
static SaCkptCheckpointHandleT checkpoint;
static SaCkptSectionIterationHandleT iteration;
static atomic_int seen[SECTIONS];

#define ID(number) (&(SaCkptSectionIdT){ sizeof(int), (SaUint8T *)&(int){ number } })

static void open_checkpoint(void)
{
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, 0, 0, SECTIONS, 1, sizeof(int) };

	OK(saCkptInitialize(&handle, NULL, VERSION));
	OK(saCkptCheckpointOpen(handle, NAME("listed"), &attributes, 7, FOREVER, &checkpoint));
}

static void begin(int sections)
{
	open_checkpoint();
	for (int i = 0; i < sections; i++)
		OK(saCkptSectionCreate(checkpoint, &(SaCkptSectionCreationAttributesT){ ID(i), FOREVER }, "x", 1));
	OK(saCkptSectionIterationInitialize(checkpoint, SA_CKPT_SECTIONS_ANY, 0, &iteration));
}

/* Returns the number of the next section, or -1. */
static int next(void)
{
	SaCkptSectionDescriptorT section;
	SaAisErrorT rc = saCkptSectionIterationNext(iteration, &section);
	int number;

	if (rc == SA_AIS_ERR_NO_SECTIONS)
		return -1;
	OK(rc);
	EQUAL(section.sectionSize, 1);
	memcpy(&number, section.sectionId.id, sizeof(number));
	return number;
}

static void *list(void *unused)
{
	for (int number = next(); number >= 0; number = next())
		seen[number]++;
	return unused;
}

static void threads(void)
{
	pthread_t all[THREADS];

	begin(SECTIONS);
	for (int i = 0; i < THREADS; i++)
		EQUAL(pthread_create(&all[i], NULL, list, NULL), 0);
	for (int i = 0; i < THREADS; i++)
		EQUAL(pthread_join(all[i], NULL), 0);
	for (int i = 0; i < SECTIONS; i++)
		EQUAL(seen[i], 1);
	OK(saCkptFinalize(handle));
}

/* Each deleted section is in the batch that the library has just fetched. */
static void deletions(void)
{
	int requests[2], replies[2], number;

	EQUAL(pipe(requests) | pipe(replies), 0);
	if (fork() == 0) {
		close(requests[1]);
		open_checkpoint();
		while (read(requests[0], &number, sizeof(number)) > 0) {
			OK(saCkptSectionDelete(checkpoint, ID(number)));
			EQUAL(write(replies[1], "", 1), 1);
		}
		_exit(saCkptFinalize(handle) != SA_AIS_OK);
	}
	begin(200);
	for (int i = 0; i < 200; i += 4) {
		for (int j = 0; j < 3; j++)
			EQUAL(next(), i + j);
		if (i % 8 == 0) {
			OK(saCkptSectionDelete(checkpoint, ID(i + 3)));
		} else {
			EQUAL(write(requests[1], &(int){ i + 3 }, sizeof(int)), sizeof(int));
			EQUAL(read(replies[0], &number, 1), 1);
		}
	}
	EQUAL(next(), -1);
	close(requests[1]);
	wait(&number);
	EQUAL(number, 0);
	OK(saCkptFinalize(handle));
}

static void closing(void)
{
	SaCkptSectionDescriptorT sections[4];

	begin(20);
	for (int i = 0; i < 4; i++)
		OK(saCkptSectionIterationNext(iteration, &sections[i]));
	FAILS(INVALID_PARAM, saCkptSectionIterationNext(iteration, NULL));
	EQUAL(next(), 4);
	for (int i = 0; i < 4; i++)
		EQUAL(memcmp(sections[i].sectionId.id, &i, sizeof(i)), 0);
	OK(saCkptCheckpointClose(checkpoint));
	FAILS(BAD_HANDLE, saCkptSectionIterationNext(iteration, sections));
	OK(saCkptFinalize(handle));
}

/* Needs the internals of the library. */
unsigned call_count(void);

static void batches(void)
{
	begin(SECTIONS);

	unsigned before = call_count();
	for (int i = 0; i < SECTIONS; i++)
		EQUAL(next(), i);
	EQUAL(call_count() - before < SECTIONS / 4, 1);
	OK(saCkptFinalize(handle));
}

int main(int argc, char **argv)
{
	CASE(threads);
	CASE(deletions);
	CASE(closing);
	CASE(batches);
	return 2;
}
