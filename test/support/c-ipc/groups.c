/* libcpg, libquorum and libvotequorum on a running daemon, whose pid is in DAEMON_PID. */
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>

#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>

#include "../saforum/c/check.h"

#define LARGE (3 << 20)
#define THREADS 3
#define PER_THREAD 1000

static struct cpg_name group;
static uint8_t data[LARGE];
static atomic_int messages, changes, rings, member_count, reason;
static atomic_size_t last_size;
static void (*on_message)(cpg_handle_t);

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *bytes,
		    size_t size)
{
	messages++;
	if (on_message != NULL)
		on_message(handle);
	TEXT(name->value, group.value);
	EQUAL(node != 0 && pid != 0 && (uintptr_t)bytes % 8 == 0, 1);
	EQUAL(memcmp(bytes, data, size), 0);
	last_size = size;
}

static void change(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members, size_t count,
		   const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count)
{
	TEXT(name->value, group.value);
	EQUAL(left_count + joined_count, 1);
	reason = left_count > 0 ? left->reason : joined->reason;
	member_count = count;
	changes++;
}

static void ring(cpg_handle_t handle, struct cpg_ring_id id, uint32_t count, const uint32_t *nodes)
{
	EQUAL(id.nodeid == 1 && id.seq > 0 && count == 2 && nodes[1] == 2, 1);
	rings++;
}

static void dispatch_until(cpg_handle_t handle, atomic_int *counter, int value)
{
	while (*counter != value)
		OK(cpg_dispatch(handle, CS_DISPATCH_ONE));
}

static cpg_handle_t join(void)
{
	cpg_handle_t handle;
	cs_error_t rc;

	OK(cpg_initialize(&handle, &(cpg_callbacks_t){ deliver, change }));
	while ((rc = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		poll(NULL, 0, 1);
	OK(rc);
	dispatch_until(handle, &changes, changes + 1);
	return handle;
}

static cs_error_t try_send(cpg_handle_t handle, size_t size)
{
	return cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){ data, size }, 1);
}

static void send_parts(cpg_handle_t handle, const struct iovec *parts, unsigned count)
{
	cs_error_t rc;

	while ((rc = cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, count)) == CS_ERR_TRY_AGAIN)
		continue;
	OK(rc);
}

static void send_data(cpg_handle_t handle, size_t size)
{
	send_parts(handle, &(struct iovec){ data, size }, 1);
}

static void expect_size(cpg_handle_t handle, size_t size)
{
	dispatch_until(handle, &messages, messages + 1);
	EQUAL(last_size, size);
}

static void expect_success(pid_t child)
{
	int status;

	EQUAL(waitpid(child, &status, 0), child);
	EQUAL(status, 0);
}

static void membership(void)
{
	cpg_model_v1_data_t model = { CPG_MODEL_V1, deliver, change, ring, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF };
	struct cpg_iteration_description_t entry;
	cpg_iteration_handle_t iteration;
	cpg_handle_t handle;
	unsigned node;
	void *context;

	FAILS(INVALID_PARAM, cpg_initialize(NULL, NULL));
	OK(cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, data));
	OK(cpg_context_get(handle, &context));
	EQUAL(context == data, 1);
	FAILS(NOT_EXIST, try_send(handle, 1));
	FAILS(NOT_EXIST, cpg_leave(handle, &group));
	FAILS(NAME_TOO_LONG, cpg_join(handle, &(struct cpg_name){ .length = 129 }));
	OK(cpg_join(handle, &group));
	FAILS(EXIST, cpg_join(handle, &group));
	FAILS(INVALID_PARAM, cpg_mcast_joined(handle, CPG_TYPE_AGREED, NULL, 1));
	FAILS(TOO_BIG, try_send(handle, SIZE_MAX));
	dispatch_until(handle, &rings, 1);

	OK(cpg_local_get(handle, &node));
	FAILS(INVALID_PARAM, cpg_iteration_initialize(handle, CPG_ITERATION_ALL, &group, &iteration));
	OK(cpg_iteration_initialize(handle, CPG_ITERATION_ONE_GROUP, &group, &iteration));
	OK(cpg_iteration_next(iteration, &entry));
	EQUAL(entry.nodeid == node && entry.pid == (uint32_t)getpid(), 1);
	FAILS(NO_SECTIONS, cpg_iteration_next(iteration, &entry));
	OK(cpg_iteration_finalize(iteration));
	FAILS(BAD_HANDLE, cpg_iteration_next(iteration, &entry));

	OK(cpg_leave(handle, NULL));
	dispatch_until(handle, &reason, CPG_REASON_LEAVE);
	FAILS(NOT_EXIST, try_send(handle, 1));
	OK(cpg_join(handle, &group));
	OK(cpg_finalize(handle));
	FAILS(BAD_HANDLE, cpg_finalize(handle));
	for (int i = 0; i < 5; i++)
		OK(cpg_finalize(join()));
}

