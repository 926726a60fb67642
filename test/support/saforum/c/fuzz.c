/* Decodes mutated frames, and passes the valid ones to the decoders of the callbacks. Arguments: the number of frames,
 * and a seed. Prints how many were valid. The sanitizers find the errors. */
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "amf.h"
#include "clm.h"
#include "msg.h"

#define TEXT_MAX 512
#define JSON(...) #__VA_ARGS__

static const char *const SAMPLES[] = {
	JSON({"event":"sa.pending","handle":{"$int":"18446744073709551615"},"pending":true}),
	JSON({"id":1,"error":{"number":7,"message":"a\"\\\n","x":[null,false,-1.5e+9]}}),
	JSON({"result":{"args":[{"$int":"-1"},{"$bytes":[0,300]},{"key":{"$bytes":[260,40]}}]}}),
	JSON({"result":{"args":[{"notification":[{"clusterNode":{"nodeAddress":{"value":{"$bytes":[0,99]}}}}]}]}}),
	JSON({"result":{"args":["g",{"numberOfItems":9,"notification":[{"member":{"queueName":"q"}},{}]},2,1]}}),
	JSON({"result":{"args":[1,"c",1,{"csiAttr":{"attr":[{"attrName":"a","attrValue":"b"}]}}]}}),
};
static const char *const TOKENS[] = {
	"\"", "\\", "\\u00", "\\udcff", "\xf4\x8f\xbb", "{", "}", "[", "]", ",", ":", "-", "9", "99999999999999999999",
	"{\"$bytes\":[", "{\"$int\":\"", "[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[",
};
static const struct service *const SERVICES[] = { &amf_service, &clm_service, &msg_service };

static size_t below(size_t limit)
{
	return random() % limit;
}

static size_t mutate(char *text, size_t size)
{
	const char *token = TOKENS[below(COUNT_OF(TOKENS))];
	size_t at = below(size + 1), length = strlen(token);

	switch (below(5)) {
	case 0:
		return at;
	case 1:
		text[at] = below(256);
		return size;
	case 2:
		length = below(size - at + 1);
		memmove(text + at, text + at + length, size - at - length);
		return size - length;
	default:
		memmove(text + at + length, text + at, size - at);
		memcpy(text + at, token, length);
		return size + length;
	}
}

/* The allocation has the frame's exact size, so that ASan sees any read beyond it. */
static uint8_t *random_frame(size_t *size)
{
	struct {
		uint32_t tag, text_size;
		char rest[2 * TEXT_MAX];
	} frame = { .tag = htole32(below(64) ? MESSAGE_TAG : below(256)) };
	size_t text_size = strlen(strcpy(frame.rest, SAMPLES[below(COUNT_OF(SAMPLES))]));

	for (size_t count = 1 + below(3); count > 0; count--)
		text_size = mutate(frame.rest, text_size);
	frame.text_size = htole32(below(32) ? text_size : below(TEXT_MAX) - 9);
	*size = below(32) ? MESSAGE_HEADER_BYTES + text_size + below(2) * 300 : below(16);
	return memcpy(malloc(*size), &frame, *size);
}

static void read_all(const struct value *value)
{
	for (; value != NULL; value = value->next) {
		if (value->bytes != NULL)
			free(duplicate_bytes(value));
		read_all(value->first);
	}
}

static void ignore(void)
{
}

int main(int argc, char **argv)
{
	long valid = 0;

	if (argc != 3)
		return 2;
	srandom(atol(argv[2]));
	for (long left = atol(argv[1]); left > 0; left--) {
		struct call call = { .rc = SA_AIS_OK };
		size_t size;
		uint8_t *frame = random_frame(&size);

		if (message_decode(&call.reply, frame, size)) {
			const struct callback *callbacks = SERVICES[below(COUNT_OF(SERVICES))]->callbacks;

			valid++;
			read_all(call.reply.root);
			for (size_t i = 0; i < CALLBACKS_MAX && callbacks[i].run != NULL; i++)
				callbacks[i].run(&call, ignore);
		}
		call_end(&call);
	}
	printf("%ld\n", valid);
	return 0;
}
