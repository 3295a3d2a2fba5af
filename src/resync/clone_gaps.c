/*-------------------------------------------------------------------------
 *
 * clone_gaps.c
 *		Detect a standby that has lost a relation file, or the end of one.
 *
 * No checksum covers the length of a file.  The primary is therefore asked for the
 * block after the end of each listed relation, and for the first block of each
 * unlisted file that this node has.  If that block last changed before the
 * source's restartpoint, the source should have it.
 *
 * A concurrent CREATE DATABASE or an orphaned file can look the same.  The only
 * consequence is that the clone uses another source.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "common/relpath.h"
#include "storage/bufpage.h"
#include "storage/fd.h"
#include "utils/hsearch.h"

#include "resync/clone.h"
#include "server/files.h"

typedef struct Listing
{
	HTAB	   *files;
	QdbRelationName last;		/* the list is grouped by directory */
} Listing;

typedef struct FileKey
{
	uint32		numbers[5];
} FileKey;

static bool
search(Listing *listing, const QdbRelationName *name, ForkNumber fork, uint32 segment, HASHACTION action)
{
	FileKey		key = {{name->tablespace, name->database, name->relation, fork, segment}};

	return hash_search(listing->files, &key, action, NULL) != NULL;
}

static bool
note_listed(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *listing)
{
	return search(listing, &entry->relation, (ForkNumber) entry->relation.fork, entry->relation.segment, HASH_ENTER);
}

static bool
take_block(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	QdbClone   *clone = arg;
	const QdbRelationName *name = &request->relation;
	PGAlignedBlock page;
	XLogRecPtr	lsn;
	char		path[MAXPGPATH];

	if (answer->length != BLCKSZ)
		return true;
	memcpy(page.data, answer->data, BLCKSZ);
	lsn = PageGetLSN((Page) page.data);
	if (lsn == InvalidXLogRecPtr || lsn > clone->state.redo)
		return true;
	qdb_relation_path(name->database, name->tablespace, name->relation, MAIN_FORKNUM, 0, path, MAXPGPATH);
	return qdb_fetch_fail(clone->fetch, "block %u of relation %s is missing on %s",
						  request->blocks[0], path, qdb_member_label(clone->source.member));
}

static bool
probe(QdbClone *clone, const QdbRelationName *name, uint64 size)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_BLOCKS,.relation = *name,.nblocks = 1};

	request.blocks[0] = name->segment * RELSEG_SIZE + size / BLCKSZ;
	request.relation.segment = 0;
	return qdb_fetch_ask(clone->primary, &request, take_block, clone);
}

/* The local directory may be the damage that this clone repairs, so a failure to read it is only logged. */
static bool
probe_unlisted(QdbClone *clone, Listing *listing)
{
	QdbRelationName name = {.tablespace = listing->last.tablespace,.database = listing->last.database};
	char	   *path = GetDatabasePath(name.database, name.tablespace);
	DIR		   *dir = AllocateDir(path);
	const struct dirent *entry;
	bool		ok = true;

	while (ok && (dir != NULL || errno != ENOENT) && (entry = ReadDirExtended(dir, path, LOG)) != NULL)
	{
		ForkNumber	fork;

		if (qdb_parse_relation_file(entry->d_name, &name.relation, &fork, &name.segment) && fork == MAIN_FORKNUM &&
			qdb_relation_name_ok(&name) && !search(listing, &name, MAIN_FORKNUM, name.segment, HASH_FIND) &&
			!search(listing, &name, INIT_FORKNUM, 0, HASH_FIND))
			ok = probe(clone, &name, 0);
	}
	FreeDir(dir);
	pfree(path);
	return ok;
}

static bool
probe_listed(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *arg)
{
	Listing    *listing = arg;
	const QdbRelationName *name = &entry->relation;
	bool		first = name->tablespace != listing->last.tablespace || name->database != listing->last.database;

	listing->last = *name;
	if (first && !probe_unlisted(clone, listing))
		return false;
	if (name->fork != MAIN_FORKNUM ||
		(entry->size / BLCKSZ >= RELSEG_SIZE && search(listing, name, MAIN_FORKNUM, name->segment + 1, HASH_FIND)))
		return true;
	return probe(clone, name, entry->size);
}

bool
qdb_clone_check_gaps(QdbClone *clone)
{
	HASHCTL		ctl = {.keysize = sizeof(FileKey),.entrysize = sizeof(FileKey)};
	Listing		listing = {0};
	bool		ok;

	if (clone->resumed || clone->pages.primary == NULL)
		return true;
	listing.files = hash_create("relation files of the source", 1024, &ctl, HASH_ELEM | HASH_BLOBS);
	ok = qdb_clone_visit_relations(clone, 0, note_listed, &listing) &&
		qdb_clone_visit_relations(clone, 0, probe_listed, &listing) && qdb_fetch_finish(clone->primary);
	hash_destroy(listing.files);
	return ok;
}
