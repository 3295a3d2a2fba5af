/*-------------------------------------------------------------------------
 *
 * mailbox.h
 *		Requests from backends and the http worker to the coordinator.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MAILBOX_H
#define QDB_BASE_MAILBOX_H

#include "postgres.h"

#include "core/state/state.h"

/* Kinds of requests. */
typedef enum QdbRequestKind
{
	QDB_REQ_PROPOSE = 1,		/* encoded QdbCommand: commit it in Raft,
								 * wherever the leader is */
	QDB_REQ_INIT,				/* text: cluster name; command: standbys to
								 * wait for; sent before the node is a member */
	QDB_REQ_JOIN,				/* text: "host:port token"; number: replace;
								 * command: QdbJoinSlot; the answer's text is
								 * the slot that will be dropped */
	QDB_REQ_RECLONE,			/* replace this node's data; number: the
								 * membership under which that is safe */
	QDB_REQ_OPERATION,			/* number: the QdbOperation to record */
	QDB_REQ_PROMOTE,			/* text: node name or empty; flag: force */
	QDB_REQ_SWAP,				/* text: region; the answer's text is a
								 * warning or empty */
	QDB_REQ_TOKEN,				/* text: role; number: ttl seconds; the
								 * answer's text is the token */
	QDB_REQ_ROLE,				/* text: node name; number: QdbRole; the
								 * answer's text is a warning or empty */
	QDB_REQ_REMOVE,				/* text: node name; answered like QDB_REQ_ROLE */
	QDB_REQ_RECOVER,			/* text: cluster name; the answer's text: the
								 * new id, a space, what may be lost */
	QDB_REQ_RECOVER_REGION,		/* command: QDB_SUCCESSION_FORWARD; answered
								 * like QDB_REQ_RECOVER */
	QDB_REQ_CONFIG,				/* encoded QDB_CMD_CONFIG; see
								 * config/change.c */
	QDB_REQ_LEAVE,				/* this server stops being a member */
	QDB_NREQUEST_KINDS
} QdbRequestKind;

typedef enum QdbRequestState
{
	QDB_REQUEST_FREE,
	QDB_REQUEST_FILLED,			/* written by the caller */
	QDB_REQUEST_TAKEN,			/* being processed by the coordinator */
	QDB_REQUEST_DONE,			/* answered; the caller frees the slot */
	QDB_REQUEST_ABANDONED		/* the caller stopped waiting; the coordinator
								 * frees the slot */
} QdbRequestState;

#define QDB_MAX_REQUESTS		16
#define QDB_REQUEST_TEXT		1024

/* The coordinator answers QDB_REQ_SWAP within the first time, and callers wait for the second. */
#define QDB_SWAP_WAIT_MS		120000
#define QDB_SWAP_REQUEST_MS		(QDB_SWAP_WAIT_MS + 15000)

/* A guest receives only the text of QDB_REQ_JOIN, so this suffix stands for its number. */
#define QDB_JOIN_REPLACE	" replace"

typedef struct QdbRequest
{
	QdbRequestState state;
	int			pid;			/* of the caller */
	QdbRequestKind kind;
	bool		flag;
	int64		number;
	uint32		length;
	uint8		command[QDB_COMMAND_MAX_BYTES];
	char		text[QDB_REQUEST_TEXT];
	/* the answer */
	bool		ok;
	QdbResult	result;
	int			sqlstate;		/* of a refusal, ERRCODE_* */
	uint64		answer;			/* e.g. the new epoch */
	char		message[QDB_REQUEST_TEXT];	/* of a refusal, or the answer's
											 * text */
	char		hint[QDB_REASON_SIZE];
} QdbRequest;

/*
 * Puts a request into the mailbox and waits (interruptibly, at most timeout_ms)
 * for the answer, copied into *request.  False: no answer in time or no
 * coordinator.  If the wait ends without an answer, also by an error,
 * request->state is QDB_REQUEST_ABANDONED if the coordinator may have acted on
 * the request.  Backends only.
 */
extern bool qdb_request(QdbRequest *request, int timeout_ms);

/* Is this backend waiting for a switchover that it requested? */
extern bool qdb_awaits_promotion(int pid);

/*
 * Nonblocking interface for the HTTP worker.  Posting returns a slot number,
 * or -1 if none is free.
 */
extern int	qdb_request_post(const QdbRequest *request);
extern bool qdb_request_poll(int slot, QdbRequest *answer); /* true: done, slot
															 * freed */

/* Returns false if the request was withdrawn before the coordinator took it. */
extern bool qdb_request_abandon(int slot);

#endif							/* QDB_BASE_MAILBOX_H */
