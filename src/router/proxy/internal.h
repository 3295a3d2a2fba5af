/*-------------------------------------------------------------------------
 *
 * internal.h
 *		A client session of the router, and the functions shared in this directory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_INTERNAL_H
#define QDB_ROUTER_PROXY_INTERNAL_H

#include "base/base.h"

#include "lib/ilist.h"
#include "lib/pairingheap.h"
#include "nodes/pg_list.h"

#include "base/router_shmem.h"
#include "core/router/feed.h"
#include "core/router/admission.h"
#include "core/router/balance.h"
#include "core/router/pool.h"
#include "core/router/request.h"
#include "router/proxy/socket.h"

typedef enum QdbClientStage
{
	QDB_CLIENT_NEW,				/* waiting for the startup packet */
	QDB_CLIENT_HANDSHAKE,
	QDB_CLIENT_CANCELING,		/* forwarding a cancel request */
	QDB_CLIENT_LOGIN,
	QDB_CLIENT_SERVED,
	QDB_CLIENT_CLOSING,			/* sending the remaining output */
	QDB_CLIENT_CLOSED
} QdbClientStage;

typedef enum QdbLinkStage
{
	QDB_LINK_NONE,
	QDB_LINK_CONNECTING,		/* waiting for the backend's first byte */
	QDB_LINK_HANDSHAKE,
	QDB_LINK_EARLY,				/* the primary does not accept writes yet */
	QDB_LINK_LOGIN,				/* waiting for WELCOME */
	QDB_LINK_UP
} QdbLinkStage;

/* How an established link ended. */
typedef enum QdbLoss
{
	QDB_LOSS_EARLY,				/* LEAVE, before the request started executing */
	QDB_LOSS_CLEAN,				/* LEAVE, and nothing was committed */
	QDB_LOSS_ORDERLY,			/* LEAVE, and the request may have committed */
	QDB_LOSS_DEATH,				/* the server failed or was replaced */
	QDB_LOSS_EOF,				/* EOF without a message; the backend may have
								 * crashed */
} QdbLoss;

typedef enum QdbSupplyStage
{
	QDB_SUPPLY_IDLE,			/* in the others, the client's messages wait */
	QDB_SUPPLY_WANTED,			/* the backend has asked for a statement */
	QDB_SUPPLY_RETURNING		/* it has the reply, and returns what it has read */
} QdbSupplyStage;

/* Which prepared statements the backend of a link has been given; see supply.c. */
typedef struct QdbSupply
{
	bool		accepted;		/* the backend supports QDB_FEATURE_SUPPLY */
	bool		active;			/* and the session has moved to it */
	bool		incomplete;		/* it may lack named statements */
	bool		has_all;		/* all of those were sent in this round */
	bool		has_unnamed;	/* that one was sent or replaced */
	bool		checks_client;
	QdbSupplyStage stage;
	uint64		newest;			/* serial; it has prepared later ones itself */
	uint64		round;
	char	   *wanted;			/* a name, in the stage WANTED */
} QdbSupply;

typedef struct QdbLink
{
	QdbLinkStage stage;
	QdbSocket	socket;
	QdbLinkName name;
	uint64		member;
	uint64		epoch;			/* the primary's; 0 for a read-only session */
	struct sockaddr_storage address;
	uint32		address_index;
	int			probes;			/* remaining attempts to probe the previous
								 * server; 0 for a real link */
	int64		deadline_us;	/* in stage NONE, time of the next attempt */
	int64		starts_until_us;	/* until then it delays other links to its
									 * server, unless it is up */
	uint64		requests_done;	/* number of completed requests */
	uint64		position;
	bool		version2;		/* the backend supports version 2 notes */
	bool		version3;
	bool		asked;			/* the next ReadyForQuery answers our own Sync;
								 * see parting.c */
	bool		suspect;		/* the next tick must check its server */
	bool		refused;		/* the server rejected this session for good */
	uint32		database;		/* OID; known only with version 3 */
	bool		announced;		/* ANNOUNCE was sent, and WELCOME has not come */
	bool		queued;			/* ANNOUNCE has placed the request in the
								 * queue */
	bool		uses_pass;		/* instead of certificates; see link_auth.c */
	uint64		server_serial;
	uint64		own_keys;
	uint8		nonce[16];
	uint8		cancel_key[8];	/* the backend's PID and secret key */
	QdbSupply	supply;
} QdbLink;

