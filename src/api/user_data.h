/*-------------------------------------------------------------------------
 *
 * user_data.h
 *		Tell a blank server from one whose data a join must not replace without consent.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_API_USER_DATA_H
#define QDB_API_USER_DATA_H

/* Can this server have any object, not only a table, that neither initdb nor CREATE EXTENSION quantadb created? */
extern bool qdb_has_user_tables(void);

#endif							/* QDB_API_USER_DATA_H */
