/*-------------------------------------------------------------------------
 *
 * sql.c
 *		SQL functions that change and show the configuration of all members.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/formatting.h"

#include "api/sql.h"
#include "config/config.h"
#include "core/config/hba_text.h"

/* Longer than the three phases of config/change.c. */
#define CHANGE_TIMEOUT_MS	60000

PG_FUNCTION_INFO_V1(qdb_sql_alter_system);
PG_FUNCTION_INFO_V1(qdb_sql_share_hba);
PG_FUNCTION_INFO_V1(qdb_sql_unshare_hba);
PG_FUNCTION_INFO_V1(qdb_sql_configuration);
PG_FUNCTION_INFO_V1(qdb_sql_differences);
PG_FUNCTION_INFO_V1(qdb_sql_pending);

static void
begin_call(FunctionCallInfo fcinfo, const char *function)
{
	qdb_require_superuser("change the configuration of the cluster");
	qdb_require_member();
	qdb_refuse_in_block(function);
	InitMaterializedSRF(fcinfo, 0);
}

static const char *
current_config(const QdbState *state)
{
	const QdbConfigVersion *version = &state->operations.config;
	const char *text;

	if (!qdb_config_is_known(version))
	{
		const char *installed = version->number == 0 ? "" : qdb_read_installed_config();

		if (installed == NULL)
			ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not read the installed configuration")));
		return installed;
	}
	text = qdb_load_config(version);
	if (text == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("this node has not yet received the cluster's configuration"),
				 errhint("Try again, or use another member.")));
	return text;
}

static const char *
status_of(const char *answers, uint64 member)
{
	unsigned long long id;
	int			kind;
	int			length;

	for (; sscanf(answers, "%llu:%d %n", &id, &kind, &length) == 2; answers += length)
	{
		if (id == member && kind != QDB_CONFIG_ABSTAINED)
			return kind == QDB_CONFIG_APPLIED ? "applied" : "restart required";
	}
	return "not yet applied";
}

static void
put_statuses(FunctionCallInfo fcinfo, const char *answers)
{
	const QdbState *state = qdb_copy_state();

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (!member->witness)
			QDB_PUT_ROW(fcinfo, QDB_STRING(member->name), QDB_LOCAL(status_of(answers, member->id)));
	}
}

/* The journal gets no value, because a value can contain a password. */
static void
change_config(FunctionCallInfo fcinfo, const char *name, const char *value, const char *summary)
{
	const QdbState *state = qdb_copy_state();
	const char *base = current_config(state);
	char	   *text = palloc(QDB_CONFIG_MAX_BYTES);
	QdbRequest *request = palloc0(sizeof(QdbRequest));
	QdbConfigVersion version;
	QdbConfigEntry entry;
	QdbCommand	command;

	if (value == NULL && !qdb_find_entry(base, name, &entry))
	{
		ereport(NOTICE, (errmsg("\"%s\" is not set for the whole cluster, skipping", strcmp(name, QDB_HBA_ENTRY) == 0 ? "pg_hba.conf" : name)));
		return;
	}
	if (!qdb_edit_config(state, base, name, value, text))
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("the cluster's configuration would be too large"),
				 errdetail("A value or a line can have %d bytes, and all of them together %d kB.",
						   QDB_ENTRY_VALUE_SIZE - 1, QDB_CONFIG_MAX_BYTES / 1024)));
	version = qdb_version_of_config(text);
	qdb_make_config_command(&version, &command);
	strlcpy(command.node, qdb_shared->identity.name, sizeof(command.node));
	strlcpy(command.text, summary, sizeof(command.text));
	if ((qdb_load_config(&version) == NULL && !qdb_save_config(text)) ||
		!qdb_set_request_command(request, QDB_REQ_CONFIG, &command))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not store the new configuration"),
				 errhint("The server log names the file.")));
	qdb_run_request(request, CHANGE_TIMEOUT_MS, "change the configuration");
	put_statuses(fcinfo, request->message);
}

Datum
qdb_sql_alter_system(PG_FUNCTION_ARGS)
{
	char	   *name;
	const char *value;

	begin_call(fcinfo, "quantadb_alter_system()");
	qdb_require_arguments(fcinfo, 1);
	name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	name = asc_tolower(name, strlen(name));
	value = PG_ARGISNULL(1) ? NULL : qdb_utf8_argument(PG_GETARG_TEXT_PP(1));

	if (!qdb_is_parameter_name(name))
		ereport(ERROR, (errcode(ERRCODE_INVALID_NAME), errmsg("invalid configuration parameter name \"%s\"", name)));
	qdb_require_shareable(name);
	if (value != NULL && strpbrk(value, "\r\n") != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the value of a parameter must not contain a newline or a carriage return"),
				 errhint("If the value comes from a file, check that file's line endings.")));
	if (value != NULL)
		qdb_validate_parameter(name, value);
	else if (strcmp(name, "shared_preload_libraries") == 0)
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("cannot reset \"shared_preload_libraries\" for the whole cluster"),
				 errdetail("A member could then start without QuantaDB."),
				 errhint("Set it to the libraries that remain.")));
	change_config(fcinfo, name, value, psprintf("%s %s", value != NULL ? "set" : "reset", name));
	return (Datum) 0;
}

