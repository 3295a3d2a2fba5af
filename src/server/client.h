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
#include "utils/timeout.h"

/* For the current transaction, which is ours and not the client's. */
static inline void
qdb_lift_transaction_timeout(void)
{
#if PG_VERSION_NUM >= 170000
	disable_timeout(TRANSACTION_TIMEOUT, false);
#endif
}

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

/* Whom the authentication has found the client to be; NULL: nobody has asked. */
static inline const char *
qdb_client_identity(const Port *port)
{
#if PG_VERSION_NUM >= 160000
	return MyClientConnectionInfo.authn_id;
#else
	return port->authn_id;
#endif
}

static inline void
qdb_set_client_identity(Port *port, const char *identity, UserAuth method)
{
#if PG_VERSION_NUM >= 160000
	MyClientConnectionInfo.authn_id = identity;
	MyClientConnectionInfo.auth_method = method;
#else
	port->authn_id = identity;
#endif
}

/* From 19 on the server notes only in its own handshake that it has authorities for clients. */
static inline void
qdb_expect_client_certificates(void)
{
#if PG_VERSION_NUM >= 190000
	ssl_loaded_verify_locations = ssl_ca_file[0] != '\0';
#endif
}

#endif							/* QDB_SERVER_CLIENT_H */
