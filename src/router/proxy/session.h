/*-------------------------------------------------------------------------
 *
 * session.h
 *		A client of the router, and what the files of this folder do with it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_SESSION_H
#define QDB_ROUTER_PROXY_SESSION_H

#include "base/base.h"

#include "lib/ilist.h"
#include "nodes/pg_list.h"

#include "base/router_shmem.h"
#include "core/request.h"
#include "router/proxy/socket.h"

typedef enum QdbClientStage
{
	QDB_CLIENT_NEW,				/* its startup packet is to come */
	QDB_CLIENT_HANDSHAKE,
	QDB_CLIENT_CANCELS,			/* it only brought a cancel request */
	QDB_CLIENT_LOGIN,
	QDB_CLIENT_SERVED,
	QDB_CLIENT_LEAVING,			/* its last bytes are on their way */
	QDB_CLIENT_GONE
} QdbClientStage;

typedef enum QdbLinkStage
{
	QDB_LINK_NONE,
	QDB_LINK_CALLING,			/* the greeting is to come */
	QDB_LINK_HANDSHAKE,
	QDB_LINK_EARLY,				/* the seat is not open yet */
	QDB_LINK_LOGIN,				/* WELCOME is to come */
	QDB_LINK_UP
} QdbLinkStage;

/* How a link that was up has ended. */
typedef enum QdbLoss
{
	QDB_LOSS_EARLY,				/* the backend left before the turn began to
								 * run */
	QDB_LOSS_CLEAN,				/* the backend left, and said that nothing has
								 * committed */
	QDB_LOSS_ORDERLY,			/* it left */
	QDB_LOSS_DEATH,				/* its server has ended, or was replaced */
	QDB_LOSS_WORDLESS,			/* the connection ended; the backend may have
								 * crashed */
} QdbLoss;

typedef struct QdbLink
{
	QdbLinkStage stage;
	QdbSocket	socket;
	QdbLinkName name;
	uint64		member;
	uint64		epoch;			/* of the seat; 0 for a session that only
								 * reads */
	struct sockaddr_storage address;
	uint32		address_turn;
	int			probes;			/* tries left to ask whether the former server
								 * lives; 0: it is a real link */
	int64		deadline_us;	/* NONE: of the next try */
	uint64		turns;			/* that it has answered */
	uint64		position;
	bool		version2;		/* of the notes */
	uint8		cancel_key[8];	/* the backend's pid and secret */
} QdbLink;

/* The prepared statements of a session. */
typedef struct QdbStatements
{
	List	   *known;			/* as of the last turn's end */
	List	   *asked;			/* Parse and Close of this turn */
	int			nconfirmed;		/* of these */
	uint32		nrepeated;		/* confirmations of the last of them */
	List	   *changes;		/* what the server has done in this turn */
	QdbBuffer	signature;		/* of the statement being prepared */
	size_t		bytes;
	bool		overflowed;		/* some are not kept */
	bool		emptied;		/* this turn has deallocated all of those */
} QdbStatements;

typedef struct QdbSession
{
	dlist_node	node;
	QdbClientStage stage;
	QdbSocket	client;
	struct sockaddr_storage address;
	int64		stage_us;		/* when it came, or began to leave */
	int			negotiations;	/* SSLRequest and GSSENCRequest */
	QdbBuffer	parameters;
	bool		reads_only;		/* quantadb.route=replica */
	bool		half_closed;	/* the client sent EOF during a request; see relay.c */
	bool		asked;			/* a server has spoken to the client */
	uint8		cancel_key[8];	/* as the client knows it */

	/* What the next backend needs. */
	QdbTicket	ticket;
	QdbBuffer	settings;
	QdbStatements statements;
	QdbCommitEnd committed;
	uint64		former;			/* id of the last link that was up */
	QdbCommitEnd seen;			/* by a session that only reads */
	uint16		pins;
	bool		may_resend;
	char		status;			/* in the last ReadyForQuery */

	/* The turn under way. */
	QdbClientRequest turn;
	QdbBuffer	text;			/* its messages, to send them again */
	QdbDoubt	doubt;			/* link.id 0: no server has it */
	uint64		doubt_epoch;
	bool		in_block;		/* by the tags that the client has got */
	bool		abandoned;		/* the router answers it, and drops the rest */
	bool		dropping;		/* the message in pieces goes nowhere */

	QdbLink		link;
	int64		held_us;		/* since when the client waits for a server;
								 * 0: it does not */
	uint32		tries;
	uint32		avoided;		/* a bit for each place in the list of members */
	char	   *obstacle;		/* why the last try has failed; may be NULL */
} QdbSession;

/* ---- session.c ---- */
extern dlist_head qdb_sessions;
extern QdbRouterState qdb_router_state;
extern int64 qdb_router_now_us;

extern void qdb_count_routed(QdbRouterCount count);

/* detail and hint may be NULL. */
extern void qdb_report_error(QdbSession *session, const char *severity, const char *sqlstate,
							 const char *message, const char *detail, const char *hint);
extern void qdb_end_session(QdbSession *session);
extern void qdb_refuse_session(QdbSession *session, const char *sqlstate,
							   const char *message, const char *detail, const char *hint);
extern void qdb_free_session(QdbSession *session);

/* ---- greet.c ---- */
extern void qdb_greet_client(QdbSession *session);

/* ---- client_tls.c ---- */
extern void qdb_load_client_tls(void);
extern SSL *qdb_accept_client_tls(void);	/* NULL: there is none */

/* ---- relay.c ---- */
extern void qdb_relay_requests(QdbSession *session);
extern void qdb_relay_answers(QdbSession *session);
extern void qdb_replay_answer(QdbSession *session, QdbBytes answer);
extern void qdb_send_client_request(QdbSession *session);
extern void qdb_close_client_request(QdbSession *session);
extern void qdb_abandon_client_request(QdbSession *session);

/* ---- link.c ---- */
extern void qdb_drive_link(QdbSession *session);
extern void qdb_open_link(QdbSession *session);
extern void qdb_probe_server(QdbSession *session);
extern void qdb_close_link(QdbSession *session);

/* Is its server not the right one any more? */
extern bool qdb_link_is_stale(const QdbSession *session);
extern bool qdb_link_is_silent(const QdbSession *session);

/* ---- move.c ---- */
extern void qdb_lose_link(QdbSession *session, QdbLoss loss);
extern void qdb_resume_session(QdbSession *session, QdbOutcome outcome, QdbBytes answer);
extern void qdb_cancel_held_request(QdbSession *session);
extern void qdb_give_up_waiting(QdbSession *session);
extern void qdb_refuse_move(QdbSession *session, QdbBytes error);

/* ---- statements.c ---- */
extern void qdb_statement_asked(QdbStatements *all, const QdbMessage *request, bool unkept);
extern void qdb_statement_confirmed(QdbStatements *all);
extern void qdb_statement_noted(QdbStatements *all, const char *name, QdbBytes text);
extern void qdb_statement_analyzed(QdbStatements *all, QdbBytes signature);
extern void qdb_rewind_statements(QdbStatements *all);
extern void qdb_settle_statements(QdbStatements *all, bool drop_unnamed);
extern const char *qdb_request_text(const QdbStatements *all, const QdbMessage *request);
extern void qdb_send_signatures(const QdbStatements *all, QdbBuffer *out);
extern void qdb_prepare_statements(const QdbStatements *all, QdbBuffer *out);
extern void qdb_free_statements(QdbStatements *all);

#endif							/* QDB_ROUTER_PROXY_SESSION_H */
