/* Checks that pipelined EVS messages and pushed callbacks behave like single ones. */
#include <signal.h>
#include <sys/wait.h>

#include <corosync/evs.h>

#include "check.h"

static const struct evs_group GROUP = { "bursts" };
static int sent, received, finalized_at = -1;

static void on_message(evs_handle_t own, unsigned int node, const void *message, size_t size)
{
	EQUAL(node != 0 && size >= 1000, 1);
	EQUAL(*(const int *)message, received++);
	if (received == finalized_at)
		OK(evs_finalize(own));
}

static evs_handle_t join(void)
{
	evs_handle_t handle;

	OK(evs_initialize(&handle, &(evs_callbacks_t){ on_message, NULL }));
	OK(evs_join(handle, &GROUP, 1));
	return handle;
}

static cs_error_t send_next(evs_handle_t handle, evs_guarantee_t guarantee, size_t size)
{
	static char padding[1 << 20];
	struct iovec parts[] = { { &sent, sizeof(sent) }, { padding, size } };
	cs_error_t rc = sent % 2 ? evs_mcast_joined(handle, guarantee, parts, 2) :
				   evs_mcast_groups(handle, guarantee, &GROUP, 1, parts, 2);

	sent += rc == CS_OK;
	return rc;
}

static void send_burst(evs_handle_t handle, int count)
{
	while (count-- > 0)
		OK(send_next(handle, EVS_TYPE_AGREED, 1000));
}

static void receive_all(evs_handle_t handle)
{
	while (received < sent)
		OK(evs_dispatch(handle, CS_DISPATCH_ONE));
}

/* The backlog is larger than what the server pushes ahead. */
static void backlogs(void)
{
	evs_handle_t handle = join(), finalized = join(), first = join();
	int fd;

	for (int round = 0; round < 6; round++) {
		send_burst(handle, 300);
		FAILS(INVALID_PARAM, send_next(handle, 4, 1000));
		send_burst(handle, 2);
		FAILS(TOO_BIG, send_next(handle, EVS_TYPE_AGREED, 1 << 20));
		send_burst(handle, 2);
		OK(send_next(handle, round % 2 ? EVS_TYPE_SAFE : EVS_TYPE_AGREED, round % 2 ? 1000 : 100000));
	}
	receive_all(first);
	OK(evs_finalize(first));
	OK(evs_fd_get(handle, &fd));
	received = 0;
	for (int i = 1; i <= sent; i++) {
		EQUAL(is_readable(fd), 1);
		OK(evs_dispatch(handle, CS_DISPATCH_ONE));
		EQUAL(received, i);
	}
	EQUAL(is_readable(fd), 0);
	received = 0;
	finalized_at = sent - 5;
	OK(evs_dispatch(finalized, CS_DISPATCH_ALL));
	EQUAL(received, finalized_at);
	OK(evs_finalize(handle));
}

/* Each sender is killed right after its last message, while the server still pushes callbacks to it. */
static void exits(void)
{
	evs_handle_t handle = join();

	for (int count = 50; count < 500; count += 40) {
		if (fork() == 0) {
			send_burst(join(), count);
			raise(SIGKILL);
		}
		wait(NULL);
		sent += count;
		receive_all(handle);
	}
	OK(evs_finalize(handle));
}

static size_t size_of_message(int number)
{
	static const size_t sizes[] = { 175000, 175000, 1000, 16380, 20000, 20000, 65536, 170001, 8, 700000, 90000 };

	return sizes[number % (sizeof(sizes) / sizeof(*sizes))];
}

/* Message n consists of the bytes of this array from offset n on. */
static char pattern[1 << 20];

static void on_large(evs_handle_t own, unsigned int node, const void *message, size_t size)
{
	int *count;

	OK(evs_context_get(own, (void **)&count));
	EQUAL(node != 0 && size == size_of_message(*count), 1);
	EQUAL(memcmp(message, pattern + (*count)++, size), 0);
}

/* The server reuses the memory of large messages. The first half goes one at a time. The second half is a burst, and
 * also waits in the server for another handle. */
static void large(void)
{
	evs_handle_t handles[2];
	int counts[2] = { 0, 55 };

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = rand();
	for (int i = 0; i < 2; i++) {
		OK(evs_initialize(&handles[i], &(evs_callbacks_t){ on_large, NULL }));
		OK(evs_context_set(handles[i], &counts[i]));
	}
	OK(evs_join(handles[0], &GROUP, 1));
	for (; sent < 110; sent++) {
		while (sent <= counts[1] && counts[0] < sent)
			OK(evs_dispatch(handles[0], CS_DISPATCH_ONE));
		if (sent == counts[1])
			OK(evs_join(handles[1], &GROUP, 1));
		OK(evs_mcast_joined(handles[0], EVS_TYPE_AGREED,
				    &(struct iovec){ pattern + sent, size_of_message(sent) }, 1));
		OK(evs_dispatch(handles[0], CS_DISPATCH_ALL));
	}
	for (int i = 0; i < 2; i++) {
		while (counts[i] < sent)
			OK(evs_dispatch(handles[i], CS_DISPATCH_ONE));
		OK(evs_finalize(handles[i]));
	}
}

int main(int argc, char **argv)
{
	CASE(backlogs);
	CASE(exits);
	CASE(large);
	return 2;
}
