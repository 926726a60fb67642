/* Reverses the bytes of an integer, for messages from nodes with the other byte order. */
#ifndef COROSYNC_SWAB_H
#define COROSYNC_SWAB_H

#include <stdint.h>

#define swab16(value) ((uint16_t)__builtin_bswap16(value))
#define swab32(value) ((uint32_t)__builtin_bswap32(value))
#define swab64(value) ((uint64_t)__builtin_bswap64(value))

#endif
