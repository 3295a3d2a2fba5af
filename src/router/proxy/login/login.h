/*-------------------------------------------------------------------------
 *
 * login.h
 *		Accept a client, and get its session to a backend, at the login and after each loss.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_LOGIN_LOGIN_H
#define QDB_ROUTER_PROXY_LOGIN_LOGIN_H

#include "router/proxy/share/share.h"

/* ---- handover.c ---- */
#define QDB_MAX_PORT_SOCKETS	16

typedef struct QdbHandover
{
	char		name[QDB_MEETING_SIZE];
	QdbSocket	offer;			/* in the earlier router */
	QdbSocket	partner;
	bool		asked;			/* in the heir */
} QdbHandover;

extern void qdb_begin_handover(QdbHandover *handover, const char *addresses, int port);
extern void qdb_end_handover(QdbHandover *handover);
extern bool qdb_offer_sockets(QdbHandover *handover);
extern bool qdb_has_heir(QdbHandover *handover);
extern bool qdb_give_sockets(QdbHandover *handover, const int *fds, int n); /* false unless the heir has asked */
extern bool qdb_claim_sockets(QdbHandover *handover);	/* false if they are not offered */
extern void qdb_ask_for_sockets(QdbHandover *handover);
extern int	qdb_take_sockets(QdbHandover *handover, int *fds, int room);

/* ---- ports.c ---- */
extern void qdb_open_router_ports(void);
extern void qdb_router_port_event(QdbSocket *socket);	/* ignores other sockets */
extern const char *qdb_link_port_failure(void); /* NULL if it listens */
extern void qdb_pause_router_ports(bool pause);

/* For a new router.  Returns true while an earlier one has its ports. */
extern bool qdb_inherit_router_ports(bool can_serve);

/* For a router whose server has exited. */
extern void qdb_offer_router_ports(void);
extern void qdb_close_router_ports(bool also_claimed);
extern bool qdb_has_router_ports(void);

/* ---- dismiss.c ---- */
extern bool qdb_is_between_transactions(const QdbSession *session);
extern bool qdb_admit_despite_drain(QdbSession *session);	/* false if it has refused the session */
extern bool qdb_may_take_request(QdbSession *session);	/* may end the session */

/* Returns true if the next tick should come soon. */
extern bool qdb_dismissal_tick(bool has_coordinator, bool gives_orders, bool exits);

/* In a router that exits: should it stay until the clients' address has moved? */
extern bool qdb_is_leaving_address(void);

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
