// Reports what a client of libquorum learns, as Pacemaker would, and connects again when its daemon restarts.
// Each line starts with the time of the monotonic clock in milliseconds:
//   TIME quorate NODE...     the members, with quorum
//   TIME inquorate NODE...   the members, without quorum
//   TIME left NODE...        these nodes have left, even if they are members of the new ring again
//   TIME disconnected        the connection to the daemon is lost

#include <corosync/corotypes.h>
#include <corosync/quorum.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define RETRY_US 50000

static void report(const char *event, uint32_t count, const uint32_t *nodes)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	printf("%.3f %s", now.tv_sec * 1e3 + now.tv_nsec / 1e6, event);
	for (uint32_t i = 0; i < count; i++) printf(" %u", nodes[i]);
	putchar('\n');
	fflush(stdout);
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t count,
		      const uint32_t *members)
{
	(void)handle, (void)ring;
	report(quorate ? "quorate" : "inquorate", count, members);
}

static void on_nodes(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t count, const uint32_t *members,
		     uint32_t joined_count, const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
	(void)handle, (void)ring, (void)count, (void)members, (void)joined_count, (void)joined;
	if (left_count > 0) report("left", left_count, left);
}

int main(void)
{
	quorum_model_v1_data_t model = { QUORUM_MODEL_V1, on_quorum, on_nodes };
	quorum_handle_t handle;
	uint32_t type;
	cs_error_t result;

	for (;; usleep(RETRY_US)) {
		if (quorum_model_initialize(&handle, QUORUM_MODEL_V1, (quorum_model_data_t *)&model, &type, NULL) != CS_OK)
			continue;
		while ((result = quorum_trackstart(handle, CS_TRACK_CURRENT | CS_TRACK_CHANGES)) == CS_ERR_TRY_AGAIN)
			usleep(RETRY_US);
		if (result == CS_OK) quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
		report("disconnected", 0, NULL);
		quorum_finalize(handle);
	}
}
