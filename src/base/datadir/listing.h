/*-------------------------------------------------------------------------
 *
 * listing.h
 *		List a directory, or visit a tree, so that a failure cannot pass for the end.
 *
 *		QdbListing	dir = {XLOGDIR};
 *
 *		while (qdb_next_name(&dir))
 *			use(dir.name);
 *
 * Only the main thread can use these functions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_LISTING_H
#define QDB_BASE_DATADIR_LISTING_H

#include "postgres.h"

#include <dirent.h>
#include <sys/stat.h>

/* Unless it is transient, a listing allocates nothing from a memory context, and needs no transaction. */
typedef enum QdbOnFailure
{
	QDB_RAISE_FAILURE,			/* in the postmaster, that is FATAL */
	QDB_LOG_FAILURE,
	QDB_RETURN_FAILURE
} QdbOnFailure;

typedef struct QdbListing
{
	/* The caller sets these, and leaves the rest zero. */
	const char *directory;
	QdbOnFailure on_failure;
	bool		may_be_absent;	/* a directory that does not exist is empty */
	bool		with_status;	/* skips an entry that has been removed meanwhile */
	bool		transient;		/* the loop can raise an error; implied by QDB_RAISE_FAILURE */

	/* The current entry. */
	const char *name;
	char		path[MAXPGPATH];
	struct stat status;			/* from lstat(), if with_status is set */

	int			error;			/* the errno that has ended the listing, or 0 */
	bool		ended;
	DIR		   *stream;
} QdbListing;

/* Skips "." and "..".  Returns false at the end and after a failure, and has then closed the directory. */
extern bool qdb_next_name(QdbListing *dir);

/*
 * Required after a loop that can be left early, and with QDB_RETURN_FAILURE.  Returns false, and sets errno, if the
 * listing has failed.  Otherwise it preserves errno, which can say why the loop was left.  The current entry remains
 * valid.
 */
extern bool qdb_end_listing(QdbListing *dir);

/* Ends the listing with errno.  "what" completes "could not".  Returns false. */
extern bool qdb_fail_listing(QdbListing *dir, const char *what, const char *path);

typedef bool (*QdbTreeVisit) (const char *path, const struct stat *status, void *arg);

/*
 * Visits everything below a directory, each subdirectory after its contents.  Follows no symbolic link but the root.
 * Returns false after a failure, or as soon as a visit does.
 */
extern bool qdb_visit_tree(const char *root, QdbOnFailure on_failure, QdbTreeVisit visit, void *arg);

#endif							/* QDB_BASE_DATADIR_LISTING_H */
