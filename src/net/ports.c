/*-------------------------------------------------------------------------
 *
 * ports.c
 *		Open this node's three ports, each in the worker that serves it.
 *
 *-------------------------------------------------------------------------
 */
#include "net/listener.h"

#include "base/problems.h"

#define RETRY_US		(100 * 1000)

typedef struct Port
{
	const char *tag;			/* log message prefix */
	const char *setting;
	const int  *number;
	QdbListenerKind kind;
} Port;

static const Port ports[] = {
	[QDB_PART_RAFT_PORT] = {"raft", "quantadb.raft_port", &qdb_raft_port, QDB_LISTENER_UNAUTHENTICATED},
	[QDB_PART_REPLICATION_PORT] = {"replication", "quantadb.replication_port", &qdb_replication_port, QDB_LISTENER_MEMBERS},
	[QDB_PART_HTTP_PORT] = {"http", "quantadb.http_port", &qdb_http_port, QDB_LISTENER_RAW},
};

QdbListener *
qdb_open_port(QdbPart part)
{
	static int64 next_us = 0;	/* each process opens only one port */
	static char logged[QDB_REASON_SIZE] = "";	/* the last failure */
	const Port *port = &ports[part];
	char		why[QDB_REASON_SIZE] = "";
	char		listens[QDB_REASON_SIZE] = "";
	QdbListener *listener;

	if (qdb_now_us() < next_us)
		return NULL;
	next_us = qdb_now_us() + RETRY_US;
	listener = qdb_listener_open(qdb_listen_addresses, *port->number, port->kind, why);
	if (listener != NULL)
		qdb_listener_describe(listener, listens, sizeof(listens));

	/*
	 * Only report a problem if no address could be bound.  A virtual IP
	 * address may currently belong to another server.
	 */
	qdb_note_problem(part, listener == NULL ? why : "");
	if (why[0] != '\0' && strcmp(why, logged) != 0)
		ereport(listener != NULL ? WARNING : LOG,
				(errmsg("[%s] %s", port->tag, why),
				 errhint("Is another server running on that port? If so, change %s or quantadb.listen_addresses and restart. Until then, the server keeps retrying.",
						 port->setting)));
	strlcpy(logged, why, sizeof(logged));
	if (listener != NULL)
		ereport(LOG,
				(errmsg("[%s] Listening on port %d", port->tag, *port->number),
				 errdetail("Listen addresses: %s.", listens)));
	return listener;
}
