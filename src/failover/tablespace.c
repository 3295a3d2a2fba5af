/*-------------------------------------------------------------------------
 *
 * tablespace.c
 *		Choose the location of a tablespace on this member.
 *
 * PostgreSQL shuts a standby down if it replays CREATE TABLESPACE and the
 * directory does not exist.  In a cluster, a single statement could stop all
 * replicas, and with them the quorum.  A member therefore creates the
 * directory, or places the tablespace elsewhere and logs that.  It also avoids a
 * location that is less protected than its data directory.  Members that
 * share a machine each get their own directory, because PostgreSQL would let
 * them write to the same files.  The same holds for a backup that is restored
 * beside its original.
 *
 * Process: startup (redo), resync (when planning a rewind), postmaster (before recovery).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "commands/tablespace.h"
#include "common/file_perm.h"
#include "common/relpath.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/datadir/nested_tablespace.h"
#include "base/datadir/seed.h"
#include "base/datadir/tablespaces.h"
#include "base/datadir/unmounted.h"
#include "base/settings/limit_change.h"
#include "failover/failover.h"
#include "failover/halt.h"
#include "failover/own_wal.h"
#include "server/hooks.h"

static const RmgrData *next_rmgr;

/* Create the directory if necessary, and check that it is writable. */
static bool
is_usable(const char *path)
{
	char		copy[MAXPGPATH];

	strlcpy(copy, path, sizeof(copy));
	if (pg_mkdir_p(copy, pg_dir_create_mode) != 0 && errno != EEXIST)
		return false;
	return access(path, R_OK | W_OK | X_OK) == 0;
}

bool
qdb_is_empty_directory(const char *path)
{
	QdbListing	dir = {path, QDB_RETURN_FAILURE,.may_be_absent = true};
	bool		empty = !qdb_next_name(&dir);

	return qdb_end_listing(&dir) && empty;
}

void
qdb_own_tablespace_dir(const char *location, uint64 member, char *path)
{
	snprintf(path, MAXPGPATH, "%s/quantadb-" UINT64_FORMAT "-%llx", location, member,
			 (unsigned long long) qdb_unix_us());
}

void
qdb_place_tablespace(Oid oid, const char *location, char *chosen)
{
	bool		is_restore = qdb_restore_tablespaces[0] != '\0';
	bool		is_nested = !is_restore && qdb_is_in_server_directory(location);
	const char *exposed = is_restore || is_nested ? NULL : qdb_why_location_is_exposed(location);
	bool		usable = !is_nested && exposed == NULL && is_usable(location);

	if (is_nested)
	{
		qdb_own_tablespace_dir(psprintf("%s/" QDB_TABLESPACES_DIR, DataDir), qdb_shared->identity.member, chosen);
		if (is_usable(chosen))
		{
			ereport(LOG,
					(errmsg("[failover] placing tablespace %u in \"%s\"", oid, chosen),
					 errdetail("Directory \"%s\" is in a directory that a clone replaces.", location)));
			return;
		}
	}
	strlcpy(chosen, location, MAXPGPATH);
	if (usable && qdb_is_empty_directory(location))
		return;
	if (usable)
	{
		qdb_own_tablespace_dir(location, qdb_shared->identity.member, chosen);
		if (is_usable(chosen))
		{
			ereport(LOG,
					(errmsg("[failover] placing tablespace %u in \"%s\"", oid, chosen),
					 errdetail("Directory \"%s\" is not empty on this machine.", location)));
			return;
		}
	}
	/* A restored directory may be moved, which would break a link into it. */
	if (is_restore)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not use directory \"%s\" for tablespace %u: %m", chosen, oid),
				 errhint("Create the directory, or set PGBACKREST_TABLESPACE_MAP_ALL to a directory for all tablespaces.")));
	snprintf(chosen, MAXPGPATH, "%s/%s/%u", DataDir, QDB_TABLESPACES_DIR, oid);
	ereport(WARNING,
			(exposed != NULL ? errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE) : errcode_for_file_access(),
			 exposed != NULL ?
			 errmsg("[failover] placing tablespace %u in the data directory: directory \"%s\" %s", oid, location, exposed) :
			 errmsg("[failover] placing tablespace %u in the data directory: could not use directory \"%s\": %m", oid, location),
			 errdetail("This node stores the files of the tablespace in \"%s\" instead. pgBackRest cannot back up such a node.", chosen),
			 errhint("Create the directory on the right volume, and make the PostgreSQL system user its owner. Then stop this server, move the files there, and point the symbolic link \"pg_tblspc/%u\" to the directory.", oid)));
	if (!is_usable(chosen))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create directory \"%s\": %m", chosen)));
}

