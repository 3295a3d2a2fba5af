/*-------------------------------------------------------------------------
 *
 * sql_differences.c
 *		The functions behind the views quantadb_differences and quantadb_pending.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"
#include "funcapi.h"
#include "utils/tuplestore.h"

#include "api/sql.h"
#include "config/differences_shmem.h"

PG_FUNCTION_INFO_V1(qdb_sql_differences);
PG_FUNCTION_INFO_V1(qdb_sql_pending);

static void
put_values(ReturnSetInfo *result, const QdbState *state, char **configs, const char *name)
{
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		QdbConfigItem item;
		Datum		values[4];
		bool		nulls[4] = {false};

		if (!qdb_config_find(configs[i], name, &item))
			continue;
		values[0] = qdb_text_datum(name);
		values[1] = qdb_text_datum(state->members[i].name);
		values[2] = qdb_text_datum(item.value);
		values[3] = BoolGetDatum(item.pending_restart);
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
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

	qdb_require_loaded();
	InitMaterializedSRF(fcinfo, 0);
	if (!qdb_shared->member)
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
			put_values((ReturnSetInfo *) fcinfo->resultinfo, state, configs, item.name);
	}
	return (Datum) 0;
}

static void
put_pending(ReturnSetInfo *result, const QdbMember *member, const char *name, const char *needs)
{
	QdbConfigItem item;

	if (qdb_config_find(qdb_copy_config(member->id), name, &item))
	{
		Datum		values[] = {qdb_text_datum(member->name), qdb_text_datum(needs), qdb_text_datum(item.value)};
		bool		nulls[] = {false, false, false};

		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
}

Datum
qdb_sql_pending(PG_FUNCTION_ARGS)
{
	const QdbState *state;

	qdb_require_loaded();
	InitMaterializedSRF(fcinfo, 0);
	if (!qdb_shared->member)
		return (Datum) 0;
	state = qdb_copy_state();
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		put_pending((ReturnSetInfo *) fcinfo->resultinfo, &state->members[i], QDB_CONFIG_RELOAD, "reload");
		put_pending((ReturnSetInfo *) fcinfo->resultinfo, &state->members[i], QDB_CONFIG_RESTART, "restart");
	}
	return (Datum) 0;
}
