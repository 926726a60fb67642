#include "transport.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define POST_TAG 65
#define REPLY_BYTES_MAX (1u << 30)

static const char GREETING[] = "\x12\0\0\0\x01\0\0\0\x01\0\0\0\x06\0\0\0?calls";

/* Programs retry in a loop, so a hint that repeats the previous one is not printed. */
static void hint(const char *text)
{
	static atomic_uint previous;
	unsigned hash = 1;

	for (const char *at = text; *at != 0; at++)
		hash = hash * 31 + *at;
	if (atomic_exchange(&previous, hash) != hash)
		fprintf(stderr, "corosync: %s\n", text);
}

void hint_error(const struct value *error)
{
	char text[512];

	if (error == NULL)
		return;
	text[copy_bytes(field(error, "message"), text, sizeof(text) - 1)] = 0;
	hint(text);
}

int64_t monotonic_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

bool wait_for(int fd, short events, int64_t deadline_ms)
{
	int64_t left_ms = deadline_ms == 0 ? INT32_MAX : deadline_ms - monotonic_ms();

	if (left_ms > 0)
		poll(&(struct pollfd){ .fd = fd, .events = events }, 1, left_ms < INT32_MAX ? left_ms : INT32_MAX);
	return left_ms > 0;
}

/* Skips the first `total` bytes, and adds those that it sends. Returns 0, or a value of errno. */
static int send_all(int fd, struct iovec *parts, size_t count, size_t *total, int64_t deadline_ms)
{
	for (size_t skipped = *total;; *total += skipped) {
		for (; count > 0 && skipped >= parts->iov_len; parts++, count--)
			skipped -= parts->iov_len;
		if (count == 0)
			return 0;
		*parts = (struct iovec){ (char *)parts->iov_base + skipped, parts->iov_len - skipped };

		struct msghdr message = { .msg_iov = parts, .msg_iovlen = count };
		ssize_t sent = sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (sent < 0 && errno != EINTR && errno != EAGAIN)
			return errno;
		if (sent < 0 && !wait_for(fd, POLLOUT, deadline_ms))
			return ETIMEDOUT;
		skipped = sent < 0 ? 0 : sent;
	}
}

/* Like send_all. */
static int receive_all(int fd, uint8_t *bytes, size_t size, size_t *total, int64_t deadline_ms)
{
	while (*total < size) {
		ssize_t received = recv(fd, bytes + *total, size - *total, MSG_DONTWAIT);

		if (received > 0)
			*total += received;
		else if (received == 0)
			return ECONNRESET;
		else if (errno != EINTR && errno != EAGAIN)
			return errno;
		else if (!wait_for(fd, POLLIN, deadline_ms))
			return ETIMEDOUT;
	}
	return 0;
}

bool transport_send(int fd, struct call *call, size_t *sent)
{
	const struct buffer *text = &call->text, *data = &call->data;
	bool has_text = text->size > 0;
	uint32_t header_size = has_text ? MESSAGE_HEADER_BYTES : 4, size = header_size + text->size + data->size;
	uint32_t header[] = { htole32(size), htole32(has_text ? MESSAGE_TAG : POST_TAG), htole32(text->size) };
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
	const char *given = secure_getenv("COROSYNC_SERVICES_SOCKET"), *prefix = secure_getenv("COROSYNC_IPC_PREFIX");
	char escaped[128] = "";

	for (size_t size = 0; prefix != NULL && *prefix != 0 && size + 4 < sizeof(escaped); prefix++)
		size += snprintf(escaped + size, 4, strchr(plain, *prefix) ? "%c" : "%%%02X", (uint8_t)*prefix);
	if (given != NULL)
		snprintf(path, capacity, "%s", given);
	else
		snprintf(path, capacity, "/run/corosync-services%s%s.sock", *escaped != 0 ? "-" : "", escaped);
}

/* Waits while the server's backlog is full. Like the next function, returns 0 or a value of errno. */
static int connect_until(int fd, const struct sockaddr_un *address, int64_t deadline_ms)
{
	for (int64_t left_ms; (left_ms = deadline_ms - monotonic_ms()) > 0;) {
		struct timeval timeout = { left_ms / 1000, left_ms % 1000 * 1000 };

		setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
		if (connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0)
			return 0;
		if (errno != EINTR && errno != EAGAIN)
			return errno;
	}
	return ETIMEDOUT;
}

static int greet(int fd, const char *path, int64_t deadline_ms)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct iovec greeting = { (void *)GREETING, sizeof(GREETING) - 1 };
	struct partial_frame partial = { 0 };
	struct message hello;

	if (*path == 0)
		return ENOENT;
	if (strlen(path) >= sizeof(address.sun_path))
		return ENAMETOOLONG;
	strcpy(address.sun_path, path);

	int error = connect_until(fd, &address, deadline_ms);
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
