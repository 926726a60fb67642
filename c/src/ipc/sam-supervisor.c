/* One loop without threads, which never blocks on the child. It forks the next instance only after it has reaped the
 * last one. The rules are those of src/connection/supervision/recovery.ts. */
#include "sam-supervisor.h"

#include <corosync/quorum.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sam-keys.h"
#include "sam-probe.h"
#include "system.h"

/* What shells add to the number of a fatal signal. */
#define SIGNAL_EXIT 128
#define HEARTBEATS_PER_READ 4096
#define GUARD_POLL_MS 10

static const int caught[] = { SIGCHLD, SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2 };

static struct {
	struct supervision *rules;
	struct sigaction original[COUNT_OF(caught)];
	int signal_fds[2];
	quorum_handle_t quorum;
	/* -1 without the quorum policy, and after the daemon has gone. */
	int quorum_fd;
	bool is_quorate;
} supervisor;

static struct child {
	pid_t pid;
	int request_fd, heartbeat_fd;
	/* See start_guard. The pid is not positive without a guard. */
	pid_t guard_pid;
	int guard_fd;
	/* An unwatched child may exit freely. A condemned one has been warned or killed. */
	enum { UNWATCHED, WATCHED, CONDEMNED } phase;
	/* Either prevents a restart. */
	bool is_terminated, is_marked_failed;
	/* For the next heartbeat, or the end of the grace period; 0 if there is none. */
	int64_t deadline_ms;
	/* The progress of the current request. */
	enum { RECEIVE_REQUEST, SEND_REPLY, RECEIVE_DATA, SEND_DATA } step, after_reply;
	size_t transferred;
	struct frame request, reply;
	/* Replaces the stored data once it is complete. */
	uint8_t *incoming;
} child;

