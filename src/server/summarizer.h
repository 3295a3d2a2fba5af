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

#include <signal.h>

#if PG_VERSION_NUM >= 170000
#include "postmaster/walsummarizer.h"
#endif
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

/* After an error, such a summarizer keeps the switch point of a later timeline.  The postmaster starts a new one. */
static inline void
qdb_restart_summarizer(void)
{
#if PG_VERSION_NUM >= 170000
	TimeLineID	timeline;
	XLogRecPtr	summarized;
	XLogRecPtr	pending;
	int			pid;

	GetWalSummarizerState(&timeline, &summarized, &pending, &pid);
	if (pid > 0)
		(void) kill(pid, SIGTERM);
#endif
}

#endif							/* QDB_SERVER_SUMMARIZER_H */
