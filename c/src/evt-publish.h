/* The posts of the event service. */
#ifndef EVT_PUBLISH_H
#define EVT_PUBLISH_H

#include "service.h"

/* Frees a valid event of a pipelined session without waiting. */
SaAisErrorT post_free(uint64_t session, uint64_t event);

#endif
