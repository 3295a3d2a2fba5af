/*-------------------------------------------------------------------------
 *
 * peers.h
 *		Communication with the other members: heartbeats, addresses, certificates and versions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_PEERS_H
#define QDB_CLUSTER_PEERS_H

#include "cluster/internal.h"
#include "core/state/input.h"

/* ---- heartbeat.c ---- */
extern void qdb_heartbeat_turn(void);
extern void qdb_send_heartbeat_now(uint64 member);
extern int64 qdb_heartbeat_interval_us(void);
extern int64 qdb_next_heartbeat_us(void);
extern void qdb_receive_heartbeat(QdbPeer *peer, const QdbFrame *frame);
extern void qdb_publish_peers(void);
extern void qdb_wanted_limits(int32 *wanted);
extern bool qdb_member_has_caught_up(uint64 member);
extern XLogRecPtr qdb_peer_wal_end(const QdbPeer *peer);
extern bool qdb_member_is_working(const QdbMember *member);

/* Sends all members a heartbeat from within a step whose syncs could together outlast failover_timeout. */
extern void qdb_show_life(void);

/* ---- level.c ---- */
typedef enum QdbLevelAnswer
{
	QDB_LEVEL_READY,			/* the cluster has reached the level */
	QDB_LEVEL_PENDING,			/* ask again shortly */
	QDB_LEVEL_UNSUPPORTED		/* a member does not support it */
} QdbLevelAnswer;

/* May a command that needs this level be proposed?  On the leader, also proposes raising the level. */
extern QdbLevelAnswer qdb_ask_level(uint32 level);

/* The same, ignoring a member that is about to be replaced. */
extern QdbLevelAnswer qdb_ask_level_without(uint32 level, uint64 member);

/* Raise the level to the oldest supported one. */
extern void qdb_level_tick(void);

/* ---- certificates.c ---- */
/* Create the CA, key and certificate of the first member.  On failure, returns false and sets why. */
extern bool qdb_make_certificates(uint8 *key_hash, char *why, size_t why_size);

/* Renew certificates that are due: at startup before any connection, then on every tick. */
extern void qdb_certificates_begin(void);
extern void qdb_certificates_turn(void);
extern void qdb_certificates_reload(void);
extern void qdb_receive_certificate_frame(QdbPeer *peer, const QdbFrame *frame);

/* Does this node have the CA key?  Also true if none is needed. */
extern bool qdb_can_sign(void);
extern void qdb_give_up_authority_key(void);	/* logs a failure */

/* Issue the certificate of an admitted member.  Returns the PEM length, or 0 on failure. */
extern int	qdb_sign_joiner(const QdbMember *member, EVP_PKEY *public_key, char *pem, size_t size);

/* ---- address.c ---- */
extern void qdb_address_tick(void);

/* ---- own_port.c ---- */
typedef struct QdbOwnPort
{
	bool		closed;			/* nothing listens at the advertised address */
	char		unused_entry[QDB_HOST_SIZE];	/* of listen_addresses, which
												 * a restart would open */
} QdbOwnPort;

/* The state of this server's PostgreSQL port, at most a few seconds old. */
extern const QdbOwnPort *qdb_own_port(void);

/* ---- probe.c ---- */
extern void qdb_probe_tick(void);

/* Is that member connected, and was its PostgreSQL port reached in the last few seconds? */
extern bool qdb_reaches_port(uint64 member);

/* ---- discovery.c ---- */
extern void qdb_seek_tick(void);

/* Explain why this node is not in the replicated state, naming an unreachable member if any. */
extern const char *qdb_why_not_in_state(void);

/* ---- multicast.c ---- */

/* Called periodically while a majority is unreachable. */
extern void qdb_call_tick(void);
extern void qdb_call_end(void);

/* Get the address and Raft port announced by a missing member.  Returns false if there is none. */
extern bool qdb_call_get_address(QdbAddress *address);

#endif							/* QDB_CLUSTER_PEERS_H */
