/*-------------------------------------------------------------------------
 *
 * route.h
 *		What a router and the backend of its session tell each other.
 *
 * A link is a connection to a member's SQL port.  The router asks for QDB_ROUTE_OPTION in its
 * startup packet, the backend answers with the byte QDB_NOTE, and both show their members'
 * certificates in a TLS handshake.  From then on the link carries PostgreSQL's protocol and notes:
 * messages of type QDB_NOTE, whose first byte is their kind.  No client sees or can send a note.
 *
 * Members are upgraded one at a time, so either end may know only version 1 of the notes.  Version 2
 * is negotiated in the TLS handshake, with ALPN.  It adds kinds of notes, and fields at their end.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTE_H
#define QDB_CORE_ROUTE_H

#include "core/state.h"

#define QDB_ROUTE_OPTION		"_pq_.quantadb_router_1"
#define QDB_ROUTE_ALPN			"\021quantadb-router-2"
#define QDB_NOTE				'q'
#define QDB_LINK_KEY_SIZE		16
#define QDB_CREDENTIAL_SIZE		32
#define QDB_NOTE_MAX_BYTES		(512 * 1024)

typedef struct QdbBytes
{
	const uint8_t *data;
	uint32_t	length;
} QdbBytes;

/* The backend marks its receipts with id and encrypts the answers in them with key. */
typedef struct QdbLinkName
{
	uint64_t	id;
	uint8_t		key[QDB_LINK_KEY_SIZE];
} QdbLinkName;

/* How a client logged in.  With it the session goes on without the password. */
typedef struct QdbTicket
{
	uint8_t		method;			/* UserAuth */
	uint8_t		certified;		/* ClientCertMode */
	uint8_t		credential[QDB_CREDENTIAL_SIZE];	/* hash of role and
													 * verifier */
	char		identity[QDB_REASON_SIZE];	/* of SYSTEM_USER; may be empty */
} QdbTicket;

/* A turn that was sent and not answered. */
typedef struct QdbDoubt
{
	QdbLinkName link;			/* id 0: there is none */
	uint64_t	turn;			/* how many that link had answered before */
	uint64_t	since;			/* its receipts lie behind this LSN */
} QdbDoubt;

/* A position in the history of the WAL. */
typedef struct QdbCommitEnd
{
	uint32_t	timeline;		/* 0: none */
	uint64_t	lsn;
} QdbCommitEnd;

typedef struct QdbRouteHello
{
	uint64_t	member;			/* the router's */
	uint64_t	incarnation;
	char		name[QDB_NAME_SIZE];
	uint64_t	epoch;			/* whose primary is meant; 0: the session only
								 * reads */
	QdbLinkName link;
	char		host[QDB_HOST_SIZE];	/* the client's address, numeric */
	char		port[8];
	QdbBytes	shown_certificate;	/* DER; empty: the client has no TLS */
	QdbBytes	client_certificate; /* DER; may be empty */
	QdbBytes	parameters;		/* of the client's startup packet */
	bool		resumes;		/* the client has logged in before */
	bool		ends_tls;		/* all that follows this note is in the clear */
	QdbTicket	ticket;
	uint64_t	former;			/* id of the session's last link */
	QdbDoubt	doubt;
	QdbCommitEnd committed;		/* the last commit that the client was told */

	bool		version2;		/* without it, the rest is zero */
	QdbBytes	client_chain;	/* DER, one intermediate certificate after
								 * another */
	uint32_t	client_pid;		/* the process ID that the client knows */
	QdbCommitEnd seen;			/* what a read-only session may have read */
} QdbRouteHello;

/* What became of a turn in doubt. */
typedef enum QdbOutcome
{
	QDB_OUTCOME_NOTHING,		/* it has committed nothing, and never will */
	QDB_OUTCOME_COMMITTED,		/* and its answer is known up to that commit */
	QDB_OUTCOME_UNANSWERED,		/* committed; the answer was too long to keep */
	QDB_OUTCOME_PARTLY,			/* it committed and went on */
	QDB_OUTCOME_UNKNOWN			/* it may have acted outside its transaction,
								 * or the WAL of that time is gone */
} QdbOutcome;

