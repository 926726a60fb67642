/* Encodes requests, and turns replies into error codes. */
#include "call.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connection.h"
#include "fencing.h"

/* The server would close the connection after a longer request. */
#define TEXT_BYTES_MAX (1u << 20)
#define DATA_BYTES_MAX (128u << 20)
#define JSON_INTEGER_MAX ((UINT64_C(1) << 53) - 1)
/* A live server reports a timeout itself, so the library waits this much longer. */
#define SERVER_FIRST_MS 2000
/* A call with a timeout of 0 waits for no other client, but it does wait for its commit. */
#define COMMIT_MS 10000

/* Counts the starts and ends of the calls that may invalidate what the library knows about an event. */
static atomic_uint releases;
static atomic_uint last_id;

static void append(struct call *call, struct buffer *buffer, const void *bytes, uint64_t size, size_t limit)
{
	check_limit(call, size, limit - buffer->size);
	if (call->rc != SA_AIS_OK || size == 0)
		return;
	if (size > buffer->capacity - buffer->size) {
		size_t capacity = 2 * buffer->size + size + 256;
		char *grown = realloc(buffer->bytes, capacity);

		if (!allocated(call, grown))
			return;
		buffer->bytes = grown;
		buffer->capacity = capacity;
	}
	memcpy(buffer->bytes + buffer->size, bytes, size);
	buffer->size += size;
}

static void add_text(struct call *call, const char *text)
{
	append(call, &call->text, text, strlen(text), TEXT_BYTES_MAX);
}

/* Appends a value, with its key and the comma before it. */
__attribute__((format(printf, 3, 4))) static void put(struct call *call, const char *key, const char *format, ...)
{
	char text[96];
	va_list arguments;

	if (call->text.size > 0 && strchr("{[", call->text.bytes[call->text.size - 1]) == NULL)
		add_text(call, ",");
	if (key != NULL) {
		add_text(call, "\"");
		add_text(call, key);
		add_text(call, "\":");
	}
	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	add_text(call, text);
}

/* A late reply to these calls cannot be undone: the program would miss a section, get the grant of a released lock, or
 * get a timer's data after freeing it. */
static bool may_time_out(const char *name)
{
	return strcmp(name, "saCkptSectionIterationNext") != 0 && strcmp(name, "saLckResourceLockAsync") != 0 &&
	       strcmp(name, "saTmrTimerStart") != 0;
}

static bool is_release(const char *name)
{
	static const char *const words[] = { "Close", "Free", "Finalize", "Unsubscribe", "AttributesSet" };

	for (size_t i = 0; i < COUNT_OF(words); i++)
		if (strstr(name, words[i]) != NULL)
			return true;
	return false;
}

unsigned release_count(void)
{
	return releases;
}

unsigned call_count(void)
{
	return last_id;
}

void call_begin(struct call *call, const char *name)
{
	*call = (struct call){ .rc = SA_AIS_OK, .id = ++last_id, .is_watched = may_time_out(name) };
	call->is_checkpoint_change = is_checkpoint_change(name);
	call->is_release = is_release(name);
	if (call->is_release)
		releases++;
	call->releases = releases;
	begin_object(call, NULL);
	put_number(call, "id", call->id);
	put_word(call, "call", name);
	begin_object(call, "args");
}

static SaAisErrorT code_of(const struct call *call)
{
	const struct value *error = field(call->reply.root, "error");
	SaAisErrorT rc = integer_of(error != NULL ? field(error, "number") : call_result(call, "rc"));

	hint_error(error);
	return rc != 0 ? rc : SA_AIS_ERR_LIBRARY;
}

static void cancel(const struct call *late)
{
	struct call call;

	call_begin(&call, "cancel");
	put_number(&call, "id", late->id);
	call_post(&call, late);
}

bool call_run(struct call *call)
{
	add_text(call, "}}");
	if (call->rc == SA_AIS_OK && call->connection == NULL)
		connection_choose(call);
	if (call->rc == SA_AIS_OK && call->is_checkpoint_change && is_fenced() && !connection_is_closed(call->connection))
		call->rc = SA_AIS_ERR_ACCESS;
	if (call->is_checkpoint_change && has_disconnected_writes())
		call_fail(call, SA_AIS_ERR_LIBRARY);
	if (call->rc != SA_AIS_OK)
		return false;
	pthread_cleanup_push(call_cleanup, call);
	connection_exchange(call);
	pthread_cleanup_pop(false);
	if (call->is_abandoned && !call->is_posted)
		cancel(call);
	call_fail(call, code_of(call));
	return call->rc == SA_AIS_OK;
}

void call_send(struct call *call)
{
	if (call->text.size > 0)
		add_text(call, "}}");
	call->is_posted = true;
	if (call->rc == SA_AIS_OK)
		connection_exchange(call);
	if (!call->is_sent)
		call_fail(call, SA_AIS_ERR_LIBRARY);
}

bool call_is_current(const struct call *call)
{
	return call->releases == releases;
}

static void run_for(struct call *call, const struct call *cause)
{
	int cancellation = defer_cancellation();

	call->connection = connection_share(cause->connection);
	call->deadline_ms = cause->deadline_ms;
	call->is_watched = false;
	call_run(call);
	call_end(call);
	pthread_setcancelstate(cancellation, NULL);
}

void call_post(struct call *call, const struct call *cause)
{
	call->is_posted = call->must_be_sent = true;
	run_for(call, cause);
}

bool call_ping(const struct call *cause)
{
	struct call call;

	call_begin(&call, "ping");
	run_for(&call, cause);
	return call.rc != SA_AIS_ERR_TIMEOUT;
}

