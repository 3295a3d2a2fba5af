/*-------------------------------------------------------------------------
 *
 * sql_differences.c
 *		The functions behind the views quantadb_differences and quantadb_pending.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/sql.h"
#include "config/members.h"

PG_FUNCTION_INFO_V1(qdb_sql_differences);
PG_FUNCTION_INFO_V1(qdb_sql_pending);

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
