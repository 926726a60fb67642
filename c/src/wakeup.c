#include "wakeup.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

static void close_if_open(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

void flag_close(struct flag *flag)
{
	close_if_open(&flag->fd);
	close_if_open(&flag->writer_fd);
}

#ifdef USE_LINUX_CALLS

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

bool flag_open(struct flag *flag)
{
	*flag = (struct flag){ .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), .writer_fd = -1 };
	return flag->fd >= 0;
}

void flag_set(struct flag *flag, bool is_set)
{
	if (is_set && !flag->is_set)
		eventfd_write(flag->fd, 1);
	else if (!is_set && flag->is_set)
		eventfd_read(flag->fd, &(eventfd_t){ 0 });
	flag->is_set = is_set;
}

bool watch_open(struct watch *watch, int socket_fd)
{
	struct epoll_event readable = { .events = EPOLLIN };

	*watch = (struct watch){ socket_fd, epoll_create1(EPOLL_CLOEXEC), timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC) };
	if (epoll_ctl(watch->epoll_fd, EPOLL_CTL_ADD, socket_fd, &readable) == 0 &&
	    epoll_ctl(watch->epoll_fd, EPOLL_CTL_ADD, watch->timer_fd, &readable) == 0)
		return true;
	watch_close(watch);
	return false;
}

void watch_pause(struct watch *watch, bool is_paused)
{
	/* A hang-up cannot be masked, but EPOLLONESHOT reports it only once. */
	struct epoll_event event = { .events = is_paused ? EPOLLONESHOT : EPOLLIN };

	epoll_ctl(watch->epoll_fd, EPOLL_CTL_MOD, watch->socket_fd, &event);
}

void watch_set_deadline(struct watch *watch, int64_t deadline_ms)
{
	struct itimerspec time = { .it_value = to_timespec(deadline_ms) };

	timerfd_settime(watch->timer_fd, TFD_TIMER_ABSTIME, &time, NULL);
}

bool watch_wait(struct watch *watch, pthread_mutex_t *lock)
{
	pthread_mutex_unlock(lock);
	bool is_ok = epoll_wait(watch->epoll_fd, &(struct epoll_event){ 0 }, 1, -1) >= 0 || errno == EINTR;
	pthread_mutex_lock(lock);
	return is_ok;
}

void watch_close(struct watch *watch)
{
	close_if_open(&watch->epoll_fd);
	close_if_open(&watch->timer_fd);
}

#else

bool flag_open(struct flag *flag)
{
	int fds[2];
	bool is_open = open_socket_pair(fds);

	*flag = (struct flag){ .fd = is_open ? fds[0] : -1, .writer_fd = is_open ? fds[1] : -1 };
	return is_open;
}

void flag_set(struct flag *flag, bool is_set)
{
	char byte = 0;

	if (is_set && !flag->is_set)
		send_all(flag->writer_fd, &(struct iovec){ &byte, 1 }, 1, &(size_t){ 0 }, 0);
	else if (!is_set && flag->is_set)
		recv(flag->fd, &byte, 1, 0);
	flag->is_set = is_set;
}

bool watch_open(struct watch *watch, int socket_fd)
{
	*watch = (struct watch){ .socket_fd = socket_fd };
	return flag_open(&watch->changed);
}

void watch_pause(struct watch *watch, bool is_paused)
{
	watch->is_paused = is_paused;
	if (!is_paused)
		flag_set(&watch->changed, true);
}

void watch_set_deadline(struct watch *watch, int64_t deadline_ms)
{
	watch->deadline_ms = deadline_ms;
	flag_set(&watch->changed, true);
}

bool watch_wait(struct watch *watch, pthread_mutex_t *lock)
{
	struct pollfd polled[] = { { watch->changed.fd, POLLIN, 0 }, { watch->socket_fd, POLLIN, 0 } };
	nfds_t count = watch->is_paused ? 1 : 2;
	int64_t deadline_ms = watch->deadline_ms;

	flag_set(&watch->changed, false);
	pthread_mutex_unlock(lock);
	bool is_ok = poll(polled, count, poll_timeout(deadline_ms)) >= 0 || errno == EINTR || errno == EAGAIN;
	pthread_mutex_lock(lock);
	return is_ok;
}

void watch_close(struct watch *watch)
{
	flag_close(&watch->changed);
}

#endif