typedef struct QdbStatementSet
{
	struct QdbStatement *unnamed;
	struct RBTree *named;		/* NULL if there are none */
	uint32		nnamed;
	uint32		nshapeless;		/* how many of those have no shape */
} QdbStatementSet;

/* The prepared statements of a session. */
typedef struct QdbStatements
{
	QdbStatementSet known;		/* as of the end of the last request */
	List	   *asked;			/* Parse and Close messages of this request */
	int			nconfirmed;		/* how many of those the server has confirmed */
	uint32		nrepeated;		/* repeats confirmed for the last of them */
	List	   *changes;		/* changes made by this request */
	QdbBuffer	signature;		/* of the statement being prepared */
	QdbBuffer	shape;			/* likewise */
	uint64		serial;			/* of the newest statement */
	uint64		bequeathed;		/* the backend may lack statements up to this */
	uint64		rounds;			/* see supply.c */
	size_t		bytes;
	bool		overflowed;		/* some statements are not stored */
	bool		emptied;		/* this request has deallocated all of them */

	/* The statements as of the start of a transaction, for its replay. */
	bool		marked;
	uint64		mark;			/* the serial at that time */
	QdbStatementSet displaced;	/* known at the mark, and closed since */
	size_t		displaced_bytes;	/* not included in "bytes" */
} QdbStatements;

/* The completed requests of the open transaction, if it can be replayed. */
typedef struct QdbTranscript
{
	QdbBuffer	requests;		/* each preceded by its TRANSCRIPT note */
	uint32		nrequests;
	QdbBuffer	note;			/* of the request in progress */
	QdbReplayKind kind;			/* according to the last note */
	bool		error_unlocks;	/* likewise */
	bool		replaying;
	bool		has_long_request;	/* see blame.c */
} QdbTranscript;

/* The CARRY note of a session that is between two primaries. */
typedef struct QdbCarry
{
	uint16		pins;			/* those that it covers; 0 if there is none */
	int64		since_us;
	QdbBuffer	note;
} QdbCarry;

/* The classes of sessions that roster.c counts.  A session can be in several. */
typedef enum QdbClass
{
	QDB_CLASS_WATCHED,			/* each tick checks it */
	QDB_CLASS_PENDING,			/* has not logged in */
	QDB_CLASS_SERVED,
	QDB_CLASS_WAITING,
	QDB_CLASS_MOVING,			/* has logged in, and its link is not yet up */
	QDB_CLASS_DISPLACED,		/* has lost its primary, and has no new link */
	QDB_CLASS_RELEASED,
	QDB_CLASS_PINNED,
	QDB_CLASS_REBALANCING,

	/* These are also counted for the session's server. */
	QDB_CLASS_LINKED,
	QDB_CLASS_STARTING,			/* delays other links; see admission.c */
	QDB_CLASS_CONNECTING,		/* is starting, and has no backend yet */
	QDB_CLASS_READER,			/* read-only, and linked or queued */
	QDB_CLASS_PARTING,			/* is about to be released */
	QDB_CLASS_QUEUED,			/* has a request that waits for room in a pool */
	QDB_CLASS_LOGIN,			/* is linked, and has not been admitted */
	QDB_CLASS_LOGIN_CONNECTING, /* the same, and has no backend yet */
	QDB_CLASS_LOGIN_QUEUED,		/* waits for its turn to authenticate */
	QDB_CLASS_LOGIN_HELD,		/* has done so, and waits for room in a pool */
	QDB_CLASS_IDLE,				/* could be asked to give up its backend */
	QDB_CLASS_IDLE_READER,		/* could be rebalanced */
	QDB_NCLASSES
} QdbClass;

typedef struct QdbReserve QdbReserve;

/* This router's sessions on one member.  The lists are in order of arrival. */
typedef struct QdbServer
{
	uint64		member;
	uint32		counts[QDB_NCLASSES];
	dlist_head	queue;
	dlist_head	logins;
	dlist_head	login_queue;
	dlist_head	held_logins;
	bool		logins_changed; /* see logins.c */
	int64		login_review_us;
	dlist_head	idle;
	dlist_head	idle_readers;
	int64		replica_since_us;	/* 0 if it is not a replica */
	int64		shunned_until_us;
	pairingheap line;			/* sessions that wait for their turn to
								 * connect */
	uint32		nlined;
	uint32		round_trip_us;
	QdbReserve *reserve;		/* its ready links; may be NULL */
	int64		first_eof_us;	/* see blame.c */
	int64		last_eof_us;
} QdbServer;

