/*-------------------------------------------------------------------------
 *
 * tablespaces.h
 *		List the tablespaces, and tell whether their files are there.
 *
 *		QdbListing	links = {QDB_TABLESPACE_LINKS};
 *		QdbTablespace space;
 *
 *		while (qdb_next_tablespace(&links, &space))
 *			use(space.files);
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_TABLESPACES_H
#define QDB_BASE_DATADIR_TABLESPACES_H

#include "base/datadir/listing.h"

/* A clone replaces this directory, so it can be absent until recovery starts. */
#define QDB_TABLESPACE_LINKS	"pg_tblspc"

typedef struct QdbTablespace
{
	Oid			oid;
	const char *link;			/* pg_tblspc/OID; valid until the next one is listed */
	char		location[MAXPGPATH];	/* the link's target, or "" if in place */
	char		files[MAXPGPATH];	/* this server version's directory, by way of the link */
} QdbTablespace;

typedef enum QdbTablespaceState
{
	QDB_TABLESPACE_MOUNTED,
	QDB_TABLESPACE_IN_PLACE,
	QDB_TABLESPACE_MISSING,		/* not mounted, lost, or being created or dropped */
	QDB_TABLESPACE_UNREADABLE	/* see errno */
} QdbTablespaceState;

/*
 * Works like qdb_next_name().  Skips names that are not OIDs: those are the user's, and can be the location of a
 * tablespace.  Does not touch the tablespace's volume, which could hang.
 */
extern bool qdb_next_tablespace(QdbListing *links, QdbTablespace *space);

extern QdbTablespaceState qdb_tablespace_state(const QdbTablespace *space);

/* Raises an error if it is unreadable. */
extern bool qdb_tablespace_is_missing(const QdbTablespace *space);

#endif							/* QDB_BASE_DATADIR_TABLESPACES_H */
