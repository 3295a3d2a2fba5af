/*-------------------------------------------------------------------------
 *
 * sql_port.c
 *		Act if clients cannot connect to this node (core/election/sql_port.h).
 *
 * Only a new postmaster can open a socket that was missing at startup, so the
 * repair is a restart.  A file records it until the port is open.  If the
 * restart did not help, that keeps the node from restarting again and again.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <time.h>

#include "access/xlog.h"
#include "postmaster/postmaster.h"

#include "base/datadir/file.h"
#include "cluster/election/election.h"
#include "cluster/peers/peers.h"

#define RESTARTED_PATH		QDB_DIR "/restarted_for_port"
#define RESTART_AGAIN_S		600
#define SETTLED_US			(5 * 1000 * 1000)	/* names have been resolved */

static QdbPortWatch watch;
static char reason[QDB_REASON_SIZE];

static void
collect_signs(const QdbOwnPort *own, QdbPortSigns *signs)
{
	signs->now_us = qdb_co.now_us;
	signs->patience_us = qdb_stall_timeout_ms * INT64CONST(1000);
	signs->closed = own->closed;
	signs->restart_opens = own->unused_entry[0] != '\0';
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];
		const QdbPeer *peer = qdb_mesh_peer(member->id);

		if (member->router || peer == NULL || !qdb_peer_connected(peer))
			continue;
		signs->reports[signs->nreports++] = peer->our_port;
		signs->reaches_another |= qdb_reaches_port(member->id);
	}
}

/* "quantadb status" looks for the first words. */
static void
explain(const QdbOwnPort *own)
{
	bool		had_reason = reason[0] != '\0';

	reason[0] = '\0';
	if (watch.verdict != QDB_PORT_FINE)
		snprintf(reason, sizeof(reason), "clients cannot connect: %s \"%.128s\" port %d",
				 own->closed ? "PostgreSQL is not listening on" : "no other member can reach", qdb_advertise_host, PostPortNumber);
	if (had_reason == (reason[0] != '\0'))
		return;
	if (had_reason)
		ereport(LOG, (errmsg("[cluster] the PostgreSQL port of this node is no longer considered unreachable")));
	else
		ereport(LOG, (errmsg("[cluster] %s", reason),
					  errhint("Check listen_addresses, quantadb.advertise_host and the firewall.")));
	qdb_note_event(had_reason ? "well" : "sick", qdb_co.self.name,
				   had_reason ? "the PostgreSQL port is no longer considered unreachable" : reason);
}

static void
step_down(const QdbLeaderView *view)
{
	bool		reached[QDB_MAX_MEMBERS] = {0};

	for (size_t i = 0; i < view->npeers; i++)
		reached[i] = qdb_reaches_port(view->peers[i].member);
	if (qdb_port_moves_primary(qdb_co.state, view, reached,
							   pg_atomic_read_u64(&qdb_shared->quorum.lsn) >= GetFlushRecPtr(NULL)))
		qdb_give_seat_up(reason, false);
}

static bool
restarted_recently(void)
{
	struct stat st;

	return stat(RESTARTED_PATH, &st) == 0 && labs(time(NULL) - st.st_mtime) < RESTART_AGAIN_S;
}

static void
restart(const char *entry)
{
	if (restarted_recently() || qdb_server_is_stopping() || !qdb_write_file(RESTARTED_PATH, entry, strlen(entry)))
		return;
	ereport(LOG, (errmsg("[cluster] restarting this node to listen on \"%s\", which was not available when the server started", entry)));
	if (!qdb_restart_server())
		ereport(LOG, (errmsg("[cluster] could not restart this node: %m"), errhint("Restart the server.")));
}

static void
repair(const QdbOwnPort *own, const QdbLeaderView *view)
{
	static int64 since_us = 0;

	/* The wait keeps members from restarting together, so it begins only when a restart is allowed. */
	if (own->unused_entry[0] == '\0' || !qdb_port_needs_restart(qdb_co.state, view, watch.verdict, PG_INT64_MAX))
		since_us = 0;
	else if (since_us == 0)
		since_us = qdb_co.now_us;
	else if (!qdb_co.handing_over && qdb_port_needs_restart(qdb_co.state, view, watch.verdict, qdb_co.now_us - since_us))
	{
		since_us = 0;
		restart(own->unused_entry);
	}
}

void
qdb_sql_port_tick(void)
{
	static bool forgotten = false;
	const QdbOwnPort *own = qdb_own_port();
	QdbPortSigns signs = {0};
	QdbLeaderView view;

	if (qdb_is_witness())
		return;
	collect_signs(own, &signs);
	(void) qdb_judge_port(&watch, &signs);
	explain(own);
	if (!forgotten && !signs.restart_opens && watch.verdict == QDB_PORT_FINE && qdb_co.now_us - qdb_co.started_us > SETTLED_US)
	{
		qdb_discard_file(RESTARTED_PATH);
		forgotten = true;
	}
	qdb_build_view(&view);
	if (watch.verdict == QDB_PORT_UNREACHABLE && qdb_shared->seat.open_epoch != 0 && !RecoveryInProgress())
		step_down(&view);
	repair(own, &view);
}

const char *
qdb_sql_port_doubt(void)
{
	return reason;
}

const char *
qdb_sql_port_failure(void)
{
	return watch.verdict == QDB_PORT_UNREACHABLE ? reason : "";
}
