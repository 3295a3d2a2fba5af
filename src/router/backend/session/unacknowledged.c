/*-------------------------------------------------------------------------
 *
 * unacknowledged.c
 *		End a session whose router has vanished while a response was on its way.
 *
 * TCP sends no keepalive then, and retransmits for a quarter of an hour.  TCP_USER_TIMEOUT shortens that, but it also
 * ends a connection whose window stays closed, as it does if the router waits for a slow client.  So we use it only
 * while our output is too short to close the window.  A router forwards a request when it has read the previous
 * response, so earlier responses do not count.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include "miscadmin.h"
#include "server/client.h"
#include "utils/guc.h"

/* A response and the notifications that follow it can each have this size. */
#define SHORT_BYTES		(16 * 1024)

/* The same as with the keepalives of login/accept.c. */
#define TIMEOUT_MS		20000

int64		qdb_short_output_left = SHORT_BYTES;

static int	applied_ms = 0;		/* -1 if PostgreSQL has set the option */

/* A failure is not reported, because we are in the middle of sending a message. */
static void
apply_timeout(int ms)
{
	if (tcp_user_timeout != 0)
		applied_ms = -1;
	else if (ms != applied_ms)
	{
		(void) setsockopt(MyProcPort->sock, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof(ms));
		applied_ms = ms;
	}
}

void
qdb_begin_long_output(void)
{
	apply_timeout(0);
}

/* After a client's EOF, the router forwards all of its requests at once. */
void
qdb_end_output(void)
{
	bool		has_keepalives = tcp_keepalives_idle != 0 || tcp_keepalives_interval != 0 || tcp_keepalives_count != 0;

	apply_timeout(qdb_short_output_left < 0 || has_keepalives ? 0 : TIMEOUT_MS);
	if (!qdb_unread_input())
		qdb_short_output_left = SHORT_BYTES;
}
