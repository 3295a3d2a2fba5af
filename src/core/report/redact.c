/*-------------------------------------------------------------------------
 *
 * redact.c
 *		The lists of what a bug report may contain.
 *
 *-------------------------------------------------------------------------
 */
#include "core/report/redact.h"

#include <stdio.h>
#include <string.h>

#define LETTERS		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS		"0123456789"

/* Text parameters that hold only names, addresses or keywords. */
static const char *const safe_settings[] = {
	"DateStyle", "TimeZone", "default_table_access_method", "lc_collate", "lc_ctype", "lc_messages", "listen_addresses",
	"log_destination", "log_timezone", "server_encoding", "session_preload_libraries", "shared_preload_libraries",
	"synchronous_standby_names", "wal_consistency_checking", "quantadb.advertise_host", "quantadb.backup_time",
	"quantadb.cluster_name", "quantadb.ignore_differences", "quantadb.link_address", "quantadb.listen_addresses",
	"quantadb.max_read_lag", "quantadb.max_replica_lag", "quantadb.node_name", "quantadb.peers", "quantadb.region",
	"quantadb.upstream", "quantadb.voters", NULL
};

/*
 * Events whose reasons the engine writes.  Among the others, "configure", "restart_failed" and "upgrade_aborted" can
 * quote a setting or a program's output, "control" a request, and "link" an address of another cluster.
 */
static const char *const safe_events[] = {
	"archive_gap", "backoff", "backup", "backup_failed", "backup_needed", "certificate", "clone", "clone_done",
	"clone_due", "clone_failed", "damage_found", "damage_repaired", "differs", "donate", "drain", "fence", "force",
	"gate_open", "held_back", "init", "join", "level", "membership_close", "no_candidate", "node_back", "node_lost",
	"not_chosen", "open_epoch", "raft_log_lost", "recover", "release", "remove", "replace", "report", "reverted",
	"rewind_done", "rewind_due", "rewind_failed", "role", "seat", "set", "sick", "slept", "superseded", "swap_begin",
	"swap_blocked", "swap_end", "swap_reverse", "switchover", "switchover_failed", "trimmed", "undrain", "update",
	"waiting", "wake_failed", "wal_released", "well", NULL
};

/* Messages about tables, such as those of multi-master replication and of shards, have no tag. */
static const char *const tags[] = {
	"[cluster] ", "[failover] ", "[http] ", "[raft] ", "[replication] ", "[router] ", "[storage] ", "[witness] ", NULL
};

/*
 * The beginnings of formats whose strings describe members, files and WAL.  Among the others are those that pass on
 * the error of a session or a webhook, or the output of a trial start.
 */
static const char *const safe_formats[] = {
	"[failover] ", "[raft] ", "[replication] ", "[storage] ", "[witness] ", "[%s] ", "[cluster] %s",
	"[cluster] Health check ", "[cluster] connected to ", "[cluster] could not join ", "[cluster] could not reach ",
	"[cluster] could not resume ", "[cluster] creating new ", "[cluster] installed ", "[cluster] joined ",
	"[cluster] lost connection ", "[cluster] node ", "[cluster] refused ", "[cluster] rejected ", "[cluster] the swap ",
	"[cluster] this ", NULL
};

/* A quotation is a name if it follows one of these words, or if it begins with one of these directories. */
static const char *const labels[] = {
	"database ", "directory ", "file ", "File ", "library ", "listening on ", "locale ", "parameter ", "slot ", NULL
};
static const char *const directories[] = {"base/", "global/", "pg_tblspc/", "pg_wal/", "quantadb/", NULL};

/* These names can have any character but the quotation mark. */
static const char *const member_labels[] = {"node ", "region ", "witness ", NULL};

/* A parameter's check writes what follows, and need not put a value into quotes. */
static const char *const foreign_after[] = {"configuration: ", "trial start: ", NULL};

static bool
is_listed(const char *const *list, const char *text)
{
	while (*list != NULL && strcmp(*list, text) != 0)
		list++;
	return *list != NULL;
}

static bool
begins_with_any(const char *const *list, const char *text)
{
	while (*list != NULL && strncmp(*list, text, strlen(*list)) != 0)
		list++;
	return *list != NULL;
}

static bool
follows_any(const char *const *list, const char *text, size_t at)
{
	while (*list != NULL && (at < strlen(*list) || memcmp(text + at - strlen(*list), *list, strlen(*list)) != 0))
		list++;
	return *list != NULL;
}

const char *
qdb_redact_setting(const char *name, bool is_text, const char *value)
{
	bool		is_foreign = strchr(name, '.') != NULL && strncmp(name, "quantadb.", strlen("quantadb.")) != 0;

	if (value == NULL || value[0] == '\0')
		return "";
	return is_foreign || (is_text && !is_listed(safe_settings, name)) ? QDB_REMOVED : value;
}

/* Returns the length of the quoted name that begins here, or 0. */
static size_t
quoted_name(const char *text, size_t at)
{
	const char *name = text + at + 1;
	size_t		length = 0;

	if (follows_any(member_labels, text, at))
		length = strcspn(name, "\"");
	else if (follows_any(labels, text, at) || begins_with_any(directories, name))
		length = strspn(name, LETTERS DIGITS "_-./");
	return length > 0 && name[length] == '"' ? length + 2 : 0;
}

/* This excludes the quotation marks of all languages, URLs, and the "key=value" of a connection string. */
static bool
is_prose(const char *text, size_t at)
{
	if (text[at] == '\'')
		return at > 0 && strchr(LETTERS, text[at - 1]) != NULL;
	if (text[at] == '=')
		return at > 0 && text[at - 1] == ' ';
	return strchr(LETTERS DIGITS " _-./,:;%+()[]", text[at]) != NULL && strncmp(text + at, "://", 3) != 0;
}

/* A quoted value can itself contain quotes, so nothing after its beginning is safe. */
static size_t
safe_length(const char *text)
{
	size_t		word = 0;
	size_t		at = 0;

	while (text[at] != '\0' && !follows_any(foreign_after, text, at))
	{
		size_t		step = text[at] == '"' ? quoted_name(text, at) : is_prose(text, at);

		if (step == 0)
			return word;
		if (text[at] == ' ')
			word = at + 1;
		at += step;
	}
	return at;
}

void
qdb_redact_text(const char *text, char *out, size_t size)
{
	size_t		length = safe_length(text);

	snprintf(out, size, "%.*s%s", (int) length, text, text[length] != '\0' ? QDB_REMOVED : "");
}

void
qdb_redact_event(const char *event, const char *reason, char *out, size_t size)
{
	qdb_redact_text(reason[0] == '\0' || is_listed(safe_events, event) ? reason : QDB_REMOVED, out, size);
}

/* qdb_redact_text() judges the strings that are in quotes. */
static bool
has_unquoted_string(const char *format)
{
	for (const char *at = strchr(format, '%'); at != NULL; at = strchr(at + 1, '%'))
	{
		if (at[1 + strspn(at + 1, DIGITS "-.*")] == 's' && (at == format || at[-1] != '"'))
			return true;
	}
	return false;
}

bool
qdb_redact_message(const char *format, const char *message, char *out, size_t size)
{
	/* The messages about ports take their tag as an argument. */
	if (!begins_with_any(tags, strncmp(format, "[%s] ", strlen("[%s] ")) == 0 ? message : format))
		return false;
	if (has_unquoted_string(format) && !begins_with_any(safe_formats, format))
		snprintf(out, size, "%s", format);
	else
		qdb_redact_text(message, out, size);
	return true;
}