static void close_fd(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

static void report(const char *what)
{
	/* A full pipe must not delay the recovery. */
	if (poll(&(struct pollfd){ .fd = STDERR_FILENO, .events = POLLOUT }, 1, 0) > 0)
		dprintf(STDERR_FILENO, "corosync: SAM stops process %ld: %s\n", (long)child.pid, what);
}

/* ---- decisions ---- */

static bool is_quorum_unknown(void)
{
	return (supervisor.rules->policy & SAM_RECOVERY_POLICY_QUORUM) && supervisor.quorum_fd < 0;
}

static void condemn(int signal_number)
{
	if (child.phase == CONDEMNED)
		return;
	child.phase = CONDEMNED;
	child.deadline_ms = monotonic_ms() + grace_ms(supervisor.rules);
	kill(child.pid, signal_number);
}

static void recover(const char *reason)
{
	if (child.phase != WATCHED)
		return;
	condemn(supervisor.rules->warn_signal);
	report(reason);
}

static void record_heartbeat(void)
{
	if (child.phase != WATCHED || supervisor.rules->interval_ms == 0)
		return;
	child.deadline_ms = monotonic_ms() + supervisor.rules->interval_ms;
	keys_record_heartbeat();
}

static void expire(void)
{
	child.deadline_ms = 0;
	if (child.phase == CONDEMNED)
		kill(child.pid, SIGKILL);
	else
		recover("its health check timed out");
}

static void quorum_changed(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
	(void)handle, (void)ring, (void)count, (void)nodes;
	supervisor.is_quorate = quorate;
	if (!quorate)
		recover("the node has lost quorum");
}

static void read_quorum(void)
{
	if (supervisor.quorum_fd < 0 || quorum_dispatch(supervisor.quorum, CS_DISPATCH_ALL) == CS_OK)
		return;
	quorum_finalize(supervisor.quorum);
	supervisor.quorum_fd = -1;
	recover("the connection to the daemon was lost, so quorum is unknown");
}

static cs_error_t start(void)
{
	if (is_quorum_unknown() || child.phase == CONDEMNED)
		return CS_ERR_LIBRARY;
	if (!supervisor.is_quorate || probe_is_silent()) {
		keys_set_state(WAITING_FOR_QUORUM);
		return CS_ERR_TRY_AGAIN;
	}
	child.phase = WATCHED;
	/* The daemon must not see a running process with an old heartbeat, and the wait for it must not count. */
	record_heartbeat();
	keys_set_state(RUNNING);
	record_heartbeat();
	return CS_OK;
}

/* ---- requests of the child ---- */

static cs_error_t run_command(enum command command, uint32_t number)
{
	switch (command) {
	case START:
		return start();
	case STOP:
		if (child.phase != CONDEMNED) {
			child.phase = UNWATCHED;
			child.deadline_ms = 0;
			keys_set_state(STOPPED);
		}
		return CS_OK;
	case SET_SIGNAL:
		supervisor.rules->warn_signal = number;
		return CS_OK;
	case MARK_FAILED:
		child.is_marked_failed = true;
		kill(child.pid, SIGKILL);
		return CS_OK;
	case DATA_SIZE:
		return CS_OK;
	case DATA_STORE:
		if (number > STORED_BYTES_MAX || (child.incoming = malloc(number + 1)) == NULL)
			return CS_ERR_NO_MEMORY;
		child.after_reply = RECEIVE_DATA;
		return CS_OK;
	case DATA_RESTORE:
		if (number < supervisor.rules->data_size)
			return CS_ERR_INVALID_PARAM;
		child.after_reply = SEND_DATA;
		return CS_OK;
	}
	return CS_ERR_LIBRARY;
}

static bool is_sending(void)
{
	return child.step == SEND_REPLY || child.step == SEND_DATA;
}

/* Moves what the socket allows now. Returns true once all bytes of this step have passed. */
static bool transfer(void *bytes, size_t size)
{
	int fd = child.request_fd;
	int error = is_sending() ? send_all(fd, &(struct iovec){ bytes, size }, 1, &child.transferred, monotonic_ms())
				 : receive_all(fd, bytes, size, &child.transferred, monotonic_ms());

	if (error == 0)
		child.transferred = 0;
	else if (error != ETIMEDOUT)
		close_fd(&child.request_fd);
	return error == 0;
}

static void serve_request(void)
{
	struct supervision *rules = supervisor.rules;

	if (child.step == RECEIVE_REQUEST && transfer(&child.request, sizeof(child.request))) {
		child.reply = (struct frame){ run_command(child.request.code, child.request.number), rules->data_size };
		child.step = SEND_REPLY;
	}
	if (child.step == SEND_REPLY && transfer(&child.reply, sizeof(child.reply))) {
		child.step = child.after_reply;
		child.after_reply = RECEIVE_REQUEST;
	}
	if (child.step == SEND_DATA && transfer(rules->data, rules->data_size))
		child.step = RECEIVE_REQUEST;
	if (child.step == RECEIVE_DATA && transfer(child.incoming, child.request.number)) {
		free(rules->data);
		rules->data = child.incoming;
		rules->data_size = child.request.number;
		child.incoming = NULL;
		child.step = SEND_REPLY;
	}
}

/* A child that has called exec has lost the thread that stops it when the supervisor is killed. A process does that. */
static void start_guard(void)
{
	int fds[2] = { -1, -1 };

	child.guard_pid = open_socket_pair(fds) ? fork() : -1;
	if (child.guard_pid == 0) {
		close(fds[0]);
		while (poll(&(struct pollfd){ .fd = fds[1], .events = POLLIN }, 1, -1) <= 0)
			continue;
		condemn(supervisor.rules->warn_signal);
		while (kill(child.pid, 0) == 0 && monotonic_ms() < child.deadline_ms)
			poll(NULL, 0, GUARD_POLL_MS);
		kill(child.pid, SIGKILL);
		_exit(EXIT_SUCCESS);
	}
	child.guard_fd = fds[0];
	close_fd(&fds[1]);
	if (child.guard_pid < 0)
		recover("its guard process cannot be started");
}

static void replace_lost_guard(void)
{
	if (child.guard_pid <= 0 || waitpid(child.guard_pid, NULL, WNOHANG) == 0)
		return;
	close_fd(&child.guard_fd);
	start_guard();
}

static void stop_guard(void)
{
	if (child.guard_pid > 0 && kill(child.guard_pid, SIGKILL) == 0)
		waitpid(child.guard_pid, NULL, 0);
	close_fd(&child.guard_fd);
}

static void read_heartbeats(void)
{
	uint8_t bytes[HEARTBEATS_PER_READ];
	ssize_t count = read(child.heartbeat_fd, bytes, sizeof(bytes));

	if (count > 0)
		record_heartbeat();
	if (count != 0)
		return;
	close_fd(&child.heartbeat_fd);
	if (child.phase != UNWATCHED)
		start_guard();
}

/* ---- signals ---- */

static void queue_signal(int signal_number)
{
	int saved = errno;

	(void)!write(supervisor.signal_fds[1], &(uint8_t){ signal_number }, 1);
	errno = saved;
}

static void forward_signals(void)
{
	for (uint8_t number; read(supervisor.signal_fds[0], &number, 1) == 1;) {
		if (number == SIGTERM || number == SIGINT || number == SIGQUIT) {
			child.is_terminated = true;
			condemn(number);
		} else if (number != SIGCHLD) {
			kill(child.pid, number);
		}
	}
}

/* Signals stay blocked except here, so the program's own handlers never run in the supervisor. */
static void poll_with_signals(struct pollfd *fds, size_t count)
{
	int64_t deadline_ms = probe_deadline();
	sigset_t signals, before;

	if (deadline_ms == 0 || (child.deadline_ms != 0 && child.deadline_ms < deadline_ms))
		deadline_ms = child.deadline_ms;
	sigemptyset(&signals);
	sigaddset(&signals, SIGTSTP);
	for (size_t i = 0; i < COUNT_OF(caught); i++)
		sigaddset(&signals, caught[i]);
	pthread_sigmask(SIG_UNBLOCK, &signals, &before);
	poll(fds, count, poll_timeout(deadline_ms));
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* ---- processes ---- */

/* Returns the child's wait status, or -1 if another thread of the program has taken it. */
static int watch_child(void)
{
	enum { REQUESTS, HEARTBEATS, SIGNALS, QUORUM, KEYS, SOURCES };
	int status = -1;

	while (waitpid(child.pid, &status, WNOHANG) == 0) {
		struct pollfd fds[SOURCES] = {
			[REQUESTS] = { .fd = child.request_fd, .events = is_sending() ? POLLOUT : POLLIN },
			[HEARTBEATS] = { .fd = child.heartbeat_fd, .events = POLLIN },
			[SIGNALS] = { .fd = supervisor.signal_fds[0], .events = POLLIN },
			[QUORUM] = { .fd = supervisor.quorum_fd, .events = POLLIN },
			[KEYS] = { .fd = keys_fd(), .events = POLLIN },
		};

		poll_with_signals(fds, SOURCES);
		/* Read the clock before the input, so that a pause of this process is not blamed on the child. */
		int64_t now_ms = monotonic_ms();
		forward_signals();
		read_quorum();
		probe_run(now_ms);
		if (probe_is_silent())
			recover("the daemon does not respond, so quorum is unknown");
		keys_flush();
		replace_lost_guard();
		if (child.heartbeat_fd >= 0)
			read_heartbeats();
		if (child.request_fd >= 0)
			serve_request();
		if (child.deadline_ms != 0 && now_ms >= child.deadline_ms)
			expire();
	}
	stop_guard();
	close_fd(&child.request_fd);
	close_fd(&child.heartbeat_fd);
	free(child.incoming);
	return status;
}

/* Returns as fork does. */
static pid_t fork_child(struct instance *instance)
{
	int requests[2] = { -1, -1 }, heartbeats[2] = { -1, -1 };
	pid_t pid = open_socket_pair(requests) && open_socket_pair(heartbeats) ? fork() : -1;

	child = (struct child){ .pid = pid, .request_fd = requests[0], .heartbeat_fd = heartbeats[0], .guard_fd = -1 };
	*instance = (struct instance){ instance->id + 1, requests[1], heartbeats[1] };
	if (pid <= 0) {
		close_fd(&child.request_fd);
		close_fd(&child.heartbeat_fd);
	}
	if (pid != 0) {
		close_fd(&instance->request_fd);
		close_fd(&instance->heartbeat_fd);
	}
	return pid;
}

/* Exits as the child did, without a second core dump or a second run of the program's exit handlers. */
static _Noreturn void exit_like(int status)
{
	sigset_t fatal;

	if (status == -1)
		_exit(EXIT_FAILURE);
	if (WIFEXITED(status))
		_exit(WEXITSTATUS(status));
	setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 });
	signal(WTERMSIG(status), SIG_DFL);
	sigemptyset(&fatal);
	sigaddset(&fatal, WTERMSIG(status));
	pthread_sigmask(SIG_UNBLOCK, &fatal, NULL);
	raise(WTERMSIG(status));
	/* Process 1 is immune to its own signals. */
	_exit(SIGNAL_EXIT + WTERMSIG(status));
}

