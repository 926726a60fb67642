/* A JSON parser that works in place: strings are unescaped inside the frame, and values point into it. */
#include "message.h"

#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 34

struct parser {
	uint8_t *at;
	/* The end of the text, which is the start of the data. */
	uint8_t *end;
	size_t data_size;
};

static bool parse_value(struct parser *parser, struct value *value, int depth);

static bool next_is_in(const struct parser *parser, const char *characters)
{
	return parser->at < parser->end && *parser->at != 0 && strchr(characters, *parser->at) != NULL;
}

/* Consumes white space, and then the token if it is next. */
static bool take(struct parser *parser, const char *token)
{
	size_t size = 0;

	while (parser->at < parser->end && *parser->at <= ' ')
		parser->at++;
	for (; token[size] != 0; size++)
		if (parser->at + size == parser->end || parser->at[size] != token[size])
			return false;
	parser->at += size;
	return true;
}

/* Negative numbers wrap around, so that a cast restores them. No SA Forum call has fractions. */
static bool parse_number(struct parser *parser, uint64_t *integer)
{
	bool is_negative = take(parser, "-");
	bool has_digits = next_is_in(parser, "0123456789");

	while (next_is_in(parser, "0123456789"))
		*integer = *integer * 10 + (*parser->at++ - '0');
	if (is_negative)
		*integer = -*integer;
	while (next_is_in(parser, "0123456789.eE+-"))
		parser->at++;
	return has_digits;
}

/* Parses what follows a backslash. The server uses \u only for control characters and for bytes that are not UTF-8
 * (U+DC80 to U+DCFF), so the low byte is the result. */
