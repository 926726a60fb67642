/* libsam: the calls of sam.h, in the supervised process (spec/sam.md). After sam_start they may be made from a
 * signal handler, so they allocate nothing, and block signals while they hold the lock. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sam-supervisor.h"
#include "system.h"

#define CHECKS_PER_INTERVAL 4
/* sam_start asks again after this time, and handles signals meanwhile. */
#define QUORUM_RETRY_MS 20

/* Bits, so that a call can name the states that allow it. */
enum state { NEW = 1, INITIALIZED = 2, REGISTERED = 4, STARTED = 8, FINALIZED = 16 };
#define IN_USE (INITIALIZED | REGISTERED | STARTED)

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static atomic_int state = NEW;
static _Atomic(sam_hc_callback_t) health_check;
/* Set by a failed check, and cleared by sam_start. */
static atomic_bool is_unhealthy;
static struct supervision supervision = { .warn_signal = SIGTERM };
static struct instance instance;
static pid_t supervised_pid;
static bool has_guard_thread, has_check_thread;

struct lock {
	sigset_t signals;
	int cancellation, saved_errno;
};

static cs_error_t unlock(struct lock *held, cs_error_t result)
{
	pthread_mutex_unlock(&mutex);
	pthread_setcancelstate(held->cancellation, &held->cancellation);
	pthread_sigmask(SIG_SETMASK, &held->signals, NULL);
	if (result != CS_ERR_LIBRARY)
		errno = held->saved_errno;
	return result;
}

/* Takes the lock if the library is in one of these states. A fork of the supervised process cannot act for it. */
static bool lock_in(int states, struct lock *held)
{
	sigset_t all;

	if (supervised_pid != 0 && supervised_pid != getpid())
		return false;
	held->saved_errno = errno;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &held->signals);
	held->cancellation = defer_cancellation();
	pthread_mutex_lock(&mutex);
	if (state & states)
		return true;
	unlock(held, CS_OK);
	return false;
}

static bool send_bytes(const void *bytes, size_t size)
{
	return send_all(instance.request_fd, &(struct iovec){ (void *)bytes, size }, 1, &(size_t){ 0 }, 0) == 0;
}

static bool receive_bytes(void *bytes, size_t size)
{
	return receive_all(instance.request_fd, bytes, size, &(size_t){ 0 }, 0) == 0;
}

/* Sends a request or data, and returns the reply. */
static struct frame exchange(const void *bytes, size_t size)
{
	struct frame reply;

	if (send_bytes(bytes, size) && receive_bytes(&reply, sizeof(reply)))
		return reply;
	return (struct frame){ .code = CS_ERR_LIBRARY };
}

static struct frame ask(enum command command, size_t number)
{
	return exchange(&(struct frame){ command, number < UINT32_MAX ? number : UINT32_MAX }, sizeof(struct frame));
}

/* Returns true once the supervisor has gone or the library is finalized, and false after the timeout. */
static bool wait_for_end(int timeout_ms)
{
	return poll(&(struct pollfd){ .fd = instance.heartbeat_fd, .events = POLLIN }, 1, timeout_ms) > 0;
}

/* Without its supervisor, nothing would stop this process when it hangs or loses quorum, or a new one starts. */
static void *run_guard(void *unused)
{
	struct lock held;

	while (!wait_for_end(-1))
		continue;
	if (!lock_in(STARTED, &held))
		return unused;
	kill(supervised_pid, supervision.warn_signal);
	unlock(&held, CS_OK);
	for (int64_t deadline_ms = monotonic_ms() + grace_ms(&supervision); wait_for(-1, 0, deadline_ms);)
		continue;
	kill(supervised_pid, SIGKILL);
	return unused;
}

static void *run_checks(void *unused)
{
	while (!wait_for_end((supervision.interval_ms - 1) / CHECKS_PER_INTERVAL + 1)) {
		sam_hc_callback_t check = state == STARTED && !is_unhealthy ? health_check : NULL;

		if (check != NULL && check() != 0)
			is_unhealthy = true;
		else if (check != NULL)
			sam_hc_send();
	}
	return unused;
}

/* Under the lock, so the thread has all signals blocked. */
static bool start_thread_once(bool *is_running, void *(*run)(void *))
{
	pthread_t thread;

	if (!*is_running && (errno = pthread_create(&thread, NULL, run, NULL)) == 0) {
		pthread_detach(thread);
		*is_running = true;
	}
	return *is_running;
}

static void replace_data(uint8_t *data, size_t size)
{
	free(supervision.data);
	supervision.data = data;
	supervision.data_size = size;
}

cs_error_t sam_initialize(int interval_ms, sam_recovery_policy_t policy)
{
	unsigned action = policy & ~(SAM_RECOVERY_POLICY_QUORUM | SAM_RECOVERY_POLICY_CMAP);
	struct lock held;

	if (state != NEW)
		return CS_ERR_BAD_HANDLE;
	if (action != SAM_RECOVERY_POLICY_QUIT && action != SAM_RECOVERY_POLICY_RESTART)
		return CS_ERR_INVALID_PARAM;

	cs_error_t result = check_daemon(policy);
	if (result != CS_OK)
		return result;
	if (!lock_in(NEW, &held))
		return CS_ERR_BAD_HANDLE;
	supervision.interval_ms = interval_ms > 0 ? interval_ms : 0;
	supervision.policy = policy;
	state = INITIALIZED;
	return unlock(&held, CS_OK);
}

