/*-------------------------------------------------------------------------
 *
 * clone_files.c
 *		Receive the files of a clone into the stage.
 *
 * Relations are listed once, when the clone begins, in a file of ours; an
 * interrupted clone goes on in that list, since all files that exist later are made
 * by replay.  All other files are small and come anew with each attempt.
 *
 * Tablespaces: a symbolic link in the stage points to where the data will stay,
 * so that it is written there at once.  That is the primary's location if nothing
 * is there on this machine, else a new folder inside of it: what lies there may be
 * this server's old data, or another node's.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <dirent.h>
#include <fcntl.h>
#include <locale.h>
#include <sys/stat.h>
#include <unistd.h>

#include "catalog/pg_tablespace_d.h"
#include "common/file_perm.h"
#include "base/datadir/datadir.h"
#include "base/datadir/nested_tablespace.h"
#include "base/feature.h"
#include "resync/referee.h"
#include "resync/small_files.h"
#include "failover/failover.h"
#include "failover/wal_files.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "storage/fd.h"

#define SAVE_BYTES			(16 * 1024 * 1024)
#define SAVE_US				INT64CONST(60000000)	/* the holder hangs up on
													 * who is silent */
#define SPARE_BYTES			(64 * 1024 * 1024)	/* WAL, journal */
#define MAX_SPACES			1024

/* Bytes that will lie on the file system of path. */
typedef struct SpaceNeed
{
	Oid			oid;			/* InvalidOid: the data directory */
	uint64		bytes;
} SpaceNeed;

typedef struct FileSink
{
	QdbClone   *clone;
	FILE	   *relations;		/* first attempt: list of relations */
	SpaceNeed	needs[MAX_SPACES];
	int			nneeds;
	StringInfoData files;		/* encoded FILE entries of this attempt */

	/* The file that is being written. */
	int			fd;
	char		path[MAXPGPATH];
	uint64		done;			/* bytes for the progress */
	uint64		skip;			/* of the next relation, which is begun */
	uint64		begin;			/* where the current one is taken from */
	uint64		asked;			/* since the position was asked for */
	int64		asked_us;		/* when that was */
	QdbCloneState pending;		/* to be saved once a quorum has its reach */
} FileSink;

static bool
fail_errno(QdbClone *clone, const char *what, const char *path)
{
	return qdb_fetch_fail(clone->fetch, "could not %s \"%s\": %m", what, path);
}

/* ---- folders and tablespaces ---- */

static bool
make_folder(QdbClone *clone, const char *path)
{
	char		staged[MAXPGPATH];

	snprintf(staged, sizeof(staged), QDB_CLONE_DIR "/%s", path);
	if (pg_mkdir_p(staged, pg_dir_create_mode) != 0 && errno != EEXIST)
		return fail_errno(clone, "create directory", path);
	return true;
}

/* Recovery would take a state file of an earlier attempt as prepared, even if a failover has discarded its record. */
static bool
remove_staged_state_files(QdbClone *clone)
{
	const char *path = QDB_CLONE_DIR "/pg_twophase";

	return !qdb_file_exists(path) || rmtree(path, true) ||
		qdb_fetch_fail(clone->fetch, "could not remove directory \"%s\"", path);
}

/* Where a tablespace will lie here.  Returns why that is not the location, or NULL. */
static const char *
choose_location(QdbClone *clone, const char *location, char *chosen)
{
	const char *why = qdb_is_in_server_directory(location) ? "is in a directory that the clone replaces" :
		qdb_why_location_is_exposed(location);

	if (why != NULL)
	{
		qdb_own_tablespace_dir(psprintf("%s/" QDB_TABLESPACES_DIR, DataDir), clone->self.member, chosen);
		return why;
	}
	if (!qdb_is_empty_directory(location))
	{
		qdb_own_tablespace_dir(location, clone->self.member, chosen);
		return "is not empty on this machine";
	}
	strlcpy(chosen, location, MAXPGPATH);
	return NULL;
}

