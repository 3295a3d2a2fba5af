/*-------------------------------------------------------------------------
 *
 * succession.h
 *		How a surviving region takes over from its former cluster (I18).
 *
 * The region's data nodes first compare their WAL in a survey.  The node with
 * the most becomes the founder of a new cluster, the successor.  The successor
 * then offers a notice to every member of the former cluster.  Members of the
 * region follow it into the successor, and all others stop for good.
 *
 * test/model/succession.pml is the model, and test/unit/test_succession.c the simulator.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REGION_SUCCESSION_H
#define QDB_CORE_REGION_SUCCESSION_H

#include "core/state/facts.h"
#include "core/wire/join.h"

/* ---- the survey ---- */

/* What a data node of the region reports. */
typedef struct QdbSurvivor
{
	uint64_t	member;
	bool		answered;
	bool		has_majority;	/* it reaches a majority of the voters */
	int32_t		priority;		/* its current quantadb.priority */
	uint64_t	epoch;			/* of the last byte of its WAL */
	uint64_t	end_lsn;
} QdbSurvivor;

/* Kept in the memory of a candidate: a node that may become the founder. */
typedef struct QdbRegionSurvey
{
	uint64_t	number;			/* random; 0: this node is not a candidate */
	uint64_t	self;
	bool		force;
	uint32_t	n;
	QdbSurvivor nodes[QDB_MAX_MEMBERS];
} QdbRegionSurvey;

typedef enum QdbSurveyResult
{
	QDB_SURVEY_WAIT,
	QDB_SURVEY_FOUND,			/* this node creates the successor */
	QDB_SURVEY_FORWARD,			/* the node should create it */
	QDB_SURVEY_MAJORITY,		/* refused: the node reaches a majority */
	QDB_SURVEY_MISSING,			/* refused: the node has not answered */
	QDB_SURVEY_PRIORITY_ZERO	/* refused: the node with the most WAL cannot
								 * be the primary */
} QdbSurveyResult;

/* Returns false if self is not a data node of the region. */
extern bool qdb_begin_region_survey(QdbRegionSurvey *survey, const QdbState *state, uint64_t self,
									const char *region, bool force, uint64_t number);
extern void qdb_note_survivor(QdbRegionSurvey *survey, uint64_t number, const QdbSurvivor *answer);

/* May this node answer another node's survey?  If so, its own survey has ended. */
extern bool qdb_yield_to_survey(QdbRegionSurvey *own, uint64_t asker);

/* Sets *member to the node that the result refers to. */
extern QdbSurveyResult qdb_judge_survey(const QdbRegionSurvey *survey, bool timed_out, uint64_t *member);

/* ---- the notice ---- */

typedef struct QdbNotice
{
	char		former_id[QDB_CLUSTER_ID_SIZE];
	char		cluster_id[QDB_CLUSTER_ID_SIZE];	/* of the successor */
	uint64_t	issuer;			/* member of the former cluster */
	uint64_t	incarnation;	/* the issuer's */
	uint32_t	last_skipped;	/* the successor's timelines are above this */

	/* The incarnations of the successor's members. */
	uint32_t	nmembers;
	uint64_t	members[QDB_MAX_MEMBERS];

	/* For a recipient among them; empty with an external CA. */
	char		cert[QDB_PEM_MAX];
	char		ca[QDB_PEM_MAX];
} QdbNotice;

/* Who delivered a notice. */
typedef struct QdbNoticeSender
{
	uint64_t	relay;			/* an authenticated member that passes it on;
								 * 0: the sender claims to be the issuer */
	const uint8_t *key_hash;	/* of the key that the sender proved to have */
	bool		named;			/* or: its external certificate names the
								 * issuer */
} QdbNoticeSender;

typedef enum QdbNoticeVerdict
{
	QDB_NOTICE_STOP,			/* stop taking part for good */
	QDB_NOTICE_FOLLOW,			/* become a member of the successor */
	QDB_NOTICE_WAIT,			/* relayed; the successor will invite this
								 * node */
	QDB_NOTICE_OTHER_CLUSTER,
	QDB_NOTICE_NO_MEMBER,
	QDB_NOTICE_WRONG_KEY,
	QDB_NOTICE_NVERDICTS
} QdbNoticeVerdict;

