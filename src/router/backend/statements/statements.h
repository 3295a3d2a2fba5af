/*-------------------------------------------------------------------------
 *
 * statements.h
 *		Prepared statements, which the router stores for the next backend.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_STATEMENTS_STATEMENTS_H
#define QDB_ROUTER_BACKEND_STATEMENTS_STATEMENTS_H

#include "router/backend/receipt/receipt.h"

#include "utils/plancache.h"

/* ---- signature.c ---- */
extern void qdb_take_signature(const char *source, const Query *query, const Oid *types, int ntypes);

/* The next Parse is the router's, and restores the unnamed statement.  The second is called at its end. */
extern void qdb_expect_unnamed(QdbBytes signature);
extern void qdb_forget_unnamed(void);

/* ---- shape.c ---- */
typedef struct QdbShaped
{
	char		name[NAMEDATALEN];
	CachedPlanSource *source;	/* not saved */
	TimestampTz prepare_time;
} QdbShaped;

/* Pins the session if the shape is too large for a note. */
extern void qdb_send_shape(const CachedPlanSource *source, int location, int length);
extern void qdb_read_shape(QdbBytes packed, QdbBytes body, bool from_sql, QdbShaped *statement);

/* Where a shape has the time of preparation.  The rest is the same for equal statements. */
#define QDB_SHAPE_TIME_OFFSET	6

/* ---- lending.c: for a shared backend.  The arguments are those of qdb_read_shape(). ---- */
typedef struct QdbKept QdbKept;

/* Returns NULL unless such a statement can be lent.  Otherwise *name is what the session calls it. */
extern QdbKept *qdb_find_kept(QdbBytes shape, QdbBytes body, bool from_sql, const char **name);
extern void qdb_lend(QdbKept *kept, QdbBytes shape, const char *name);

/* Called for a statement that has just been stored. */
extern void qdb_keep(QdbBytes shape, QdbBytes body, bool from_sql, const QdbShaped *statement);

/* Leaves PostgreSQL without named statements. */
extern void qdb_take_statements_back(void);

/* ---- supply.c ---- */
extern bool qdb_router_confirms;

/* Returns when the router has processed all notes that were sent, unless it is too old to say so. */
extern void qdb_await_router(void);

extern void qdb_receive_supply(uint32 nshapeless);

/* For the route auto and for shared backends, which get items from the login on.  Errors in take_turn are FATAL. */
extern void qdb_expect_turns(void (*take_turn) (QdbBytes note));
extern void qdb_renew_supply(bool drops, bool lacks);
extern void qdb_switch_supply(const QdbSwitch *change);

extern void qdb_report_client_check(void);
extern bool qdb_belongs_to_supply(char type, QdbBytes body);
extern void qdb_supply_for_query(const Query *query);
extern void qdb_supply_for_function(Oid function);
extern void qdb_supply_before_utility(const Node *node);
extern void qdb_supply_after_utility(NodeTag kind, const PlannedStmt *pstmt);

#endif							/* QDB_ROUTER_BACKEND_STATEMENTS_STATEMENTS_H */