/* What a session holds that no other backend can make again. */
#define QDB_PIN_TEMPORARY		0x01
#define QDB_PIN_CURSOR			0x02
#define QDB_PIN_LISTEN			0x04
#define QDB_PIN_LOCK			0x08
#define QDB_PIN_LIBRARY			0x10
#define QDB_PIN_SIZE			0x20
#define QDB_PIN_UNLOGGED		0x40
#define QDB_PIN_OUTSIDE			0x80	/* the open transaction has external
										 * effects */
#define QDB_PIN_SEED			0x0100
#define QDB_PIN_EXTENSION		0x0200
#define QDB_PIN_SLOT			0x0400
#define QDB_PIN_ORIGIN			0x0800
#define QDB_PIN_BACKUP			0x1000

/*
 * The signature of a prepared statement is its parameter types, as a Parse message lists them,
 * and a hash of its result type.
 */
#define QDB_RESULT_HASH_SIZE	8

typedef enum QdbNoteKind
{
	/* from the router */
	QDB_NOTE_HELLO = 1,
	QDB_NOTE_RESTORE,			/* answers WELCOME where the session resumes */

	/* from the backend */
	QDB_NOTE_TICKET,
	QDB_NOTE_WELCOME,
	QDB_NOTE_SETTINGS,			/* all that the session has set */
	QDB_NOTE_HOLDS,
	QDB_NOTE_STATEMENT,			/* PREPARE, or DEALLOCATE */
	QDB_NOTE_COMMITTED,
	QDB_NOTE_LEAVE,				/* instead of an error that another node would
								 * not raise */

	/* version 2 */
	QDB_NOTE_SIGNATURE,			/* from the backend: of the statement being
								 * prepared; from the router: one for each
								 * turn of RESTORE */
	QDB_NOTE_SEEN				/* from the backend of a read-only session */
} QdbNoteKind;

typedef struct QdbNote
{
	uint8_t		kind;			/* QdbNoteKind */
	union
	{
		QdbRouteHello hello;
		struct
		{
			uint8_t		status; /* the last that the client has seen: I, T or
								 * E */
			bool		report; /* the client is told its parameters again */
			uint32_t	turns;	/* that follow to prepare statements,
								 * unanswered */
			QdbBytes	settings;
		}			restore;
		QdbTicket	ticket;
		struct
		{
			uint64_t	position;	/* receipts of this link lie behind it */
			uint8_t		outcome;	/* QdbOutcome */
			QdbBytes	answer; /* messages and notes, without ReadyForQuery */
		}			welcome;
		QdbBytes	settings;
		struct
		{
			uint16_t	pins;	/* in version 1, only the low byte */
			bool		resend; /* quantadb.router_resend */
		}			holds;
		struct
		{
			char		name[QDB_NAME_SIZE];	/* empty: all of them */
			QdbBytes	text;	/* empty: it is gone */
		}			statement;
		struct
		{
			char		name[QDB_NAME_SIZE];	/* only from the router */
			QdbBytes	bytes;	/* empty: not known */
		}			signature;
		QdbCommitEnd committed;
		QdbCommitEnd seen;
		struct
		{
			bool		began;	/* to run this turn */
			bool		has_receipt;	/* so it may have committed */
		}			leave;
	};
} QdbNote;

/* QdbBytes of a decoded note point into buf. */
extern bool qdb_note_encode(const QdbNote *note, uint8_t *buf, uint32_t *len);
extern bool qdb_note_decode(const uint8_t *buf, uint32_t len, QdbNote *note);

/* Takes a string with its zero off the front; NULL: there is none. */
extern const char *qdb_take_string(QdbBytes *bytes);

/* A field of an ErrorResponse or a NoticeResponse; "" where it has none. */
extern const char *qdb_error_field(QdbBytes body, char code);
extern bool qdb_error_is_fatal(QdbBytes body);

/* One of these pins, in words. */
extern const char *qdb_pin_text(uint16_t pins);

/* Pins as a router of version 1 takes them: it ends the session for any bit. */
extern uint16_t qdb_pins_for_version1(uint16_t pins);

#endif							/* QDB_CORE_ROUTE_H */