/* A session's place in the line of a server. */
typedef struct QdbPlace
{
	QdbServer  *server;			/* NULL if it has none */
	QdbClaim	claim;
	pairingheap_node node;
} QdbPlace;

/* Where roster.c has filed a session. */
typedef struct QdbFiling
{
	uint32		classes;		/* bitmap */
	QdbServer  *server;			/* NULL unless it is linked or queued */
	dlist_node	watched;
	dlist_node	pending;
	dlist_node	served;
	dlist_node	login;
	dlist_node	queue;			/* in any of the three queues */
	dlist_node	idle;
	dlist_node	idle_reader;
	int64		idle_us;		/* when it entered the idle list */
	pairingheap_node alarm;
	int64		alarm_us;		/* 0 if it is not in the heap */
} QdbFiling;

typedef enum QdbPurpose
{
	QDB_PURPOSE_NONE,
	QDB_PURPOSE_RELEASE,
	QDB_PURPOSE_REBALANCE
} QdbPurpose;

/* The state of a session that gives up a backend which still works. */
typedef struct QdbDeparture
{
	QdbPurpose	purpose;		/* if set, the client's input is not read */
	int64		deadline_us;
	QdbBuffer	note;			/* PARTING, as the backend sent it */
	int64		stays_until_us; /* it is not asked again before */
	int64		settled_until_us;	/* it is not rebalanced before */
	int64		expires_us;		/* by idle_session_timeout, or 0 */
	int64		released;		/* ID in base/router_pool.h, or 0 */
	uint64		target;			/* the member to which it is rebalanced */
	QdbLink    *parked;			/* its link, while it tries another one */
} QdbDeparture;

/* The state of a session until it is admitted. */
typedef struct QdbLogin
{
	uint32		address_hash;
	uint32		names_hash;
	int64		prompted_us;	/* 0 unless the server waits for the client */
	bool		had_turn;
	bool		authenticated;
	bool		has_limits;
	int			role_limit;		/* CONNECTION LIMIT; -1 if there is none */
	int			database_limit;
	QdbBuffer	withheld;
} QdbLogin;

/* The sessions of a role or database. */
typedef struct QdbAccount
{
	char		name[NAMEDATALEN];
	uint32		sessions[2];	/* by read_only */
	int64		bytes;			/* only for a role */
	int64		transcript_bytes;	/* a part of those */
} QdbAccount;

/* A session's memory, as memory.c last measured it. */
typedef struct QdbCharge
{
	int64		bytes;
	int64		transcript_bytes;	/* a part of those */
} QdbCharge;

typedef struct QdbForwardedCancel QdbForwardedCancel;

typedef struct QdbSession
{
	dlist_node	node;
	QdbClientStage stage;
	QdbSocket	client;
	struct sockaddr_storage address;
	int64		stage_us;		/* when it connected, or started closing */
	int			negotiations;	/* SSLRequest and GSSENCRequest */
	QdbBuffer	parameters;
	bool		read_only;		/* quantadb.route=replica */
	bool		replicates;		/* a replication connection */
	QdbCaller	caller;			/* set by the router of a cluster link */
	bool		half_closed;	/* the client sent EOF during a request; see
								 * relay.c */
	bool		asked;			/* a server has started authenticating it */
	uint8		cancel_key[36]; /* as the client knows it */
	uint8		cancel_key_length;
	QdbForwardedCancel *forwarded;	/* see cancel.c; usually NULL */
	QdbLogin	login;
	QdbAccount *role;			/* NULL before it has authenticated, and after
								 * it has ended */
	QdbAccount *database_account;	/* likewise */
	QdbCharge	charge;

	/* State for the next backend. */
	QdbTicket	ticket;
	uint32		database;		/* OID; 0 if no backend has reported it */
	QdbBuffer	settings;
	QdbStatements statements;
	QdbTranscript transcript;
	QdbCommitEnd committed;
	uint64		former;			/* ID of the last established link */
	QdbCommitEnd seen;			/* what a read-only session may have read */
	uint16		pins;
	QdbCarry	carry;
	bool		may_resend;
	char		status;			/* in the last ReadyForQuery */

	/* The request in progress. */
	QdbClientRequest request;
	QdbBuffer	text;			/* its messages, for resending */
	QdbBuffer	held_error;		/* sent when the client expects a response again */
	QdbDoubt	doubt;			/* link.id is 0 if no server has the request */
	uint64		doubt_epoch;
	int64		sent_us;		/* when a server first got it, or 0 */
	int64		started_us;		/* when the current server got it */
	bool		interrupted;	/* it may have been waiting for a lock */
	bool		in_block;		/* according to the command tags sent */
	bool		abandoned;		/* the router answers it and discards the rest */
	bool		dropping;		/* discard the rest of the current message */

	QdbLink		link;
	QdbReplayKind counted;		/* the next primary is waiting for it; see
								 * announce.c */
	bool		request_counted;	/* likewise for its request */
	int64		held_us;		/* when the client started waiting for a
								 * server, or 0 */
	uint32		tries;
	uint32		avoided;		/* bitmap of member indexes to skip */
	char	   *last_failure;	/* why the last attempt failed, or NULL */
	uint32		leaves;			/* servers that have given up this request */

	QdbFiling	filing;
	QdbPlace	place;
	QdbDeparture departure;
	int64		idle_since_us;	/* when its last request ended */
	QdbServer  *queued_on;		/* NULL unless it waits for room in a pool */
	int64		queued_us;
	bool		admitted;		/* it has had its turn in a queue */
} QdbSession;

