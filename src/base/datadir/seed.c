/*-------------------------------------------------------------------------
 *
 * seed.c
 *		A standby that was restored from a cluster's backups in order to join it.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/seed.h"

#include <unistd.h>

#include "access/xlog.h"
#include "storage/fd.h"

#include "base/base.h"
#include "base/datadir/control_file.h"
#include "base/datadir/file.h"

#define SEED_FILE		QDB_DIR "/seed"
#define SEEDING_FILE	QDB_DIR "/seeding"
#define SEED_PREFIX		"format=1\ncluster="

bool
qdb_is_seed(void)
{
	return !qdb_shared->member && RecoveryInProgress() && qdb_name_exists(SEED_FILE);
}

bool
qdb_read_seed(char *cluster_id)
{
	size_t		length;
	const char *text;

	if (!qdb_is_seed())
		return false;
	text = qdb_read_whole_file(SEED_FILE, &length);
	if (text == NULL)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read file \"%s\": %m", SEED_FILE)));
	if (length != strlen(SEED_PREFIX) + QDB_CLUSTER_ID_SIZE || strncmp(text, SEED_PREFIX, strlen(SEED_PREFIX)) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("file \"%s\" is damaged, or was written by a later version of QuantaDB", SEED_FILE),
				 errhint("Empty the data directory, and restore the backup again.")));
	strlcpy(cluster_id, text + strlen(SEED_PREFIX), QDB_CLUSTER_ID_SIZE);
	return true;
}

static bool
has_only_recovered(void)
{
	ControlFileData control;

	(void) qdb_read_control(&control);
	return (control.state == DB_SHUTDOWNED_IN_RECOVERY || control.state == DB_IN_ARCHIVE_RECOVERY) &&
		qdb_name_exists(STANDBY_SIGNAL_FILE);
}

bool
qdb_boot_as_seed(void)
{
	/* Only the server that quantadb-backup starts has this setting. */
	if (qdb_name_exists(SEEDING_FILE) && qdb_restore_tablespaces[0] == '\0')
		ereport(FATAL,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("[cluster] the restore of this data directory was interrupted"),
				 errhint("Empty the data directory and its tablespaces, and restore the backup again.")));
	if (!qdb_name_exists(SEED_FILE))
		return false;
	if (has_only_recovered())
		return true;

	/* It can have commits of its own now, which must not be discarded unasked. */
	(void) durable_unlink(SEED_FILE, FATAL);
	return false;
}
