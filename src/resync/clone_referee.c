/*-------------------------------------------------------------------------
 *
 * clone_referee.c
 *		Find a second member whose files the source's are compared with.
 *
 * No checksum covers the existence or length of a file, or the contents of pg_xact.  The referee is the primary,
 * or else any streaming standby, but never a member that this clone has found damaged.  If no member can serve,
 * the clone continues unchecked, because commits may be waiting for it.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "resync/referee.h"
#include "resync/small_files.h"
#include "server/wait_event.h"

#define FIRST_WAIT_MS	50		/* for a standby to replay the source's checkpoint */
#define LAST_WAIT_MS	1600

static HTAB *
create_file_table(const StringInfoData *encoded)
{
	HASHCTL		ctl = {.keysize = QDB_SERVED_PATH_SIZE,.entrysize = sizeof(QdbListedFile),.hcxt = CurrentMemoryContext};
	HTAB	   *files = hash_create("listed files", 64, &ctl, HASH_ELEM | HASH_STRINGS | HASH_CONTEXT);
	QdbManifestEntry entry;
	uint32		used;

	for (int at = 0; encoded != NULL &&
		 qdb_manifest_entry_decode((uint8 *) encoded->data + at, encoded->len - at, &entry, &used) == 1; at += used)
		qdb_note_listed_file(files, &entry);
	return files;
}

/* The primary has completed each checkpoint that a standby knows.  A standby needs a restartpoint. */
static bool
prepare(QdbReferee *referee)
{
	XLogRecPtr	redo = referee->clone->state.redo;

	referee->is_recent = referee->member == referee->clone->holder.member;
	if (referee->is_recent)
		return qdb_fetch_prepare(referee->fetch, false, InvalidXLogRecPtr, &referee->info);
	for (int wait_ms = FIRST_WAIT_MS;; wait_ms *= 2)
	{
		if (!qdb_fetch_prepare(referee->fetch, true, redo, &referee->info))
			return false;
		referee->is_recent = referee->info.redo >= redo;
		if (referee->is_recent || wait_ms > LAST_WAIT_MS)
			return true;
		qdb_nap(wait_ms, qdb_wait_event(QDB_WAIT_RESYNC));
	}
}

/* Returns true if no other referee is needed. */
static bool
consult(QdbReferee *referee, uint64 member, QdbFetch *fetch)
{
	const QdbClone *clone = referee->clone;

	referee->member = member;
	referee->fetch = fetch;
	referee->files = create_file_table(NULL);
	if (prepare(referee) && qdb_clone_check_gaps(referee) && qdb_clone_check_commits(referee) && referee->is_recent)
		return true;
	if (qdb_fetch_error(clone->fetch)[0] != '\0')
		return true;
	ereport(LOG, (errmsg("[failover] could not compare the files of the clone's source with those of %s: %s",
						 qdb_member_label(member),
						 qdb_fetch_error(fetch)[0] != '\0' ? qdb_fetch_error(fetch) : "its replay is too far behind")));
	return false;
}

static bool
consult_standby(QdbReferee *referee, const QdbMember *member)
{
	QdbFetch   *fetch = qdb_open_standby(&referee->clone->pages, member);
	volatile bool done = false;

	if (fetch == NULL)
		return false;
	PG_TRY();
	{
		done = consult(referee, member->id, fetch);
	}
	PG_FINALLY();
	{
		qdb_fetch_close(fetch);
	}
	PG_END_TRY();
	return done;
}

static bool
source_keeps_file(const QdbReferee *referee, const char *path)
{
	const QdbListedFile *file = hash_search(referee->source_files, path, HASH_FIND, NULL);

	return (file != NULL && file->size > 0) || !qdb_has_needed_file(path) || qdb_clone_fail_file(referee->clone, path);
}

/* This node can have the last copy of a file.  A directory that lacks both files is not the home of its database. */
static bool
compare_own_files(const QdbReferee *referee)
{
	bool		ok = source_keeps_file(referee, "global/pg_filenode.map");
	HASH_SEQ_STATUS scan;
	const QdbListedFile *file;

	hash_seq_init(&scan, referee->source_files);
	while ((file = hash_seq_search(&scan)) != NULL)
	{
		if (ok && qdb_is_needed_by_database(file->path))
			ok = source_keeps_file(referee, qdb_other_needed_file(file->path));
	}
	return ok;
}

static void
consult_members(QdbClone *clone, const StringInfoData *files, bool ask_primary)
{
	QdbReferee	referee = {.clone = clone,.source_files = create_file_table(files)};
	QdbState   *state = qdb_copy_state();
	bool		done = !compare_own_files(&referee) ||
	(ask_primary && consult(&referee, clone->holder.member, clone->primary));

	for (uint32 i = 0; !done && i < state->nmembers; i++)
		done = !qdb_clone_has_doubted(clone, state->members[i].id) && consult_standby(&referee, &state->members[i]);
}

bool
qdb_clone_consult_referee(QdbClone *clone, const StringInfoData *files)
{
	bool		ask_primary = clone->fetch != clone->primary && !qdb_clone_has_doubted(clone, clone->holder.member);
	MemoryContext context;
	MemoryContext caller;

	if (clone->self.witness)
		return true;
	context = AllocSetContextCreate(CurrentMemoryContext, "clone referee", ALLOCSET_DEFAULT_SIZES);
	caller = MemoryContextSwitchTo(context);
	consult_members(clone, files, ask_primary);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(context);
	return (!ask_primary || qdb_clone_reconnect_primary(clone)) && qdb_fetch_error(clone->fetch)[0] == '\0';
}
