/* Decodes the frames of the call protocol (spec/calls.md). In: untrusted bytes. Out: a tree of values. The
 * accessors accept NULL and values of the wrong kind, and then return NULL or 0. */
#ifndef MESSAGE_H
#define MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <corosync/saAis.h>

#include "bytes.h"
#include "system.h"

#define MESSAGE_TAG 64
/* The tag and the length of the text. */
#define MESSAGE_HEADER_BYTES 8

/* A value has an integer, bytes or children. Booleans are integers, and strings are bytes. */
struct value {
	/* The name of a field; not terminated. */
	const uint8_t *key;
	size_t key_size;
	uint64_t integer;
	const uint8_t *bytes;
	size_t size;
	struct value *first;
	struct value *next;
};

struct message {
	uint8_t *frame;
	struct value *root;
};

/* Takes ownership of an allocated frame without its length. Call message_free even if this returns false. */
bool message_decode(struct message *message, uint8_t *frame, size_t size);
void message_free(struct message *message);

const struct value *field(const struct value *object, const char *key);
const struct value *item(const struct value *array, size_t index);
size_t count_of(const struct value *array);
uint64_t integer_of(const struct value *value);
size_t size_of(const struct value *value);
bool is_text(const struct value *value, const char *text);
/* Returns the number of bytes that were copied. */
size_t copy_bytes(const struct value *value, void *buffer, uint64_t capacity);
/* Like copy_bytes, and fills the rest of the buffer with zeros, because programs print names with %s. */
size_t copy_padded(const struct value *value, void *buffer, size_t capacity);
/* Returns a terminated copy from malloc, or NULL. */
void *duplicate_bytes(const struct value *value);
void get_SaNameT(const struct value *value, SaNameT *name);

#endif