static bool
make_tablespace(QdbClone *clone, Oid oid, const char *location)
{
	char		link[MAXPGPATH];
	char		chosen[MAXPGPATH];
	char		path[MAXPGPATH];
	const char *why;

	snprintf(link, sizeof(link), QDB_CLONE_DIR "/pg_tblspc/%u", oid);
	if (qdb_name_exists(link))
		return true;			/* from an earlier attempt */

	/* A member must get its data back, but whoever adds a server can prepare it. */
	if (clone->joining && !qdb_is_in_server_directory(location) &&
		(why = qdb_why_location_is_exposed(location)) != NULL)
		return qdb_clone_refuse(clone, "Mount or encrypt the storage, create the directory there, and join again.",
								"tablespace directory \"%s\" %s", location, why);
	why = choose_location(clone, location, chosen);
	strlcpy(path, chosen, sizeof(path));
	if (pg_mkdir_p(path, pg_dir_create_mode) != 0 && errno != EEXIST)
		return qdb_clone_refuse(clone, "Create the directory and make the PostgreSQL system user its owner.",
								"could not create tablespace directory \"%s\": %m", chosen);
	if (access(chosen, W_OK | X_OK) != 0)
		return qdb_clone_refuse(clone, "Make the PostgreSQL system user the owner of the directory.",
								"could not write to tablespace directory \"%s\": %m", chosen);
	if (why != NULL)
		ereport(LOG, (errmsg("[failover] placing tablespace %u in \"%s\"", oid, chosen),
					  errdetail("Directory \"%s\" %s.", location, why)));
	if (symlink(chosen, link) != 0)
		return fail_errno(clone, "create symbolic link", link);
	return true;
}

static void
add_need(FileSink *sink, Oid tablespace, uint64 bytes)
{
	int			i = 0;

	if (tablespace == DEFAULTTABLESPACE_OID || tablespace == GLOBALTABLESPACE_OID)
		tablespace = InvalidOid;
	while (i < MAX_SPACES && i < sink->nneeds && sink->needs[i].oid != tablespace)
		i++;
	if (i == MAX_SPACES)
		i = 0;
	if (i == sink->nneeds)
		sink->needs[sink->nneeds++] = (SpaceNeed)
	{
		tablespace, 0
	};
	sink->needs[i].bytes += bytes;
}

/* A member must get its data back, even if it then still has no checksums. */
static bool
resort_to_borrowing(QdbClone *clone)
{
	if (clone->joining || clone->borrows)
		return false;
	clone->lacks_room = true;
	return qdb_clone_may_borrow(clone);
}

static bool
check_space(FileSink *sink)
{
	for (int i = 0; i < sink->nneeds; i++)
	{
		char		path[MAXPGPATH] = QDB_STAGE_DIR;
		uint64		available;

		if (OidIsValid(sink->needs[i].oid))
			snprintf(path, sizeof(path), QDB_CLONE_DIR "/pg_tblspc/%u", sink->needs[i].oid);
		/* It is unknown for a tablespace in place, which the copying counts. */
		available = qdb_free_space(path);
		if (available >= sink->needs[i].bytes + SPARE_BYTES)
			continue;
		if (resort_to_borrowing(sink->clone))
			return qdb_fetch_fail(sink->clone->fetch,
								  "not enough disk space to enable data checksums, trying again without them");
		return qdb_clone_refuse(sink->clone,
								"The existing data is kept until the clone is complete, so both must fit. "
								"Free some disk space and join again.",
								"not enough disk space: the clone needs %llu MB in \"%s\", but only %llu MB are free",
								(unsigned long long) ((sink->needs[i].bytes + SPARE_BYTES) >> 20), path,
								(unsigned long long) (available >> 20));
	}
	return true;
}

/* ---- the manifest ---- */

static bool
keep_entry(FileSink *sink, const QdbManifestEntry *entry)
{
	uint8		buf[QDB_MANIFEST_ENTRY_MAX];
	uint32		len = sizeof(buf);

	if (!qdb_manifest_entry_encode(entry, buf, &len))
		return qdb_fetch_fail(sink->clone->fetch, "invalid file list from the source node");
	if (entry->kind == QDB_ENTRY_FILE)
		appendBinaryStringInfo(&sink->files, (char *) buf, len);
	else if (sink->relations != NULL && fwrite(buf, len, 1, sink->relations) != 1)
		return fail_errno(sink->clone, "write file", QDB_CLONE_RELATIONS);
	return true;
}

/* Without it every session in the databases that use it would be refused. */
static bool
check_locale(QdbClone *clone, const char *name)
{
	locale_t	locale = newlocale(LC_ALL_MASK, name, (locale_t) 0);

	if (locale == (locale_t) 0)
		return qdb_clone_refuse(clone, "Install the locale in the operating system (on Debian, run dpkg-reconfigure locales) and join again.",
								"a database in the cluster uses locale \"%s\", which is not installed on this machine",
								name);
	freelocale(locale);
	return true;
}

