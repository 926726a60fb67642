/* The timer of a connection whose sessions hold locks (spec/sa-calls.md, section 8). A frozen server cannot report
 * a lost lock, so the library watches the time itself. Call these functions with the state locked. */
#ifndef LEASE_H
#define LEASE_H

#include "message.h"
#include "wakeup.h"

struct lease {
	/* Wakes the reader thread at the end of the lease. */
	struct watch *watch;
	int64_t end_ms;
	bool is_in_grace;
	/* This clock minus the server's, from the event that was read soonest. */
	int64_t offset_ms;
};

void lease_init(struct lease *lease, struct watch *watch);
/* The end that an event reports, on this clock. An end of 0 means that no lock is held. */
int64_t lease_end_in(struct lease *lease, const struct value *event);
void lease_set(struct lease *lease, int64_t end_ms);
/* Extends the lease once if this process was paused at its end. */
bool lease_check_expired(struct lease *lease);

#endif
