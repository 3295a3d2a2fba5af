/*-------------------------------------------------------------------------
 *
 * clone_keep.c
 *		Find what a clone would destroy although WAL does not explain the difference.
 *
 * When all files are staged, this node's are compared with them.  core/wal/replaced.c decides what is kept.  This
 * node's files may be the damage that the clone repairs, so what cannot be read is logged and left out.
 * A file that has shrunk or vanished since the source listed it was truncated or dropped during the clone.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlogrecovery.h"
#include "catalog/pg_tablespace_d.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/hsearch.h"

#include "base/datadir/control_file.h"
#include "base/datadir/file.h"
#include "base/datadir/marked.h"
#include "base/datadir/tablespaces.h"
#include "base/status.h"
#include "core/election/steps.h"
#include "resync/kept.h"
#include "resync/small_files.h"
#include "server/buffer_table.h"

#define KEEPALIVE_US	INT64CONST(30000000)

/* A segment of a main fork, as the source has listed it. */
typedef struct ListedFile
{
	uint32		key[4];
	uint64		size;
} ListedFile;

typedef struct Search
{
	QdbClone   *clone;
	HTAB	   *listed;			/* ListedFile */
	QdbOldData	old;
	QdbStatusCopy own_statuses; /* empty if they include diverged transactions */
	bool		has_diverged;
	int64		alive_us;
} Search;

/* One of this node's files. */
typedef struct OwnFile
{
	QdbRelationName name;		/* as far as it applies */
	char		path[MAXPGPATH];
	char		staged[MAXPGPATH];
	int			fd;
	const ListedFile *listed;	/* or NULL */
} OwnFile;

typedef bool (*Visit) (Search *search, OwnFile *file, const char *name);

/* The other nodes close connections that are idle. */
static bool
keep_alive(Search *search)
{
	QdbSourcePosition position;

	CHECK_FOR_INTERRUPTS();
	if (qdb_now_us() - search->alive_us < KEEPALIVE_US)
		return true;
	search->alive_us = qdb_now_us();
	return qdb_fetch_position(search->clone->primary, &position) && qdb_fetch_position(search->clone->fetch, &position);
}

static ListedFile *
search_list(const Search *search, const QdbRelationName *name, HASHACTION action)
{
	uint32		key[] = {name->tablespace, name->database, name->relation, name->segment};

	return hash_search(search->listed, key, action, NULL);
}

static bool
note_listed(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *search)
{
	if (entry->relation.fork == MAIN_FORKNUM)
		search_list(search, &entry->relation, HASH_ENTER)->size = entry->size;
	return true;
}

static bool
skip_unreadable(const char *path)
{
	if (errno != ENOENT)
		ereport(LOG, (errcode_for_file_access(), errmsg("[failover] could not read file \"%s\": %m", path)));
	return true;
}

/* Beyond the end of the file, the result is zeros. */
static void
read_staged(int fd, const char *path, void *bytes, size_t length, off_t offset)
{
	memset(bytes, 0, length);
	if (qdb_read_range(fd, bytes, length, offset) < length && errno != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", path)));
}

/* "source" is all zeros if the source lacks the page. */
static bool
compare_page(Search *search, const OwnFile *file, BlockNumber block, char *source)
{
	BlockNumber number = file->name.segment * RELSEG_SIZE + block;
	bool		source_has_it = !PageIsNew((Page) source);
	bool		differs = false;
	PGAlignedBlock own;
	RelFileLocator locator = {file->name.tablespace, file->name.database, file->name.relation};
	bool		is_dirty = qdb_copy_dirty_buffer(locator, MAIN_FORKNUM, number, own.data);
	XLogRecPtr	lsn;
	QdbWorth	worth;

	if (!is_dirty && qdb_read_range(file->fd, own.data, BLCKSZ, (off_t) block * BLCKSZ) < BLCKSZ)
		return errno == 0 || skip_unreadable(file->path);
	lsn = PageGetLSN((Page) own.data);
	worth = qdb_worth_of_page(&search->old, lsn, source_has_it, PageGetLSN((Page) source));
	if (worth != QDB_WORTH_NOTHING && !PageIsNew((Page) own.data) && memcmp(own.data, source, BLCKSZ) != 0 &&
		(is_dirty || qdb_server_accepts_page((Page) own.data, number)))
		qdb_ask_features(differs, pages_differ, own.data, source, number,
						 source_has_it && lsn == PageGetLSN((Page) source));
	return (!differs || qdb_keep_old_page(search->clone, file->path, block, own.data, worth)) && keep_alive(search);
}

/* "path" is the file's patch (clone_patch.c), or else its staged copy. */
static bool
compare_pages(Search *search, const OwnFile *file, BlockNumber own_blocks, const char *path, bool is_patch)
{
	int			fd = OpenTransientFile(path, O_RDONLY | PG_BINARY);
	off_t		step = is_patch ? QDB_STAGED_BLOCK_SIZE : BLCKSZ;
	PGAlignedBlock source;
	struct stat st;
	uint64		length;
	bool		ok = true;

	if (fd < 0 || fstat(fd, &st) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not open file \"%s\": %m", path)));
	length = st.st_size;
	if (is_patch)
		read_staged(fd, path, &length, sizeof(length), st.st_size / step * step);
	for (BlockNumber i = 0; ok && i < st.st_size / step && i < own_blocks; i++)
	{
		BlockNumber block = i;

		if (is_patch)
			read_staged(fd, path, &block, sizeof(block), i * step);
		read_staged(fd, path, source.data, BLCKSZ, (i + 1) * step - BLCKSZ);
		ok = compare_page(search, file, block, source.data);
	}
	CloseTransientFile(fd);
	if (file->listed != NULL && length / BLCKSZ < file->listed->size / BLCKSZ)
		return ok;
	memset(source.data, 0, BLCKSZ);
	for (BlockNumber block = length / BLCKSZ; ok && block < own_blocks; block++)
		ok = compare_page(search, file, block, source.data);
	return ok;
}

