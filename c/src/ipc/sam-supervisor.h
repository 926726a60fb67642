/* The parent process of libsam, and what its child sends to it (spec/sam.md). */
#ifndef SAM_SUPERVISOR_H
#define SAM_SUPERVISOR_H

#include <corosync/sam.h>

/* As in the Node.js library. */
#define STORED_BYTES_MAX (16u << 20)
#define DEFAULT_GRACE_MS 5000

struct supervision {
	int interval_ms;
	unsigned policy;
	int warn_signal;
	/* From malloc. Once there is a supervisor, only it has the data. */
	uint8_t *data;
	size_t data_size;
};

enum command { START, STOP, SET_SIGNAL, MARK_FAILED, DATA_SIZE, DATA_STORE, DATA_RESTORE };

/* A request has a command in `code`, and its reply a cs_error_t. After CS_OK, the supervisor sends the data for
 * DATA_RESTORE; for DATA_STORE, the child sends it and gets a second reply. */
struct frame {
	uint32_t code;
	/* A signal or a size. */
	uint32_t number;
};

struct instance {
	unsigned id;
	int request_fd;
	/* Each byte is a heartbeat. It has its own socket, so that it never waits behind stored data. */
	int heartbeat_fd;
};

/* The time from the warning signal to SIGKILL. */
static inline int grace_ms(const struct supervision *supervision)
{
	return supervision->interval_ms > 0 ? supervision->interval_ms : DEFAULT_GRACE_MS;
}

/* Returns CS_OK if the daemon offers what the policy needs. */
cs_error_t check_daemon(unsigned policy);
/* Returns CS_OK in each new child. In the calling process, it returns only an error, and otherwise exits. Call it
 * with all signals blocked. */
cs_error_t supervise(struct supervision *supervision, struct instance *instance);

#endif
