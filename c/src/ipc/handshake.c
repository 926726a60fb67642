#include "handshake.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "system.h"

#define MAGIC "CSTS"
#define PROTOCOL_VERSION 1
#define TOKEN_BYTES 16
#define HANDSHAKE_MS 10000
/* The limit of macOS and the BSDs, which applies everywhere. */
#define SOCKET_PATH_MAX 103
#define TEXT_BYTES 256

enum { ROLE_REQUESTS = 1, ROLE_EVENTS = 2 };
enum { HELLO_VERSION = 4, HELLO_ROLE = 8, HELLO_SIZE = 12, HELLO_PID = 16, HELLO_TOKEN = 20, HELLO_SERVICE = 36 };
enum { REPLY_ERROR = 8, REPLY_SIZE = 12, REPLY_TOKEN = 16 };
enum { HELLO_BYTES = 64, REPLY_BYTES = 32 };

struct attempt {
	const char *service;
	int64_t deadline_ms;
	char path[TEXT_BYTES + sizeof("/sock")];
	uint8_t token[TOKEN_BYTES];
	int request_fd, event_fd;
	/* These three describe a failure. */
	cs_error_t rc;
	const char *cause;
	bool may_be_elsewhere;
};

static bool fail(struct attempt *attempt, cs_error_t rc, const char *cause)
{
	attempt->rc = rc;
	attempt->cause = cause;
	return false;
}

static bool fail_with_errno(struct attempt *attempt, int error)
{
	switch (error) {
	case ENOENT:
	case ECONNREFUSED:
		attempt->may_be_elsewhere = true;
		return fail(attempt, CS_ERR_LIBRARY, "no daemon is listening; start corosync-ts, or restart it after an upgrade");
	case EACCES:
		return fail(attempt, CS_ERR_ACCESS, "permission denied; run as the daemon's user, or in its system.ipc_group");
	case EMFILE:
	case ENFILE:
		return fail(attempt, CS_ERR_NO_RESOURCES, strerror(error));
	case ETIMEDOUT:
	case ECONNRESET:
	case EPIPE:
		return fail(attempt, CS_ERR_TRY_AGAIN, strerror(error));
	default:
		return fail(attempt, CS_ERR_LIBRARY, strerror(error));
	}
}

static bool fail_as_refused(struct attempt *attempt, cs_error_t rc)
{
	switch (rc) {
	case CS_ERR_ACCESS:
		return fail(attempt, rc, "permission denied; name the user or its primary group in a uidgid section");
	case CS_ERR_NOT_EXIST:
		return fail(attempt, rc, "the daemon does not run this service");
	case CS_ERR_TRY_AGAIN:
		return fail(attempt, rc, "the daemon is starting or stopping");
	case CS_ERR_BAD_HANDLE:
		return fail(attempt, CS_ERR_TRY_AGAIN, "the handshake has expired");
	default:
		return fail(attempt, rc, cs_strerror(rc));
	}
}

static bool check_directory(struct attempt *attempt, const char *parent_path, const char *path)
{
	struct stat parent, directory;

	if (lstat(path, &directory) != 0 || stat(parent_path, &parent) != 0)
		return fail_with_errno(attempt, errno);

	bool is_closed = S_ISDIR(directory.st_mode) && (directory.st_mode & (S_IWGRP | S_IWOTH)) == 0;
	bool has_trusted_owner = directory.st_uid == 0 || directory.st_uid == geteuid();
	if (is_closed && ((parent.st_mode & S_IWOTH) == 0 || ((parent.st_mode & S_ISVTX) != 0 && has_trusted_owner)))
		return true;
	attempt->may_be_elsewhere = true;
	return fail(attempt, CS_ERR_ACCESS, "another user may control its directory");
}

