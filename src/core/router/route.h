/*-------------------------------------------------------------------------
 *
 * route.h
 *		The protocol between a router and the backend of a session.
 *
 * A link is the router's connection to a member's PostgreSQL port.  The router requests
 * QDB_ROUTE_OPTION in its startup packet, the backend replies with the byte QDB_NOTE, and both present
 * their member certificates in a TLS handshake.  After that the link carries PostgreSQL's protocol
 * plus notes: control messages of type QDB_NOTE, whose first byte is their kind.  Clients can neither
 * see nor send notes.
 *
 * A router appends QDB_ROUTE_OFFERS to the client's parameters in HELLO, as a name without a value.  Letters follow
 * it, without a terminating zero.  Each offers a feature, and a backend ignores those that it does not know.  A new
 * feature gets a new letter.
 *
 * Every supported release has QDB_FEATURE_SUPPLY, so each end refuses the other if that is not offered or not accepted.
 * A router of release 0.5.0 also needs the backend to select QDB_ROUTE_ALPN.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_ROUTE_H
#define QDB_CORE_ROUTER_ROUTE_H

#include "core/state/level.h"

#define QDB_ROUTE_OPTION		"_pq_.quantadb_router_1"
#define QDB_ROUTE_ALPN			"\021quantadb-router-2"
#define QDB_ROUTE_OFFERS		"quantadb-router-3"
#define QDB_FEATURE_SUPPLY		"s" /* accepted with the note SUPPLY */
#define QDB_FEATURE_CONFIRM		"c" /* the router answers WANT on every link */
#define QDB_FEATURE_SPLIT	"a"		/* for the route auto; accepted with the note POSITION */
#define QDB_FEATURE_STAND_IN	"i" /* likewise; the primary accepts it with the note RECALL */
#define QDB_FEATURE_SHARE	"p"		/* the router has a pool; accepted with the note SHARING */

/*
 * The router of a cluster link sends QDB_TOKEN_OFFER, the token's ID and the ID of the expected cluster.
 * After QDB_TOKEN_KNOWN, TLS follows with the hash of the token's secret as pre-shared key.
 */
#define QDB_TOKEN_OFFER			't'
#define QDB_TOKEN_KNOWN			'y'
#define QDB_TOKEN_UNKNOWN		'n'

/*
 * The CONNECTION LIMIT of the role and of the database, as two decimal numbers.  The backend reports it before
 * the WELCOME of a login, if there is a limit.
 */
#define QDB_LIMITS_PARAMETER	"quantadb.connection_limits"

#define QDB_NOTE				'q'
#define QDB_EARLY_NOTE			'e' /* the type of ANNOUNCE */

/*
 * In place of HELLO, a router can send QDB_READY with the body of a feed request.  If it has presented a pass, the
 * backend replies with an empty QDB_READY, and waits for HELLO.  Otherwise it sends a pass and exits.
 */
#define QDB_READY				'r'

/*
 * If the handshake has agreed on this protocol, the router sends only the ID of a link.  The server cancels the
 * statement of that link's backend, and closes the connection.  Release 0.5.0 agrees on no protocol.
 */
#define QDB_CANCEL_ALPN			"\017quantadb-cancel"

#define QDB_LINK_KEY_SIZE		16
#define QDB_CREDENTIAL_SIZE		32
#define QDB_NOTE_MAX_BYTES		(512 * 1024)

typedef struct QdbBytes
{
	const uint8_t *data;
	uint32_t	length;
} QdbBytes;

/* The backend tags its receipts with id, and encrypts the responses in them with key. */
typedef struct QdbLinkName
{
	uint64_t	id;
	uint8_t		key[QDB_LINK_KEY_SIZE];
} QdbLinkName;

/* Records how a client authenticated, so that its session can move without the password. */
typedef struct QdbTicket
{
	uint8_t		method;			/* UserAuth */
	uint8_t		certified;		/* ClientCertMode */
	uint8_t		credential[QDB_CREDENTIAL_SIZE];	/* hash of role and
													 * verifier */
	char		identity[QDB_REASON_SIZE];	/* for SYSTEM_USER; may be empty */
} QdbTicket;

