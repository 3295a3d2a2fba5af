/*-------------------------------------------------------------------------
 *
 * split.h
 *		Decide which requests of a session with the route auto are offered to a replica, and which responses count.
 *
 * docs/internals/protocol.md has the argument for I34.  The text of a request only decides whether an offer is worth
 * its cost.  The replica decides whether it can answer.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_SPLIT_H
#define QDB_CORE_ROUTER_SPLIT_H

#include "core/router/request.h"

/* The router must be able to store a whole request and its whole response. */
#define QDB_SPLIT_BYTES		(1024 * 1024)
#define QDB_HELD_BYTES		(32 * 1024 * 1024)

/* The router buffers this much of any response. */
#define QDB_SMALL_BYTES		(128 * 1024)

/* A response that has exceeded QDB_SPLIT_BYTES within this time is cheap to produce again. */
#define QDB_CHEAP_US		INT64_C(100000)

/* With this limit, the statements that one request prepares cannot overflow the router's store. */
#define QDB_SPLIT_MESSAGES	256

/* After this many blocks in a row have written, the next one begins on the primary. */
#define QDB_WRITING_BLOCKS	2

#define QDB_LESSONS			4096
#define QDB_FIRST_SKIPS		8
#define QDB_MAX_SKIPS		1024

/* ---- requests ---- */

/* What the messages of a request show before it is sent.  "key" starts as a hash of the user and the database. */
typedef struct QdbSurvey
{
	uint32_t	key;			/* equal for requests that differ only in
								 * literals */
	uint32_t	messages;
	uint32_t	bytes;
	bool		complete;		/* all of it has arrived, and nothing in it
								 * asks for the primary */
	bool		reads;
	bool		begins;
	bool		executes;
	bool		looks;			/* it may do more than end a block, so the
								 * replica must be current */
	const char *parsed;			/* the name in the last Parse */
} QdbSurvey;

/* "text" is the SQL that the message has or binds, or NULL.  Returns false if no further message matters. */
extern bool qdb_survey_message(QdbSurvey *survey, char type, QdbBytes body, const char *text);

/* Requests that replicas have declined.  An entry can be replaced at any time. */
typedef struct QdbLesson
{
	uint32_t	key;
	uint16_t	skips;			/* how many more go straight to the primary */
	uint16_t	last_skips;
} QdbLesson;

typedef struct QdbLessons
{
	QdbLesson	entries[QDB_LESSONS];
} QdbLessons;

extern void qdb_learn(QdbLessons *lessons, uint32_t key, bool declined);

typedef struct QdbSplitFacts
{
	char		status;			/* of the transaction */
	bool		away;			/* a replica has answered the last request */
	bool		has_primary;	/* the session has a backend there that could
								 * continue a block */
	bool		is_tied;		/* it has state that only that backend has */
	uint8_t		writing_blocks;
} QdbSplitFacts;

extern bool qdb_offers_request(const QdbSurvey *survey, const QdbSplitFacts *facts, QdbLessons *lessons);

/* ---- responses ---- */

typedef enum QdbResponseVerdict
{
	QDB_RESPONSE_PENDING,
	QDB_RESPONSE_ACCEPTED,
	QDB_RESPONSE_DECLINED,		/* this and the next two leave the request to
								 * the primary */
	QDB_RESPONSE_UNFIT,			/* the backend is of no further use */
	QDB_RESPONSE_STALLED,		/* nor is its server */
	QDB_RESPONSE_FINAL			/* the last message ends the session, as it
								 * would on the primary */
} QdbResponseVerdict;

typedef struct QdbResponse
{
	uint32_t	length;			/* of the messages that have been judged */
	bool		vouched;
	bool		failed;
	bool		is_held;		/* it is complete, and the primary is checking it */
	int64_t		wait_us;		/* for replay */
} QdbResponse;

/* "size" includes the header. */
extern QdbResponseVerdict qdb_judge_response(QdbResponse *response, char type, uint32_t size, QdbBytes body);

typedef struct QdbHoldFacts
{
	uint32_t	length;			/* of the response, so far */
	bool		is_complete;
	int64_t		elapsed_us;		/* since the replica got the request */
	int64_t		used;			/* by all sessions of the router */
	int64_t		budget;
} QdbHoldFacts;

/* If not, the primary gets the request, and its response is passed on as it arrives. */
extern bool qdb_keeps_response(const QdbHoldFacts *facts);

/* For an accepted response.  The state of the session is that of its backend on the primary. */
extern bool qdb_is_relayed_from_replica(char type, QdbBytes body);

/* ---- positions ---- */

/* What a replica must have replayed before it answers any session of a router. */
typedef struct QdbReadFloor
{
	uint64_t	epoch;
	QdbCommitEnd position;
	QdbCommitEnd shown;			/* the most that a replica has shown, and the
								 * primary must show too */
} QdbReadFloor;

extern void qdb_raise_read_floor(QdbReadFloor *floor, uint64_t epoch, QdbCommitEnd position);
extern void qdb_note_shown(QdbReadFloor *floor, const QdbReading *reading);
extern void qdb_merge_read_floors(QdbReadFloor *floor, const QdbReadFloor *other);
extern bool qdb_has_reached(QdbCommitEnd replayed, QdbCommitEnd wanted);

#endif							/* QDB_CORE_ROUTER_SPLIT_H */
