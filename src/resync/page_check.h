/*-------------------------------------------------------------------------
 *
 * page_check.h
 *		Verify fetched pages, and replace damaged ones from other members.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_PAGE_CHECK_H
#define QDB_RESYNC_PAGE_CHECK_H

#include "nodes/pg_list.h"
#include "resync/fetch.h"
#include "server/files.h"
#include "storage/block.h"

typedef struct QdbPageCheck
{
	/* Set by the clone or rewind. */
	const QdbIdentity *self;
	const QdbFilesWelcome *welcome; /* the primary's */
	uint64		source;
	QdbFetch   *fetch;			/* to the source */
	const ControlFileData *control; /* the source's */
	uint64		holder;
	QdbFetch   *primary;		/* NULL: it is the source, or is not to be asked */
	XLogRecPtr	redo;			/* where replay will start */

	List	   *suspects;		/* staged pages that are invalid, zero or missing */
	bool		alone;			/* no other member could be asked last time */
	int64		forced_us;		/* when a restartpoint was last requested */
	XLogRecPtr	reach;			/* replacements need the WAL up to here */
} QdbPageCheck;

/*
 * Verifies the pages that the caller stages in the file "staged" from "offset" on, and returns what it must write:
 * see qdb_with_checksums().  "first" counts from the start of the relation.
 */
extern const uint8 *qdb_verify_pages(QdbPageCheck *check, const QdbRelationName *relation, BlockNumber first,
									 const uint8 *data, uint32 length, const char *staged, uint64 offset);

static inline void
qdb_name_segment_file(const QdbRelationName *name, char *path, Size size)
{
	qdb_relation_path(name->database, name->tablespace, name->relation, (ForkNumber) name->fork, name->segment,
					  path, size);
}

/* PostgreSQL rebuilds the other forks. */
static inline bool
qdb_fork_is_essential(uint8 fork)
{
	return fork == MAIN_FORKNUM || fork == INIT_FORKNUM;
}

/* The source has listed this block of the relation's segment, but has not sent it. */
extern void qdb_note_missing_page(QdbPageCheck *check, const QdbRelationName *relation, BlockNumber in_segment);

/* "page" is another member's copy of a block that the source lacks.  Fails the source's fetch if that is damage. */
extern bool qdb_may_lack_page(const QdbPageCheck *check, const QdbRelationName *relation, BlockNumber block,
							  const uint8 *page);

/* Connects to a streaming standby that stores tables and is not the source.  NULL if the member is none, or fails. */
extern QdbFetch *qdb_open_standby(const QdbPageCheck *check, const QdbMember *member);

/*
 * Overwrites the suspects in their staged files.  No request may be in progress, and no write buffered.  If a page
 * has no intact copy, fails the source's fetch and returns false.  Raises errors of the file system.
 */
extern bool qdb_replace_suspects(QdbPageCheck *check);

#endif							/* QDB_RESYNC_PAGE_CHECK_H */