/* A request in doubt: it was sent, but its response is incomplete. */
typedef struct QdbDoubt
{
	QdbLinkName link;			/* id is 0 if no request is in doubt */
	uint64_t	request_number; /* number of earlier requests on that link */
	uint64_t	since;			/* its receipts are at or after this LSN */
} QdbDoubt;

/* A position in the history of the WAL. */
typedef struct QdbCommitEnd
{
	uint32_t	timeline;		/* 0 if not set */
	uint64_t	lsn;
} QdbCommitEnd;

/* The cluster from which a session comes through a cluster link. */
typedef struct QdbCaller
{
	char		cluster_id[QDB_CLUSTER_ID_SIZE];	/* empty for other
													 * sessions */
	uint64_t	epoch;			/* qdb_caller_epoch when the client connected */
} QdbCaller;

typedef struct QdbRouteHello
{
	uint64_t	member;			/* the member that runs the router */
	uint64_t	incarnation;
	char		name[QDB_NAME_SIZE];
	uint64_t	epoch;			/* epoch of the expected primary; 0 for a
								 * read-only session */
	QdbLinkName link;
	char		host[QDB_HOST_SIZE];	/* the client's address, numeric */
	char		port[8];
	QdbBytes	server_certificate; /* DER; empty if the client does not use
									 * TLS */
	QdbBytes	client_certificate; /* DER; may be empty */
	QdbBytes	parameters;		/* of the client's startup packet */
	bool		resumes;		/* the session is moving, not logging in */
	bool		ends_tls;		/* the link is unencrypted after this note */
	QdbTicket	ticket;
	uint64_t	former;			/* ID of the session's previous link */
	QdbDoubt	doubt;
	QdbCommitEnd committed;		/* last commit reported to the client */
	QdbBytes	client_chain;	/* intermediate certificates, as concatenated
								 * DER */
	uint32_t	client_pid;		/* the process ID that the client knows */
	QdbCommitEnd seen;			/* what a read-only session may have read */
	QdbCaller	caller;
} QdbRouteHello;

/* The outcome of a request in doubt. */
typedef enum QdbOutcome
{
	QDB_OUTCOME_NOTHING,		/* nothing was committed, or ever will be */
	QDB_OUTCOME_COMMITTED,		/* committed; the response is known up to the
								 * commit */
	QDB_OUTCOME_UNANSWERED,		/* committed; the response was too long to
								 * store */
	QDB_OUTCOME_PARTLY,			/* committed, and then continued executing */
	QDB_OUTCOME_UNKNOWN			/* may have had external effects, or the WAL
								 * was removed */
} QdbOutcome;

/* Pins: session state that cannot be re-created in another backend. */
#define QDB_PIN_TEMPORARY		0x01
#define QDB_PIN_CURSOR			0x02
#define QDB_PIN_LISTEN			0x04
#define QDB_PIN_LOCK			0x08
#define QDB_PIN_LIBRARY			0x10
#define QDB_PIN_SIZE			0x20
#define QDB_PIN_UNLOGGED		0x40
#define QDB_PIN_EXTERNAL_EFFECT			0x80	/* the open transaction has
												 * external effects */
#define QDB_PIN_SEED			0x0100
#define QDB_PIN_EXTENSION		0x0200
#define QDB_PIN_SLOT			0x0400
#define QDB_PIN_ORIGIN			0x0800
#define QDB_PIN_BACKUP			0x1000

/* Travels with the pins, but does not keep a session from moving; see shards/distributed.c. */
#define QDB_PIN_DISTRIBUTED		0x2000

/*
 * The signature of a prepared statement is its parameter types, as a Parse message lists them,
 * and a hash of its result type.
 */
#define QDB_RESULT_HASH_SIZE	8

