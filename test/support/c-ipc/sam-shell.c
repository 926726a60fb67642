/* Runs one SAM call or misbehaviour for each line of its input, and prints the result. Each instance goes on reading
 * where the last one stopped. */
#include <corosync/sam.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { THREADS = 4, ROUNDS = 50, LARGE_BYTES = 300000, CHURN_US = 20000 };

static atomic_int healthy_checks;

static int check(void)
{
	if (healthy_checks-- > 0)
		return 0;
	dprintf(STDOUT_FILENO, "unhealthy\n");
	return 1;
}

static void save_and_stay(int signal_number)
{
	(void)signal_number;
	if (sam_data_store("aaa", 3) == CS_OK)
		(void)!write(STDOUT_FILENO, "warned\n", 7);
}

static int store(size_t size, int byte)
{
	void *data = size == 0 ? NULL : memset(malloc(size), byte, size);
	int result = sam_data_store(data, size);

	free(data);
	return result;
}

/* Aborts if the data is not that of one store. */
static int restore(size_t size)
{
	char *data = malloc(size + 1);
	int result = sam_data_restore(data, size);

	if (result == CS_OK && size > 0 && (data[0] < 'a' || memcmp(data, data + 1, size - 1) != 0))
		abort();
	free(data);
	return result;
}

static void *churn(void *is_endless)
{
	for (int i = 0; i < ROUNDS || is_endless != NULL; i++)
		if (store(LARGE_BYTES, 'a' + i % 26) != CS_OK || restore(LARGE_BYTES) != CS_OK ||
		    sam_hc_send() != CS_OK)
			abort();
	return NULL;
}

#define IS(name) (strcmp(command, name) == 0)

static long run(const char *command, int number, int second)
{
	pthread_t threads[THREADS];
	unsigned instance;
	size_t size;

	if (IS("initialize"))
		return sam_initialize(number, second);
	if (IS("register")) {
		long result = sam_register(&instance);
		return result == CS_OK ? instance : -result;
	}
	if (IS("start"))
		return sam_start();
	if (IS("stop"))
		return sam_stop();
	if (IS("finalize"))
		return sam_finalize();
	if (IS("heartbeat"))
		return sam_hc_send();
	if (IS("callback")) {
		healthy_checks = number;
		return sam_hc_callback_register(check);
	}
	if (IS("signal"))
		return sam_warn_signal_set(number);
	if (IS("mark_failed"))
		return sam_mark_failed();
	if (IS("store"))
		return store(number, 'a');
	if (IS("restore"))
		return restore(number);
	if (IS("size"))
		return sam_data_getsize(&size) == CS_OK ? (long)size : -1;
	if (IS("catch"))
		return signal(number, save_and_stay) != SIG_ERR;
	if (IS("exec"))
		return execlp("sleep", "sleep", "600", (char *)NULL);
	if (IS("pid"))
		return getpid();
	if (IS("freeze") && sam_start() == CS_OK) {
		pthread_create(threads, NULL, churn, "");
		usleep(CHURN_US);
		kill(getpid(), SIGSTOP);
	}
	if (IS("threads")) {
		for (int i = 0; i < THREADS; i++)
			pthread_create(&threads[i], NULL, churn, NULL);
		for (int i = 0; i < THREADS; i++)
			pthread_join(threads[i], NULL);
		return CS_OK;
	}
	while (IS("hang"))
		sleep(1);
	exit(number);
}

int main(void)
{
	char line[64], command[sizeof(line)];

	setvbuf(stdin, NULL, _IONBF, 0);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		int number = 0, second = 0;

		sscanf(line, "%s %d %d", command, &number, &second);
		dprintf(STDOUT_FILENO, "%s %ld\n", command, run(command, number, second));
	}
	sam_finalize();
	return 0;
}