/* ---- session.c ---- */
extern QdbSession *qdb_new_session(void);
extern void qdb_drop_client(QdbSession *session);
extern dlist_head qdb_sessions;
extern QdbRouterState qdb_router_state;
extern int64 qdb_router_now_us;

extern void qdb_count_routed(QdbRouterCount count);

/* detail and hint may be NULL. */
extern void qdb_report_error(QdbSession *session, const char *severity, const char *sqlstate,
							 const char *message, const char *detail, const char *hint);
extern QdbBuffer *qdb_error_output(QdbSession *session);
extern void qdb_end_session(QdbSession *session);
extern void qdb_refuse_session(QdbSession *session, const char *sqlstate,
							   const char *message, const char *detail, const char *hint);
extern void qdb_empty_session(QdbSession *session);
extern void qdb_free_session(QdbSession *session);

/* ---- accounts.c ---- */

/* These two return false if they have refused the session. */
extern bool qdb_check_max_connections(QdbSession *session);
extern bool qdb_join_accounts(QdbSession *session);
extern void qdb_leave_accounts(QdbSession *session);

/* The result is negative if the router is already using its reserve. */
extern int64 qdb_count_spare_files(void);

/* Both results have NAMEDATALEN bytes. */
extern void qdb_read_names(const QdbSession *session, char *user, char *database);
extern uint32 qdb_hash_names(const QdbSession *session);

/* Takes the body of a ParameterStatus message.  Returns false if it reports another parameter. */
extern bool qdb_take_connection_limits(QdbSession *session, QdbBytes parameter);

/* ---- logins.c ---- */

/* Returns false if the login has been queued instead. */
extern bool qdb_take_login_turn(QdbSession *session, QdbServer *server);
extern void qdb_serve_logins(QdbServer *server);
extern QdbBuffer *qdb_login_output(QdbSession *session);
extern void qdb_send_withheld(QdbSession *session);

/* Called before WELCOME is consumed.  Returns false if the login has to wait, or has been refused. */
extern bool qdb_admit_login(QdbSession *session);
extern void qdb_reset_login(QdbSession *session);

/* ---- memory.c ---- */
#define QDB_MEMORY_HINT "Close unused connections and prepared statements, or increase quantadb.router_max_memory."

extern void qdb_set_up_memory(void);
extern void qdb_charge_session(QdbSession *session);
extern void qdb_uncharge_session(QdbSession *session);
extern bool qdb_role_crowds_others(const QdbAccount *role);
extern bool qdb_transcript_fits(QdbSession *session);
extern void qdb_enforce_budget(void);
extern int64 qdb_session_memory(void);

/* ---- roster.c ---- */
extern dlist_head qdb_watched_sessions;
extern dlist_head qdb_pending_sessions;
extern uint32 qdb_class_counts[QDB_NCLASSES];
extern List *qdb_servers;

/* Must be called after a session has changed. */
extern void qdb_file_session(QdbSession *session);
extern void qdb_unfile_session(QdbSession *session);
extern QdbServer *qdb_server_of(uint64 member);

