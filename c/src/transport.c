#include "transport.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define POST_TAG 65
#define REPLY_BYTES_MAX (1u << 30)

static const char GREETING[] = "\x12\0\0\0\x01\0\0\0\x01\0\0\0\x06\0\0\0?calls";

void hint_error(const struct value *error)
{
	char text[512];

	if (error == NULL)
		return;
	text[copy_bytes(field(error, "message"), text, sizeof(text) - 1)] = 0;
	hint(text);
}

bool transport_send(int fd, struct call *call, size_t *sent)
{
	const struct buffer *text = &call->text, *data = &call->data;
	bool has_text = text->size > 0;
	uint32_t header_size = has_text ? MESSAGE_HEADER_BYTES : 4, size = header_size + text->size + data->size;
	uint32_t header[] = { to_le32(size), to_le32(has_text ? MESSAGE_TAG : POST_TAG), to_le32(text->size) };
	struct iovec parts[] = { { header, 4 + header_size }, { text->bytes, text->size }, { data->bytes, data->size } };
	int error = send_all(fd, parts, COUNT_OF(parts), sent, call->deadline_ms);

	call->is_sent = error == 0;
	if (error != 0 && error != ETIMEDOUT)
		shutdown(fd, SHUT_RDWR);
	return error != ETIMEDOUT;
}

int transport_receive(int fd, struct partial_frame *partial, struct message *message, int64_t deadline_ms)
{
	int error = receive_all(fd, partial->prefix, sizeof(partial->prefix), &partial->prefix_size, deadline_ms);
	size_t size = read_u32(partial->prefix);

	*message = (struct message){ 0 };
	if (error != 0)
		return error;
	if (size > REPLY_BYTES_MAX)
		return EPROTO;
	if (partial->bytes == NULL)
		partial->bytes = malloc(size);
	error = partial->bytes != NULL ? receive_all(fd, partial->bytes, size, &partial->size, deadline_ms) : ENOMEM;
	if (error != 0)
		return error;
	error = message_decode(message, partial->bytes, size) ? 0 : EPROTO;
	*partial = (struct partial_frame){ 0 };
	return error;
}

/* The same path as in the Node.js library, which escapes the prefix like a part of a URL. */
static void find_path(char *path, size_t capacity)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.!~*'()";
	const char *given = trusted_getenv("COROSYNC_SERVICES_SOCKET"), *prefix = trusted_getenv("COROSYNC_IPC_PREFIX");
	char escaped[128] = "";

	for (size_t size = 0; prefix != NULL && *prefix != 0 && size + 4 < sizeof(escaped); prefix++)
		size += snprintf(escaped + size, 4, strchr(plain, *prefix) ? "%c" : "%%%02X", (uint8_t)*prefix);
	if (given != NULL)
		snprintf(path, capacity, "%s", given);
	else
		snprintf(path, capacity, RUN_DIRECTORY "/corosync-services%s%s.sock", *escaped != 0 ? "-" : "", escaped);
}

/* Returns 0, or a value of errno. */
static int greet(int fd, const char *path, int64_t deadline_ms)
{
	struct iovec greeting = { (void *)GREETING, sizeof(GREETING) - 1 };
	struct partial_frame partial = { 0 };
	struct message hello;

	int error = connect_until(fd, path, deadline_ms);
	if (error == 0)
		error = send_all(fd, &greeting, 1, &(size_t){ 0 }, deadline_ms);
	if (error != 0)
		return error;
	error = transport_receive(fd, &partial, &hello, deadline_ms);
	free(partial.bytes);
	if (error == 0 && !is_text(field(hello.root, "event"), "hello"))
		error = is_text(field(field(hello.root, "error"), "code"), "CS_ERR_ACCESS") ? EACCES : EBUSY;
	message_free(&hello);
	return error;
}

static const char *advice_for(int error)
{
	switch (error) {
	case ENOENT:
	case ECONNREFUSED:
		return "; start it with 'systemctl start corosync-services' or 'corosync-services serve'";
	case EACCES:
		return "; name the user or its primary group in a uidgid section, or add it to the socket's group";
	case EPROTO:
		return "; restart it if it runs an older release";
	default:
		return "";
	}
}

SaAisErrorT transport_open(int fd, int64_t deadline_ms)
{
	char path[256], text[512];

	find_path(path, sizeof(path));

	int error = greet(fd, path, deadline_ms);
	if (error == 0)
		return SA_AIS_OK;
	snprintf(text, sizeof(text), "cannot connect to the coordination server at %s: %s%s", path, strerror(error),
		 advice_for(error));
	hint(text);
	return error == EACCES ? SA_AIS_ERR_ACCESS : SA_AIS_ERR_TRY_AGAIN;
}
