/* Limits of a ring, for the sizes of arrays. */
#ifndef CORODEFS_H_DEFINED
#define CORODEFS_H_DEFINED

#include <netinet/in.h>

#define PROCESSOR_COUNT_MAX 384
#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))

#endif
