/*-------------------------------------------------------------------------
 *
 * sql_port.h
 *		Decide whether clients can connect to this node, and what to do if not.
 *
 * There are two sources of evidence.  The node itself can prove that nothing
 * listens at its address.  Everything else, such as a firewall or a missing
 * port forwarding, shows only from outside, so each member connects to the
 * PostgreSQL port of the others and reports the result in its heartbeats.
 *
 * A firewall may also separate the members on purpose.  Reports therefore move
 * the primary role only if the port used to be reachable and another member's
 * port still is.  No verdict makes a node ineligible: it is elected if no other
 * node can be, so a wrong verdict never leaves the cluster without a primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ELECTION_SQL_PORT_H
#define QDB_CORE_ELECTION_SQL_PORT_H

#include "core/election/failover.h"

/* What one member has found at the port of another.  Sent in heartbeats. */
typedef enum QdbPortReport
{
	QDB_PORT_UNKNOWN = 0,
	QDB_PORT_REACHED = 1,
	QDB_PORT_LOST = 2,			/* unreachable, but was reached before */
	QDB_PORT_NEVER_REACHED = 3
} QdbPortReport;

/* The attempts to connect to one member.  Zeroed at first. */
typedef struct QdbPortAttempts
{
	bool		ever_reached;
	bool		reached;		/* at its present address */
	int			failures;		/* since the last success */
} QdbPortAttempts;

/* naddresses is the number of addresses that are tried in turn. */
extern QdbPortReport qdb_port_report(const QdbPortAttempts *attempts, int naddresses);

typedef struct QdbPortSigns
{
	int64_t		now_us;
	int64_t		patience_us;	/* for reports; 0 ignores them */
	bool		closed;			/* nothing listens at the advertised address */
	bool		restart_opens;	/* an entry of listen_addresses is not in use,
								 * and could be now */
	bool		reaches_another;	/* this node reaches another one's port */
	size_t		nreports;
	QdbPortReport reports[QDB_MAX_MEMBERS]; /* of the connected members */
} QdbPortSigns;

typedef enum QdbPortVerdict
{
	QDB_PORT_FINE = 0,
	QDB_PORT_DOUBTFUL,			/* other nodes are preferred in elections */
	QDB_PORT_UNREACHABLE		/* health checks also fail, and a primary
								 * steps down */
} QdbPortVerdict;

/* Zeroed at first. */
typedef struct QdbPortWatch
{
	QdbPortVerdict verdict;
	int64_t		lost_since_us;
} QdbPortWatch;

extern QdbPortVerdict qdb_judge_port(QdbPortWatch *watch, const QdbPortSigns *signs);

/*
 * Should an unreachable primary step down now?  reached[i] says whether it reaches the port of
 * view->peers[i].  quorum_has_all is as for qdb_health_gives_up().
 */
extern bool qdb_port_moves_primary(const QdbState *state, const QdbLeaderView *view, const bool *reached,
								   bool quorum_has_all);

/* Should this node restart to open its port?  A restart would have opened it for the last waited_us. */
extern bool qdb_port_needs_restart(const QdbState *state, const QdbLeaderView *view, QdbPortVerdict verdict,
								   int64_t waited_us);

#endif							/* QDB_CORE_ELECTION_SQL_PORT_H */
