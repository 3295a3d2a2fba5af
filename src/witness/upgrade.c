/*-------------------------------------------------------------------------
 *
 * upgrade.c
 *		Move the guest to the major version that the cluster has decided on.
 *
 * "quantadb upgrade" prepares an empty server of the new version.  After the
 * decision, its files replace the guest's, including all WAL.  The identity, the
 * promise and the Raft log stay, so the witness is still the same member.  The
 * host keeps its own version.
 *
 * The old WAL is not needed, because every data node has all of it (I22).  The
 * empty server is on timeline 1, which belongs to no epoch after an upgrade.  So
 * it loses every election, and is cloned when there is a primary.
 *
 * Process: quantadb guest, in the guest; keeper.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "witness/witness.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "common/string.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "core/wal/plan.h"
#include "core/upgrade/upgrade_files.h"
#include "server/server.h"

#define DECIDED		QDB_GUEST_DATA "/" QDB_WITNESS_DECIDED

/* Returns NULL if the file does not exist. */
static char *
read_line(const char *path)
{
	FILE	   *file = AllocateFile(path, "r");
	char	   *line;

	if (file == NULL && errno == ENOENT)
		return NULL;
	if (file == NULL || (line = pg_get_line(file, NULL)) == NULL)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[witness] could not read file \"%s\": %m", path)));
	FreeFile(file);
	(void) pg_strip_crlf(line);
	return line;
}

static uint32
read_major(const char *path)
{
	char	   *line = read_line(path);
	uint32		major = line != NULL ? strtoul(line, NULL, 10) : 0;

	if (line != NULL)
		pfree(line);
	return major;
}

void
qdb_guest_follow_upgrade(void)
{
	uint32		major;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	major = qdb_shared->state.upgrade.major;
	LWLockRelease(qdb_shared->state_lock);

	/* I22: only after the decision, and never the WAL of the new version. */
	if (major <= qdb_server_version() / 10000 || major != read_major(QDB_WITNESS_PREPARED "/PG_VERSION"))
		return;
	if (rename(QDB_WITNESS_PREPARED, QDB_WITNESS_DECIDED) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[witness] could not rename directory \"%s\": %m", QDB_WITNESS_PREPARED)));
	ereport(LOG, (errmsg("[witness] the cluster was upgraded, restarting the witness with PostgreSQL %u", major)));
	(void) kill(PostmasterPid, SIGINT);
}

bool
qdb_guest_switch_is_due(void)
{
	return qdb_file_exists(DECIDED);
}

static void
remove_old(const char *name)
{
	char	   *path = psprintf(QDB_GUEST_DATA "/%s", name);
	struct stat status;

	if (lstat(path, &status) != 0 ? errno != ENOENT : S_ISDIR(status.st_mode) ? !rmtree(path, true) : unlink(path) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[witness] could not remove \"%s\": %m", path)));
}

static List *
list_new_files(void)
{
	QdbListing	dir = {DECIDED};
	List	   *names = NIL;

	while (qdb_next_name(&dir))
	{
		if (dir.name[0] != '.')
			names = lappend(names, pstrdup(dir.name));
	}
	return names;
}

/* No guest starts before this has finished, and each step can be repeated. */
void
qdb_switch_guest(void)
{
	ListCell   *cell;

	if (!qdb_guest_switch_is_due())
		return;
	fsync_fname(QDB_GUEST_DATA "/" QDB_UPGRADE_DIR, true);

	/* A clone of the old version may have been staged or just applied. */
	remove_old(QDB_STAGE_DIR);
	remove_old(BACKUP_LABEL_FILE);
	fsync_fname(QDB_GUEST_DATA "/" QDB_DIR, true);

	foreach(cell, list_new_files())
	{
		const char *name = lfirst(cell);
		char	   *from = psprintf(DECIDED "/%s", name);

		remove_old(name);
		if (rename(from, psprintf(QDB_GUEST_DATA "/%s", name)) != 0)
			ereport(ERROR, (errcode_for_file_access(), errmsg("[witness] could not rename \"%s\": %m", from)));
	}
	fsync_fname(QDB_GUEST_DATA, true);
	remove_old(QDB_WITNESS_DECIDED);
	fsync_fname(QDB_GUEST_DATA "/" QDB_UPGRADE_DIR, true);
}

char *
qdb_guest_bindir(void)
{
	uint32		major = read_major(QDB_GUEST_DATA "/PG_VERSION");

	if (major == qdb_server_version() / 10000)
		return NULL;
	return read_line(psprintf(QDB_GUEST_DATA "/" QDB_WITNESS_BINDIR "%u", major));
}
