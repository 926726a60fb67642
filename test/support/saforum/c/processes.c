/* Checks the libraries with threads, signals and forks, and without a server. */
#include <semaphore.h>
#include <signal.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>

#include <corosync/saCkpt.h>
#include <corosync/saLck.h>
#include <corosync/saMsg.h>

#include "check.h"

#define THREADS 8
#define ROUNDS 10

static SaLckHandleT handle;
static SaLckResourceHandleT resource;
static sem_t blocked;
static _Atomic int counter;

static void on_waiter(SaLckWaiterSignalT signal, SaLckLockIdT id, SaLckLockModeT held, SaLckLockModeT requested)
{
	EQUAL(signal == 1 && id != 0 && held == requested, 1);
	sem_post(&blocked);
}

static SaLckResourceHandleT open_resource(SaLckHandleT *own)
{
	SaLckResourceHandleT result;

	OK(saLckInitialize(own, &(SaLckCallbacksT){ .saLckLockWaiterCallback = on_waiter }, VERSION));
	OK(saLckResourceOpen(*own, NAME("processes"), SA_LCK_RESOURCE_CREATE, 0, &result));
	return result;
}

static SaLckLockStatusT lock(SaLckResourceHandleT own, SaLckLockFlagsT flags)
{
	SaLckLockStatusT status;
	SaLckLockIdT id;

	OK(saLckResourceLock(own, &id, SA_LCK_EX_LOCK_MODE, flags, 1, FOREVER, &status));
	return status;
}

static void *increment(void *unused)
{
	for (int i = 0; i < ROUNDS; i++) {
		SaLckOptionsT options;
		SaLckHandleT own;

		EQUAL(lock(open_resource(&own), 0), SA_LCK_LOCK_GRANTED);
		int before = counter;
		OK(saLckOptionCheck(own, &options));
		counter = before + 1;
		OK(saLckFinalize(own));
	}
	return unused;
}

static void threads(void)
{
	pthread_t all[THREADS];

	for (int i = 0; i < THREADS; i++)
		pthread_create(&all[i], NULL, increment, NULL);
	for (int i = 0; i < THREADS; i++)
		pthread_join(all[i], NULL);
	EQUAL(counter, THREADS * ROUNDS);
}

static void *dispatch(void *unused)
{
	OK(saLckDispatch(handle, SA_DISPATCH_BLOCKING));
	return unused;
}

static void *wait_for_lock(void *own)
{
	EQUAL(lock(open_resource(own), 0), SA_LCK_LOCK_GRANTED);
	return NULL;
}

/* Finalizing ends a blocking dispatch, and lets a waiting thread have the lock. */
static void blocking(void)
{
	pthread_t dispatcher, waiter;
	SaLckHandleT other;

	EQUAL(lock(open_resource(&handle), 0), SA_LCK_LOCK_GRANTED);
	pthread_create(&dispatcher, NULL, dispatch, NULL);
	pthread_create(&waiter, NULL, wait_for_lock, &other);
	sem_wait(&blocked);
	OK(saLckFinalize(handle));
	pthread_join(dispatcher, NULL);
	pthread_join(waiter, NULL);
	OK(saLckFinalize(other));
}

static void cancellation(void)
{
	pthread_t both[2];
	SaLckHandleT other;
	void *result;

	EQUAL(lock(open_resource(&handle), 0), SA_LCK_LOCK_GRANTED);
	pthread_create(&both[0], NULL, dispatch, NULL);
	pthread_create(&both[1], NULL, wait_for_lock, &other);
	sem_wait(&blocked);
	for (int i = 0; i < 2; i++) {
		pthread_cancel(both[i]);
		pthread_join(both[i], &result);
		EQUAL(result == PTHREAD_CANCELED, 1);
	}
	OK(saLckFinalize(other));
	OK(saLckFinalize(handle));
}

static void on_alarm(int number)
{
	counter = number;
}

/* The data is larger than the socket's buffer, so signals interrupt its transfer. */
static void signals(void)
{
	static char written[1 << 20], copy[sizeof(written)];
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, 0, 0, 1, sizeof(written), 0 };
	SaCkptIOVectorElementT element = { .dataBuffer = copy, .dataSize = sizeof(copy) };
	SaUint64T service, checkpoint;

	for (size_t i = 0; i < sizeof(written); i++)
		written[i] = i % 251;
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	setitimer(ITIMER_REAL, &(struct itimerval){ { 0, 300 }, { 0, 300 } }, NULL);
	OK(saCkptInitialize(&service, NULL, VERSION));
	OK(saCkptCheckpointOpen(service, NAME("signals"), &attributes, 7, FOREVER, &checkpoint));
	OK(saCkptSectionOverwrite(checkpoint, &element.sectionId, written, sizeof(written)));
	OK(saCkptCheckpointRead(checkpoint, &element, 1, NULL));
	OK(saCkptFinalize(service));
	setitimer(ITIMER_REAL, &(struct itimerval){ 0 }, NULL);
	EQUAL(memcmp(written, copy, sizeof(copy)), 0);
	EQUAL(counter, SIGALRM);
}

