/*-------------------------------------------------------------------------
 *
 * identity.c
 *		Who this data directory is.
 *
 * A copied or restored data directory carries a copy of the folder too.  The
 * identity therefore names the inode of the directory it belongs to, the system
 * identifier, and the inode and time of birth of its own file, which is made anew at
 * each boot: a backup that was put back in place of what it was taken from has
 * another one.  Where they do not fit, or where recovery.signal or a backup's label says
 * that this is a restored backup, the folder is set aside and the server is a stranger
 * (I16).  What no file can tell, a block device that was set back, is left to the
 * peers, which refuse a boot number that is not above the last.
 *
 * All paths are relative to the data directory, which is every server
 * process's working directory.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/control_file.h"
#include "base/datadir/damage.h"
#include "base/datadir/durable_internal.h"
#include "base/datadir/file.h"
#include "base/datadir/floor_file.h"
#include "base/datadir/former_identity.h"
#include "base/datadir/datadir.h"
#include "base/datadir/secret_files.h"

#define IDENTITY_PATH	QDB_DIR "/identity"
#define PENDING_PATH	QDB_DIR "/joining"
#define REMOVED_PATH	QDB_DIR "/removed"
#define LEFT_PATH		QDB_DIR "/left"
#define IDENTITY_FORMAT	2		/* another one is refused */
#define WITNESS_FORMAT	3		/* of a witness: who does not know them must
								 * not start one */
#define ROUTER_FORMAT	4		/* of a router member, likewise */
#define LABEL_SIZE		1024	/* of backup_label that is looked at */
#define OUR_LABEL		"BACKUP METHOD: quantadb"

/* Which file is it?  *born is 0 where the file system does not say. */
static bool
read_birth(int fd, const char *path, uint64 *inode, uint64 *born)
{
	struct statx st;

	if (statx(fd, path, *path == '\0' ? AT_EMPTY_PATH : 0, STATX_INO | STATX_BTIME, &st) != 0)
		return false;
	*inode = st.stx_ino;
	*born = (st.stx_mask & STATX_BTIME) != 0 ?
		(uint64) st.stx_btime.tv_sec * 1000000000 + st.stx_btime.tv_nsec : 0;
	return true;
}

static uint64
data_directory_inode(void)
{
	struct stat st;

	if (stat(".", &st) != 0)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not stat the data directory: %m")));
	return (uint64) st.st_ino;
}

static uint64
read_system_identifier(void)
{
	ControlFileData control;

	if (!qdb_read_control(&control))
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] incorrect checksum in control file")));
	return control.system_identifier;
}

/* The file that an identity was written to. */
typedef struct IdentityFile
{
	uint64		inode;
	uint64		born;
} IdentityFile;

static bool
is_known_format(int format, QdbIdentity *id)
{
	id->router = format == ROUTER_FORMAT;
	id->witness = format == WITNESS_FORMAT || id->router;
	return id->witness || format == IDENTITY_FORMAT;
}

static bool
parse_identity(const char *text, QdbIdentity *id, IdentityFile *file)
{
	int			format;
	char		form[256];

	memset(id, 0, sizeof(*id));
	snprintf(form, sizeof(form),
			 "format=%%d\ncluster=%%%ds\nname=%%%d[^\n]\nmember=%%lu\nsystem=%%lu\ninode=%%lu\n"
			 "incarnation=%%lu\nboot=%%lu\nfile=%%lu\nborn=%%lu\n",
			 QDB_CLUSTER_ID_SIZE - 1, QDB_NAME_SIZE - 1);
	return sscanf(text, form, &format, id->cluster_id, id->name, &id->member,
				  &id->system_identifier, &id->inode, &id->incarnation, &id->boot,
				  &file->inode, &file->born) == 10 &&
		is_known_format(format, id) && id->member != 0;
}

/* Is the file still the one that was written here? */
static bool
is_original(const char *path, const IdentityFile *file)
{
	IdentityFile now;

	if (!read_birth(AT_FDCWD, path, &now.inode, &now.born))
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not stat file \"%s\": %m", path)));
	return now.inode == file->inode && (now.born == file->born || now.born == 0 || file->born == 0);
}

/*
 * A label that a base backup has left.  A running server has none, and those that
 * a clone or a rewind puts into place are known by their method.
 */
bool
qdb_has_foreign_label(void)
{
	char		buf[LABEL_SIZE + 1];
	ssize_t		n = qdb_read_file(BACKUP_LABEL_FILE, buf, LABEL_SIZE);

	if (n < 0 && errno == ENOENT)
		return false;
	if (n < 0)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not read file \"%s\": %m", BACKUP_LABEL_FILE)));
	buf[n] = '\0';
	return strstr(buf, OUR_LABEL) == NULL;
}

