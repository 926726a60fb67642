/* Sockets, clocks and threads for all libraries. With wakeup.c, this hides the differences between operating systems.
 * Signals do not interrupt these functions, and they raise none. A deadline is on monotonic_ms; 0 means none. */
#ifndef SYSTEM_H
#define SYSTEM_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>
#include <time.h>

/* -DPOSIX_ONLY selects the fallbacks on Linux too, so that tests can run them. */
#if defined(__linux__) && !defined(POSIX_ONLY)
#define USE_LINUX_CALLS
#endif

#ifdef __linux__
#define RUN_DIRECTORY "/run"
#else
#define RUN_DIRECTORY "/var/run"
#endif

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

/* Prints the cause of an error on standard error, unless it repeats the previous one: programs retry in a loop. */
void hint(const char *text);
/* Returns NULL in a set-user-ID or set-group-ID program. */
const char *trusted_getenv(const char *name);
int64_t monotonic_ms(void);
struct timespec to_timespec(int64_t ms);

int64_t thread_id(void);
/* How often this thread has waited or been preempted. Always 0 where the system does not say. */
int64_t context_switches(void);
void block_signals(sigset_t *before);
/* The thread blocks all signals, so that the program's handlers run in the program's threads. */
bool start_thread(pthread_t *thread, void *(*run)(void *), void *argument);
/* Disables the cancellation of this thread. Returns the state for pthread_setcancelstate to restore. */
int defer_cancellation(void);
void init_condition(pthread_cond_t *condition);
/* Returns false if the deadline had passed. */
bool wait_for_condition(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t deadline_ms);

/* Unix stream sockets that do not block and are closed by exec. open_socket returns -1 on failure. */
int open_socket(void);
bool open_socket_pair(int fds[2]);
/* The time until a deadline, as an argument for poll. */
int poll_timeout(int64_t deadline_ms);
/* Waits for events of poll, or a signal. Returns false if the deadline had passed. */
bool wait_for(int fd, short events, int64_t deadline_ms);
/* True if the peer has closed the socket, even with input left. */
bool is_hung_up(int fd);

/* These three return 0, or a value of errno. connect_until waits while the server's backlog is full; where that cannot
 * be distinguished from a dead server, only briefly. */
int connect_until(int fd, const char *path, int64_t deadline_ms);
/* Skips the first `total` bytes, and adds those that it sends. Overwrites `parts`. */
int send_all(int fd, struct iovec *parts, size_t count, size_t *total, int64_t deadline_ms);
int receive_all(int fd, uint8_t *bytes, size_t size, size_t *total, int64_t deadline_ms);

#endif
