/*-------------------------------------------------------------------------
 *
 * node.c
 *		/node: versions, router, slots, archiving and disks of this node.
 *
 * The dashboard shows these facts.  They are separate from /cluster/status, which joining
 * servers also read and which does not touch the file system.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "storage/fd.h"
#include "utils/guc.h"

#include "base/archived.h"
#include "base/datadir/listing.h"
#include "base/monitor/user_slots.h"
#include "base/router/pool.h"
#include "base/router/shmem.h"

/* Bounds the time that a request spends in archive_status. */
#define MAX_STATUS_FILES	10000

static void
put_router(StringInfo body)
{
	bool		running = qdb_router_pid() != 0;

	qdb_put_key(body, "router");
	appendStringInfoChar(body, '{');
	qdb_put_int(body, "port", qdb_router_port);
	qdb_put_flag(body, "listening", running && pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_LISTENS)) != 0);
	qdb_put_int(body, "clients", running ? pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_CLIENTS)) : 0);
	qdb_put_int(body, "waiting", running ? pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_WAITING)) : 0);
	qdb_put_int(body, "moved", pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_MOVED)));
	qdb_put_int(body, "ended", pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_ENDED)));
	appendStringInfoChar(body, '}');
}

/* A witness or router member has no SQL.  The names of users are not public, so this needs a token. */
void
qdb_get_released(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;
	char		who[QDB_REASON_SIZE] = "";
	bool		running = qdb_router_pid() != 0;
	QdbReleased session;
	uint32		cursor = 0;

	if (!qdb_authorize(request, answer, who, sizeof(who)))
		return;
	answer->status = 200;
	appendStringInfoString(body, "{\"sessions\": [");
	for (int i = 0; running && qdb_next_released(&cursor, &session); i++)
	{
		appendStringInfoString(body, i == 0 ? "{" : ", {");
		qdb_put_int(body, "id", session.id);
		qdb_put_int(body, "login_pid", session.client_pid);
		qdb_put_text(body, "usename", session.user);
		qdb_put_text(body, "datname", session.database);
		qdb_put_text(body, "application_name", session.application_name);
		qdb_put_text(body, "client_addr", session.address);
		qdb_put_time(body, "idle_since",
					 session.idle_since + (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY);
		appendStringInfoChar(body, '}');
	}
	appendStringInfoString(body, "]}\n");
}

static void
put_slots(StringInfo body)
{
	QdbSlotUsage *slots;
	int			n = qdb_read_user_slots(&slots);

	qdb_put_key(body, "slots");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < n; i++)
	{
		appendStringInfoString(body, i == 0 ? "{" : ", {");
		qdb_put_text(body, "name", NameStr(slots[i].name));
		qdb_put_text(body, "kind", slots[i].logical ? "logical" : "physical");
		qdb_put_known(body, "kept_bytes", slots[i].kept_bytes);
		qdb_put_flag(body, "lost", slots[i].lost);
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
}

/* Number of WAL segments marked as ready for archiving, or -1 if the directory cannot be read. */
static int64
count_ready_segments(void)
{
	QdbListing	dir = {XLOGDIR "/archive_status", QDB_RETURN_FAILURE};
	int64		n = 0;

	for (int i = 0; i < MAX_STATUS_FILES && qdb_next_name(&dir); i++)
		n += strlen(dir.name) > XLOG_FNAME_LEN && strcmp(dir.name + XLOG_FNAME_LEN, ".ready") == 0;
	return qdb_end_listing(&dir) ? n : -1;
}

/* A standby does not archive, so it derives the backlog from the position that the primary reports. */
static void
put_archive(StringInfo body, const QdbStatus *status)
{
	XLogRecPtr	archived = qdb_archived_lsn(status->state);
	int64		pending = -1;

	if (XLogArchivingActive() && !status->in_recovery)
		pending = count_ready_segments();
	else if (XLogArchivingActive() && archived != InvalidXLogRecPtr)
		pending = (int64) ((status->wal_end - Min(status->wal_end, archived)) / wal_segment_size);
	qdb_put_key(body, "archive");
	appendStringInfoChar(body, '{');
	qdb_put_flag(body, "enabled", XLogArchivingActive());
	qdb_put_lsn(body, "archived_lsn", archived);
	qdb_put_known(body, "pending_segments", pending);
	appendStringInfoChar(body, '}');
}

static void
put_disks(StringInfo body)
{
	QdbDiskUsage disks[QDB_NDISKS];
	int			n = qdb_read_disks(disks);

	qdb_put_key(body, "disks");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < n; i++)
	{
		appendStringInfoString(body, i == 0 ? "{" : ", {");
		qdb_put_text(body, "name", disks[i].name);
		qdb_put_int(body, "free_bytes", disks[i].free_bytes);
		qdb_put_int(body, "size_bytes", disks[i].size_bytes);
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
}

void
qdb_get_node(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;

	answer->status = 200;
	appendStringInfoChar(body, '{');
	qdb_put_text(body, "node", qdb_own_name(status));
	qdb_put_text(body, "quantadb_version", QDB_VERSION);
	qdb_put_text(body, "postgresql_version", GetConfigOption("server_version", false, false));
	put_router(body);
	put_slots(body);
	put_archive(body, status);
	put_disks(body);
	qdb_put_int(body, "webhook_backlog", qdb_webhook_backlog(status->state));
	appendStringInfoString(body, "}\n");
}
