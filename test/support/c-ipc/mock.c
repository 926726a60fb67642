/* The libraries on a mock daemon in COROSYNC_IPC_DIR. Its thread makes the handshakes; the case then writes responses
 * and events ahead of the calls. SESSIONS and SEED control the fuzzing, which prints the number of callbacks. */
#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <corosync/cfg.h>
#include <corosync/confdb.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>

#include "../saforum/c/check.h"

#define GROUP (&(struct cpg_name){ 1, "g" })
#define CONNECT(call) (begin_handshake(), end_handshake(call))
/* Indices of words in a message. */
enum { ID = 0, SIZE = 2, ERROR = 4, BODY = 6, PART_SIZES = 11, PARTS = 14, WORDS_MAX = 2600 };
enum { REQUESTS, EVENTS };

static char directory[90];
static int listener, peers[2];
static pthread_t greeter;
static uint32_t reply[8];
/* Messages of confdb end with three parts, whose sizes must add up. */
static int has_parts;
static long callbacks;
static volatile uint8_t sink;

static unsigned below(unsigned limit)
{
	return random() % limit;
}

static void *greet(void *unused)
{
	char hello[64];

	for (int i = REQUESTS; i <= EVENTS; i++) {
		/* A client that rejects the first reply closes that connection instead of opening the second. */
		poll((struct pollfd[]){ { listener, POLLIN, 0 }, { peers[REQUESTS], POLLIN, 0 } }, 2, -1);
		if (!is_readable(listener))
			break;
		peers[i] = accept(listener, NULL, NULL);
		EQUAL(recv(peers[i], hello, sizeof(hello), MSG_WAITALL), sizeof(hello));
		send(peers[i], reply, sizeof(reply), MSG_NOSIGNAL);
	}
	return NULL;
}

static void reset_reply(void)
{
	memcpy(reply, (uint32_t[8]){ 0x53545343, 1, CS_OK, 1 << 20 }, sizeof(reply));
}

static void begin_handshake(void)
{
	peers[REQUESTS] = peers[EVENTS] = -1;
	pthread_create(&greeter, NULL, greet, NULL);
}

static cs_error_t end_handshake(cs_error_t rc)
{
	pthread_join(greeter, NULL);
	return rc;
}

static void hang_up(void)
{
	close(peers[REQUESTS]);
	close(peers[EVENTS]);
}