/* Must be idempotent, because the record is replayed again after a crash. */
static void
create_tablespace(Oid oid, const char *location)
{
	char		link[MAXPGPATH];
	char		version[MAXPGPATH];
	char		chosen[MAXPGPATH];

	snprintf(link, sizeof(link), "pg_tblspc/%u", oid);
	snprintf(version, sizeof(version), "%s/%s", link, TABLESPACE_VERSION_DIRECTORY);

	/*
	 * Remove a dangling link; its directory is recreated or replaced below.
	 */
	if (qdb_name_exists(link) && !qdb_file_exists(link) && unlink(link) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not remove symbolic link \"%s\": %m", link)));
	if (!qdb_name_exists(link))
	{
		char		mapped[MAXPGPATH];

		snprintf(mapped, sizeof(mapped), "%s/%u", qdb_restore_tablespaces, oid);
		qdb_place_tablespace(oid, is_absolute_path(qdb_restore_tablespaces) ? mapped : location, chosen);
		if (symlink(chosen, link) != 0)
			ereport(ERROR, (errcode_for_file_access(), errmsg("could not create symbolic link \"%s\": %m", link)));
	}
	if (pg_mkdir_p(version, pg_dir_create_mode) != 0 && errno != EEXIST)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create directory \"%s\": %m", version)));
}

static void
redo_tablespace(XLogReaderState *record)
{
	const xl_tblspc_create_rec *create = (const xl_tblspc_create_rec *) XLogRecGetData(record);

	/*
	 * An empty location means an in-place tablespace
	 * (allow_in_place_tablespaces).
	 */
	if ((qdb_shared->member || qdb_restore_tablespaces[0] != '\0' || qdb_is_seed()) &&
		(XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_TBLSPC_CREATE && create->ts_path[0] != '\0')
		create_tablespace(create->ts_id, create->ts_path);
	else
		next_rmgr->rm_redo(record);
}

/* A crash in the middle of CREATE or DROP TABLESPACE can leave a link without its directory. */
static bool
recovery_creates_or_drops(Oid oid)
{
	const CheckPoint *checkpoint = &qdb_control_file()->checkPointCopy;
	QdbWalPath *path = qdb_local_wal_path(qdb_newest_timeline(checkpoint->ThisTimeLineID));
	XLogReaderState *reader;
	bool		found = false;
	XLogRecPtr	redo = checkpoint->redo;
	uint32		high;
	uint32		low;
	char	   *message;

	if (path == NULL)
		return false;
	if (qdb_scan_file(BACKUP_LABEL_FILE, false, "START WAL LOCATION: %X/%X", &high, &low) == 2)
		redo = (uint64) high << 32 | low;
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, qdb_record_start(redo));

	/* Both records begin with the OID. */
	while (!found && XLogReadRecord(reader, &message) != NULL)
		found = XLogRecGetRmid(reader) == RM_TBLSPC_ID && *(const Oid *) XLogRecGetData(reader) == oid;
	qdb_wal_reader_free(reader);
	return found;
}