/* Returns a list, by filing.served, that includes the sessions with this cancel key. */
extern dlist_head *qdb_sessions_by_key(const uint8 *key);
extern uint32 qdb_count_queued_sessions(void);
extern void qdb_review_sessions(void);
extern void qdb_publish_counts(void);

/* ---- admission.c ---- */
extern QdbNeed qdb_need_of(const QdbSession *session);

/* Returns false if the session has joined the server's line instead. */
extern bool qdb_take_turn(QdbSession *session, uint64 member);
extern void qdb_leave_line(QdbSession *session);
extern void qdb_serve_lines(void);
extern uint32 qdb_count_lined_sessions(void);
extern int	qdb_compare_places(const pairingheap_node *a, const pairingheap_node *b, void *arg);

/* ---- ready.c ---- */

/* "primary" is 0 unless one accepts writes.  Returns true if the next tick should come soon. */
extern bool qdb_ready_links_tick(uint64 primary, bool wanted);
extern bool qdb_ready_link_event(QdbSocket *socket);

/* Gives the session a link in stage EARLY, if one to its link.member is ready. */
extern bool qdb_take_ready_link(QdbSession *session);

/* ---- pool.c ---- */
extern QdbPool qdb_pool_of(const QdbServer *server);
extern bool qdb_router_has_pool(void);

/* Does the queue of a pool, or that of the logins, decide when the session connects? */
extern bool qdb_pool_paces(const QdbSession *session);

/* Returns false if the session has been queued instead. */
extern bool qdb_enter_pool(QdbSession *session, uint64 member);
extern void qdb_join_pool_queue(QdbSession *session, QdbServer *server);
extern void qdb_leave_pool_queue(QdbSession *session);
extern void qdb_requeue_sessions(QdbServer *server);
extern void qdb_restart_queue_timeouts(void);

/* Returns true while sessions are queued. */
extern bool qdb_drive_pools(void);
extern void qdb_release_backend(QdbSession *session, const QdbParting *parting);

/* Returns false if an administrator has terminated the session, which has then ended. */
extern bool qdb_end_release(QdbSession *session);
extern void qdb_end_terminated_sessions(void);

/* ---- parting.c ---- */
extern void qdb_ask_backend(QdbSession *session);
extern void qdb_begin_parting(QdbSession *session, QdbPurpose purpose);
extern void qdb_take_parting_note(QdbSession *session, const QdbParting *parting, QdbBytes body);
extern void qdb_drive_parting(QdbSession *session);
extern void qdb_stop_parting(QdbSession *session);
extern void qdb_send_parting(QdbSession *session);
extern void qdb_quit_backend(QdbSocket *socket);

/* ---- rebalance.c ---- */

/* Returns an index in the member list, or -1 if the session is to read on the primary. */
extern int	qdb_pick_replica(const QdbSession *session);

/* Not called if the session has to wait for its turn, because it then picks again. */
extern void qdb_use_pick(QdbSession *session, int slot);
extern void qdb_shun_server(uint64 member);
extern void qdb_rebalance_sessions(void);
extern void qdb_try_other_replica(QdbSession *session);
extern void qdb_drive_rebalance(QdbSession *session);
extern void qdb_return_to_parked_link(QdbSession *session);

/* ---- startup.c ---- */
extern void qdb_cancel_by_key(QdbSession *canceler, QdbBytes key, bool may_forward);
extern void qdb_process_startup(QdbSession *session);

/* ---- client_tls.c ---- */
extern void qdb_load_client_tls(void);
extern SSL *qdb_accept_client_tls(void);	/* NULL if TLS is unavailable */

/* ---- relay.c ---- */
extern void qdb_relay_requests(QdbSession *session);
extern void qdb_relay_answers(QdbSession *session);
extern void qdb_relay_replication(QdbSession *session);
extern void qdb_replay_answer(QdbSession *session, QdbBytes answer);
extern void qdb_send_client_request(QdbSession *session);
extern void qdb_close_client_request(QdbSession *session);
extern void qdb_abandon_client_request(QdbSession *session);

/* ---- link.c ---- */
extern void qdb_drive_link(QdbSession *session);
extern void qdb_open_link(QdbSession *session);
extern void qdb_probe_server(QdbSession *session);
extern void qdb_close_link(QdbSession *session);