static bool
is_unlogged(QdbRelationName name)
{
	char		path[MAXPGPATH];

	name.fork = INIT_FORKNUM;
	name.segment = 0;
	qdb_name_segment_file(&name, path, sizeof(path));
	return qdb_file_presence(path) == QDB_PRESENT;
}

static bool
keep_if_source_lacks(Search *search, const OwnFile *file)
{
	return qdb_file_exists(file->staged) ||
		qdb_keep_old_file(search->clone, file->path, qdb_worth_if_source_lacks(&search->old), true);
}

static bool
visit_database_file(Search *search, OwnFile *file, const char *name)
{
	char		patch[MAXPGPATH];
	ForkNumber	fork;
	struct stat st;
	bool		is_patched;
	bool		ok;

	if (!qdb_parse_relation_file(name, &file->name.relation, &fork, &file->name.segment))
		return !qdb_is_needed_by_database(file->path) || keep_if_source_lacks(search, file);
	if (fork != MAIN_FORKNUM || is_unlogged(file->name))
		return true;
	file->listed = search_list(search, &file->name, HASH_FIND);
	if (!qdb_file_exists(file->staged))
		return file->listed != NULL || keep_if_source_lacks(search, file);
	is_patched = qdb_clone_find_patch(&file->name, patch);
	file->fd = OpenTransientFile(file->path, O_RDONLY | PG_BINARY);
	if (file->fd < 0)
		return skip_unreadable(file->path);
	if (fstat(file->fd, &st) != 0 || !S_ISREG(st.st_mode))
		ok = skip_unreadable(file->path);
	else
		ok = compare_pages(search, file, st.st_size / BLCKSZ, is_patched ? patch : file->staged, is_patched);
	CloseTransientFile(file->fd);
	return ok;
}

static bool
disputes_commits(const Search *search, const uint8 *own, const uint8 *source, TransactionId first)
{
	static const uint8 blank[BLCKSZ];
	const ControlFileData *control = &search->clone->control;
	QdbStatusCopy theirs = qdb_final_statuses(control, &control->checkPointCopy);
	QdbStatusCopy ours = search->own_statuses;
	TransactionId xid;

	for (int i = 0; i < SLRU_PAGES_PER_SEGMENT; i++)
	{
		theirs.page = source + i * BLCKSZ;
		ours.page = own + i * BLCKSZ;
		if (qdb_judge_status_page(&theirs, &ours, &(QdbStatusCopy) {blank}, BLCKSZ, first + i * QDB_XACTS_PER_PAGE,
								  &xid) != QDB_STATUS_USABLE)
			return true;
	}
	return false;
}

/* The server can still write these files, so they are not linked.  VACUUM removes old ones from pg_multixact. */
static bool
visit_status_file(Search *search, OwnFile *file, const char *name)
{
	static uint8 own[QDB_XACT_SEGMENT_SIZE];
	static uint8 source[QDB_XACT_SEGMENT_SIZE];
	ssize_t		length;
	QdbWorth	worth = QDB_WORTH_KEEPING;

	memset(own, 0, sizeof(own));
	memset(source, 0, sizeof(source));
	if (qdb_read_file(file->path, own, sizeof(own)) < 0)
		return skip_unreadable(file->path);
	length = qdb_read_file(file->staged, source, sizeof(source));
	if (length < 0 && errno != ENOENT)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", file->staged)));
	if (strncmp(file->path, "pg_xact/", strlen("pg_xact/")) == 0)
	{
		if (!disputes_commits(search, own, source, strtoul(name, NULL, 16) * QDB_XACTS_PER_SEGMENT))
			return true;
	}
	else if (search->has_diverged || !qdb_loses_entries(own, source, sizeof(own)))
		return true;
	else if (length < 0)
		worth = qdb_worth_if_source_lacks(&search->old);
	return qdb_keep_old_file(search->clone, file->path, worth, false);
}