static bool
take_entry(QdbFetch *fetch, const QdbManifestEntry *entry, void *arg)
{
	FileSink   *sink = arg;

	/* A witness has the folders that a server looks for, and nothing in them. */
	if (sink->clone->self.witness && (entry->kind != QDB_ENTRY_DIRECTORY ||
									  strncmp(entry->path, "base/", 5) == 0 || strncmp(entry->path, "pg_tblspc/", 10) == 0))
		return true;
	switch ((QdbEntryKind) entry->kind)
	{
		case QDB_ENTRY_DIRECTORY:
			return make_folder(sink->clone, entry->path);
		case QDB_ENTRY_TABLESPACE:
			return make_tablespace(sink->clone, entry->id, entry->path);
		case QDB_ENTRY_LOCALE:
			return check_locale(sink->clone, entry->path);
		case QDB_ENTRY_RELATION:
			add_need(sink, entry->relation.tablespace,
					 entry->size - (sink->clone->borrows && !sink->clone->resumed ? qdb_clone_borrow(entry) : 0));
			return keep_entry(sink, entry);
		case QDB_ENTRY_FILE:
			add_need(sink, InvalidOid, entry->size);
			return keep_entry(sink, entry);
		default:
			return true;
	}
}

static bool
take_manifest(QdbClone *clone, FileSink *sink)
{
	bool		ok;

	initStringInfo(&sink->files);
	if (!clone->resumed)
	{
		sink->relations = AllocateFile(QDB_CLONE_RELATIONS, PG_BINARY_W);
		if (sink->relations == NULL)
			return fail_errno(clone, "create file", QDB_CLONE_RELATIONS);
	}
	ok = qdb_fetch_manifest(clone->fetch, &clone->info, take_entry, sink);
	if (sink->relations != NULL && FreeFile(sink->relations) != 0 && ok)
		ok = fail_errno(clone, "write file", QDB_CLONE_RELATIONS);
	sink->relations = NULL;
	/* What an interrupted clone has fetched is on the disk already. */
	return ok && (clone->resumed || check_space(sink));
}

/* ---- file content ---- */

static void
close_file(FileSink *sink)
{
	if (sink->fd >= 0)
		close(sink->fd);
	sink->fd = -1;
	sink->path[0] = '\0';
}

static bool
open_file(FileSink *sink, const char *path, uint16 mode)
{
	char		staged[MAXPGPATH];

	if (sink->fd >= 0 && strcmp(path, sink->path) == 0)
		return true;
	close_file(sink);
	snprintf(staged, sizeof(staged), QDB_CLONE_DIR "/%s", path);
	sink->fd = open(staged, O_WRONLY | O_CREAT | O_NOFOLLOW | PG_BINARY | O_CLOEXEC,
					mode != 0 ? mode & pg_file_create_mode : pg_file_create_mode);
	if (sink->fd < 0)
		return fail_errno(sink->clone, "create file", staged);
	strlcpy(sink->path, path, sizeof(sink->path));
	return true;
}

static bool
write_bytes(FileSink *sink, const uint8 *data, uint32 length, uint64 offset)
{
	while (length > 0)
	{
		ssize_t		n;

		errno = 0;
		n = pg_pwrite(sink->fd, data, length, (off_t) offset);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
		{
			if (errno == 0)
				errno = ENOSPC;
			return fail_errno(sink->clone, "write file", sink->path);
		}
		data += n;
		length -= n;
		offset += n;
	}
	return true;
}

static void
note_progress(FileSink *sink, uint64 bytes)
{
	sink->done += bytes;
	qdb_clone_progress(sink->clone, sink->done);
}

/* The holder's; the answers before it have read nothing that it had not flushed by now. */
static bool
use_position(FileSink *sink, QdbFetch *fetch, const QdbSourcePosition *position)
{
	if (position->epoch != sink->clone->welcome.epoch)
		return qdb_fetch_fail(fetch, "the source node is in a different epoch");
	if (sink->pending.reach != InvalidXLogRecPtr && position->quorum >= sink->pending.reach)
	{
		qdb_clone_save(&sink->pending);
		sink->pending.reach = InvalidXLogRecPtr;
	}
	/* A resumed clone would not verify the suspects again. */
	if (sink->pending.reach == InvalidXLogRecPtr && sink->clone->pages.suspects == NIL)
	{
		sink->pending = sink->clone->state;
		sink->pending.reach = position->flush;
		sink->pending.reach_timeline = position->timeline;
	}
	return true;
}

static bool
take_position(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	QdbSourcePosition position;

	if (answer->status != QDB_TRANSFER_OK ||
		!qdb_source_position_decode(answer->data, answer->length, &position))
		return qdb_fetch_fail(fetch, "invalid response from the source node");
	return use_position(arg, fetch, &position);
}

