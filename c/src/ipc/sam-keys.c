#include "sam-keys.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client.h"
#include "system.h"

/* The requests of cmap, their offsets and value types (spec/services.md, 7.1). */
enum { SET = 0, DELETE = 1 };
enum { KEY_SIZE = 16, KEY = 24, VALUE_SIZE = 280, VALUE_TYPE = 288, REQUEST_BYTES = 296 };
enum { TYPE_U64 = 8, TYPE_STRING = 11 };

/* How long a change of state waits for the daemon, so that the child finds it in the map. */
#define WRITE_WAIT_MS 1000
/* How often the reporter looks for a restarted daemon. */
#define REFRESH_MS 1000

/* The clock that the daemon compares last_updated with. */
#ifdef __APPLE__
#define DAEMON_CLOCK CLOCK_MONOTONIC_RAW
#else
#define DAEMON_CLOCK CLOCK_MONOTONIC
#endif

/* The reporter acknowledges each with one byte, a cs_error_t. */
struct report {
	uint64_t state;
	uint64_t heartbeat_ns;
};

static struct {
	const struct supervision *supervision;
	pid_t supervisor, reporter;
	int fd;
	struct report report;
	/* One report is in flight at most, and later ones merge. */
	bool is_in_flight, is_changed, is_daemon_slow;
	cs_error_t result;
} keys = { .fd = -1 };

static const struct ipc_service cmap = { .name = "cmap" };

/* ---- the reporter ---- */

static cs_error_t request(uint64_t map, uint32_t id, const char *name, uint8_t type, const void *value, size_t size)
{
	uint8_t bytes[REQUEST_BYTES] = { [VALUE_TYPE] = type };
	struct iovec part = { (void *)value, size };
	char *key = (char *)bytes + KEY;

	snprintf(key, VALUE_SIZE - KEY, "resources.process.%ld.%s", (long)keys.supervisor, name);
	write_u32(bytes + KEY_SIZE, strlen(key));
	write_u64(bytes + VALUE_SIZE, size);
	return ipc_call(&cmap, map, &(struct ipc_request){ id, bytes, sizeof(bytes), &part, 1 }, NULL, 0);
}

static cs_error_t write_keys(uint64_t map, bool is_new)
{
	static const char *const states[] = { "stopped", "running", "waiting for quorum", "failed", "" };
	const char *state = states[keys.report.state];
	const char *recovery = keys.supervision->policy & SAM_RECOVERY_POLICY_RESTART ? "restart" : "quit";
	uint8_t period[sizeof(uint64_t)], updated[sizeof(uint64_t)];
	/* The daemon monitors a resource while it has a state, so that key comes last and goes first. */
	const struct {
		const char *name;
		bool is_due;
		uint8_t type;
		const void *value;
		size_t size;
	} all[] = {
		{ "recovery", is_new, TYPE_STRING, recovery, strlen(recovery) },
		{ "poll_period", is_new, TYPE_U64, period, sizeof(period) },
		{ "last_updated", true, TYPE_U64, updated, sizeof(updated) },
		{ "state", true, TYPE_STRING, state, strlen(state) },
	};
	cs_error_t result = CS_OK;

	write_u64(period, keys.supervision->interval_ms);
	write_u64(updated, keys.report.heartbeat_ns);
	for (size_t i = 0; i < COUNT_OF(all) && result == CS_OK; i++) {
		if (keys.report.state == FINISHED)
			request(map, DELETE, all[COUNT_OF(all) - 1 - i].name, 0, NULL, 0);
		else if (all[i].is_due)
			result = request(map, SET, all[i].name, all[i].type, all[i].value, all[i].size);
	}
	return result;
}

static cs_error_t publish(void)
{
	static uint64_t map;
	static cs_error_t result = CS_ERR_INIT;

	if (result == CS_OK) {
		if (write_keys(map, false) == CS_OK)
			return CS_OK;
		ipc_finalize(&cmap, map);
	}
	result = ipc_initialize(&cmap, "", &map);
	if (result == CS_OK && (result = write_keys(map, true)) != CS_OK) {
		hint("SAM cannot write the keys in resources.process");
		ipc_finalize(&cmap, map);
	}
	return result;
}

