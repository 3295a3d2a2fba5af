/*-------------------------------------------------------------------------
 *
 * citus_error.c
 *		Recognize the errors of Citus that a change of primary causes.
 *
 * Citus reports these with codes that no driver retries, and drops a worker's SQLSTATE at the end of a COPY.
 * Only the message is left to go by.
 *
 *-------------------------------------------------------------------------
 */
#include "core/shards/citus_error.h"

#include <stddef.h>
#include <string.h>

static const struct
{
	const char *sqlstate;
	const char *prefix;
	const char *replacement;
}			rules[] = {
	/* from a link or a worker, at the end of a COPY */
	{"XX000", "transaction was rolled back because the session ", "40001"},
	{"XX000", "statement was rolled back because the session ", "40001"},
	{"XX000", "lost connection to the server", "08006"},
	{"XX000", "could not move the session to another server", "08006"},
	{"XX000", "the router timed out ", "08006"},
	{"XX000", "terminating connection ", "08006"},

	/* from libpq */
	{"XX000", "server closed the connection unexpectedly", "08006"},
	{"XX000", "could not receive data from server", "08006"},
	{"XX000", "could not send data to server", "08006"},
	{"XX000", "no connection to the server", "08006"},
	{"XX000", "connection not open", "08006"},

	/* from Citus */
	{"XX000", "failure on connection marked as essential", "08006"},
	{"XX000", "postmaster was shut down, exiting", "08007"},
	{"58030", "failed to COPY to shard ", "08006"},
	{"58030", "failed to complete COPY on ", "08006"},

	/* An intermediate result is a file, which the next primary lacks. */
	{"CIINF", "", "40001"},
	{"58P01", "could not open file \"base/pgsql_job_cache/", "40001"},
};

const char *
qdb_citus_sqlstate(const char *sqlstate, const char *message)
{
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
	{
		if (strcmp(sqlstate, rules[i].sqlstate) == 0 && strncmp(message, rules[i].prefix, strlen(rules[i].prefix)) == 0)
			return rules[i].replacement;
	}
	return NULL;
}
