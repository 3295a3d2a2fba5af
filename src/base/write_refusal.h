/*-------------------------------------------------------------------------
 *
 * write_refusal.h
 *		The reasons for which a primary refuses writes, although it has the role and a majority.
 *
 * Each commit is checked against this list (session/fence.c).  The health checks and the list of problems use it too,
 * so that they cannot call a cluster healthy that commits nothing.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WRITE_REFUSAL_H
#define QDB_BASE_WRITE_REFUSAL_H

#include "base/bootstrap.h"
#include "base/datadir/marked.h"

typedef enum QdbWriteRefusal
{
	QDB_WRITES_ACCEPTED,
	QDB_REFUSED_MARKED,
	QDB_REFUSED_NO_QUORUM_WAIT,
	QDB_REFUSED_FORMING
} QdbWriteRefusal;

/* Sets *why to a static text, or to NULL if writes are accepted. */
static inline QdbWriteRefusal
qdb_find_write_refusal(const char **why)
{
	if ((*why = qdb_why_mark_refuses(true)) != NULL)
		return QDB_REFUSED_MARKED;
	if ((*why = qdb_why_commits_do_not_wait()) != NULL)
		return QDB_REFUSED_NO_QUORUM_WAIT;
	if (!qdb_is_bootstrapping())
		return QDB_WRITES_ACCEPTED;
	*why = qdb_why_bootstrapping();
	return QDB_REFUSED_FORMING;
}

static inline const char *
qdb_why_writes_are_refused(void)
{
	const char *why;

	(void) qdb_find_write_refusal(&why);
	return why;
}

#endif							/* QDB_BASE_WRITE_REFUSAL_H */
