/*-------------------------------------------------------------------------
 *
 * stand_in.h
 *		Decide when the primary must hear of a transaction on a replica.
 *
 * docs/internals/protocol.md has the argument for I34, and test/model/stand_in.pml the model.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_STAND_IN_H
#define QDB_CORE_ROUTER_STAND_IN_H

#include "core/router/route.h"

/* What a router knows of a session's backend on the primary.  All zero for one of release 0.5.0. */
typedef struct QdbStandInState
{
	bool		is_supported;
	uint8_t		checks;			/* QdbChecks */
	bool		has_block;		/* these four are as the last STAND_IN note has said */
	bool		has_request;
	bool		is_alone;
	bool		is_unrepeatable;
	bool		is_outdated;	/* the block has changed since */
	int64_t		sent_us;		/* when that note was sent */
	uint32_t	unanswered;		/* checks */
	bool		has_passed;		/* the last one that was answered */
	bool		has_reloaded;	/* the session's defaults may have changed */
	bool		rest_can_wait;	/* as the last RECALL note has said */
	bool		owes_rest;		/* the link rests, and its backend has not been told */
} QdbStandInState;

/* What a response of a replica has done. */
typedef struct QdbReadingChange
{
	char		status;			/* after it */
	bool		has_relations;
	bool		changes_block;	/* it has begun or ended one, or has locked more */
} QdbReadingChange;

extern QdbReadingChange qdb_compare_readings(char old_status, const QdbReading *old, char status,
											 const QdbReading *reading);

/* Must the backend on the primary agree before the client gets this response? */
extern bool qdb_needs_check(const QdbStandInState *state, QdbReadingChange change);

/* Does that backend need a STAND_IN note?  "is_running" is true while a replica has a request. */
extern bool qdb_stand_in_lags(const QdbStandInState *state, char status, bool has_replica, bool is_running);

#endif							/* QDB_CORE_ROUTER_STAND_IN_H */