/* I37: what replay has written elsewhere is lost, unless no restartpoint has passed it. */
static void
require_own_volume(Oid oid, const char *link)
{
	QdbUnmounted unmounted;
	struct stat st;

	if (!qdb_load_unmounted(oid, &unmounted))
		return;
	if (stat(link, &st) != 0)
		ereport(FATAL,
				(errcode_for_file_access(), errmsg("[storage] could not stat directory \"%s\": %m", link),
				 errhint("Mount the file system of the tablespace, and start the server again.")));
	if (st.st_ino != unmounted.inode)
		ereport(FATAL,
				(errcode(ERRCODE_UNDEFINED_FILE),
				 errmsg("[storage] the volume of tablespace %u was unmounted or replaced while the server was running", oid),
				 errhint("Mount the original file system, and start the server again. If it is lost for good, empty \"%s/%s\" and remove the file \"" QDB_UNMOUNTED_PREFIX "%u\". The node is then repaired from the other members.",
						 link, TABLESPACE_VERSION_DIRECTORY, oid)));
	if (qdb_control_file()->checkPointCopy.redo != unmounted.redo)
	{
		ereport(LOG, (errmsg("[storage] tablespace %u may lack changes that were replayed while it was not mounted", oid)));
		if (!qdb_distrust_replay())
			ereport(FATAL, (errcode(ERRCODE_IO_ERROR), errmsg("[storage] could not record that this node needs a clone")));
	}
	if (!qdb_forget_unmounted(oid))
		ereport(FATAL, (errcode(ERRCODE_IO_ERROR), errmsg("[storage] could not record that tablespace %u is mounted again", oid)));
}

void
qdb_require_tablespaces(void)
{
	/* A clone repairs the loss of this directory. */
	QdbListing	links = {QDB_TABLESPACE_LINKS,.may_be_absent = true};
	QdbTablespace space;

	if (!IsPostmasterEnvironment || qdb_shared->removed || qdb_is_witness())
		return;
	while (qdb_next_tablespace(&links, &space))
	{
		require_own_volume(space.oid, space.link);
		if (qdb_tablespace_state(&space) == QDB_TABLESPACE_MISSING && !recovery_creates_or_drops(space.oid))
			ereport(FATAL,
					(errcode(ERRCODE_UNDEFINED_FILE),
					 errmsg("[storage] directory \"%s\" of tablespace %u does not exist", space.files, space.oid),
					 errhint("Mount the file system of the tablespace, and start the server again. If its files are lost for good, create that directory, and the node is repaired from the other members.")));
	}
}

/* Does the plan change files below this directory, which it neither creates nor removes? */
static bool
plan_expects_directory(const QdbPlanHeader *header, const uint8 *steps, const char *path)
{
	QdbReader	r = {.buf = steps,.size = header->length};
	QdbStep		step;
	bool		expects = false;

	for (uint32 n = 0; n < header->nsteps; n++)
	{
		qdb_step_decode(&r, &step);
		if (r.failed || strcmp(step.path, path) == 0)
			return false;
		expects |= path_is_prefix_of_path(path, step.path);
	}
	return expects;
}

void
qdb_require_plan_tablespaces(const QdbPlanHeader *header, const uint8 *steps)
{
	/* Only a clone moves this directory, and its steps name no file below it. */
	QdbListing	links = {QDB_TABLESPACE_LINKS,.may_be_absent = true};
	QdbTablespace space;

	while (qdb_next_tablespace(&links, &space))
	{
		if (qdb_tablespace_state(&space) == QDB_TABLESPACE_MISSING &&
			plan_expects_directory(header, steps, space.files))
			ereport(FATAL,
					(errcode(ERRCODE_UNDEFINED_FILE),
					 errmsg("[failover] could not complete a rewind: directory \"%s\" does not exist", space.files),
					 errhint("Mount the file system of the tablespace, and start the server again. If its files are lost for good, replace this node.")));
	}
}

void
qdb_install_tablespaces(void)
{
	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_TBLSPC_ID, &(RmgrData) {.rm_redo = redo_tablespace});
}