cs_error_t sam_finalize(void)
{
	struct lock held;
	cs_error_t result = CS_OK;

	if (!lock_in(IN_USE, &held))
		return CS_ERR_BAD_HANDLE;
	if (state == INITIALIZED) {
		replace_data(NULL, 0);
	} else {
		result = ask(STOP, 0).code;
		/* This ends the threads. The descriptor stays open, because they may still use its number. */
		shutdown(instance.heartbeat_fd, SHUT_RDWR);
		close(instance.request_fd);
	}
	state = FINALIZED;
	return unlock(&held, result);
}

cs_error_t sam_register(unsigned int *instance_id)
{
	struct lock held;

	if (!lock_in(INITIALIZED, &held))
		return CS_ERR_BAD_HANDLE;

	cs_error_t result = supervise(&supervision, &instance);
	if (result != CS_OK)
		return unlock(&held, result);
	replace_data(NULL, 0);
	supervised_pid = getpid();
	state = REGISTERED;
	if (instance_id != NULL)
		*instance_id = instance.id;
	return unlock(&held, CS_OK);
}

cs_error_t sam_start(void)
{
	for (struct lock held; lock_in(REGISTERED, &held); poll(NULL, 0, QUORUM_RETRY_MS)) {
		bool is_guarded = start_thread_once(&has_guard_thread, run_guard);
		cs_error_t result = is_guarded ? ask(START, 0).code : CS_ERR_LIBRARY;

		if (result == CS_OK) {
			is_unhealthy = false;
			state = STARTED;
		}
		if (unlock(&held, result) != CS_ERR_TRY_AGAIN)
			return result;
	}
	return CS_ERR_BAD_HANDLE;
}

cs_error_t sam_stop(void)
{
	struct lock held;

	if (!lock_in(STARTED, &held))
		return CS_ERR_BAD_HANDLE;
	state = REGISTERED;
	return unlock(&held, ask(STOP, 0).code);
}

cs_error_t sam_hc_send(void)
{
	if (state != STARTED)
		return CS_ERR_BAD_HANDLE;

	int saved_errno = errno;
	int error = send_all(instance.heartbeat_fd, &(struct iovec){ "", 1 }, 1, &(size_t){ 0 }, monotonic_ms());

	errno = saved_errno;
	/* A full socket has enough heartbeats in it. */
	return error == 0 || error == ETIMEDOUT ? CS_OK : CS_ERR_LIBRARY;
}

cs_error_t sam_hc_callback_register(sam_hc_callback_t callback)
{
	struct lock held;

	if (!lock_in(REGISTERED, &held))
		return CS_ERR_BAD_HANDLE;
	if (supervision.interval_ms == 0 || (callback == NULL && !has_check_thread))
		return unlock(&held, CS_ERR_INVALID_PARAM);
	health_check = callback;
	return unlock(&held, start_thread_once(&has_check_thread, run_checks) ? CS_OK : CS_ERR_LIBRARY);
}

cs_error_t sam_warn_signal_set(int signal_number)
{
	struct lock held;

	if (!lock_in(IN_USE, &held))
		return CS_ERR_BAD_HANDLE;
	if (signal_number != SIGKILL && sigaction(signal_number, NULL, &(struct sigaction){ 0 }) != 0)
		return unlock(&held, CS_ERR_INVALID_PARAM);
	supervision.warn_signal = signal_number;
	return unlock(&held, state == INITIALIZED ? CS_OK : ask(SET_SIGNAL, signal_number).code);
}

cs_error_t sam_mark_failed(void)
{
	struct lock held;

	if (!lock_in(REGISTERED | STARTED, &held))
		return CS_ERR_BAD_HANDLE;
	if (!(supervision.policy & SAM_RECOVERY_POLICY_CMAP))
		return unlock(&held, CS_ERR_INVALID_PARAM);
	return unlock(&held, ask(MARK_FAILED, 0).code);
}

cs_error_t sam_data_store(const void *data, size_t size)
{
	struct lock held;

	if (data == NULL)
		return sam_data_store("", 0);
	if (!lock_in(IN_USE, &held))
		return CS_ERR_BAD_HANDLE;
	if (state != INITIALIZED) {
		cs_error_t result = ask(DATA_STORE, size).code;
		return unlock(&held, result == CS_OK ? exchange(data, size).code : result);
	}

	uint8_t *copy = size <= STORED_BYTES_MAX ? malloc(size + 1) : NULL;
	if (copy == NULL)
		return unlock(&held, CS_ERR_NO_MEMORY);
	replace_data(memcpy(copy, data, size), size);
	return unlock(&held, CS_OK);
}

cs_error_t sam_data_getsize(size_t *size)
{
	struct lock held;

	if (size == NULL)
		return CS_ERR_INVALID_PARAM;
	if (!lock_in(IN_USE, &held))
		return CS_ERR_BAD_HANDLE;

	struct frame reply = state == INITIALIZED ? (struct frame){ CS_OK, supervision.data_size } : ask(DATA_SIZE, 0);
	*size = reply.number;
	return unlock(&held, reply.code);
}

cs_error_t sam_data_restore(void *data, size_t size)
{
	struct lock held;

	if (data == NULL)
		return CS_ERR_INVALID_PARAM;
	if (!lock_in(IN_USE, &held))
		return CS_ERR_BAD_HANDLE;
	if (state != INITIALIZED) {
		struct frame reply = ask(DATA_RESTORE, size);
		if (reply.code == CS_OK && !receive_bytes(data, reply.number))
			reply.code = CS_ERR_LIBRARY;
		return unlock(&held, reply.code);
	}
	if (size < supervision.data_size)
		return unlock(&held, CS_ERR_INVALID_PARAM);
	if (supervision.data_size > 0)
		memcpy(data, supervision.data, supervision.data_size);
	return unlock(&held, CS_OK);
}