static void put(int peer, const void *bytes, size_t size)
{
	send(peers[peer], bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Lets ASan check the bounds of what a callback gets. */
static void touch(const void *bytes, size_t size)
{
	for (size_t i = 0; i < size; i++)
		sink = ((const uint8_t *)bytes)[i];
	callbacks++;
}

static void on_message(uint64_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data,
		       size_t size)
{
	EQUAL(name->length <= CPG_MAX_NAME_LENGTH, 1);
	touch(data, size);
}

static void on_change(uint64_t handle, const struct cpg_name *name, const struct cpg_address *members, size_t count,
		      const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joins)
{
	touch(members, count * sizeof(*members));
	touch(left, left_count * sizeof(*left));
	touch(joined, joins * sizeof(*joined));
}

static void on_ring(uint64_t handle, struct cpg_ring_id id, uint32_t count, const uint32_t *nodes)
{
	touch(nodes, count * sizeof(*nodes));
}

static void on_quorum(uint64_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *nodes)
{
	touch(nodes, count * sizeof(*nodes));
}

static void on_votes(uint64_t handle, uint64_t context, uint32_t quorate, uint32_t count, votequorum_node_t *nodes)
{
	touch(nodes, count * sizeof(*nodes));
}

static void on_key(uint64_t handle, confdb_change_type_t change, uint64_t object, uint64_t parent, const void *owner,
		   size_t owner_size, const void *name, size_t name_size, const void *value, size_t size)
{
	touch(owner, owner_size + 1);
	touch(name, name_size + 1);
	touch(value, size + 1);
}

/* Small numbers make most counts, lengths and types valid. Returns the size. */
static size_t invent(uint32_t *words, uint32_t id, size_t usual_size)
{
	static const uint32_t ODD[] = { 0, 23, 24, 128, 129, 385, 1 << 20, 1 << 29, 1u << 31, -16, -1 };
	size_t size = below(20) > 0 ? usual_size + below(8) : 24 + below(230);
	unsigned limit = 2 + below(3);

	for (size_t i = 0; i <= size / 4; i++)
		words[i] = i < 128 ? below(limit) : 0;
	words[ID] = id, words[SIZE] = size, words[ERROR] = CS_OK;
	if (has_parts) {
		size = PARTS * 4;
		for (int i = PART_SIZES; i < PARTS; i++)
			size += words[i] = below(260);
		words[SIZE] = size;
	}
	while (below(4) == 0)
		words[below(64)] = below(4) > 0 ? ODD[below(sizeof(ODD) / sizeof(*ODD))] : below(600);
	return size;
}

static void fuzz_responses(size_t usual_size)
{
	uint32_t words[WORDS_MAX];

	for (int i = 0; i < 8; i++)
		put(REQUESTS, words, invent(words, below(13), usual_size));
	shutdown(peers[REQUESTS], SHUT_WR);
}

static void fuzz_events(uint64_t handle, cs_error_t (*dispatch)(uint64_t, cs_dispatch_flags_t), const char *ids)
{
	uint32_t words[WORDS_MAX];

	for (int i = 0; i < 60; i++) {
		size_t size = invent(words, ids[below(strlen(ids))], 400), cut = below(size);

		put(EVENTS, words, cut);
		if (below(2) && dispatch(handle, below(2) ? CS_DISPATCH_ALL : CS_DISPATCH_ONE_NONBLOCKING) == CS_ERR_LIBRARY)
			break;
		put(EVENTS, (char *)words + cut, size - cut);
	}
	shutdown(peers[EVENTS], SHUT_WR);
	FAILS(LIBRARY, dispatch(handle, CS_DISPATCH_BLOCKING));
}

static void fuzz_cpg(void)
{
	cpg_model_v1_data_t model = { CPG_MODEL_V1, on_message, on_change, on_ring, 0 };
	struct cpg_iteration_description_t entry;
	struct cpg_address members[2];
	uint64_t handle, iteration = 0;

	if (CONNECT(cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL)) != CS_OK)
		return;
	fuzz_responses(9248);
	cpg_join(handle, GROUP);
	cpg_mcast_joined(handle, CPG_TYPE_AGREED, NULL, 0);
	cpg_membership_get(handle, GROUP, members, &(int){ 2 });
	cpg_iteration_initialize(handle, CPG_ITERATION_ALL, NULL, &iteration);
	cpg_iteration_next(iteration, &entry);
	if (below(10) == 0)
		cpg_flow_control_state_get(handle, &(cpg_flow_control_state_t){ 0 });
	fuzz_events(handle, cpg_dispatch, (char[]){ 4, 5, 13, 17, 17, 17, 17, 0 });
	OK(cpg_finalize(handle));
}

static void fuzz_quorum(void)
{
	uint64_t handle;

	if (CONNECT(quorum_initialize(&handle, &(quorum_callbacks_t){ on_quorum })) != CS_OK)
		return;
	fuzz_responses(31);
	quorum_getquorate(handle, &(int){ 0 });
	fuzz_events(handle, quorum_dispatch, (char[]){ 3, 0 });
	OK(quorum_finalize(handle));
}

static void fuzz_votequorum(void)
{
	uint64_t handle;

	if (CONNECT(votequorum_initialize(&handle, &(votequorum_callbacks_t){ on_votes, NULL })) != CS_OK)
		return;
	fuzz_responses(320);
	votequorum_getinfo(handle, 0, &(struct votequorum_info){ 0 });
	fuzz_events(handle, votequorum_dispatch, (char[]){ 3, 4, 5, 0 });
	OK(votequorum_finalize(handle));
}

static void fuzz_confdb(void)
{
	char name[256], value[256];
	void *large = NULL;
	uint64_t handle;
	size_t size;

	if (CONNECT(confdb_initialize(&handle, &(confdb_callbacks_t){ .confdb_key_change_notify_fn = on_key })) != CS_OK)
		return;
	has_parts = 1;
	fuzz_responses(900);
	confdb_key_iter(handle, 0, name, &size, value, &size);
	confdb_key_iter_typed2(handle, 0, name, &large, &size, &(confdb_value_types_t){ 0 });
	free(large);
	confdb_reload(handle, 0, name, sizeof(name));
	fuzz_events(handle, confdb_dispatch, (char[]){ 1, 2, 2, 3, 0 });
	has_parts = 0;
	OK(confdb_finalize(handle));
}

static void on_shutdown(uint64_t handle, corosync_cfg_shutdown_flags_t flags)
{
	touch(&flags, sizeof(flags));
}

static void fuzz_cfg(void)
{
	corosync_cfg_node_address_t addresses[2];
	struct corosync_cfg_node_status_v1 status;
	char **names, **statuses;
	uint64_t handle;
	unsigned count;

	if (CONNECT(corosync_cfg_initialize(&handle, &(corosync_cfg_callbacks_t){ on_shutdown })) != CS_OK)
		return;
	fuzz_responses(below(4) > 0 ? 10272 : 28);
	corosync_cfg_get_node_addrs(handle, 0, 2, &(int){ 0 }, addresses);
	corosync_cfg_node_status_get(handle, 1, CFG_NODE_STATUS_V1, &status);
	corosync_cfg_ring_status_get(handle, &names, &statuses, &count);
	for (unsigned i = 0; i < count; i++) {
		touch(names[i], strlen(names[i]) + 1);
		touch(statuses[i], strlen(statuses[i]) + 1);
		free(names[i]);
		free(statuses[i]);
	}
	free(names);
	free(statuses);
	fuzz_events(handle, corosync_cfg_dispatch, (char[]){ 10, 0 });
	OK(corosync_cfg_finalize(handle));
}

static void fuzz(void)
{
	static void (*const SESSIONS[])(void) = {
		fuzz_cpg, fuzz_cpg, fuzz_quorum, fuzz_votequorum, fuzz_confdb, fuzz_cfg,
	};

	srandom(atoi(getenv("SEED")));
	for (int left = atoi(getenv("SESSIONS")); left > 0; left--) {
		reset_reply();
		if (below(50) == 0)
			reply[below(4)] = below(20);
		SESSIONS[below(sizeof(SESSIONS) / sizeof(*SESSIONS))]();
		hang_up();
	}
	/* No descriptor has leaked. */
	EQUAL(dup(listener), listener + 1);
	printf("%ld\n", callbacks);
}

static void respond(uint32_t value)
{
	put(REQUESTS, (uint32_t[8]){ [SIZE] = 32, [ERROR] = CS_OK, [BODY] = value }, 32);
}

/* Joins on node 1. */
static cpg_handle_t join(void)
{
	cpg_handle_t handle;

	OK(CONNECT(cpg_initialize(&handle, &(cpg_callbacks_t){ on_message, NULL })));
	respond(1);
	respond(0);
	OK(cpg_join(handle, GROUP));
	return handle;
}

static void throttling(void)
{
	cpg_handle_t handle = join();
	unsigned node;

	put(REQUESTS, (uint32_t[6]){ [ID] = -16, [SIZE] = 24, [ERROR] = 2 }, 24);
	respond(7);
	OK(cpg_local_get(handle, &node));
	EQUAL(node, 7);
	FAILS(TRY_AGAIN, cpg_mcast_joined(handle, CPG_TYPE_AGREED, NULL, 0));
	put(REQUESTS, (uint32_t[6]){ [ID] = -16, [SIZE] = 24 }, 24);
	OK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, NULL, 0));
	hang_up();
	FAILS(LIBRARY, cpg_mcast_joined(handle, CPG_TYPE_AGREED, NULL, 0));
	OK(cpg_finalize(handle));
}