/*
 * A moved session gets each prepared statement at its first use.  The router sends
 * items: the key of the link, a kind (1 byte), the length of a shape (4 bytes), the shape, and a body.
 *
 * An item that follows RESTORE or answers WANT is a message of type QDB_SUPPLY.  Each Close message of a moved session
 * is followed by CopyData, which PostgreSQL ignores if it has skipped the Close.  That is empty if the Close is the
 * client's.  Otherwise it has an item, and the Close gets no response.
 */
#define QDB_SUPPLY				'u'
#define QDB_SUPPLY_PARSE		'P' /* the body is that of the Parse message */
#define QDB_SUPPLY_PREPARE		'Q' /* the body is the text of the PREPARE */
#define QDB_SUPPLY_UNNAMED		'U' /* has a signature as its shape; a Parse
									 * follows, and gets no ParseComplete */
#define QDB_SUPPLY_TURN		'T'	/* the body is a TURN, STAND_IN or SWITCH note */
#define QDB_SUPPLY_CANCEL		'X' /* the next request has been canceled; since cluster version 7 */
#define QDB_SUPPLY_MORE			'+' /* these two follow RESTORE, and end a reply */
#define QDB_SUPPLY_NO_MORE		'.'

/* A name for WANT if the backend only needs to know that the router has received its earlier notes. */
#define QDB_WANT_NOTHING		"\001"

/* What an open transaction holds.  Each kind includes the previous one. */
typedef enum QdbReplayKind
{
	QDB_REPLAY_NONE,			/* no transaction, or one on a replica */
	QDB_REPLAY_READS,			/* its start time, and the locks of plain reads */
	QDB_REPLAY_WRITES			/* any other locks, changes or sequence values */
} QdbReplayKind;

/* The size of each value that a request has generated; see backend/replay/values.c. */
#define QDB_GENERATED_SIZE		40

/* Describes one request of an open transaction, and the transaction after it. */
typedef struct QdbTranscriptNote
{
	QdbBytes	summary;		/* of the response; see backend/replay/transcript.c */
	uint64_t	start;			/* of the transaction, as now() returns it */
	QdbBytes	values;
	uint8_t		kind;			/* QdbReplayKind; if none, the rest is zero */
	uint64_t	epoch;
	uint32_t	xid;			/* its end would have released locks */
	bool		error_unlocks;	/* so would an error in the next request */
} QdbTranscriptNote;

/* The open transactions and interrupted requests that a router is going to bring to the primary of an epoch. */
typedef struct QdbAnnouncement
{
	uint64_t	router;			/* a random number */
	uint64_t	epoch;
	uint32_t	nreads;
	uint32_t	nwrites;
	uint8_t		own;			/* QdbReplayKind as which the session of this
								 * link was counted */
	uint32_t	ninterrupted;
	uint64_t	own_sent;		/* when this session's request was sent, if it
								 * is one of those, or 0 */
} QdbAnnouncement;

/* What an idle backend knows in addition to the state that it reports after each request. */
typedef struct QdbParting
{
	bool		stays;			/* a new backend would not be equivalent */
	bool		unfit;			/* this backend is not equivalent to the
								 * previous one, or would refuse reads */
	bool		lags;			/* this is a replica, and it is not current */
	uint32_t	session_user;	/* OIDs */
	uint32_t	role;
	uint32_t	idle_timeout_ms;	/* idle_session_timeout */
	char		application_name[QDB_NAME_SIZE];
	uint64_t	epoch;			/* in which the sequence values were cached */
	uint32_t	last_sequence;	/* OID of that of lastval(), or 0 */
	QdbBytes	sequences;		/* packed by server/session/state.c */
	bool		superuser;		/* the user who logged in was one */
	int64_t		time;			/* a TimestampTz; see qdb_unpack_settings() */
} QdbParting;

/* The access mode that the BEGIN of a block has named. */
typedef enum QdbAccess
{
	QDB_ACCESS_DEFAULT,
	QDB_ACCESS_READ_ONLY,
	QDB_ACCESS_READ_WRITE
} QdbAccess;