static void sizes(void)
{
	cpg_handle_t handle = join();
	struct iovec many[2000];
	uint32_t atomic;
	void *buffer;

	OK(cpg_max_atomic_msgsize_get(handle, &atomic));
	for (size_t all[] = { 0, 1, atomic, atomic + 1 }, i = 0; i < 4; i++) {
		send_data(handle, all[i]);
		expect_size(handle, all[i]);
	}
	send_parts(handle, (struct iovec[]){ { NULL, 0 }, { data, 5 }, { data + 5, LARGE - 5 }, { NULL, 0 } }, 4);
	expect_size(handle, LARGE);
	for (int i = 0; i < 2000; i++)
		many[i] = (struct iovec){ data + i, 1 };
	send_parts(handle, many, 2000);
	expect_size(handle, 2000);
	OK(cpg_zcb_alloc(handle, 99, &buffer));
	OK(cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, memcpy(buffer, data, 99), 99));
	OK(cpg_zcb_free(handle, buffer));
	expect_size(handle, 99);
	OK(cpg_finalize(handle));
}

static void polling(void)
{
	cpg_handle_t handle = join();
	int fd;

	OK(cpg_fd_get(handle, &fd));
	for (int i = 0; i < 1000; i++)
		send_data(handle, i);
	for (int i = 0; i < 1000; i++) {
		wait_readable(fd);
		OK(cpg_dispatch(handle, CS_DISPATCH_ONE));
		EQUAL(last_size, i);
	}
	EQUAL(is_readable(fd), 0);
	OK(cpg_dispatch(handle, CS_DISPATCH_ALL));
	FAILS(TRY_AGAIN, cpg_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING));
	OK(cpg_finalize(handle));
}

static void nest_or_finalize(cpg_handle_t handle)
{
	OK(messages == 1 ? cpg_dispatch(handle, CS_DISPATCH_ONE) : cpg_finalize(handle));
}

static void callbacks(void)
{
	cpg_handle_t handle = join();

	on_message = nest_or_finalize;
	for (int i = 0; i < 3; i++)
		send_data(handle, 100);
	OK(cpg_dispatch(handle, CS_DISPATCH_BLOCKING));
	EQUAL(messages, 2);
}

static void *dispatch_forever(void *handle)
{
	cs_error_t rc = cpg_dispatch(*(cpg_handle_t *)handle, CS_DISPATCH_BLOCKING);

	/* The thread may start after the handle is finalized. */
	EQUAL(rc == CS_OK || rc == CS_ERR_BAD_HANDLE, 1);
	return NULL;
}

static void *send_many(void *handle)
{
	for (int i = 0; i < PER_THREAD; i++) {
		send_data(*(cpg_handle_t *)handle, i == PER_THREAD / 2 ? LARGE / 2 : i);
		if (i % 100 == 0)
			OK(cpg_local_get(*(cpg_handle_t *)handle, &(unsigned){ 0 }));
	}
	return NULL;
}

static void threads(void)
{
	cpg_handle_t handle = join();
	pthread_t senders[THREADS], receivers[THREADS];

	for (int i = 0; i < THREADS; i++) {
		pthread_create(&receivers[i], NULL, dispatch_forever, &handle);
		pthread_create(&senders[i], NULL, send_many, &handle);
	}
	for (int i = 0; i < THREADS; i++)
		pthread_join(senders[i], NULL);
	while (messages < THREADS * PER_THREAD)
		poll(NULL, 0, 1);
	OK(cpg_finalize(handle));
	for (int i = 0; i < THREADS; i++)
		pthread_join(receivers[i], NULL);
}

static void cancellation(void)
{
	cpg_handle_t handle = join();
	pthread_t thread;

	pthread_create(&thread, NULL, dispatch_forever, &handle);
	send_data(handle, 1);
	while (last_size != 1)
		poll(NULL, 0, 1);
	pthread_cancel(thread);
	pthread_join(thread, NULL);
	send_data(handle, 2);
	expect_size(handle, 2);
	OK(cpg_finalize(handle));
}

static void forking(void)
{
	cpg_handle_t handle = join();
	pid_t child = fork();

	if (child == 0) {
		struct cpg_address one[1], two[2];
		int count = 1;

		send_data(handle, 1);
		OK(cpg_finalize(handle));
		handle = join();
		FAILS(NO_SPACE, cpg_membership_get(handle, &group, one, &count));
		EQUAL(count, 2);
		OK(cpg_membership_get(handle, &group, two, &count));
		EQUAL(two[0].pid + two[1].pid, getpid() + getppid());
		for (int i = 0; i < 1000; i++)
			send_data(handle, 1000);
		_exit(0);
	}
	expect_success(child);
	dispatch_until(handle, &reason, CPG_REASON_PROCDOWN);
	EQUAL(messages, 1001);
	OK(cpg_finalize(handle));
}

/* Two processes run this, one of them with the distribution's library. */
static void exchange(void)
{
	group = (struct cpg_name){ 4, "both" };

	cpg_handle_t handle = join();
	dispatch_until(handle, &member_count, 2);
	send_data(handle, LARGE / 2);
	expect_size(handle, LARGE / 2);
	expect_size(handle, LARGE / 2);
	OK(cpg_finalize(handle));
}