/* Half of a message of 8 bytes. */
static void put_fragment(uint32_t node, uint32_t type)
{
	put(EVENTS, (uint32_t[51]){ [ID] = 17, [SIZE] = 204, [40] = 8, [42] = 4, [44] = node, [48] = type }, 204);
}

static void put_leave(uint32_t node, uint32_t pid)
{
	put(EVENTS, (uint32_t[52]){ [ID] = 4, [SIZE] = 208, [44] = 1, [46] = node, [48] = pid }, 208);
}

static void fragments(void)
{
	enum { FIRST = 1, CONTINUED, LAST };
	cpg_handle_t handle = join();

	put_fragment(2, LAST);
	put_fragment(2, FIRST), put_leave(2, 0), put_fragment(2, LAST);
	put_fragment(2, FIRST), put_leave(1, getpid()), put_fragment(2, LAST);
	put_fragment(2, FIRST), put_fragment(2, CONTINUED), put_fragment(2, LAST);
	OK(cpg_dispatch(handle, CS_DISPATCH_ALL));
	EQUAL(callbacks, 0);
	put_fragment(2, FIRST), put_fragment(3, FIRST), put_fragment(2, FIRST), put_leave(4, getpid());
	put_fragment(3, LAST), put_fragment(2, LAST), put_fragment(2, FIRST);
	hang_up();
	FAILS(LIBRARY, cpg_dispatch(handle, CS_DISPATCH_ALL));
	EQUAL(callbacks, 2);
	OK(cpg_finalize(handle));
}