static bool parse_escape(struct parser *parser, uint8_t *byte)
{
	static const char names[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
	char digits[5] = "";

	if (next_is_in(parser, names)) {
		*byte = bytes[strchr(names, *parser->at++) - names];
		return true;
	}
	if (!next_is_in(parser, "u"))
		return false;
	parser->at++;
	for (int i = 0; i < 4; i++) {
		if (!next_is_in(parser, "0123456789abcdefABCDEF"))
			return false;
		digits[i] = *parser->at++;
	}
	*byte = strtoul(digits, NULL, 16);
	return true;
}

/* True at U+10FE80 to U+10FEFF, which stand for the bytes of a name that are not UTF-8. */
static bool is_raw_byte(const struct parser *parser)
{
	const uint8_t *at = parser->at;

	return parser->end - at >= 4 && at[0] == 0xf4 && at[1] == 0x8f && (at[2] == 0xba || at[2] == 0xbb);
}

/* Parses what follows the opening quote. */
static bool parse_string(struct parser *parser, const uint8_t **bytes, size_t *size)
{
	uint8_t *out = parser->at;

	*bytes = out;
	while (parser->at < parser->end && *parser->at != '"') {
		if (is_raw_byte(parser)) {
			*out++ = (parser->at[2] & 0x03) << 6 | (parser->at[3] & 0x3f);
			parser->at += 4;
		} else if (*parser->at == '\\') {
			parser->at++;
			if (!parse_escape(parser, out++))
				return false;
		} else {
			*out++ = *parser->at++;
		}
	}
	*size = out - *bytes;
	return take(parser, "\"");
}

static bool parse_children(struct parser *parser, struct value *parent, bool has_keys, int depth)
{
	const char *closing = has_keys ? "}" : "]";
	struct value **link = &parent->first;

	if (take(parser, closing))
		return true;
	do {
		struct value *child = *link = calloc(1, sizeof(*child));

		if (child == NULL)
			return false;
		if (has_keys && !(take(parser, "\"") && parse_string(parser, &child->key, &child->key_size) &&
				  take(parser, ":")))
			return false;
		if (!parse_value(parser, child, depth + 1))
			return false;
		link = &child->next;
	} while (take(parser, ","));
	return take(parser, closing);
}

/* Parses [OFFSET, LENGTH] of a byte string. */
static bool parse_range(struct parser *parser, struct value *value)
{
	uint64_t offset = 0, size = 0;

	if (!(take(parser, "[") && parse_number(parser, &offset) && take(parser, ",") && parse_number(parser, &size)))
		return false;
	if (offset > parser->data_size || size > parser->data_size - offset)
		return false;
	value->bytes = parser->end + offset;
	value->size = size;
	return take(parser, "]");
}

static bool parse_object(struct parser *parser, struct value *value, int depth)
{
	if (take(parser, "\"$bytes\""))
		return take(parser, ":") && parse_range(parser, value) && take(parser, "}");
	if (take(parser, "\"$int\""))
		return take(parser, ":") && take(parser, "\"") && parse_number(parser, &value->integer) &&
		       take(parser, "\"") && take(parser, "}");
	return parse_children(parser, value, true, depth);
}

static bool parse_value(struct parser *parser, struct value *value, int depth)
{
	if (depth > DEPTH_MAX)
		return false;
	if (take(parser, "{"))
		return parse_object(parser, value, depth);
	if (take(parser, "["))
		return parse_children(parser, value, false, depth);
	if (take(parser, "\""))
		return parse_string(parser, &value->bytes, &value->size);
	if (take(parser, "true")) {
		value->integer = 1;
		return true;
	}
	return take(parser, "false") || take(parser, "null") || parse_number(parser, &value->integer);
}

bool message_decode(struct message *message, uint8_t *frame, size_t size)
{
	*message = (struct message){ frame, calloc(1, sizeof(struct value)) };
	if (message->root == NULL || size < MESSAGE_HEADER_BYTES || read_u32(frame) != MESSAGE_TAG)
		return false;

	size_t text_size = read_u32(frame + 4), rest = size - MESSAGE_HEADER_BYTES;
	if (text_size > rest)
		return false;

	uint8_t *text = frame + MESSAGE_HEADER_BYTES;
	struct parser parser = { text, text + text_size, rest - text_size };
	return take(&parser, "{") && parse_children(&parser, message->root, true, 1) && parser.at == parser.end;
}

static void free_values(struct value *value)
{
	while (value != NULL) {
		struct value *next = value->next;

		free_values(value->first);
		free(value);
		value = next;
	}
}

void message_free(struct message *message)
{
	free_values(message->root);
	free(message->frame);
	*message = (struct message){ 0 };
}

static bool equals(const uint8_t *bytes, size_t size, const char *text)
{
	return bytes != NULL && size == strlen(text) && memcmp(bytes, text, size) == 0;
}

const struct value *field(const struct value *object, const char *key)
{
	const struct value *child = item(object, 0);

	while (child != NULL && !equals(child->key, child->key_size, key))
		child = child->next;
	return child;
}

const struct value *item(const struct value *array, size_t index)
{
	const struct value *child = array != NULL ? array->first : NULL;

	while (child != NULL && index-- > 0)
		child = child->next;
	return child;
}

size_t count_of(const struct value *array)
{
	size_t count = 0;

	for (const struct value *child = item(array, 0); child != NULL; child = child->next)
		count++;
	return count;
}

uint64_t integer_of(const struct value *value)
{
	return value != NULL ? value->integer : 0;
}

size_t size_of(const struct value *value)
{
	return value != NULL ? value->size : 0;
}

bool is_text(const struct value *value, const char *text)
{
	return value != NULL && equals(value->bytes, value->size, text);
}

size_t copy_bytes(const struct value *value, void *buffer, uint64_t capacity)
{
	size_t size = size_of(value) < capacity ? size_of(value) : capacity;

	if (size == 0 || buffer == NULL)
		return 0;
	memcpy(buffer, value->bytes, size);
	return size;
}

size_t copy_padded(const struct value *value, void *buffer, size_t capacity)
{
	memset(buffer, 0, capacity);
	return copy_bytes(value, buffer, capacity);
}

void *duplicate_bytes(const struct value *value)
{
	void *copy = calloc(1, size_of(value) + 1);

	copy_bytes(value, copy, size_of(value));
	return copy;
}

void get_SaNameT(const struct value *value, SaNameT *name)
{
	name->length = copy_padded(value, name->value, sizeof(name->value));
}
