#include "system.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#ifdef USE_LINUX_CALLS
#include <sys/syscall.h>
#endif

/* macOS lacks these flags, so set_up_socket does their work. */
#ifndef SOCK_CLOEXEC
#define SOCK_CLOEXEC 0
#endif
#ifndef MSG_NOSIGNAL
#define MSG_NOSIGNAL 0
#endif

#define BACKLOG_RETRY_MS 5
/* With a full backlog, Linux returns EAGAIN. macOS and the BSDs return ECONNREFUSED, as they do for the socket of a
 * server that has died, so these retries must be brief. */
#define REFUSED_RETRIES 40
#ifdef USE_LINUX_CALLS
static const bool refuses_when_full = false;
#else
static const bool refuses_when_full = true;
#endif

void hint(const char *text)
{
	static atomic_uint previous;
	unsigned hash = 1;

	for (const char *at = text; *at != 0; at++)
		hash = hash * 31 + *at;
	if (atomic_exchange(&previous, hash) != hash)
		fprintf(stderr, "corosync: %s\n", text);
}

const char *trusted_getenv(const char *name)
{
#if defined(USE_LINUX_CALLS)
	return secure_getenv(name);
#elif defined(__APPLE__) || defined(__FreeBSD__)
	return issetugid() ? NULL : getenv(name);
#else
	return getuid() != geteuid() || getgid() != getegid() ? NULL : getenv(name);
#endif
}

int64_t monotonic_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

struct timespec to_timespec(int64_t ms)
{
	return (struct timespec){ .tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000 };
}

int64_t thread_id(void)
{
#ifdef USE_LINUX_CALLS
	return syscall(SYS_gettid);
#else
	static atomic_uint last;
	static _Thread_local unsigned id;

	if (id == 0)
		id = ++last;
	return id;
#endif
}

int64_t context_switches(void)
{
#ifdef USE_LINUX_CALLS
	struct rusage usage;

	if (getrusage(RUSAGE_THREAD, &usage) == 0)
		return usage.ru_nvcsw + usage.ru_nivcsw;
#endif
	return 0;
}

void block_signals(sigset_t *before)
{
	sigset_t all;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, before);
}

bool start_thread(pthread_t *thread, void *(*run)(void *), void *argument)
{
	sigset_t before;

	block_signals(&before);
	int error = pthread_create(thread, NULL, run, argument);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return error == 0;
}

int defer_cancellation(void)
{
	int before;

	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
	return before;
}

void init_condition(pthread_cond_t *condition)
{
	pthread_condattr_t attributes;

	pthread_condattr_init(&attributes);
#ifndef __APPLE__
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
#endif
	pthread_cond_init(condition, &attributes);
	pthread_condattr_destroy(&attributes);
}

bool wait_for_condition(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t deadline_ms)
{
	int timeout_ms = poll_timeout(deadline_ms);

	if (timeout_ms < 0) {
		pthread_cond_wait(condition, mutex);
	} else if (timeout_ms > 0) {
#ifdef __APPLE__
		/* Its absolute deadlines follow the wall clock. */
		struct timespec timeout = to_timespec(timeout_ms);
		pthread_cond_timedwait_relative_np(condition, mutex, &timeout);
#else
		struct timespec deadline = to_timespec(deadline_ms);
		pthread_cond_timedwait(condition, mutex, &deadline);
#endif
	}
	return timeout_ms != 0;
}

static void set_up_socket(int fd)
{
	fcntl(fd, F_SETFD, FD_CLOEXEC);
	fcntl(fd, F_SETFL, O_NONBLOCK);
#ifdef SO_NOSIGPIPE
	setsockopt(fd, SOL_SOCKET, SO_NOSIGPIPE, &(int){ 1 }, sizeof(int));
#endif
}

int open_socket(void)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd >= 0)
		set_up_socket(fd);
	return fd;
}

bool open_socket_pair(int fds[2])
{
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
		return false;
	set_up_socket(fds[0]);
	set_up_socket(fds[1]);
	return true;
}

int poll_timeout(int64_t deadline_ms)
{
	if (deadline_ms == 0)
		return -1;

	int64_t left_ms = deadline_ms - monotonic_ms();
	return left_ms < 0 ? 0 : left_ms < INT_MAX ? left_ms : INT_MAX;
}

bool wait_for(int fd, short events, int64_t deadline_ms)
{
	int timeout_ms = poll_timeout(deadline_ms);

	if (timeout_ms != 0)
		poll(&(struct pollfd){ .fd = fd, .events = events }, 1, timeout_ms);
	return timeout_ms != 0;
}

bool is_hung_up(int fd)
{
#ifdef USE_LINUX_CALLS
	return poll(&(struct pollfd){ .fd = fd, .events = POLLRDHUP }, 1, 0) > 0;
#else
	struct pollfd polled = { .fd = fd, .events = POLLIN };

	return poll(&polled, 1, 0) > 0 && (polled.revents != POLLIN || recv(fd, &(char){ 0 }, 1, MSG_PEEK) == 0);
#endif
}

int connect_until(int fd, const char *path, int64_t deadline_ms)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };

	if (*path == 0)
		return ENOENT;
	if (strlen(path) >= sizeof(address.sun_path))
		return ENAMETOOLONG;
	strcpy(address.sun_path, path);
	for (int retries = REFUSED_RETRIES; poll_timeout(deadline_ms) != 0;) {
		if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 || errno == EISCONN)
			return 0;
		if (errno == ECONNREFUSED && refuses_when_full && retries > 0)
			retries--;
		else if (errno != EINTR && errno != EAGAIN && errno != EINPROGRESS && errno != EALREADY)
			return errno;
		poll(NULL, 0, BACKLOG_RETRY_MS);
	}
	return ETIMEDOUT;
}

int send_all(int fd, struct iovec *parts, size_t count, size_t *total, int64_t deadline_ms)
{
	for (size_t skipped = *total;; *total += skipped) {
		for (; count > 0 && skipped >= parts->iov_len; parts++, count--)
			skipped -= parts->iov_len;
		if (count == 0)
			return 0;
		*parts = (struct iovec){ (char *)parts->iov_base + skipped, parts->iov_len - skipped };

		struct msghdr message = { .msg_iov = parts, .msg_iovlen = count < IOV_MAX ? count : IOV_MAX };
		ssize_t sent = sendmsg(fd, &message, MSG_NOSIGNAL);
		if (sent < 0 && errno != EINTR && errno != EAGAIN)
			return errno;
		if (sent < 0 && !wait_for(fd, POLLOUT, deadline_ms))
			return ETIMEDOUT;
		skipped = sent < 0 ? 0 : sent;
	}
}

int receive_all(int fd, uint8_t *bytes, size_t size, size_t *total, int64_t deadline_ms)
{
	while (*total < size) {
		ssize_t received = recv(fd, bytes + *total, size - *total, 0);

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