/* The state is the recipient's, of the former cluster. */
extern QdbNoticeVerdict qdb_judge_notice(const QdbState *state, uint64_t own_incarnation,
										 const QdbNotice *notice, const QdbNoticeSender *sender);

/* Why the notice was rejected, or NULL if it was not. */
extern const char *qdb_notice_refusal(QdbNoticeVerdict verdict);

/* Is this one of the keys that the state has for the member? */
extern bool qdb_is_member_key(const QdbMember *member, const uint8_t *key_hash);

/* May the two clusters have used one timeline number for different WAL? */
extern bool qdb_timelines_overlap(const QdbState *former, const QdbNotice *notice);

/* ---- what a member of the successor keeps on disk ---- */

typedef struct QdbFormerMember
{
	uint64_t	id;
	uint64_t	incarnation;
	char		name[QDB_NAME_SIZE];
	char		host[QDB_HOST_SIZE];
	uint16_t	raft_port;
} QdbFormerMember;

typedef struct QdbSuccession
{
	QdbNotice	notice;			/* as this node issues it */
	uint8_t		former_ca_hash[QDB_KEY_HASH_SIZE];

	/* Only on the founder. */
	bool		founder;
	char		cluster_name[QDB_NAME_SIZE];
	char		region[QDB_NAME_SIZE];
	uint32_t	nanswered;
	uint64_t	answered[QDB_MAX_MEMBERS];

	/* Those that have not taken the notice yet. */
	uint32_t	npending;
	QdbFormerMember pending[QDB_MAX_MEMBERS];
} QdbSuccession;

typedef enum QdbOffer
{
	QDB_OFFER_NONE,				/* no longer needed */
	QDB_OFFER_STOP,
	QDB_OFFER_FOLLOW
} QdbOffer;

/* Fills in the issuer and the members that it has to notify. */
extern void qdb_list_former_members(QdbSuccession *succession, const QdbState *former, const QdbMember *self);

/* The state is the successor's.  connected: the node has connected as a member of the successor. */
extern QdbOffer qdb_choose_offer(const QdbState *state, const QdbFormerMember *node, bool connected);

/* Lists the successor's members in the notice, except the one with this ID. */
extern void qdb_list_successor_members(QdbNotice *notice, const QdbState *state, uint64_t except);

/* state_recover.c: like qdb_state_recover(), but keeps the other members of the region. */
extern QdbResult qdb_state_recover_region(QdbState *state, const QdbRecovery *recovery, const QdbSuccession *succession);

/* ---- succession_message.c ---- */

typedef enum QdbSuccessionKind
{
	QDB_SUCCESSION_SURVEY = 1,	/* number */
	QDB_SUCCESSION_POSITION,	/* number, survivor */
	QDB_SUCCESSION_FORWARD,		/* number, cluster_name, region, force */
	QDB_SUCCESSION_OUTCOME,		/* number, ok, text, hint */
	QDB_SUCCESSION_NOTICE,		/* notice */
	QDB_SUCCESSION_VERDICT		/* verdict */
} QdbSuccessionKind;

#define QDB_OUTCOME_SIZE			1024
#define QDB_SUCCESSION_MAX_BYTES	(20 * 1024) /* of a message or a
												 * QdbSuccession */

/* The payload of QDB_FRAME_SUCCESSION.  Each kind uses the fields named above. */
typedef struct QdbSuccessionMessage
{
	uint8_t		kind;
	uint64_t	number;
	QdbSurvivor survivor;
	char		cluster_name[QDB_NAME_SIZE];
	char		region[QDB_NAME_SIZE];
	bool		force;
	bool		ok;
	char		text[QDB_OUTCOME_SIZE];
	char		hint[QDB_REASON_SIZE];
	QdbNotice	notice;
	uint8_t		verdict;
} QdbSuccessionMessage;

extern bool qdb_succession_message_encode(const QdbSuccessionMessage *message, uint8_t *buf, uint32_t *len);
extern bool qdb_succession_message_decode(const uint8_t *buf, uint32_t len, QdbSuccessionMessage *message);

/* With a format number and a checksum. */
extern bool qdb_succession_encode(const QdbSuccession *succession, uint8_t *buf, uint32_t *len);
extern bool qdb_succession_decode(const uint8_t *buf, uint32_t len, QdbSuccession *succession);

#endif							/* QDB_CORE_REGION_SUCCESSION_H */
