/*-------------------------------------------------------------------------
 *
 * client.h
 *		Version compatibility for a backend's client connection.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_CLIENT_H
#define QDB_SERVER_CLIENT_H

#include "server/server.h"

#include "common/string.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "utils/timeout.h"

/* Disable transaction_timeout for the current, internal transaction. */
static inline void
qdb_lift_transaction_timeout(void)
{
#if PG_VERSION_NUM >= 170000
	disable_timeout(TRANSACTION_TIMEOUT, false);
#endif
}

static inline void
qdb_extend_transaction_timeout(int64 us)
{
#if PG_VERSION_NUM >= 170000
	if (get_timeout_active(TRANSACTION_TIMEOUT))
		enable_timeout_at(TRANSACTION_TIMEOUT, get_timeout_finish_time(TRANSACTION_TIMEOUT) + us);
#endif
}

/* Is there unprocessed data in the server's receive buffer? */
static inline bool
qdb_unread_input(void)
{
#if PG_VERSION_NUM >= 170000
	return pq_buffer_remaining_data() > 0;
#else
	return pq_buffer_has_data();
#endif
}

/* The client's authenticated identity, or NULL if it was not authenticated. */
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

static inline bool
qdb_has_login_triggers(void)
{
#if PG_VERSION_NUM >= 170000
	return MyDatabaseHasLoginEventTriggers;
#else
	return false;
#endif
}

/* Since 19, the check of an MD5 or expiring password can queue a warning, which is an error after the login. */
static inline bool
qdb_warns_of_passwords(void)
{
	return PG_VERSION_NUM >= 190000;
}

/*
 * Since 19, the server only records that it has client CAs during its own TLS
 * handshake.
 */
static inline void
qdb_expect_client_certificates(void)
{
#if PG_VERSION_NUM >= 190000
	ssl_loaded_verify_locations = ssl_ca_file[0] != '\0';
#endif
}

/* Returns a copy of the string in which pg_clean_ascii() has replaced unprintable bytes. */
static inline char *
qdb_clean_ascii(const char *string)
{
#if PG_VERSION_NUM >= 160000
	return pg_clean_ascii(string, 0);
#else
	char	   *copy = pstrdup(string);

	pg_clean_ascii(copy);
	return copy;
#endif
}

#endif							/* QDB_SERVER_CLIENT_H */
