/*-------------------------------------------------------------------------
 *
 * client.h
 *		The connection of a backend to its client.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_CLIENT_H
#define QDB_SERVER_CLIENT_H

#include "server/server.h"

#include "libpq/libpq.h"

/* Has the server read more from the socket than it has looked at? */
static inline bool
qdb_unread_input(void)
{
#if PG_VERSION_NUM >= 170000
	return pq_buffer_remaining_data() > 0;
#else
	return pq_buffer_has_data();
#endif
}

#endif							/* QDB_SERVER_CLIENT_H */
