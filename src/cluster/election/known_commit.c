/*-------------------------------------------------------------------------
 *
 * known_commit.c
 *		Remember the last commit that this node has heard of (I30).
 *
 * A disk that goes back in time takes its floor with it, so only the other members can know what is missing.  The
 * primary puts the end of a record that has reached a quorum into its heartbeats, and every member passes on the
 * latest one that it has heard.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/election/election.h"

static QdbWalMark known;
static char known_in[QDB_CLUSTER_ID_SIZE];

void
qdb_learn_commit(QdbWalMark mark)
{
	/* quantadb_recover() gives up the commits that the survivors lack. */
	if (strcmp(known_in, qdb_co.self.cluster_id) != 0)
	{
		strlcpy(known_in, qdb_co.self.cluster_id, sizeof(known_in));
		known = qdb_mark(0, 0);
	}
	if (mark.lsn != 0 && qdb_mark_precedes(known, mark))
		known = mark;
}

QdbWalMark
qdb_known_commit(void)
{
	XLogRecPtr	own = qdb_shared->seat.open_epoch != 0 ? pg_atomic_read_u64(&qdb_shared->quorum.record_end) : 0;

	qdb_learn_commit(qdb_mark(qdb_shared->seat.timeline, own));
	return known;
}
