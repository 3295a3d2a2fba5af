/*-------------------------------------------------------------------------
 *
 * install.c
 *		Write the cluster's configuration to postgresql.auto.conf and pg_hba.conf.
 *
 * The server then needs nothing else: the values apply at startup, are part of
 * backups, and stay when the member leaves.  Only the entries that have changed
 * since the last installation are written, so an operator can repair a member
 * by editing its files.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include "base/datadir/file.h"
#include "cluster/peers/peers.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "server/settings.h"
#include "storage/fd.h"
#include "utils/formatting.h"

#define INSTALLED_FILE	QDB_DIR "/config.installed"

/* The texts whose installation has begun since then.  Some of their parameters may be in the file. */
#define BEGUN_FILE		QDB_DIR "/config.begun"

/* Returns NULL, after logging it, if the file exists but cannot be read. */
static char *
read_or_empty(const char *path)
{
	char	   *text = qdb_read_whole_file(path, NULL);

	if (text == NULL && errno == ENOENT)
		return pstrdup("");
	if (text == NULL)
		ereport(LOG, (errcode_for_file_access(), errmsg("[cluster] could not read file \"%s\": %m", path)));
	return text;
}

/*
 * All members install at the same time, and answer no heartbeat meanwhile.  So the syncs are as few as possible, and
 * the others hear of this member in between.
 */
static bool
write_file(const char *path, const char *text)
{
	qdb_show_life();
	return qdb_write_file(path, text, strlen(text));
}

char *
qdb_read_installed_config(void)
{
	return read_or_empty(INSTALLED_FILE);
}

char *
qdb_installed_config(void)
{
	char	   *text = qdb_read_installed_config();

	return text != NULL ? text : pstrdup("");
}

static void
put_parameter(StringInfo file, const char *name, const char *value)
{
	appendStringInfo(file, "%s = '", name);
	for (const char *p = value; *p != '\0'; p++)
	{
		if (*p == '\'' || *p == '\\' || *p == '\n')
			appendStringInfoChar(file, *p == '\'' ? '\'' : '\\');
		appendStringInfoChar(file, *p == '\n' ? 'n' : *p);
	}
	appendStringInfoString(file, "'\n");
}

/* Does the new configuration set or remove the parameter? */
static bool
is_replaced(const char *name, const char *text, const char *installed, const char *begun)
{
	QdbConfigEntry entry;

	if (qdb_find_entry(text, name, &entry))
		return !qdb_has_entry(installed, &entry);
	return qdb_find_entry(installed, name, &entry) || qdb_find_entry(begun, name, &entry);
}

/* Sets *contents to NULL if nothing changes.  Logs a failure and returns false. */
static bool
build_auto_file(const char *text, const char *installed, const char *begun, char **contents)
{
	ConfigVariable *head = NULL;
	ConfigVariable *tail = NULL;
	QdbConfigEntry entry;
	StringInfoData file;
	bool		changed = false;

	if (!ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, LOG, &head, &tail))
		return false;
	initStringInfo(&file);
	appendStringInfoString(&file, "# ALTER SYSTEM and quantadb_alter_system() overwrite this file.\n");
	for (const ConfigVariable *item = head; item != NULL; item = item->next)
	{
		if (is_replaced(asc_tolower(item->name, strlen(item->name)), text, installed, begun))
			changed = true;
		else
			put_parameter(&file, item->name, item->value);
	}
	while (qdb_next_entry(&text, &entry))
	{
		if (!qdb_is_parameter_entry(&entry) || qdb_has_entry(installed, &entry))
			continue;
		put_parameter(&file, entry.name, entry.value);
		changed = true;
	}
	*contents = changed ? file.data : NULL;
	return true;
}

bool
qdb_preview_auto_file(const char *text, char **contents)
{
	const char *installed = qdb_read_installed_config();
	const char *begun = read_or_empty(BEGUN_FILE);

	return installed != NULL && begun != NULL && build_auto_file(text, installed, begun, contents);
}

/* The caller holds AutoFileLock.  Logs a failure and returns false. */
static bool
rewrite_auto_file(const char *text, const char *installed, const char *begun)
{
	char	   *contents;

	if (!build_auto_file(text, installed, begun, &contents))
		return false;
	return contents == NULL || write_file(PG_AUTOCONF_FILENAME, contents);
}

static void
install_rules(const char *text, const char *installed)
{
	QdbConfigEntry entry;

	if (!qdb_find_entry(text, QDB_HBA_ENTRY, &entry) || qdb_has_entry(installed, &entry))
		return;
	qdb_show_life();
	qdb_install_rules(qdb_rules_of_config(text));
}

static char *
write_server_files(const char *text)
{
	const char *installed = qdb_read_installed_config();
	char	   *begun = read_or_empty(BEGUN_FILE);
	char	   *why;
	bool		written;

	if (installed == NULL || begun == NULL)
		return psprintf("could not read file \"%s\"", installed == NULL ? INSTALLED_FILE : BEGUN_FILE);
	why = qdb_why_config_fails(text, installed);
	if (why != NULL)
		return why;
	if (strstr(begun, text) == NULL)
	{
		begun = psprintf("%s%s", begun, text);
		if (!write_file(BEGUN_FILE, begun))
			return pstrdup("could not write file \"" BEGUN_FILE "\"");
	}
	if (!LWLockConditionalAcquire(AutoFileLock, LW_EXCLUSIVE))
		return pstrdup("ALTER SYSTEM is running");
	written = rewrite_auto_file(text, installed, begun);
	LWLockRelease(AutoFileLock);
	if (!written)
		return pstrdup("could not rewrite file \"" PG_AUTOCONF_FILENAME "\"");
	return qdb_catch_error(install_rules, text, installed);
}

/* A witness only keeps the text for the other members. */
char *
qdb_install_config(const char *text)
{
	return qdb_is_witness() ? NULL : write_server_files(text);
}

char *
qdb_mark_config_installed(const char *text)
{
	const char *begun = read_or_empty(BEGUN_FILE);

	if (((begun != NULL && strcmp(begun, text) == 0) || write_file(BEGUN_FILE, text)) &&
		qdb_rename_synced_file(BEGUN_FILE, INSTALLED_FILE))
		return NULL;
	return pstrdup("could not write file \"" INSTALLED_FILE "\"");
}