/* A child takes an orphan lock and is killed, while a grandchild lives on. */
static void forks(void)
{
	int alive[2], status;

	resource = open_resource(&handle);
	EQUAL(pipe(alive), 0);
	if (fork() == 0) {
		close(alive[1]);
		FAILS(BAD_HANDLE, saLckFinalize(handle));
		FAILS(BAD_HANDLE, saLckResourceClose(resource));
		EQUAL(lock(open_resource(&handle), SA_LCK_LOCK_ORPHAN), SA_LCK_LOCK_GRANTED);
		if (fork() == 0)
			wait_readable(alive[0]);
		raise(SIGKILL);
	}
	wait(&status);
	EQUAL(WTERMSIG(status), SIGKILL);
	while ((status = lock(resource, SA_LCK_LOCK_NO_QUEUE)) == SA_LCK_LOCK_NOT_QUEUED)
		usleep(10000);
	EQUAL(status, SA_LCK_LOCK_ORPHANED);
	OK(saLckLockPurge(resource));
	EQUAL(lock(resource, 0), SA_LCK_LOCK_GRANTED);
	OK(saLckFinalize(handle));
}

static void receipts(void)
{
	SaMsgQueueCreationAttributesT attributes = { SA_MSG_QUEUE_PERSISTENT, { 9 }, 0 };
	SaMsgMessageT message = { .data = &(char){ 1 }, .size = 1 };
	SaUint64T service, queue, sender;

	for (int round = 0; round < 2; round++) {
		OK(saMsgInitialize(&service, NULL, VERSION));
		OK(saMsgQueueOpen(service, NAME("receipts"), &attributes, SA_MSG_QUEUE_CREATE, FOREVER, &queue));
		message.type = round;
		OK(saMsgMessageSend(service, NAME("receipts"), &message, FOREVER));
		OK(saMsgMessageGet(queue, &message, NULL, &sender, FOREVER));
		EQUAL(message.type, round);
		OK(saMsgFinalize(service));
	}
}

/* Together, these messages exceed the socket's buffer. */
static void *send_in_vain(void *service)
{
	static char data[1 << 16];
	SaMsgMessageT message = { .data = data, .size = sizeof(data) };

	FAILS(TIMEOUT, saMsgMessageSend(*(SaMsgHandleT *)service, NAME("frozen"), &message, 1));
	return NULL;
}

static void *open_in_vain(void *unused)
{
	SaLckResourceHandleT own;

	FAILS(TIMEOUT, saLckResourceOpen(handle, NAME("frozen"), SA_LCK_RESOURCE_CREATE, SA_TIME_ONE_SECOND, &own));
	return unused;
}

static void *initialize_in_vain(void *unused)
{
	SaLckHandleT own;

	FAILS(TIMEOUT, saLckInitialize(&own, NULL, VERSION));
	return unused;
}

static void *connect_in_vain(void *unused)
{
	SaCkptHandleT own;

	FAILS(TRY_AGAIN, saCkptInitialize(&own, NULL, VERSION));
	return unused;
}

/* The server is frozen. Neither signals nor other threads extend a wait, and a fork does not wait at all. */
static void deadlines(void)
{
	time_t start = time(NULL);
	pthread_t all[3];

	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	for (int i = 0; i < 3; i++)
		pthread_create(&all[i], NULL, connect_in_vain, NULL);
	FAILS(BAD_HANDLE, saCkptCheckpointSynchronize(1, 1));
	if (fork() == 0)
		_exit(0);
	EQUAL(time(NULL) - start < 9, 1);
	while (time(NULL) - start < 9) {
		for (int i = 0; i < 3; i++)
			pthread_kill(all[i], SIGALRM);
		usleep(100000);
	}
	for (int i = 0; i < 3; i++)
		pthread_join(all[i], NULL);
	EQUAL(time(NULL) - start < 17, 1);
}

