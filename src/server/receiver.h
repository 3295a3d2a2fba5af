/*-------------------------------------------------------------------------
 *
 * receiver.h
 *		Version compatibility for the walreceiver and its connection callbacks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_RECEIVER_H
#define QDB_SERVER_RECEIVER_H

#include "server/server.h"

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"

#if PG_VERSION_NUM >= 170000
/* The slot sync worker uses a non-replication connection. */
#define QDB_WALRCV_CONNECT_PARAMS	const char *conninfo, bool replication, bool logical, \
	bool must_use_password, const char *appname, char **err
#define QDB_WALRCV_CONNECT_ARGS		conninfo, replication, logical, must_use_password, appname, err
#define QDB_WALRCV_IS_PHYSICAL		(replication && !logical)
#elif PG_VERSION_NUM >= 160000
#define QDB_WALRCV_CONNECT_PARAMS	const char *conninfo, bool logical, bool must_use_password, \
	const char *appname, char **err
#define QDB_WALRCV_CONNECT_ARGS		conninfo, logical, must_use_password, appname, err
#define QDB_WALRCV_IS_PHYSICAL		(!logical)
#else
#define QDB_WALRCV_CONNECT_PARAMS	const char *conninfo, bool logical, const char *appname, char **err
#define QDB_WALRCV_CONNECT_ARGS		conninfo, logical, appname, err
#define QDB_WALRCV_IS_PHYSICAL		(!logical)
#endif

/* Before 16, only a superuser can create a subscription. */
#if PG_VERSION_NUM >= 160000
#define QDB_WALRCV_NEEDS_PASSWORD	must_use_password
#else
#define QDB_WALRCV_NEEDS_PASSWORD	false
#endif

#if PG_VERSION_NUM >= 190000
#define QDB_WALRCV_IDENTIFY_PARAMS	WalReceiverConn *conn, TimeLineID *primary_tli, XLogRecPtr *server_lsn
#define QDB_WALRCV_IDENTIFY_ARGS	conn, primary_tli, server_lsn
#define QDB_WALRCV_SET_LSN(lsn)		do { if (server_lsn != NULL) *server_lsn = (lsn); } while (0)
#define qdb_wake_receiver			WalRcvRequestApplyReply
#else
#define QDB_WALRCV_IDENTIFY_PARAMS	WalReceiverConn *conn, TimeLineID *primary_tli
#define QDB_WALRCV_IDENTIFY_ARGS	conn, primary_tli
#define QDB_WALRCV_SET_LSN(lsn)		((void) 0)
#define qdb_wake_receiver			WalRcvForceReply
#endif

/* The worker that takes the walreceiver's place is told to exit routinely, so it logs no error. */
static inline void
qdb_check_receiver_interrupts(void)
{
	if (MyBackendType == B_BG_WORKER && ShutdownRequestPending)
		proc_exit(0);
#if PG_VERSION_NUM >= 180000
	CHECK_FOR_INTERRUPTS();
#else
	ProcessWalRcvInterrupts();
#endif
}

#endif							/* QDB_SERVER_RECEIVER_H */
