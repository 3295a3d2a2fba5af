/* Function calls that ROLLBACK cannot undo. */
#ifndef QDB_BASE_NONTRANSACTIONAL_H
#define QDB_BASE_NONTRANSACTIONAL_H

#include "nodes/nodes.h"

extern void qdb_note_begin(const Node *parsetree);

/* Error after BEGIN: what the function does cannot be rolled back. */
extern void qdb_refuse_in_block(const char *function);

/* The cluster has done it; what is a constant, as in "remove the node", or NULL if it was undone. */
extern void qdb_note_done(const char *what);

#endif							/* QDB_BASE_NONTRANSACTIONAL_H */