/* Returns false if state.members[slot] has no known address. */
extern bool qdb_address_link(QdbLink *link, int slot);

/* Also queues the startup packet.  Sets errno on failure. */
extern bool qdb_connect_link(QdbLink *link, void *owner);

/* Does the link lead to a server that the session should no longer use? */
extern bool qdb_link_is_stale(const QdbSession *session);
extern bool qdb_link_timed_out(const QdbSession *session);

/* ---- link_auth.c: a returned string is the reason why the link must be closed ---- */

/* Called at the backend's greeting.  If "local" is set, the link needs no encryption. */
extern const char *qdb_start_link_auth(QdbLink *link, bool local);

/* Advances the link to QDB_LINK_EARLY once the server is authenticated. */
extern const char *qdb_continue_link_auth(QdbLink *link);

extern void qdb_keep_pass(const QdbLink *link, QdbBytes message);

/* Would the certificate with which this link was authenticated be accepted now? */
extern bool qdb_server_is_still_trusted(const QdbLink *link);

/* Called when a link fails.  If it used a pass, the next link uses certificates. */
extern void qdb_distrust_pass(const QdbLink *link);

/* ---- move.c ---- */
extern void qdb_lose_link(QdbSession *session, QdbLoss loss);
extern void qdb_resume_session(QdbSession *session, QdbOutcome outcome, QdbBytes answer);
extern void qdb_cancel_held_request(QdbSession *session);
extern void qdb_abandon_carry(QdbSession *session);
extern void qdb_give_up_waiting(QdbSession *session);
extern void qdb_give_up_queue(QdbSession *session);
extern bool qdb_check_database(QdbSession *session);
extern void qdb_refuse_move(QdbSession *session, QdbBytes error);

/* ---- blame.c ---- */
extern bool qdb_has_run_long(const QdbSession *session, int64 until_us);
extern bool qdb_awaits_evidence(const QdbSession *session, int64 since_us);
extern void qdb_blame_request(QdbSession *session, QdbLoss loss);
extern void qdb_blame_for_kill(QdbSession *session);

/* ---- distributed.c ---- */
extern bool qdb_may_have_committed_remotely(const QdbSession *session);

/* ---- carry.c ---- */
extern void qdb_take_carry_note(QdbSession *session, uint16 pins, QdbBytes body);
extern void qdb_drop_carry(QdbSession *session);
extern void qdb_send_carry(QdbSession *session);
extern void qdb_expire_carry(QdbSession *session);

/* ---- statements.c ---- */
extern void qdb_statement_requested(QdbStatements *all, const QdbMessage *request, uint64 position, bool unkept);
extern void qdb_statement_confirmed(QdbStatements *all);
extern void qdb_statement_noted(QdbStatements *all, const char *name, QdbBytes text);
extern void qdb_statement_analyzed(QdbStatements *all, QdbBytes signature);
extern void qdb_statement_shaped(QdbStatements *all, QdbBytes shape);
extern void qdb_statement_failed(QdbStatements *all, uint64 position);
extern void qdb_forget_statement_notes(QdbStatements *all);
extern void qdb_rewind_statements(QdbStatements *all);
extern void qdb_settle_statements(QdbStatements *all, bool drop_unnamed);
extern const char *qdb_request_text(const QdbStatements *all, const QdbMessage *request);
extern void qdb_mark_statements(QdbStatements *all);
extern void qdb_forget_statement_mark(QdbStatements *all);
extern void qdb_stop_storing_statements(QdbStatements *all);

/* Only for a session that has ended, or has deallocated its statements: its backend may have yet to get them. */
extern void qdb_free_statements(QdbStatements *all);

/* ---- supply.c ---- */
extern List *qdb_begin_supply(QdbSession *session);
extern void qdb_prepare_statements(QdbLink *link, const List *statements);
extern void qdb_send_supplied_transcript(QdbSession *session);
extern void qdb_send_supplied_request(QdbSession *session);

/* Has too little of a long message arrived to tell which statement it names? */
extern bool qdb_supply_needs_more(const QdbSession *session, const QdbMessage *message);
extern bool qdb_supply_for_message(QdbSession *session, const QdbMessage *message);
extern void qdb_supply_after_request(QdbSession *session);
extern void qdb_take_want_note(QdbSession *session, const char *name);
extern void qdb_answer_want(QdbSession *session);
extern void qdb_take_unread_note(QdbSession *session, QdbBytes messages, bool last);
extern bool qdb_withholds_eof(const QdbSession *session);
extern void qdb_end_supply(QdbLink *link);