static bool greet(struct attempt *attempt, int fd, uint32_t role)
{
	uint8_t hello[HELLO_BYTES] = MAGIC, reply[REPLY_BYTES];

	write_u32(hello + HELLO_VERSION, PROTOCOL_VERSION);
	write_u32(hello + HELLO_ROLE, role);
	write_u32(hello + HELLO_SIZE, IPC_MESSAGE_BYTES_MAX);
	write_u32(hello + HELLO_PID, getpid());
	memcpy(hello + HELLO_TOKEN, attempt->token, TOKEN_BYTES);
	snprintf((char *)hello + HELLO_SERVICE, HELLO_BYTES - HELLO_SERVICE, "%s", attempt->service);

	int error = connect_until(fd, attempt->path, attempt->deadline_ms);
	if (error == 0)
		error = send_all(fd, &(struct iovec){ hello, sizeof(hello) }, 1, &(size_t){ 0 }, attempt->deadline_ms);
	if (error == 0)
		error = receive_all(fd, reply, sizeof(reply), &(size_t){ 0 }, attempt->deadline_ms);
	if (error != 0 || memcmp(reply, MAGIC, strlen(MAGIC)) != 0)
		return fail_with_errno(attempt, error != 0 ? error : EPROTO);
	if (read_u32(reply + REPLY_ERROR) != CS_OK)
		return fail_as_refused(attempt, read_u32(reply + REPLY_ERROR));
	memcpy(attempt->token, reply + REPLY_TOKEN, TOKEN_BYTES);
	return role == ROLE_EVENTS || read_u32(reply + REPLY_SIZE) == IPC_MESSAGE_BYTES_MAX ||
	       fail_with_errno(attempt, EPROTO);
}

static bool open_connection(struct attempt *attempt, int *fd, uint32_t role)
{
	*fd = open_socket();
	if (*fd < 0)
		return fail_with_errno(attempt, errno);
	if (greet(attempt, *fd, role))
		return true;
	close(*fd);
	return false;
}

static bool connect_in(struct attempt *attempt, const char *parent, const char *name, const char *network)
{
	const char *given = trusted_getenv("COROSYNC_IPC_PREFIX"), *prefix = given != NULL ? given : "";
	char directory[TEXT_BYTES];

	snprintf(directory, sizeof(directory), "%s/corosync-%s%s%s%s", parent, name, network, *prefix ? "-" : "", prefix);
	if (snprintf(attempt->path, sizeof(attempt->path), "%s/sock", directory) > SOCKET_PATH_MAX)
		return fail_with_errno(attempt, ENAMETOOLONG);
	if (*parent != '/')
		return fail(attempt, CS_ERR_LIBRARY, "COROSYNC_IPC_DIR is not an absolute path");
	if (strchr(prefix, '/') != NULL)
		return fail(attempt, CS_ERR_LIBRARY, "COROSYNC_IPC_PREFIX contains a slash");
	memset(attempt->token, 0, TOKEN_BYTES);
	if (!check_directory(attempt, parent, directory) || !open_connection(attempt, &attempt->request_fd, ROLE_REQUESTS))
		return false;
	if (open_connection(attempt, &attempt->event_fd, ROLE_EVENTS))
		return true;
	close(attempt->request_fd);
	return false;
}

static bool find_and_connect(struct attempt *attempt)
{
	const char *given = trusted_getenv("COROSYNC_IPC_DIR");
	char network[24] = "", user[24];
	struct stat namespace;

	if (given != NULL && *given != 0)
		return connect_in(attempt, given, "ipc", "");
	if (stat("/proc/self/ns/net", &namespace) == 0)
		snprintf(network, sizeof(network), ".%ju", (uintmax_t)namespace.st_ino);
	if (geteuid() != 0) {
		snprintf(user, sizeof(user), "%ju", (uintmax_t)geteuid());
		if (connect_in(attempt, "/tmp", user, network))
			return true;
		if (!attempt->may_be_elsewhere)
			return false;
	}
	return connect_in(attempt, "/var/run", "ipc", network);
}

/* The default is 8 KiB on macOS and the BSDs, which refuse a size above their limit instead of reducing it. */
static void enlarge_buffer(int fd, int option)
{
	for (int size = IPC_MESSAGE_BYTES_MAX; size > 0; size /= 2)
		if (setsockopt(fd, SOL_SOCKET, option, &size, sizeof(size)) == 0)
			return;
}

cs_error_t ipc_connect(const char *service, int *request_fd, int *event_fd)
{
	struct attempt attempt = { .service = service, .deadline_ms = monotonic_ms() + HANDSHAKE_MS };
	char text[2 * TEXT_BYTES];

	if (!find_and_connect(&attempt)) {
		snprintf(text, sizeof(text), "cannot connect to the %s service at %s: %s", service, attempt.path,
			 attempt.cause);
		hint(text);
		return attempt.rc;
	}
	*request_fd = attempt.request_fd;
	*event_fd = attempt.event_fd;
	enlarge_buffer(*request_fd, SO_SNDBUF);
	enlarge_buffer(*event_fd, SO_RCVBUF);
	return CS_OK;
}