void call_undo(const struct call *late)
{
	static const struct {
		const char *key, *release;
	} results[] = {
		{ "amfHandle", "saAmfFinalize" },
		{ "a01Handle", "saAmfA01Finalize" },
		{ "ckptHandle", "saCkptFinalize" },
		{ "clmHandle", "saClmFinalize" },
		{ "evtHandle", "saEvtFinalize" },
		{ "lckHandle", "saLckFinalize" },
		{ "msgHandle", "saMsgFinalize" },
		{ "timerHandle", "saTmrFinalize" },
		{ "handle", "evs_finalize" },
		{ "sectionIterationHandle", "saCkptSectionIterationFinalize" },
		{ "eventHandle", "saEvtEventFree" },
		{ "checkpointHandle", "saCkptCheckpointClose" },
		{ "channelHandle", "saEvtChannelClose" },
		{ "lockResourceHandle", "saLckResourceClose" },
		{ "lockId", "saLckResourceUnlock" },
		{ "queueHandle", "saMsgQueueClose" },
		{ "receipt", "sa.requeue" },
	};

	for (size_t i = 0; i < COUNT_OF(results); i++) {
		uint64_t handle = integer_of(call_result(late, results[i].key));
		struct call call;

		if (handle == 0)
			continue;
		call_begin(&call, results[i].release);
		put_handle(&call, results[i].key, handle);
		call_post(&call, late);
	}
}

const struct value *call_result(const struct call *call, const char *key)
{
	return field(call->result != NULL ? call->result : field(call->reply.root, "result"), key);
}

SaAisErrorT call_end(struct call *call)
{
	if (call->is_release)
		releases++;
	free(call->text.bytes);
	free(call->data.bytes);
	message_free(&call->reply);
	if (call->connection != NULL)
		connection_release(call->connection);
	return call->rc;
}

void call_cleanup(void *call)
{
	call_end(call);
}

void call_fail(struct call *call, SaAisErrorT rc)
{
	if (call->rc == SA_AIS_OK)
		call->rc = rc;
}

bool require(struct call *call, const void *pointer)
{
	if (pointer == NULL)
		call_fail(call, SA_AIS_ERR_INVALID_PARAM);
	return pointer != NULL;
}

bool allocated(struct call *call, const void *pointer)
{
	if (pointer == NULL)
		call_fail(call, SA_AIS_ERR_NO_MEMORY);
	return pointer != NULL;
}

void check_limit(struct call *call, uint64_t size, uint64_t limit)
{
	if (size > limit)
		call_fail(call, SA_AIS_ERR_TOO_BIG);
}

void begin_object(struct call *call, const char *key)
{
	put(call, key, "{");
}

void end_object(struct call *call)
{
	add_text(call, "}");
}

void begin_array(struct call *call, const char *key)
{
	put(call, key, "[");
}

void end_array(struct call *call)
{
	add_text(call, "]");
}

void put_true(struct call *call, const char *key)
{
	put(call, key, "true");
}

void put_thread(struct call *call, const char *key)
{
	put_number(call, key, thread_id());
}

void put_number(struct call *call, const char *key, int64_t number)
{
	put(call, key, "%" PRId64, number);
}

/* A size that JSON cannot represent is beyond every limit, and so is the largest one that it can. */
void put_size(struct call *call, const char *key, uint64_t size)
{
	put_number(call, key, size < JSON_INTEGER_MAX ? size : JSON_INTEGER_MAX);
}

void put_u64(struct call *call, const char *key, uint64_t integer)
{
	put(call, key, "{\"$int\":\"%" PRIu64 "\"}", integer);
}

void put_i64(struct call *call, const char *key, int64_t integer)
{
	put(call, key, "{\"$int\":\"%" PRId64 "\"}", integer);
}

void put_timeout(struct call *call, const char *key, SaTimeT timeout)
{
	int64_t ms = timeout > 0 ? timeout / SA_TIME_ONE_MILLISECOND : COMMIT_MS;

	put_i64(call, key, timeout);
	call->is_watched = false;
	/* The server treats longer timeouts as infinite, too. */
	if (ms <= INT32_MAX)
		call->deadline_ms = monotonic_ms() + ms + SERVER_FIRST_MS;
}

void put_lenient_timeout(struct call *call, const char *key, SaTimeT timeout)
{
	if (timeout != 0)
		put_timeout(call, key, timeout);
}

void put_handle(struct call *call, const char *key, uint64_t handle)
{
	call->handle = handle;
	put_u64(call, key, handle);
}

void put_pointer(struct call *call, const char *key, const void *pointer)
{
	put_u64(call, key, (uintptr_t)pointer);
}

void put_word(struct call *call, const char *key, const char *word)
{
	put(call, key, "\"%s\"", word);
}

void add_data(struct call *call, const void *bytes, uint64_t size)
{
	if (size > 0 && require(call, bytes))
		append(call, &call->data, bytes, size, DATA_BYTES_MAX);
}

void put_data_from(struct call *call, const char *key, size_t offset)
{
	put(call, key, "{\"$bytes\":[%zu,%zu]}", offset, call->data.size - offset);
}

void put_bytes(struct call *call, const char *key, const void *bytes, uint64_t size)
{
	size_t offset = call->data.size;

	add_data(call, bytes, size);
	put_data_from(call, key, offset);
}

void put_SaNameT(struct call *call, const char *key, const SaNameT *name)
{
	if (!require(call, name))
		return;
	if (name->length > sizeof(name->value))
		call_fail(call, SA_AIS_ERR_NAME_TOO_LONG);
	put_bytes(call, key, name->value, name->length);
}