static void outage(void)
{
	pid_t daemon = atoi(getenv("DAEMON_PID"));
	cpg_handle_t handle = join();
	cpg_flow_control_state_t state = CPG_FLOW_CONTROL_DISABLED;
	int accepted = 0;

	kill(daemon, SIGSTOP);
	while (state == CPG_FLOW_CONTROL_DISABLED) {
		accepted += try_send(handle, 1000) == CS_OK;
		OK(cpg_flow_control_state_get(handle, &state));
	}
	kill(daemon, SIGCONT);
	send_data(handle, 7);
	dispatch_until(handle, &messages, accepted + 1);
	EQUAL(last_size, 7);

	kill(daemon, SIGKILL);
	FAILS(LIBRARY, cpg_dispatch(handle, CS_DISPATCH_BLOCKING));
	FAILS(LIBRARY, try_send(handle, 1));
	FAILS(LIBRARY, cpg_local_get(handle, &(unsigned){ 0 }));
	OK(cpg_finalize(handle));
}

/* Sends through a clean stop of its daemon, and prints the number of accepted messages. */
static void stopping(void)
{
	group = (struct cpg_name){ 4, "stop" };

	cpg_handle_t handle = join();
	int accepted = 0;

	dispatch_until(handle, &member_count, 2);
	for (cs_error_t rc; (rc = try_send(handle, 200)) != CS_ERR_LIBRARY;)
		if (rc == CS_OK && ++accepted == PER_THREAD)
			kill(atoi(getenv("DAEMON_PID")), SIGTERM);
		else if (rc != CS_OK)
			poll(NULL, 0, 1);
	printf("%d\n", accepted);
	OK(cpg_finalize(handle));
}

/* Prints the number of messages before the other member leaves. */
static void counting(void)
{
	group = (struct cpg_name){ 4, "stop" };

	cpg_handle_t handle = join();

	dispatch_until(handle, &member_count, 2);
	dispatch_until(handle, &member_count, 1);
	printf("%d\n", messages);
	OK(cpg_finalize(handle));
}

/* The distribution's headers have the later interfaces. */
#ifdef NODESTATE_MEMBER
static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *nodes)
{
	EQUAL(quorate && seq > 0 && count == 2 && nodes[0] + nodes[1] == 3, 1);
	changes++;
}

static void on_votes(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
		     votequorum_node_t nodes[])
{
	EQUAL(context == UINT64_MAX && count == 2 && nodes[1].state == NODESTATE_MEMBER, 1);
	changes++;
}

static void on_expected(votequorum_handle_t handle, uint64_t context, uint32_t expected)
{
	member_count = expected;
}

static void quorum(void)
{
	struct votequorum_info info;
	uint64_t handle;
	int is_quorate;

	OK(quorum_initialize(&handle, &(quorum_callbacks_t){ on_quorum }));
	OK(quorum_getquorate(handle, &is_quorate));
	OK(quorum_trackstart(handle, CS_TRACK_CURRENT));
	OK(quorum_dispatch(handle, CS_DISPATCH_ALL));
	EQUAL(is_quorate && changes == 1, 1);
	OK(quorum_trackstop(handle));
	OK(quorum_finalize(handle));

	OK(votequorum_initialize(&handle, &(votequorum_callbacks_t){ on_votes, on_expected }));
	OK(votequorum_trackstart(handle, UINT64_MAX, CS_TRACK_CHANGES));
	OK(votequorum_dispatch(handle, CS_DISPATCH_ONE));
	EQUAL(changes, 2);
	OK(votequorum_setvotes(handle, VOTEQUORUM_NODEID_US, 1));
	OK(votequorum_setexpected(handle, 3));
	while (member_count != 3)
		OK(votequorum_dispatch(handle, CS_DISPATCH_ONE));
	OK(votequorum_getinfo(handle, 2, &info));
	EQUAL(info.node_id, 2);
	EQUAL(info.node_votes, 1);
	EQUAL(info.node_expected_votes, 3);
	EQUAL(info.highest_expected, 3);
	EQUAL(info.total_votes, 2);
	EQUAL(info.quorum, 2);
	EQUAL(info.flags, VOTEQUORUM_INFO_FLAG_QUORATE);
	FAILS(NOT_EXIST, votequorum_getinfo(handle, 9, &info));
	OK(votequorum_trackstop(handle));
	OK(votequorum_finalize(handle));
}
#endif

int main(int argc, char **argv)
{
	group.length = sprintf(group.value, "%s %d", getenv("DAEMON_PID"), getpid());
	for (size_t i = 0; i < LARGE; i++)
		data[i] = i % 251;
	CASE(membership);
	CASE(sizes);
	CASE(polling);
	CASE(callbacks);
	CASE(threads);
	CASE(cancellation);
	CASE(forking);
	CASE(exchange);
	CASE(outage);
	CASE(stopping);
	CASE(counting);
#ifdef NODESTATE_MEMBER
	CASE(quorum);
#endif
	return 2;
}
