/*-------------------------------------------------------------------------
 *
 * report.c
 *		Describe this server and its view of the cluster for a bug report.
 *
 * Every free text must pass through core/report/redact.h.
 *
 *-------------------------------------------------------------------------
 */
#include "base/monitor/report.h"

#include <sys/utsname.h>

#include "base/feature.h"
#include "base/views.h"
#include "server/settings.h"

static const char *
redacted(const char *text)
{
	size_t		size = strlen(text) + sizeof(QDB_REMOVED);
	char	   *copy = palloc(size);

	qdb_redact_text(text, copy, size);
	return copy;
}

static const char *
name_of(const QdbMember *member)
{
	return member != NULL ? member->name : "";
}

static void
put_server(QdbReportText *out, const QdbStatus *status)
{
	const QdbState *state = status->state;
	struct utsname system = {0};
	char		time[QDB_TIME_TEXT_SIZE];

	(void) uname(&system);
	qdb_report_section(out, "Server");
	qdb_report_line(out, "time: %s", qdb_write_utc(qdb_unix_us(), time));
	qdb_report_line(out, "quantadb: %s (omitted features: %s)", QDB_VERSION, qdb_omitted_features);
	qdb_report_line(out, "postgresql: %s", GetConfigOption("server_version", false, false));
	qdb_report_line(out, "system: %s %s %s", system.sysname, system.release, system.machine);
	qdb_report_line(out, "cluster: %s id=%s version=%u", state->cluster_name, state->cluster_id, state->level);
	qdb_report_line(out, "node: %s member=%d in_recovery=%d fenced=%d majority=%d timeline=%u wal_end=%X/%X",
					name_of(qdb_member_by_id(state, status->self)), status->member, status->in_recovery, status->fenced,
					status->majority, status->timeline, LSN_FORMAT_ARGS(status->wal_end));
	qdb_report_line(out, "primary: %s epoch=" UINT64_FORMAT " quorum_lsn=%X/%X", name_of(status->primary),
					(uint64) state->epoch, LSN_FORMAT_ARGS(status->quorum_lsn));
	qdb_report_line(out, "raft: %s term=" UINT64_FORMAT " leader=%s last_index=" UINT64_FORMAT,
					status->member ? qdb_raft_state_text(status->raft_state) : "", status->raft_term,
					name_of(qdb_member_by_id(state, status->raft_leader)), status->raft_last_index);
	qdb_report_line(out, "why_not: %s", redacted(status->why_not));
}

static void
put_members(QdbReportText *out, const QdbStatus *status)
{
	qdb_report_section(out, "Members");
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbNodeStatus *node = &status->nodes[i];

		qdb_report_line(out, "%s %s %s host=%s region=%s wal_end=%X/%X upstream=%s why_not: %s", node->member->name,
						node->role, node->state, node->member->host, node->member->region,
						LSN_FORMAT_ARGS(node->wal_end), name_of(node->upstream), redacted(node->why_not));
	}
}

/* The details of problems can quote rows. */
static void
put_problems(QdbReportText *out, const QdbStatus *status)
{
	const QdbProblemList *list = qdb_collect_problems(status);

	qdb_report_section(out, "Problems");
	for (int i = 0; i < list->n; i++)
		qdb_report_line(out, "%s %s: %s", qdb_severity_text(list->items[i].severity), list->items[i].name,
						redacted(list->items[i].summary));
}

static void
put_cluster_setting(QdbReportText *out, const QdbClusterSettings *settings, const QdbSettingInfo *info)
{
	const void *field = (const char *) settings + info->offset;

	if (info->kind == QDB_SETTING_TIME)
		qdb_report_setting(out, info->name, false, psprintf("%ums", *(const uint32 *) field), "cluster");
	else if (info->kind == QDB_SETTING_SIZE)
		qdb_report_setting(out, info->name, false, psprintf(UINT64_FORMAT "B", *(const uint64 *) field), "cluster");
	else if (info->kind == QDB_SETTING_SWITCH)
		qdb_report_setting(out, info->name, false, *(const bool *) field ? "on" : "off", "cluster");
	else if (info->kind == QDB_SETTING_DURABILITY)
		qdb_report_setting(out, info->name, false, *(const bool *) field ? "async" : "quorum", "cluster");
	else
		qdb_report_setting(out, info->name, true, field, "cluster");
}

static void
put_settings(QdbReportText *out, const QdbStatus *status)
{
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);

	qdb_report_section(out, "Settings");
	for (int i = 0; i < QDB_NSETTINGS && status->member; i++)
		put_cluster_setting(out, &status->state->settings, &qdb_cluster_settings[i]);
	for (int i = 0; i < n; i++)
	{
		if (settings[i]->source != PGC_S_DEFAULT)
			qdb_report_setting(out, settings[i]->name, settings[i]->vartype == PGC_STRING,
							   qdb_setting_text(settings[i], NULL), GucSource_Names[settings[i]->source]);
	}
}

void
qdb_report_state(QdbReportText *out, const QdbStatus *status)
{
	const QdbState *state = status->state;

	put_server(out, status);
	put_members(out, status);
	put_problems(out, status);
	qdb_report_section(out, "Journal");
	for (uint64 number = qdb_oldest_event(state); number < state->journal_next; number++)
		qdb_report_event(out, &state->journal[(number - 1) % QDB_MAX_JOURNAL]);
	put_settings(out, status);
}
