/* Assertions for the tests of the C libraries. A program runs the case that its argument names. */
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <saAis.h>

#define EQUAL(actual, expected) check_equal(__LINE__, #actual, actual, expected)
#define OK(call) EQUAL(call, SA_AIS_OK)
#define FAILS(error, call) EQUAL(call, SA_AIS_ERR_##error)
#define TEXT(actual, expected) EQUAL(strcmp((const char *)(actual), expected), 0)
#define NAME(text) (&(SaNameT){ sizeof(text) - 1, text })
#define VERSION (&(SaVersionT){ 'B', 1, 1 })
#define FOREVER SA_TIME_END
#define CASE(name) if (argc == 2 && strcmp(argv[1], #name) == 0) return name(), 0

static inline void check_equal(int line, const char *text, long long actual, long long expected)
{
	if (actual == expected)
		return;
	fprintf(stderr, "line %d: %s is %lld, not %lld\n", line, text, actual, expected);
	_exit(1);
}

static inline int is_readable(int fd)
{
	return poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, 0);
}

static inline void wait_readable(int fd)
{
	EQUAL(poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, -1), 1);
}
