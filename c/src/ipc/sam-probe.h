/* Checks that the daemon still responds: a frozen one reports no loss of quorum, while the other nodes continue without
 * it. The probe reads the ring's timeouts from cmap, which is served during a membership change too. */
#ifndef SAM_PROBE_H
#define SAM_PROBE_H

#include "client.h"

cs_error_t probe_open(void);
/* When probe_run is due; 0 if the probe is closed. */
int64_t probe_deadline(void);
/* Never waits for the daemon. */
void probe_run(int64_t now_ms);
bool probe_is_silent(void);
void probe_close(void);

#endif
