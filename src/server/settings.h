/*-------------------------------------------------------------------------
 *
 * settings.h
 *		Settings: which of them a server has, and what their hooks use.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SETTINGS_H
#define QDB_SERVER_SETTINGS_H

#include "server/server.h"

#include "utils/guc.h"
#include "utils/guc_tables.h"
#include "utils/pg_lsn.h"
#if PG_VERSION_NUM >= 190000
#include "nodes/miscnodes.h"
#endif

/* A row of a table of settings.  To set one that the server does not know is an error. */
typedef struct QdbServerSetting
{
	const char *name;
	const char *value;
	int			since;			/* major version that brought it; 0: all have
								 * it */
	int			until;			/* the last one that has it; 0: the newest has */
} QdbServerSetting;

static inline bool
qdb_server_has(const QdbServerSetting *setting)
{
	int			major = PG_VERSION_NUM / 10000;

	return major >= setting->since && (setting->until == 0 || major <= setting->until);
}

/* For the "extra" of a check hook, which the server frees. */
static inline void *
qdb_guc_malloc(Size size)
{
#if PG_VERSION_NUM >= 160000
	return guc_malloc(LOG, size);
#else
	return malloc(size);
#endif
}

static inline void
qdb_guc_free(void *memory)
{
#if PG_VERSION_NUM >= 160000
	guc_free(memory);
#else
	free(memory);
#endif
}

/* All that are known now, also those that no library has defined yet. */
static inline struct config_generic **
qdb_list_settings(int *n)
{
#if PG_VERSION_NUM >= 160000
	return get_guc_variables(n);
#else
	*n = GetNumConfigOptions();
	return get_guc_variables();
#endif
}

/* One of the server's own settings. */
static inline struct config_generic *
qdb_find_setting(const char *name)
{
#if PG_VERSION_NUM >= 160000
	return find_option(name, false, false, ERROR);
#else
	for (int i = 0; i < GetNumConfigOptions(); i++)
		if (strcmp(get_guc_variables()[i]->name, name) == 0)
			return get_guc_variables()[i];
	elog(ERROR, "no setting \"%s\"", name);
#endif
}

/* Where its check hook stands; type is string, bool, ... */
#if PG_VERSION_NUM >= 190000
#define qdb_check_hook(setting, type)	((setting)->_##type.check_hook)
#else
#define qdb_check_hook(setting, type)	(((struct config_##type *) (setting))->check_hook)
#endif

static inline XLogRecPtr
qdb_parse_lsn(const char *text, bool *bad)
{
#if PG_VERSION_NUM >= 190000
	ErrorSaveContext context = {T_ErrorSaveContext};
	XLogRecPtr	lsn = pg_lsn_in_safe(text, (Node *) &context);

	*bad = context.error_occurred;
	return lsn;
#else
	return pg_lsn_in_internal(text, bad);
#endif
}

/* A value as SET takes it, also one that a transaction hides; NULL: the current one. */
static inline const char *
qdb_setting_text(struct config_generic *setting, const config_var_value *value)
{
	if (value == NULL)
		return GetConfigOption(setting->name, false, false);
	switch (setting->vartype)
	{
		case PGC_BOOL:
			return value->val.boolval ? "on" : "off";
		case PGC_INT:
			return psprintf("%d", value->val.intval);
		case PGC_REAL:
			return psprintf("%g", value->val.realval);
		case PGC_ENUM:
			/* It takes another struct from 19 on. */
			return config_enum_lookup_by_value((void *) setting, value->val.enumval);
		default:
			return value->val.stringval;
	}
}

#endif							/* QDB_SERVER_SETTINGS_H */
