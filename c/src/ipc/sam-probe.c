#include "sam-probe.h"

#include <string.h>
#include <unistd.h>

#include "handshake.h"
#include "system.h"

/* A request of cmap (spec/services.md, 7.1). */
enum { GET = 2, KEY_SIZE = 16, KEY = 24, ROOM = 280, REQUEST_BYTES = 288, VALUE = 40, RESPONSE_BYTES = 44 };

#define PROBE_MS 250
/* A daemon with a full send queue serves no request during a membership change, so allow for two of them. */
#define MEMBERSHIP_CHANGES 2
#define SILENCE_MIN_MS 1000
#define OPEN_MS 10000

static const char *const timeout_keys[] = { "runtime.config.totem.token", "runtime.config.totem.consensus" };

static struct probe {
	int request_fd, event_fd;
	int64_t due_ms;
	/* Grows only when the probe runs, so that a pause of this process is not blamed on the daemon. */
	int64_t silent_ms;
	size_t received;
	int64_t limit_ms;
	uint8_t responses[COUNT_OF(timeout_keys)][RESPONSE_BYTES];
} probe;

/* The socket has room, because the previous requests were served. A failure shows as silence. */
static void send_requests(void)
{
	for (size_t i = 0; i < COUNT_OF(timeout_keys); i++) {
		uint8_t bytes[REQUEST_BYTES] = { [IPC_ID] = GET, [ROOM] = RESPONSE_BYTES - VALUE };

		write_u32(bytes + IPC_SIZE, sizeof(bytes));
		write_u32(bytes + KEY_SIZE, strlen(timeout_keys[i]));
		strcpy((char *)bytes + KEY, timeout_keys[i]);
		send_all(probe.request_fd, &(struct iovec){ bytes, sizeof(bytes) }, 1, &(size_t){ 0 }, monotonic_ms());
	}
}

static bool receive_responses(int64_t deadline_ms)
{
	if (receive_all(probe.request_fd, (uint8_t *)probe.responses, sizeof(probe.responses), &probe.received,
			deadline_ms) != 0)
		return false;
	probe.received = probe.silent_ms = probe.limit_ms = 0;
	for (size_t i = 0; i < COUNT_OF(timeout_keys); i++)
		probe.limit_ms += MEMBERSHIP_CHANGES * (int64_t)read_u32(probe.responses[i] + VALUE);
	send_requests();
	return true;
}

cs_error_t probe_open(void)
{
	cs_error_t result = ipc_connect("cmap", &probe.request_fd, &probe.event_fd);

	if (result != CS_OK)
		return result;
	probe.due_ms = monotonic_ms() + PROBE_MS;
	send_requests();
	return receive_responses(monotonic_ms() + OPEN_MS) ? CS_OK : CS_ERR_TRY_AGAIN;
}

int64_t probe_deadline(void)
{
	return probe.due_ms;
}

void probe_run(int64_t now_ms)
{
	if (probe.due_ms == 0 || now_ms < probe.due_ms)
		return;
	probe.due_ms = now_ms + PROBE_MS;
	if (!receive_responses(now_ms))
		probe.silent_ms += PROBE_MS;
}

bool probe_is_silent(void)
{
	return probe.silent_ms >= SILENCE_MIN_MS && probe.silent_ms >= probe.limit_ms;
}

void probe_close(void)
{
	if (probe.due_ms != 0) {
		close(probe.request_fd);
		close(probe.event_fd);
	}
	probe = (struct probe){ 0 };
}
