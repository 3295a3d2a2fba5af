/*-------------------------------------------------------------------------
 *
 * peer_client.h
 *		A libpq client for the primary of another cluster.
 *
 * A failure of the peer or of the network is returned, not raised, so these functions can be used
 * while a transaction aborts.  They do check for interrupts.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_PEER_CLIENT_H
#define QDB_NET_PEER_CLIENT_H

#include <libpq-fe.h>

#include "lib/stringinfo.h"

#define QDB_NO_DEADLINE		PG_INT64_MAX

typedef struct QdbPeerError
{
	int			sqlstate;		/* of class 08 if the connection is unusable */
	char	   *message;
	char	   *detail;			/* or NULL */
	char	   *hint;			/* or NULL */
} QdbPeerError;

/* Receives the first column of a row; NULL for a null value. */
typedef void (*QdbPeerRow) (const char *value, void *arg);

/* NULL if the string is malformed.  The caller frees the result with PQconninfoFree(). */
extern PQconninfoOption *qdb_parse_conninfo(const char *conninfo);

/* NULL if the option is unset or empty. */
extern const char *qdb_conninfo_value(const PQconninfoOption *options, const char *keyword);
extern void qdb_append_conninfo(StringInfo conninfo, const char *keyword, const char *value);

/*
 * Deadlines are values of qdb_now_us().  If chosen is not NULL, it receives a connection string
 * that names only the server that was reached.
 */
extern PGconn *qdb_connect_to_peer(const char *conninfo, int64 deadline, char **chosen, QdbPeerError *error);
extern bool qdb_query_peer(PGconn *conn, const char *query, int64 deadline, QdbPeerRow row, void *arg, QdbPeerError *error);

/* The same with a value for $1, unless parameter is NULL. */
extern bool qdb_query_peer_with(PGconn *conn, const char *query, const char *parameter, int64 deadline, QdbPeerRow row, void *arg,
								QdbPeerError *error);

#endif							/* QDB_NET_PEER_CLIENT_H */
