/*-------------------------------------------------------------------------
 *
 * request.h
 *		Relay the request in progress, and decide its fate when its link ends.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_REQUEST_REQUEST_H
#define QDB_ROUTER_PROXY_REQUEST_REQUEST_H

#include "router/proxy/replay/replay.h"
#include "router/proxy/split/split.h"

/* ---- relay.c ---- */
extern void qdb_relay_requests(QdbSession *session);
extern void qdb_relay_answers(QdbSession *session);
extern void qdb_relay_replication(QdbSession *session);
extern void qdb_relay_answer(QdbSession *session, QdbBytes answer);
extern void qdb_replay_answer(QdbSession *session, QdbBytes answer);

/* Returns true if the message is to be forwarded to the client.  This may close the link, which frees the message. */
extern bool qdb_handle_server_message(QdbSession *session, const QdbMessage *message);
extern void qdb_send_client_request(QdbSession *session);
extern void qdb_close_client_request(QdbSession *session);
extern void qdb_abandon_client_request(QdbSession *session);

/* ---- move.c ---- */
extern void qdb_lose_link(QdbSession *session, QdbLoss loss);
extern void qdb_resume_session(QdbSession *session, QdbOutcome outcome, QdbBytes answer);
extern void qdb_cancel_held_request(QdbSession *session);
extern void qdb_expire_carry(QdbSession *session);
extern void qdb_give_up_waiting(QdbSession *session);
extern void qdb_give_up_queue(QdbSession *session);
extern bool qdb_check_backend(QdbSession *session);
extern void qdb_refuse_move(QdbSession *session, QdbBytes error);

/* ---- replica.c: for sessions with the route auto ---- */

extern void qdb_drive_split(QdbSession *session);

/* Takes the error with which a replica has answered HELLO. */
extern void qdb_take_replica_refusal(QdbSession *session, QdbBytes error);

/* ---- distributed.c ---- */
extern bool qdb_may_have_committed_remotely(const QdbSession *session);

/* ---- carry.c ---- */
extern void qdb_take_carry_note(QdbSession *session, uint16 pins, QdbBytes body);
extern void qdb_drop_carry(QdbSession *session);
extern void qdb_send_carry(QdbSession *session);

#endif							/* QDB_ROUTER_PROXY_REQUEST_REQUEST_H */