static _Noreturn void run_reporter(int fd)
{
	struct report next;
	size_t received = 0;

	while (keys.report.state != FAILED && keys.report.state != FINISHED) {
		int error = receive_all(fd, (uint8_t *)&next, sizeof(next), &received, monotonic_ms() + REFRESH_MS);

		if (error == 0) {
			keys.report = next;
			received = 0;
		} else if (error != ETIMEDOUT) {
			/* The supervisor was killed. */
			keys.report.state = FAILED;
		}

		uint8_t result = publish();
		if (error == 0)
			send_all(fd, &(struct iovec){ &result, 1 }, 1, &(size_t){ 0 }, 0);
	}
	_exit(0);
}

/* ---- the supervisor's side ---- */

static void send_report(void)
{
	send_all(keys.fd, &(struct iovec){ &keys.report, sizeof(keys.report) }, 1, &(size_t){ 0 }, 0);
	keys.is_in_flight = true;
	keys.is_changed = false;
}

void keys_flush(void)
{
	uint8_t result;

	if (keys.fd < 0)
		return;

	int error = receive_all(keys.fd, &result, 1, &(size_t){ 0 }, monotonic_ms());
	if (error == 0) {
		keys.result = result;
		keys.is_in_flight = false;
	} else if (error != ETIMEDOUT) {
		if (keys.report.state != FAILED && keys.report.state != FINISHED)
			hint("SAM's reporter process has exited: the keys in resources.process are no longer updated");
		keys_detach();
		waitpid(keys.reporter, NULL, 0);
		return;
	}
	if (!keys.is_in_flight && keys.is_changed)
		send_report();
	keys.is_daemon_slow &= keys.is_in_flight;
}

static void write_until(int64_t deadline_ms)
{
	keys.is_changed = true;
	keys_flush();
	while (keys.fd >= 0 && keys.is_in_flight && !keys.is_daemon_slow && wait_for(keys.fd, POLLIN, deadline_ms))
		keys_flush();
	keys.is_daemon_slow = keys.is_in_flight;
}

cs_error_t keys_check(void)
{
	uint64_t map;
	cs_error_t result = ipc_initialize(&cmap, "", &map);

	return result == CS_OK ? ipc_finalize(&cmap, map) : result;
}

cs_error_t keys_open(const struct supervision *supervision)
{
	int fds[2];

	if (!open_socket_pair(fds))
		return CS_ERR_LIBRARY;
	keys.supervision = supervision;
	keys.supervisor = getpid();
	keys.fd = fds[0];
	keys.report = (struct report){ .state = STOPPED };
	keys.is_in_flight = keys.is_daemon_slow = false;
	keys.result = CS_ERR_LIBRARY;
	keys.reporter = fork();
	if (keys.reporter == 0) {
		keys_detach();
		run_reporter(fds[1]);
	}
	close(fds[1]);
	if (keys.reporter < 0)
		keys_detach();
	write_until(0);
	return keys.result;
}

void keys_set_state(enum process_state state)
{
	if (keys.report.state == state)
		return;
	keys.report.state = state;
	write_until(monotonic_ms() + WRITE_WAIT_MS);
}

void keys_record_heartbeat(void)
{
	struct timespec now;

	clock_gettime(DAEMON_CLOCK, &now);
	keys.report.heartbeat_ns = (uint64_t)now.tv_sec * 1000000000 + now.tv_nsec;
	keys.is_changed = true;
	keys_flush();
}

int keys_fd(void)
{
	return keys.fd;
}

void keys_close(enum process_state last)
{
	int64_t deadline_ms = monotonic_ms() + WRITE_WAIT_MS;

	if (keys.fd < 0)
		return;
	/* If the daemon is slow, the reporter outlives the supervisor to write this. */
	keys.report.state = last;
	send_report();
	while (keys.fd >= 0 && !keys.is_daemon_slow && wait_for(keys.fd, POLLIN, deadline_ms))
		keys_flush();
	keys_detach();
}

void keys_detach(void)
{
	if (keys.fd >= 0)
		close(keys.fd);
	keys.fd = -1;
}