static void *ask(void *handle)
{
	int is_quorate = 1;

	FAILS(LIBRARY, quorum_getquorate(*(uint64_t *)handle, &is_quorate));
	EQUAL(is_quorate, 0);
	return NULL;
}

static void frozen(void)
{
	uint64_t handle;
	pthread_t thread;

	OK(CONNECT(quorum_initialize(&handle, NULL)));
	pthread_create(&thread, NULL, ask, &handle);
	wait_readable(peers[REQUESTS]);
	OK(quorum_finalize(handle));
	pthread_join(thread, NULL);
}

/* Three addresses: fd77::1, fd77::2 and ::. */
static void put_addresses(uint32_t count)
{
	put(REQUESTS, (uint32_t[20]){ [SIZE] = 80, [ERROR] = CS_OK, [BODY] = 10, count,
				      0x77fd, 0, 0, 1 << 24, 0x77fd, 0, 0, 2 << 24 }, 80);
}

static void cfg_bounds(void)
{
	corosync_cfg_node_address_t addresses[2];
	struct sockaddr_in6 second;
	char text[257] = "";
	uint64_t handle;
	int count;

	OK(CONNECT(corosync_cfg_initialize(&handle, NULL)));
	put_addresses(3);
	OK(corosync_cfg_get_node_addrs(handle, 0, 2, &count, addresses));
	EQUAL(count, 2);
	EQUAL(addresses[1].address_length, sizeof(second));
	memcpy(&second, addresses[1].address, sizeof(second));
	TEXT(inet_ntop(second.sin6_family, &second.sin6_addr, text, sizeof(text)), "fd77::2");
	put_addresses(4);
	FAILS(LIBRARY, corosync_cfg_get_node_addrs(handle, 0, 2, &count, addresses));

	memset(text, 'x', 256);
	FAILS(NAME_TOO_LONG, corosync_cfg_kill_node(handle, 2, text));
	respond(0);
	OK(corosync_cfg_kill_node(handle, 2, text + 1));

	FAILS(INVALID_PARAM, corosync_cfg_kill_node(handle, 2, NULL));
	FAILS(INVALID_PARAM, corosync_cfg_local_get(handle, NULL));
	FAILS(INVALID_PARAM, corosync_cfg_get_node_addrs(handle, 0, 1, &count, NULL));
	FAILS(INVALID_PARAM, corosync_cfg_ring_status_get(handle, NULL, NULL, NULL));
	FAILS(INVALID_PARAM, corosync_cfg_node_status_get(handle, 1, CFG_NODE_STATUS_V1, NULL));
	OK(corosync_cfg_finalize(handle));
	FAILS(BAD_HANDLE, corosync_cfg_get_node_addrs(handle, 0, 2, &count, addresses));
}

static void impostor(void)
{
	uint64_t handle;

	chmod(directory, 0770);
	FAILS(ACCESS, cpg_initialize(&handle, NULL));
	chmod(directory, 0700);
	chmod(getenv("COROSYNC_IPC_DIR"), 0777);
	FAILS(ACCESS, cpg_initialize(&handle, NULL));
	chmod(getenv("COROSYNC_IPC_DIR"), 01777);
	OK(CONNECT(cpg_initialize(&handle, NULL)));
	EQUAL(chown(directory, 1, 1), 0);
	FAILS(ACCESS, cpg_initialize(&handle, NULL));
	setenv("COROSYNC_IPC_PREFIX", "other", 1);
	FAILS(LIBRARY, cpg_initialize(&handle, NULL));
}

int main(int argc, char **argv)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };

	snprintf(directory, sizeof(directory), "%s/corosync-ipc", getenv("COROSYNC_IPC_DIR"));
	sprintf(address.sun_path, "%s/sock", directory);
	listener = socket(AF_UNIX, SOCK_STREAM, 0);
	EQUAL(mkdir(directory, 0700) || bind(listener, (void *)&address, sizeof(address)) || listen(listener, 2), 0);
	reset_reply();
	CASE(fuzz);
	CASE(throttling);
	CASE(fragments);
	CASE(frozen);
	CASE(cfg_bounds);
	CASE(impostor);
	return 2;
}
