/*
 * Runs one confdb call for each line of its input, and prints the line with the result and the callbacks. It builds
 * with corosync 1.4 too, which recorded the transcripts. A capital letter is a variable that holds an object handle,
 * and R is the root. In names and values, %XX is a byte, and a lone - is NULL.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <corosync/confdb.h>

enum { WORDS = 5, WORD_MAX = 20000, VARIABLES = 26 };

static confdb_handle_t db;
static hdb_handle_t variables[VARIABLES];
static char *word[WORDS];
static size_t size[WORDS];

static void print_bytes(const void *bytes, size_t length)
{
	printf(" \"");
	for (const unsigned char *at = bytes; length > 0; at++, length--)
		printf(*at > ' ' && *at <= '~' ? "%c" : "%%%02x", *at);
	printf("\"");
}

static void print_object(hdb_handle_t object)
{
	int found = 0;
	while (found < VARIABLES && variables[found] != object)
		found++;
	printf(" %c", object == 0 ? '0' : found < VARIABLES ? 'A' + found : '?');
}

static void created(confdb_handle_t handle, hdb_handle_t parent, hdb_handle_t object, const void *name, size_t length)
{
	printf("  created%s", handle == db ? "" : " on another handle");
	print_object(parent);
	print_object(object);
	print_bytes(name, length);
	puts("");
}

static void destroyed(confdb_handle_t handle, hdb_handle_t parent, const void *name, size_t length)
{
	printf("  destroyed%s", handle == db ? "" : " on another handle");
	print_object(parent);
	print_bytes(name, length);
	puts("");
}

static void changed(confdb_handle_t handle, confdb_change_type_t change, hdb_handle_t parent, hdb_handle_t object,
		    const void *name, size_t name_length, const void *key, size_t key_length, const void *value,
		    size_t value_length)
{
	printf("  key%s %d", handle == db ? "" : " on another handle", change);
	print_object(parent);
	print_object(object);
	print_bytes(name, name_length);
	print_bytes(key, key_length);
	print_bytes(value, value_length);
	puts("");
}

static void reloading(confdb_handle_t handle, confdb_reload_type_t phase)
{
	printf("  reload%s %d\n", handle == db ? "" : " on another handle", phase);
}

static void split(char *line)
{
	for (int i = 0; i < WORDS; i++) {
		char *from = word[i] = strtok(i == 0 ? line : NULL, " ");
		size[i] = 0;
		if (from == NULL || strcmp(from, "-") == 0) {
			word[i] = NULL;
			continue;
		}
		for (unsigned byte; *from != '\0'; word[i][size[i]++] = (char)byte)
			if (sscanf(from, "%%%2x", &byte) == 1)
				from += 3;
			else
				byte = (unsigned char)*from++;
		word[i][size[i]] = '\0';
	}
}

#define IS(command) (strcmp(word[0], command) == 0)
#define OBJECT(i) variables[word[i][0] - 'A']
#define BYTES(i) word[i], size[i]

static int ok(cs_error_t result)
{
	printf(" => %d", result);
	return result == CS_OK;
}

static void run_object_call(void)
{
	char name[WORD_MAX];
	size_t length;
	hdb_handle_t found;
	if (IS("create"))
		ok(confdb_object_create(db, OBJECT(1), BYTES(2), &OBJECT(3)));
	if (IS("destroy"))
		ok(confdb_object_destroy(db, OBJECT(1)));
	if (IS("parent") && ok(confdb_object_parent_get(db, OBJECT(1), &found)))
		print_object(found);
	if (IS("name") && ok(confdb_object_name_get(db, OBJECT(1), name, &length)))
		print_bytes(name, length);
	if (IS("find_start"))
		ok(confdb_object_find_start(db, OBJECT(1)));
	if (IS("find") && ok(confdb_object_find(db, OBJECT(1), BYTES(2), &found)))
		print_object(word[3] == NULL ? found : (OBJECT(3) = found));
	if (IS("find_destroy"))
		ok(confdb_object_find_destroy(db, OBJECT(1)));
	if (IS("iter_start"))
		ok(confdb_object_iter_start(db, OBJECT(1)));
	if (IS("iter") && ok(confdb_object_iter(db, OBJECT(1), &found, name, &length))) {
		print_object(found);
		print_bytes(name, length);
	}
	if (IS("iter_destroy"))
		ok(confdb_object_iter_destroy(db, OBJECT(1)));
	if (IS("track"))
		ok(confdb_track_changes(db, OBJECT(1), (unsigned)atoi(word[2])));
	if (IS("untrack"))
		ok(confdb_stop_track_changes(db));
	name[0] = '\0';
	if (IS("write") && !ok(confdb_write(db, name, sizeof name)))
		printf(" %s", name);
	if (IS("reload") && !ok(confdb_reload(db, atoi(word[1]), name, sizeof name)))
		printf(" %s", name);
}

static void run_key_call(void)
{
	char name[WORD_MAX], value[WORD_MAX];
	void *allocated = NULL;
	size_t name_length, length;
	confdb_value_types_t type;
	unsigned count;
	if (IS("add"))
		ok(confdb_key_create(db, OBJECT(1), BYTES(2), BYTES(3)));
	if (IS("add_typed"))
		ok(confdb_key_create_typed(db, OBJECT(1), word[2], BYTES(3), (confdb_value_types_t)atoi(word[4])));
	if (IS("delete"))
		ok(confdb_key_delete(db, OBJECT(1), BYTES(2), BYTES(3)));
	if (IS("replace"))
		ok(confdb_key_replace(db, OBJECT(1), BYTES(2), BYTES(3), BYTES(4)));
	if ((IS("increment") && ok(confdb_key_increment(db, OBJECT(1), BYTES(2), &count))) ||
	    (IS("decrement") && ok(confdb_key_decrement(db, OBJECT(1), BYTES(2), &count))))
		printf(" %u", count);
	if (IS("get") && ok(confdb_key_get(db, OBJECT(1), BYTES(2), value, &length)))
		print_bytes(value, length);
	if ((IS("get_typed") && ok(confdb_key_get_typed(db, OBJECT(1), word[2], value, &length, &type))) ||
	    (IS("get_typed2") && ok(confdb_key_get_typed2(db, OBJECT(1), word[2], &allocated, &length, &type)))) {
		print_bytes(allocated == NULL ? value : allocated, length);
		printf(" %d", type);
	}
	if (IS("keys_start"))
		ok(confdb_key_iter_start(db, OBJECT(1)));
	if (IS("keys") && ok(confdb_key_iter(db, OBJECT(1), name, &name_length, value, &length))) {
		print_bytes(name, name_length);
		print_bytes(value, length);
	}
	if ((IS("keys_typed") && ok(confdb_key_iter_typed(db, OBJECT(1), name, value, &length, &type))) ||
	    (IS("keys_typed2") && ok(confdb_key_iter_typed2(db, OBJECT(1), name, &allocated, &length, &type)))) {
		print_bytes(name, strlen(name));
		print_bytes(allocated == NULL ? value : allocated, length);
		printf(" %d", type);
	}
	free(allocated);
}

/* The argument is how long to wait for callbacks, in ms: corosync 1.4 sends them after the response. */
int main(int argc, char **argv)
{
	static char line[WORDS * WORD_MAX];
	struct pollfd events = { .events = POLLIN };
	if (confdb_initialize(&db, &(confdb_callbacks_t){ created, destroyed, changed, reloading }) != CS_OK ||
	    confdb_fd_get(db, &events.fd) != CS_OK)
		return 1;
	variables['R' - 'A'] = OBJECT_PARENT_HANDLE;
	setvbuf(stdout, NULL, _IOLBF, 0);
	while (fgets(line, sizeof line, stdin) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		printf("%s", line);
		split(line);
		if (word[0] != NULL) {
			run_object_call();
			run_key_call();
		}
		puts("");
		while (poll(&events, 1, argc > 1 ? atoi(argv[1]) : 0) > 0)
			if (confdb_dispatch(db, CS_DISPATCH_ALL) != CS_OK)
				return 1;
	}
	return confdb_finalize(db) != CS_OK;
}
