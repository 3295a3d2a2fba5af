/*-------------------------------------------------------------------------
 *
 * archive.c
 *		An archive module that wraps the user's archive library or command.
 *
 * Since PostgreSQL 16, modules return their callbacks and receive a state
 * argument, and the server rejects archive_command if archive_library is set
 * too.  We therefore point archive_command at another variable, which reloads
 * and SHOW use.  The server's own variable is empty except while its shell
 * module runs.
 *
 * Process: archiver, except qdb_install_archiver (postmaster).
 *
 *-------------------------------------------------------------------------
 */
#include "server/archive.h"

#include "access/xlog.h"
#include "fmgr.h"
#include "server/settings.h"
#include "utils/memutils.h"
#if PG_VERSION_NUM >= 160000
#include "archive/archive_module.h"
#include "archive/shell_archive.h"
#else
#include "postmaster/pgarch.h"

extern PGDLLEXPORT void _PG_archive_module_init(ArchiveModuleCallbacks *cb);
#endif

#define LIBRARY			"quantadb"

static const QdbArchiver *ours = NULL;
static const char *next_library = "";	/* the user's archive_library */
static ArchiveModuleCallbacks next;

static ArchiveModuleInit
find_next(void)
{
	ArchiveModuleInit init = shell_archive_init;

	if (ours == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIG_FILE_ERROR),
				 errmsg("\"archive_library\" cannot be \"%s\" on a server that is not a cluster member", LIBRARY),
				 errhint("Remove the setting from the configuration. Cluster members set it automatically.")));
	if (*next_library != '\0')
		init = (ArchiveModuleInit) load_external_function(next_library, "_PG_archive_module_init", false, NULL);
	if (init == NULL)
		ereport(ERROR, (errmsg("archive modules have to define the symbol %s", "_PG_archive_module_init")));
	return init;
}

static void
check_next(void)
{
	if (next.archive_file_cb == NULL)
		ereport(ERROR, (errmsg("archive modules must register an archive callback")));
}

#if PG_VERSION_NUM >= 160000

static ArchiveModuleState next_state;
static char *next_command = NULL;	/* NULL if the user has a library */

static const char *
show_command(void)
{
	return next_command;
}

/*
 * Do this even if no command is set: one added by a reload would conflict with
 * our library.
 */
static void
take_command(void)
{
	if (*next_library != '\0' || next_command != NULL)
		return;
	next_command = XLogArchiveCommand;
	qdb_move_string_setting(qdb_find_setting("archive_command"), &next_command, show_command);
	XLogArchiveCommand = "";
}

bool
qdb_next_archive(const char *name, const char *path)
{
	char	   *shown = XLogArchiveCommand;
	bool		done = false;

	if (next_command == NULL)
		return next.archive_file_cb(&next_state, name, path);
	PG_TRY();
	{
		XLogArchiveCommand = next_command;
		done = next.archive_file_cb(&next_state, name, path);
	}
	PG_FINALLY();
	{
		XLogArchiveCommand = shown;
	}
	PG_END_TRY();
	return done;
}

static void
module_startup(ArchiveModuleState * state)
{
	if (next.startup_cb != NULL)
		next.startup_cb(&next_state);
	ours->start();
}

static bool
module_configured(ArchiveModuleState * state)
{
	if (next_command == NULL)
		return next.check_configured_cb == NULL || next.check_configured_cb(&next_state);
	return *next_command != '\0';
}

static bool
module_archive(ArchiveModuleState * state, const char *name, const char *path)
{
	return ours->archive(name, path);
}

static void
module_shutdown(ArchiveModuleState * state)
{
	if (next.shutdown_cb != NULL)
		next.shutdown_cb(&next_state);
}

const ArchiveModuleCallbacks *
_PG_archive_module_init(void)
{
	static const ArchiveModuleCallbacks callbacks = {
		.startup_cb = module_startup,
		.check_configured_cb = module_configured,
		.archive_file_cb = module_archive,
		.shutdown_cb = module_shutdown,
	};

	next = *find_next() ();
	check_next();
	return &callbacks;
}

#else

static void
take_command(void)
{
}

bool
qdb_next_archive(const char *name, const char *path)
{
	return next.archive_file_cb(name, path);
}

static bool
module_configured(void)
{
	return next.check_configured_cb == NULL || next.check_configured_cb();
}

static void
module_shutdown(void)
{
	if (next.shutdown_cb != NULL)
		next.shutdown_cb();
}

void
_PG_archive_module_init(ArchiveModuleCallbacks *cb)
{
	find_next() (&next);
	check_next();
	ours->start();
	cb->check_configured_cb = module_configured;
	cb->archive_file_cb = ours->archive;
	cb->shutdown_cb = module_shutdown;
}

#endif

const char *
qdb_wrapped_archive_library(void)
{
	return next_library;
}

bool
qdb_archive_is_configured(void)
{
	return XLogArchivingActive() && (*next_library != '\0' || *GetConfigOption("archive_command", false, false) != '\0');
}

void
qdb_install_archiver(const QdbArchiver *archiver)
{
	ours = archiver;
	if (strcmp(XLogArchiveLibrary, LIBRARY) == 0)
		return;
	/* Cannot use palloc: the archiver deletes the postmaster's contexts. */
	next_library = strdup(XLogArchiveLibrary);
	if (next_library == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	take_command();
	SetConfigOption("archive_library", LIBRARY, PGC_POSTMASTER, PGC_S_OVERRIDE);
}