static bool
finish_pages(QdbClone *clone)
{
	return qdb_fetch_finish(clone->fetch) && qdb_replace_suspects(&clone->pages);
}

/* Between the other requests, or on the holder's own connection and at once. */
static bool
ask_position(FileSink *sink)
{
	QdbClone   *clone = sink->clone;
	QdbTransferRequest request = {.kind = QDB_TRANSFER_POSITION};

	if (clone->pages.suspects != NIL && !finish_pages(clone))
		return false;
	sink->asked = 0;
	sink->asked_us = qdb_now_us();
	if (clone->primary != clone->fetch)
	{
		QdbSourcePosition position;

		return qdb_fetch_position(clone->primary, &position) &&
			use_position(sink, clone->primary, &position);
	}
	return qdb_fetch_ask(sink->clone->fetch, &request, take_position, sink);
}

/* id of a request for a relation: not 0 for its last piece. */
static bool
take_piece(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	FileSink   *sink = arg;
	QdbCloneState *state = &sink->clone->state;
	char		path[MAXPGPATH];
	char		staged[MAXPGPATH];
	const uint8 *pages;

	if (answer->length > request->length)
		return qdb_fetch_fail(fetch, "response from the source node is too long");
	qdb_name_segment_file(&request->relation, path, sizeof(path));
	snprintf(staged, sizeof(staged), QDB_CLONE_DIR "/%s", path);
	pages = qdb_verify_pages(&sink->clone->pages, &request->relation,
							 request->relation.segment * RELSEG_SIZE + request->offset / BLCKSZ,
							answer->data, answer->length, staged, request->offset);
	if (answer->length / BLCKSZ < request->length / BLCKSZ)
		qdb_note_missing_page(&sink->clone->pages, &request->relation, (request->offset + answer->length) / BLCKSZ);

	/*
	 * Dropped since then: replay knows it too.  An interrupted attempt may
	 * have left more of it than there is now.
	 */
	if (answer->status == QDB_TRANSFER_OK &&
		(!open_file(sink, path, 0) ||
		 (request->offset == sink->begin && ftruncate(sink->fd, (off_t) sink->begin) != 0) ||
		 !write_bytes(sink, pages, answer->length, request->offset)))
		return qdb_fetch_fail(fetch, "could not write file \"%s\": %m", path);
	state->piece = request->offset + request->length;
	state->bytes_done += request->length;
	if (request->id != 0)
	{
		close_file(sink);
		state->offset += request->id;
		state->piece = sink->begin = 0;
	}
	note_progress(sink, request->length);
	return true;
}

/* An interrupted clone goes on after the last file that it has compared to its end. */
static bool
patch_relation(FileSink *sink, const QdbManifestEntry *entry, uint32 length)
{
	QdbClone   *clone = sink->clone;

	if (!qdb_clone_compare(clone, entry))
		return false;
	clone->state.offset += length;
	clone->state.bytes_done += entry->size;
	note_progress(sink, entry->size);
	return ask_position(sink);
}

static bool
ask_relation(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *arg)
{
	FileSink   *sink = arg;
	QdbTransferRequest request = {.kind = QDB_TRANSFER_RELATION,.relation = entry->relation,
	.offset = sink->skip};
	uint64		left = entry->size - Min(entry->size, sink->skip);

	if (qdb_clone_has_borrowed(entry))
		return patch_relation(sink, entry, length);
	sink->skip = 0;
	do
	{
		request.length = Min(Max(left, 1), QDB_TRANSFER_CHUNK);
		left -= Min(left, request.length);
		/* Not sent: names the end of an entry to take_piece. */
		request.id = left == 0 ? length : 0;
		if (!qdb_fetch_ask(sink->clone->fetch, &request, take_piece, sink))
			return false;
		request.offset += request.length;
		sink->asked += request.length;
		if ((sink->asked >= SAVE_BYTES || qdb_now_us() - sink->asked_us > SAVE_US) && !ask_position(sink))
			return false;
	} while (left > 0);
	return true;
}

