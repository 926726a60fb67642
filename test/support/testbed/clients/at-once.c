/*
 * How many events are there at once when the call that causes them has returned? Each of TRIES tries looks for events
 * once, without waiting. Usage: at-once TRIES. Writes one line per case: its name and the number of tries with an event.
 */
#include <corosync/cmap.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <stdio.h>
#include <stdlib.h>

static int seen;

static void quorum_told(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
	(void)handle, (void)quorate, (void)ring, (void)count, (void)nodes;
	seen = 1;
}

static void votes_told(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
		       votequorum_node_t nodes[])
{
	(void)handle, (void)context, (void)quorate, (void)count, (void)nodes;
	seen = 1;
}

static void key_told(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
		     struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *data)
{
	(void)handle, (void)track, (void)event, (void)key, (void)new_value, (void)old_value, (void)data;
	seen = 1;
}

static int quorum_case(int tries)
{
	quorum_callbacks_t callbacks = { .quorum_notify_fn = quorum_told };
	int count = 0;
	for (int i = 0; i < tries; i++) {
		quorum_handle_t handle;
		uint32_t type;
		seen = 0;
		if (quorum_initialize(&handle, &callbacks, &type) != CS_OK)
			return -1;
		quorum_trackstart(handle, CS_TRACK_CURRENT);
		quorum_dispatch(handle, CS_DISPATCH_ALL);
		quorum_finalize(handle);
		count += seen;
	}
	return count;
}

static int votes_case(int tries)
{
	votequorum_callbacks_t callbacks = { .votequorum_quorum_notify_fn = votes_told };
	int count = 0;
	for (int i = 0; i < tries; i++) {
		votequorum_handle_t handle;
		seen = 0;
		if (votequorum_initialize(&handle, &callbacks) != CS_OK)
			return -1;
		votequorum_trackstart(handle, 1, CS_TRACK_CURRENT);
		votequorum_dispatch(handle, CS_DISPATCH_ALL);
		votequorum_finalize(handle);
		count += seen;
	}
	return count;
}

/* The event is for another connection than the call, or for the same one. */
static int map_case(int tries, int same)
{
	cmap_handle_t writer, tracker;
	cmap_track_handle_t track;
	int count = 0;
	if (cmap_initialize(&writer) != CS_OK || cmap_initialize(&tracker) != CS_OK)
		return -1;
	cmap_track_add(tracker, "at.once", CMAP_TRACK_ADD | CMAP_TRACK_MODIFY, key_told, NULL, &track);
	for (int i = 0; i < tries; i++) {
		seen = 0;
		cmap_set_uint32(same ? tracker : writer, "at.once", 2 * i + same);
		cmap_dispatch(tracker, CS_DISPATCH_ALL);
		count += seen;
	}
	cmap_finalize(tracker);
	cmap_finalize(writer);
	return count;
}

int main(int argc, char **argv)
{
	int tries = argc > 1 ? atoi(argv[1]) : 100;
	printf("quorum_trackstart %d\n", quorum_case(tries));
	printf("votequorum_trackstart %d\n", votes_case(tries));
	printf("cmap_set %d\n", map_case(tries, 1));
	printf("cmap_set, tracker of another handle %d\n", map_case(tries, 0));
	return 0;
}
