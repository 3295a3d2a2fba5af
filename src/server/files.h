/*-------------------------------------------------------------------------
 *
 * files.h
 *		Version compatibility for relation file names.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_FILES_H
#define QDB_SERVER_FILES_H

#include "server/server.h"

#include "common/relpath.h"
#include "storage/reinit.h"

/* "size" is the size of the "path" buffer. */
static inline void
qdb_relation_path(Oid database, Oid tablespace, Oid relation, ForkNumber fork, uint32 segment,
				  char *path, Size size)
{
#if PG_VERSION_NUM >= 180000
	RelPathStr	found = GetRelationPath(database, tablespace, relation, INVALID_PROC_NUMBER, fork);
	const char *base = found.str;
#elif PG_VERSION_NUM >= 170000
	char	   *base = GetRelationPath(database, tablespace, relation, INVALID_PROC_NUMBER, fork);
#else
	char	   *base = GetRelationPath(database, tablespace, relation, InvalidBackendId, fork);
#endif

	if (segment == 0)
		strlcpy(path, base, size);
	else
		snprintf(path, size, "%s.%u", base, segment);
#if PG_VERSION_NUM < 180000
	pfree(base);
#endif
}

/*
 * Parse the relation number, fork and segment from a file name.  Returns false
 * if it is not a relation file, or belongs to a temporary relation.
 */
static inline bool
qdb_parse_relation_file(const char *name, Oid *relation, ForkNumber *fork, uint32 *segment)
{
#if PG_VERSION_NUM >= 170000
	RelFileNumber number;
	unsigned	segno;

	if (!parse_filename_for_nontemp_relation(name, &number, fork, &segno))
		return false;
	*relation = number;
	*segment = segno;
#else
	int			oidchars;
	const char *dot = strchr(name, '.');

	if (!parse_filename_for_nontemp_relation(name, &oidchars, fork))
		return false;
	*relation = (Oid) strtoul(name, NULL, 10);
	*segment = dot != NULL ? (uint32) strtoul(dot + 1, NULL, 10) : 0;
#endif
	return true;
}

#endif							/* QDB_SERVER_FILES_H */
