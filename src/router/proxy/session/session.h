/*-------------------------------------------------------------------------
 *
 * session.h
 *		A client session, and what all subjects of the router process build on.  See src/router/README.md.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_SESSION_SESSION_H
#define QDB_ROUTER_PROXY_SESSION_SESSION_H

#include "base/base.h"

#include <signal.h>

#include "lib/ilist.h"
#include "lib/pairingheap.h"
#include "nodes/pg_list.h"

#include "base/router/shmem.h"
#include "core/router/admission.h"
#include "core/router/balance.h"
#include "core/router/budget.h"
#include "core/router/feed.h"
#include "core/router/pool.h"
#include "core/router/split.h"
#include "core/router/stand_in.h"
#include "core/router/standing.h"
#include "router/proxy/session/socket.h"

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
	bool		accepted;		/* the note SUPPLY has come */
	bool		active;			/* the session has moved to this backend, or has the route auto */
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
	bool		asked;			/* the next ReadyForQuery answers our own Sync;
								 * see parting.c */
	bool		suspect;		/* the next tick must check its server */
	bool		refused;		/* the server rejected this session for good */
	uint32		database;		/* OID; 0 on a cluster link */
	bool		queued;			/* ANNOUNCE has placed the request in the
								 * queue */
	bool		rests;			/* it needs a TURN note before its next request */
	bool		uses_pass;		/* instead of certificates; see auth.c */
	uint64		server_serial;
	uint64		own_keys;
	uint8		nonce[16];
	uint8		cancel_key[8];	/* the backend's PID and secret key */
	QdbSupply	supply;
	QdbStandInState stand_in;
	bool		shares;			/* the note SHARING has come */
	bool		retires;		/* a cancel request may yet reach its backend */
	bool		awaits_lease;	/* the note LEASE has not come */
	uint64		lease;			/* the last one, or 0 */
} QdbLink;

