/* Little-endian integers at any alignment. */
#ifndef BYTES_H
#define BYTES_H

#include <stdint.h>

static inline uint32_t read_u32(const uint8_t *at)
{
	return at[0] | at[1] << 8 | at[2] << 16 | (uint32_t)at[3] << 24;
}

static inline uint64_t read_u64(const uint8_t *at)
{
	return read_u32(at) | (uint64_t)read_u32(at + 4) << 32;
}

static inline void write_u32(uint8_t *at, uint32_t value)
{
	for (int i = 0; i < 4; i++)
		at[i] = value >> 8 * i;
}

static inline void write_u64(uint8_t *at, uint64_t value)
{
	write_u32(at, value);
	write_u32(at + 4, value >> 32);
}

static inline uint32_t to_le32(uint32_t value)
{
	write_u32((uint8_t *)&value, value);
	return value;
}

static inline uint64_t to_le64(uint64_t value)
{
	write_u64((uint8_t *)&value, value);
	return value;
}

#endif
