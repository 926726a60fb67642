/* connect_until, as built for systems other than Linux, on a socket in the working directory. This connect reports a
 * full backlog as macOS and the BSDs do. */
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include "../saforum/c/check.h"
#include "system.h"

static int listener, attempts, accept_at;

int connect(int fd, const struct sockaddr *address, socklen_t size)
{
	if (++attempts == accept_at)
		close(accept(listener, NULL, NULL));

	int result = syscall(SYS_connect, fd, address, size);
	if (result < 0 && errno == EAGAIN)
		errno = ECONNREFUSED;
	return result;
}

static int connect_without_deadline(void)
{
	attempts = 0;
	return connect_until(open_socket(), "sock", 0);
}

int main(int argc, char **argv)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = "sock" };

	EQUAL(connect_without_deadline(), ENOENT);
	EQUAL(attempts, 1);

	/* One connection fills the backlog, until the server accepts it. */
	listener = socket(AF_UNIX, SOCK_STREAM, 0);
	EQUAL(bind(listener, (void *)&address, sizeof(address)) || listen(listener, 0), 0);
	EQUAL(connect_without_deadline(), 0);
	accept_at = 41;
	EQUAL(connect_without_deadline(), 0);
	EQUAL(attempts, 41);

	/* The server dies, and leaves its socket behind. */
	close(listener);
	accept_at = 0;
	EQUAL(connect_without_deadline(), ECONNREFUSED);
	EQUAL(attempts, 41);
	return 0;
}