/* The test stops the server after the first line of output, and resumes it after the second. */
static void frozen(void)
{
	SaMsgQueueCreationAttributesT attributes = { SA_MSG_QUEUE_PERSISTENT, { 9 }, 0 };
	SaUint64T messages, owner, other, id;
	SaAisErrorT rc;
	SaLckLockStatusT status;
	pthread_t all[THREADS], initializer;

	resource = open_resource(&handle);
	OK(saMsgInitialize(&messages, NULL, VERSION));
	OK(saMsgInitialize(&owner, NULL, VERSION));
	OK(saMsgQueueOpen(owner, NAME("owned"), &attributes, SA_MSG_QUEUE_CREATE, FOREVER, &id));
	puts("connected");
	wait_readable(STDIN_FILENO);
	pthread_create(&initializer, NULL, initialize_in_vain, NULL);
	for (int i = 0; i < THREADS; i++)
		pthread_create(&all[i], NULL, i == 0 ? open_in_vain : send_in_vain, &messages);
	FAILS(TIMEOUT, saLckResourceLock(resource, &id, SA_LCK_EX_LOCK_MODE, 0, 1, SA_TIME_ONE_SECOND, &status));
	for (int i = 0; i < THREADS; i++)
		pthread_join(all[i], NULL);
	/* The socket is full, but the library must still close the queue later. */
	FAILS(TIMEOUT, saMsgFinalize(owner));
	pthread_join(initializer, NULL);
	puts("timed out");
	while ((rc = saMsgQueueOpen(messages, NAME("owned"), NULL, 0, FOREVER, &id)) == SA_AIS_ERR_BUSY)
		usleep(10000);
	OK(rc);
	EQUAL(lock(open_resource(&other), 0), SA_LCK_LOCK_GRANTED);
	/* The resource exists until the library has closed the late handle. */
	while (saLckResourceOpen(handle, NAME("frozen"), 0, FOREVER, &id) != SA_AIS_ERR_NOT_EXIST)
		OK(saLckResourceClose(id));
	FAILS(NOT_EXIST, saMsgQueueUnlink(messages, NAME("frozen")));
	OK(saMsgFinalize(messages));
	OK(saLckFinalize(other));
	OK(saLckFinalize(handle));
}

static void lease(void)
{
	OK(saLckInitialize(&handle, NULL, VERSION));
	OK(saLckResourceOpen(handle, NAME("lease"), SA_LCK_RESOURCE_CREATE, FOREVER, &resource));
	EQUAL(lock(resource, 0), SA_LCK_LOCK_GRANTED);
	puts("connected");
	FAILS(LIBRARY, saLckDispatch(handle, SA_DISPATCH_BLOCKING));
	OK(saLckFinalize(handle));
}

/* Creates and unlinks a checkpoint through a new handle. */
static SaAisErrorT change_checkpoint(void)
{
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, 1, 0, 1, 1, 1 };
	SaUint64T service, checkpoint;

	OK(saCkptInitialize(&service, NULL, VERSION));
	OK(saCkptCheckpointOpen(service, NAME("fenced"), &attributes, SA_CKPT_CHECKPOINT_CREATE, FOREVER, &checkpoint));
	SaAisErrorT rc = saCkptCheckpointUnlink(service, NAME("fenced"));
	OK(saCkptFinalize(service));
	return rc;
}

/* The test kills the server after the first line of output, and starts it after the second. */
static void restart(void)
{
	SaLckHandleT fresh, regained, second;
	SaLckResourceHandleT other;
	SaSelectionObjectT fd;

	resource = open_resource(&handle);
	EQUAL(lock(resource, 0), SA_LCK_LOCK_GRANTED);
	open_resource(&second);
	OK(saLckResourceOpen(second, NAME("other"), SA_LCK_RESOURCE_CREATE, 0, &other));
	EQUAL(lock(other, 0), SA_LCK_LOCK_GRANTED);
	OK(change_checkpoint());
	OK(saLckSelectionObjectGet(handle, &fd));
	puts("connected");
	FAILS(LIBRARY, saLckDispatch(handle, SA_DISPATCH_BLOCKING));
	EQUAL(is_readable(fd), 1);
	FAILS(LIBRARY, saLckLockPurge(resource));
	wait_readable(STDIN_FILENO);
	FAILS(TRY_AGAIN, saLckInitialize(&fresh, NULL, VERSION));
	FAILS(TRY_AGAIN, saLckInitialize(&fresh, NULL, VERSION));
	puts("lost");
	while (saLckInitialize(&fresh, NULL, VERSION) == SA_AIS_ERR_TRY_AGAIN)
		usleep(50000);
	FAILS(ACCESS, change_checkpoint());
	EQUAL(lock(open_resource(&regained), 0), SA_LCK_LOCK_GRANTED);
	FAILS(ACCESS, change_checkpoint());
	OK(saLckFinalize(second));
	OK(change_checkpoint());
	OK(saLckFinalize(regained));
	FAILS(BAD_HANDLE, saLckLockPurge(resource));
	FAILS(LIBRARY, saLckDispatch(handle, SA_DISPATCH_ALL));
	OK(saLckFinalize(handle));
	OK(saLckFinalize(fresh));
}

int main(int argc, char **argv)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	signal(SIGPIPE, SIG_DFL);
	sem_init(&blocked, 0, 0);
	CASE(threads);
	CASE(blocking);
	CASE(cancellation);
	CASE(signals);
	CASE(forks);
	CASE(deadlines);
	CASE(frozen);
	CASE(lease);
	CASE(receipts);
	CASE(restart);
	return 2;
}
