/*-------------------------------------------------------------------------
 *
 * prepared.h
 *		Create a prepared statement without analyzing it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SESSION_PREPARED_H
#define QDB_SERVER_SESSION_PREPARED_H

#include "server/server.h"

#include "commands/prepare.h"
#include "nodes/parsenodes.h"
#include "utils/plancache.h"

/* Returns the head of the ring of all saved CachedPlanSources. */
extern const dlist_node *qdb_saved_statements(void);

/* Like StorePreparedStatement(), for a statement that has been stored before.  The name must be free. */
extern PreparedStatement *qdb_store_again(const char *name, CachedPlanSource *source, bool from_sql);

/* Like DropPreparedStatement(), but keeps the plan.  Does nothing if the name belongs to another statement. */
extern void qdb_unstore(const char *name, const CachedPlanSource *source);

extern bool qdb_has_prepared_statements(void);

/* Called while ParseComplete is sent.  Returns the new statement, or NULL if it is the unnamed one. */
extern const CachedPlanSource *qdb_parsed_statement(void);

/*
 * Parses text that has been accepted before, when "escapes" was the result of qdb_backslash_escapes().  Returns NULL
 * if it is empty.  Settings are not restored after an error, so that must end the process.
 */
extern RawStmt *qdb_parse_again(const char *text, bool escapes);

/*
 * Returns "escapes" for a statement of PREPARE, given the text of that command.  An earlier command of the same string
 * may have changed the setting since the string was parsed.
 */
extern bool qdb_was_parsed_with_escapes(const CachedPlanSource *source, const char *prepare);

/*
 * Returns an unsaved statement in the state that follows an invalidation.  The arguments are copied.  This needs no
 * transaction, and reads no catalog.
 */
extern CachedPlanSource *qdb_make_invalid_statement(RawStmt *raw, const char *text, const Oid *types, int ntypes,
													TupleDesc result);

#endif							/* QDB_SERVER_SESSION_PREPARED_H */
