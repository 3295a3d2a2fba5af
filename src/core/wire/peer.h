/*-------------------------------------------------------------------------
 *
 * peer.h
 *		Payloads of the frames that members send to each other on raft_port,
 *		and the name in a member's certificate.
 *
 * Raft's own messages are in raft/wire.h, joins in join.h.  Encoders
 * return false when the buffer is too small, decoders when the bytes are not
 * exactly such a payload; what was read until then is in the struct all the same.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PEER_H
#define QDB_CORE_PEER_H

#include "core/drain/progress.h"
#include "core/wire/frame.h"
#include "core/wal/mark.h"
#include "core/wal/pace.h"
#include "core/wal/slots.h"
#include "core/state/state.h"
#include "core/wire/transfer.h"

#define QDB_PEER_MAX_BYTES		2048	/* of any of these, but PROPOSE */
#define QDB_STATE_TEXT_SIZE		16
#define QDB_CERT_URI_SIZE		160

/* HELLO: the first frame of either side. */
typedef struct QdbHello
{
	char		cluster_id[QDB_CLUSTER_ID_SIZE];
	uint64_t	member;
	char		name[QDB_NAME_SIZE];
	uint64_t	incarnation;
	uint64_t	boot;
	uint64_t	system_identifier;
	char		host[QDB_HOST_SIZE];
	uint16_t	raft_port;
} QdbHello;

/* GOODBYE. */
typedef struct QdbGoodbye
{
	uint64_t	incarnation;
	uint64_t	boot;
	uint8_t		reason;
} QdbGoodbye;

/* REMOVED: whom the sender's state does not name any more. */
typedef struct QdbRemoved
{
	uint64_t	member;
	uint64_t	incarnation;
} QdbRemoved;

#define QDB_BEAT_ABLE			0x01
#define QDB_BEAT_LEASE_REQUEST	0x02
#define QDB_BEAT_LEASE_GRANT	0x04
#define QDB_BEAT_WANTS_UPSTREAM	0x08
#define QDB_BEAT_LEVELS			0x10	/* the sender takes longer heartbeats */
#define QDB_BEAT_FOLLOW_REQUEST	0x20	/* as for a lease, but binds nobody */
#define QDB_BEAT_FOLLOWS		0x40
#define QDB_BEAT_FAILING		0x80	/* clients cannot work on the sender */
#define QDB_FEATURE_CONFIG		0x01	/* takes QDB_FRAME_CONFIG */
#define QDB_FEATURE_WAL_DAMAGED	0x02	/* cannot read the WAL that it reports */
#define QDB_FEATURE_LOST_FLOOR	0x04	/* may have acknowledged more than it reports */
#define QDB_FEATURE_PAGES		0x08	/* takes QDB_FRAME_PAGE */
#define QDB_FEATURE_PORT_MASK	0x60	/* the receiver's QdbPortReport */
#define QDB_FEATURE_PORT_SHIFT	5
#define QDB_FEATURE_COMPARE		0x10	/* takes QDB_FRAME_COMPARE */
#define QDB_FEATURE_NO_CA_KEY	0x80	/* lacks the key of the built-in CA */
#define QDB_FITNESS_AWAITS_WAL		0x01	/* its receiver could take WAL, and gets none */
#define QDB_FITNESS_WELL_CONNECTED	0x02	/* to a majority that excludes the primary */
#define QDB_FITNESS_LOSSY_PRIMARY	0x04	/* its packets to the primary get lost */
#define QDB_FITNESS_LACKS_RAFT_LOG	0x08	/* 0.5.0 says so only in why_not */
#define QDB_BEAT_NEVER			UINT64_MAX

