/*-------------------------------------------------------------------------
 *
 * archive.h
 *		An archive module that wraps the user's archive library or command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_ARCHIVE_H
#define QDB_SERVER_ARCHIVE_H

#include "server/server.h"

typedef struct QdbArchiver
{
	void		(*start) (void);	/* called in the archiver before the first
									 * file */
	bool		(*archive) (const char *name, const char *path);	/* false: retry later */
} QdbArchiver;

/* Install the module if archiving is enabled.  Repeated calls have no effect. */
extern void qdb_install_archiver(const QdbArchiver *archiver);

/* Is archiving on, with a command or a library? */
extern bool qdb_archive_is_configured(void);

/* Archive a file with the user's archive_library, or else archive_command. */
extern bool qdb_next_archive(const char *name, const char *path);

/* The value that archive_library had when the archiver was installed. */
extern const char *qdb_wrapped_archive_library(void);

#endif							/* QDB_SERVER_ARCHIVE_H */