static void
set_aside(const char *what, const char *reason, const char *hint)
{
	char		path[MAXPGPATH];

	qdb_aside_path(path, qdb_newest_aside() + 1, NULL);
	if (rename(QDB_DIR, path) != 0 || !qdb_sync_directory("."))
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not rename the directory of an obsolete cluster identity: %m"),
				 errhint("Move \"%s\" out of the data directory.", QDB_DIR)));
	qdb_remove_private_keys(path);
	ereport(LOG,
			(errmsg("[cluster] %s: %s", what, reason),
			 errdetail("Directory \"%s\" was renamed to \"%s\" and its private keys were removed. This server is not a cluster member.", QDB_DIR, path),
			 errhint("%s", hint)));
}

const char *
qdb_parent_cluster_id(void)
{
	/* An identity is set aside only while the postmaster has no children. */
	static QdbIdentity former;
	static bool loaded = false;
	char		path[MAXPGPATH];
	char		buf[MAX_FILE];
	IdentityFile file;

	if (loaded)
		return former.cluster_id;
	qdb_aside_path(path, qdb_newest_aside(), "identity");
	if (!qdb_aside_has(QDB_ASIDE_COPY) || qdb_read_checked(path, buf, sizeof(buf)) <= 0 ||
		!parse_identity(buf, &former, &file) || former.system_identifier != GetSystemIdentifier())
		former.cluster_id[0] = '\0';
	loaded = IsUnderPostmaster;
	return former.cluster_id;
}

bool
qdb_store_left_marker(bool as_primary)
{
	return qdb_write_checked(LEFT_PATH, as_primary ? "format=1\nas=primary\n" : "format=1\nas=standby\n");
}

static const char *const a_copy = "this data directory is a copy";

/*
 * True when this server has left its cluster.  One that was its last primary starts as one: there
 * is nobody left whose commits it could miss.
 */
static bool
has_left(void)
{
	char		buf[MAX_FILE];

	if (!qdb_name_exists(LEFT_PATH) || qdb_read_checked(LEFT_PATH, buf, sizeof(buf)) <= 0)
		return false;
	if (strstr(buf, "as=primary") != NULL &&
		((unlink(STANDBY_SIGNAL_FILE) != 0 && errno != ENOENT) || !qdb_sync_directory(".")))
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not remove file \"%s\": %m", STANDBY_SIGNAL_FILE)));
	set_aside("this server has left its cluster", "quantadb_leave() was called",
			  "To make this server a member again, call quantadb_init() or quantadb_join().");
	return true;
}

/*
 * True when recovery.signal asks for a recovery to some point in time: then this server
 * belongs to nobody, now and after it.  A backup of a member brings standby.signal,
 * with which that recovery would never end.
 */
static bool
is_restored(void)
{
	if (!qdb_name_exists(RECOVERY_SIGNAL_FILE))
		return false;
	if (qdb_name_exists(QDB_DIR))
	{
		if ((unlink(STANDBY_SIGNAL_FILE) != 0 && errno != ENOENT) || !qdb_sync_directory("."))
			ereport(FATAL,
					(errcode_for_file_access(),
					 errmsg("[cluster] could not remove file \"%s\": %m", STANDBY_SIGNAL_FILE)));
		set_aside(a_copy, "\"" RECOVERY_SIGNAL_FILE "\" requests archive recovery",
				  "After recovery ends, you can create a new cluster with quantadb_init(). "
				  "Set archive_command to use a different archive than the original cluster.");
	}
	return true;
}

bool
qdb_pending_load(QdbIdentity *identity)
{
	char		buf[MAX_FILE];
	int			n = qdb_read_checked(PENDING_PATH, buf, sizeof(buf));
	IdentityFile file;

	if (n == 0 || qdb_name_exists(RECOVERY_SIGNAL_FILE))
		return false;
	/* A copy of this directory joins nothing (I16). */
	return n > 0 && parse_identity(buf, identity, &file) &&
		identity->inode == data_directory_inode() && is_original(PENDING_PATH, &file);
}

bool
qdb_pending_remove(void)
{
	return (unlink(PENDING_PATH) == 0 || errno == ENOENT) && qdb_sync_directory(QDB_DIR);
}

bool
qdb_removed_store(const QdbIdentity *identity)
{
	char		text[MAX_FILE];

	snprintf(text, sizeof(text), "format=1\nmember=" UINT64_FORMAT "\nincarnation=" UINT64_FORMAT "\n",
			 identity->member, identity->incarnation);
	return qdb_write_checked(REMOVED_PATH, text);
}