/* ---- announce.c ---- */
extern void qdb_count_open_transactions(void);
extern bool qdb_has_counted_for(uint64 epoch);
extern void qdb_announce_transactions(QdbSession *session);

/* ---- transcript.c ---- */
extern void qdb_take_transcript_note(QdbSession *session, const QdbTranscriptNote *note, QdbBytes body);
extern void qdb_extend_transcript(QdbSession *session);
extern void qdb_interrupt_transcript(QdbSession *session, QdbLoss loss);
extern void qdb_drop_transcript(QdbSession *session);
extern void qdb_send_transcript(QdbSession *session);
extern void qdb_finish_replay(QdbSession *session, bool succeeded);

/* ---- hold.c ---- */
extern void qdb_hold_tick(void);
extern bool qdb_links_are_held(void);
extern void qdb_note_demand(const QdbSession *session, bool was_logging_in);

/* An earlier router takes its holds from its successor, which merges the answers into its own. */
extern void qdb_obey_hold(const QdbFeedHold *order);
extern void qdb_merge_hold(const QdbFeedHold *answer, const QdbFeedHold *previous);

/* ---- process.c ---- */
extern void qdb_release_server_resources(void);

/* ---- loop.c ---- */
extern void qdb_run_router(void);
extern void qdb_stop_router(void);	/* safe in a signal handler */
extern void qdb_tick_soon(void);
extern void qdb_advance_session(QdbSession *session);
extern bool qdb_adopt_state(const QdbRouterState *fresh);	/* false if it is older */
extern bool qdb_refresh_state(void);	/* adopts that of the coordinator */

/* ---- stall.c ---- */
extern void qdb_stall_tick(void);
extern bool qdb_is_stalled(void);
extern void qdb_end_stall(void);

/* ---- cancel.c ---- */
#define QDB_FORWARDED_CANCEL_CODE	PG_PROTOCOL(1234, 0x5143)

extern void qdb_forward_cancel_to_members(QdbSession *canceler, QdbBytes key);
extern void qdb_drive_forwarded_cancel(QdbSession *canceler);
extern void qdb_close_forwarded_cancel(QdbForwardedCancel *forwarded);

/* The event functions below ignore sockets that are not their own. */

/* ---- ports.c ---- */
extern void qdb_open_router_ports(void);
extern void qdb_close_router_ports(void);
extern void qdb_router_port_event(QdbSocket *socket);
extern const char *qdb_link_port_failure(void); /* NULL if it listens */

/* ---- follow.c ---- */
extern void qdb_follow_members(bool follow);
extern void qdb_close_feeds(void);
extern void qdb_follow_event(QdbSocket *socket);
extern bool qdb_adopt_view(QdbBytes body, uint64 sender);
extern void qdb_adopt_position(QdbBytes body);

/* Returns a WAL position that the primary of this epoch has reached, or 0. */
extern uint64 qdb_known_position(uint64 epoch);

/* ---- follow.c: in the router of a cluster link ---- */
extern void qdb_set_feed_seeds(const char *addresses);
extern bool qdb_feeds_are_starting(void);
extern const char *qdb_feed_failure(void);	/* NULL if a feed works */
extern int	qdb_feed_can_lose(uint64 member);	/* -1 if its feed does not
												 * work */

/* ---- predecessor.c: in the router of the running server ---- */
extern void qdb_serve_predecessors(bool state_changed);
extern void qdb_forward_cancel(QdbBytes key);
extern void qdb_note_own_cluster(const char *cluster_id);
extern void qdb_order_hold(bool watching, uint64 wanted);
extern void qdb_answer_hold(const QdbFeedHold *answer);

/* Clears *granted unless all of them have granted the hold. */
extern QdbRouterObstacle qdb_obstacle_of_predecessors(bool *granted);
extern void qdb_defer_log(void);
extern void qdb_resume_log(void);

/* ---- predecessor.c: in a router whose server has exited ---- */
extern void qdb_become_predecessor(void);
extern bool qdb_follow_successor(void); /* false if there is none */
extern void qdb_succession_event(QdbSocket *socket);

#endif							/* QDB_ROUTER_PROXY_INTERNAL_H */