/* With this, a replica vouches for its response.  In a block, it is all that the primary needs to continue. */
typedef struct QdbReading
{
	QdbCommitEnd position;		/* of replay, while the block had its locks */
	bool		confirmed;		/* a failover can undo nothing that was read */
	int64_t		start;			/* of the block, as now() returns it */
	uint8_t		access;			/* QdbAccess */
	bool		has_queried;
	QdbBytes	relations;		/* OIDs, in the byte order of the machine; outside
								 * a block, those that the request has named */

	/* Packed by locals.c and portal.c in backend/split.  Omitted if both are empty, as for release 0.5.0. */
	QdbBytes	locals;
	QdbBytes	portal;
} QdbReading;

typedef enum QdbTurnKind
{
	QDB_TURN_REST,				/* the session's other backend takes over */
	QDB_TURN_RESUME,			/* this one does, with the next request */
	QDB_TURN_WAIT				/* it keeps its turn, and only has a new floor */
} QdbTurnKind;

typedef struct QdbTurn
{
	uint8_t		kind;			/* QdbTurnKind */
	bool		lacks_statements;
	QdbCommitEnd floor;			/* the next request must see the commits before this */

	/* For a replica. */
	bool		drops_statements;
	QdbBytes	settings;		/* empty if they have not changed */

	/* For the primary. */
	uint8_t		status;			/* the client's last transaction status */
	QdbReading	reading;		/* the last one, or zero */
} QdbTurn;

/* A request or a block on a replica has lasted.  Between requests, both byte strings are empty. */
typedef struct QdbReaderProgress
{
	QdbCommitEnd position;		/* of replay, while the request had these locks */
	QdbBytes	relations;
	QdbBytes	query;
} QdbReaderProgress;

typedef enum QdbStandInPurpose
{
	QDB_STAND_IN_FOLLOW,
	QDB_STAND_IN_ANSWER,		/* to a recall */
	QDB_STAND_IN_CHECK			/* the client gets this response only if the backend agrees */
} QdbStandInPurpose;

/* What the session has on a replica. */
typedef struct QdbStandIn
{
	uint8_t		purpose;		/* QdbStandInPurpose */
	uint8_t		status;			/* of the transaction */
	bool		is_alone;		/* the replica is gone */
	bool		is_unrepeatable;	/* the router has no transcript of the client's block */
	bool		is_running;		/* it has a request */
	int64_t		running_us;		/* for this long */
	QdbReaderProgress progress;		/* may be zero if that request has been reported before */
	QdbReading	reading;
} QdbStandIn;

/* Which responses of a replica the backend on the primary has to check. */
typedef enum QdbChecks
{
	QDB_CHECKS_NONE,
	QDB_CHECKS_BLOCKS,			/* those that leave a block with new locks */
	QDB_CHECKS_ALL
} QdbChecks;

typedef enum QdbRecallEvent
{
	QDB_RECALL_RULE,			/* only "checks" or "rest_can_wait" is new */
	QDB_RECALL_ASK,				/* a command or a drain is waiting for the router's answer */
	QDB_RECALL_PASSED,			/* these two answer a check */
	QDB_RECALL_REFUSED,
	QDB_RECALL_CANCELED,		/* pg_cancel_backend() is meant for the running request */
	QDB_RECALL_RELOADED			/* the primary is reloading its configuration */
} QdbRecallEvent;

typedef struct QdbRecall
{
	uint8_t		event;			/* QdbRecallEvent */
	uint8_t		checks;			/* QdbChecks, from now on */
	QdbCommitEnd position;		/* with PASSED: as in a POSITION note */
	bool		rest_can_wait;	/* the router may keep a REST note until it has another one */
} QdbRecall;

typedef enum QdbSwitchKind
{
	QDB_SWITCH_SESSION,			/* a request of this session follows */
	QDB_SWITCH_LOGIN,			/* authenticate this client; only the fields up to "port" are set */
	QDB_SWITCH_BACK				/* the last session keeps the backend for good; no field is set */
} QdbSwitchKind;