/* The mark of an earlier life of this directory says nothing about this one. */
bool
qdb_removed_load(const QdbIdentity *identity)
{
	char		buf[MAX_FILE];
	uint64		member;
	uint64		incarnation;
	int			n = qdb_read_checked(REMOVED_PATH, buf, sizeof(buf));

	/* Nothing else keeps a superseded node from voting in its former cluster. */
	if (n < 0)
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] file \"%s\" is damaged", REMOVED_PATH),
				 errhint("To join again as a new node, empty the directory \"%s\". "
						 "If this node has already joined again, remove only that file.", QDB_DIR)));
	if (n == 0 || sscanf(buf, "format=1\nmember=%lu\nincarnation=%lu\n", &member, &incarnation) != 2)
		return false;
	if (member == identity->member && incarnation == identity->incarnation)
		return true;

	/* Damage to an outdated mark would stop a member. */
	if (!IsUnderPostmaster)
		qdb_discard_file(REMOVED_PATH);
	return false;
}

bool
qdb_superseded_store(const QdbIdentity *identity, const QdbSuperseded *superseded)
{
	char		text[MAX_FILE];

	snprintf(text, sizeof(text), "format=1\nmember=" UINT64_FORMAT "\nincarnation=" UINT64_FORMAT "\nsuccessor=%s\noverlap=%d\n",
			 identity->member, identity->incarnation, superseded->successor, superseded->overlap);
	return qdb_write_checked(REMOVED_PATH, text);
}

bool
qdb_superseded_load(const QdbIdentity *identity, QdbSuperseded *superseded)
{
	char		buf[MAX_FILE];
	const char *line;
	int			overlap;

	if (qdb_removed_load(identity) && qdb_read_checked(REMOVED_PATH, buf, sizeof(buf)) > 0 &&
		(line = strstr(buf, "\nsuccessor=")) != NULL &&
		sscanf(line, "\nsuccessor=%36s\noverlap=%d\n", superseded->successor, &overlap) == 2)
	{
		superseded->overlap = overlap != 0;
		return true;
	}
	memset(superseded, 0, sizeof(*superseded));
	return false;
}

/*
 * The data has come: the pending identity is this directory's from now on.  The system identifier alone
 * does not say that: servers of one machine image have the same.
 */
static bool
take_pending(void)
{
	QdbIdentity identity;

	if (!qdb_name_exists(QDB_CLONE_DONE) || !qdb_pending_load(&identity) ||
		identity.system_identifier != read_system_identifier())
		return false;
	if (rename(PENDING_PATH, IDENTITY_PATH) != 0 || !qdb_sync_directory(QDB_DIR))
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not rename \"%s\" to \"%s\": %m", PENDING_PATH, IDENTITY_PATH)));
	return true;
}

/*
 * The second copy names its own inode and time of birth, which a rename keeps.  It therefore
 * helps only in the directory in which it was written (I16).
 */
static void
restore_identity(void)
{
	char		buf[MAX_FILE];
	QdbIdentity identity;
	IdentityFile file;

	if (qdb_read_checked(QDB_IDENTITY_COPY, buf, sizeof(buf)) <= 0 || !parse_identity(buf, &identity, &file))
		return;
	qdb_damage_found(QDB_DAMAGE_FILE, IDENTITY_PATH);
	if (rename(QDB_IDENTITY_COPY, IDENTITY_PATH) != 0 || !qdb_sync_directory(QDB_DIR))
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not rename \"%s\" to \"%s\": %m", QDB_IDENTITY_COPY, IDENTITY_PATH)));
	qdb_damage_repaired(QDB_DAMAGE_FILE, IDENTITY_PATH);
}

