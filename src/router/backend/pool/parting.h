/*-------------------------------------------------------------------------
 *
 * parting.h
 *		Sessions that give up a backend which still works.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_POOL_PARTING_H
#define QDB_ROUTER_BACKEND_POOL_PARTING_H

#include "router/backend/statements/statements.h"

extern bool qdb_login_is_superuser;

extern QdbNote qdb_make_parting_note(void);
extern bool qdb_report_parting(void);
extern void qdb_restore_parting(const QdbParting *parting);
extern void qdb_leave_stalled_replica(void);

#endif							/* QDB_ROUTER_BACKEND_POOL_PARTING_H */
