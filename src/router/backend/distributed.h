/*-------------------------------------------------------------------------
 *
 * distributed.h
 *		What a routed session asks about statements that run on other clusters, and what it offers in return.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_DISTRIBUTED_H
#define QDB_ROUTER_BACKEND_DISTRIBUTED_H

#include "base/base.h"

#include "nodes/plannodes.h"

#include "core/router/request.h"

typedef struct QdbDistributed
{
	/* Events of a routed session. */
	void		(*after_login) (void);
	void		(*after_executor_start) (const PlannedStmt *plan);
	void		(*before_utility) (const Node *node);
	void		(*before_commit) (void);
	void		(*after_transaction) (void);
	void		(*after_request) (char status);

	/* Does the database have distributed tables now?  Did it at the last statement? */
	bool		(*is_in_database) (void);
	bool		(*was_in_database) (void);

	/* A call of such a function does not tie the session to this server. */
	bool		(*is_own_function) (Oid function);

	/* In addition, what the call does ends with the transaction. */
	bool		(*is_query_function) (Oid function);

	/* In addition, the call can be repeated on another primary. */
	bool		(*is_harmless_function) (Oid function);
} QdbDistributed;

/* NULL unless a feature has the table.  Nobody is told then, and every answer is false. */
extern const QdbDistributed *qdb_distribution;

#define qdb_tell_distributed(event, ...)	(qdb_distribution ? qdb_distribution->event(__VA_ARGS__) : (void) 0)
#define qdb_ask_distributed(question, ...)	(qdb_distribution && qdb_distribution->question(__VA_ARGS__))

extern const QdbRouteHello *qdb_route_hello;	/* NULL if not routed */

extern bool qdb_is_serving(void);	/* false during login and restore */
extern void qdb_set_pin(uint16 pin, bool holds);
extern void qdb_record_effect(void);
extern void qdb_forbid_replay(const char *why);
extern void qdb_keep_request_in_doubt(void);
extern void qdb_wait_briefly(void);

/* Like qdb_fence_caller(), for an action that only reads. */
extern void qdb_check_caller(const char *action);

#endif							/* QDB_ROUTER_BACKEND_DISTRIBUTED_H */
