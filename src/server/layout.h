/*-------------------------------------------------------------------------
 *
 * layout.h
 *		Is the server that runs laid out as this library was compiled for?
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_LAYOUT_H
#define QDB_SERVER_LAYOUT_H

/* While libraries are preloaded: ends the server where it is not. */
extern void qdb_check_layout(void);

/* In the postmaster, once the server has made its shared memory: the same for what shows only there. */
extern void qdb_check_shared_layout(void);

#endif							/* QDB_SERVER_LAYOUT_H */
