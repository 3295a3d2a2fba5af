/*-------------------------------------------------------------------------
 *
 * connect.c
 *		Outgoing connections that never block.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <poll.h>

#include "base/hosts.h"
#include "net/connect.h"

int
qdb_begin_connect(const struct sockaddr_storage *address, void (*set_options) (int fd), int *error)
{
	int			fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd >= 0 && set_options != NULL)
		set_options(fd);
	*error = fd >= 0 && connect(fd, (const struct sockaddr *) address, qdb_address_size(address)) == 0 ? 0 : errno;
	return fd;
}

int
qdb_connect_result(int fd)
{
	struct pollfd ready = {.fd = fd,.events = POLLOUT};
	int			error;
	socklen_t	length = sizeof(error);

	if (poll(&ready, 1, 0) != 1)
		return EINPROGRESS;
	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) == 0 ? error : errno;
}
