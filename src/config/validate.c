/*-------------------------------------------------------------------------
 *
 * validate.c
 *		Decide whether this server can use a change of the cluster's configuration.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include <unistd.h>

#include "access/xlog.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "server/settings.h"
#include "utils/varlena.h"

/*
 * These identify a member or decide how it is reached.  One wrong value on all
 * members could leave no way to connect and take it back.
 */
static const char per_member[] =
"config_file data_directory db_user_namespace dynamic_library_path external_pid_file hba_file ident_file "
"listen_addresses port ssl ssl_ca_file ssl_cert_file ssl_crl_* ssl_key_file unix_socket_* "
"quantadb.adopted quantadb.advertise_host quantadb.debug_* quantadb.http_port quantadb.join_as "
"quantadb.key_passphrase_command quantadb.listen_addresses quantadb.node_name quantadb.peers quantadb.priority "
"quantadb.raft_port quantadb.region quantadb.replication_port quantadb.router_port quantadb.secret_file "
"quantadb.stop_if_blank quantadb.tls_* quantadb.upstream quantadb.voters";

/* The coordinator may hold a lock during a switchover, so the holdoff count has to survive. */
char *
qdb_catch_error(void (*function) (const char *a, const char *b), const char *a, const char *b)
{
	MemoryContext context = CurrentMemoryContext;
	uint32		holdoff = InterruptHoldoffCount;
	char	   *volatile message = NULL;

	PG_TRY();
	{
		function(a, b);
	}
	PG_CATCH();
	{
		const ErrorData *error;

		InterruptHoldoffCount = holdoff;
		error = qdb_take_error(context);
		message = error->detail != NULL ? psprintf("%s (%s)", error->message, error->detail) : error->message;
	}
	PG_END_TRY();
	return message;
}

void
qdb_require_shareable(const char *name)
{
	if (qdb_is_owned_setting(name))
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("cannot change \"%s\" on a cluster member", name),
				 errdetail("QuantaDB manages the parameters that replication and failover depend on.")));
	if (qdb_config_lists("quantadb.role_change_command", name))
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("parameter \"%s\" cannot be changed for the whole cluster", name),
				 errdetail("It names a program on the machine of one member."),
				 errhint("Change it on each member, one at a time.")));
	if (qdb_config_lists(per_member, name))
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("parameter \"%s\" cannot be changed for the whole cluster", name),
				 errdetail("It identifies a member or controls how the member is reached."),
				 errhint("Change it on each member, one at a time.")));
}

static bool
is_library_file(const char *path)
{
	if (strncmp(path, "$libdir/", 8) == 0)
		path = psprintf("%s/%s", pkglib_path, path + 8);
	return access(path, R_OK) == 0 || access(psprintf("%s%s", path, DLSUFFIX), R_OK) == 0;
}

/* Follows the server's search, but loads nothing. */
static bool
library_exists(const char *name)
{
	char	   *save = NULL;

	if (strchr(name, '/') != NULL)
		return is_library_file(name);
	for (const char *dir = strtok_r(pstrdup(Dynamic_library_path), ":", &save); dir != NULL; dir = strtok_r(NULL, ":", &save))
	{
		if (is_library_file(psprintf("%s/%s", dir, name)))
			return true;
	}
	return false;
}

/* A missing library would fail every login, or the next start. */
static void
validate_libraries(const char *name, const char *value)
{
	List	   *libraries;
	bool		has_ours = false;

	if (!SplitDirectoriesString(pstrdup(value), ',', &libraries))
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("invalid list syntax in parameter \"%s\"", name)));
	for (int i = 0; i < list_length(libraries); i++)
	{
		const char *library = list_nth(libraries, i);
		const char *base = strrchr(library, '/') != NULL ? strrchr(library, '/') + 1 : library;

		if (base == library && strcmp(name, "local_preload_libraries") == 0)
			library = psprintf("$libdir/plugins/%s", library);
		else if (strcmp(name, "local_preload_libraries") == 0 && strcmp(library, psprintf("$libdir/plugins/%s", base)) != 0)
			ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("library \"%s\" is not in \"$libdir/plugins\"", library)));
		if (!library_exists(library))
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_FILE),
					 errmsg("library \"%s\" is not installed", library),
					 errhint("Install it on every member first.")));
		if (i > 0 && strcmp(name, "shared_preload_libraries") == 0 && qdb_config_lists("citus citus" DLSUFFIX, base))
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("a server cannot start unless citus is first in \"shared_preload_libraries\"")));
		has_ours |= strcmp(base, "quantadb") == 0 || strcmp(base, "quantadb" DLSUFFIX) == 0;
	}
	if (!has_ours && strcmp(name, "shared_preload_libraries") == 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("\"shared_preload_libraries\" must include quantadb on a cluster member")));
}

