/*-------------------------------------------------------------------------
 *
 * summarizer.h
 *		Version compatibility for the WAL summarizer.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SUMMARIZER_H
#define QDB_SERVER_SUMMARIZER_H

#include "server/server.h"

#include "utils/guc.h"

/*
 * Does a summarizer run that reads each timeline only from that timeline's own segments (postgres.md 144)?  That
 * depends on the minor release of the running server, and not on that of the headers.
 */
static inline bool
qdb_summarizer_needs_own_segments(void)
{
#if PG_VERSION_NUM >= 170000 && PG_VERSION_NUM < 190000
	int			minor = atoi(GetConfigOption("server_version_num", false, false)) % 100;

	return minor < (PG_VERSION_NUM < 180000 ? 11 : 6) &&
		strcmp(GetConfigOption("summarize_wal", false, false), "on") == 0;
#else
	return false;
#endif
}

#endif							/* QDB_SERVER_SUMMARIZER_H */