/* Gives a vacant backend to a session, until the backend's next VACANCY note.  That time is a lease. */
typedef struct QdbSwitch
{
	uint8_t		kind;			/* QdbSwitchKind */
	uint64_t	lease;			/* replaces the ID of the link in receipts */
	uint32_t	client_pid;		/* as in HELLO */
	QdbBytes	host;			/* likewise; these three include their terminating zero */
	QdbBytes	port;
	QdbBytes	application_name;	/* of the startup packet; empty if that has none */
	uint8_t		run;			/* the number of a run in base/router/queue.h plus one, or 0 */
	uint16_t	job;			/* the request's number in that run */
	bool		lacks_statements;
	bool		resend;			/* as in the last HOLDS note */
	bool		checks_client;	/* as in the last CHECKS_CLIENT note */
	bool		has_moved;		/* its last lease was in another epoch */
	QdbCommitEnd committed;
	QdbCommitEnd seen;
	QdbBytes	settings;
	uint64_t	epoch;			/* these three are from the last PARTING note */
	uint32_t	last_sequence;
	QdbBytes	sequences;
} QdbSwitch;

/* The backend no longer needs the session.  A PARTING note precedes this one unless the last one is still true. */
typedef struct QdbVacancy
{
	uint64_t	profile;		/* a hash of the defaults, which a switch does not change */
	uint32_t	work_us;		/* how long the lease has lasted */
	uint32_t	idle_timeout_ms;	/* the session's idle_session_timeout */
	bool		retires;		/* it will serve no other session */
	bool		can_log_in;		/* it accepts QDB_SWITCH_LOGIN */
} QdbVacancy;

typedef enum QdbNoteKind
{
	/* from the router */
	QDB_NOTE_HELLO = 1,
	QDB_NOTE_RESTORE,			/* reply to WELCOME if the session is moving */

	/* from the backend */
	QDB_NOTE_TICKET,
	QDB_NOTE_WELCOME,
	QDB_NOTE_SETTINGS,			/* all settings of the session */
	QDB_NOTE_HOLDS,
	QDB_NOTE_STATEMENT,			/* PREPARE or DEALLOCATE */
	QDB_NOTE_COMMITTED,
	QDB_NOTE_LEAVE,				/* replaces an error that another node would
								 * not raise */
	QDB_NOTE_SIGNATURE,			/* of the statement being prepared */

	/* from either end */
	QDB_NOTE_SEEN,				/* from the backend of a read-only session */
	QDB_NOTE_TRANSCRIPT,		/* from the backend: at the end of a request
								 * that can be replayed; from the router:
								 * before that request is replayed */
	QDB_NOTE_REPLAYED,			/* from the backend: the result of a replay */
	QDB_NOTE_CARRY = 20,		/* from the backend: before LEAVE in a
								 * switchover; from the router: the same note,
								 * before RESTORE */
	QDB_NOTE_ANNOUNCE,			/* from the router: before HELLO */

	/* not on a cluster link */
	QDB_NOTE_DATABASE,			/* from the backend: before WELCOME */
	QDB_NOTE_PARTING,			/* from the backend: in response to Sync and
								 * Flush; from the router: the same note, before
								 * RESTORE */

	/* QDB_FEATURE_SPLIT */
	QDB_NOTE_POSITION,			/* from the backend: before WELCOME, and on the primary after a request */
	QDB_NOTE_READING,			/* from the backend on a replica: at the end of a request */
	QDB_NOTE_TURN,				/* from the router: in an item */

	/* from the backend */
	QDB_NOTE_SUPPLY = 27,		/* before WELCOME */
	QDB_NOTE_SHAPE,				/* before ParseComplete or STATEMENT; see
								 * backend/statements/shape.c */
	QDB_NOTE_WANT,				/* asks for a statement */
	QDB_NOTE_UNREAD,			/* the messages that preceded the reply, to be
								 * sent again */
	QDB_NOTE_CHECKS_CLIENT,		/* client_connection_check_interval is set */

	/* QDB_FEATURE_STAND_IN */
	QDB_NOTE_PROGRESS,			/* from the backend on a replica: at any time */
	QDB_NOTE_STAND_IN,			/* from the router: in an item */
	QDB_NOTE_RECALL,			/* from the backend on the primary: before WELCOME, and at any time */

	/* QDB_FEATURE_SHARE */
	QDB_NOTE_SHARING,			/* from the backend: before WELCOME */
	QDB_NOTE_VACANCY,			/* from the backend: just before ReadyForQuery */
	QDB_NOTE_SWITCH,			/* from the router: in an item */
	QDB_NOTE_LEASE				/* from the backend: the first message after a switch.  LEAVE in its place means
								 * that nothing has been executed. */
} QdbNoteKind;