typedef struct QdbHeartbeat
{
	uint8_t		flags;			/* QDB_BEAT_...; others are ignored */
	uint64_t	wal_end;
	char		state[QDB_STATE_TEXT_SIZE];
	char		why_not[QDB_REASON_SIZE];
	char		step[QDB_STATE_TEXT_SIZE];	/* of a resynchronisation */
	uint64_t	done;
	uint64_t	total;
	uint64_t	upstream;		/* member that the sender streams from; 0 none */
	uint64_t	redo;
	uint64_t	promised;
	uint64_t	gate_epoch;
	uint64_t	primary_age_us; /* since the sender heard the primary, or
								 * QDB_BEAT_NEVER */
	uint64_t	closed_membership;
	uint64_t	archived;
	uint32_t	archived_timeline;
	uint64_t	lease_epoch;
	uint64_t	lease_sent;		/* of the asking primary's clock */
	int32_t		limits[QDB_NLIMITS];
	uint32_t	ncaught_up;
	uint64_t	caught_up[QDB_MAX_MEMBERS]; /* the holder's standbys */

	/*
	 * 0.5.0 sends the rest only to those who have sent QDB_BEAT_LEVELS.  The
	 * receiver skips what it does not know behind it.
	 */
	uint32_t	level;			/* the sender's; 0: nothing from here on */
	QdbSlotsLost slots_lost;
	uint64_t	kept_from;		/* the sender keeps WAL from here on; 0
								 * unknown */
	uint64_t	quorum;			/* the quorum LSN of gate_epoch */
	uint8_t		features;		/* QDB_FEATURE_... */
	uint64_t	voters_digest;	/* of the sender's quantadb.voters; 0: none */
	uint64_t	chosen_upstream;	/* by quantadb.upstream, or the relay of
									 * the sender's region; 0: none */
	uint16_t	router_port;	/* 0: no router */
	QdbWalMark	known_commit;	/* I30 */
	uint64_t	unix_us;		/* the sender's time of day */
	QdbPace		pace;			/* of a standby */
	uint8_t		fitness;		/* QDB_FITNESS_... */
	QdbDrainProgress drain;

	/* 0.5.0 sends none of these. */
	uint32_t	retention_mb;	/* a witness's quantadb.wal_retention_limit; 0: unknown */
} QdbHeartbeat;

/* READ_REQUEST has no answer in it: ok and lsn are READ_ANSWER's. */
typedef struct QdbRead
{
	uint64_t	ticket;
	uint64_t	epoch;
	bool		ok;				/* under a live lease */
	uint64_t	lsn;
} QdbRead;

/* PROPOSE; the command stands in the bytes that were decoded. */
typedef struct QdbProposal
{
	uint64_t	id;
	const uint8_t *command;
	uint32_t	length;
} QdbProposal;

/* PROPOSE_RESULT. */
typedef struct QdbProposalResult
{
	uint64_t	id;
	uint8_t		status;
	uint8_t		result;			/* QdbResult */
	uint64_t	applied;		/* the sender's log, up to here */
} QdbProposalResult;

extern bool qdb_peer_hello_encode(const QdbHello *hello, uint8_t *buf, uint32_t *len);
extern bool qdb_peer_hello_decode(const uint8_t *buf, uint32_t len, QdbHello *hello);
extern bool qdb_goodbye_encode(const QdbGoodbye *goodbye, uint8_t *buf, uint32_t *len);
extern bool qdb_goodbye_decode(const uint8_t *buf, uint32_t len, QdbGoodbye *goodbye);
extern bool qdb_removed_encode(const QdbRemoved *removed, uint8_t *buf, uint32_t *len);
extern bool qdb_removed_decode(const uint8_t *buf, uint32_t len, QdbRemoved *removed);
extern bool qdb_heartbeat_encode(const QdbHeartbeat *beat, uint8_t *buf, uint32_t *len);
extern bool qdb_heartbeat_decode(const uint8_t *buf, uint32_t len, QdbHeartbeat *beat);
extern bool qdb_read_request_encode(const QdbRead *read, uint8_t *buf, uint32_t *len);
extern bool qdb_read_request_decode(const uint8_t *buf, uint32_t len, QdbRead *read);
extern bool qdb_read_answer_encode(const QdbRead *read, uint8_t *buf, uint32_t *len);
extern bool qdb_read_answer_decode(const uint8_t *buf, uint32_t len, QdbRead *read);
extern bool qdb_proposal_encode(const QdbProposal *proposal, uint8_t *buf, uint32_t *len);
extern bool qdb_proposal_decode(const uint8_t *buf, uint32_t len, QdbProposal *proposal);
extern bool qdb_proposal_result_encode(const QdbProposalResult *result, uint8_t *buf, uint32_t *len);
extern bool qdb_proposal_result_decode(const uint8_t *buf, uint32_t len, QdbProposalResult *result);

/* Whom a certificate names, as the URI that the authority has signed. */
typedef struct QdbCertName
{
	char		cluster_id[QDB_CLUSTER_ID_SIZE];	/* empty: no certificate
													 * of ours */
	uint64_t	member;
	uint64_t	incarnation;
	uint64_t	rotation;
	char		name[QDB_NAME_SIZE];	/* not in the URI */
	char		host[QDB_HOST_SIZE];	/* for signing only */
} QdbCertName;

extern void qdb_cert_uri_format(const QdbCertName *name, char *uri, size_t size);

/* False: not what qdb_cert_uri_format writes.  name and host are left alone. */
extern bool qdb_cert_uri_parse(const uint8_t *uri, size_t len, QdbCertName *name);

#endif							/* QDB_CORE_PEER_H */
