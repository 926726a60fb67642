/* Ways to wake a thread: with eventfd, epoll and timerfd on Linux, and with socket pairs and poll elsewhere. The caller
 * guards each structure with a lock. */
#ifndef WAKEUP_H
#define WAKEUP_H

#include "system.h"

/* `fd` is readable exactly while the flag is set. */
struct flag {
	int fd;
	int writer_fd;
	bool is_set;
};

bool flag_open(struct flag *flag);
void flag_set(struct flag *flag, bool is_set);
/* May be repeated, and may follow a failed flag_open. */
void flag_close(struct flag *flag);

/* Lets one thread wait for input on a socket, or for a deadline. Other threads may change both meanwhile. */
struct watch {
	int socket_fd;
#ifdef USE_LINUX_CALLS
	int epoll_fd;
	int timer_fd;
#else
	struct flag changed;
	bool is_paused;
	int64_t deadline_ms;
#endif
};

/* Leaves nothing open if it fails. */
bool watch_open(struct watch *watch, int socket_fd);
/* Ignores the socket while another thread reads it. */
void watch_pause(struct watch *watch, bool is_paused);
void watch_set_deadline(struct watch *watch, int64_t deadline_ms);
/* Releases the lock meanwhile, and may return early. Returns false after an error. */
bool watch_wait(struct watch *watch, pthread_mutex_t *lock);
void watch_close(struct watch *watch);

#endif