/*
 * Each entry inherits the tablespace and database of its directory.  A clone must be able to replace a directory that
 * cannot be read.
 */
static bool
visit_directory(Search *search, const char *path, Oid tablespace, Oid database, Visit visit)
{
	QdbListing	dir = {path, QDB_LOG_FAILURE,.may_be_absent = true,.transient = true};
	bool		ok = true;

	while (ok && qdb_next_name(&dir))
	{
		OwnFile		file = {{tablespace, database}};

		strlcpy(file.path, dir.path, MAXPGPATH);
		snprintf(file.staged, MAXPGPATH, QDB_CLONE_DIR "/%s", dir.path);
		ok = dir.name[0] == '.' || (visit(search, &file, dir.name) && keep_alive(search));
	}
	(void) qdb_end_listing(&dir);
	return ok;
}

static bool
visit_database(Search *search, OwnFile *file, const char *name)
{
	return !OidIsValid(atooid(name)) ||
		visit_directory(search, file->path, file->name.tablespace, atooid(name), visit_database_file);
}

static bool
visit_tablespaces(Search *search)
{
	QdbListing	links = {QDB_TABLESPACE_LINKS, QDB_LOG_FAILURE,.may_be_absent = true,.transient = true};
	QdbTablespace space;
	bool		ok = true;

	while (ok && qdb_next_tablespace(&links, &space))
		ok = visit_directory(search, space.files, space.oid, InvalidOid, visit_database);
	(void) qdb_end_listing(&links);
	return ok;
}

/* Returns 0 if the state no longer knows this node's timeline. */
static XLogRecPtr
find_shared_end(const QdbState *state, TimeLineID timeline, XLogRecPtr end)
{
	XLogRecPtr	limit;

	while (!qdb_history_limit(state, qdb_current_grant(state), timeline, &limit))
	{
		const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);

		if (grant == NULL || grant->parent_timeline >= timeline)
			return InvalidXLogRecPtr;
		end = Min(end, grant->fork);
		timeline = grant->parent_timeline;
	}
	return Min(end, limit);
}

static bool
has_referee(const QdbState *state, const QdbClone *clone)
{
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		QdbPeerStatus peer = qdb_peer_status(member->id);

		if (!member->witness && member->id != clone->self.member && member->id != clone->source.member &&
			peer.connected && !qdb_clone_has_doubted(clone, member->id) &&
			(member->id == clone->holder.member || strcmp(peer.state, qdb_node_state_text(QDB_NODE_REPLICA)) == 0))
			return true;
	}
	return false;
}

/* A node whose recovery has failed has only the position in its control file. */
static void
describe_old_data(Search *search)
{
	const QdbClone *clone = search->clone;
	QdbState   *state = qdb_copy_state();
	ControlFileData control;
	bool		has_control = qdb_try_read_control(&control);
	TimeLineID	timeline;
	XLogRecPtr	end = GetXLogReplayRecPtr(&timeline);

	if (end == InvalidXLogRecPtr && has_control)
	{
		end = control.checkPoint;
		timeline = control.checkPointCopy.ThisTimeLineID;
	}
	search->old = (QdbOldData) {
		.redo = clone->state.redo,.shared_upto = find_shared_end(state, timeline, end),
		.was_following = qdb_shared->clone.requested || qdb_shared->damage.clone_reason[0] != '\0',
		.is_marked = qdb_is_marked(),.has_referee = has_referee(state, clone)
	};
	search->has_diverged = search->old.shared_upto < end;
	if (has_control && control.checkPoint <= search->old.shared_upto)
		search->own_statuses = qdb_final_statuses(&control, &control.checkPointCopy);
	pfree(state);
}

bool
qdb_clone_keep_old_data(QdbClone *clone)
{
	Search		search = {clone,.alive_us = qdb_now_us()};
	HASHCTL		ctl = {.keysize = offsetof(ListedFile, size),.entrysize = sizeof(ListedFile)};
	bool		ok;

	qdb_begin_keeping(clone);
	if (clone->joining || clone->self.witness)
		return true;
	describe_old_data(&search);
	search.listed = hash_create("listed files", 1024, &ctl, HASH_ELEM | HASH_BLOBS);
	ok = qdb_clone_visit_relations(clone, 0, note_listed, &search) &&
		visit_directory(&search, "pg_xact", InvalidOid, InvalidOid, visit_status_file) &&
		visit_directory(&search, "pg_multixact/offsets", InvalidOid, InvalidOid, visit_status_file) &&
		visit_directory(&search, "pg_multixact/members", InvalidOid, InvalidOid, visit_status_file) &&
		visit_directory(&search, "global", GLOBALTABLESPACE_OID, InvalidOid, visit_database_file) &&
		visit_directory(&search, "base", DEFAULTTABLESPACE_OID, InvalidOid, visit_database) &&
		visit_tablespaces(&search);
	hash_destroy(search.listed);
	return ok;
}