bool
qdb_clone_visit_relations(QdbClone *clone, uint64 offset, QdbRelationVisit visit, void *arg)
{
	FILE	   *list = AllocateFile(QDB_CLONE_RELATIONS, PG_BINARY_R);
	uint8		buf[QDB_MANIFEST_ENTRY_MAX];
	uint32		have = 0;
	bool		readable = list != NULL && fseeko(list, (off_t) offset, SEEK_SET) == 0;
	bool		ok = true;

	while (readable && ok && (have += fread(buf + have, 1, sizeof(buf) - have, list)) > 0)
	{
		QdbManifestEntry entry;
		uint32		used = 0;

		CHECK_FOR_INTERRUPTS();
		if (qdb_manifest_entry_decode(buf, have, &entry, &used) <= 0 || entry.kind != QDB_ENTRY_RELATION)
			ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED), errmsg("the list of relations to clone is corrupt")));
		have -= used;
		memmove(buf, buf + used, have);
		ok = visit(clone, &entry, used, arg);
	}
	if (!readable || ferror(list))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", QDB_CLONE_RELATIONS)));
	FreeFile(list);
	return ok;
}

static bool
fetch_relations(FileSink *sink)
{
	QdbCloneState *state = &sink->clone->state;
	bool		ok;

	sink->done = state->bytes_done;
	sink->skip = sink->begin = state->piece;
	ok = ask_position(sink) && qdb_clone_visit_relations(sink->clone, state->offset, ask_relation, sink) &&
		ask_position(sink) && finish_pages(sink->clone);
	close_file(sink);
	return ok;
}

/* request->lsn carries where the entry lies in sink->files. */
static bool
take_file(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	FileSink   *sink = arg;
	QdbManifestEntry entry;
	uint32		used;

	if (answer->length > request->length ||
		qdb_manifest_entry_decode((uint8 *) sink->files.data + request->lsn,
								  sink->files.len - request->lsn, &entry, &used) != 1)
		return qdb_fetch_fail(fetch, "invalid response from the source node");
	if (entry.size > 0 && entry.size <= QDB_TRANSFER_CHUNK &&
		qdb_small_file_is_damaged(entry.path, answer->data, answer->length))
		return qdb_clone_fail_file(sink->clone, entry.path);
	if (answer->status == QDB_TRANSFER_OK &&
		(!open_file(sink, entry.path, entry.mode) ||
		 (request->offset == 0 && ftruncate(sink->fd, 0) != 0) ||
		 !write_bytes(sink, answer->data, answer->length, request->offset)))
		return qdb_fetch_fail(fetch, "could not write file \"%s\": %m", entry.path);
	note_progress(sink, answer->length);
	return true;
}

static bool
fetch_files(FileSink *sink)
{
	uint32		pos = 0;

	while (pos < sink->files.len)
	{
		QdbTransferRequest request = {.kind = QDB_TRANSFER_FILE,.lsn = pos};
		QdbManifestEntry entry;
		uint32		used;

		if (qdb_manifest_entry_decode((uint8 *) sink->files.data + pos, sink->files.len - pos,
									  &entry, &used) != 1)
			return qdb_fetch_fail(sink->clone->fetch, "invalid file list from the source node");
		pos += used;
		if (strcmp(entry.path, "PG_VERSION") == 0)
			continue;			/* the same here */
		request.id = entry.id;
		do
		{
			request.length = Min(Max(entry.size, 1), QDB_TRANSFER_CHUNK);
			if (!qdb_fetch_ask(sink->clone->fetch, &request, take_file, sink))
				return false;
			request.offset += request.length;
			entry.size -= Min(entry.size, request.length);
		} while (entry.size > 0);
	}
	return qdb_fetch_finish(sink->clone->fetch);
}

static bool
may_hold_data(QdbClone *clone)
{
	const char *why = NULL;
	const char *hint = "";

	if (clone->joining)
		qdb_ask_features(why, why_not_join, clone->holder.member, &hint);
	return why == NULL || qdb_clone_refuse(clone, hint, "%s", why);
}

bool
qdb_clone_files(QdbClone *clone)
{
	FileSink   *sink = palloc0(sizeof(FileSink));
	bool		ok;

	sink->clone = clone;
	sink->fd = -1;
	ok = make_folder(clone, "pg_wal") && make_folder(clone, "pg_tblspc") &&
		remove_staged_state_files(clone) && take_manifest(clone, sink) && may_hold_data(clone) &&
		qdb_clone_consult_referee(clone, &sink->files);
	if (!clone->resumed)
		clone->state.bytes_total = clone->self.witness ? 0 : clone->info.bytes;
	/* What can be wrong with this server has been looked at: who waits for that goes on. */
	if (ok)
		qdb_clone_set_phase(QDB_CLONE_COPYING, "", "", 0);
	ok = ok && fetch_relations(sink) && fetch_files(sink);
	close_file(sink);
	pfree(sink->files.data != NULL ? sink->files.data : palloc(1));
	pfree(sink);
	return ok;
}