static cs_error_t run_instances(struct instance *instance)
{
	while (fork_child(instance) > 0) {
		int status = watch_child();
		bool has_failed = child.is_marked_failed || (child.phase != UNWATCHED && !child.is_terminated);
		bool may_restart = (supervisor.rules->policy & SAM_RECOVERY_POLICY_RESTART) && !child.is_marked_failed;

		if (!has_failed || !may_restart || is_quorum_unknown()) {
			keys_close(has_failed ? FAILED : FINISHED);
			exit_like(status);
		}
		keys_set_state(STOPPED);
	}
	return child.pid == 0 ? CS_OK : CS_ERR_LIBRARY;
}

static cs_error_t run_with_signals(struct instance *instance)
{
	if (!open_socket_pair(supervisor.signal_fds))
		return CS_ERR_LIBRARY;
	for (size_t i = 0; i < COUNT_OF(caught); i++) {
		sigaction(caught[i], NULL, &supervisor.original[i]);
		if (caught[i] == SIGCHLD || supervisor.original[i].sa_handler != SIG_IGN)
			sigaction(caught[i], &(struct sigaction){ .sa_handler = queue_signal }, NULL);
	}

	cs_error_t result = run_instances(instance);
	for (size_t i = 0; i < COUNT_OF(caught); i++)
		sigaction(caught[i], &supervisor.original[i], NULL);
	close_fd(&supervisor.signal_fds[0]);
	close_fd(&supervisor.signal_fds[1]);
	return result;
}

