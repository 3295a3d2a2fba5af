/*-------------------------------------------------------------------------
 *
 * mark.c
 *		The durable mark of a member whose data differs.
 *
 * The mark is the existence of a file, so damage to its contents cannot remove it.  The plan of a
 * clone removes the file together with the old data.  A rewind keeps it.  An operator can create or
 * remove the file at any time.
 *
 * A marked member refuses queries on user data, and a primary also hands over.  The member can still be elected as
 * the last resort, but serves no clients until an operator removes the mark.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "access/xlog.h"
#include "common/hashfn.h"
#include "storage/fd.h"

#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "base/datadir/marked.h"
#include "cluster/election/election.h"

#define WHY		"quantadb verify has found that its data differs"

/* The file begins with this if a clone was requested, because a primary restarts before it can be cloned. */
#define RECLONE	"reclone "

#define LOOK_US	(1000 * 1000)

bool		qdb_read_if_marked = false;

static bool
wants_clone(void)
{
	char		start[sizeof(RECLONE)] = "";

	return qdb_read_file(QDB_DIFFERS_FILE, start, sizeof(start) - 1) > 0 && strcmp(start, RECLONE) == 0;
}

/* Changes whenever the node is marked.  A file that cannot be read counts as a mark. */
uint64
qdb_differs_mark_id(void)
{
	unsigned char contents[2 * QDB_REASON_SIZE];
	ssize_t		length = qdb_read_file(QDB_DIFFERS_FILE, contents, sizeof(contents));

	if (length < 0)
		return errno == ENOENT ? 0 : 1;
	return hash_bytes_extended(contents, length, 0) | 1;
}

static void
publish_mark(bool is_stored)
{
	qdb_set_unrepaired(QDB_DAMAGE_TABLE, WHY);
	qdb_shared_compare->mark_is_stored = is_stored;
}

static void
withdraw_mark(void)
{
	qdb_shared_compare->mark_is_stored = qdb_shared_compare->has_unsaved_pages = false;
	qdb_set_unrepaired(QDB_DAMAGE_TABLE, NULL);
}

void
qdb_load_differs_mark(void)
{
	if (qdb_differs_mark_id() != 0)
		publish_mark(true);
	if (wants_clone())
		qdb_request_clone_for_damage(WHY);
}

void
qdb_set_differs_mark(uint64 request_id, const char *what, bool reclone)
{
	char	   *contents = psprintf("%s" UINT64_FORMAT " %s\n", reclone || wants_clone() ? RECLONE : "",
									request_id, what);
	bool		is_new = qdb_differs_mark_id() == 0;
	bool		is_stored = qdb_write_file(QDB_DIFFERS_FILE, contents, strlen(contents));

	publish_mark(is_stored);
	if (is_new)
		qdb_damage_found(QDB_DAMAGE_TABLE, what);
	if (!is_stored)
		ereport(ERROR, (errmsg("could not write file \"%s\"", QDB_DIFFERS_FILE)));
}

/* A run must not clear what another one has found meanwhile. */
void
qdb_clear_differs_mark(uint64 id)
{
	if (qdb_differs_mark_id() != id)
		ereport(ERROR, (errmsg("another comparison has changed the mark of this node")));
	qdb_shared_compare->mark_is_stored = false;
	if (id != 0)
	{
		durable_unlink(QDB_DIFFERS_FILE, ERROR);
		qdb_damage_repaired(QDB_DAMAGE_TABLE, "quantadb verify has found that the data no longer differs");
	}
	withdraw_mark();
}

const char *
qdb_why_differs_mark_refuses(bool writes)
{
	return qdb_read_if_marked && !writes ? NULL : WHY;
}

/* A step-down ends the sessions, and among them can be the one that has yet to report the difference. */
void
qdb_stay_primary_for(int64 us)
{
	pg_atomic_write_u64(&qdb_shared_compare->stays_until_us, qdb_now_us() + us);
}

/* The flag is read first, because the worker sets it after it has written the file. */
static void
follow_file(void)
{
	bool		was_stored = qdb_shared_compare->mark_is_stored;
	QdbPresence presence = qdb_name_presence(QDB_DIFFERS_FILE);

	if (presence == QDB_PRESENT && !was_stored)
		publish_mark(true);
	else if (presence == QDB_ABSENT && was_stored)
	{
		withdraw_mark();
		qdb_damage_repaired(QDB_DAMAGE_TABLE, "the file " QDB_DIFFERS_FILE " was removed");
	}
}

/* In the coordinator.  As a standby, this node would let replay overwrite the pages that it could not save. */
void
qdb_act_on_differs_mark(void)
{
	static int64 next_look_us = 0;
	QdbSharedCompare *shared = qdb_shared_compare;

	if (qdb_co.now_us >= next_look_us)
	{
		next_look_us = qdb_co.now_us + LOOK_US;
		follow_file();
	}
	if (qdb_is_marked() && !RecoveryInProgress() && !shared->has_unsaved_pages &&
		qdb_co.now_us >= (int64) pg_atomic_read_u64(&shared->stays_until_us))
		qdb_step_down_for_damage(WHY);
}
