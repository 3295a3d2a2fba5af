/*-------------------------------------------------------------------------
 *
 * config_startup.c
 *		Refuse a change with which this member could not start.
 *
 * PostgreSQL checks some conditions only at startup, so ALTER SYSTEM and a
 * reload accept values that violate them.  On all members at once, such a value
 * is dangerous: the WAL sizes are checked in a crash restart too, and so the
 * next switchover would stop the old primary.
 *
 *-------------------------------------------------------------------------
 */
#include "base/cluster_config.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "access/xlog.h"
#include "server/settings.h"
#include "utils/builtins.h"

/* Our three workers, the logical replication launcher, and one to start the router or a rewind. */
#define MIN_WORKERS		5

typedef struct Files
{
	ConfigVariable *own;		/* postgresql.conf and what it includes */
	ConfigVariable *automatic;	/* postgresql.auto.conf */
	const char *installed;
	const char *proposal;		/* NULL for the files as they are */
} Files;

static const char *
last_value(const ConfigVariable *item, const char *name, const char *value)
{
	for (; item != NULL; item = item->next)
	{
		if (item->name != NULL && pg_strcasecmp(item->name, name) == 0)
			value = item->value;
	}
	return value;
}

/* The value at the next start, or NULL if this version has no such parameter. */
static const char *
value_of(const Files *files, const char *name)
{
	struct config_generic *setting = qdb_look_up_setting(name);
	QdbConfigEntry entry;
	const char *value;

	if (setting == NULL)
		return NULL;
	if (setting->source == PGC_S_ARGV)
		return pstrdup(qdb_setting_text(setting, NULL));
	value = last_value(files->own, name, qdb_default_text(setting, true));
	if (files->proposal != NULL && qdb_find_entry(files->proposal, name, &entry))
	{
		if (!qdb_has_entry(files->installed, &entry))
			return pstrdup(entry.value);
	}
	else if (files->proposal != NULL && qdb_find_entry(files->installed, name, &entry))
		return value;
	return last_value(files->automatic, name, value);
}

/* In the parameter's base unit.  0 if the parameter does not exist or the value is invalid. */
static int
number_of(const Files *files, const char *name)
{
	const char *value = value_of(files, name);
	int			number;

	return value != NULL && parse_int(value, &number, qdb_find_setting(name)->flags, NULL) ? number : 0;
}

static char *
check_wal_size(const Files *files, const char *name)
{
	int			least = 2 * (wal_segment_size / (1024 * 1024));
	int			size = number_of(files, name);

	return size >= least ? NULL : psprintf("\"%s\" would be %d MB, but must be at least %d MB, which is two WAL segments", name, size, least);
}

static char *
check_connections(const Files *files, const char *name)
{
	int			limit = number_of(files, name);
	int			reserved = number_of(files, "superuser_reserved_connections") + number_of(files, "reserved_connections");

	return limit > reserved ? NULL : psprintf("\"%s\" would be %d, but must be greater than the %d reserved connections", name, limit, reserved);
}

static char *
check_workers(const Files *files, const char *name)
{
	int			workers = number_of(files, name);

	return workers >= MIN_WORKERS ? NULL : psprintf("\"%s\" would be %d, but a member needs at least %d", name, workers, MIN_WORKERS);
}

static char *
check_ciphers(const Files *files, const char *name)
{
	const char *ciphers = value_of(files, name);
	SSL_CTX    *context;
	bool		on;
	bool		usable;

	if (!parse_bool(value_of(files, "ssl"), &on) || !on)
		return NULL;
	context = SSL_CTX_new(TLS_method());
	usable = context != NULL && SSL_CTX_set_cipher_list(context, ciphers) == 1;
	SSL_CTX_free(context);
	ERR_clear_error();
	if (context == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("could not create SSL context")));
	return usable ? NULL : psprintf("\"%s\" would be \"%s\", which selects no cipher", name, ciphers);
}

static const struct
{
	const char *name;
	char	   *(*check) (const Files *files, const char *name);
}			conditions[] = {
	{"min_wal_size", check_wal_size},
	{"max_wal_size", check_wal_size},
	{"max_connections", check_connections},
	{"max_worker_processes", check_workers},
	{"ssl_ciphers", check_ciphers}
};

void
qdb_validate_startup(const char *proposal, const char *installed)
{
	Files		before = {.installed = installed};
	Files		after;
	ConfigVariable *own_tail = NULL;
	ConfigVariable *automatic_tail = NULL;

	/* A syntax error is reported after the reload.  The other lines still count. */
	(void) ParseConfigFile(ConfigFileName, true, NULL, 0, 0, DEBUG1, &before.own, &own_tail);
	(void) ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, DEBUG1, &before.automatic, &automatic_tail);
	after = before;
	after.proposal = proposal;
	for (int i = 0; i < lengthof(conditions); i++)
	{
		const char *why = conditions[i].check(&after, conditions[i].name);
		const char *already = why != NULL ? conditions[i].check(&before, conditions[i].name) : NULL;

		/* A mistake that is in the files already must not block other changes. */
		if (why != NULL && (already == NULL || strcmp(why, already) != 0))
			ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("the server could not start: %s", why)));
	}
}