static cs_error_t track_quorum(void)
{
	cs_error_t result = quorum_initialize(&supervisor.quorum, &(quorum_callbacks_t){ quorum_changed });

	if (result != CS_OK)
		return result;
	quorum_fd_get(supervisor.quorum, &supervisor.quorum_fd);
	return quorum_trackstart(supervisor.quorum, CS_TRACK_CURRENT | CS_TRACK_CHANGES);
}

cs_error_t check_daemon(unsigned policy)
{
	quorum_handle_t quorum;
	cs_error_t result = policy & SAM_RECOVERY_POLICY_CMAP ? keys_check() : CS_OK;

	if (result != CS_OK || !(policy & SAM_RECOVERY_POLICY_QUORUM))
		return result;
	result = quorum_initialize(&quorum, &(quorum_callbacks_t){ 0 });
	return result == CS_OK ? quorum_finalize(quorum) : result;
}

cs_error_t supervise(struct supervision *supervision, struct instance *instance)
{
	bool needs_quorum = supervision->policy & SAM_RECOVERY_POLICY_QUORUM;

	supervisor.rules = supervision;
	supervisor.quorum_fd = -1;
	supervisor.is_quorate = !needs_quorum;
	/* Otherwise every instance would repeat what is buffered. */
	fflush(NULL);

	cs_error_t result = supervision->policy & SAM_RECOVERY_POLICY_CMAP ? keys_open(supervision) : CS_OK;
	if (result == CS_OK && needs_quorum)
		result = track_quorum();
	if (result == CS_OK && needs_quorum)
		result = probe_open();
	if (result == CS_OK)
		result = run_with_signals(instance);

	int cause = errno;
	probe_close();
	if (supervisor.quorum_fd >= 0)
		quorum_finalize(supervisor.quorum);
	if (result == CS_OK)
		keys_detach();
	else
		keys_close(instance->id > 1 ? FAILED : FINISHED);
	errno = cause;
	return result;
}