/* After the marker, comments count as shared, so only local rules end up in "own". */
static char *
rules_argument(const char *rules)
{
	const char *text = psprintf(QDB_HBA_MARKER "%s", qdb_skip_byte_order_mark(rules));
	char	   *own = palloc(strlen(text) + 2);
	char	   *shared = palloc(strlen(text) + 2);
	int			line = qdb_split_hba(text, own, shared);

	if (line != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("shared rules must begin with \"host\", \"hostssl\" or another type of TCP connection"),
				 errdetail("Line %d does not.", line - 1),
				 errhint("Include directives are not supported.")));
	if (own[0] != '\0')
		ereport(NOTICE,
				(errmsg("skipping the \"local\" rules"),
				 errdetail("Each member keeps its own rules for the Unix-domain socket.")));
	return shared;
}

Datum
qdb_sql_share_hba(PG_FUNCTION_ARGS)
{
	char	   *own;
	char	   *rules;

	begin_call(fcinfo, "quantadb_share_hba()");
	if (PG_ARGISNULL(0))
		qdb_read_own_hba(&own, &rules);
	else
		rules = rules_argument(qdb_utf8_argument(PG_GETARG_TEXT_PP(0)));
	qdb_require_admission(rules);
	if (!qdb_has_host_rule(rules))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("there are no host rules to share"),
				 errdetail("Every member would refuse all TCP connections."),
				 errhint("If you want that, share the rule \"host all all all reject\".")));
	change_config(fcinfo, QDB_HBA_ENTRY, rules, "replaced the shared rules of pg_hba.conf");
	return (Datum) 0;
}

Datum
qdb_sql_unshare_hba(PG_FUNCTION_ARGS)
{
	begin_call(fcinfo, "quantadb_unshare_hba()");
	change_config(fcinfo, QDB_HBA_ENTRY, NULL, "stopped sharing pg_hba.conf");
	return (Datum) 0;
}

Datum
qdb_sql_configuration(PG_FUNCTION_ARGS)
{
	const char *text;
	QdbConfigEntry entry;

	qdb_require_superuser("read the configuration of the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	text = current_config(qdb_copy_state());
	for (const char *cursor = text; qdb_next_entry(&cursor, &entry);)
	{
		if (qdb_is_parameter_entry(&entry))
			QDB_PUT_ROW(fcinfo, QDB_LOCAL(entry.name), QDB_STRING(entry.value), QDB_INT8(entry.version));
	}
	if (qdb_find_entry(text, QDB_HBA_ENTRY, &entry))
		QDB_PUT_ROW(fcinfo, QDB_LOCAL("pg_hba.conf"), QDB_STRING(qdb_rules_of_config(text)), QDB_INT8(entry.version));
	return (Datum) 0;
}

static void
put_values(FunctionCallInfo fcinfo, const QdbState *state, char **configs, const char *name)
{
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		QdbConfigItem item;

		if (qdb_config_find(configs[i], name, &item))
			QDB_PUT_ROW(fcinfo, QDB_STRING(name), QDB_STRING(state->members[i].name), QDB_STRING(item.value),
						QDB_BOOL(item.pending_restart));
	}
}

/* Returns every member's value of each setting in which some member differs from this one. */
Datum
qdb_sql_differences(PG_FUNCTION_ARGS)
{
	char	   *configs[QDB_MAX_MEMBERS];
	const char *own;
	QdbState   *state;
	QdbConfigItem item;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	state = qdb_copy_state();
	for (uint32 i = 0; i < state->nmembers; i++)
		configs[i] = qdb_copy_config(state->members[i].id);
	own = qdb_copy_config(qdb_shared->identity.member);
	while (qdb_config_next(&own, &item))
	{
		bool		differs = false;

		for (uint32 i = 0; i < state->nmembers && !differs; i++)
			differs = qdb_config_differs(&item, configs[i]);
		if (differs)
			put_values(fcinfo, state, configs, item.name);
	}
	return (Datum) 0;
}

static void
put_pending(FunctionCallInfo fcinfo, const QdbMember *member, const char *name, const char *needs)
{
	QdbConfigItem item;

	if (qdb_config_find(qdb_copy_config(member->id), name, &item))
		QDB_PUT_ROW(fcinfo, QDB_STRING(member->name), QDB_STRING(needs), QDB_STRING(item.value));
}

Datum
qdb_sql_pending(PG_FUNCTION_ARGS)
{
	const QdbState *state;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	state = qdb_copy_state();
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		put_pending(fcinfo, &state->members[i], QDB_CONFIG_RELOAD, "reload");
		put_pending(fcinfo, &state->members[i], QDB_CONFIG_RESTART, "restart");
	}
	return (Datum) 0;
}
