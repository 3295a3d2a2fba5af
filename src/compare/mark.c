/*-------------------------------------------------------------------------
 *
 * mark.c
 *		The durable mark of a member whose data differs.
 *
 * The mark is the existence of a file, so damage to its contents cannot remove it.  The plan of a
 * clone removes the file together with the old data.  A rewind keeps it.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "common/hashfn.h"
#include "storage/fd.h"

#include "base/datadir/damage.h"
#include "base/datadir/file.h"

#define WHY		"quantadb verify has found that its data differs"

/* The file begins with this if a clone was requested, because a primary restarts before it can be cloned. */
#define RECLONE	"reclone "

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

void
qdb_load_differs_mark(void)
{
	if (qdb_differs_mark_id() != 0)
		qdb_set_unrepaired(QDB_DAMAGE_TABLE, WHY);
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

	qdb_set_unrepaired(QDB_DAMAGE_TABLE, WHY);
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
	if (id != 0)
	{
		durable_unlink(QDB_DIFFERS_FILE, ERROR);
		qdb_damage_repaired(QDB_DAMAGE_TABLE, "quantadb verify has found that the data no longer differs");
	}
	qdb_set_unrepaired(QDB_DAMAGE_TABLE, NULL);
}