typedef struct QdbNote
{
	uint8_t		kind;			/* QdbNoteKind */
	union
	{
		QdbRouteHello hello;
		struct
		{
			uint8_t		status; /* the client's last transaction status: I, T
								 * or E */
			bool		report; /* send all ParameterStatus messages again */
			uint32_t	nshapeless; /* statements that no backend can restore; only release 0.5.0 sends any */
			QdbBytes	settings;
			uint32_t	nreplayed;	/* number of following requests that replay the open transaction */
			bool		resends;	/* the request that ANNOUNCE has placed in
									 * the queue comes next */
		}			restore;
		QdbTicket	ticket;
		struct
		{
			uint64_t	position;	/* this link's receipts are at or after it */
			uint8_t		outcome;	/* QdbOutcome */
			QdbBytes	answer; /* messages and notes, without ReadyForQuery */
		}			welcome;
		QdbBytes	settings;
		struct
		{
			uint16_t	pins;
			bool		resend; /* quantadb.router_resend */
		}			holds;
		struct
		{
			char		name[QDB_NAME_SIZE];	/* empty for all statements */
			QdbBytes	text;	/* empty if deallocated */
		}			statement;
		QdbBytes	signature;
		QdbBytes	shape;
		char		wanted[QDB_NAME_SIZE];	/* empty for all statements */
		struct
		{
			QdbBytes	messages;	/* need not end with a whole message */
			bool		last;
		}			unread;
		bool		checks_client;
		QdbCommitEnd committed;
		QdbCommitEnd seen;
		QdbTranscriptNote transcript;
		QdbAnnouncement announcement;
		uint32_t	database;	/* OID */
		QdbParting	parting;
		QdbCommitEnd position;	/* has all acknowledged commits; zero from a replica */
		QdbReading	reading;
		QdbTurn		turn;
		QdbReaderProgress progress;
		QdbStandIn	stand_in;
		QdbRecall	recall;
		QdbVacancy	vacancy;
		QdbSwitch	change;
		uint64_t	lease;
		bool		replayed;	/* if false, the backend exits */
		struct
		{
			bool		began;	/* the request started executing */
			bool		has_receipt;	/* the request may have committed */
		}			leave;
		struct
		{
			uint64_t	epoch;	/* of the primary that stepped down */
			uint8_t		pins;	/* those that the note covers */
			QdbBytes	channels;	/* both are packed by backend/carry/transfer.c */
			QdbBytes	locks;
		}			carry;
	};
} QdbNote;

/* QdbBytes of a decoded note point into buf. */
extern bool qdb_note_encode(const QdbNote *note, uint8_t *buf, uint32_t *len);
extern bool qdb_note_decode(const uint8_t *buf, uint32_t len, QdbNote *note);

/* Consumes a null-terminated string from the front of bytes.  Returns NULL if there is none. */
extern const char *qdb_take_string(QdbBytes *bytes);

/* Returns a field of an ErrorResponse or NoticeResponse, or "" if it is absent. */
extern const char *qdb_error_field(QdbBytes body, char code);
extern bool qdb_error_is_fatal(QdbBytes body);

/* Describes one of the pins, to follow "because it has" in a message. */
extern const char *qdb_pin_text(uint16_t pins);

#endif							/* QDB_CORE_ROUTER_ROUTE_H */
