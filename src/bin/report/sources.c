/*-------------------------------------------------------------------------
 *
 * sources.c
 *		Describe a server from its views or its files, if quantadb_report() is not available.
 *
 * The extension is updated last in an upgrade, so the function is missing even on members that have been upgraded.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <unistd.h>

#include "catalog/pg_control.h"

#include "bin/report/internal.h"

/* The data directory of a witness or router member within that of its host; see witness/witness.h. */
#define GUEST_DATA	"quantadb_witness/pg_replslot/"

/* The first column is safe, and the second is free text. */
static void
put_text_row(QdbReportText *out, const PGresult *rows, int row)
{
	char		text[2 * QDB_REASON_SIZE];

	qdb_redact_text(PQgetvalue(rows, row, 1), text, sizeof(text));
	qdb_report_line(out, "%s%s", PQgetvalue(rows, row, 0), text);
}

static void
put_event_row(QdbReportText *out, const PGresult *rows, int row)
{
	QdbJournalEntry entry = {
		.number = strtoull(PQgetvalue(rows, row, 0), NULL, 10),
		.time_us = strtoll(PQgetvalue(rows, row, 1), NULL, 10),
		.epoch = strtoull(PQgetvalue(rows, row, 2), NULL, 10)
	};

	strlcpy(entry.event, PQgetvalue(rows, row, 3), sizeof(entry.event));
	strlcpy(entry.node, PQgetvalue(rows, row, 4), sizeof(entry.node));
	strlcpy(entry.reason, PQgetvalue(rows, row, 5), sizeof(entry.reason));
	qdb_report_event(out, &entry);
}

static void
put_setting_row(QdbReportText *out, const PGresult *rows, int row)
{
	qdb_report_setting(out, PQgetvalue(rows, row, 0), strcmp(PQgetvalue(rows, row, 1), "f") != 0,
					   PQgetvalue(rows, row, 2), PQgetvalue(rows, row, 3));
}

static const struct
{
	const char *title;
	void		(*put_row) (QdbReportText *out, const PGresult *rows, int row);
	const char *query;
}			sections[] = {
	{"Server", put_text_row,
		"SELECT 'postgresql: ' || version(), '' UNION ALL"
		" SELECT format('quantadb: installed=%s available=%s', installed_version, default_version), ''"
		"  FROM pg_available_extensions WHERE name = 'quantadb' UNION ALL"
		" SELECT format('node: %s %s cluster=%s primary=%s epoch=%s timeline=%s raft=%s why_not: ', node, state,"
		"  cluster, \"primary\", epoch, timeline, raft_state), why_not FROM quantadb_status()"
	},
	{"Members", put_text_row,
		"SELECT format('%s %s %s host=%s region=%s wal_end=%s upstream=%s why_not: ', name, role, state, host, region,"
		" wal_end, upstream), why_not FROM quantadb_nodes"
	},
	{"Journal", put_event_row,
		"SELECT number, (extract(epoch FROM time) * 1000000)::int8, epoch, event, node, reason FROM quantadb_journal"
		" ORDER BY number"
	},
	{"Settings", put_setting_row,
		"SELECT name, value !~ '^([0-9]+(ms|B)|on|off|quorum|async)$', value, 'cluster' FROM quantadb_settings"
		" UNION ALL SELECT name, vartype = 'string', setting, source FROM pg_settings WHERE source <> 'default'"
	},
};

bool
qdb_report_from_views(QdbReportText *out)
{
	for (int i = 0; i < lengthof(sections); i++)
	{
		PGresult   *rows = qdb_cli_query(QDB_CLI_QUERY_MS, sections[i].query, QDB_CLI_END);

		if (rows == NULL)
			return false;
		qdb_report_section(out, sections[i].title);
		for (int row = 0; row < PQntuples(rows); row++)
			sections[i].put_row(out, rows, row);
		PQclear(rows);
	}
	return true;
}

/* Leaves the rest of the buffer alone if the file is shorter.  Returns false with errno set. */
static bool
read_start(const char *directory, const char *name, void *buffer, size_t size)
{
	char	   *path = qdb_format("%s/%s", directory, name);
	int			fd = open(path, O_RDONLY | O_NONBLOCK);
	bool		ok = fd >= 0 && read(fd, buffer, size) >= 0;

	if (fd >= 0)
		close(fd);
	free(path);
	return ok;
}

static void
put_control_file(QdbReportText *out, const char *directory)
{
	static const char *const states[] = {
		"starting up", "shut down", "shut down in recovery", "shutting down", "in crash recovery",
		"in archive recovery", "in production"
	};
	ControlFileData control = {0};

	if (!read_start(directory, "global/pg_control", &control, sizeof(control)) ||
		control.pg_control_version != PG_CONTROL_VERSION || (size_t) control.state >= lengthof(states))
		qdb_report_line(out, "pg_control: unreadable, or of another version of PostgreSQL");
	else
		qdb_report_line(out, "pg_control: %s, timeline=%u checkpoint=%X/%X min_recovery_point=%X/%X",
						states[control.state], control.checkPointCopy.ThisTimeLineID,
						LSN_FORMAT_ARGS(control.checkPoint), LSN_FORMAT_ARGS(control.minRecoveryPoint));
}

bool
qdb_report_from_files(QdbReportText *out, const char *directory)
{
	static QdbKeptReport kept;
	char		version[16] = "";

	if (!read_start(directory, "PG_VERSION", version, sizeof(version) - 1))
	{
		qdb_cli_error("could not read file \"%s/PG_VERSION\": %s", directory, strerror(errno));
		qdb_cli_hint("Specify a data directory, and run the command as its owner.");
		return false;
	}
	qdb_report_section(out, "Data directory");
	qdb_report_line(out, "PG_VERSION: %d", atoi(version));
	put_control_file(out, directory);
	if (read_start(directory, GUEST_DATA QDB_REPORT_FILE, &kept, sizeof(kept)) ||
		read_start(directory, QDB_REPORT_FILE, &kept, sizeof(kept)))
	{
		qdb_report_kept_state(out, &kept);
		qdb_report_kept_messages(out, &kept);
	}
	else
		qdb_report_line(out, "%s: %s (members keep it from release 0.5.0 on)", QDB_REPORT_FILE, strerror(errno));
	return true;
}
