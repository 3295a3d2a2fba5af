/*-------------------------------------------------------------------------
 *
 * inner_tablespaces.c
 *		Find the tablespaces that are inside this member's data directory.
 *
 * pgBackRest refuses to back up such a server.  The list is compared between
 * members like a parameter, so that the cluster reports the problem before the
 * member becomes the primary.
 *
 * The links are read but not followed, because a tablespace's file system may
 * hang.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "miscadmin.h"
#include "nodes/pg_list.h"

#include "base/datadir/tablespaces.h"
#include "config/config.h"

#define RELIST_US	INT64CONST(2000000)

static char found[256] = "none";

static bool
leads_inside(const char *target)
{
	char		resolved[MAXPGPATH];

	return path_is_prefix_of_path(DataDir, target) ||
		(getcwd(resolved, sizeof(resolved)) != NULL && path_is_prefix_of_path(resolved, target));
}

/* Two changes within one tick of the kernel's clock have the same time, so the directory is listed now and then. */
static bool
may_have_changed(void)
{
	static struct timespec changed;
	static int64 next_us = 0;
	struct stat st = {0};

	if (stat(QDB_TABLESPACE_LINKS, &st) == 0 && memcmp(&st.st_ctim, &changed, sizeof(changed)) == 0 &&
		qdb_now_us() < next_us)
		return false;
	changed = st.st_ctim;
	next_us = qdb_now_us() + RELIST_US;
	return true;
}

bool
qdb_find_inner_tablespaces(void)
{
	QdbListing	links = {QDB_TABLESPACE_LINKS, QDB_RETURN_FAILURE};
	QdbTablespace space;
	List	   *oids = NIL;
	char		text[sizeof(found)] = "";

	if (!may_have_changed())
		return false;
	while (qdb_next_tablespace(&links, &space))
	{
		if (leads_inside(space.location))
			oids = lappend_oid(oids, space.oid);
	}
	list_sort(oids, list_oid_cmp);
	for (int i = 0; i < list_length(oids); i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%u", i > 0 ? ", " : "", list_nth_oid(oids, i));
	if (oids == NIL)
		strlcpy(text, "none", sizeof(text));
	list_free(oids);

	/* A clone replaces the directory.  The last list then stays. */
	if (!qdb_end_listing(&links) || strcmp(text, found) == 0)
		return false;
	strlcpy(found, text, sizeof(found));
	return true;
}

const char *
qdb_inner_tablespaces(void)
{
	return found;
}
