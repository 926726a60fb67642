/* Publishes the state of a supervised process as resources.process.PID.* (spec/sam.md). A process of its own, the
 * reporter, writes the keys, so that a frozen daemon cannot stop the supervisor. Without keys_open, nothing happens. */
#ifndef SAM_KEYS_H
#define SAM_KEYS_H

#include "sam-supervisor.h"

/* FINISHED deletes the keys. */
enum process_state { STOPPED, RUNNING, WAITING_FOR_QUORUM, FAILED, FINISHED };

cs_error_t keys_check(void);
/* Returns once the keys exist. */
cs_error_t keys_open(const struct supervision *supervision);
/* Waits briefly for the write, unless the daemon has been slow. */
void keys_set_state(enum process_state state);
void keys_record_heartbeat(void);
/* Call keys_flush when this descriptor is readable. It is -1 without a reporter. */
int keys_fd(void);
void keys_flush(void);
void keys_close(enum process_state last);
/* For the child: closes the descriptor only. */
void keys_detach(void);

#endif
