/*-------------------------------------------------------------------------
 *
 * secret_files.c
 *		Move the secret files from and to the places that releases up to 0.5.0 use.
 *
 * Those releases keep the private keys in "keys" and the Raft files in "raft".  The postmaster
 * moves them at its start, before it can serve a base backup.  A member that came from such a
 * release must be able to go back to it, so its postmaster returns them when it exits.  Every step
 * is one rename, and a start completes whatever a crash has interrupted in either direction.
 *
 * While the Raft files are in their new place, "raft" is a plain file.  An earlier release then
 * cannot begin a second Raft log, which would leave two records of this member's votes.
 *
 * Process: postmaster.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/secret_files.h"

#include <unistd.h>

#include "common/file_perm.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#include "base/datadir/datadir.h"
#include "base/datadir/file.h"
#include "base/datadir/listing.h"

#define FORMER_RAFT_NAME	"raft"
#define FORMER_RAFT_DIR		QDB_DIR "/" FORMER_RAFT_NAME
#define UPGRADED_FILE		QDB_DIR "/upgraded" /* empty; an earlier release has run here */
#define PUBLIC_PREFIX		"ca.crt"
#define STRANGER_PREFIX		"stranger."
#define WITNESS_DIR			"quantadb_witness"	/* see witness/keeper.c */

/* The others exist during quantadb_recover(). */
static const char *const raft_suffixes[] = {".old", ".new", ""};

static const char placeholder[] =
"The Raft files are in " QDB_RAFT_NAME ", and the private keys in " QDB_PRIVATE_KEYS_NAME ". Do not delete those.\n"
"To go back to QuantaDB 0.5.0 or earlier, stop the server and run this in this directory:\n"
"rm -f raft && mv " QDB_RAFT_NAME " raft && mv " QDB_PRIVATE_KEYS_NAME "/* keys\n";

static bool
is_directory(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static bool
sync_directory(const char *path, int elevel)
{
	return fsync_fname_ext(path, true, false, elevel) == 0;
}

/* A disk that is full must not keep the server from starting. */
static bool
has_made_space(void)
{
	int			save_errno = errno;
	bool		made = (errno == ENOSPC || errno == EDQUOT) &&
		(qdb_use_spare() || (!proc_exit_inprogress && qdb_await_disk_space()));

	errno = save_errno;
	return made;
}

static bool
move(const char *from, const char *to, int elevel)
{
	while (rename(from, to) != 0)
	{
		if (has_made_space())
			continue;
		ereport(elevel,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not rename \"%s\" to \"%s\": %m", from, to)));
		return false;
	}
	return true;
}

static bool
make_directory(const char *folder, const char *path, int elevel)
{
	while (mkdir(path, pg_dir_create_mode) != 0 && errno != EEXIST)
	{
		if (has_made_space())
			continue;
		ereport(elevel, (errcode_for_file_access(), errmsg("[cluster] could not create directory \"%s\": %m", path)));
		return false;
	}
	return sync_directory(folder, elevel);
}

static bool
move_keys(const char *folder, const char *from_name, const char *to_name, int elevel)
{
	const char *to = psprintf("%s/%s", folder, to_name);
	QdbListing	from = {psprintf("%s/%s", folder, from_name), QDB_RETURN_FAILURE,.may_be_absent = true};
	bool		moved = false;
	bool		ok = true;

	while (ok && qdb_next_name(&from))
	{
		if (from.name[0] == '.' || strncmp(from.name, PUBLIC_PREFIX, strlen(PUBLIC_PREFIX)) == 0)
			continue;
		ok = (moved || make_directory(folder, to, elevel)) && move(from.path, psprintf("%s/%s", to, from.name), elevel);
		moved = true;
	}
	if (!qdb_end_listing(&from) && errno != ENOTDIR)
	{
		ereport(elevel,
				(errcode_for_file_access(), errmsg("[cluster] could not read directory \"%s\": %m", from.directory)));
		return false;
	}
	return ok && (!moved || (sync_directory(to, elevel) && sync_directory(from.directory, elevel)));
}

