/*-------------------------------------------------------------------------
 *
 * hba.c
 *		Combine this member's local rules with the cluster's rules in pg_hba.conf.
 *
 * A candidate is written beside the real file.  That proves that the directory
 * is writable, and lets the server's parser resolve names such as @admins.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/datadir/file.h"
#include "core/config/hba_text.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "server/hba.h"
#include "utils/guc.h"

typedef struct Validation
{
	void		(*visit) (const HbaLine *line, void *arg);
	void	   *arg;
	MemoryContext context;
	int			nrules;
	char	   *error;			/* of the first invalid line */
} Validation;

char *
qdb_rules_of_config(const char *text)
{
	StringInfoData rules;
	QdbConfigEntry entry;

	initStringInfo(&rules);
	while (qdb_next_entry(&text, &entry))
	{
		if (strcmp(entry.name, QDB_HBA_ENTRY) == 0)
			appendStringInfo(&rules, "%s\n", entry.value);
	}
	return rules.len > 0 ? rules.data : NULL;
}

static char *
read_hba(void)
{
	char	   *text = qdb_read_whole_file(HbaFileName, NULL);

	if (text == NULL)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", HbaFileName)));
	return text;
}

void
qdb_read_own_hba(char **own, char **shared)
{
	const char *text = read_hba();
	int			line;

	*own = palloc(strlen(text) + 2);
	*shared = palloc(strlen(text) + 2);
	line = qdb_split_hba(text, *own, *shared);
	if (line != 0)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIG_FILE_ERROR),
				 errmsg("line %d of \"%s\" is neither a local rule nor a host rule", line, HbaFileName),
				 errhint("A file with shared rules cannot have include directives.")));
}

/* A symbolic link stays in place, and its target is replaced. */
static char *
writable_hba_path(void)
{
	char	   *path = palloc(PATH_MAX);

	if (realpath(HbaFileName, path) == NULL || access(path, W_OK) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", HbaFileName)));
	return path;
}

/* The new file gets the permissions of pg_hba.conf. */
static void
write_beside(const char *path, const char *text)
{
	struct stat st;

	if (stat(HbaFileName, &st) != 0 || !qdb_put_file(path, text, strlen(text), true, st.st_mode & 0777))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", path)));
}

static char *
write_candidate(const char *rules)
{
	char	   *path = psprintf("%s.%d.tmp", writable_hba_path(), MyProcPid);
	char	   *own;
	char	   *shared;

	qdb_read_own_hba(&own, &shared);
	write_beside(path, psprintf("%s" QDB_HBA_MARKER "%s", own, rules));
	return path;
}

/* A rule that can never match, such as hostssl without SSL, has a message too. */
static void
validate_line(const TokenizedAuthLine *tokens, void *arg)
{
	Validation *validation = arg;
	MemoryContext old = MemoryContextSwitchTo(validation->context);
	TokenizedAuthLine copy = *tokens;
	const HbaLine *line = copy.err_msg == NULL ? parse_hba_line(&copy, DEBUG3) : NULL;

	validation->nrules++;
	if (validation->error == NULL && (line == NULL || copy.err_msg != NULL))
		validation->error = psprintf("invalid rule \"%s\": %s", copy.raw_line, copy.err_msg != NULL ? copy.err_msg : "syntax error");
	if (validation->error == NULL && validation->visit != NULL)
		validation->visit(line, validation->arg);
	MemoryContextSwitchTo(old);
}

void
qdb_validate_rules(const char *rules, void (*visit) (const HbaLine *line, void *arg), void *arg)
{
	Validation	validation = {.visit = visit,.arg = arg,.context = CurrentMemoryContext};
	const char *volatile path = write_candidate(rules);

	PG_TRY();
	{
		qdb_visit_auth_file(path, validate_line, &validation);
	}
	PG_FINALLY();
	{
		(void) unlink(path);
	}
	PG_END_TRY();
	if (validation.error != NULL)
		ereport(ERROR, (errcode(ERRCODE_CONFIG_FILE_ERROR), errmsg_internal("%s", validation.error)));
	if (validation.nrules == 0)
		ereport(ERROR, (errcode(ERRCODE_CONFIG_FILE_ERROR), errmsg("\"%s\" would have no rules", HbaFileName)));
}

void
qdb_install_rules(const char *rules)
{
	const char *path = writable_hba_path();
	const char *old = read_hba();
	const char *candidate;

	if (strstr(old, QDB_HBA_MARKER) == NULL)
		write_beside(psprintf("%s.unshared", path), old);
	candidate = write_candidate(rules);
	if (qdb_rename_synced_file(candidate, path))
		return;
	(void) unlink(candidate);
	ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not replace file \"%s\"", path)));
}
