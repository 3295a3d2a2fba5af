/*-------------------------------------------------------------------------
 *
 * input.c
 *		Give PostgreSQL messages as if the client had sent them.
 *
 * Since PostgreSQL 17, a Port has a buffer that is read before the socket.  Earlier versions read from a socket pair
 * instead, which costs two system calls.  Both are below TLS, so that is turned off meanwhile.
 *
 *-------------------------------------------------------------------------
 */
#include "server/session/input.h"

#include <sys/socket.h>

#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "storage/fd.h"

static bool is_fed = false;
static bool had_tls;
static pgsocket own_socket;

#if PG_VERSION_NUM >= 170000

static void
provide(const uint8 *bytes, uint32 length)
{
	MyProcPort->raw_buf = (char *) unconstify(uint8 *, bytes);
	MyProcPort->raw_buf_consumed = 0;
	MyProcPort->raw_buf_remaining = length;
}

#else

static void
provide(const uint8 *bytes, uint32 length)
{
	static int	pair[2] = {-1, -1};

	if (pair[0] < 0)
	{
		ReserveExternalFD();
		ReserveExternalFD();
		if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
			ereport(FATAL, (errcode_for_socket_access(), errmsg("could not create socket pair: %m")));
	}
	if (send(pair[1], bytes, length, MSG_DONTWAIT) != length)
		ereport(FATAL, (errcode_for_socket_access(), errmsg("could not write to socket pair: %m")));
	MyProcPort->sock = pair[0];
}

#endif

void
qdb_feed_input(const uint8 *bytes, uint32 length)
{
	had_tls = MyProcPort->ssl_in_use;
	own_socket = MyProcPort->sock;
	is_fed = true;
	MyProcPort->ssl_in_use = false;
	provide(bytes, length);
}

void
qdb_end_input(void)
{
	if (!is_fed)
		return;
	MyProcPort->ssl_in_use = had_tls;
	MyProcPort->sock = own_socket;
	is_fed = false;
}
