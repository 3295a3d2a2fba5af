/*-------------------------------------------------------------------------
 *
 * login.h
 *		Accept a client, and get its session to a backend, at the login and after each loss.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_LOGIN_LOGIN_H
#define QDB_ROUTER_PROXY_LOGIN_LOGIN_H

#include "router/proxy/request/request.h"

/* ---- ports.c ---- */
extern void qdb_open_router_ports(void);
extern void qdb_close_router_ports(void);
extern void qdb_router_port_event(QdbSocket *socket);	/* ignores other sockets */
extern const char *qdb_link_port_failure(void); /* NULL if it listens */

/* ---- startup.c ---- */
extern void qdb_cancel_by_key(QdbSession *canceler, QdbBytes key, bool may_forward);
extern void qdb_process_startup(QdbSession *session);

/* ---- cancel.c ---- */
#define QDB_FORWARDED_CANCEL_CODE	PG_PROTOCOL(1234, 0x5143)
#define QDB_MEMBER_TLS_CODE			PG_PROTOCOL(1234, 0x5154)	/* like SSLRequest */

extern void qdb_pass_cancel_to_server(QdbSession *canceler, const QdbLink *link);
extern void qdb_forward_cancel_to_members(QdbSession *canceler, QdbBytes key);
extern void qdb_drive_forwarded_cancel(QdbSession *canceler);
extern void qdb_close_forwarded_cancel(QdbForwardedCancel *forwarded);

/* ---- establish.c ---- */
extern void qdb_open_link(QdbSession *session);
extern void qdb_drive_link(QdbSession *session);

#endif							/* QDB_ROUTER_PROXY_LOGIN_LOGIN_H */
