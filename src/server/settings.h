/*-------------------------------------------------------------------------
 *
 * settings.h
 *		Version compatibility for configuration parameters and their hooks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SETTINGS_H
#define QDB_SERVER_SETTINGS_H

#include "server/server.h"

#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/guc_tables.h"
#include "utils/pg_lsn.h"
#if PG_VERSION_NUM >= 160000
#include "utils/conffiles.h"
#endif
#if PG_VERSION_NUM >= 190000
#include "nodes/miscnodes.h"
#endif

/*
 * An entry in a table of parameters.  Setting one that the server does not
 * have is an error.
 */
typedef struct QdbServerSetting
{
	const char *name;
	const char *value;
	int			since;			/* first major version that has it, or 0 */
	int			until;			/* last major version that has it, or 0 */
} QdbServerSetting;

static inline bool
qdb_server_has(const QdbServerSetting *setting)
{
	int			major = PG_VERSION_NUM / 10000;

	return major >= setting->since && (setting->until == 0 || major <= setting->until);
}

/* Allocate the "extra" data of a check hook, which the server frees. */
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

/* All current parameters, including placeholders. */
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

/* NULL if there is no such setting. */
static inline struct config_generic *
qdb_look_up_setting(const char *name)
{
#if PG_VERSION_NUM >= 160000
	return find_option(name, false, true, ERROR);
#else
	for (int i = 0; i < GetNumConfigOptions(); i++)
		if (pg_strcasecmp(get_guc_variables()[i]->name, name) == 0)
			return get_guc_variables()[i];
	return NULL;
#endif
}

/* Find a built-in parameter; raises an error if it does not exist. */
static inline struct config_generic *
qdb_find_setting(const char *name)
{
	struct config_generic *setting = qdb_look_up_setting(name);

	if (setting == NULL)
		elog(ERROR, "unrecognized configuration parameter \"%s\"", name);
	return setting;
}

/* Access a type-specific field.  "type" is string, bool, etc. */
#if PG_VERSION_NUM >= 190000
#define qdb_check_hook(setting, type)	((setting)->_##type.check_hook)
#define qdb_current_value(setting, type)	(*(setting)->_##type.variable)
#define qdb_default_value(setting, type, boot) \
	((boot) ? (setting)->_##type.boot_val : (setting)->_##type.reset_val)
#else
#define qdb_check_hook(setting, type)	(((struct config_##type *) (setting))->check_hook)
#define qdb_current_value(setting, type)	(*((struct config_##type *) (setting))->variable)
#define qdb_default_value(setting, type, boot) \
	((boot) ? ((struct config_##type *) (setting))->boot_val : ((struct config_##type *) (setting))->reset_val)
#endif

/*
 * Make the parameter store its value in another variable, which the caller has
 * initialized with the current value.
 */
static inline void
qdb_move_string_setting(struct config_generic *setting, char **variable, GucShowHook show)
{
#if PG_VERSION_NUM >= 190000
	struct config_string *string = &setting->_string;
#else
	struct config_string *string = (struct config_string *) setting;
#endif

	string->variable = variable;
	string->show_hook = show;
}

static inline void
qdb_move_int_setting(struct config_generic *setting, int *variable)
{
#if PG_VERSION_NUM >= 190000
	setting->_int.variable = variable;
#else
	((struct config_int *) setting)->variable = variable;
#endif
}

/* Change the value that an integer parameter gets when its line is removed from the files. */
static inline void
qdb_set_int_default(struct config_generic *setting, int value)
{
#if PG_VERSION_NUM >= 190000
	setting->_int.boot_val = value;
#else
	((struct config_int *) setting)->boot_val = value;
#endif
}

/* Reset a placeholder parameter to its state before any value was assigned. */
static inline void
qdb_clear_placeholder(struct config_generic *setting)
{
#if PG_VERSION_NUM >= 190000
	struct config_string *string = &setting->_string;
#else
	struct config_string *string = (struct config_string *) setting;
#endif

	string->reset_val = NULL;
	if (setting->source < PGC_S_INTERACTIVE)
		*string->variable = NULL;
}

/* The value of log_min_messages that applies to this process. */
#if PG_VERSION_NUM >= 190000
#define qdb_log_level	log_min_messages[MyBackendType]
#else
#define qdb_log_level	log_min_messages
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

/* PostgreSQL shows only six digits, which may not be the same number. */
static inline const char *
qdb_real_text(double value)
{
	const char *text = psprintf("%g", value);

	return strtod(text, NULL) == value ? text : psprintf("%.17g", value);
}

/*
 * Format a value as input for SET.  It can be a value on the transaction's
 * stack, or NULL for the current value.
 */
static inline const char *
qdb_setting_text(struct config_generic *setting, const config_var_value *value)
{
	if (value == NULL && setting->vartype == PGC_REAL)
		return qdb_real_text(qdb_current_value(setting, real));
	if (value == NULL)
		return GetConfigOption(setting->name, false, false);
	switch (setting->vartype)
	{
		case PGC_BOOL:
			return value->val.boolval ? "on" : "off";
		case PGC_INT:
			return psprintf("%d", value->val.intval);
		case PGC_REAL:
			return qdb_real_text(value->val.realval);
		case PGC_ENUM:
			/* The argument has a different struct type since 19. */
			return config_enum_lookup_by_value((void *) setting, value->val.enumval);
		default:
			return value->val.stringval;
	}
}

/*
 * Return the reset value, or the built-in default if "boot" is true.  The
 * result can be NULL.  Requires no privileges.
 */
static inline const char *
qdb_default_text(struct config_generic *setting, bool boot)
{
	config_var_value value = {0};

	switch (setting->vartype)
	{
		case PGC_BOOL:
			value.val.boolval = qdb_default_value(setting, bool, boot);
			break;
		case PGC_INT:
			value.val.intval = qdb_default_value(setting, int, boot);
			break;
		case PGC_REAL:
			value.val.realval = qdb_default_value(setting, real, boot);
			break;
		case PGC_ENUM:
			value.val.enumval = qdb_default_value(setting, enum, boot);
			break;
		case PGC_STRING:
			return qdb_default_value(setting, string, boot);
	}
	return qdb_setting_text(setting, &value);
}

#endif							/* QDB_SERVER_SETTINGS_H */