static void
move_raft(const char *folder, const char *from_name, const char *to_name, int elevel)
{
	for (int i = 0; i < lengthof(raft_suffixes); i++)
	{
		const char *from = psprintf("%s/%s%s", folder, from_name, raft_suffixes[i]);

		if (is_directory(from) &&
			!(move(from, psprintf("%s/%s%s", folder, to_name, raft_suffixes[i]), elevel) &&
			  sync_directory(folder, elevel)))
			return;
	}
}

static void
hide(const char *folder, int elevel)
{
	(void) move_keys(folder, QDB_PUBLIC_KEYS_NAME, QDB_PRIVATE_KEYS_NAME, elevel);
	move_raft(folder, FORMER_RAFT_NAME, QDB_RAFT_NAME, elevel);
}

/* A failure is logged, and the next start or exit tries again. */
static void
write_placeholder(void)
{
	if (is_directory(QDB_RAFT_DIR) && qdb_name_presence(FORMER_RAFT_DIR) == QDB_ABSENT)
		(void) qdb_write_file(FORMER_RAFT_DIR, placeholder, strlen(placeholder));
}

/* The placeholder goes last, so that an earlier release runs with all of the files or not at all. */
static void
leave_secret_files(int code, Datum arg)
{
	if (getpid() != PostmasterPid)
		return;
	if (qdb_name_presence(UPGRADED_FILE) != QDB_PRESENT)
		write_placeholder();
	else if (move_keys(QDB_DIR, QDB_PRIVATE_KEYS_NAME, QDB_PUBLIC_KEYS_NAME, LOG))
	{
		(void) unlink(FORMER_RAFT_DIR);
		move_raft(QDB_DIR, QDB_RAFT_NAME, FORMER_RAFT_NAME, LOG);
	}
}

/* The directory of a copied witness also has the WAL of another cluster. */
static void
hide_former_identities(void)
{
	QdbListing	top = {".", QDB_LOG_FAILURE};
	QdbListing	witness = {WITNESS_DIR, QDB_LOG_FAILURE,.may_be_absent = true};

	while (qdb_next_name(&top))
	{
		if (strstr(top.name, QDB_DIR "." STRANGER_PREFIX) == top.name)
			hide(top.name, WARNING);
	}
	while (qdb_next_name(&witness))
	{
		if (strstr(witness.name, STRANGER_PREFIX) == witness.name)
			(void) move(witness.path, psprintf(WITNESS_DIR "/pgsql_tmp_%s", witness.name), WARNING);
	}
}

void
qdb_place_secret_files(void)
{
	if (is_directory(FORMER_RAFT_DIR))
	{
		if (is_directory(QDB_RAFT_DIR))
			ereport(FATAL,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("[cluster] found Raft files in both \"%s\" and \"%s\"", FORMER_RAFT_DIR, QDB_RAFT_DIR),
					 errdetail("An earlier release of QuantaDB has run without this member's Raft files."),
					 errhint("If this node was connected to other members under that release, remove \"%s\". Otherwise remove \"%s\".",
							 QDB_RAFT_DIR, FORMER_RAFT_DIR)));
		if (!qdb_name_exists(UPGRADED_FILE))
			(void) qdb_write_file(UPGRADED_FILE, "", 0);
	}
	on_proc_exit(leave_secret_files, 0);
	hide(QDB_DIR, FATAL);
	write_placeholder();
	hide_former_identities();
}

/*
 * Nobody needs the keys of a member that this server is not.  Whoever finds them could stream WAL, or
 * make up members with the CA's key.
 */
void
qdb_remove_private_keys(const char *folder)
{
	const char *path = psprintf("%s/" QDB_PRIVATE_KEYS_NAME, folder);

	hide(folder, WARNING);
	if (is_directory(path) && !rmtree(path, true))
		ereport(WARNING,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not remove directory \"%s\"", path),
				 errhint("It contains private keys that this server must not use. Remove it manually.")));
}