static void
validate_value(const char *name, const char *value)
{
	int			number;

	(void) set_config_option(name, value, PGC_POSTMASTER, PGC_S_FILE, GUC_ACTION_SET, false, ERROR, false);
	if (qdb_config_lists("local_preload_libraries session_preload_libraries shared_preload_libraries", name))
		validate_libraries(name, value);
	if ((strcmp(name, "wal_level") == 0 && pg_strcasecmp(value, "minimal") == 0) ||
		(strcmp(name, "max_wal_senders") == 0 && parse_int(value, &number, 0, NULL) && number == 0))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("a cluster member cannot start with \"%s\" set to \"%s\"", name, value)));
}

/* SET takes a list of quoted strings, but in a file the quotes would become part of the names. */
static void
refuse_quoted_elements(const char *name, const char *value)
{
	List	   *elements;
	bool		quoted = value[strspn(value, " \t")] == '\'';

	if (strchr(value, '"') == NULL && SplitDirectoriesString(pstrdup(value), ',', &elements))
	{
		for (int i = 0; i < list_length(elements); i++)
			quoted |= *(const char *) list_nth(elements, i) == '\'';
	}
	if (quoted)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the single quotes would become part of the elements of \"%s\"", name),
				 errhint("Separate the elements by commas, and use double quotes for those that need quoting.")));
}

void
qdb_validate_parameter(const char *name, const char *value)
{
	const struct config_generic *setting = qdb_look_up_setting(name);
	const char *allowed = GetConfigOption("allow_alter_system", true, false);

	if (qdb_config_lists("quantadb.sleep_* quantadb.wake_command", name) && setting != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("parameter \"%s\" must be set on the router member", name),
				 errdetail("Only a router member reads it, and shared parameters apply only to members with data."),
				 errhint("Set it in the configuration of the router member's host, and reload there.")));

	/* A qualified name can belong to a library that is not loaded yet. */
	if ((setting == NULL || (setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0) &&
		(strchr(name, '.') == NULL || qdb_config_lists("quantadb.*", name)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("unrecognized configuration parameter \"%s\"", name),
				 errhint("The settings in the view quantadb_settings are changed with quantadb_set().")));
	if (setting != NULL && (setting->context == PGC_INTERNAL || (setting->flags & (GUC_DISALLOW_IN_FILE | GUC_DISALLOW_IN_AUTO_FILE)) != 0))
		ereport(ERROR, (errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM), errmsg("parameter \"%s\" cannot be changed", name)));
	if (setting != NULL && setting->source == PGC_S_ARGV)
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("parameter \"%s\" is set on the server's command line", name),
				 errhint("The command line overrides the configuration files. Remove the parameter from it first.")));
	if (allowed != NULL && strcmp(allowed, "off") == 0)
		ereport(ERROR, (errcode(ERRCODE_FEATURE_NOT_SUPPORTED), errmsg("\"allow_alter_system\" is off")));
	if (setting != NULL && (setting->flags & GUC_LIST_INPUT) != 0)
		refuse_quoted_elements(name, value);
	validate_value(name, value);
}

static void
validate_shared_rules(const char *text, const char *unused)
{
	qdb_validate_rules(qdb_rules_of_config(text), NULL, NULL);
}

char *
qdb_why_config_fails(const char *text, const char *installed)
{
	uint64		version = qdb_version_of_config(text).number;
	const char *cursor = text;
	QdbConfigEntry entry;
	char	   *why = NULL;

	while (why == NULL && qdb_next_entry(&cursor, &entry))
	{
		if (qdb_is_parameter_entry(&entry) && (installed == NULL ? entry.version == version : !qdb_has_entry(installed, &entry)))
			why = qdb_catch_error(installed == NULL ? qdb_validate_parameter : validate_value, entry.name, entry.value);
	}
	if (why == NULL && qdb_find_entry(text, QDB_HBA_ENTRY, &entry) &&
		(installed == NULL ? entry.version == version : !qdb_has_entry(installed, &entry)))
		why = qdb_catch_error(validate_shared_rules, text, NULL);
	return why;
}