typedef struct QdbStatementSet
{
	struct QdbStatement *unnamed;
	struct RBTree *named;		/* NULL if there are none */
	uint32		nnamed;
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
	bool		has_removed;	/* a named one, which a resting backend may still have */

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
	QdbReplayKind counted;		/* the next primary is waiting for it; see announce.c */
	bool		request_counted;	/* likewise for its request */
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
	int64		shunned_until_us;	/* by sessions with the route replica */
	QdbStanding standing;		/* among those with the route auto */
	pairingheap line;			/* sessions that wait for their turn to
								 * connect */
	uint32		nlined;
	uint32		nsplit;			/* second links of sessions with the route auto */
	uint32		round_trip_us;
	uint32		nshared;		/* its shared backends that no session holds */
	uint32		nsharers;		/* read-only sessions that use those, and hold none */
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
	QdbServer  *replica;		/* the one that counts it in nsplit, or NULL */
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

struct QdbSession;

/* Called when the backend has agreed to part. */
typedef void (*QdbAgreed) (struct QdbSession *session, const QdbParting *parting);

/* The state of a session that gives up a backend which still works. */
typedef struct QdbDeparture
{
	QdbPurpose	purpose;		/* if set, the client's input is not read */
	QdbAgreed	agreed;
	int64		deadline_us;
	QdbBuffer	note;			/* PARTING, as the backend sent it */
	int64		idle_since_us;	/* when its last request ended */
	int64		stays_until_us; /* it is not asked again before */
	int64		settled_until_us;	/* it is not rebalanced before */
	int64		expires_us;		/* by idle_session_timeout, or 0 */
	int64		released;		/* ID in base/router/pool.h, or 0 */
	uint64		target;			/* the member to which it is rebalanced */
	QdbLink    *parked;			/* its link, while it tries another one */
} QdbDeparture;

/* The state of a session until it is admitted. */
typedef struct QdbLogin
{
	uint32		address_hash;
	uint32		names_hash;
	QdbRoute	route;
	int64		prompted_us;	/* 0 unless the server waits for the client */
	int			negotiations;	/* SSLRequest and GSSENCRequest */
	bool		from_member;	/* it uses the members' TLS, and can only cancel */
	bool		asked;			/* a server has started authenticating it */
	bool		had_turn;
	bool		authenticated;
	bool		has_limits;
	int			role_limit;		/* CONNECTION LIMIT; -1 if there is none */
	int			database_limit;
	QdbBuffer	withheld;
} QdbLogin;

/* What decides when a drained node may end a session; see login/dismiss.c. */
typedef struct QdbLeave
{
	uint32		own_address;	/* that the client has connected to; 0 until it is needed */
	int64		served_us;		/* when the login ended */
	int64		free_us;		/* when it was last seen between two transactions */
} QdbLeave;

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

/* What the backends have reported.  It belongs to no link, and is kept for the next backend. */
typedef struct QdbSessionState
{
	QdbTicket	ticket;
	uint32		database;		/* OID; 0 if no backend has reported it */
	QdbBuffer	settings;
	QdbCommitEnd committed;
	uint64		former;			/* ID of the last established link */
	QdbCommitEnd seen;			/* what a read-only session may have read */
	uint16		pins;
	bool		may_resend;
	char		status;			/* in the last ReadyForQuery */
} QdbSessionState;

/* How far the request in progress has been relayed. */
typedef struct QdbRelay
{
	QdbBuffer	text;			/* its messages, for resending */
	QdbBuffer	held_error;		/* sent when the client expects a response again */
	QdbDoubt	doubt;			/* link.id is 0 if no server has the request */
	uint64		doubt_epoch;
	int64		sent_us;		/* when a server first got it, or 0 */
	int64		started_us;		/* when the current server got it */
	bool		interrupted;	/* it may have been waiting for a lock */
	bool		in_block;		/* according to the command tags sent */
	bool		lost_block;		/* the router aborted one: report parameters */
	bool		abandoned;		/* the router answers it and discards the rest */
	bool		dropping;		/* discard the rest of the current message */
	bool		half_closed;	/* the client has sent EOF; see relay.c */
} QdbRelay;

typedef struct QdbServerSearch
{
	int64		held_us;		/* when the client started waiting for a server, or 0 */
	uint32		tries;
	uint32		avoided;		/* bitmap of member indexes to skip */
	char	   *last_failure;	/* why the last attempt failed, or NULL */
	uint32		leaves;			/* servers that have given up this request */
} QdbServerSearch;

typedef struct QdbQueueing
{
	QdbServer  *server;			/* NULL unless it waits for room in a pool */
	int64		since_us;
	bool		admitted;		/* it has had its turn in a queue */
} QdbQueueing;

/* What a session with the route auto has in addition.  Its two links change places; see split/turns.c. */
typedef struct QdbSplit
{
	QdbLink		spare;			/* the one that is not in use; in stage UP or NONE */
	int64		opened_us;		/* when the link to the replica was begun */
	int64		avoids_until_us;	/* no such link is begun before */
	QdbCommitEnd floor;			/* as the replica knows it */
	QdbCommitEnd shown;			/* what replicas have shown, as the primary knows it */
	bool		has_seed;		/* the backend on the primary keeps it after DISCARD */
	bool		must_leave;		/* the router needs the memory of that link */
	bool		has_new_settings;	/* which the replica lacks */
	QdbResponse response;		/* of the replica, so far */
	QdbBuffer	reading;		/* the last READING note */
	uint32		key;			/* these three describe the last request that was offered */
	bool		executes;
	bool		looks;
	bool		has_selected;	/* these three describe the current transaction */
	bool		has_written;
	bool		has_locked;		/* it took the first session-level lock, or released the last */
	uint8		writing_blocks; /* in a row */
} QdbSplit;

typedef struct QdbGroup QdbGroup;
typedef struct QdbBackend QdbBackend;

/* How far the end of a response has given up the link. */
typedef enum QdbLeaseEnd
{
	QDB_LEASE_LASTS,
	QDB_LEASE_ENDING,			/* VACANCY has come */
	QDB_LEASE_ENDED				/* and so has ReadyForQuery */
} QdbLeaseEnd;

/* Where the request of a session that shares backends is. */
typedef enum QdbWait
{
	QDB_WAIT_NONE,
	QDB_WAIT_FRESH,				/* in a list of its group */
	QDB_WAIT_OVERDUE,			/* in the other list, and it also seeks a new backend */
	QDB_WAIT_IN_RUN
} QdbWait;

/* Between its leases, a session that shares backends is a released one that has a group. */
typedef struct QdbShare
{
	QdbGroup   *group;			/* NULL if its next request needs a new backend */
	bool		is_holder;		/* the group counts its link */
	QdbWait		wait;
	uint64		arrival;		/* orders the requests that wait */
	dlist_node	node;
	QdbBackend *backend;		/* of that run */
	QdbLeaseEnd end;
	QdbVacancy	vacancy;		/* the last one */
	uint64		epoch;			/* of that lease */
	bool		checks_client;	/* as at its end */
	uint8		slowness;		/* see qdb_update_slowness() */
	QdbBuffer	note;			/* PARTING, as a shared backend sent it; empty if it may be outdated */
	QdbParting	parting;		/* the same, decoded */
	bool		has_new_note;
	QdbBytes	application_name;	/* in "parameters" */
} QdbShare;

/* The members are grouped by the subject that owns them.  A new buffer must be added to memory.c. */
typedef struct QdbSession
{
	/* session */
	dlist_node	node;
	QdbClientStage stage;
	QdbSocket	client;
	int64		stage_us;		/* when it connected, or started closing */
	QdbAccount *role;			/* NULL before it has authenticated, and after it has ended */
	QdbAccount *database_account;	/* likewise */
	QdbCharge	charge;
	QdbFiling	filing;

	/* login */
	struct sockaddr_storage address;
	char		host[48];		/* that address and its port, numeric */
	char		port[8];
	QdbBuffer	parameters;
	bool		read_only;		/* quantadb.route=replica, or it is away */
	bool		replicates;		/* a replication connection */
	QdbCaller	caller;			/* set by the router of a cluster link */
	uint8		cancel_key[36]; /* as the client knows it */
	uint8		cancel_key_length;
	bool		has_own_key;	/* it is not that of a backend */
	QdbForwardedCancel *forwarded;	/* see cancel.c; usually NULL */
	QdbLogin	login;
	QdbLeave	leave;

	/* link */
	QdbLink		link;
	QdbServerSearch search;

	/* pool */
	QdbPlace	place;
	QdbQueueing queue;
	QdbDeparture departure;

	/* split */
	QdbSplit   *split;			/* NULL unless quantadb.route=auto */

	/* request */
	QdbClientRequest request;
	QdbRelay	relay;
	QdbSessionState state;
	QdbCarry	carry;

	/* share */
	QdbShare	share;

	/* statements, replay */
	QdbStatements statements;
	QdbTranscript transcript;
} QdbSession;

/* Does a session with the route auto use its link to a replica? */
static inline bool
qdb_is_away(const QdbSession *session)
{
	return session->split != NULL && session->read_only;
}

/* Of a session with the route auto. */
static inline QdbLink *
qdb_primary_link(QdbSession *session)
{
	return qdb_is_away(session) ? &session->split->spare : &session->link;
}

/* The steps that a lower subject starts, and a higher one carries out.  loop.c fills this table. */
typedef struct QdbRouterSteps
{
	void		(*advance) (QdbSession *session);	/* as far as is possible without blocking */
	void		(*open_link) (QdbSession *session);
	void		(*lose_link) (QdbSession *session, QdbLoss loss);
	void		(*give_up_queue) (QdbSession *session);
	void		(*close_replica) (QdbSession *session);
	void		(*close_shared_backends) (void);
	void		(*withdraw) (QdbSession *session);	/* from its server, queues and accounts, when it ends */
	void		(*cancel_by_key) (QdbSession *canceler, QdbBytes key, bool may_forward);
	void		(*obey_hold) (const QdbFeedHold *order);
	void		(*merge_hold) (const QdbFeedHold *answer, const QdbFeedHold *previous);
} QdbRouterSteps;

/* ---- globals.c ---- */
extern QdbRouterState qdb_router_state;
extern const QdbClusterLink *qdb_cluster_link;	/* NULL in the main router */
extern const QdbRouterSteps *qdb_steps;
extern int64 qdb_router_now_us;
extern int64 qdb_next_tick_us;
extern volatile sig_atomic_t qdb_router_stops;

extern void qdb_tick_soon(void);
extern void qdb_count_routed(QdbRouterCount count);
extern TimestampTz qdb_router_timestamp(int64 us);
extern int	qdb_member_slot(uint64 id);

/* ---- sessions.c ---- */
extern QdbSession *qdb_new_session(void);
extern void qdb_drop_client(QdbSession *session);
extern dlist_head qdb_sessions;

/* detail and hint may be NULL. */
extern void qdb_report_error(QdbSession *session, const char *severity, const char *sqlstate,
							 const char *message, const char *detail, const char *hint);
extern QdbBuffer *qdb_error_output(QdbSession *session);
extern void qdb_end_session(QdbSession *session);
extern void qdb_refuse_session(QdbSession *session, const char *sqlstate,
							   const char *message, const char *detail, const char *hint);

/* ---- roster.c ---- */
extern dlist_head qdb_watched_sessions;
extern dlist_head qdb_pending_sessions;
extern uint32 qdb_class_counts[QDB_NCLASSES];
extern List *qdb_servers;
extern uint32 qdb_nsplit_links;
extern uint32 qdb_nshared_links;	/* that no session holds */

/* Must be called after a session has changed. */
extern void qdb_file_session(QdbSession *session);
extern void qdb_unfile_session(QdbSession *session);
extern QdbServer *qdb_server_of(uint64 member);

/* Returns a list, by filing.served, that includes the sessions with this cancel key. */
extern dlist_head *qdb_sessions_by_key(const uint8 *key);
extern uint32 qdb_count_queued_sessions(void);
extern void qdb_join_pool_queue(QdbSession *session, QdbServer *server);
extern void qdb_leave_pool_queue(QdbSession *session);
extern void qdb_shun_server(uint64 member);
extern void qdb_ring_alarms(void);
extern bool qdb_outlook_has_changed(void);
extern void qdb_count_sessions(QdbFeedReport *report);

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

/* ---- memory.c ---- */
#define QDB_MEMORY_HINT "Close unused connections and prepared statements, or increase quantadb.router_max_memory."

extern void qdb_set_up_memory(void);
extern void qdb_charge_session(QdbSession *session);
extern void qdb_uncharge_session(QdbSession *session);
extern bool qdb_role_crowds_others(const QdbAccount *role);
extern bool qdb_transcript_fits(QdbSession *session);
extern bool qdb_response_fits(const QdbSession *session, bool is_complete);
extern void qdb_enforce_budget(void);
extern int64 qdb_session_memory(void);

/* ---- capacity.c ---- */
extern void qdb_measure_capacity(void); /* called once, before the router has sessions */
extern QdbBudget qdb_current_budget(void);

/* ---- client_tls.c ---- */
extern void qdb_load_client_tls(void);
extern SSL *qdb_accept_client_tls(void);	/* NULL if TLS is unavailable */

#endif							/* QDB_ROUTER_PROXY_SESSION_SESSION_H */
