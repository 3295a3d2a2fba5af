/*-------------------------------------------------------------------------
 *
 * voter_list.h
 *		The list of voters in quantadb.voters.
 *
 * Entries are separated by commas and have the form "host[:port][/witness]",
 * where the port is the node's HTTP port.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BOOTSTRAP_VOTER_LIST_H
#define QDB_CORE_BOOTSTRAP_VOTER_LIST_H

#include "core/state/input.h"

#define QDB_MAX_LISTED			9

typedef struct QdbListed
{
	QdbAddress	address;		/* the host is in lower case */
	bool		witness;
} QdbListed;

/* In the order in which they were written. */
typedef struct QdbVoters
{
	uint32_t	n;				/* 0: there is no list */
	QdbListed	entries[QDB_MAX_LISTED];
} QdbVoters;

/*
 * Parse a list, which may be empty.  On failure, returns false and stores a
 * sentence in why (QDB_REASON_SIZE bytes).  Unused bytes of *voters are zero.
 */
extern bool qdb_read_voters(const char *text, uint16_t default_port, QdbVoters *voters, char *why);

/* Return the position of the entry with this host and HTTP port, or -1. */
extern int	qdb_find_listed(const QdbVoters *voters, const char *host, uint16_t http_port);

/* Equal for lists with the same entries in any order; 0 only for the empty list. */
extern uint64_t qdb_voters_digest(const QdbVoters *voters);

#endif							/* QDB_CORE_BOOTSTRAP_VOTER_LIST_H */