bool
qdb_identity_load(QdbIdentity *identity)
{
	char		buf[MAX_FILE];
	IdentityFile file;
	const char *strange = NULL;
	int			format;
	int			n;

	if (is_restored() || has_left())
		return false;
	n = qdb_try_read_checked(IDENTITY_PATH, buf, sizeof(buf));
	if (n == 0 ? !take_pending() : n == -1 || (n == UNREADABLE && errno == EIO))
		restore_identity();
	n = qdb_read_checked(IDENTITY_PATH, buf, sizeof(buf));
	if (n == 0 && qdb_name_exists(QDB_IDENTITY_COPY))
		n = -1;
	if (n == 0)
		return false;

	/*
	 * Neither is a stranger: one could be promoted by hand and written to
	 * (I15).
	 */
	if (n > 0 && sscanf(buf, "format=%d\n", &format) == 1 && !is_known_format(format, identity))
		ereport(FATAL,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("[cluster] file \"%s\" has format %d, but this version of QuantaDB supports format %d",
						IDENTITY_PATH, format, IDENTITY_FORMAT),
				 errhint("Install the QuantaDB version that this member last ran, or a later compatible one.")));
	if (n < 0 || !parse_identity(buf, identity, &file))
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] file \"%s\" is damaged", IDENTITY_PATH),
				 errhint("To join again as a new node, empty the directory \"%s\".", QDB_DIR)));
	if (identity->inode != data_directory_inode())
		strange = "the identity file was created in a different directory";
	else if (!identity->router && identity->system_identifier != read_system_identifier())
		strange = "the identity file has a different system identifier";
	else if (!is_original(IDENTITY_PATH, &file))
		strange = "the identity file was restored from a copy";
	else if (qdb_has_foreign_label())
		strange = "\"" BACKUP_LABEL_FILE "\" shows that it was restored from a backup";
	if (strange == NULL)
		return true;
	if (!identity->witness && identity->system_identifier == read_system_identifier())
		qdb_mark_copy(qdb_has_foreign_label());
	set_aside(a_copy, strange,
			  "To make this server a member, call quantadb_join(). If all members were copied, first call quantadb_recover() on the copy that has the most WAL.");
	return false;
}

static bool
store_identity(const char *path, const QdbIdentity *id)
{
	char		text[MAX_FILE];
	char		temp[MAXPGPATH];
	int			fd = qdb_open_temp(path, temp);
	IdentityFile file = {0};
	int			n = 0;

	if (fd >= 0 && read_birth(fd, "", &file.inode, &file.born))
		n = snprintf(text, sizeof(text),
					 "format=%d\ncluster=%s\nname=%s\nmember=" UINT64_FORMAT "\nsystem=" UINT64_FORMAT
					 "\ninode=" UINT64_FORMAT "\nincarnation=" UINT64_FORMAT "\nboot=" UINT64_FORMAT
					 "\nfile=" UINT64_FORMAT "\nborn=" UINT64_FORMAT "\n",
					 id->router ? ROUTER_FORMAT : id->witness ? WITNESS_FORMAT : IDENTITY_FORMAT,
					 id->cluster_id, id->name, id->member, id->system_identifier,
					 id->inode != 0 ? id->inode : data_directory_inode(), id->incarnation, id->boot,
					 file.inode, file.born);
	if (n <= 0 || n >= sizeof(text) - CRC_LINE)
	{
		ereport(LOG,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not write file \"%s\": %m", path)));
		if (fd >= 0)
			close(fd);
		return false;
	}
	n += snprintf(text + n, sizeof(text) - n, "crc=%08x\n", (unsigned int) qdb_crc32c(0, text, n));
	return qdb_finish_file(path, temp, fd, text, n);
}

bool
qdb_pending_store(const QdbIdentity *id)
{
	return store_identity(PENDING_PATH, id);
}

void
qdb_identity_store(const QdbIdentity *id)
{
	/* Releases that keep no floor keep no copy of the identity either. */
	if (qdb_file_presence(QDB_IDENTITY_COPY) == QDB_ABSENT)
		qdb_begin_floor();

	/* The copy must never name an earlier boot or cluster.  Storing syncs the directory. */
	if (unlink(QDB_IDENTITY_COPY) != 0 && errno != ENOENT && errno != ENOTDIR)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not store this node's identity"),
				 errdetail("Could not remove file \"%s\": %m.", QDB_IDENTITY_COPY)));
	while (!store_identity(IDENTITY_PATH, id))
	{
		if (qdb_use_spare() || (MyProcPid == PostmasterPid && qdb_await_disk_space()))
			continue;
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not store this node's identity"),
				 errhint("Check the free disk space, and the permissions of \"%s\" in the data directory.", QDB_DIR)));
	}
	/* A failure is logged, and qdb_identity_scrub() tries again. */
	(void) store_identity(QDB_IDENTITY_COPY, id);
	qdb_retire_copy(LOG);
}

static bool
has_identity(const char *path, const QdbIdentity *id)
{
	char		buf[MAX_FILE];
	QdbIdentity stored;
	IdentityFile file;

	return qdb_try_read_checked(path, buf, sizeof(buf)) > 0 && parse_identity(buf, &stored, &file) &&
		stored.boot >= id->boot;
}

void
qdb_identity_scrub(const QdbIdentity *id)
{
	if (!has_identity(IDENTITY_PATH, id) && store_identity(IDENTITY_PATH, id))
	{
		qdb_damage_found(QDB_DAMAGE_FILE, IDENTITY_PATH);
		qdb_damage_repaired(QDB_DAMAGE_FILE, IDENTITY_PATH);
	}
	if (!has_identity(QDB_IDENTITY_COPY, id))
		(void) store_identity(QDB_IDENTITY_COPY, id);
}
